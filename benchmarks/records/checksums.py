"""What checksums cost: scans and writes of a table with them, against the same with `checksums=false`.

Scans run on one thread, from the page cache. `BENCH_CLOCK=cpu` suits a busy machine.
"""

from __future__ import annotations

import shutil
from collections import deque
from collections.abc import Iterator
from functools import partial
from itertools import count
from tempfile import TemporaryDirectory
from typing import Any

import numpy as np
import pyarrow as pa

import pbio_spark as pbio
from benchmarks import Row, side_by_side

ROWS, COLUMNS = 1_000_000, 20
SMALL_FILES, SMALL_ROWS = 1000, 100
SINGLE_EVENTS = 90
OF_SCAN, OF_WRITE = 6 / 7, 10 / 11
"""The goals: checksums add a sixth to a scan, and a tenth to a write."""


def rows() -> Iterator[Row]:
    random, threads = np.random.default_rng(0), pa.cpu_count()
    numbers = pa.table({f"c{number}": random.random(ROWS) for number in range(COLUMNS)})
    texts = pa.table({"id": np.arange(ROWS), "text": [f"reading {number} of the day" for number in range(ROWS)]})
    pa.set_cpu_count(1)
    try:
        yield from compare(f"{COLUMNS} numbers", numbers, {}, {"all columns": {}, "one column": {"columns": ["c0"]}})
        yield from compare("a number and a string", texts, {}, {"all columns": {}})
        small = numbers.slice(0, SMALL_FILES * SMALL_ROWS)
        yield from compare(f"{SMALL_FILES} small files", small, {"maxRecordsPerFile": SMALL_ROWS}, {"all columns": {}})
        yield from compare_channels(numbers)
    finally:
        pa.set_cpu_count(threads)


def compare(what: str, table: pa.Table, options: dict[str, Any], scans: dict[str, dict[str, Any]]) -> Iterator[Row]:
    """The writes of a table, and some scans of it."""
    with TemporaryDirectory() as folder:
        numbers = count()

        def write(*, checksums: bool) -> str:
            pbio.write(table, path := f"{folder}/{next(numbers)}", mode="append", checksums=checksums, **options)
            return path

        def write_and_remove(*, checksums: bool) -> None:
            shutil.rmtree(write(checksums=checksums))

        summed, plain = write(checksums=True), write(checksums=False)
        seconds = side_by_side(partial(write_and_remove, checksums=True), partial(write_and_remove, checksums=False), 9)
        yield Row(f"write: {what}", "no checksums", *seconds, len(table), goal=OF_WRITE)
        for name, chosen in scans.items():
            ours, theirs = partial(scan, summed, **chosen), partial(scan, plain, checksums=False, **chosen)
            yield Row(
                f"scan: {what}, {name}", "no checksums", *side_by_side(ours, theirs, 15), len(table), goal=OF_SCAN
            )


def compare_channels(table: pa.Table) -> Iterator[Row]:
    """The reads of a table that is one commit, and of events that have a commit each."""
    with TemporaryDirectory() as folder:
        space = pbio.ChannelSpace.create(folder)
        space.create_channel("bulk", table.schema).submit(table)
        single = space.create_channel("single", table.schema)
        for number in range(SINGLE_EVENTS):
            single.submit(table.slice(number, 1))

        def receive(*, checksums: bool = True) -> None:
            deque(single.subscribe(start="earliest", checksums=checksums).events(), maxlen=0)

        bulk = partial(scan, folder, channel="bulk")
        for name, read, events in (
            ("all columns", bulk, len(table)),
            ("one column", partial(bulk, columns=["c0"]), len(table)),
            ("single events", receive, SINGLE_EVENTS),
        ):
            seconds = side_by_side(read, partial(read, checksums=False), 15)
            yield Row(f"channel: {name}", "no checksums", *seconds, events, goal=OF_SCAN)


def scan(path: str, **options: Any) -> None:
    deque(pbio.read_batches(path, **options), maxlen=0)
