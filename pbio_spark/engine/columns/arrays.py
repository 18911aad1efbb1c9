"""Buffers and validity -> Arrow arrays and their bad places, for decoded fields and for the output of programs."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any, TypeAlias

import numpy as np
import numpy.typing as npt
import pyarrow as pa

from pbio_spark.engine.values.lists import bitmap

Mask: TypeAlias = npt.NDArray[np.bool_]


def intersect(mask: Mask | None, other: Mask | None) -> Mask | None:
    """None stands for all."""
    return other if mask is None else mask if other is None else mask & other


def take_rows(batch: pa.RecordBatch, rows: npt.NDArray[np.int64]) -> pa.RecordBatch:
    """Select rows by their numbers; a negative one gives nulls. `pa.array` would import pandas for the numbers."""
    numbers = pa.py_buffer(np.ascontiguousarray(rows, np.int64))
    return batch.take(pa.Array.from_buffers(pa.int64(), len(rows), [bitmap(rows >= 0), numbers]))


def build_symbols(
    numbers: npt.NDArray[Any], symbols: Sequence[tuple[str, int]], type_: pa.DataType, present: Mask | None
) -> tuple[pa.Array, npt.NDArray[np.int64]]:
    """The names of numbers, and the places of those without one."""
    names = {value: symbol for symbol, value in reversed(symbols)}
    encoded = pa.array(numbers, mask=None if present is None else ~present).dictionary_encode()
    distinct = encoded.dictionary.to_pylist()
    unknown = np.isin(numbers, np.array([value for value in distinct if value not in names], numbers.dtype))
    array = pa.array([names.get(value, "") for value in distinct], type_).take(encoded.indices)
    return array, np.flatnonzero(unknown if present is None else unknown & present)


def build_text(
    buffers: Sequence[Any], count: int, type_: pa.DataType, *, is_latin: bool = False
) -> tuple[pa.Array, list[int]]:
    """Strings or binary values from their validity, offsets and bytes, and the places of strings that are no UTF-8."""
    validity, offsets, data = buffers
    array, letters = pa.Array.from_buffers(type_, count, buffers), np.frombuffer(data or b"", np.uint8)
    if not pa.types.is_string(type_) or letters.max(initial=0) < 128:  # which is UTF-8 wherever strings are cut
        return array, []
    if is_latin:
        starts = np.frombuffer(offsets, np.int32, count + 1)
        moved = (starts + np.searchsorted(np.flatnonzero(letters >= 128), starts)).astype(np.int32)
        buffers = validity, pa.py_buffer(moved), pa.py_buffer(str(data, "latin-1").encode())
        return pa.Array.from_buffers(type_, count, buffers), []
    try:
        array.validate(full=True)
    except pa.ArrowInvalid:
        values = array.cast(pa.binary()).to_pylist()
        bad = [at for at, value in enumerate(values) if value and value.decode(errors="ignore").encode() != value]
        return array, bad
    return array, []
