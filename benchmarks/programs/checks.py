"""Checks of values: a scan whose step may refuse a value, against one whose step orders what becomes of it.

Both give the same table, since every value fits.
"""

from __future__ import annotations

import tempfile
from collections.abc import Iterator
from functools import partial
from typing import Any

import numpy as np
import pyarrow as pa

import pbio_spark as pbio
from benchmarks import Row, side_by_side

RECORDS = 10_000_000


def rows() -> Iterator[Row]:
    for others in (1, 9):
        fields = {f"f{number}": "float64" for number in range(others)}
        table = pa.table({name: np.arange(RECORDS, dtype=np.float64) for name in fields})
        yield from _compare(fields, table)
    yield _compare_loops()
    yield from _compare_floats()


def _compare(fields: dict[str, str], table: pa.Table) -> Iterator[Row]:
    def typed(x: object) -> pbio.Format:
        return pbio.Format.of({"probe": {"x": x, **fields}})

    def store(path: str, version: pbio.Format, type_: type[np.number[Any]]) -> str:
        with pbio.open_writer(path, version) as writer:
            writer.write(table.append_column("x", pa.array((np.arange(RECORDS) % 1000).astype(type_))))
        return path

    with tempfile.TemporaryDirectory() as folder:
        old = typed("int16")
        for what, value in (("narrowed", "new.x"), ("squared and narrowed", "(new.x * new.x / 100)")):
            scans = []
            for number, ordered in enumerate(
                (value, f"(short) {value.replace('new.x * new.x', '(int) (new.x * new.x)')}")
            ):
                new = pbio.evolve(old, typed("int32"), f"{{ old.x = {ordered}; }}", changes={})
                scans.append(partial(_scan, store(f"{folder}/{number}.ffs", new, np.int32), readerFormat=old))
            times = side_by_side(scans[0], scans[1], 9)
            yield Row(f"{1 + len(fields)} numbers, one is {what}", "with casts", *times, RECORDS, goal=0.95)

        new = pbio.evolve(typed("float64"), typed(["decimal(8,2)", 0]), changes={})
        checked = partial(_scan, store(f"{folder}/floats.ffs", typed("float64"), np.float64), readerFormat=new)
        times = side_by_side(checked, partial(checked, defaults={"x": 0}), 9)
        yield Row(f"{1 + len(fields)} numbers, one becomes a decimal", "with `defaults`", *times, RECORDS, goal=0.95)


def _compare_loops() -> Row:
    values = pa.array(np.arange(RECORDS, dtype=np.int32) % 1000)
    table = pa.table({"x": pa.ListArray.from_arrays(np.arange(0, RECORDS + 1, 10, dtype=np.int32), values)})
    old = pbio.Format.of({"probe": {"x": "int16[]"}})
    steps = []
    for cast in ("", "(short)"):
        loop = f"for (i = 0; i < new.x_count; i++) old.x[i] = {cast} new.x[i];"
        steps.append(pbio.evolve(old, {"probe": {"x": "int32[]"}}, f"{{ int i; old.x_count = new.x_count; {loop} }}"))
    return _compare_steps("only a list of 10, all narrowed", table, old, steps)


def _compare_floats() -> Iterator[Row]:
    """The decoder checks a factor, and the kernel a product."""
    old = pbio.Format.of({"probe": {"x": "float64"}})
    table = pa.table({"x": np.arange(RECORDS, dtype=np.float64)})
    for what, value in (("scaled", "new.x * 1.8 + 32"), ("squared", "new.x * new.x")):
        steps = [pbio.evolve(old, old.record, f"{{ old.x = {cast} ({value}); }}") for cast in ("", "(double)")]
        yield _compare_steps(f"a float is {what}", table, old, steps)


def _compare_steps(what: str, table: pa.Table, old: pbio.Format, versions: list[pbio.Format]) -> Row:
    """Read a table as `old` from two versions. The step of the first is checked, and that of the second has a cast."""
    with tempfile.TemporaryDirectory() as folder:
        scans = []
        for number, version in enumerate(versions):
            with pbio.open_writer(path := f"{folder}/{number}.ffs", version) as writer:
                writer.write(table)
            scans.append(partial(_scan, path, readerFormat=old))
        return Row(what, "with a cast", *side_by_side(scans[0], scans[1], 9), table.num_rows, goal=0.95)


def _scan(path: str, **options: Any) -> int:
    return sum(batch.num_rows for batch in pbio.read_batches(path, **options))
