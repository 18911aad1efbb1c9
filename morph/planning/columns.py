"""How a column finds its field: by a name in any case, and by the kind of its values."""

from __future__ import annotations

from collections.abc import Mapping
from functools import lru_cache

from ecode.types import Basic, Field, Kind, Record
from morph.comparison.convertible import shape
from morph.units import Path, record_to_fields


def fold(path: Path) -> Path:
    return tuple(map(str.lower, path))


@lru_cache(maxsize=1 << 10)
def record_to_folded(record: Record) -> Mapping[Path, Field]:
    """The visible fields by their paths in lower case, as columns find them."""
    return {fold(path): field for path, field in record_to_fields(record).items()}


def field_to_kind(field: Field) -> tuple[str, int]:
    """What sort of column a field makes, whatever its width, and its number of dimensions."""
    form = shape(field.type)
    kinds = {Kind.FLOAT: "float", Kind.STRING: "text", Kind.CHAR: "text"}
    kind = kinds.get(form.core.kind, "whole") if isinstance(form.core, Basic) else "structure"
    return kind, len(form.dims) - (isinstance(form.core, Basic) and form.core.kind is Kind.CHAR)
