"""Values of Python and of JSON, also nested ones, become columns. `formats.arrow.value_rules` judges each.

>>> values_to_array([1.0, True, Decimal("3.00")], pa.int8()).to_pylist()
[1, 1, 3]
>>> values_to_array([1.5], pa.int8())
Traceback (most recent call last):
pbio_spark.base.errors.PbioError: [PBIO_BAD_VALUE] 1.5 loses a part as int8
  hint: give the column a wider type, or round the values
"""

from __future__ import annotations

import operator
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from contextlib import suppress
from datetime import date, datetime, timedelta
from decimal import Decimal
from enum import Enum
from fractions import Fraction
from functools import lru_cache
from types import NoneType
from typing import Any, Final, TypeAlias

import msgspec
import numpy as np
import pyarrow as pa

from ecode.support.json_text import parse_json
from ecode.support.suggest import did_you_mean
from pbio_spark.base.errors import PbioError, step_to_text
from pbio_spark.engine.values.objects import as_mapping, of_ctypes, of_text_array
from pbio_spark.formats.arrow.value_rules import find_rule, refuse_value
from pbio_spark.formats.json_scalars import datetime64_to_text
from pbio_spark.wire.jsonl import float_to_json

Take: TypeAlias = Callable[[Any], Any]
"""A value -> the one that Arrow stores unchanged. Raises PBIO_BAD_VALUE, PBIO_UNKNOWN_COLUMN."""

_NOT_LISTS: Final = (str, bytes, bytearray, memoryview, Mapping, set, frozenset)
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
    except pa.ArrowInvalid, OverflowError, UnicodeError:  # of a plain value; its rule says why
        return pa.array(_take_all(type_, is_json, False)(values), type_)


def type_to_take(type_: pa.DataType) -> Take:
    """The rule for single values of a column."""
    return _take(type_, False, False)


@lru_cache(1024)
def _take_all(type_: pa.DataType, is_json: bool, skips_plain: bool) -> Take:
    take, rule = _take(type_, is_json, skips_plain), find_rule(type_, is_json)
    plain = {NoneType, rule.plain if rule is not None and skips_plain else NoneType}
    return lambda values: values if plain.issuperset(map(type, values)) else [take(value) for value in values]


@lru_cache(1024)
def _take(type_: pa.DataType, is_json: bool, skips_plain: bool) -> Take:
    rule = find_rule(type_, is_json)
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
    if isinstance(value, np.ndarray) and value.dtype.kind in "mM" and not value.ndim:
        value = value[()]
    if isinstance(value, np.timedelta64):
        if np.datetime_data(value.dtype)[0] in "YM":  # which have no fixed length
            return value
        try:
            whole = value.astype("m8[us]")
        except OverflowError:  # numpy before 2.5 wraps the number instead
            return value
        return whole.item() if np.isnat(value) or whole.astype(value.dtype) == value else value
    if isinstance(value, np.datetime64):
        if np.datetime_data(value.dtype)[0] in "YM":
            with suppress(OverflowError):  # The text of such a year is refused.
                value = value.astype("M8[D]")
        return None if np.isnat(value) else datetime64_to_text(value)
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
        refuse_value(value, "is a missing value of pandas", "give None for a missing value, if the field can be null")
    return value


def _list(type_: pa.DataType, is_json: bool, skips_plain: bool) -> Take:
    take_all = _take_all(type_.value_type, is_json, skips_plain)
    return lambda value: take_all(_listed(value))


def _listed(value: Any) -> list[Any]:
    if type(value) is list:
        return value
    if isinstance(value, _NOT_LISTS) or not isinstance(value, Collection):
        hint = "give a list: list(value)" if isinstance(value, Iterator) else "put a single value into one: [value]"
        refuse_value(
            value, "is not a list", "give a list: sorted(value)" if isinstance(value, set | frozenset) else hint
        )
    return list(of_text_array(value))


def _structure(type_: pa.DataType, is_json: bool, skips_plain: bool) -> Take:
    takes = {field.name: _take(field.type, is_json, skips_plain) for field in type_}

    def take(value: Any) -> dict[str, Any]:
        if not isinstance(value, Mapping):
            refuse_value(value, "is not a mapping of fields to values", "give a dict, such as {'x': 1}")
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
        return refuse_value(pair, "is not a key with its value", "give a dict, or a list of pairs")

    return lambda value: list(map(entry, value.items() if isinstance(value, Mapping) else _listed(value)))
