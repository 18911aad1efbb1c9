"""Each streaming query gives on files and on a channel what it gives on Parquet, although the adapter prunes it."""

from collections import Counter
from datetime import UTC, datetime, timedelta
from functools import cache
from typing import NamedTuple

import pyarrow as pa
import pyarrow.parquet as pq
import pytest
from pyspark.sql import functions as sf

import pbio_spark as pbio
from tests.adapter import adapter

BATCH = 16
SCHEMA = "id LONG, name STRING, value DOUBLE, marks ARRAY<LONG>, at TIMESTAMP, place STRUCT<x: LONG, y: LONG>"
NOON = datetime(2030, 1, 1, 12, tzinfo=UTC)


def make_rows(ids):
    """A row each second. Every tenth is a minute late."""
    rows = [
        {
            "id": n,
            "name": None if n % 11 == 3 else f"n{n % 5}" + "é" * (n % 3),
            "value": None if n % 7 == 2 else float("nan") if n % 13 == 5 else n / 4,
            "marks": [n, n + 1][: 1 + n % 2],
            "at": NOON + timedelta(seconds=n - 60 * (n % 10 == 0)),
            "place": {"x": n % 4, "y": -n},
        }
        for n in ids
    ]
    return pa.Table.from_pylist(rows)


def beside_udfs(stream):
    label, twice = sf.udf(lambda number, name: f"{number} {name}"), sf.pandas_udf(lambda numbers: 2 * numbers, "long")
    is_odd = sf.udf(lambda number: number % 2 == 1, "boolean")
    return stream.where(is_odd("id") & (sf.col("value") > 3)).select("name", "marks", label("id", "name"), twice("id"))


def kept_batches(stream):
    def keep(batches):
        yield from list(batches)  # it reads all batches before it answers the first

    return stream.where("place.x IN (1, 2)").select("id", "name").mapInArrow(keep, "id LONG, name STRING")


def static_join(stream):
    names = stream.sparkSession.range(5).selectExpr("concat('n', id) name", "id weight")
    return stream.join(names, "name").where("weight > 0 AND ID >= 9").select("id", "weight")


def self_join(stream):
    left = stream.where("id < 150").select("id", "name")
    right = stream.where("place.x = 1").selectExpr("id - 90 AS id", "marks")
    return left.join(right, "id")


def union(stream):
    """Spark computes an exchange once if it takes the scans below for equal."""
    ids, depths = stream.where("id < 120").select("id"), stream.where("name = 'n1'").select("place.y")
    return ids.repartition(2).union(depths.repartition(2)).union(ids.repartition(2))


def shared_view(stream):
    return stream.sparkSession.sql(
        "WITH some AS (SELECT * FROM {events} WHERE id > 4) "
        "SELECT id FROM some WHERE name = 'n1' UNION ALL SELECT marks[0] FROM some WHERE place.x = 2",
        events=stream,
    )


def windows(stream):
    """The rows that the test of `at` refuses still advance the watermark, which closes windows and drops late rows."""
    marked = stream.withWatermark("at", "5 seconds").where(sf.col("at") < NOON + timedelta(seconds=70))
    return marked.where("place.x > 0").groupBy(sf.window("at", "20 seconds")).agg(sf.sum("id"))


def running_sums(stream):
    def add(key, parts, state):
        import pandas as pd

        state.update(((state.get[0] if state.exists else 0) + sum(int(part["id"].sum()) for part in parts),))
        yield pd.DataFrame({"name": key, "total": state.get})

    groups = stream.where("name LIKE 'n1%'").select("name", "id").groupBy("name")
    return groups.applyInPandasWithState(add, "name STRING, total LONG", "total LONG", "update", "NoTimeout")


class Job(NamedTuple):
    """A query, its output mode, and whether it is restarted for more rows."""

    shape: object
    mode: str = "append"
    is_restarted: bool = False


JOBS = {
    "everything": Job(lambda stream: stream),
    "UDFs": Job(beside_udfs),
    "kept batches": Job(kept_batches),
    "static join": Job(static_join),
    "union": Job(union),
    "shared view": Job(shared_view),
    "count": Job(lambda stream: stream.groupBy().count(), "complete"),
    "self-join": Job(self_join, is_restarted=True),
    "windows": Job(windows, is_restarted=True),
    "duplicates": Job(lambda s: s.where("value >= 2").select("name").dropDuplicates(), is_restarted=True),
    "state": Job(running_sums, "update", is_restarted=True),
}
ON_A_CHANNEL = ("UDFs", "count", "duplicates")


def deliver(source, folder, rows):
    folder.mkdir(exist_ok=True)
    file = folder / str(rows["id"][0])
    if source == "parquet":
        pq.write_table(rows, file)
    elif source == "files":
        with pbio.open_writer(file, rows.schema, nulls="mask") as writer:
            writer.write(rows)
    elif any(folder.iterdir()):
        pbio.ChannelSpace.open(folder).channel("rows").submit(rows)
    else:
        pbio.ChannelSpace.create(folder).create_channel("rows", rows.schema).submit(rows)


def run(spark, job, source, folder):
    """The rows and the watermark of each micro-batch. The sink reads each batch twice, once through a cache."""
    batches, watermarks = [], []

    def collect(rows, _):
        rows.cache().count()
        batches.append(Counter(map(repr, rows.collect())))
        rows.unpersist()

    for ids in (range(100), range(100, 200))[: 1 + job.is_restarted]:
        deliver(source, folder / "in", make_rows(ids))
        reader = spark.readStream.format("parquet" if source == "parquet" else "pbio").schema(SCHEMA)
        options = {"channel": "rows", "startingOffsets": "earliest"} if source == "channel" else {}
        stream = reader.load(str(folder / "in"), recordsPerBatch=BATCH, **options)
        writer = job.shape(stream).writeStream.outputMode(job.mode).foreachBatch(collect)
        query = writer.start(checkpointLocation=str(folder / "state"))
        try:
            query.processAllAvailable()
        finally:
            query.stop()
        watermarks.append(query.lastProgress.eventTime.get("watermark"))
    return [batch for batch in batches if batch], watermarks


@pytest.fixture(scope="module")
def on_parquet(spark, tmp_path_factory):
    return cache(lambda name: run(spark, JOBS[name], "parquet", tmp_path_factory.mktemp("parquet")))


@pytest.mark.more
@pytest.mark.parametrize(
    ("name", "source"), [*((name, "files") for name in JOBS), *((name, "channel") for name in ON_A_CHANNEL)]
)
@pytest.mark.release_cases(
    "UDFs-channel", "count-channel", "everything-files", "duplicates-files", "static join-files", "shared view-files"
)
def test_the_batches_of_a_stream_are_those_of_parquet(spark, on_parquet, tmp_path, name, source):
    with adapter(spark, True):
        batches, watermarks = run(spark, JOBS[name], source, tmp_path)
    assert (batches, watermarks) == on_parquet(name)
    assert batches
