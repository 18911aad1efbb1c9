"""Series that openPMD-api writes."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path
from typing import Any

import numpy as np
import openpmd_api as io

SCALAR = io.Record_Component.SCALAR
ENCODINGS = ("file", "group", "variable")


def open_series(folder: Path, encoding: str, access: Any = io.Access.create) -> tuple[Any, str]:
    """A series to write, and the path that reads it."""
    name = "openpmd_%06T.bp" if encoding == "file" else "openpmd.bp"
    settings = f'{{"iteration_encoding": "{encoding}_based", "adios2": {{"engine": {{"type": "bp5"}}}}}}'
    return io.Series(str(folder / name), access, settings), str(folder / name.replace("06", ""))


def store(component: Any, values: Any, unit: float = 1.0) -> None:
    """An array, in two blocks."""
    component.reset_dataset(io.Dataset(values.dtype, values.shape))
    component.unit_SI = unit
    half = len(values) // 2
    for begin, block in ((0, values[:half]), (half, values[half:])):
        if block.size:
            component.store_chunk(block.copy(), [begin] + [0] * (values.ndim - 1), block.shape)


def constant(component: Any, value: float, shape: Sequence[int], unit: float = 1.0) -> None:
    component.reset_dataset(io.Dataset(np.dtype("f8"), list(shape)))
    component.make_constant(value)
    component.unit_SI = unit


def write_iteration(series: Any, number: int) -> None:
    """Electrons, of which iteration 10 has none; ions of constants alone and a field E, which iteration 20 lacks."""
    iteration = series.write_iterations()[number]
    iteration.time, iteration.time_unit_SI = number / 4, 1e-15
    count, random = 0 if number == 10 else number + 2, np.random.default_rng(number)
    electrons = iteration.particles["electrons"]
    for axis in "xz":
        store(electrons["position"][axis], random.random(count, "f4"), 1e-6 * (number + 1))
        store(electrons["momentum"][axis], random.random(count), 2.5)
    constant(electrons["positionOffset"]["x"], 3.0 + number, [count], 1e-3)
    store(electrons["positionOffset"]["z"], np.arange(count, dtype="i4"), 1e-5)
    store(electrons["id"][SCALAR], np.arange(count, dtype="u8") + 2**60)
    constant(electrons["mass"][SCALAR], 2.0, [count], 9e-31)
    for name in ("rho",) if number == 20 else ("rho", "E"):
        mesh = iteration.meshes[name]
        mesh.axis_labels, mesh.grid_spacing, mesh.grid_unit_SI = ["z", "y", "x"], [0.5, 2.0, 4.0], 1e-6
        mesh.grid_global_offset = [float(number), -1.0, 0.0]
    store(iteration.meshes["rho"][SCALAR], np.arange(24.0).reshape(2, 3, 4), 7.0)
    iteration.meshes["rho"][SCALAR].position = [0.5, 0.5, 0.5]
    if number != 20:
        constant(iteration.particles["ions"]["charge"][SCALAR], 1.0, [3])
        field = iteration.meshes["E"]
        store(field["x"], random.random((2, 3, 4), "f4"), 1e9)
        constant(field["y"], 1.5, [2, 3, 4])
        field["x"].position, field["y"].position = [0.5, 0.0, 0.5], [0.5, 0.5, 0.0]
    iteration.close()


def write_series(folder: Path, encoding: str, numbers: Sequence[int] = (5, 10, 20, 100)) -> str:
    series, path = open_series(folder, encoding)
    for number in numbers:
        write_iteration(series, number)
    series.close()
    return path
