"""`RowText`: expressions that read buffers as `to_pylist` reads the columns which are made of them.

Names and other values of a format are constants of the text, never part of it.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from datetime import timedelta
from decimal import Context, Decimal
from functools import lru_cache, partial
from types import CodeType
from typing import Any, TypeAlias

import numpy as np
import numpy.typing as npt
import pyarrow as pa

from ecode.semantics.arithmetic import convert
from ecode.semantics.values import nest
from ecode.types import FLOAT32
from pbio_spark.base.encodings import LATIN_1, UTF_8
from pbio_spark.engine.columns.lossless import exactly
from pbio_spark.engine.columns.numbers import Conversion

MISFITS = (ArithmeticError, LookupError, ValueError)
"""What the expressions raise for a value that its column or Python cannot hold."""

Conditions: TypeAlias = tuple[str, ...]
"""Expressions that all hold where a value is not null."""
Symbols: TypeAlias = Sequence[tuple[str, int]]

_WIDE = Context(prec=60)
_MOST_EMPTY = 16


class RowText:
    """Collects the constants of expressions. An argument `at` is the expression of an index.

    Args:
        has_views: whether a list of numbers may be a numpy array that is valid until the next record.
    """

    def __init__(self, *, has_views: bool) -> None:
        self._has_views = has_views
        self._constants: dict[str, Any] = {"required": _required, "nested": _nested}

    def to_function(self, expression: str) -> Callable[[], Any]:
        """Raises SyntaxError if the expression is too deep for Python."""
        function: Callable[[], Any] = eval(_compile(f"lambda: {expression}"), self._constants)
        return function

    def name(self, value: object = None) -> str:
        """A new name, for a constant or an index."""
        self._constants[name := f"c{len(self._constants)}"] = value
        return name

    def default(self, value: object, type_: pa.DataType) -> str:
        return "None" if value is None else self.name(pa.scalar(value, type_).as_py())

    def number(self, numbers: npt.NDArray[Any], at: str, conversion: Conversion, symbols: Symbols) -> str:
        number = f"{self.name(numbers.data)}[{at}]"
        change = _find_change(conversion, symbols, numbers.dtype.kind)
        return number if change is None else f"{self.name(change)}({number})"

    def numbers(self, numbers: npt.NDArray[Any], start: str, end: str, conversion: Conversion, symbols: Symbols) -> str:
        change = _find_change(conversion, symbols, numbers.dtype.kind)
        if change is not None:
            return f"[*map({self.name(change)}, {self.name(numbers.data)}[{start}:{end}])]"
        return f"{self.name(numbers)}[{start}:{end}]{'' if self._has_views else '.tolist()'}"

    def integer(self, number: str, conversion: Conversion) -> str:
        return f"{self.name(_find_change(conversion, (), 'i') or int)}({number})"

    def wide_number(self, data: str, conversion: Conversion) -> str:
        """The value of 16 bytes."""
        return self.integer(f"int.from_bytes({data}, 'little', signed=True)", conversion)

    def string(self, data: str, type_: pa.DataType, codec: str) -> str:
        """Return the expression of the string or the binary value that some bytes hold."""
        if pa.types.is_binary(type_):
            return f"bytes({data})"
        text = f"str({data}, {codec!r})"
        # Some other codecs let lone surrogates through, which no column can hold.
        return text if codec in (UTF_8, LATIN_1) else f"{text}.encode().decode()"

    def structure(self, fields: Iterable[pa.Field], values: Iterable[str]) -> str:
        pairs = zip(fields, values, strict=True)
        return "{" + ", ".join(f"{self.name(field.name)}: {_checked(value, field)}" for field, value in pairs) + "}"

    def elements(self, type_: pa.DataType, rank: int, span: str, element: Callable[[str], str]) -> str:
        """The innermost elements of a list or a map, in a row; `span` has the arguments of `range`."""
        value = element(at := self.name())
        for _ in range(rank - 1):
            type_ = type_.value_type
        value = f"(*required({value}).values(),)" if pa.types.is_map(type_) else _checked(value, type_.value_field)
        return f"[{value} for {at} in range({span})]"


def unless_null(value: str, present: Conditions) -> str:
    return f"({value} if {' and '.join(present)} else None)" if present else value


def as_nested(elements: str, extents: Sequence[str]) -> str:
    return f"nested({elements}, [{', '.join(extents)}])" if len(extents) > 1 else elements


@lru_cache(maxsize=256)
def _compile(source: str) -> CodeType:
    return compile(source, "<single record>", "eval")


def _checked(value: str, field: pa.Field) -> str:
    return value if field.nullable else f"required({value})"


def _required(value: Any) -> Any:
    if value is None:
        raise ValueError("no value")
    return value


def _nested(elements: list[Any], extents: list[int]) -> list[Any]:
    if not len(elements) and sum(map(abs, extents)) > _MOST_EMPTY:
        raise OverflowError("no element bounds the number of lists")
    return nest(elements, extents)


def _find_change(conversion: Conversion, symbols: Symbols, kind: str) -> Callable[[Any], Any] | None:
    """What makes a column's value of a number of one of numpy's kinds; None if the number is the value."""
    want = conversion.want
    if conversion.store == "symbol":
        return {number: name for name, number in reversed(symbols)}.__getitem__
    if conversion.store == "binary":
        raise NotImplementedError("numbers as bytes")
    if pa.types.is_boolean(want):
        return bool
    if conversion.store == "bool":
        return lambda number: _exact_value(conversion, int(number != 0))
    if pa.types.is_temporal(want):
        zero, unit = pa.scalar(0, want).as_py(), timedelta(1) if pa.types.is_date(want) else timedelta(microseconds=1)
        return lambda number: zero + unit * number
    if kind == "f":
        return _exact_float if conversion.is_checked else None
    if conversion.is_checked or pa.types.is_decimal(want):
        return partial(_exact_value, conversion)
    return float if pa.types.is_floating(want) else None


def _exact_value(conversion: Conversion, number: int) -> Any:
    value = _required(exactly(number, conversion.scale, want := conversion.want))
    return Decimal(value).scaleb(-want.scale, _WIDE) if pa.types.is_decimal(want) else value


def _exact_float(number: float) -> float:
    if convert(number, FLOAT32) != number and not np.isnan(number):
        raise ValueError("no float32")
    return number
