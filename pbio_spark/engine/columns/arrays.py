"""Buffers and validity -> Arrow arrays and their bad places, for decoded fields and for the output of programs."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any, TypeAlias

import numpy as np
import numpy.typing as npt
import pyarrow as pa

from ecode.support.recoding import recode
from pbio_spark.base.encodings import LATIN_1, UTF_8
from pbio_spark.engine.values.lists import bitmap

Mask: TypeAlias = npt.NDArray[np.bool_]

HAS_HIGH_BITS = """
@inline
def has_high_bits(at, size):
    bits = 0
    for i in range(size >> 3):
        bits |= load_int64(at + 8 * i)
    for i in range(size & -8, size):
        bits |= as_int64(load_uint8(at + i))
    return as_int64((bits & -0x7F7F7F7F7F7F7F80) != 0)
"""
"""This helper of kernels returns 1 unless some bytes are ASCII, which is UTF-8 wherever strings are cut."""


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


def build_text(buffers: Sequence[Any], count: int, type_: pa.DataType, codec: str) -> tuple[pa.Array, list[int]]:
    """Build strings or binary values from their validity, offsets and bytes, and list those that the codec refuses."""
    if codec not in (UTF_8, LATIN_1) and pa.types.is_string(type_):
        return _decode_text(pa.Array.from_buffers(pa.binary(), count, buffers), codec)
    validity, offsets, data = buffers
    array, letters = pa.Array.from_buffers(type_, count, buffers), np.frombuffer(data or b"", np.uint8)
    if not pa.types.is_string(type_) or letters.max(initial=0) < 128:  # which is UTF-8 wherever strings are cut
        return array, []
    if codec == LATIN_1:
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


def _decode_text(stored: pa.Array, codec: str) -> tuple[pa.Array, list[int]]:
    """Decode each distinct value by itself, since a codec may keep a state, and list the places of refused ones."""
    encoded = stored.dictionary_encode()
    texts = [recode(value, codec, UTF_8) for value in encoded.dictionary.to_pylist()]
    offsets = np.cumsum([0, *(len(text or b"") for text in texts)]).astype(np.int32)
    is_text = np.array([text is not None for text in texts], np.bool_)
    buffers = [bitmap(is_text), pa.py_buffer(offsets), pa.py_buffer(b"".join(filter(None, texts)))]
    array = pa.Array.from_buffers(pa.string(), len(texts), buffers).take(encoded.indices)
    if is_text.all():
        return array, []
    pairs = zip(stored.is_null().to_pylist(), array.is_null().to_pylist(), strict=True)
    return array, [at for at, (was_null, is_null) in enumerate(pairs) if is_null and not was_null]


def without_null_keys(entries: pa.Array) -> tuple[pa.Array, npt.NDArray[np.int64]]:
    """Return entries of which Arrow can make a map, and the places of the null keys, whose values are now undefined.

    Arrow ends the process for a map with a null key.
    """
    keys = entries.field(0)
    if not keys.null_count:
        return entries, np.empty(0, np.int64)
    parts = [keys.field(number) for number in range(keys.type.num_fields)] if pa.types.is_struct(keys.type) else None
    parts = [keys.values] if hasattr(keys, "values") else parts
    buffers = [None, *keys.buffers()[1 : keys.type.num_buffers]]
    filled = pa.Array.from_buffers(keys.type, len(keys), buffers, offset=keys.offset, children=parts)
    whole = pa.Array.from_buffers(entries.type, len(entries), [None], children=[filled, entries.field(1)])
    return whole, np.flatnonzero(keys.is_null().to_numpy(zero_copy_only=False))


def find_repeated_keys(keys: pa.Array, offsets: npt.NDArray[np.int32]) -> npt.NDArray[np.int64]:
    """Return the numbers of the maps that have a key twice, given the keys of all maps and where each map begins."""
    if not len(keys):
        return np.empty(0, np.int64)
    if pa.types.is_nested(keys.type):  # Arrow cannot hash them
        keys = pa.array(list(map(repr, keys.to_pylist())))
    codes = keys.dictionary_encode().indices.to_numpy().astype(np.int64)
    maps = np.repeat(np.arange(len(offsets) - 1, dtype=np.int64), np.diff(offsets))
    pairs, counts = np.unique(maps * len(keys) + codes, return_counts=True)
    return np.unique(pairs[counts > 1] // len(keys))
