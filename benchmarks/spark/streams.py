"""Whole streaming jobs on files and channels, beside the same jobs on Parquet files.

A job counts the time of its micro-batches. A start is the rest of a query's time, from `load` until it has ended.
"""

from __future__ import annotations

import tempfile
import time
from collections.abc import Callable, Iterator
from functools import partial
from itertools import count
from pathlib import Path
from statistics import median
from typing import Any

import pyarrow as pa
import pyarrow.parquet as pq
from pyspark.sql import DataFrame, SparkSession
from pyspark.sql.streaming.query import StreamingQuery

import pbio_spark as pbio
from benchmarks import Row
from benchmarks.spark.idle import Single

COUNT, FILES = 4_000_000, 8
TURNS = 3
TICKS, WARM_TICKS = 12, 4
"""How many micro-batches of one event are timed, and how many run before them."""

COLUMNS = (
    "id",
    "concat('host ', id % 500) host",
    f"concat('p', id % {FILES}) producer",
    *(f"round(randn({seed}), 3) v{seed}" for seed in range(9)),
    *(f"int(200 * rand({100 + seed})) k{seed}" for seed in range(8)),
)


class StreamJobs:
    """The same rows as `parquet`, as `files` and in a `channel`, and the jobs that read them. Each returns seconds."""

    def __init__(self, spark: SparkSession, folder: Path) -> None:
        self._spark, self._folder, self._numbers = spark, folder, count()
        table = spark.range(0, COUNT, 1, FILES).selectExpr(*COLUMNS)
        self._schema = table.schema
        table.write.parquet(str(folder / "parquet"))
        table.write.format("pbio").save(str(folder / "files"))
        spark.range(0, 100, 1, 1).selectExpr(*COLUMNS).write.format("pbio").save(str(folder / "few"))
        self._space = pbio.ChannelSpace.create(folder / "space")
        self._space.create_channel("events", table.schema)
        table.write.format("pbio").mode("append").save(self._space.root, channel="events", producerColumn="producer")

    def copy(self, source: str, sink: str) -> float:
        return self._finish(self._load(source), sink)

    def aggregate(self, source: str) -> float:
        """It reads three columns, and a tenth of the rows pass its filter."""
        return self._finish(self._load(source).where("k0 < 20").groupBy("host").avg("v0"), "noop", "complete")

    def start(self, source: str) -> float:
        began = time.perf_counter()
        in_batches = self.copy(source, "noop")
        return time.perf_counter() - began - in_batches

    def tick_on_channels(self) -> float:
        name = self._new_name()
        channel = self._space.create_channel(name, {"tick": {"n": "int64"}})
        return self._tick(self._load_channel(name), "channel", lambda number: channel.submit({"n": number}))

    def tick_on_parquet(self) -> float:
        folder = self._folder / self._new_name()
        folder.mkdir()

        def deliver(number: int) -> None:
            pq.write_table(pa.table({"n": [number]}), folder / "_unfinished")
            (folder / "_unfinished").rename(folder / f"{number}.parquet")

        return self._tick(self._spark.readStream.schema("n LONG").parquet(str(folder)), "parquet", deliver)

    def _tick(self, frame: DataFrame, sink: str, deliver: Callable[[int], object]) -> float:
        query = self._run(frame, sink, "append", processingTime="0 seconds")
        for number in range(WARM_TICKS + TICKS):
            deliver(number)
            query.processAllAvailable()
        query.stop()
        return median(list_batch_times(query)[WARM_TICKS:])

    def _new_name(self) -> str:
        return f"job{next(self._numbers)}"

    def _load(self, source: str) -> DataFrame:
        reader = self._spark.readStream
        if source == "channel":
            return self._load_channel("events")
        if source == "parquet":
            return reader.schema(self._schema).parquet(str(self._folder / source))
        if source == Single.name():
            return reader.format(source).load()
        return reader.load(str(self._folder / source), "pbio", schemaLocation=str(self._folder / self._new_name()))

    def _load_channel(self, name: str) -> DataFrame:
        return self._spark.readStream.load(self._space.root, "pbio", channel=name, startingOffsets="earliest")

    def _run(self, frame: DataFrame, sink: str, mode: str, **trigger: Any) -> StreamingQuery:
        writer = frame.writeStream.outputMode(mode).trigger(**trigger)
        writer = writer.option("checkpointLocation", str(self._folder / self._new_name()))
        name = self._new_name()
        if sink != "channel":
            return writer.start(str(self._folder / name), sink)
        self._space.create_channel(name, frame.schema)
        return writer.start(self._space.root, "pbio", channel=name)

    def _finish(self, frame: DataFrame, sink: str, mode: str = "append") -> float:
        query = self._run(frame, sink, mode, availableNow=True)
        query.awaitTermination()
        return sum(list_batch_times(query))


def list_batch_times(query: StreamingQuery) -> list[float]:
    """The seconds of each micro-batch that had rows."""
    return [batch.durationMs["triggerExecution"] / 1e3 for batch in query.recentProgress if batch.numInputRows]


def find_best(*jobs: Callable[[], float]) -> list[float]:
    """The least time that each job reports. They run in turns, so that all meet the same disturbances."""
    turns = [[job() for job in jobs] for _ in range(TURNS)]
    return [min(times) for times in zip(*turns, strict=True)]


def rows() -> Iterator[Row]:
    builder = SparkSession.builder.master("local[2]").config("spark.driver.memory", "3g")
    builder = builder.config("spark.sql.shuffle.partitions", 2).config("spark.ui.showConsoleProgress", "false")
    spark = pbio.spark_session(builder.config("spark.ui.enabled", "false").config("spark.log.level", "ERROR"))
    spark.dataSource.register(Single)
    with tempfile.TemporaryDirectory() as folder:
        jobs = StreamJobs(spark, Path(folder))
        ways = ("files", "parquet"), ("channel", "channel"), ("parquet", "parquet")
        ingest, relay, parquet = find_best(*(partial(jobs.copy, *way) for way in ways))
        yield Row("ingest into Parquet", "Parquet", ingest, parquet, COUNT, "rows", 1.0)
        yield Row("from a channel to a channel", "Parquet", relay, parquet, COUNT, "rows", 1.4)
        files, channel, parquet = find_best(*(partial(jobs.aggregate, way) for way in ("files", "channel", "parquet")))
        yield Row("an aggregate of 3 of 20 columns, over files", "Parquet", files, parquet, COUNT, "rows", 0.8)
        yield Row("the same over a channel", "Parquet", channel, parquet, COUNT, "rows", 0.8)
        yield Row("a micro-batch of one event", "Parquet", jobs.tick_on_channels(), jobs.tick_on_parquet(), goal=1.0)
        ours, theirs = find_best(partial(jobs.start, "few"), partial(jobs.start, Single.name()))
        yield Row("a query's start", "a Python source of one row", ours, theirs, goal=0.8)
    spark.stop()
