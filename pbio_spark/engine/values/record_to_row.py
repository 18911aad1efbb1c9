"""One record as `decode` has it -> as tables show it: the plain twin of what `columns` does with batches.

`decode` gives a timestamp as microseconds, a decimal as its unscaled number, chars as numbers, and every hidden count.
Here these are `datetime`, `Decimal` and `str`, and hidden fields are gone.

    >>> from pbio_spark.formats.layout import record_to_format
    >>> from pbio_spark.formats.record_json import json_to_record
    >>> order = json_to_record({"Order": {"day": "date", "prices": "decimal(10,2)[]", "by": "char[4]"}})
    >>> Shown(record_to_format(order)).shown({"day": 1, "prices_count": 1, "prices": [150], "by": [97, 100, 97, 0]})
    {'day': datetime.date(1970, 1, 2), 'prices': [Decimal('1.50')], 'by': 'ada'}
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from datetime import UTC, datetime, timedelta
from decimal import Context, Decimal, Inexact
from typing import Any, Final, TypeAlias

import pyarrow as pa

from ecode.types import UINT64, Array, Type, without_pointers
from pbio_spark.base.errors import PbioError, step_to_text
from pbio_spark.formats import Format
from pbio_spark.formats.arrow.schema import How, SchemaColumn, record_to_columns

Change: TypeAlias = Callable[[Any], Any]
"""Converts one value. Raises ValueError, TypeError and the like for one without a counterpart."""

_EPOCH: Final = datetime(1970, 1, 1, tzinfo=UTC)
_MICROSECOND: Final = timedelta(microseconds=1)
_EXACT: Final = Context(prec=60, traps=[Inexact])


class Shown:
    """The conversion for a format.

    Raises what `record_to_columns` raises: a recursive format, or a long double, is not shown in tables.
    """

    def __init__(self, form: Format, *, uint64: Change | None = None) -> None:
        """`uint64` converts unsigned integers of 8 bytes, which are decimals in a table, and otherwise stay `int`."""
        self._shown = _structure(record_to_columns(form.record), uint64)

    def shown(self, values: Mapping[str, Any]) -> dict[str, Any]:
        """The values of `decode` with `empty=True`, as tables show them.

        Raises PBIO_BAD_VALUE, with the field, for a value that Python lacks, such as a date in the year 10000.
        """
        made: dict[str, Any] = self._shown(values)
        return made


def _structure(columns: Sequence[SchemaColumn], uint64: Change | None) -> Change:
    """The dict of a structure, without hidden fields."""
    changes = [(column, _to_shown(column, uint64)) for column in columns]

    def change(values: Mapping[str, Any]) -> dict[str, Any]:
        made = {}
        for column, inner in changes:
            value = values[column.field.name]
            try:
                made[column.name] = value if value is None or inner is None else inner(value)
            except PbioError as error:
                error.field = f"${step_to_text(column.name)}{(error.field or '$')[1:]}"
                raise
            except (ArithmeticError, LookupError, ValueError) as error:
                why = "" if isinstance(error, LookupError) else f": {error}"
                said = f"{str(value)[:60]!r} does not fit {column.arrow}{why}"
                raise PbioError("PBIO_BAD_VALUE", said, field=f"${step_to_text(column.name)}") from None
        return made

    return change


def _listed(column: SchemaColumn, uint64: Change | None) -> Change | None:
    (item,) = column.children
    change = _to_shown(item, uint64)
    if change is None:
        return None
    levels, type_ = 0, column.arrow
    while type_ != item.arrow:
        levels, type_ = levels + 1, type_.value_type

    def at(level: int, value: Any) -> Any:
        if value is None:
            return None
        return [at(level - 1, one) for one in value] if level else change(value)

    return lambda value: at(levels, value)


def _to_shown(column: SchemaColumn, uint64: Change | None) -> Change | None:
    """The conversion of a column's values; None if they stay as they are."""
    match column.how:
        case How.LIST:
            return _listed(column, uint64)
        case How.STRUCT:
            return _structure(column.children, uint64)
        case How.ITEM:
            item = _structure(column.children, uint64)
            return lambda value: item(value)[column.children[0].name]
        case How.MAP:
            entry = _structure(column.children, uint64)
            return lambda value: [tuple(entry(one).values()) for one in value]
        case How.SYMBOL:
            return {number: name for name, number in column.field.notes.symbols}.__getitem__
        case How.BYTES:
            return bytes
        case How.TEXT if _is_run(column.type):
            return lambda value: bytes(value).partition(b"\0")[0].decode()
        case How.DECIMAL if without_pointers(column.type) == UINT64:
            return uint64
        case How.DECIMAL:
            scale = column.arrow.scale
            return lambda value: Decimal(_number(value)).scaleb(-scale, _EXACT)
        case How.NUMBER if pa.types.is_date(column.arrow):
            return lambda value: _EPOCH.date() + timedelta(value)
        case How.NUMBER if pa.types.is_duration(column.arrow):
            return lambda value: value * _MICROSECOND
        case How.NUMBER if pa.types.is_timestamp(column.arrow):
            epoch = _EPOCH if column.arrow.tz else _EPOCH.replace(tzinfo=None)
            return lambda value: epoch + value * _MICROSECOND
    return None


def _is_run(type_: Type) -> bool:
    """Whether text is stored as chars, in its structure or after its count, and not as a string."""
    return isinstance(without_pointers(type_), Array)


def _number(value: Any) -> int:
    """The unscaled number of a decimal."""
    return value if isinstance(value, int) else int.from_bytes(bytes(value), "little", signed=True)
