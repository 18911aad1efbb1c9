"""Joins what several decoders make of the same records: other columns and parts of columns, or a second try."""

from __future__ import annotations

import logging
from collections.abc import Sequence

import numpy as np
import pyarrow as pa

from pbio_spark.columns.decode.decoded import AnyDecoder, Decoded, Int64s
from pbio_spark.columns.decode.steps import Stepper, chain_steppers
from pbio_spark.errors import PbioError
from pbio_spark.pushdown.pruning import leaves
from pbio_spark.values.lists import bitmap
from pbio_spark.values.rows import columns_to_batch

log = logging.getLogger("pbio_spark.columns")


class OptionalDecoder:
    """Gives nulls for a record whose columns cannot be computed, and warns once. Damage stays an error."""

    def __init__(self, inner: AnyDecoder) -> None:
        self._inner, self._has_warned = inner, False

    def find_stepper(self) -> Stepper | None:
        return self._inner.find_stepper()

    def decode(self, starts: Int64s, ends: Int64s) -> Decoded:
        decoded = self._inner.decode(starts, ends)
        if not decoded.status.any():
            return decoded
        rows = _rows_of(decoded)
        are_empty = (decoded.status != 0) & (rows >= 0)
        are_empty[list(decoded.errors)] = True
        if are_empty.any() and not self._has_warned:
            self._has_warned = True
            reason = next((error.reason for error in decoded.errors.values()), "the value does not fit the column")
            log.warning(
                "%s is null where it cannot be computed: %s. Name a version with readerFormat to make that an error; "
                "in a stored schema, a later column has the value",
                ", ".join(repr(".".join(path)) for path in leaves(decoded.batch.schema)),
                reason.partition("\n")[0],
            )
        batch = decoded.batch.take(pa.array(rows, mask=decoded.status != 0))
        return Decoded(batch, np.where(are_empty, 0, decoded.status).astype(np.int32))


class RetryingDecoder:
    """Gives the records on which the programs of one decoder trap to another."""

    def __init__(self, first: AnyDecoder, second: AnyDecoder) -> None:
        self._first, self._second = first, second

    def find_stepper(self) -> Stepper | None:
        return self._first.find_stepper()

    def decode(self, starts: Int64s, ends: Int64s) -> Decoded:
        decoded = self._first.decode(starts, ends)
        if not decoded.errors or decoded.refused is None:
            return decoded
        status, rows, refused, errors = decoded.status, _rows_of(decoded), decoded.refused, dict[int, PbioError]()
        batches, waiting = [decoded.batch], np.array(sorted(decoded.errors))
        while len(waiting):
            again = self._second.decode(starts[waiting], ends[waiting])
            done, waiting, own = waiting[: len(again.status)], waiting[len(again.status) :], _rows_of(again)
            status[done], refused[done] = again.status, False if again.refused is None else again.refused
            rows[done] = np.where(own < 0, -1, own + sum(map(len, batches)))
            errors |= {int(done[at]): error for at, error in again.errors.items()}
            batches.append(again.batch)
        order, schema = rows[rows >= 0], decoded.batch.schema
        columns = [pa.concat_arrays([batch[name] for batch in batches]).take(order) for name in schema.names]
        rows[rows >= 0] = np.arange(len(order))
        return Decoded(columns_to_batch(columns, schema, len(order)), status, rows, refused, errors)


class JoiningDecoder:
    """Runs decoders that have the columns of a schema between them. A record is bad if it is for any."""

    def __init__(self, decoders: Sequence[AnyDecoder], schema: pa.Schema) -> None:
        self._decoders, self._schema = decoders, schema

    def find_stepper(self) -> Stepper | None:
        return chain_steppers([decoder.find_stepper() for decoder in self._decoders], self._join)

    def decode(self, starts: Int64s, ends: Int64s) -> Decoded:
        parts, count = [], len(starts)
        for decoder in self._decoders:  # programs may leave records for the next batch
            parts.append(decoder.decode(starts[:count], ends[:count]))
            count = len(parts[-1].status)
        if not any(part.status.any() for part in parts):
            return Decoded(self._join([part.batch.slice(0, count) for part in parts], count), parts[-1].status)
        status = np.zeros(count, np.int32)
        for part in parts:
            status = np.where(part.status[:count] != 0, part.status[:count], status)
        sound = np.flatnonzero(status == 0)
        batch = self._join([part.batch.take(_rows_of(part)[sound]) for part in parts], len(sound))
        errors = {at: error for part in parts for at, error in part.errors.items() if at < count}
        rows = np.where(status == 0, np.cumsum(status == 0) - 1, -1)
        return Decoded(batch, status, rows, np.zeros(count, np.bool_), errors)

    def _join(self, batches: Sequence[pa.RecordBatch], count: int) -> pa.RecordBatch:
        arrays: dict[str, list[pa.Array]] = {}
        for batch in batches:
            for name, array in zip(batch.schema.names, batch.columns, strict=True):
                arrays.setdefault(name, []).append(array)
        return columns_to_batch(
            [_zip(arrays[column.name], column.type) for column in self._schema], self._schema, count
        )


def _rows_of(decoded: Decoded) -> Int64s:
    return np.arange(len(decoded.status)) if decoded.rows is None else decoded.rows


def _zip(arrays: Sequence[pa.Array], type_: pa.DataType) -> pa.Array:
    """One array of structures, or of lists or maps of them, from arrays that each have some of their parts.

    It is null where all are. The first list that is there gives the length; one of another length gives nulls.
    A map is made by programs, which come first, and gets only further parts of its values from the stored fields.
    """
    if len(arrays) == 1:
        return arrays[0]
    are_valid = [array.is_valid().to_numpy(zero_copy_only=False) for array in arrays]
    if pa.types.is_map(type_):
        are_valid = [are_valid[0] & is_valid for is_valid in are_valid]
    validity, count = bitmap(np.logical_or.reduce(are_valid)), len(arrays[0])
    if pa.types.is_struct(type_):
        parts = [dict(zip((part.name for part in array.type), array.flatten(), strict=True)) for array in arrays]
        children = [_zip([own[part.name] for own in parts if part.name in own], part.type) for part in type_]
        return pa.Array.from_buffers(type_, count, [validity], children=children)
    offsets = [array.offsets.to_numpy() if count else np.zeros(1, np.int32) for array in arrays]
    lengths = np.select(are_valid, list(map(np.diff, offsets)), 0)
    ends = np.concatenate(([0], np.cumsum(lengths))).astype(np.int32)
    items = [_take_items(*parts, lengths) for parts in zip(arrays, offsets, are_valid, strict=True)]
    if pa.types.is_map(type_):
        values = _zip([entries.flatten()[1] for entries in items], type_.item_type)
        child = pa.Array.from_buffers(type_.field(0).type, len(values), [None], children=[items[0].field(0), values])
    else:
        child = _zip(items, type_.value_type)
    return pa.Array.from_buffers(type_, count, [validity, pa.py_buffer(ends)], children=[child])


def _take_items(array: pa.Array, offsets: np.ndarray, is_valid: np.ndarray, lengths: np.ndarray) -> pa.Array:
    """The items of lists that should have some lengths; a list that is null or has another length gives nulls."""
    is_other = np.diff(offsets) != lengths
    if not is_other.any() and not lengths[~is_valid].any():
        return array.values[offsets[0] : offsets[-1]]
    within = np.arange(lengths.sum()) - np.repeat(np.cumsum(lengths) - lengths, lengths)
    are_missing = np.repeat(~is_valid | is_other, lengths)
    return array.values.take(pa.array(np.repeat(offsets[:-1], lengths) + within, mask=are_missing))
