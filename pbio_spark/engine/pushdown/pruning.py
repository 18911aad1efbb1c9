"""`Pushdown`: the columns that a query needs, and decoded batches -> the rows and columns of its result."""

from __future__ import annotations

import math
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from decimal import Decimal
from functools import lru_cache, reduce
from typing import Any

import numpy as np
import pyarrow as pa
import pyarrow.compute as pc

from pbio_spark.engine.pushdown.binding import find_column
from pbio_spark.engine.pushdown.predicates import FALSE, TRUE, AllOf, Condition, Path, Predicate, conditions, rewritten
from pbio_spark.engine.values.rows import columns_to_batch
from pbio_spark.formats.arrow.nesting import list_parts, nested_fields, with_parts

_COMPARISONS = {"<": "less", "<=": "less_equal", ">": "greater", ">=": "greater_equal"}


@dataclass(frozen=True, slots=True)
class Pushdown:
    """What a query needs of a table.

    Attributes:
        schema: of the result: some columns of the table, or parts of them.
        predicate: that its rows meet, bound to the table.
    """

    schema: pa.Schema
    predicate: Predicate = TRUE

    @property
    def tested(self) -> set[Path]:
        """The columns that the predicate reads."""
        return {condition.path for condition in conditions(self.predicate)}

    def needed(self, table: pa.Schema) -> pa.Schema:
        """The parts of the table that the result and the predicate need, in the table's order."""
        return pruned(table, {*leaves(self.schema), *self.tested})

    def result(self, batch: pa.RecordBatch) -> pa.RecordBatch:
        """The result for a batch that has at least the needed columns."""
        if batch.schema == self.schema and self.predicate == TRUE:
            return batch
        columns = [_narrowed(batch.column(field.name), field.type) for field in self.schema]
        if self.predicate == TRUE:
            return columns_to_batch(columns, self.schema, batch.num_rows)
        mask = predicate_to_mask(self.predicate, batch)
        if mask.true_count < batch.num_rows:
            columns = [column.filter(mask) for column in columns]
        return columns_to_batch(columns, self.schema, mask.true_count)


def chosen(table: pa.Schema, names: Sequence[str]) -> pa.Schema:
    """Some columns in the order of their names; `a.b` is a part of a structure, unless a column has that name.

    >>> chosen(pa.schema([("n", pa.int8()), ("at", pa.struct([("x", pa.int8()), ("y", pa.int8())]))]), ["at.y", "N"])
    at: struct<y: int8>
      child 0, y: int8
    n: int8

    Raises what `find_column` raises.
    """
    folded = {name.lower() for name in table.names}
    asked = ((name,) if name.lower() in folded else tuple(name.split(".")) for name in names)
    paths = [find_column(table, path, in_lists=True)[0] for path in asked]
    some = pruned(table, paths)
    return pa.schema([some.field(name) for name in dict.fromkeys(path[0] for path in paths)])


def pruned(fields: Iterable[pa.Field], paths: Collection[Path]) -> pa.Schema:
    """The fields on some paths, with everything below their ends. A map has the fields `key` and `value`."""
    below: dict[str, list[Path]] = {}
    for first, *rest in paths:
        below.setdefault(first, []).append(tuple(rest))
    return pa.schema([_pruned(field, below[field.name]) for field in fields if field.name in below])


def _pruned(field: pa.Field, paths: Collection[Path]) -> pa.Field:
    return field if () in paths else field.with_type(with_parts(field.type, pruned(list_parts(field.type), paths)))


def leaves(fields: Iterable[pa.Field]) -> Iterator[Path]:
    """The paths of the columns that have no parts."""
    return (path for path, field in nested_fields(fields) if not list_parts(field.type))


def _narrowed(array: pa.Array, type_: pa.DataType) -> pa.Array:
    """An array without the parts that a type lacks. Arrow's cast refuses nulls that a null above them hides."""
    if array.type == type_:
        return array
    mask = array.is_null() if array.null_count else None
    if pa.types.is_struct(type_):
        parts = [_narrowed(array.field(field.name), field.type) for field in type_]
        return pa.StructArray.from_arrays(parts, fields=list(type_), mask=mask)
    child = _narrowed(array.values, type_.field(0).type)
    return pa.Array.from_buffers(type_, len(array), array.buffers()[:2], offset=array.offset, children=[child])


def predicate_to_mask(predicate: Predicate, batch: pa.RecordBatch) -> pa.BooleanArray:
    """Which rows meet a bound predicate, by Spark's rules; null is no."""
    if isinstance(predicate, Condition):
        first, *rest = predicate.path
        return _tested(predicate, reduce(pc.struct_field, ([name] for name in rest), batch.column(first)))
    is_all = isinstance(predicate, AllOf)
    masks = [predicate_to_mask(part, batch) for part in predicate.parts] or [pa.repeat(is_all, batch.num_rows)]
    return reduce(pc.and_kleene if is_all else pc.or_kleene, masks)


def assuming(predicate: Predicate, values: Mapping[Path, pa.Scalar]) -> Predicate:
    """What remains of a bound predicate for rows in which some columns have known values."""

    def decided(condition: Condition) -> Predicate:
        if condition.path not in values:
            return condition
        return TRUE if _tested(condition, pa.repeat(values[condition.path], 1)).true_count else FALSE

    return rewritten(predicate, decided)


def _tested(condition: Condition, column: pa.Array) -> pa.BooleanArray:
    op, values = condition.op, condition.values
    if "null" in op:
        return column.is_null() if op == "is null" else column.is_valid()
    if pa.types.is_null(column.type):
        return pa.repeat(False, len(column))
    if "with" in op:
        mask = pc.starts_with(column, values[0])
        return mask if op == "starts with" else pc.invert(mask)
    if pa.types.is_floating(column.type):
        # -0.0 equals 0.0, and all NaNs are one value, which is the greatest.
        column = column.cast(pa.float64())
        if op in ("<", ">=") and math.isnan(values[0]):
            return pc.is_nan(column) if op == ">=" else pc.invert(pc.is_nan(column))
        if op in ("<=", ">") and math.isnan(values[0]):
            return column.is_valid() if op == "<=" else pa.repeat(False, len(column))
        if op in (">", ">="):
            return pc.invert((pc.less_equal if op == ">" else pc.less)(column, _constants(values, column.type)[0]))
        if op not in _COMPARISONS:
            column = pc.if_else(pc.is_nan(column), math.nan, pc.add(column, 0.0))
            values = tuple(math.nan if math.isnan(value) else value for value in values)
    constants = _constants(values, column.type)
    if op in _COMPARISONS:
        return pc.call_function(_COMPARISONS[op], [column, constants[0]])
    is_one = len(values) == 1 and not pa.types.is_floating(column.type)
    mask = pc.equal(column, constants[0]) if is_one else pc.is_in(column, constants)
    return mask if op == "in" else pc.and_(pc.invert(mask), column.is_valid())


@lru_cache(maxsize=256)
def _constants(values: tuple[Any, ...], type_: pa.DataType) -> pa.Array:
    """The constants of a condition. Making them takes as long as testing a batch of numbers."""
    # `pa.array` imports pandas, which takes half as long as the rest of a small job.
    if pa.types.is_integer(type_) or pa.types.is_float64(type_):
        numbers = np.array(values, np.float64 if pa.types.is_float64(type_) else str(type_))
        numbers += 0  # -0.0 becomes 0.0, since the cache takes the two for one key
        return pa.Array.from_buffers(type_, len(values), [None, pa.py_buffer(numbers)])
    is_decimal = pa.types.is_decimal(type_)
    return pa.array([Decimal(f"{value}e-{type_.scale}") for value in values] if is_decimal else values, type_)
