"""Writes and scans in Spark on HDFS beside Parquet, and the same on a disk.

HDFS has one data node, on loopback, which shares the processors with Spark. The goal on HDFS is four fifths of the
ratio on the disk. The rows are those of `queries`, and `PBIO_BENCH_ROWS` says how many there are.
"""

from __future__ import annotations

import os
import tempfile
from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING

import pbio_spark as pbio
from benchmarks import Row, in_turns
from benchmarks.spark.queries import COLUMNS, QUERIES
from benchmarks.spark.spark_scan import PARTITIONS, session
from tests.hadoop.servers import hdfs

if TYPE_CHECKING:
    from pyspark.sql import SparkSession

ROWS = int(os.environ.get("PBIO_BENCH_ROWS", "1_500_000"))
SOURCES, REPEATS = ("pbio", "parquet"), 2


def rows() -> Iterator[Row]:
    with tempfile.TemporaryDirectory() as folder, hdfs(Path(folder), options=("-Xmx1g",)) as server:
        os.environ["HADOOP_CONF_DIR"] = str(server.conf)
        session()
        spark = pbio.spark_session()
        try:
            yield from measured(spark, {"a disk": f"file://{folder}/tables", "HDFS": f"hdfs://{server.rpc}/tmp"})
        finally:
            spark.stop()


def measured(spark: SparkSession, places: dict[str, str]) -> Iterator[Row]:
    frame, answers = spark.range(0, ROWS, 1, PARTITIONS).selectExpr(*COLUMNS), {}

    def write(source: str, path: str) -> None:
        frame.write.format(source).mode("overwrite").save(path)

    def scan(query: str, source: str, path: str) -> None:
        spark.read.format(source).load(path).createOrReplaceTempView("t")
        answer = sorted(spark.sql(QUERIES[query][1](1)).collect())
        if answers.setdefault(query, answer) != answer:
            raise ValueError(f"{path} gives another answer for {query}")

    yield from compared("write", write, places)
    for query in ("every column", "two columns of 30"):
        yield from compared(f"scan {query}", partial(scan, query), places)


def compared(what: str, job: Callable[[str, str], None], places: dict[str, str]) -> Iterator[Row]:
    """A row for each place. The first one sets the goal of the second."""
    runs = {
        f"{source} on {place}": partial(job, source, f"{root}/{source}")
        for place, root in places.items()
        for source in SOURCES
    }
    times, goal = in_turns(runs, REPEATS, is_written=True), None
    for place in places:
        ours, theirs = (times[f"{source} on {place}"] for source in SOURCES)
        yield Row(f"{what}, on {place}", "Parquet", ours, theirs, ROWS, "rows", goal)
        goal = 0.8 * theirs / ours
