"""The columns of lines of JSON, found line by line.

>>> rows = [{"n": 1, "v": []}, {"n": 0.5, "v": [True]}]
>>> infer_columns(JsonLine("a.jsonl", 1, 0, row) for row in rows).types
[DataType(double), ListType(list<item: bool>)]
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from decimal import Decimal
from itertools import count
from typing import Any, Final, NoReturn

import pyarrow as pa

from pbio_spark.base.errors import PbioError, step_to_text
from pbio_spark.engine.values.json_lines import JsonLine
from pbio_spark.engine.values.rules import type_to_take
from pbio_spark.formats.arrow.value_rules import short

MOST_FIELDS: Final = 5000
"""The most fields, nested ones included, of a type that is inferred. Beyond that, keys are data rather than names."""

_BASIC: Final = {bool: pa.bool_(), int: pa.int64(), float: pa.float64(), str: pa.string()}
_EXACT: Final = 1 << 53
_HINT: Final = "give the types of the fields with --type"


def infer_columns(lines: Iterable[JsonLine]) -> pa.Schema:
    """The columns of all rows; whole numbers are 64 bits wide.

    Raises:
        PbioError: with the line, PBIO_CANNOT_MERGE if a field has different types in different rows, PBIO_BAD_VALUE for
            a value that no column holds, and PBIO_SCHEMA_TOO_LARGE; PBIO_UNSUPPORTED_TYPE if no row has a value of a
            field.
    """
    top = _Found("$", count(1))
    top.add({})
    for line in lines:
        try:
            top.add(line.row)
        except PbioError as error:
            error.reason = f"line {line.number}: {error.reason}"
            raise error.at(file=line.file) from None
    return pa.schema(list(top.to_arrow()))


class _Found:
    """What the values of a field have been so far."""

    def __init__(self, where: str, numbers: Iterator[int]) -> None:
        self._where, self._numbers = where, numbers
        self._kind: type | None = None
        self._parts: dict[str, _Found] = {}
        self._inexact: int | None = None
        """A whole number among them that a float64 would change."""

    def add(self, value: Any) -> None:
        if value is None:
            return
        kind = float if type(value) is Decimal else type(value)
        if kind is not self._kind:
            self._widen(kind, value)
        if kind is dict:
            for name, part in value.items():
                (self._parts.get(name) or self._new(name)).add(part)
        elif kind is list:
            for part in value:
                self._parts["[]"].add(part)
        elif kind is int and not -_EXACT <= value <= _EXACT:
            self._add_large(value)
        if self._inexact is not None and self._kind is float:
            reason = f"{self._inexact} and fractions have no common type: a float64 would change it"
            self._refuse("PBIO_CANNOT_MERGE", reason, f'{_HINT}, such as "decimal(38,6)"')

    def to_arrow(self) -> pa.DataType:
        if self._kind is None:
            self._refuse("PBIO_UNSUPPORTED_TYPE", "no row has a value of this field, so its type is unknown")
        if self._kind is dict:
            return pa.struct([(name, part.to_arrow()) for name, part in self._parts.items()])
        return pa.list_(self._parts["[]"].to_arrow()) if self._kind is list else _BASIC[self._kind]

    def _widen(self, kind: type, value: Any) -> None:
        if self._kind is not None and {kind, self._kind} != {int, float}:
            before = _BASIC.get(self._kind, "list" if self._kind is list else "object")
            self._refuse(
                "PBIO_CANNOT_MERGE", f"{short(value)} does not have the type of the values before it, {before}"
            )
        self._kind = kind if self._kind is None else float
        if kind is list:
            self._parts["[]"] = _Found(f"{self._where}[]", self._numbers)

    def _new(self, name: str) -> _Found:
        if next(self._numbers) > MOST_FIELDS:
            hint = 'if the keys are data, make them values: {"key": "a", "value": 1}'
            self._refuse("PBIO_SCHEMA_TOO_LARGE", f"the lines have more than {MOST_FIELDS:,} fields", hint)
        type_to_take(pa.string())(name)
        return self._parts.setdefault(name, _Found(self._where + step_to_text(name), self._numbers))

    def _add_large(self, number: int) -> None:
        if not -(1 << 63) <= number < 1 << 63:
            wide = '"uint64"' if 0 <= number < 1 << 64 else '"decimal(38,0)"'
            hint = f"{_HINT}, such as {wide}" if abs(number) < 10**38 else "put it in quotes, as a string"
            self._refuse("PBIO_BAD_VALUE", f"{short(number)} is beyond a whole number of 64 bits", hint)
        if float(number) != number:
            self._inexact = number

    def _refuse(self, code: str, reason: str, hint: str = _HINT) -> NoReturn:
        raise PbioError(code, reason, field=self._where, hint=hint)
