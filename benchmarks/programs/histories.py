"""Folders of several versions, for `morph`: the planning of long histories, and queries over three versions."""

from __future__ import annotations

import io
import logging
import os
import subprocess
import sys
from collections.abc import Iterator
from contextlib import redirect_stdout
from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

import numpy as np
import pyarrow as pa

import pbio_spark as pbio
from benchmarks import Row, clock, side_by_side
from pbio_spark.cli.index import index

SECONDS = {50: 2.0, 200: 10.0}
"""The goals for planning so many versions."""

RECORDS = 2_000_000
QUERIES: dict[str, dict[str, Any]] = {
    "all columns": {},
    "a converted column": {"columns": ["temp"]},
    "a range on a renamed column": {"columns": ["id", "rh"], "predicate": "rh < 0.01"},
    "a range on a converted column": {"columns": ["id", "temp"], "predicate": "temp BETWEEN 50 AND 52"},
    "the same, with all columns": {"predicate": "temp BETWEEN 50 AND 52"},
    "a range on a converted, sorted integer": {"predicate": "time BETWEEN 1000 AND 21000"},
}


def time_planning() -> Iterator[Row]:
    """Each read is planned by a new process with an empty kernel cache, after it has planned one file of version 1."""
    for count, goal in SECONDS.items():
        for change in ("renames", "added fields"):
            with TemporaryDirectory() as folder:
                write_history(Path(folder), count, is_renamed=change == "renames")
                for version in ("", "oldest", "latest"):
                    with TemporaryDirectory() as cache:
                        command = [sys.executable, "-m", __name__, folder, version]
                        output = subprocess.check_output(command, env=os.environ | {"ECODE_CACHE_DIR": cache})
                    first, history = map(float, output.split())
                    yield Row(f"planning {count} {change}, {version or 'plain'}", "the goal", history, goal, goal=1)
    yield Row("planning the first file before that", "", first, None)


def write_history(folder: Path, count: int, *, is_renamed: bool) -> None:
    form = None
    for number in range(count):
        fields = dict.fromkeys(("id", *(f"f{n}" for n in range(number * is_renamed, number + 1))), "int64")
        changes = {f"f{number - 1}": f"f{number}"} if is_renamed else {}
        bare = pbio.Format.of(pbio.parse_record({"m": fields}))
        form = bare if form is None else pbio.evolve(form, bare, changes=changes)
        with pbio.open_writer(folder / f"{number:03}.ffs", form) as writer:
            writer.write(dict.fromkeys(fields, number))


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


if __name__ == "__main__":
    for path in (f"{sys.argv[1]}/000.ffs", sys.argv[1]):
        start = clock()
        pbio.read_batches(path, readerFormat=sys.argv[2] or None, onUnfilled="ignore")
        print(clock() - start)
