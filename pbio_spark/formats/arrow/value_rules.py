"""Which single values a column takes: the one table for rows of Python and of JSON, and for defaults.

A value is taken if the column holds it without loss; only a fraction is rounded to the nearest float.
"""

from __future__ import annotations

import math
import re
import reprlib
import struct
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass
from datetime import UTC, date, datetime, time, timedelta
from decimal import Context, Decimal, InvalidOperation
from types import NoneType
from typing import Any, Final, NoReturn

import msgspec
import pyarrow as pa

from pbio_spark.base.errors import PbioError
from pbio_spark.formats.arrow.type_names import name_column_type

_WIDER: Final = "give the column a wider type, or round the values"
_BELOW_MICROSECONDS: Final = re.compile(r"[.,]\d{6}0*[1-9]")
_DIGITS: Final = Context(prec=80)
_FAR: Final = re.compile(r"(-\d{4,5}|\d{5}|0000)(-.*)", re.ASCII | re.DOTALL)
"""A date or a time of a year that Python lacks: the year, and the rest."""
_TOO_FAR: Final = re.compile(r"-?\d{6,}-\d\d-\d\d", re.ASCII)
"""A date of a longer year. Python would take `20260131-07-12` for seven o'clock on a day of 2026, in the zone -12."""
_SPANS: Final = range(-106_751_991 * 86_400_000_000, 1 << 63)
"""The microseconds of the intervals that Arrow takes. It converts their whole days first, which are rounded down."""


def _whole(value: Any, type_: pa.DataType) -> int:
    if not isinstance(value, int | float | Decimal):
        refuse_value(value, "is not a whole number", "give a number: int(text)")
    number, bound = Decimal(value), 1 << type_.bit_width - 1
    if not number.is_finite() or number != number.to_integral_value():
        refuse_value(value, f"loses a part as {name_column_type(type_)}")
    if not -bound <= number < bound:
        refuse_value(value, f"does not fit {name_column_type(type_)}")
    return int(number)


def _float(value: Any, type_: pa.DataType) -> float:
    number = value if isinstance(value, float) else _exact(value, "give a number: float(value)")
    rounded = float(number)
    if type_.bit_width == 32:
        try:
            (rounded,) = struct.unpack("<f", struct.pack("<f", rounded))
        except OverflowError:
            refuse_value(value, f"loses a part as {name_column_type(type_)}")
    if (isinstance(value, int) or math.isinf(rounded)) and rounded != number:
        refuse_value(value, f"loses a part as {name_column_type(type_)}")
    return rounded


def _decimal(value: Any, type_: pa.DataType) -> Decimal:
    is_fraction = isinstance(value, float) and not (value.is_integer() and abs(value) <= 1 << 64)
    number = _exact(repr(value) if is_fraction else value, "give a Decimal, made from a string: Decimal('1.5')")
    if not number.is_finite() or (number and number.adjusted() >= type_.precision - type_.scale):
        refuse_value(value, f"does not fit {name_column_type(type_)}")
    scaled = number.quantize(Decimal(1).scaleb(-type_.scale), context=_DIGITS)
    if scaled != number:
        hint = f"round it to {type_.scale} digits after the point, or give the field a wider decimal"
        refuse_value(value, f"loses a part as {name_column_type(type_)}", hint)
    return scaled


def _exact(value: Any, hint: str) -> Decimal:
    if type(value) is Decimal and value.is_finite():
        return value
    with suppress(InvalidOperation):
        if isinstance(value, int | float | Decimal | str) and not (number := Decimal(value)).is_snan():
            return number
    return refuse_value(value, "is not a number", hint)


def _boolean(value: Any, _: pa.DataType) -> bool:
    return value if isinstance(value, bool) else refuse_value(value, "is not a truth value", "give True or False")


def _string(value: Any, _: pa.DataType) -> str:
    if isinstance(value, float) and math.isnan(value):  # pandas has it for missing text
        refuse_value(value, "is not text", "give None for a missing value, if the field can be null")
    if not isinstance(value, str | bytes | bytearray | memoryview):
        refuse_value(value, "is not text", "give str(value)")
    try:
        return (value.encode() if isinstance(value, str) else bytes(value)).decode()
    except UnicodeError:
        refuse_value(value, "is not UTF-8", "give UTF-8; bytes of another kind need a field of type binary")


def _bytes(value: Any, type_: pa.DataType) -> bytes:
    if isinstance(value, str):
        return _string(value, type_).encode()
    if not isinstance(value, bytes | bytearray | memoryview):
        refuse_value(value, "is not bytes", "give bytes")
    return bytes(value)


def _hexadecimal(value: Any, _: pa.DataType) -> bytes:
    try:
        return bytes.fromhex(value)
    except TypeError, ValueError:
        refuse_value(value, "is not bytes in hexadecimal", 'give two digits for each byte, such as "00ff"')


def _time(value: Any, type_: pa.DataType) -> date | int:
    is_date, moment = pa.types.is_date(type_), value
    hint = (
        "give date(2026, 1, 31) or '2026-01-31'" if is_date else "give a datetime, or text such as 2026-01-31T12:00:00"
    )
    if getattr(value, "nanosecond", 0) or (isinstance(value, str) and _BELOW_MICROSECONDS.search(value)):
        refuse_value(value, f"loses a part as {name_column_type(type_)}", "PBIO has microseconds: round the times")
    if isinstance(value, str):
        try:
            moment = text_to_time(value, type_)
        except ValueError as error:
            refuse_value(value, f"does not fit {name_column_type(type_)}: {str(error)[:100]}", hint)
        if isinstance(moment, int):  # Python has no such year
            return moment
    if not isinstance(moment, date):
        is_number = isinstance(value, int | float | Decimal)
        refuse_value(value, f"is {'a number, ' * is_number}not a {'date' if is_date else 'time'}", hint)
    if not date.min.year <= moment.year <= date.max.year:  # pandas has such years, and Arrow would read 1972
        refuse_value(value, "is beyond the years of a datetime", "give value.to_datetime64()")
    if not isinstance(moment, datetime):
        moment = datetime.combine(moment, time())
    if is_date and moment.time() != time():
        refuse_value(value, "has a time of day, and the field has none", "give the date: value.date()")
    if not is_date and type_.tz is None and moment.tzinfo is not None:
        refuse_value(value, "has a time zone, and the field has none", "remove it: value.replace(tzinfo=None)")
    if is_date:
        return moment.date()
    return moment.replace(tzinfo=UTC) if moment.tzinfo is None and type_.tz is not None else moment


def _interval(value: Any, _: pa.DataType) -> timedelta:
    if isinstance(value, str):
        with suppress(msgspec.ValidationError):
            if not _BELOW_MICROSECONDS.search(value):
                value = msgspec.convert(value, timedelta)
    if not isinstance(value, timedelta) or not _fits_interval(value):
        refuse_value(value, "is not an interval of microseconds", "give a timedelta, or text such as P1DT90.5S")
    # Arrow would read zero from a Timedelta of pandas whose unit is seconds or milliseconds.
    return value if type(value) is timedelta else timedelta(value.days, value.seconds, value.microseconds)


def _fits_interval(value: timedelta) -> bool:
    try:
        return not value % timedelta.resolution and int(value // timedelta.resolution) in _SPANS
    except ValueError:  # a Timedelta of pandas has too many microseconds
        return False


def _void(value: Any, _: pa.DataType) -> NoReturn:
    refuse_value(value, "is not null, and the field has no type", "give the field a type")


@dataclass(frozen=True, slots=True)
class ValueRule:
    """A line of the table.

    Attributes:
        is_for: whether it is the rule of a column's type.
        take: returns the value that Arrow stores unchanged, or raises PBIO_BAD_VALUE.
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


def find_rule(type_: pa.DataType, is_json: bool) -> ValueRule | None:
    """Return None for a nested type. In JSON, bytes are text in hexadecimal."""
    return next((rule for rule in (_OF_JSON if is_json else RULES) if rule.is_for(type_)), None)


def text_to_time(text: str, type_: pa.DataType) -> date | datetime | int:
    """The date, or the time in microseconds, that `time_to_text` or `isoformat` wrote; as Arrow's number if
    Python has no such year. Raises ValueError.

    >>> text_to_time("2026-01-31", pa.date32()), text_to_time("-0221-09-04", pa.date32())
    (datetime.date(2026, 1, 31), -800000)
    >>> text_to_time("10000-01-01T02:00:00+02:00", pa.timestamp("us", "UTC"))
    253402300800000000
    """
    kind = date if pa.types.is_date(type_) else datetime
    if _TOO_FAR.match(text):
        raise ValueError("its year has more than five digits")
    match = _FAR.fullmatch(text)
    if match is None:
        moment = kind.fromisoformat(text)
        is_naive = isinstance(moment, datetime) and type_.tz is not None and moment.tzinfo is None
        return moment.replace(tzinfo=UTC) if is_naive else moment  # type: ignore[call-arg]
    eras, year = divmod(int(match[1]), 400)
    near = kind.fromisoformat(f"{year + 2000}{match[2]}")  # the calendar is the same after 400 years
    days = (eras - 5) * 146097
    if not isinstance(near, datetime):
        return (near - date(1970, 1, 1)).days + days
    if near.tzinfo is not None and type_.tz is None:
        raise ValueError(f"{text} has a time zone, and the field has none")
    since = near.replace(tzinfo=near.tzinfo or UTC) - datetime(1970, 1, 1, tzinfo=UTC) + timedelta(days)
    return since // timedelta(microseconds=1)


def short(value: Any) -> str:
    """A value in a message."""
    if isinstance(value, Decimal) or type(value) is int:
        text = str(Decimal(value))
    else:
        text = reprlib.repr(value) if isinstance(value, list | dict) else repr(value)
    return text if len(text) <= 60 else text[:40] + "..."


def refuse_value(value: Any, reason: str, hint: str = _WIDER) -> NoReturn:
    """Raise PBIO_BAD_VALUE; the reason goes on from the value."""
    raise PbioError("PBIO_BAD_VALUE", f"{short(value)} {reason}", hint=hint) from None
