"""How a column finds its field: by a name in any case, and by the kind of its values."""

from __future__ import annotations

from collections.abc import Mapping
from functools import lru_cache
from typing import NamedTuple

from ecode.types import Basic, Field, Kind, Record
from morph.comparison.convertible import shape
from morph.units import Path, record_to_fields


def fold(path: Path) -> Path:
    """Return a path in lower case, so that names compare without regard to case."""
    return tuple(map(str.lower, path))


class ColumnKind(NamedTuple):
    """The sort of a column, whatever its width. Its `values` are `whole`, `float`, `text` or `structure`."""

    values: str
    dimensions: int


@lru_cache(maxsize=1 << 10)
def record_to_folded(record: Record) -> Mapping[Path, Field]:
    """The visible fields by their paths in lower case, as columns find them."""
    return {fold(path): field for path, field in record_to_fields(record).items()}


def field_to_kind(field: Field) -> ColumnKind:
    """Return the sort of column that a field makes."""
    field_shape = shape(field.type)
    dimensions = len(field_shape.dims)
    if not isinstance(field_shape.core, Basic):
        return ColumnKind("structure", dimensions)
    match field_shape.core.kind:
        case Kind.CHAR:  # the last dimension holds the characters of one text
            return ColumnKind("text", dimensions - 1)
        case Kind.STRING:
            return ColumnKind("text", dimensions)
        case Kind.FLOAT:
            return ColumnKind("float", dimensions)
    return ColumnKind("whole", dimensions)
