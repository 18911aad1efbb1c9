"""Spark at a person's pace: looks at the first rows, and a query and a commit after a pause.

All runs have the adapter, and each query includes `load()`.
The times are medians, but those after the pause are single.
"""

from __future__ import annotations

import io
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import redirect_stdout
from functools import partial
from statistics import median
from tempfile import TemporaryDirectory
from timeit import timeit
from typing import TYPE_CHECKING

import psutil

import pbio_spark as pbio
from benchmarks import Row, in_turns
from benchmarks.spark.spark_scan import session

if TYPE_CHECKING:
    from pyspark.sql import DataFrame, SparkSession

ROWS, REPEATS = 2_000_000, 9
PAUSE = 75
"""Spark ends an idle worker after 60 to 70 seconds."""

LOOKS: dict[str, tuple[float, Callable[[DataFrame], object]]] = {
    "show": (1, lambda frame: frame.show()),
    "take": (1, lambda frame: frame.take(5)),
    "show, with a filter that is pushed down": (1, lambda frame: frame.where("x0 > 0.5").show()),
    "show, with one that is not": (0.7, lambda frame: frame.where("sin(x0) > x1").show()),
}
"""The goal beside Parquet, and the look."""


def rows() -> Iterator[Row]:
    with TemporaryDirectory() as folder, session() as spark:
        pbio.register(spark)
        frame = spark.range(0, ROWS, 1, 2).selectExpr("id", *(f"rand({n}) x{n}" for n in range(9)))
        for source in ("pbio", "parquet"):
            frame.write.save(f"{folder}/{source}", source)
        yield from measure_looks(spark, folder)
        yield from measure_pause(spark, folder)


def measure_looks(spark: SparkSession, folder: str) -> Iterator[Row]:
    def run(look: Callable[[DataFrame], object], source: str) -> None:
        with redirect_stdout(io.StringIO()):
            look(spark.read.load(f"{folder}/{source}", source))

    for what, (goal, look) in LOOKS.items():
        times = in_turns({source: partial(run, look, source) for source in ("pbio", "parquet")}, REPEATS, choose=median)
        yield Row(what, "Parquet", times["pbio"], times["parquet"], goal=goal)


def measure_pause(spark: SparkSession, folder: str) -> Iterator[Row]:
    space = pbio.ChannelSpace.create(f"{folder}/space")
    ticks, _ = (space.create_channel(name, {"tick": {"n": "int64"}}) for name in ("ticks", "copies"))
    events = spark.readStream.load(space.root, "pbio", channel="ticks", startingOffsets="earliest")
    stream = events.writeStream.start(space.root, "pbio", channel="copies", checkpointLocation=f"{folder}/checkpoint")

    def query() -> None:
        spark.read.load(f"{folder}/pbio", "pbio").where("id < 1000").selectExpr("sum(x0)").collect()

    def commit() -> None:
        ticks.submit({"n": 1})
        stream.processAllAvailable()

    jobs: dict[str, Callable[[], object]] = {"a query": query, "a commit to a channel": commit}
    warm = in_turns(jobs, REPEATS, choose=median)
    print(f"  a pause of {PAUSE} s", file=sys.stderr, flush=True)
    time.sleep(PAUSE)
    for what, job in jobs.items():
        yield Row(f"{what} after {PAUSE} s", "the same at once", timeit(job, number=1), warm[what], goal=0.5)
    processes = psutil.Process().children(recursive=True)
    memory = [process.memory_full_info().pss for process in processes if process.name().startswith("python")]
    yield Row(f"Spark's {len(memory)} Python processes, after the pause", "", sum(memory), None, unit="memory")
    yield Row("the largest of them", "", max(memory), None, unit="memory")
    stream.stop()
