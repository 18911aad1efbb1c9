"""Findings: `describe` and its suggestions on ten times the records."""

from __future__ import annotations

from collections.abc import Iterator
from tempfile import TemporaryDirectory

import numpy as np
import pyarrow as pa

import pbio_spark as pbio
from benchmarks import Row, side_by_side

RECORDS, FIELDS = 30_000, 20


def rows() -> Iterator[Row]:
    chance = np.random.default_rng(1)
    with TemporaryDirectory() as large, TemporaryDirectory() as small:
        for folder, count in ((large, 10 * RECORDS), (small, RECORDS)):
            for name, factor in (("fare", 1), ("fare_cents", 100)):
                columns = {f"f{number}": chance.random(count) for number in range(1, FIELDS)}
                pbio.write(pa.table(columns | {name: factor * chance.random(count)}), f"{folder}/{name}.ffs")
        times = side_by_side(lambda: suggest(large), lambda: suggest(small))
        yield Row(f"two versions of {10 * RECORDS:,} records", "a tenth of them", *times, goal=0.5)


def suggest(folder: str) -> None:
    assert pbio.describe(folder).suggest_transforms() == [{"changes": {"fare": "fare_cents / 100.0"}}]
