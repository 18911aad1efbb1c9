"""Joins the columns that several decoders make of the same records into one batch.

Decoders may share a nested column. If one gives `[{x: 1}, {x: 2}]` and another `[{y: 3}, {y: 4}]`, the batch has
`[{x: 1, y: 3}, {x: 2, y: 4}]`.
"""

from __future__ import annotations

from collections.abc import Sequence

import numpy as np
import pyarrow as pa

from pbio_spark.engine.columns.decode.decoded import AnyDecoder, Decoded, Int64s, rows_of
from pbio_spark.engine.columns.decode.steps import Stepper, chain_steppers
from pbio_spark.engine.values.lists import bitmap
from pbio_spark.engine.values.rows import columns_to_batch


class JoiningDecoder:
    """Runs decoders that together fill a schema. A record is bad if any of them finds it bad."""

    def __init__(self, decoders: Sequence[AnyDecoder], schema: pa.Schema) -> None:
        self._decoders = decoders
        self._schema = schema

    def find_stepper(self) -> Stepper | None:
        return chain_steppers([decoder.find_stepper() for decoder in self._decoders], self._join)

    def decode(self, starts: Int64s, ends: Int64s) -> Decoded:
        parts = []
        count = len(starts)
        for decoder in self._decoders:  # programs may leave records for the next batch
            parts.append(decoder.decode(starts[:count], ends[:count]))
            count = len(parts[-1].status)
        if not any(part.status.any() for part in parts):
            return Decoded(self._join([part.batch.slice(0, count) for part in parts], count), parts[-1].status)
        # The decoders may have rows for different records, so keep those that are valid for all.
        status = np.zeros(count, np.int32)
        for part in parts:
            status = np.where(part.status[:count] != 0, part.status[:count], status)
        valid = np.flatnonzero(status == 0)
        batch = self._join([part.batch.take(rows_of(part)[valid]) for part in parts], len(valid))
        errors = {index: error for part in parts for index, error in part.errors.items() if index < count}
        rows = np.where(status == 0, np.cumsum(status == 0) - 1, -1)
        return Decoded(batch, status, rows, np.zeros(count, np.bool_), errors)

    def _join(self, batches: Sequence[pa.RecordBatch], count: int) -> pa.RecordBatch:
        arrays: dict[str, list[pa.Array]] = {}
        for batch in batches:
            for name, array in zip(batch.schema.names, batch.columns, strict=True):
                arrays.setdefault(name, []).append(array)
        return columns_to_batch(
            [_merge(arrays[column.name], column.type) for column in self._schema], self._schema, count
        )


def _merge(arrays: Sequence[pa.Array], type_: pa.DataType) -> pa.Array:
    """Merge arrays that each have some fields of the same structures, which may be inside lists or maps.

    A value is null if it is null in all arrays. The first list that is not null decides the length, and a list of
    another length contributes nulls. A map takes its keys from the first array in which it is not null.
    """
    if len(arrays) == 1:
        return arrays[0]
    are_valid = [array.is_valid().to_numpy(zero_copy_only=False) for array in arrays]
    validity = bitmap(np.logical_or.reduce(are_valid))
    count = len(arrays[0])
    if pa.types.is_struct(type_):
        parts = [dict(zip((part.name for part in array.type), array.flatten(), strict=True)) for array in arrays]
        children = []
        for field in type_:
            pieces = [by_name[field.name] for by_name in parts if field.name in by_name]
            children.append(_merge(pieces, field.type))
        return pa.Array.from_buffers(type_, count, [validity], children=children)
    offsets = [array.offsets.to_numpy() if count else np.zeros(1, np.int32) for array in arrays]
    lengths = np.select(are_valid, list(map(np.diff, offsets)), 0)
    ends = np.concatenate(([0], np.cumsum(lengths))).astype(np.int32)
    items = [_take_items(*parts, lengths) for parts in zip(arrays, offsets, are_valid, strict=True)]
    if pa.types.is_map(type_):
        values = _merge([entries.flatten()[1] for entries in items], type_.item_type)
        first = np.repeat(np.argmax(are_valid, axis=0), lengths)
        keys = items[0].field(0)
        if first.any():
            keys = pa.concat_arrays([entries.field(0) for entries in items])
            keys = keys.take(first * len(values) + np.arange(len(values)))
        child = pa.Array.from_buffers(type_.field(0).type, len(values), [None], children=[keys, values])
    else:
        child = _merge(items, type_.value_type)
    return pa.Array.from_buffers(type_, count, [validity, pa.py_buffer(ends)], children=[child])


def _take_items(array: pa.Array, offsets: np.ndarray, is_valid: np.ndarray, lengths: np.ndarray) -> pa.Array:
    """Return the items of lists with the expected `lengths`. A null list, or one of another length, gives nulls."""
    has_other_length = np.diff(offsets) != lengths
    if not has_other_length.any() and not lengths[~is_valid].any():
        return array.values[offsets[0] : offsets[-1]]
    within = np.arange(lengths.sum()) - np.repeat(np.cumsum(lengths) - lengths, lengths)
    are_missing = np.repeat(~is_valid | has_other_length, lengths)
    return array.values.take(pa.array(np.repeat(offsets[:-1], lengths) + within, mask=are_missing))
