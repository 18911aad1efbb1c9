"""C structs of three firmwares as one table in Spark, against what a user would write instead.

The peers are numpy in `mapInArrow`, and a Parquet or Avro table for each firmware with SQL. Those tables are written
beforehand, at no charge. Each run includes the listing of the files, and all ways must give the same answers.
The aggregate also has a bound: `mapInArrow` that reads no log, and only sends one ready batch again and again.
A first run has a new JVM and an empty kernel cache, and includes the start of the session.
"""

from __future__ import annotations

import os
import sys
import time
from collections.abc import Callable, Iterable, Iterator, Sequence
from concurrent.futures import ProcessPoolExecutor
from functools import partial, reduce
from multiprocessing import get_context
from pathlib import Path
from statistics import median
from tempfile import TemporaryDirectory
from typing import TYPE_CHECKING, Any

import numpy as np
import pyarrow as pa
import pyarrow.parquet as pq

import pbio_spark as pbio
from benchmarks import Row, in_turns
from benchmarks.spark.battery_logs import COLUMNS, DTYPES, OPTIONS, SQL, convert_by_hand, to_arrow, write_logs
from benchmarks.spark.spark_scan import session
from benchmarks.spark.spark_write import fetch_avro

if TYPE_CHECKING:
    from pyspark.sql import DataFrame, SparkSession

ROWS = int(os.environ.get("PBIO_BENCH_ROWS", "6_000_000"))
FILES, REPEATS = 60, 5
OURS, READY = "pbio", "ready batches"
GOALS = {"numpy": 1.5, "Parquet": 1.0, "Avro": 1.0}


def rows() -> Iterator[Row]:
    peers = ["numpy", "Parquet"]
    if jar := fetch_avro():
        os.environ["PYSPARK_SUBMIT_ARGS"] = f"--jars {jar} pyspark-shell"
        peers.append("Avro")
    with TemporaryDirectory() as name:
        folder = Path(name)
        write_logs(folder / "logs", ROWS, FILES)
        with session() as spark:
            pbio.register(spark)
            write_copies(spark, folder, has_avro="Avro" in peers)
            for what, job in (("an aggregate", aggregate), ("an ingest into Parquet", ingest)):
                others = [*peers, READY] if job is aggregate else peers
                runs: dict[str, Callable[[], object]] = {
                    way: partial(job, spark, folder, way) for way in (OURS, *others)
                }
                times = in_turns(runs, REPEATS, is_written=True, choose=median)
                yield from (Row(what, peer, times[OURS], times[peer], goal=GOALS.get(peer)) for peer in others)
            check_answers(spark, folder, peers)
        with ProcessPoolExecutor(1, get_context("spawn"), max_tasks_per_child=1) as processes:
            first = {way: processes.submit(time_first_run, folder, way).result() for way in (OURS, *peers)}
        yield from (Row("the aggregate's first run", peer, first[OURS], first[peer]) for peer in peers)


def write_copies(spark: SparkSession, folder: Path, *, has_avro: bool) -> None:
    """Store the fields of each firmware unchanged, in as many files as it has logs."""
    for version, dtype in DTYPES.items():
        (copies := folder / "Parquet" / version).mkdir(parents=True)
        for path in (folder / "logs" / version).iterdir():
            log = np.fromfile(path, dtype)
            table = pa.table({name: to_arrow(log[name]) for name in dtype.names or ()})
            pq.write_table(table, copies / f"{path.stem}.parquet")
        if has_avro:
            writer = spark.read.parquet(str(copies)).write
            writer.save(f"{folder}/Avro/{version}", "avro", maxRecordsPerFile=ROWS // FILES)


def load(spark: SparkSession, folder: Path, way: str, names: Sequence[str]) -> DataFrame:
    if way == OURS:
        return spark.read.load(f"{folder}/logs/*", "pbio", **OPTIONS).select(*names)
    if way in ("numpy", READY):
        return load_by_hand(spark, folder, names, is_ready=way == READY)
    versions = (
        spark.read.load(f"{folder}/{way}/{version}", way).selectExpr(*(f"{terms.get(n, n)} AS {n}" for n in names))
        for version, terms in SQL.items()
    )
    return reduce(lambda one, other: one.union(other), versions)


def load_by_hand(spark: SparkSession, folder: Path, names: Sequence[str], *, is_ready: bool) -> DataFrame:
    """Each core gets one task with an equal share of each firmware. Python opens the files, which spares the JVM."""
    paths, cores = sorted(folder.glob("logs/*/*.bin")), spark.sparkContext.defaultParallelism

    def convert(batches: Iterable[pa.RecordBatch]) -> Iterator[pa.RecordBatch]:
        for batch in batches:
            for path in paths[batch["id"][0].as_py() :: cores]:
                yield from convert_by_hand(path, names)

    def repeat(batches: Iterable[pa.RecordBatch]) -> Iterator[pa.RecordBatch]:
        ready = next(convert_by_hand(paths[0], names))
        for _ in batches:
            yield from [ready] * (ROWS // cores // len(ready))

    columns = ", ".join(f"{name} {COLUMNS[name]}" for name in names)
    return spark.range(0, cores, 1, cores).mapInArrow(repeat if is_ready else convert, columns)


def aggregate(spark: SparkSession, folder: Path, way: str) -> list[Any]:
    frame = load(spark, folder, way, ["pack", "soc", "current", "volts"])
    return sorted(frame.groupBy("pack").agg({"soc": "min", "current": "avg", "volts": "avg"}).collect())


def ingest(spark: SparkSession, folder: Path, way: str) -> None:
    load(spark, folder, way, list(COLUMNS)).write.parquet(f"{folder}/ingested/{way}", mode="overwrite")


def check_answers(spark: SparkSession, folder: Path, peers: Sequence[str]) -> None:
    def answers(way: str) -> tuple[Any, ...]:
        digest = spark.read.parquet(f"{folder}/ingested/{way}").selectExpr("count(*)", "sum(hash(*))").first()
        return digest, aggregate(spark, folder, way)

    ours = answers(OURS)
    if differing := [peer for peer in peers if answers(peer) != ours]:
        raise ValueError(f"the answers of {differing} differ from ours")


def time_first_run(folder: Path, way: str) -> float:
    print(f"  first run, {way}", file=sys.stderr, flush=True)
    os.environ["ECODE_CACHE_DIR"] = str(folder / "cache")
    began = time.perf_counter()
    with session() as spark:
        if way == OURS:
            pbio.register(spark)
        aggregate(spark, folder, way)
        return time.perf_counter() - began
