"""Instances of dataclasses that state units -> mappings in the units of a record type."""

from __future__ import annotations

import dataclasses
from collections.abc import Callable, Collection, Mapping, Sequence
from decimal import Context, Decimal
from fractions import Fraction
from functools import lru_cache, partial
from typing import Any

import numpy as np

from ecode.types import Field, Record, references
from morph.shortform.expressions import NotExpressibleError
from morph.shortform.factors import SAME, units_to_scale
from morph.units import has_units
from pbio_spark.base.errors import PbioError
from pbio_spark.engine.values.objects import as_mapping
from pbio_spark.engine.values.rules import of_python

_DIGITS = Context(prec=80, traps=[])
"""Text that is no number becomes a NaN."""


@lru_cache(maxsize=256)
def class_to_units(class_: type) -> Mapping[str, str]:
    """The units that the fields of a dataclass state, by name; none for other classes."""
    fields = dataclasses.fields(class_) if dataclasses.is_dataclass(class_) else ()
    return {field.name: str(field.metadata["units"]) for field in fields if field.metadata.get("units")}


@lru_cache(maxsize=256)
def record_to_mapper(record: Record) -> Callable[[Any], Any]:
    """`as_mapping` for rows of a record type, which converts units at any depth. It raises PBIO_INCOMPATIBLE_TYPE."""
    return partial(_UnitMapper(record).map_struct, record.name) if has_units(record) else as_mapping


class _UnitMapper:
    def __init__(self, record: Record) -> None:
        self._record, structs = record, record.structs
        self._units = {s.name: {f.name: f.notes.units for f in s.fields if f.notes.units} for s in structs}
        measured = {s.name for s in structs if self._units[s.name] or any(any(references(f.type)) for f in s.fields)}
        self._nested = {s.name: [f for f in s.fields if measured.intersection(references(f.type))] for s in structs}

    def map_struct(self, struct: str, value: Any) -> Any:
        row = as_mapping(value)
        if row is not value and (stated := class_to_units(value.__class__)) != self._units[struct]:
            for name, wanted in self._units[struct].items():
                if stated.get(name, wanted) != wanted:
                    row[name] = _convert(stated[name], wanted, name, row[name])
        if not (self._nested[struct] and isinstance(row, Mapping)):
            return row
        given = (field for field in self._nested[struct] if field.name in row)
        return {**row, **{field.name: self._map_field(field, row[field.name]) for field in given}}

    def _map_field(self, field: Field, value: Any) -> Any:
        struct = next(references(field.type))
        if field.notes.logical == "item":  # the structure only wraps a ragged array
            return next((self._map_field(item, value) for item in self._nested[struct]), value)
        if field.notes.logical == "map" and isinstance(value, Mapping):
            return {key: self.map_struct(struct, {"value": part})["value"] for key, part in value.items()}
        if _is_array(value):
            return [self._map_field(field, element) for element in value]
        return self.map_struct(struct, value)


def _is_array(value: Any) -> bool:
    """Of what may be dataclasses."""
    if isinstance(value, np.ndarray):
        return value.dtype == object and value.ndim > 0
    return isinstance(value, Sequence) and not isinstance(value, str | bytes)


def _convert(unit: str, wanted: str, name: str, value: Any) -> Any:
    """The numbers in a value, in another unit. The writer judges whether their field holds them."""
    value = of_python(value)
    if isinstance(value, Mapping):
        return {key: _convert(unit, wanted, name, part) for key, part in value.items()}
    if isinstance(value, Collection) and not isinstance(value, str | bytes):
        return [_convert(unit, wanted, name, element) for element in value]
    if not isinstance(value, int | float | Decimal | str):
        return value
    try:
        scale = units_to_scale(unit, wanted)
    except NotExpressibleError as error:
        reason = f"values in the unit {unit} cannot be written to a field in {wanted}: {error}"
        hint = "convert the values, or write them in a format whose transform converts them"
        raise PbioError("PBIO_INCOMPATIBLE_TYPE", reason, field=name, hint=hint) from None
    number = Decimal(repr(value) if isinstance(value, float) else value, _DIGITS)  # by its digits: 1.1 kg are 1100 g
    if scale == SAME or not number.is_finite():
        return value
    exact = Fraction(number) * scale.factor + scale.offset
    if isinstance(value, float) and abs(exact) < 1 << 53:
        return float(exact)
    return (
        int(exact) if isinstance(value, int) and exact.denominator == 1 else _DIGITS.divide(*exact.as_integer_ratio())
    )
