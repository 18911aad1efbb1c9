"""Scans of two columns of files as senders write them, on one core, against only reading and decompressing the bytes.

No file has a sidecar index, and planning is included. Planning walks a file below `scanLimit` for its formats, so such
a file is read twice.
"""

from __future__ import annotations

import os
import random
from collections.abc import Callable, Iterator
from functools import partial
from io import BytesIO
from itertools import product
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

import pyarrow as pa

import pbio_spark as pbio
from benchmarks import Row, side_by_side
from benchmarks.records.decode import read_bytes

SMALL, LARGE, BLOCK = 200, 400, 20_000
"""The megabytes of a file below `scanLimit` and of one above it, and the records that are repeated in them."""
GOALS = {("flat", SMALL): 0.33, ("strings", SMALL): 0.25, ("two versions", SMALL): 0.22, ("zstd", LARGE): 0.42}
REST = {f"x{number}": "float64" for number in range(16)}

Record = tuple[pbio.Format, dict[str, Any]]


def rows() -> Iterator[Row]:
    pa.set_cpu_count(1)
    for size, (name, (draw, options)) in product((SMALL, LARGE), list_shapes(random.Random(1)).items()):
        with TemporaryDirectory() as folder:
            path = Path(folder, "log.ffs.zst" if name == "zstd" else "log.ffs")
            probes = write(path, [draw() for _ in range(BLOCK)], size << 20)
            times = side_by_side(partial(scan, path, options, probes), partial(read_bytes, path), 9)
        yield Row(f"{name}, {size} MB", "reading the bytes", *times, goal=GOALS.get((name, size)))


def list_shapes(chance: random.Random) -> dict[str, tuple[Callable[[], Record], dict[str, Any]]]:
    """What draws a record of each shape, and the options of its scan."""

    def declare(name: str, **fields: str) -> pbio.Format:
        return pbio.Format.of({name: {"id": "int64", **fields, **REST}})

    def draw(*formats: pbio.Format) -> Record:
        form, count = chance.choice(formats), chance.randrange(5)
        values = {"site": "s" * chance.randrange(20), "n": count, "samples": [0.5] * count}
        values |= {name: float(chance.randrange(1000)) for name in REST}
        return form, {field.name: values.get(field.name, 1) for field in form.record.structs[0].fields}

    flat, others = declare("probe", free="int64"), (declare("status", code="int64"), declare("alarm", level="int64"))
    texts = declare("probe", free="int64", site="string")
    lists = declare("probe", free="int64", n="int32", samples="float64[n]")
    later = pbio.evolve(flat, declare("probe", total="int64", used="int64").record, changes={"free": "total - used"})
    return {
        "flat": (partial(draw, flat), {}),
        "strings": (partial(draw, texts), {"columns": ["id", "site"]}),
        "lists": (partial(draw, lists), {"columns": ["id", "samples"]}),
        "three types": (partial(draw, flat, *others), {"formatName": "probe"}),
        "a filter": (partial(draw, flat), {"filter": "{ return input.x0 + input.x1 >= 0; }"}),
        "an expression": (partial(draw, later), {"readerFormat": "oldest"}),
        "two versions": (partial(draw, flat, later), {"readerFormat": "oldest"}),
        "zstd": (partial(draw, flat), {}),
    }


def write(path: Path, records: list[Record], size: int) -> int:
    """Write some records over and over; returns how many are named `probe`."""
    buffer = BytesIO()
    with pbio.FileWriter(buffer) as writer:
        for form in dict.fromkeys(form for form, _ in records):
            writer.describe(form)
        start = buffer.tell()
        for record in records:
            writer.data(*record)
    head, block = buffer.getvalue()[:start], buffer.getvalue()[start:]
    copies = size // len(block)
    if path.suffix == ".zst":
        head, block = (pa.compress(part, "zstd", asbytes=True) for part in (head, block))
    with path.open("wb") as file:
        file.writelines([head, *[block] * copies])
    return copies * sum(form.name == "probe" for form, _ in records)


def scan(path: Path, options: dict[str, Any], probes: int) -> None:
    os.utime(path)  # so that no cached index is used
    options = {"columns": ["id", "free"], **options}
    if sum(map(len, pbio.read_batches(path, **options))) != probes:
        raise ValueError(f"a scan with {options} has not given {probes} rows")
