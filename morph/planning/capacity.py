"""Says whether a column whose type is fixed can hold the values of a field without a step that converts them."""

from __future__ import annotations

import re

from ecode.types import FLOAT32, FLOAT64, Field, Record, references
from morph.comparison.convertible import DECIMAL, field_to_look, meaning_fits, shape
from morph.planning.columns import field_to_kind
from morph.units import Path, record_to_fields, units_differ, units_match


def column_holds(record: Record, reference: Record, path: Path, other: Path | None = None) -> bool:
    """Whether the column of a field of the reference holds a field of the record as it is, but for its range."""
    own, given = record_to_fields(record), record_to_fields(reference)
    pairs = ((own.get(path[: depth + 1]), given.get((other or path)[: depth + 1])) for depth in range(len(path)))
    return all(have is not None and want is not None and _holds(want, have) for have, want in pairs)


def _holds(column: Field, field: Field) -> bool:
    if units_differ(field.notes.units, column.notes.units):
        return False
    is_same_kind = field_to_kind(field) == field_to_kind(column) and field.notes.logical == column.notes.logical
    if any(references(field.type)) or any(references(column.type)):
        return is_same_kind
    if is_same_kind and field_to_kind(field)[0] == "text":
        return True
    have, want = field_to_look(field), field_to_look(column)
    has_dims = len(have.shape.dims) == len(want.shape.dims)
    return has_dims and meaning_fits(have.meaning, want.meaning) and not has_more_digits(field, column)


def has_more_digits(field: Field, column: Field) -> bool:
    """Whether a float or a decimal has more digits than a column."""
    if (shape(field.type).core, shape(column.type).core) == (FLOAT64, FLOAT32):
        return True
    return any(own > given for own, given in zip(_count_digits(field), _count_digits(column), strict=True))


def has_more_whole_digits(field: Field | None, column: Field) -> bool:
    """Whether both are decimals, and the field has more digits before the point."""
    if field is None or not all((one.notes.logical or "").startswith(DECIMAL) for one in (field, column)):
        return False
    return _count_digits(field)[0] > _count_digits(column)[0]


def _count_digits(field: Field) -> tuple[int, int]:
    """Of a decimal, before and after its point."""
    logical = field.notes.logical or ""
    precision, scale = map(int, re.findall(r"\d+", logical)) if logical.startswith(DECIMAL) else (0, 0)
    return precision - scale, scale


def are_alike(field: Field, column: Field) -> bool:
    return units_match(field.notes.units, column.notes.units) and _holds(field, column)
