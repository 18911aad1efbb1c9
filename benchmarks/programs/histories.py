"""Queries over a folder of three versions, for `morph`."""

from __future__ import annotations

import io
import logging
from collections.abc import Iterator
from contextlib import redirect_stdout
from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

import numpy as np
import pyarrow as pa

import pbio_spark as pbio
from benchmarks import Row, side_by_side
from pbio_spark.cli.index import index

RECORDS = 2_000_000
QUERIES: dict[str, dict[str, Any]] = {
    "all columns": {},
    "a converted column": {"columns": ["temp"]},
    "a range on a renamed column": {"columns": ["id", "rh"], "predicate": "rh < 0.01"},
    "a range on a converted column": {"columns": ["id", "temp"], "predicate": "temp BETWEEN 50 AND 52"},
    "the same, with all columns": {"predicate": "temp BETWEEN 50 AND 52"},
    "a range on a converted, sorted integer": {"predicate": "time BETWEEN 1000 AND 21000"},
}


def compare_queries() -> Iterator[Row]:
    """The same readings in three versions, which rename a field and change two units, and in one."""
    logging.getLogger("pbio_spark").setLevel(logging.ERROR)  # each read would warn that it names no version
    with TemporaryDirectory() as three, TemporaryDirectory() as single:
        _write_readings(Path(three), [("rh", "degF"), ("humidity", "degC"), ("humidity", "K")])
        _write_readings(Path(single), [("rh", "degF")] * 3)
        for name, options in QUERIES.items():
            ours, theirs = (partial(_count_rows, folder, options) for folder in (three, single))
            if ours() != theirs():
                raise ValueError(f"the folders differ in {name}")
            yield Row(f"three versions, {name}", "one version", *side_by_side(ours, theirs, 9), 3 * RECORDS, goal=0.85)


def _count_rows(folder: str, options: dict[str, Any]) -> int:
    return sum(map(len, pbio.read_batches(folder, **({"columns": ["id", "rh", "temp", "load", "time"]} | options))))


def _write_readings(folder: Path, versions: list[tuple[str, str]]) -> None:
    form, chance = None, np.random.default_rng(1)
    for number, (name, unit) in enumerate(versions):
        fields = {"id": "int64", name: "float64", "temp": {"type": "float64", "units": unit}, "load": "float64"}
        fields["time"] = {"type": "int64", "units": "us" if unit == "K" else "ms"}
        bare = pbio.Format.of(pbio.parse_record({"sensor": fields}))
        form = (
            bare if form in (None, bare) else pbio.evolve(form or bare, bare, changes={versions[number - 1][0]: name})
        )
        celsius = chance.uniform(-20, 80, RECORDS)
        temp = {"degF": celsius * 1.8 + 32, "degC": celsius, "K": celsius + 273.15}[unit]
        time = np.arange(RECORDS) * (1000 if unit == "K" else 1)
        columns = np.arange(RECORDS), chance.random(RECORDS), temp, chance.random(RECORDS), time
        with pbio.open_writer(folder / f"{number}.ffs", form) as writer:
            writer.write(pa.table(dict(zip(fields, columns, strict=True))))
    with redirect_stdout(io.StringIO()):
        index([str(folder)])
