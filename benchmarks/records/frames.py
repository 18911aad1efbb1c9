"""Frames without Spark: `read_arrow` on all cores against one, and `scan` and `write` against Parquet."""

from __future__ import annotations

from collections.abc import Iterator
from functools import partial
from tempfile import TemporaryDirectory

import numpy as np
import polars as pl
import pyarrow as pa
import pyarrow.parquet as pq

import pbio_spark as pbio
from benchmarks import Row, side_by_side

ROWS = 8_000_000


def rows() -> Iterator[Row]:
    chance, cores = np.random.default_rng(1), pa.cpu_count()
    zones = pa.array([f"zone {number}" for number in range(250)]).take(chance.integers(0, 250, ROWS))
    numbers = {name: chance.random(ROWS) for name in ("fare", "tip", "km")}
    trips = pa.table({"id": np.arange(ROWS), "zone": zones, **numbers})
    with TemporaryDirectory() as folder:
        ours, theirs = f"{folder}/trips", f"{folder}/trips.parquet"
        targets = iter([ours, f"{ours}-2", f"{ours}-3"])
        times = side_by_side(lambda: pbio.write(trips, next(targets)), lambda: pq.write_table(trips, theirs), 3)
        yield Row("write", "Parquet by pyarrow", *times, ROWS)
        pbio.write(trips, f"{ours}-zstd", compression="zstd")
        pbio.write(trips.slice(0, ROWS // 8), f"{ours}-small", maxRecordsPerFile=1000)
        for what, suffix in (("one file", ""), ("zstd", "-zstd"), ("1,000 small files", "-small")):
            times = side_by_side(partial(read, ours + suffix, cores), partial(read, ours + suffix, 1), 7)
            yield Row(f"read_arrow on {cores} cores, {what}", "one core", *times, goal=1.6)
        pa.set_cpu_count(cores)
        times = side_by_side(lambda: query(pbio.scan(ours).to_polars()), lambda: query(pl.scan_parquet(theirs)))
        yield Row("a query of Polars", "scan_parquet", *times)


def read(path: str, cores: int) -> None:
    pa.set_cpu_count(cores)
    pbio.read_arrow(path)


def query(trips: pl.LazyFrame) -> None:
    trips.filter(pl.col("km") > 0.9).group_by("zone").agg(pl.col("fare").sum()).collect()
