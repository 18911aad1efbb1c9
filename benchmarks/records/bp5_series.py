"""BP5 as simulation codes write it: many arrays, a folder for each iteration, slices; beside the adios2 library."""

from __future__ import annotations

import tempfile
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path
from typing import Any

import adios2
import numpy as np

from benchmarks import Row, side_by_side
from pbio_spark import read_bp5_batches
from tests.connectors.bp5.made import Maker, make

NOTES = {"unitSI": 1.0, "timeOffset": 0.0, "unitDimension": np.zeros(7), "position": np.zeros(1), "comment": "text"}


def rows() -> Iterator[Row]:
    with tempfile.TemporaryDirectory() as folder:
        yield from many_arrays(Path(folder))
        yield from many_folders(Path(folder))
        yield from slices(Path(folder))


def reading(path: Path, **options: Any) -> Callable[[], int]:
    """Everything from the path to the last batch, with finding the schema."""
    return lambda: sum(batch.num_rows for batch in read_bp5_batches(path, **options))


def library(paths: Sequence[Path]) -> Callable[[], None]:
    """All attributes and arrays, step by step."""

    def read() -> None:
        for path in paths:
            with adios2.Stream(str(path), "r") as stream:
                for _ in stream.steps():
                    stream.available_attributes()
                    for name in stream.available_variables():
                        stream.read(name)

    return read


def write(path: Path, names: Sequence[str]) -> Path:
    """Arrays of 100 doubles, with five attributes each."""
    maker = Maker(path)
    notes = {f"{name}/{key}": value for name in names for key, value in NOTES.items()}
    maker.step({name: np.arange(100.0) for name in names}, {"/openPMD": "1.1.0", **notes})
    maker.close()
    return path


def many_arrays(folder: Path) -> Iterator[Row]:
    few, many = (write(folder / f"{count}.bp", [f"v{i}" for i in range(count)]) for count in (200, 2000))
    yield Row("2,000 arrays with attributes", "adios2", *side_by_side(reading(many), library([many]), 3), goal=0.5)
    yield Row("2,000 arrays with attributes", "200 of them", *side_by_side(reading(many), reading(few), 3), goal=0.08)


def many_folders(folder: Path) -> Iterator[Row]:
    paths = [
        write(folder / f"{count}" / f"it_{n}.bp", [f"/data/{n}/particles/e/v{i}" for i in range(16)])
        for count in (10, 100)
        for n in range(count)
    ]
    few, many = (reading(folder / f"{count}" / "it_%T.bp", species="e") for count in (10, 100))
    wide, theirs = reading(folder / "100"), library(paths[10:])
    yield Row("100 iteration folders as a species", "adios2", *side_by_side(many, theirs, 3), goal=0.5)
    yield Row("100 iteration folders as a species", "10 of them", *side_by_side(many, few, 3), goal=0.08)
    yield Row("100 iteration folders as 1,600 columns", "adios2", *side_by_side(wide, theirs, 3), goal=0.5)


def slices(folder: Path) -> Iterator[Row]:
    cube, corners = np.random.default_rng(1).random((256, 256, 256)), range(0, 256, 64)
    bricks = [((i, j, k), cube[i : i + 64, j : j + 64, k : k + 64]) for i in corners for j in corners for k in corners]
    for what, value in (("one block", cube), ("64 blocks", (cube.shape, bricks))):
        path = make(folder / f"{what}.bp", [{"c": value}])

        def theirs(path: Path = path) -> None:
            with adios2.FileReader(str(path)) as reader:
                reader.read("c", [0, 0, 100], [256, 256, 1])

        ours = reading(path, rows="elements", variables="c", where="{ return input.index2 == 100; }")
        ours()
        yield Row(f"a slice along the last axis of 256^3, {what}", "adios2", *side_by_side(ours, theirs, 3), goal=0.2)
