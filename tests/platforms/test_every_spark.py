"""What differs between the versions of Spark, in few queries: CI runs two of them on the oldest too."""

import json
import os

import pytest
from pyspark.errors import AnalysisException, StreamingQueryException
from pyspark.sql.functions import col, struct
from pyspark.sql.types import StructType

import pbio_spark as pb
from pbio_spark.spark.compat import VERSION
from tests.adapter import adapter, plan_of
from tests.connectors.bp5.made import make
from tests.engine.pushdown.test_scan import save

EVERYDAY = """select * from values
    (1, 9007199254740993L, double('NaN'), timestamp'0001-01-02 03:04:05', interval '1 02:03:04.000005' day to second,
     array(interval '-90' minute), null, array(null), map('k', interval '3' day), named_struct('x', 1, 'y', null),
     array()),
    (2, null, null, null, null, array(null), null, array(), map('k', null), null, array())
    as t(n, long, double, at, span, spans, nothing, nothings, map, part, empty)"""


@pytest.fixture(scope="module")
def rows(spark):
    assert spark.version == os.environ.get("PBIO_SPARK", spark.version)
    return spark.sql(EVERYDAY).withMetadata("long", {"comment": "größe", "units": "m"}).coalesce(1)


def check(found, rows):
    assert found.schema.simpleString() == rows.schema.simpleString()
    texts = [f"string({name})" for name in rows.columns]
    assert sorted(found.selectExpr(texts).collect()) == rows.selectExpr(texts).collect()


def test_files_with_pushdown(on, rows, tmp_path):
    rows.write.format("pbio").mode("append").save(str(tmp_path))
    found = on.read.format("pbio").load(str(tmp_path))
    check(found, rows)
    assert [field.metadata for field in found.schema] == [field.metadata for field in rows.schema]
    some = found.where("n = 1").select("long")
    assert some.collect() == [(9007199254740993,)]
    assert found.limit(5).count() == 2  # no column is read
    assert all(part in plan_of(some) for part in ("ColumnarToRow", "n = 1"))


@pytest.mark.parametrize("is_on", [True, False])
def test_rows_without_columns_are_counted_or_refused(spark, tmp_path, is_on):
    save(tmp_path / "a.ffs", {"n": "long"}, [(1,), (2,)])
    with adapter(spark, is_on):
        frame = spark.read.format("pbio").schema(StructType()).load(str(tmp_path))
        if is_on or VERSION >= (4, 1):
            assert frame.count() == len(frame.collect()) == 2
        else:
            with pytest.raises(AnalysisException, match=r"PBIO_SPARK_VERSION.*without columns"):
                frame.count()


@pytest.mark.more
@pytest.mark.parametrize("is_on", [True, False])
def test_a_stream_without_columns_is_counted_or_refused(spark, tmp_path, is_on):
    (folder := tmp_path / "in").mkdir()
    save(folder / "a.ffs", {"n": "long"}, [(1,), (2,)])
    counts = []
    with adapter(spark, is_on):
        stream = spark.readStream.format("pbio").schema(StructType()).load(str(folder))
        writer = stream.writeStream.foreachBatch(lambda batch, _: counts.append(batch.count()))
        query = writer.trigger(availableNow=True).start(checkpointLocation=str(tmp_path / "state"))
        if is_on or VERSION >= (4, 1):
            query.awaitTermination()
            assert counts == [2]
        else:
            with pytest.raises(StreamingQueryException, match=r"PBIO_SPARK_VERSION.*without columns"):
                query.awaitTermination()


def test_functions(rows, tmp_path):
    options = {"formatStore": str(tmp_path)}
    records = rows.select(pb.to_pbio(struct("*"), rows.schema, options | {"nulls": "mask"}).alias("r"))
    found = records.select(pb.from_pbio("r", rows.schema, options=options, origin=struct(col("r"))).alias("r"))
    check(found.select("r.*"), rows)
    assert found.select("r.*").schema["long"].metadata == rows.schema["long"].metadata


@pytest.mark.parametrize("source", ["files", "channel", pytest.param("bp5", marks=pytest.mark.release)])
def test_a_stream_is_exactly_once_when_a_batch_is_repeated(spark, tmp_path, source):
    space = pb.ChannelSpace.create(str(tmp_path / "space"))
    given, _ = (space.create_channel(name, pb.parse_record({"r": {"n": "long"}})) for name in ("given", "made"))
    (folder := tmp_path / "in").mkdir()
    add, where = {
        "files": (lambda n: save(folder / f"{n}.ffs", {"n": "long"}, [(n,)]), {"path": str(folder)}),
        "channel": (
            lambda n: given.submit({"n": n}),
            {"path": space.root, "channel": "given", "startingOffsets": "earliest"},
        ),
        "bp5": (lambda n: make(folder / f"{n}.bp", [{"n": n}]), {"path": str(folder)}),
    }[source]
    stream = spark.readStream.format("bp5" if source == "bp5" else "pbio").schema("n LONG").load(**where)
    writer = stream.writeStream.format("pbio").options(channel="made", checkpointLocation=str(tmp_path / "state"))
    add(0)
    writer.trigger(availableNow=True).start(space.root).awaitTermination()
    for path in (tmp_path / "state" / "commits").iterdir():  # as after a crash between the sink's commit and Spark's
        path.unlink()
    add(1)
    query = writer.trigger(processingTime="0 seconds").start(space.root)
    try:
        query.processAllAvailable()
        add(2)
        while sum(batch.numInputRows for batch in query.recentProgress) < 3:
            query.processAllAvailable()
    finally:
        query.stop()
    assert [event.values["n"] for event in space.channel("made").subscribe(start="earliest").events()] == [0, 1, 2]


@pytest.mark.more
@pytest.mark.parametrize("is_on", [True, False])
def test_a_stream_into_a_folder_is_exactly_once_when_a_batch_is_repeated(spark, tmp_path, is_on):
    (folder := tmp_path / "in").mkdir()
    with adapter(spark, is_on):
        stream = spark.readStream.format("pbio").schema("n LONG").load(str(folder)).selectExpr("n", "n % 2 k")
        writer = stream.writeStream.format("pbio").option("checkpointLocation", str(tmp_path / "state"))
        writer = writer.partitionBy("k") if is_on else writer.option("partitionColumns", "k")
        for n in (0, 2):
            save(folder / f"{n}.ffs", {"n": "long"}, [(n,), (n + 1,)])
            query = writer.start(str(tmp_path / "out"))
            while not any(batch.batchId == n // 2 and batch.numInputRows for batch in query.recentProgress):
                query.processAllAvailable()
            query.stop()
            for path in (tmp_path / "state" / "commits").iterdir():
                path.unlink()
    assert sorted(pb.read_arrow(tmp_path / "out" / "k=1")["n"].to_pylist()) == [1, 3]
    assert sorted(pb.read_arrow(tmp_path / "out")["n"].to_pylist()) == [0, 1, 2, 3]
    assert (query.lastProgress.sources[0].description == f"pbio[{folder}]") == is_on


@pytest.mark.more
def test_a_limit_shows_the_lag_or_is_refused(on, tmp_path):
    space = pb.ChannelSpace.create(str(tmp_path / "space"))
    space.create_channel("c", pb.parse_record({"r": {"n": "long"}})).submit([{"n": 0}, {"n": 1}])
    options = {"channel": "c", "startingOffsets": "earliest", "maxRecordsPerTrigger": 1}
    stream = on.readStream.format("pbio").schema("n LONG").load(space.root, **options)
    writer = stream.writeStream.format("noop").trigger(availableNow=True)
    query = writer.start(checkpointLocation=str(tmp_path / "state"))
    if VERSION < (4, 2):
        with pytest.raises(StreamingQueryException, match=r"PBIO_SPARK_VERSION.*maxRecordsPerTrigger.* 4\.2"):
            query.awaitTermination()
        return
    query.awaitTermination()
    first, last = (json.loads(batch.json)["sources"][0] for batch in query.recentProgress)
    assert first["latestOffset"].pop("unread")["records"] == 1
    assert first["endOffset"] != first["latestOffset"] == last["endOffset"] == last["latestOffset"]
    assert [batch["metrics"]["recordsBehindLatest"] for batch in (first, last)] == ["1", "0"]
    assert last["description"] == f"pbio[{space.root}, channel=c]"


@pytest.mark.more
def test_updated_rows_are_published_once_across_a_restart(on, tmp_path):
    space = pb.ChannelSpace.create(str(tmp_path / "space"))
    space.create_channel("counts", {"r": {"n": "*int64", "count": "int64"}})
    (folder := tmp_path / "in").mkdir()
    counts = on.readStream.format("pbio").schema("n LONG").load(str(folder)).groupBy("n").count()
    writer = counts.writeStream.format("pbio").outputMode("update").option("channel", "counts")
    for number, rows in enumerate(([(1,), (2,)], [(2,), (2,)])):
        save(folder / f"{number}.ffs", {"n": "long"}, rows)
        query = writer.start(space.root, checkpointLocation=str(tmp_path / "state"))
        while not any(batch.batchId == number for batch in query.recentProgress):
            query.processAllAvailable()
        query.stop()
        for path in (tmp_path / "state" / "commits").iterdir():
            path.unlink()
    published = pb.read(space.root, channel="counts")
    assert sorted((row["n"], row["count"]) for row in published) == [(1, 1), (2, 1), (2, 3)]


def test_updates_to_files_are_refused(on, tmp_path):
    writer = on.readStream.format("rate").load().writeStream.format("pbio").outputMode("update")
    with pytest.raises(AnalysisException, match="can only append"):
        writer.start(str(tmp_path / "out"), checkpointLocation=str(tmp_path / "state"))
    try:
        with pytest.raises((AnalysisException, StreamingQueryException), match="can only append"):
            writer.toTable("updated").awaitTermination(60)
    finally:
        on.sql("DROP TABLE IF EXISTS updated")
