"""A stream keeps its version of a channel for one run. This runs on each version of Spark, which tells runs apart."""

import json

import pytest
from pyspark.errors import StreamingQueryException

import pbio_spark as pbio
from tests.adapter import adapter

pytestmark = pytest.mark.more

FAHRENHEIT, CELSIUS = ({"sensor": {"temp": {"type": "float64", "units": unit}}} for unit in ("degF", "degC"))


def start_sink(rows, root):
    return rows.writeStream.start(root, "pbio", channel="sensors", checkpointLocation=f"{root}-checkpoint")


def start_function(rows, root):
    def publish(batch, _):
        batch.sparkSession.sparkContext.setJobGroup("the same in each run", "")
        batch.write.save(root, "pbio", "append", channel="sensors")

    return rows.writeStream.foreachBatch(publish).start(checkpointLocation=f"{root}-checkpoint")


def start_function_with_outer_session(rows, root):
    def publish(batch, _):
        copy = rows.sparkSession.createDataFrame(batch.toArrow())
        copy.write.save(root, "pbio", "append", channel="sensors")

    return rows.writeStream.foreachBatch(publish).start(checkpointLocation=f"{root}-checkpoint")


def test_an_evolution_during_the_first_batch_does_not_fail_its_commit(spark, tmp_path):
    root = str(tmp_path / "space")
    pbio.ChannelSpace.create(root).create_channel("sensors", FAHRENHEIT)
    celsius = pbio.evolve(FAHRENHEIT, CELSIUS, changes={})

    def evolve(batches):
        pbio.ChannelSpace.open(root).evolve_channel("sensors", celsius)
        yield from batches

    spark.createDataFrame([(212.0,)], "temp double").coalesce(1).write.json(str(tmp_path / "in"))
    rows = spark.readStream.schema("temp double").json(str(tmp_path / "in"))
    query = start_sink(rows.mapInArrow(evolve, rows.schema), root)
    try:
        query.processAllAvailable()
    finally:
        query.stop()
    assert pbio.read_arrow(root, channel="sensors", readerFormat=celsius)["temp"].to_pylist() == pytest.approx([100])


@pytest.mark.parametrize("is_on", [True, False], ids=["adapter", "plain"])
@pytest.mark.parametrize("start", [start_sink, start_function, start_function_with_outer_session])
def test_a_restarted_stream_is_asked_what_it_means(spark, tmp_path, start, is_on):
    def land(temp):
        (tmp_path / "new").write_text(json.dumps({"temp": temp}))
        (tmp_path / "new").rename(tmp_path / "in" / f"{temp}.json")

    (tmp_path / "in").mkdir()
    space = pbio.ChannelSpace.create(tmp_path / "space")
    space.create_channel("sensors", FAHRENHEIT)
    celsius = pbio.evolve(FAHRENHEIT, CELSIUS, changes={})
    with adapter(spark, is_on):
        rows = spark.readStream.schema("temp double").json(str(tmp_path / "in"))
        query = start(rows, space.root)
        try:
            land(32.0)
            query.processAllAvailable()
            space.evolve_channel("sensors", celsius)
            land(212.0)
            query.processAllAvailable()
            query.stop()
            land(100.0)
            query = start(rows, space.root)
            with pytest.raises(StreamingQueryException, match="PBIO_REJECTED"):
                query.processAllAvailable()
        finally:
            query.stop()
    stored = pbio.read_arrow(space.root, channel="sensors", readerFormat=celsius)
    assert stored["temp"].to_pylist() == pytest.approx([0, 100])
