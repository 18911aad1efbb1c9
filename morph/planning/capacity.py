"""Says whether a column whose type is fixed can hold the values of a field without a step that converts them."""

from __future__ import annotations

import re
from typing import NamedTuple

from ecode.types import FLOAT32, FLOAT64, Field, Record, references
from morph.comparison.convertible import DECIMAL, field_to_look, meaning_fits, shape
from morph.planning.columns import field_to_kind
from morph.units import Path, record_to_fields, units_differ, units_match


class _Digits(NamedTuple):
    """The number of digits that a decimal has before and after its point."""

    whole: int
    fraction: int


def column_holds(record: Record, reference: Record, path: Path, column_path: Path | None = None) -> bool:
    """Whether a column of `reference` holds the field `path` of a record as it is, but for its range.

    The structures around the two must fit as well. By default the column has the path of the field.
    """
    fields = record_to_fields(record)
    columns = record_to_fields(reference)
    for depth in range(1, len(path) + 1):
        field = fields.get(path[:depth])
        column = columns.get((column_path or path)[:depth])
        if field is None or column is None or not _holds(column, field):
            return False
    return True


def _holds(column: Field, field: Field) -> bool:
    if units_differ(field.notes.units, column.notes.units):
        return False
    is_same_kind = field_to_kind(field) == field_to_kind(column) and field.notes.logical == column.notes.logical
    if any(references(field.type)) or any(references(column.type)):
        return is_same_kind
    if is_same_kind and field_to_kind(field).values == "text":
        return True
    have = field_to_look(field)
    want = field_to_look(column)
    has_dims = len(have.shape.dims) == len(want.shape.dims)
    return has_dims and meaning_fits(have.meaning, want.meaning) and not has_more_digits(field, column)


def has_more_digits(field: Field, column: Field) -> bool:
    """Whether a float or a decimal has more digits than a column."""
    if (shape(field.type).core, shape(column.type).core) == (FLOAT64, FLOAT32):
        return True
    needed = _count_digits(field)
    available = _count_digits(column)
    return needed.whole > available.whole or needed.fraction > available.fraction


def has_more_whole_digits(field: Field | None, column: Field) -> bool:
    """Whether both are decimals, and the field has more digits before the point."""
    if field is None or not all((one.notes.logical or "").startswith(DECIMAL) for one in (field, column)):
        return False
    return _count_digits(field).whole > _count_digits(column).whole


def _count_digits(field: Field) -> _Digits:
    """Count the digits of a decimal. Other fields have none."""
    logical = field.notes.logical or ""
    precision, scale = map(int, re.findall(r"\d+", logical)) if logical.startswith(DECIMAL) else (0, 0)
    return _Digits(precision - scale, scale)


def are_alike(field: Field, column: Field) -> bool:
    """Whether a column that holds a field is no wider than it, and matches its unit."""
    return units_match(field.notes.units, column.notes.units) and _holds(field, column)
