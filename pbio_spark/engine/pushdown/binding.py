"""A predicate as the user wrote it -> one in the names of a schema, with constants that its columns can hold.

>>> from decimal import Decimal
>>> bound(Condition(("N",), ">", (Decimal("1.5"),)), pa.schema([("n", pa.int8())]))
Condition(path=('n',), op='>', values=(1,))
"""

from __future__ import annotations

import math
from collections.abc import Iterable
from datetime import UTC, date, datetime, time, timedelta, tzinfo
from decimal import Decimal
from fractions import Fraction
from typing import Any

import pyarrow as pa

from ecode.support.suggest import did_you_mean
from pbio_spark.base.errors import PbioError
from pbio_spark.engine.pushdown.predicates import FALSE, Condition, Path, Predicate, rewritten
from pbio_spark.formats.arrow.type_names import name_column_type

_EPOCH = datetime(1970, 1, 1)
_MICROSECOND = timedelta(microseconds=1)


def bound(predicate: Predicate, schema: pa.Schema, zone: tzinfo = UTC) -> Predicate:
    """The predicate for the columns of a schema.

    Args:
        zone: of times without an offset.

    Raises PBIO_UNKNOWN_COLUMN, PBIO_AMBIGUOUS_NAME, PBIO_INCOMPATIBLE_TYPE.
    """

    def bind(condition: Condition) -> Predicate:
        path, type_ = find_column(schema, condition.path)
        op, values = condition.op, []
        for value in condition.values:
            try:
                values.append(None if value is None else _constant(value, type_, zone, is_prefix="with" in op))
            except ValueError, TypeError, ArithmeticError:
                reason = f"the predicate compares a column of type {name_column_type(type_)} with {value!s:.80}"
                hint = "give a constant of the column's type; only strings have prefixes"
                raise PbioError("PBIO_INCOMPATIBLE_TYPE", reason, field=f"$.{'.'.join(path)}", hint=hint) from None
        if None in values and op != "in":
            return FALSE
        known = tuple(value for value in values if value is not None)
        limits = integer_limits(type_)
        return _whole(path, op, known, *limits) if limits and values else Condition(path, op, known)

    return rewritten(predicate, bind)


def find_column(fields: Iterable[pa.Field], path: Path, *, in_lists: bool = False) -> tuple[Path, pa.DataType]:
    """The spelling and the type of a column in structures: by its exact name, else without regard to case.

    Args:
        in_lists: whether the structures may be elements of arrays.

    Raises PBIO_UNKNOWN_COLUMN, PBIO_AMBIGUOUS_NAME.
    """
    found: Path = ()
    type_ = pa.struct(list(fields))
    for name in path:
        while in_lists and pa.types.is_list(type_):
            type_ = type_.value_type
        names = [field.name for field in type_] if pa.types.is_struct(type_) else []
        near = [name] if name in names else [one for one in names if one.lower() == name.lower()]
        shown = ".".join((*found, name))
        if not near:
            known = f"the columns are {', '.join(names)}" if names else f"{'.'.join(found)} is not a structure"
            raise PbioError("PBIO_UNKNOWN_COLUMN", f"unknown column {shown!r}", hint=did_you_mean(name, names) or known)
        if len(near) > 1:
            reason = f"{shown!r} could be any of {', '.join(near)}, which differ only in case"
            raise PbioError("PBIO_AMBIGUOUS_NAME", reason, hint="write the name exactly")
        found, type_ = (*found, near[0]), type_.field(near[0]).type
    return found, type_


def integer_limits(type_: pa.DataType) -> tuple[int, int] | None:
    """The least and the greatest integer that a type stores; None if it stores something else."""
    if pa.types.is_decimal(type_):
        return 1 - 10**type_.precision, 10**type_.precision - 1
    if pa.types.is_unsigned_integer(type_):
        return 0, (1 << type_.bit_width) - 1
    if pa.types.is_signed_integer(type_) or pa.types.is_date32(type_) or pa.types.is_timestamp(type_):
        return -(1 << type_.bit_width - 1), (1 << type_.bit_width - 1) - 1
    return None


def _constant(value: Any, type_: pa.DataType, zone: tzinfo, *, is_prefix: bool) -> Any:
    """A constant in the units of a column; as in Spark, a string is cast. Raises ValueError or TypeError."""
    if pa.types.is_string(type_) and isinstance(value, str):
        return value.encode().decode()
    if is_prefix or isinstance(value, bool) != pa.types.is_boolean(type_):
        raise TypeError
    if pa.types.is_boolean(type_):
        return value
    if pa.types.is_binary(type_) and isinstance(value, str | bytes):
        return value.encode() if isinstance(value, str) else value
    if pa.types.is_date32(type_) or pa.types.is_timestamp(type_):
        return _time(value, type_, zone)
    if pa.types.is_floating(type_) and not isinstance(value, bytes):
        # Spark casts a string to the type of the column, and compares with other constants as a double.
        return pa.scalar(float(value), type_).as_py() if isinstance(value, str) else float(value)
    if integer_limits(type_) is None:
        raise TypeError
    number = Decimal(str(value) if isinstance(value, float) else value)
    if not number.is_finite() or abs(number.adjusted()) > 400:
        number = Decimal(str(max(-1e300, min(1e300, float(number)))))  # NaN is the greatest
    return Fraction(number) * 10 ** getattr(type_, "scale", 0)


def _time(value: Any, type_: pa.DataType, zone: tzinfo) -> Fraction:
    """A date or a time as days or microseconds since 1970."""
    is_date = pa.types.is_date32(type_)
    if isinstance(value, str):
        value = (date if is_date else datetime).fromisoformat(value)
    moment = value if isinstance(value, datetime) else datetime.combine(value, time())
    if not is_date and type_.tz is not None:
        since = moment.replace(tzinfo=moment.tzinfo or zone) - _EPOCH.replace(tzinfo=UTC)
    else:
        since = (moment.astimezone(zone) if moment.tzinfo else moment).replace(tzinfo=None) - _EPOCH
    return Fraction(since // _MICROSECOND, 86_400_000_000 if is_date else 1)


def _whole(path: Path, op: str, values: tuple[Fraction, ...], low: int, high: int) -> Predicate:
    """A condition on a column of integers, whose constants may be fractions, or beyond its type."""
    every = Condition(path, "is not null")
    if op in ("in", "not in"):
        held = tuple(int(value) for value in values if value.denominator == 1 and low <= value <= high)
        return Condition(path, op, held) if held else FALSE if op == "in" else every
    value = math.ceil(values[0]) if op in ("<", ">=") else math.floor(values[0])
    if low <= value <= high:
        return Condition(path, op, (value,))
    return every if (value > high) == op.startswith("<") else FALSE
