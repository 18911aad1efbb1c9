"""Joins the columns that several decoders make of the same records into one batch.

Decoders may share a nested column. If one gives `[{x: 1}, {x: 2}]` and another `[{y: 3}, {y: 4}]`, the batch has
`[{x: 1, y: 3}, {x: 2, y: 4}]`. Lists of different lengths make a bad record, since nothing says which elements belong
together, unless a step has only cut or padded a fixed array.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence
from dataclasses import replace

import numpy as np
import pyarrow as pa

from ecode.support.remedies import Remedy
from pbio_spark.base.errors import PbioError, path_to_text
from pbio_spark.engine.columns.decode.decoded import AnyDecoder, Decoded, Int64s, rows_of
from pbio_spark.engine.columns.decode.steps import Stepper, chain_steppers
from pbio_spark.engine.values.lists import bitmap
from pbio_spark.engine.values.rows import columns_to_batch


class JoiningDecoder:
    """Runs decoders that together fill a schema. A record is bad if any of them finds it bad.

    Args:
        resized: the columns, in lower case, with a fixed array of structures whose length differs between versions.
    """

    def __init__(self, decoders: Sequence[AnyDecoder], schema: pa.Schema, resized: Collection[str] = ()) -> None:
        self._resized = resized
        self._decoders = decoders
        self._schema = schema

    def find_stepper(self) -> Stepper | None:
        return chain_steppers([decoder.find_stepper() for decoder in self._decoders], self._join_all)

    def _join_all(self, batches: Sequence[pa.RecordBatch], count: int) -> pa.RecordBatch | None:
        batch, uneven = self._join(batches, count)
        return None if uneven else batch

    def decode(self, starts: Int64s, ends: Int64s) -> Decoded:
        parts = []
        count = len(starts)
        for decoder in self._decoders:  # programs may leave records for the next batch
            parts.append(decoder.decode(starts[:count], ends[:count]))
            count = len(parts[-1].status)
        if not any(part.status.any() for part in parts):
            batch, uneven = self._join([part.batch.slice(0, count) for part in parts], count)
            return _with_uneven(Decoded(batch, parts[-1].status), uneven)
        # The decoders may have rows for different records, so keep those that are valid for all.
        status = np.zeros(count, np.int32)
        for part in parts:
            status = np.where(part.status[:count] != 0, part.status[:count], status)
        valid = np.flatnonzero(status == 0)
        batch, uneven = self._join([part.batch.take(rows_of(part)[valid]) for part in parts], len(valid))
        errors = {index: error for part in parts for index, error in part.errors.items() if index < count}
        rows = np.where(status == 0, np.cumsum(status == 0) - 1, -1)
        decoded = Decoded(batch, status, rows, np.zeros(count, np.bool_), errors)
        return _with_uneven(decoded, {int(valid[row]): name for row, name in uneven.items()})

    def _join(self, batches: Sequence[pa.RecordBatch], count: int) -> tuple[pa.RecordBatch, dict[int, str]]:
        """Return the batch, and the rows whose lists differ in length, each with the name of such a column."""
        arrays: dict[str, list[pa.Array]] = {}
        for batch in batches:
            for name, array in zip(batch.schema.names, batch.columns, strict=True):
                arrays.setdefault(name, []).append(array)
        columns, uneven = [], dict[int, str]()
        for column in self._schema:
            rows: list[int] = []
            columns.append(_merge(arrays[column.name], column.type, rows))
            if column.name.lower() not in self._resized:
                uneven |= dict.fromkeys(rows, column.name)
        return columns_to_batch(columns, self._schema, count), uneven


def _with_uneven(decoded: Decoded, uneven: dict[int, str]) -> Decoded:
    if not uneven:
        return decoded
    decoded.status[list(uneven)] = -1
    reason = "the column has fields of several versions, whose lists differ in length"
    hint = Remedy("name one version with {readerFormat}")
    errors = {
        record: PbioError("PBIO_CANNOT_MERGE", reason, field=path_to_text((name,)), hint=hint)
        for record, name in uneven.items()
    }
    return replace(decoded, errors={**decoded.errors, **errors})


def _merge(arrays: Sequence[pa.Array], type_: pa.DataType, uneven: list[int]) -> pa.Array:
    """Merge arrays that each have some fields of the same structures, which may be inside lists or maps.

    A value is null if it is null in all arrays. The longest list decides the length, and shorter ones end in nulls.
    A map takes its keys from the first of the longest.

    Args:
        uneven: receives the places of the values that have lists of different lengths.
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
            children.append(_merge(pieces, field.type, uneven))
        return pa.Array.from_buffers(type_, count, [validity], children=children)
    offsets = [array.offsets.to_numpy() if count else np.zeros(1, np.int32) for array in arrays]
    own_lengths = np.where(are_valid, list(map(np.diff, offsets)), 0)
    lengths = own_lengths.max(axis=0)
    uneven += np.flatnonzero(((own_lengths != lengths) & are_valid).any(axis=0)).tolist()
    inner: list[int] = []
    ends = np.concatenate(([0], np.cumsum(lengths))).astype(np.int32)
    items = [_take_items(*parts, lengths) for parts in zip(arrays, offsets, are_valid, strict=True)]
    if pa.types.is_map(type_):
        values = _merge([entries.flatten()[1] for entries in items], type_.item_type, inner)
        first = np.repeat(np.argmax(own_lengths, axis=0), lengths)
        keys = items[0].field(0)
        if first.any():
            keys = pa.concat_arrays([entries.field(0) for entries in items])
            keys = keys.take(first * len(values) + np.arange(len(values)))
        child = pa.Array.from_buffers(type_.field(0).type, len(values), [None], children=[keys, values])
    else:
        child = _merge(items, type_.value_type, inner)
    uneven += (np.searchsorted(ends, inner, side="right") - 1).tolist()
    return pa.Array.from_buffers(type_, count, [validity, pa.py_buffer(ends)], children=[child])


def _take_items(array: pa.Array, offsets: np.ndarray, is_valid: np.ndarray, lengths: np.ndarray) -> pa.Array:
    """Return the items of lists with the expected `lengths`. Those that a null list or a short one lacks are null."""
    has_other_length = np.diff(offsets) != lengths
    if not has_other_length.any() and not lengths[~is_valid].any():
        return array.values[offsets[0] : offsets[-1]]
    within = np.arange(lengths.sum()) - np.repeat(np.cumsum(lengths) - lengths, lengths)
    are_missing = within >= np.repeat(np.where(is_valid, np.diff(offsets), 0), lengths)
    return array.values.take(pa.array(np.repeat(offsets[:-1], lengths) + within, mask=are_missing))
