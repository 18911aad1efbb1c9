"""The logs of a battery monitor with three firmwares, and what converts them in pbio-spark, in numpy and in SQL.

The second firmware renames `soc`, and states its current in A instead of mA. The third has the voltages of up to
twelve cells instead of their sum. Each way gives the table of the first.
"""

from __future__ import annotations

import json
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any

import numpy as np
import pyarrow as pa

CELLS = 12
BATCH = 16_384
"""The records that numpy converts at once, so that they stay in the processor's cache."""

COLUMNS = {
    "time": "long",
    "pack": "int",
    "cycles": "int",
    "state": "string",
    "temp": "float",
    "soc": "float",
    "current": "double",
    "volts": "double",
}

_FIRST = "int64_t time; int32_t pack; int32_t cycles; char state[8]; float temp;"
_REST = {
    "v1": "float soc;\n double current; /* unit: mA */\n double volts;",
    "v2": "float charge;\n double current; /* unit: A */\n double volts;",
    "v3": f"float charge;\n double current; /* unit: A */\n int32_t n; float cells[{CELLS}];",
}
_SUM = "{ int i; for (i = 0; i < new.n; i++) old.volts += new.cells[i]; }"
_HEADERS = {f"{name}/*": f"#include <stdint.h>\nstruct battery {{ {_FIRST} {rest} }};" for name, rest in _REST.items()}
_STEPS = [
    {"from": "v2/*", "to": "v1/*", "changes": {"soc": "charge"}},
    {"from": "v3/*", "to": "v2/*", "changes": {}, "ecode": _SUM},
]
OPTIONS = {"cHeader": json.dumps(_HEADERS), "transforms": json.dumps(_STEPS), "readerFormat": "v1/*"}

_SHARED = [("time", "i8"), ("pack", "i4"), ("cycles", "i4"), ("state", "S8"), ("temp", "f4")]
DTYPES = {
    "v1": np.dtype([*_SHARED, ("soc", "f4"), ("current", "f8"), ("volts", "f8")], align=True),
    "v2": np.dtype([*_SHARED, ("charge", "f4"), ("current", "f8"), ("volts", "f8")], align=True),
    "v3": np.dtype([*_SHARED, ("charge", "f4"), ("current", "f8"), ("n", "i4"), ("cells", "f4", CELLS)], align=True),
}

_SECOND = {"soc": "charge", "current": "current * 1000"}
SQL = {
    "v1": {},
    "v2": _SECOND,
    "v3": _SECOND | {"volts": " + ".join(f"if(n > {i}, double(cells[{i}]), 0D)" for i in range(CELLS))},
}
"""The changed columns. The sum is written out, since Spark generates better code for that than for `aggregate`."""


def write_logs(folder: Path, rows: int, files: int) -> None:
    """Write the same number of files for each firmware. All numbers are multiples of 1/256, so sums are exact."""
    random, count = np.random.default_rng(0), rows // files
    for number in range(files):
        version = list(DTYPES)[number % len(DTYPES)]
        log = np.zeros(count, DTYPES[version])
        for name in log.dtype.names or ():
            log[name] = random.integers(0, 1024, log[name].shape) / 256 if log[name].dtype.kind == "f" else 0
        log["time"] = np.arange(count) + number * count
        log["pack"], log["cycles"] = random.integers(0, 500, (2, count))
        log["state"] = random.choice([b"idle", b"charge", b"drive"], count)
        if version == "v3":
            log["n"] = random.integers(4, CELLS + 1, count)
        (folder / version).mkdir(parents=True, exist_ok=True)
        log.tofile(folder / version / f"{number}.bin")


def to_arrow(values: Any) -> pa.Array:
    """A field of a structured array as a column."""
    if values.ndim == 2:
        return pa.FixedSizeListArray.from_arrays(values.ravel(), CELLS)
    return pa.array(values).cast(pa.string()) if values.dtype.kind == "S" else pa.array(values)


def convert_by_hand(path: Path, names: Sequence[str]) -> Iterator[pa.RecordBatch]:
    """Some columns of a log, by numpy."""
    version = path.parent.name
    with path.open("rb") as file:
        while len(log := np.fromfile(file, DTYPES[version], BATCH)):
            yield pa.record_batch({name: to_arrow(_convert_column(log, version, name)) for name in names})


def _convert_column(log: Any, version: str, name: str) -> Any:
    match name, version:
        case "soc", "v2" | "v3":
            return log["charge"]
        case "current", "v2" | "v3":
            return log["current"] * 1000
        case "volts", "v3":
            is_used = np.tri(CELLS + 1, CELLS, -1).take(log["n"], axis=0)
            return np.einsum("rc,rc->r", log["cells"], is_used)
    return log[name]
