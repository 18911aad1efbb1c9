"""`name_type`: how every message names the type of a field, which is as users declare it and not as it is stored."""

from __future__ import annotations

import re

from ecode.types import CHAR, INT32, INT64, Array, Notes, Pointer, Ref, Type

_STORAGE: dict[str, Type] = {"date": INT32, "timestamp": INT64, "timestamp_ntz": INT64}
_DECIMAL = re.compile(r"decimal\((\d\d?),\d\d?\)")


def name_type(type_: Type, notes: Notes, field_name: str = "") -> str:
    """Name a type by its logical type, if it has one. An unusual storage is named too.

    Args:
        field_name: if it is given, the count that a declaration with `[]` makes for this field is left out.

    >>> name_type(Pointer(INT64), Notes("timestamp")), name_type(INT32, Notes("timestamp"))
    ('*timestamp', 'int32 (timestamp)')
    >>> name_type(Array(CHAR, ("prices_count", 16)), Notes("decimal(38,2)"), "prices")
    'decimal(38,2)[]'
    """
    declared = type_ if notes.logical is None else _with_logical(type_, notes.logical)
    text = f"{type_} ({notes.logical})" if declared is None else str(declared)
    return text.replace(f"[{field_name}_count]", "[]")


def _with_logical(type_: Type, logical: str) -> Type | None:
    """The type with the name of a logical type in place of its storage; None if it has no such part."""
    if _stores(type_, logical):
        return Ref(logical)
    match type_:
        case Pointer(target) if named := _with_logical(target, logical):
            return Pointer(named)
        case Array(element, dims) if _stores(Array(element, dims[-1:]), logical):
            return Array(Ref(logical), dims[:-1])
        case Array(element, dims) if named := _with_logical(element, logical):
            return Array(named, dims)
    return None


def _stores(type_: Type, logical: str) -> bool:
    """Whether a type is the usual storage of one value of a logical type."""
    if decimal := _DECIMAL.fullmatch(logical):
        return type_ == (INT64 if int(decimal[1]) <= 18 else Array(CHAR, (16,)))
    match type_:
        case Array(Ref(), (str(),)):
            return logical == "map"
        case Array(element, (str(),)):
            return logical == "binary" and element == CHAR
    return type_ == _STORAGE.get(logical)
