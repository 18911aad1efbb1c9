"""Planning a stream of files: the driver's share of their bytes, and what the stored digest costs a write.

The planner is called as Spark calls it, in this process, with the inference of a stored schema. The bucket is that of
`buckets`. `PBIO_BENCH_BYTES` says how many bytes of records there are; the disk, and then moto, must hold them.
"""

from __future__ import annotations

import json
import os
import shutil
import tempfile
from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path
from unittest.mock import patch

import numpy as np
import pyarrow as pa
from pyspark.sql.datasource import CaseInsensitiveDict

import pbio_spark as pbio
from benchmarks import Row, in_turns
from benchmarks.spark.buckets import served_bucket
from pbio_spark.spark.compat import ReadAllAvailable
from pbio_spark.spark.datasource import PbioDataSource
from pbio_spark.tables.base import Offset
from pbio_spark.tables.write.file import OutputFile

BYTES = int(float(os.environ.get("PBIO_BENCH_BYTES", "5e8")))
FILES = max(4, BYTES // 125_000_000)
COLUMNS, RECORD = 10, 104
"""The columns of a row, and the bytes of its item in a file."""
SHARE, REPEATS = 0.05, 5
EQUAL = {"acceptDoubts": "repeats"}
"""The large files have the same rows."""
DAILY = 1000
"""How many small files land each day."""


def rows() -> Iterator[Row]:
    values = np.random.default_rng(1).random((COLUMNS, BYTES // FILES // RECORD))
    table = pa.table({f"v{number}": column for number, column in enumerate(values)})
    with tempfile.TemporaryDirectory() as root:
        yield from _write(table, Path(root, "written"))
        _fill(table.slice(0, 1000), f"{root}/small")
        _plan(f"{root}/small")  # the imports are not counted
        yield from _on_disk(table, Path(root, "large"))
        yield from _small_files(table.slice(0, 1000), Path(root, "daily"))
    yield from _in_bucket(table)


def _fill(table: pa.Table, folder: str, **options: str) -> None:
    for _ in range(FILES):
        pbio.write(table, folder, mode="append", **options)


def _plan(folder: str, **options: str) -> None:
    """Plan the first batch of a new query, which has all files."""
    with tempfile.TemporaryDirectory() as state:
        source = PbioDataSource(CaseInsensitiveDict({"path": folder, "schemaLocation": state, **EQUAL, **options}))
        reader = source.streamReader(source.schema())
        start = reader.initialOffset()
        end = reader.latestOffset(start, ReadAllAvailable())
        if len(end["files"]) != FILES or not reader.partitions(start, end):
            raise ValueError(f"the batch lacks files of {folder}")


def _write(table: pa.Table, folder: Path) -> Iterator[Row]:
    def write() -> None:
        pbio.write(table, folder)
        shutil.rmtree(folder)

    def write_without() -> None:
        with patch.object(OutputFile, "_add_to_digest", lambda *given: None):
            write()

    times = in_turns({"with": write, "without": write_without}, 2 * REPEATS)
    yield Row("write a file", "without the digest", times["with"], times["without"], len(table), "rows", goal=1 / 1.1)


def _to_share(what: str, read: int, size: int) -> Row:
    what = f"{what}: {read / size:.3%} of {size / 1e6:,.0f} MB"
    return Row(what, f"{SHARE:.0%} of the files", read, SHARE * size, unit="bytes", goal=1)


def _count_read(work: Callable[[], object]) -> int:
    """The bytes that this process reads for some work, as Linux counts them."""
    counters = Path("/proc/self/io")
    before = int(counters.read_text().split()[1])
    work()
    return int(counters.read_text().split()[1]) - before


def _on_disk(table: pa.Table, folder: Path) -> Iterator[Row]:
    plan = partial(_plan, str(folder))
    for compression in ("zstd", "none"):
        shutil.rmtree(folder, ignore_errors=True)
        _fill(table, str(folder), compression=compression)
        size = sum(path.stat().st_size for path in folder.glob("part-*"))
        yield _to_share(f"read from a disk, compression {compression}", _count_read(plan), size)
    indexed = in_turns({"indexed": plan}, REPEATS)["indexed"]
    shutil.rmtree(folder / "_pbio_summary")
    for path in folder.glob(".*.outline"):
        path.unlink()
    cores = pa.cpu_count()

    def plan_on_one_core() -> None:
        pa.set_cpu_count(1)
        plan()
        pa.set_cpu_count(cores)

    times = in_turns({"all cores": plan, "one core": plan_on_one_core}, 2)
    yield Row("plan with indexes", "without them", indexed, times["all cores"], size, "B")
    yield Row(f"plan without indexes, on {cores} cores", "one core", times["all cores"], times["one core"], size, "B")


def _small_files(table: pa.Table, folder: Path) -> Iterator[Row]:
    """Two days of a nightly job, between which the files that it has read are moved away."""
    pbio.write(table, folder)
    (written,) = folder.glob("part-*")
    data = bytearray(written.read_bytes())
    first = data.index(np.float64(table[0][0].as_py()).tobytes())
    column = np.ndarray(len(table), np.float64, data, first, (RECORD,))
    shutil.rmtree(folder)
    folder.mkdir()

    def plan(start: Offset | None) -> Offset:
        options = {"path": str(folder), "schemaLocation": f"{folder}-schema"}
        source = PbioDataSource(CaseInsensitiveDict(options))
        reader = source.streamReader(source.schema())
        start = start or reader.initialOffset()
        end = reader.latestOffset(start, ReadAllAvailable())
        if len(end["files"]) != DAILY or not reader.partitions(start, end):
            raise ValueError(f"the batch lacks files of {folder}")
        return end

    def land(day: int) -> None:
        for path in folder.iterdir():
            path.unlink()
        for number in range(day * DAILY, (day + 1) * DAILY):
            column[:] = number + np.linspace(0, 0.5, len(column))
            (folder / f"{number}.ffs").write_bytes(data)

    land(0)
    before, yesterday = in_turns({"first": partial(plan, None)}, REPEATS)["first"], plan(None)
    land(1)
    after = in_turns({"later": partial(plan, yesterday)}, REPEATS)["later"]
    yield Row(f"plan {DAILY} small files after as many were moved away", "the first day", after, before, DAILY, "files")
    today = plan(yesterday)
    packed = len(json.dumps([today.get(key, "") for key in ("remembered", "details")]))
    yield Row("an offset, for each finished file", "", packed / DAILY, None, unit="bytes")


def _in_bucket(table: pa.Table) -> Iterator[Row]:
    with served_bucket() as bucket:
        _fill(table, "s3://bucket/large", **bucket.options)
        requests, read = bucket.count(partial(_plan, "s3://bucket/large", **bucket.options))
        yield _to_share("read from a bucket", read, FILES * len(table) * RECORD)
        yield Row(f"plan {FILES} files in a bucket", "", requests, None, unit="requests")
