"""Frames without Spark: `read_arrow` on all cores against one, and `scan` and `write` against Parquet."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from functools import partial
from tempfile import TemporaryDirectory

import duckdb
import numpy as np
import pandas as pd
import polars as pl
import pyarrow as pa
import pyarrow.compute as pc
import pyarrow.parquet as pq

import pbio_spark as pbio
from benchmarks import Row, side_by_side

ROWS = 8_000_000
WIDE_ROWS = 3_000_000
NAMES = 2_000_000
ROW_GROUP = 131_072
REPEATS = 15


def rows() -> Iterator[Row]:
    chance, cores = np.random.default_rng(1), pa.cpu_count()
    zones = pa.array([f"zone {number}" for number in range(250)]).take(chance.integers(0, 250, ROWS))
    numbers = {name: chance.random(ROWS) for name in ("fare", "tip", "km")}
    trips = pa.table({"id": np.arange(ROWS), "zone": zones, **numbers})
    with TemporaryDirectory() as folder:
        ours, theirs = f"{folder}/trips", f"{folder}/trips.parquet"
        targets = iter([ours, f"{ours}-2", f"{ours}-3"])
        times = side_by_side(
            lambda: pbio.write(trips, next(targets)), lambda: pq.write_table(trips, theirs, ROW_GROUP), 3
        )
        yield Row("write", "Parquet by pyarrow", *times, ROWS)
        pbio.write(trips, f"{ours}-zstd", compression="zstd")
        pbio.write(trips.slice(0, ROWS // 8), f"{ours}-small", maxRecordsPerFile=1000)
        for what, suffix in (("one file", ""), ("zstd", "-zstd"), ("1,000 small files", "-small")):
            times = side_by_side(partial(read, ours + suffix, cores), partial(read, ours + suffix, 1), 7)
            yield Row(f"read_arrow on {cores} cores, {what}", "one core", *times, goal=1.6)
        pa.set_cpu_count(cores)
        yield compare_polars("trips", ours, sum_long_trips, 0.7)
        yield compare_duckdb("trips", ours, "SELECT zone, sum(fare) FROM t WHERE km > 0.9::DOUBLE GROUP BY zone", 1.1)
        duckdb.execute("CREATE TABLE zones AS SELECT 'zone ' || range AS zone, range % 5 AS city FROM range(250)")
        join = "SELECT city, sum(fare + tip) FROM t JOIN zones USING (zone) GROUP BY city"
        yield compare_duckdb("trips joined with 250 zones", ours, join, 0.5)
    with TemporaryDirectory() as folder:
        yield from query_wide(f"{folder}/wide")
    with TemporaryDirectory() as folder:
        yield from query_names(f"{folder}/names")


def query_wide(path: str) -> Iterator[Row]:
    """Queries on a table of 30 columns."""
    chance, seq = np.random.default_rng(1), np.arange(WIDE_ROWS)
    numbers = {f"d{i}": chance.integers(0, 1000, WIDE_ROWS) / 8 for i in range(14)}
    counts = {f"i{i}": chance.integers(0, 1000 if i < 4 else 16, WIDE_ROWS, np.int32) for i in range(12)}
    hosts = pa.array([f"host{number}" for number in range(200)]).take(chance.integers(0, 200, WIDE_ROWS))
    sites = pa.array([f"site {number}" for number in range(7)]).take(seq % 7)
    marks = pa.ListArray.from_arrays(4 * np.arange(WIDE_ROWS + 1), (seq[:, None] % [3, 5, 7, 11]).ravel())
    table = pa.table({"seq": seq, "host": hosts, "site": sites, **numbers, **counts, "marks": marks})
    pbio.write(table, path)
    pq.write_table(table, f"{path}.parquet", row_group_size=ROW_GROUP)

    yield compare_polars("two columns", path, lambda frame: frame.group_by("host").agg(pl.sum("d3")), 0.22)
    yield compare_duckdb("two columns", path, "SELECT host, sum(d3) FROM t GROUP BY host", 0.18)
    yield compare_duckdb("a range of 1 %", path, "SELECT sum(d3) FROM t WHERE seq BETWEEN 1000000 AND 1030000", 0.45)
    sums = ", ".join(f"sum({term})" for term in ("seq", "strlen(host)", "strlen(site)", "marks[4]", *numbers, *counts))
    yield compare_duckdb("all columns", path, f"SELECT {sums} FROM t", 0.55)
    times = side_by_side(
        lambda: pbio.scan(path, columns=["host", "d3"]).to_pandas().groupby("host").sum(),
        lambda: pd.read_parquet(f"{path}.parquet", columns=["host", "d3"]).groupby("host").sum(),
    )
    yield Row("pandas: two columns", "Parquet", *times, goal=0.8)


def query_names(path: str) -> Iterator[Row]:
    """Queries on long strings, nearly all of which differ."""
    numbers = pa.array(np.random.default_rng(1).integers(0, 10**9, NAMES)).cast(pa.string())
    table = pa.table({"id": np.arange(NAMES), "name": pc.binary_join_element_wise("customer number", numbers, " ")})
    pbio.write(table, path)
    pq.write_table(table, f"{path}.parquet", row_group_size=ROW_GROUP)

    results = pl.col("name").str.len_bytes().sum(), pl.max("name").alias("last")
    yield compare_polars("long distinct strings", path, lambda frame: frame.select(*results), 0.75)
    yield compare_duckdb("long distinct strings", path, "SELECT sum(strlen(name)), max(name) FROM t", 0.7)


def compare_polars(name: str, path: str, query: Callable[[pl.LazyFrame], pl.LazyFrame], goal: float) -> Row:
    times = side_by_side(
        lambda: query(pbio.scan(path).to_polars()).collect(),
        lambda: query(pl.scan_parquet(f"{path}.parquet")).collect(),
        REPEATS,
    )
    return Row(f"Polars: {name}", "Parquet", *times, goal=goal)


def compare_duckdb(name: str, path: str, sql: str, goal: float) -> Row:
    def run(t: duckdb.DuckDBPyRelation) -> None:
        duckdb.execute(sql).fetchall()

    on_parquet = sql.replace("FROM t", f"FROM '{path}.parquet'")
    times = side_by_side(
        lambda: run(pbio.scan(path).to_duckdb()), lambda: duckdb.execute(on_parquet).fetchall(), REPEATS
    )
    return Row(f"DuckDB: {name}", "Parquet", *times, goal=goal)


def read(path: str, cores: int) -> None:
    pa.set_cpu_count(cores)
    pbio.read_arrow(path)


def sum_long_trips(trips: pl.LazyFrame) -> pl.LazyFrame:
    return trips.filter(pl.col("km") > 0.9).group_by("zone").agg(pl.col("fare").sum())
