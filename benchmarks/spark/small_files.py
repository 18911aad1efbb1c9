"""Small files, as devices upload them: 100 records each and no index, against the same rows as Parquet.

`PBIO_BENCH_FILES` says how many files there are.
"""

from __future__ import annotations

import os
from collections.abc import Iterator
from functools import partial
from pathlib import Path
from statistics import median
from tempfile import TemporaryDirectory

import numpy as np
import pyarrow as pa
import pyarrow.dataset as ds
import pyarrow.parquet as pq
from pyspark.sql.datasource import CaseInsensitiveDict

import pbio_spark as pbio
from benchmarks import Row, in_turns
from benchmarks.spark.spark_scan import session
from pbio_spark.spark.compat import ReadAllAvailable
from pbio_spark.spark.datasource import PbioDataSource

FILES = int(os.environ.get("PBIO_BENCH_FILES", "3000"))
RECORDS, REPEATS = 100, 3
NAMES = [f"v{number}" for number in range(10)]
HEADER = f"struct sample {{ double {', '.join(NAMES)}; }};"


def rows() -> Iterator[Row]:
    with TemporaryDirectory() as folder:
        write_files(Path(folder))
        yield from read_without_spark(folder)
        seconds = in_turns({"plan": partial(plan_stream, f"{folder}/ffs")}, REPEATS)["plan"]
        yield Row("plan a stream's first batch", "", seconds, None, FILES, "files")
        yield from read_in_spark(folder)


def write_files(folder: Path) -> None:
    values = np.random.default_rng(1).random((RECORDS, len(NAMES)))
    table = pa.table(list(values.T), NAMES)
    values.tofile(folder / "one.raw")
    pq.write_table(table, folder / "one.parquet")
    with pbio.open_writer(folder / "one.ffs", table.schema) as writer:
        writer.write(table)
    for kind in ("ffs", "raw", "parquet"):
        (folder / kind).mkdir()
        content = (folder / f"one.{kind}").read_bytes()
        for number in range(FILES):
            (folder / kind / f"{number}.{kind}").write_bytes(content)


def read_without_spark(folder: str) -> Iterator[Row]:
    runs = {
        "ffs": lambda: pbio.read_arrow(f"{folder}/ffs"),
        "raw": lambda: pbio.read_arrow(f"{folder}/raw", cHeader=HEADER),
        "parquet": lambda: ds.dataset(f"{folder}/parquet").to_table(),
    }
    times = in_turns(runs, REPEATS, choose=median)
    yield Row("read_arrow, FFS", "Parquet by pyarrow", times["ffs"], times["parquet"], FILES, "files", goal=1)
    yield Row("read_arrow, raw structs", "Parquet by pyarrow", times["raw"], times["parquet"], FILES, "files", goal=1.5)


def plan_stream(path: str) -> None:
    """Call the planner as Spark does, in this process."""
    with TemporaryDirectory() as state:
        options = {"path": path, "schemaLocation": state, "acceptDoubts": "repeats"}  # All files are equal.
        source = PbioDataSource(CaseInsensitiveDict(options))
        reader = source.streamReader(source.schema())
        start = reader.initialOffset()
        if not reader.partitions(start, reader.latestOffset(start, ReadAllAvailable())):
            raise ValueError("the batch is empty")


def read_in_spark(folder: str) -> Iterator[Row]:
    spark = session()
    pbio.register(spark)
    spark.conf.set("spark.pbio.adapter.enabled", True)

    def query(source: str, kind: str) -> None:
        spark.read.format(source).load(f"{folder}/{kind}").selectExpr(*(f"sum({name})" for name in NAMES)).collect()

    try:
        runs = {"ffs": partial(query, "pbio", "ffs"), "parquet": partial(query, "parquet", "parquet")}
        times = in_turns(dict(runs), REPEATS, choose=median)
    finally:
        spark.stop()
    yield Row("a Spark query, FFS", "Parquet", times["ffs"], times["parquet"], FILES, "files")
