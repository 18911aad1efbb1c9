"""Spark's columns keep their tags, so rows keep their meaning from a channel to a channel or a folder."""

import pytest
from pyspark.sql import functions as sql

import pbio_spark as pbio
from tests.evolution.test_copies import FRACTION, PERCENT, loads
from tests.spark.channels.query import Query
from tests.spark.channels.streams.published import EARLIEST
from tests.spark.local import source


def read(reader, space, **options):
    return reader.format("pbio").options(channel="in", **options).load(space.root)


def publish(rows, space, **options):
    rows.write.format("pbio").mode("append").options(channel="out", **options).save(space.root)


def run(rows, path, checkpoint, **options):
    writer = rows.writeStream.format("pbio").options(checkpointLocation=str(checkpoint), **options)
    query = writer.start(str(path))
    try:
        query.processAllAvailable()
    finally:
        query.stop()


@pytest.fixture
def percentages(space):
    space.create_channel("in", PERCENT).submit({"id": 1, "load": 50.0})
    space.create_channel("out", FRACTION)
    return space


@pytest.mark.more
def test_a_stream_of_a_later_version_is_converted_for_its_output(spark, percentages, tmp_path):
    rows = read(spark.readStream, percentages, readerFormat="node@2", **EARLIEST)
    run(rows, percentages.root, tmp_path / "checkpoint", channel="out", strict=True)
    assert loads(percentages.root, channel="out") == [0.5]


def test_a_computed_column_has_the_meaning_of_the_channel_or_of_write_format(spark, percentages):
    rows = read(spark.read, percentages)
    publish(rows.withColumn("load", rows.load / 100), percentages)
    publish(rows.withColumn("load", rows.load / 2), percentages, writeFormat="node@2")
    publish(rows.select("id", sql.lit(1.0).alias("load")), percentages)
    assert loads(percentages.root, channel="out") == [0.5, 0.25, 1.0]


@pytest.mark.more
def test_a_batch_of_latest_is_refused_by_a_channel_of_another_meaning(spark, percentages):
    with pytest.raises(Exception, match="PBIO_TAG_CONFLICT"):
        publish(read(spark.read, percentages, readerFormat="latest"), percentages)
    assert loads(percentages.root, channel="out") == []


@pytest.mark.more
@pytest.mark.parametrize("target", ["channel", "folder"])
def test_a_restarted_stream_of_latest_keeps_its_version_although_its_tags_move(spark, space, tmp_path, target):
    space.create_channel("in", FRACTION).submit({"id": 1, "load": 0.5})
    space.create_channel("out", FRACTION)
    path, options = (space.root, {"channel": "out"}) if target == "channel" else (tmp_path / "out", {})
    for _ in range(2):
        run(read(spark.readStream, space, readerFormat="latest", **EARLIEST), path, tmp_path / "checkpoint", **options)
        space.evolve_channel("in", PERCENT).submit({"id": 2, "load": 25.0})
    assert loads(path, **options) == [0.5, 0.25]


def test_a_restart_reports_tags_that_have_moved(space, caplog):
    space.create_channel("in", FRACTION).submit({"id": 1, "load": 0.5})
    options = {"channel": "in", "readerFormat": "latest", **EARLIEST}
    query = Query(space, **options)
    query.batch()
    space.evolve_channel("in", PERCENT).submit({"id": 2, "load": 25.0})
    assert Query(space, query.offset, **options).batch() == [{"id": 2, "load": 0.25}]
    assert "[PBIO_TAG_CONFLICT]" in caplog.text
    with pytest.raises(pbio.PbioError, match="readerFormat=node@1"):
        Query(space, query.offset, strict=True, **options).batch()


def test_a_stream_of_a_pattern_keeps_its_meaning_when_channels_of_other_versions_join(space):
    space.create_channel("site-a", PERCENT).submit({"id": 1, "load": 50.0})
    options = {"channelPattern": "site-.*", **EARLIEST}
    query, columns = Query(space, **options), source(space.root, **options).schema()
    assert query.batch() == [{"id": 1, "load": 50.0}]
    space.create_channel("site-b", FRACTION).submit({"id": 2, "load": 0.25})
    assert query.batch() == [{"id": 2, "load": 25.0}]
    space.channel("site-b").submit({"id": 3, "load": 0.75})
    with pytest.raises(pbio.PbioError, match="PBIO_CANNOT_MERGE"):
        Query(space, query.offset, **options).batch()
    assert Query(space, query.offset, columns, **options).batch() == [{"id": 3, "load": 75.0}]


@pytest.mark.more
def test_a_batch_that_was_published_unconverted_is_recognised_when_it_is_replayed(spark, space):
    cents = pbio.evolve(FRACTION, {"node": {"id": "int64", "load": "int64"}}, changes={"load": "load / 100.0"})
    space.create_channel("in", cents).submit({"id": 1, "load": 50})
    space.create_channel("out", FRACTION)
    rows, batch = read(spark.read, space), {"txnAppId": "job", "txnVersion": 0}
    publish(spark.sql("SELECT 1L AS id, 50D AS load"), space, **batch)
    publish(rows, space, **batch)
    assert loads(space.root, channel="out") == [50.0]
