"""Decoding: record bytes to Arrow, against the real FFS library and against copying the bytes."""

from __future__ import annotations

import tempfile
from collections.abc import Callable, Iterator
from pathlib import Path
from statistics import median

import numpy as np
import pyarrow as pa
import pyarrow.parquet as pq

import pbio_spark as pbio
from benchmarks import Row, clock, in_turns, side_by_side
from benchmarks.records.ffs_rates import SIZES, Sample, decode_seconds, read_seconds, sample
from pbio_spark.engine.columns.decode.converter import Converter
from pbio_spark.engine.reading.parts import read_batches
from pbio_spark.engine.reading.plan import FilePart, ReadPlan
from pbio_spark.engine.reading.planner import FUSED, InputSummary, ReadPlanner
from pbio_spark.engine.reading.request import BatchLimits, ReadRequest, Selection
from pbio_spark.engine.reading.walking.sweep import WINDOW
from pbio_spark.formats import Format
from pbio_spark.formats.arrow.schema import record_to_arrow
from pbio_spark.wire import FileWriter

LIMITS = BatchLimits()
"""How many records a reader takes at once."""
BYTES = 48 << 20


def fused_plan(form: Format) -> ReadPlan:
    """The plan for so many records of a format that the fastest converter is worth compiling."""
    return ReadPlanner(ReadRequest(Selection(record_to_arrow(form.record)))).plan(
        InputSummary([form], size=FUSED << 10)
    )


def rows() -> Iterator[Row]:
    for machine, order in (("le64", "same order"), ("be64", "swapped")):
        for size in SIZES:
            count = max(BYTES // size, 64)
            of = sample(size, machine, count)
            decode, copy = decoding(of), copying(of)
            decode()
            ours, copied = side_by_side(decode, copy)
            what = f"{size:,} B, {order}"
            theirs = decode_seconds(of)
            # Where the C library runs at the speed of memory, what counts is how far we are from that speed.
            goal = 2.0 if size <= (100 if order == "same order" else 1000) else None
            yield Row(what, "C FFS", ours, theirs, count, goal=goal)
            yield Row(what, "copying the bytes", ours, copied, count, goal=0.8 if goal is None else None)
    with tempfile.TemporaryDirectory() as folder:
        count = 400_000
        path = Path(folder) / "events.ffs"
        of = sample(100, "le64", count)
        with FileWriter(path) as writer:
            for number in range(count):
                writer.data(of.format, of.record(number))
        yield Row("file of 100 B records", "C FFS", best(reading(path, of)), read_seconds(path, count), count, goal=20)
        yield from scan_two_columns(Path(folder))


def read_bytes(path: Path) -> None:
    """Also decompresses them, by the suffix."""
    window = bytearray(WINDOW)
    with pa.input_stream(str(path)) as file:
        while file.readinto(window):
            pass


def scan_two_columns(folder: Path, count: int = 5_000_000) -> Iterator[Row]:
    """Medians on one core. A bare read of the file is the bound for any reader of rows."""
    chance = np.random.default_rng(1)
    notes = pa.array(["x" * length for length in range(60)]).take(chance.integers(0, 60, count))
    table = pa.table({**{f"n{i}": chance.integers(0, 200_000, count) for i in range(14)}, "note": notes})
    pbio.write(table, ours := folder / "wide.ffs")
    pq.write_table(table, theirs := folder / "wide.parquet")
    pa.set_cpu_count(1)

    runs: dict[str, Callable[[], object]] = {
        "ours": lambda: sum(map(len, pbio.read_batches(ours, columns=["n0", "n9"]))),
        "Parquet by pyarrow": lambda: sum(map(len, pq.ParquetFile(theirs).iter_batches(columns=["n0", "n9"]))),
        "reading the bytes": lambda: read_bytes(ours),
    }
    seconds = in_turns(runs, 9, choose=median)
    for peer, goal in (("Parquet by pyarrow", 0.9), ("reading the bytes", None)):
        yield Row("two columns of 15", peer, seconds["ours"], seconds[peer], count, goal=goal)


def best(run: Callable[[], object], repeats: int = 5) -> float:
    """Seconds of the fastest run, after one that does not count."""
    run()
    times = []
    for _ in range(repeats):
        start = clock()
        run()
        times.append(clock() - start)
    return min(times)


def decoding(of: Sample) -> Callable[[], object]:
    """Decode all records of a sample in batches."""
    converter = fused_plan(of.format).converters[of.format.id]
    assert isinstance(converter, Converter)
    decoder = converter.decoder()
    memory = np.frombuffer(of.data, np.uint8)
    items = memory.__array_interface__["data"][0] + of.stride * np.arange(of.count, dtype=np.int64)
    starts, ends = items + of.format.header_size, items + of.stride
    step = min(LIMITS.most_records, max(LIMITS.most_bytes // of.stride, 1))

    def run() -> None:
        for first in range(0, of.count, step):
            decoded = decoder.decode(starts[first : first + step], ends[first : first + step])
            if decoded.status.any():
                raise ValueError("a record of the sample is bad")

    return run


def copying(of: Sample) -> Callable[[], object]:
    """Copy the same bytes into fresh buffers of the same size as the batches."""
    memory = np.frombuffer(of.data, np.uint8)
    step = min(LIMITS.most_records, max(LIMITS.most_bytes // of.stride, 1)) * of.stride

    def run() -> None:
        for first in range(0, len(memory), step):
            memory[first : first + step].copy()

    return run


def reading(path: Path, of: Sample) -> Callable[[], object]:
    """Read a file of sample records, from opening it to the last batch."""
    plan = fused_plan(of.format)

    def run() -> None:
        with open(path, "rb", buffering=0) as file:
            found = sum(batch.num_rows for batch in read_batches(plan, FilePart(path.name), file))
        if found != of.count:
            raise ValueError(f"{found} of {of.count} records")

    return run
