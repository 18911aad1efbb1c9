"""Which values a column takes: the one table for rows of Python and of JSON.

A value is taken if the column holds it without loss; only a fraction is rounded to the nearest float.

>>> values_to_array([1.0, True, Decimal("3.00")], pa.int8()).to_pylist()
[1, 1, 3]
>>> values_to_array([1.5], pa.int8())
Traceback (most recent call last):
pbio_spark.base.errors.PbioError: [PBIO_BAD_VALUE] 1.5 loses a part as int8
  hint: give the column a wider type, or round the values
"""

from __future__ import annotations

import math
import operator
import re
import reprlib
import struct
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from datetime import UTC, date, datetime, time, timedelta
from decimal import Context, Decimal, InvalidOperation
from enum import Enum
from fractions import Fraction
from functools import lru_cache
from types import NoneType
from typing import Any, Final, NoReturn, TypeAlias

import msgspec
import numpy as np
import pyarrow as pa

from ecode.json_text import parse_json
from ecode.suggest import did_you_mean
from pbio_spark.base.errors import PbioError, step_to_text
from pbio_spark.engine.values.objects import as_mapping, of_ctypes
from pbio_spark.engine.values.python_rows import text_to_time
from pbio_spark.wire.jsonl import float_to_json

Take: TypeAlias = Callable[[Any], Any]
"""A value -> the one that Arrow stores unchanged. Raises PBIO_BAD_VALUE, PBIO_UNKNOWN_COLUMN."""

_WIDER: Final = "give the column a wider type, or round the values"
_NOT_LISTS: Final = (str, bytes, bytearray, memoryview, Mapping, set, frozenset)
_BELOW_MICROSECONDS: Final = re.compile(r"[.,]\d{6}0*[1-9]")
_DIGITS: Final = Context(prec=80)


def _whole(value: Any, type_: pa.DataType) -> int:
    if not isinstance(value, int | float | Decimal):
        _refuse(value, "is not a whole number", "give a number: int(text)")
    number, bound = Decimal(value), 1 << type_.bit_width - 1
    if not number.is_finite() or number != number.to_integral_value():
        _refuse(value, f"loses a part as {type_}")
    if not -bound <= number < bound:
        _refuse(value, f"does not fit {type_}")
    return int(number)


def _float(value: Any, type_: pa.DataType) -> float:
    number = value if isinstance(value, float) else _exact(value, "give a number: float(value)")
    rounded = float(number)
    if type_.bit_width == 32:
        try:
            (rounded,) = struct.unpack("<f", struct.pack("<f", rounded))
        except OverflowError:
            _refuse(value, f"loses a part as {type_}")
    if (isinstance(value, int) or math.isinf(rounded)) and rounded != number:
        _refuse(value, f"loses a part as {type_}")
    return rounded


def _decimal(value: Any, type_: pa.DataType) -> Decimal:
    is_fraction = isinstance(value, float) and not (value.is_integer() and abs(value) <= 1 << 64)
    number = _exact(repr(value) if is_fraction else value, "give a Decimal, made from a string: Decimal('1.5')")
    if not number.is_finite() or (number and number.adjusted() >= type_.precision - type_.scale):
        _refuse(value, f"does not fit {type_}")
    scaled = number.quantize(Decimal(1).scaleb(-type_.scale), context=_DIGITS)
    if scaled != number:
        hint = f"round it to {type_.scale} digits after the point, or give the field a wider decimal"
        _refuse(value, f"loses a part as {type_}", hint)
    return scaled


def _exact(value: Any, hint: str) -> Decimal:
    if type(value) is Decimal and value.is_finite():
        return value
    with suppress(InvalidOperation):
        if isinstance(value, int | float | Decimal | str) and not (number := Decimal(value)).is_snan():
            return number
    return _refuse(value, "is not a number", hint)


def _boolean(value: Any, _: pa.DataType) -> bool:
    return value if isinstance(value, bool) else _refuse(value, "is not a truth value", "give True or False")


def _string(value: Any, _: pa.DataType) -> str:
    if not isinstance(value, str | bytes | bytearray | memoryview):
        _refuse(value, "is not text", "give str(value)")
    try:
        return (value.encode() if isinstance(value, str) else bytes(value)).decode()
    except UnicodeError:
        _refuse(value, "is not UTF-8", "give UTF-8; bytes of another kind need a field of type binary")


def _bytes(value: Any, type_: pa.DataType) -> bytes:
    if isinstance(value, str):
        return _string(value, type_).encode()
    if not isinstance(value, bytes | bytearray | memoryview):
        _refuse(value, "is not bytes", "give bytes")
    return bytes(value)


def _hexadecimal(value: Any, _: pa.DataType) -> bytes:
    try:
        return bytes.fromhex(value)
    except (TypeError, ValueError):
        _refuse(value, "is not bytes in hexadecimal", 'give two digits for each byte, such as "00ff"')


def _time(value: Any, type_: pa.DataType) -> date | int:
    is_date, moment = pa.types.is_date(type_), value
    hint = (
        "give date(2026, 1, 31) or '2026-01-31'" if is_date else "give a datetime, or text such as 2026-01-31T12:00:00"
    )
    if getattr(value, "nanosecond", 0) or (isinstance(value, str) and _BELOW_MICROSECONDS.search(value)):
        _refuse(value, f"loses a part as {type_}", "PBIO has microseconds: round the times")
    if isinstance(value, str):
        try:
            moment = text_to_time(value, type_)
        except ValueError as error:
            _refuse(value, f"does not fit {type_}: {str(error)[:100]}", hint)
        if isinstance(moment, int):  # Python has no such year
            return moment
    if not isinstance(moment, date):
        is_number = isinstance(value, int | float | Decimal)
        _refuse(value, f"is {'a number, ' * is_number}not a {'date' if is_date else 'time'}", hint)
    if not date.min.year <= moment.year <= date.max.year:  # pandas has such years, and Arrow would read 1972
        _refuse(value, "is beyond the years of a datetime", "give value.to_datetime64()")
    if not isinstance(moment, datetime):
        moment = datetime.combine(moment, time())
    if is_date and moment.time() != time():
        _refuse(value, "has a time of day, and the field has none", "give the date: value.date()")
    if not is_date and type_.tz is None and moment.tzinfo is not None:
        _refuse(value, "has a time zone, and the field has none", "remove it: value.replace(tzinfo=None)")
    if is_date:
        return moment.date()
    return moment.replace(tzinfo=UTC) if moment.tzinfo is None and type_.tz is not None else moment


def _interval(value: Any, _: pa.DataType) -> timedelta:
    if isinstance(value, str):
        with suppress(msgspec.ValidationError):
            if not _BELOW_MICROSECONDS.search(value):
                value = msgspec.convert(value, timedelta)
    if not isinstance(value, timedelta) or value % timedelta.resolution or abs(value // timedelta.resolution) >> 63:
        _refuse(value, "is not an interval of microseconds", "give a timedelta, or text such as P1DT90.5S")
    # Arrow would read zero from a Timedelta of pandas whose unit is seconds or milliseconds.
    return value if type(value) is timedelta else timedelta(value.days, value.seconds, value.microseconds)


def _void(value: Any, _: pa.DataType) -> NoReturn:
    _refuse(value, "is not null, and the field has no type", "give the field a type")


@dataclass(frozen=True, slots=True)
class ValueRule:
    """A line of the table.

    Attributes:
        is_for: whether it is the rule of a column's type.
        take: see `Take`.
        plain: the class whose values Arrow itself stores exactly or refuses, which is faster.
    """

    is_for: Callable[[pa.DataType], bool]
    take: Callable[[Any, pa.DataType], Any]
    plain: type = NoneType


RULES: Final = (
    ValueRule(pa.types.is_signed_integer, _whole, int),
    ValueRule(pa.types.is_float64, _float, float),
    ValueRule(pa.types.is_float32, _float),
    ValueRule(pa.types.is_decimal, _decimal),
    ValueRule(pa.types.is_boolean, _boolean, bool),
    ValueRule(pa.types.is_string, _string, str),
    ValueRule(pa.types.is_binary, _bytes, bytes),
    ValueRule(pa.types.is_date, _time, date),
    ValueRule(pa.types.is_timestamp, _time),
    ValueRule(pa.types.is_duration, _interval),
    ValueRule(pa.types.is_null, _void),
)
_OF_JSON: Final = (ValueRule(pa.types.is_binary, _hexadecimal), *RULES)
_OF_PYTHON: Final = frozenset({bool, int, float, Decimal, str, bytes, date, datetime, list, tuple, dict})


def value_to_json(value: Any) -> Any:
    """A value with text for what JSON lacks, which the rules take back.

    >>> value_to_json({"a": float("nan"), "b": b"\\x01", "c": [Decimal("1.50")], 7: date(2026, 1, 31)})
    {'a': 'NaN', 'b': '01', 'c': ['1.50'], 7: '2026-01-31'}
    """
    match value:
        case float():
            return float_to_json(value)
        case Mapping():
            return {value_to_json(key): value_to_json(part) for key, part in value.items()}
        case list() | tuple():
            return [value_to_json(part) for part in value]
        case bytes():
            return value.hex()
        case date():
            return value.isoformat()
        case timedelta():
            return msgspec.to_builtins(value)
        case Decimal():
            return f"{value:f}"
    return value


def values_to_array(values: Sequence[Any], type_: pa.DataType, *, is_json: bool = False) -> pa.Array:
    """Values as a column of a type that `record_to_arrow` makes.

    Args:
        is_json: bytes are text in hexadecimal, and the keys of maps are text.

    Raises PBIO_BAD_VALUE and PBIO_UNKNOWN_COLUMN; their field is the path below the column.
    """
    try:
        return pa.array(_take_all(type_, is_json, True)(values), type_)
    except (pa.ArrowInvalid, OverflowError, UnicodeError):  # of a plain value; its rule says why
        return pa.array(_take_all(type_, is_json, False)(values), type_)


def type_to_take(type_: pa.DataType) -> Take:
    """The rule for single values of a column."""
    return _take(type_, False, False)


def _rule(type_: pa.DataType, is_json: bool) -> ValueRule | None:
    return next((rule for rule in (_OF_JSON if is_json else RULES) if rule.is_for(type_)), None)


@lru_cache(1024)
def _take_all(type_: pa.DataType, is_json: bool, skips_plain: bool) -> Take:
    take, rule = _take(type_, is_json, skips_plain), _rule(type_, is_json)
    plain = {NoneType, rule.plain if rule is not None and skips_plain else NoneType}
    return lambda values: values if plain.issuperset(map(type, values)) else [take(value) for value in values]


@lru_cache(1024)
def _take(type_: pa.DataType, is_json: bool, skips_plain: bool) -> Take:
    rule = _rule(type_, is_json)
    plain = rule.plain if rule is not None and skips_plain else NoneType
    nested = _structure if pa.types.is_struct(type_) else _map if pa.types.is_map(type_) else _list
    own: Take = nested(type_, is_json, skips_plain) if rule is None else lambda value: rule.take(value, type_)

    def take(value: Any) -> Any:
        if value is not None and type(value) not in _OF_PYTHON:
            value = of_python(_of_enum(value, type_) if isinstance(value, Enum) else value)
        return value if value is None or type(value) is plain else own(value)

    return take


def _of_enum(member: Enum, type_: pa.DataType) -> Any:
    """The column of an enumeration has the names of its numbers."""
    return member.name if pa.types.is_string(type_) and not isinstance(member.value, str) else member.value


def of_python(value: Any) -> Any:
    """A value of numpy, Arrow, pandas or ctypes, or an instance of a dataclass, as one of Python's."""
    value = of_ctypes(as_mapping(value))
    if isinstance(value, np.timedelta64):
        if np.datetime_data(value.dtype)[0] in "YM":  # which have no fixed length
            return value
        whole = value.astype("m8[us]")
        return whole.item() if np.isnat(value) or whole.astype(value.dtype) == value else value
    if isinstance(value, np.datetime64):
        value = value.astype("M8[D]") if np.datetime_data(value.dtype)[0] in "YM" else value
        return None if np.isnat(value) else str(value)
    if isinstance(value, np.floating):
        return float(value)
    if isinstance(value, np.ndarray) and value.dtype.kind in "mMV" and value.ndim:
        return list(value)
    if isinstance(value, np.ndarray | np.generic) and value.dtype.kind not in "mM":
        return value.tolist()
    if isinstance(value, pa.Scalar):
        return value.as_py()
    if isinstance(value, Fraction) and value.denominator == 1:
        return int(value)
    if hasattr(value, "__index__") and not isinstance(value, np.ndarray | np.generic):
        return operator.index(value)
    if type(value).__name__ in ("NaTType", "NAType"):
        _refuse(value, "is a missing value of pandas", "give None for a missing value, if the field can be null")
    return value


def _list(type_: pa.DataType, is_json: bool, skips_plain: bool) -> Take:
    take_all = _take_all(type_.value_type, is_json, skips_plain)
    return lambda value: take_all(_listed(value))


def _listed(value: Any) -> list[Any]:
    if type(value) is list:
        return value
    if isinstance(value, _NOT_LISTS) or not isinstance(value, Collection):
        hint = "give a list: list(value)" if isinstance(value, Iterator) else "put a single value into one: [value]"
        _refuse(value, "is not a list", "give a list: sorted(value)" if isinstance(value, set | frozenset) else hint)
    return list(value)


def _structure(type_: pa.DataType, is_json: bool, skips_plain: bool) -> Take:
    takes = {field.name: _take(field.type, is_json, skips_plain) for field in type_}

    def take(value: Any) -> dict[str, Any]:
        if not isinstance(value, Mapping):
            _refuse(value, "is not a mapping of fields to values", "give a dict, such as {'x': 1}")
        made = {}
        for name, part in value.items():
            if name not in takes:
                raise PbioError("PBIO_UNKNOWN_COLUMN", f"unknown field {name!r}", hint=did_you_mean(str(name), takes))
            try:
                made[name] = takes[name](part)
            except PbioError as error:
                error.field = step_to_text(name) + (error.field or "")
                raise
        return made

    return take


def _map(type_: pa.DataType, is_json: bool, skips_plain: bool) -> Take:
    take_key, take_item = (_take(part, is_json, skips_plain) for part in (type_.key_type, type_.item_type))
    is_quoted = is_json and (pa.types.is_integer(type_.key_type) or pa.types.is_boolean(type_.key_type))

    def entry(pair: Any) -> tuple[Any, Any]:
        match pair:
            case (key, item) | {"key": key, "value": item} if key is not None:
                if is_quoted and isinstance(key, str):
                    with suppress(ValueError):
                        key = key if key == "null" else parse_json(key, exact=True)
                return take_key(key), take_item(item)
        return _refuse(pair, "is not a key with its value", "give a dict, or a list of pairs")

    return lambda value: list(map(entry, value.items() if isinstance(value, Mapping) else _listed(value)))


def short(value: Any) -> str:
    """A value in a message."""
    if isinstance(value, Decimal) or type(value) is int:
        text = str(Decimal(value))
    else:
        text = reprlib.repr(value) if isinstance(value, list | dict) else repr(value)
    return text if len(text) <= 60 else text[:40] + "..."


def _refuse(value: Any, reason: str, hint: str = _WIDER) -> NoReturn:
    raise PbioError("PBIO_BAD_VALUE", f"{short(value)} {reason}", hint=hint) from None
