"""Turns a default into the value that a record would store, which is what programs read and writers write.

`Notes.default` has the name of a symbol and the amount of a decimal. Records have a number for both:

>>> from ecode.types import INT64, Notes
>>> stored_default(Field("fee", INT64, Notes(logical="decimal(10,2)", default=5)))
500
"""

from __future__ import annotations

import re
from decimal import Context, Decimal
from typing import TypeAlias

from ecode.types import CHAR, STRING, Array, Default, Field, Struct, without_pointers

Stored: TypeAlias = bool | int | float | bytes | None
"""A string and an array of characters are bytes."""

_DECIMAL = re.compile(r"decimal\(\d{1,2},(\d{1,2})\)")
_WIDEST_DECIMAL = Context(prec=38)


def stored_default(field: Field, default: Default = None) -> Stored:
    """Return a field's default, or another one, as the field stores it; None if it has no such form."""
    default = field.notes.default if default is None else default
    if default is None:
        return None
    type_ = without_pointers(field.type)
    if decimal := _DECIMAL.fullmatch(field.notes.logical or ""):
        digits = _to_digits(default, int(decimal[1]))
        if digits is not None and isinstance(type_, Array):
            return digits.to_bytes(16, "little", signed=True)
        return digits
    if not isinstance(default, str):
        return default
    if field.notes.symbols:
        return dict(field.notes.symbols).get(default)
    text = default.encode(errors="surrogateescape")
    if isinstance(type_, Array) and type_.element == CHAR and len(type_.dims) == 1:
        (extent,) = type_.dims
        return text.ljust(extent, b"\0") if isinstance(extent, int) else text
    return text if type_ == STRING else None


def _to_digits(amount: Default, scale: int) -> int | None:
    try:
        return int(_WIDEST_DECIMAL.quantize(_WIDEST_DECIMAL.scaleb(Decimal(str(amount)), scale), 1))
    except ArithmeticError, ValueError:
        return None


def shown_default(field: Field) -> Default:
    """Return a field's default as its column shows it: the number of a symbol becomes its name."""
    default = field.notes.default
    return next((name for name, number in field.notes.symbols if number == default), default)


def copied_default(default: Default, source: Field, target: Field) -> Default:
    """Return what a default becomes if a program assigns its stored number to a field of another scale or symbols."""
    default = shown_default(source) if default is None else default
    number = stored_default(source, default)
    if type(number) is not int or (not target.notes.symbols and number == stored_default(target, default)):
        return default
    if decimal := _DECIMAL.fullmatch(target.notes.logical or ""):
        return str(_WIDEST_DECIMAL.scaleb(number, -int(decimal[1])))
    return next((name for name, own in target.notes.symbols if own == number), number)


def find_counted_bytes(struct: Struct, count: Field) -> Field | None:
    """Find the array of characters that a hidden field counts. The length of its default is the count's default."""
    if not count.notes.hidden:
        return None
    counted = Array(CHAR, (count.name,))
    return next((field for field in struct.fields if field.type == counted), None)
