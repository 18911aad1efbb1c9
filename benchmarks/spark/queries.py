"""Ordinary queries on a table of 30 columns: the same text for Parquet, Avro and PBIO, with and without the adapter.

Each run includes `load()` and has new constants, and all sources must give the same answer. `PBIO_BENCH_ROWS` says how
many rows there are, and `PBIO_BENCH_TABLES` which of the tables `folder,versions,channel,files` to measure. The
table `folder` includes zstd; `zstd` is the short form, which compares only that with Avro. The table
`versions` is also compared with the same rows in one version; `evolution` is the short form, which does only that.
"""

from __future__ import annotations

import json
import os
import shutil
import tempfile
from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path
from statistics import median
from typing import TYPE_CHECKING, Any

import pbio_spark as pbio
from benchmarks import Row, in_turns
from benchmarks.spark.large_file import peak_memory
from benchmarks.spark.spark_scan import session
from benchmarks.spark.spark_write import fetch_avro

if TYPE_CHECKING:
    from pyspark.sql import DataFrame, SparkSession

ROWS = int(os.environ.get("PBIO_BENCH_ROWS", "6_000_000"))
TABLES = os.environ.get("PBIO_BENCH_TABLES", "folder,versions,channel,files").split(",")
DAYS, FILES, REPEATS = 20, 10_000, 3

DOUBLES, INTS = [f"d{i}" for i in range(14)], [f"i{i}" for i in range(11)]
COLUMNS = [
    "id seq",
    "concat('host', pmod(hash(id), 200)) host",
    "concat('site ', id % 7) site",
    *(f"pmod(hash(id, {i}), 1000) / 8 {name}" for i, name in enumerate(DOUBLES)),
    *(f"pmod(hash(id, {100 + i}), {1000 if i < 4 else 16}) {name}" for i, name in enumerate(INTS)),
    "array(id % 3, id % 5, id % 7, id % 11) marks",
    f"int(id * {DAYS} div {ROWS}) day",
]
EVERY = ["max(seq)", "max(length(host))", "max(length(site))", *(f"sum({name})" for name in DOUBLES + INTS)]
EVERY += ["sum(marks[3])", "max(day)"]

QUERIES: dict[str, tuple[float, Callable[[int], str]]] = {
    "count": (1, lambda k: "SELECT count(*) FROM t"),
    "two columns of 30": (1.1, lambda k: f"SELECT host, max(d3) + {k} FROM t GROUP BY host"),
    "1 % by range": (
        1,
        lambda k: (
            f"SELECT count(*), sum(d0) FROM t WHERE seq >= {ROWS // 7 * k} AND seq < {ROWS // 7 * k + ROWS // 100}"
        ),
    ),
    "1 % scattered": (1.1, lambda k: f"SELECT count(*), sum(d0) FROM t WHERE i1 >= {10 * k} AND i1 < {10 * k + 10}"),
    "one partition": (1.1, lambda k: f"SELECT count(*), sum(d0) FROM t WHERE day = {k}"),
    "every column": (1.1, lambda k: f"SELECT {', '.join(EVERY)}, {k} FROM t"),
}
"""The goal beside Parquet, and the text with a constant."""

ONE_VERSION = "one version"
CHANGES = [
    ({"seq": "seq", "d1": "d1"}, ""),
    ({"seq": "seq", "load": "d1"}, "old.seq = new.seq; old.d1 = new.load;"),
    ({"tick": "seq + 1000", "halves": "2 * d1"}, "old.seq = new.tick - 1000; old.load = new.halves / 2;"),
]
"""For each version, its fields in place of `seq` and `d1`, and what its transform does with them."""

Load = Callable[[], "DataFrame"]


def rows() -> Iterator[Row]:
    folder = Path(tempfile.mkdtemp())
    jar = fetch_avro() if {"folder", "zstd"} & set(TABLES) else None
    if jar is not None:
        os.environ["PYSPARK_SUBMIT_ARGS"] = f"--jars {jar} pyspark-shell"
    spark = session()
    pbio.register(spark)
    try:
        frame = spark.range(0, ROWS, 1, 2).selectExpr(*COLUMNS)
        peers = (
            {} if set(TABLES) <= {"zstd", "evolution"} else {"Parquet": written(frame, "parquet", folder / "parquet")}
        )
        alone, zstd = dict(peers), {}
        if jar is not None:
            peers["Avro"] = written(frame, "avro", folder / "avro")
            zstd = {"zstd": written(frame, "pbio", folder / "zstd", compression="zstd")}
            yield Row("size, zstd", "Avro", size_of(folder / "zstd"), size_of(folder / "avro"), unit="bytes", goal=1)
        if "folder" in TABLES:
            ours = written(frame, "pbio", folder / "pbio")
            yield from measured(spark, "", {"adapter": ours, "no adapter": ours} | zstd, peers)
        elif zstd:
            yield from measured(spark, "", zstd, {"Avro": peers["Avro"]}, 1)
        if {"versions", "evolution"} & set(TABLES):
            same = alone | {ONE_VERSION: versions(frame, folder / "one", CHANGES[:1] * 3)}
            yield from measured(
                spark, ", three versions", {"adapter": versions(frame, folder / "three", CHANGES)}, same
            )
        if "channel" in TABLES:
            yield from measured(spark, ", a channel", {"adapter": channel(frame, folder)}, alone)
        if "files" in TABLES:
            many = {name: written(frame, name, folder / f"{name}s", ROWS // FILES) for name in ("pbio", "parquet")}
            yield from measured(spark, f", {FILES:,} files", {"adapter": many["pbio"]}, {"Parquet": many["parquet"]}, 1)
        yield Row("the largest worker", "", peak_memory(), None, unit="memory")
    finally:
        spark.stop()
        shutil.rmtree(folder)


def written(frame: DataFrame, source: str, path: Path, most: int | None = None, **options: str) -> Load:
    writer = frame.write.format(source).options(**options).mode("append").partitionBy("day")
    (writer.option("maxRecordsPerFile", most) if most else writer).save(str(path))
    return lambda: frame.sparkSession.read.format(source).load(str(path))


def size_of(folder: Path) -> int:
    """The bytes of a table, with its sidecars."""
    return sum(file.stat().st_size for file in folder.rglob("*") if file.is_file() and file.suffix != ".crc")


def versions(frame: DataFrame, folder: Path, changes: list[tuple[dict[str, str], str]]) -> Load:
    """A third of the rows in each version."""
    path, store = str(folder / "versions"), pbio.FolderStore(str(folder / "store"))
    unchanged = [name for name in frame.columns if name not in ("seq", "d1")]
    same = "".join(f"old.{name} = new.{name}; " for name in unchanged if name not in ("marks", "day"))
    same += "old.marks_count = new.marks_count; for (i = 0; i < new.marks_count; i++) old.marks[i] = new.marks[i];"
    formats: list[pbio.Format] = []
    for number, (fields, change) in enumerate(changes):
        changed = (f"{value} {name}" for name, value in fields.items())
        some = frame.where(f"seq * 3 div {ROWS} = {number}").selectExpr(*changed, *unchanged)
        writer = some.write.format("pbio").mode("append").partitionBy("day").option("formatStore", store.root)
        if change:
            code = f"{{ int i; {same} {change} }}"
            writer = writer.option("transforms", json.dumps([{"to": formats[-1].id.hex(), "ecode": code}]))
        writer.save(path)
        formats += [form for form in pbio.read_formats(path) if form not in formats]
        store.put(formats[-1])
    return lambda: frame.sparkSession.read.format("pbio").option("readerFormat", formats[0].id.hex()).load(path)


def channel(frame: DataFrame, folder: Path) -> Load:
    space = pbio.ChannelSpace.create(str(folder / "space"))
    space.create_channel("rows", frame.schema)
    frame.write.format("pbio").mode("append").option("channel", "rows").save(space.root)
    return lambda: frame.sparkSession.read.format("pbio").option("channel", "rows").load(space.root)


def measured(
    spark: SparkSession, table: str, ours: dict[str, Load], peers: dict[str, Load], repeats: int = REPEATS
) -> Iterator[Row]:
    def run(name: str, load: Load, text: Callable[[int], str], answers: list[Any]) -> None:
        spark.conf.set("spark.pbio.adapter.enabled", name != "no adapter")
        load().createOrReplaceTempView("t")
        answers.append(sorted(spark.sql(text(len(answers) + 1)).collect()))

    for query, (goal, text) in QUERIES.items():
        answers: dict[str, list[Any]] = {name: [] for name in ours | peers}
        runs = {name: partial(run, name, load, text, answers[name]) for name, load in (ours | peers).items()}
        times = in_turns(runs, REPEATS if "partition" in query and "zstd" in ours else repeats, choose=median)
        if any(found != answers[next(iter(peers))] for found in answers.values()):
            raise ValueError(f"the answers to {query!r} differ")
        if "zstd" in ours:
            yield Row(f"{query}, zstd", "Avro", times["zstd"], times["Avro"], goal=1)
        if "adapter" not in ours:
            continue
        if "Parquet" in peers:
            yield Row(
                query + table,
                "Parquet",
                times["adapter"],
                times["Parquet"],
                goal=0.8 if "files" in table else None if table else goal,
            )
        if ONE_VERSION in peers:
            yield Row(query + table, ONE_VERSION, times["adapter"], times[ONE_VERSION], goal=0.85)
        if "Avro" in peers:
            yield Row(query, "Avro", times["adapter"], times["Avro"], goal=None if "partition" in query else 2)
        if "no adapter" in ours:
            yield Row(f"{query}, without the adapter", "Parquet", times["no adapter"], times["Parquet"])
    spark.conf.unset("spark.pbio.adapter.enabled")
