"""Products of stated units, and whether one is the unit of a field. Pint is loaded only for uncommon ones.

>>> speed = Quantity.of("m").times(Quantity.of("s").to_power(-1))
>>> print(speed, find_mismatch(speed, Quantity.of("mm/s")), find_mismatch(speed, Quantity.of("m s-1")))
m * s^-1 Mismatch(factor=1000.0, offset=0.0) None
"""

from __future__ import annotations

import math
from collections import defaultdict
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass
from typing import NamedTuple

from morph.measures import read_kept_measures
from morph.shortform.expressions import NotExpressibleError
from morph.shortform.factors import units_to_scale
from morph.spellings import list_readings, measure_by_pint, unit_to_spelling

_MAX_POWER = 16


@dataclass(frozen=True, order=True, slots=True)
class Quantity:
    """The unit of a value.

    Attributes:
        powers: units as fields state them, each with its exponent.
        decimals: the decimal places of the stored number.
        is_copy: whether it is one field's value. Only then does the zero of a temperature count, since the difference
            of two in degC is also in K.
        divisor: the constant by which a mean has been divided, which may as well be meant to convert it.
    """

    powers: tuple[tuple[str, float], ...] = ()
    decimals: float = 0
    is_copy: bool = False
    divisor: float = 1

    @staticmethod
    def of(unit: str, decimals: int = 0) -> Quantity:
        return Quantity(((unit, 1),), decimals, is_copy=True)

    def times(self, other: Quantity) -> Quantity:
        powers = dict(self.powers)
        for unit, power in other.powers:
            powers[unit] = powers.get(unit, 0) + power
        remaining = sorted((unit, power) for unit, power in powers.items() if power)
        return Quantity(tuple(remaining), self.decimals + other.decimals, divisor=self.divisor * other.divisor)

    def to_power(self, exponent: float) -> Quantity:
        powers = tuple((unit, power * exponent) for unit, power in self.powers)
        return Quantity(powers, self.decimals * exponent, divisor=self.divisor**exponent)

    def __str__(self) -> str:
        parts = (
            unit if power == 1 else f"{unit if unit.isalpha() else f'({unit})'}^{power:g}"
            for unit, power in self.powers
        )
        return " * ".join(parts) or "1"


class Mismatch(NamedTuple):
    """`factor * x + offset` converts a stored number. The factor is None if no conversion is certain."""

    factor: float | None = None
    offset: float = 0.0


def find_mismatch(found: Quantity, wanted: Quantity) -> Mismatch | None:
    """None if the units agree, however they may be read, or if Pint cannot tell."""
    ratio = found.times(wanted.to_power(-1))
    if not ratio.powers or not all(abs(power) <= _MAX_POWER for _, power in ratio.powers):
        return None
    try:
        mismatches = _list_conversions(ratio, found, wanted)
        shift = 10.0**-ratio.decimals
    except Exception:  # Pint raises errors of many built-in classes, as for unknown and logarithmic units
        return None
    for factor, offset in mismatches:
        # Decimal places may do the conversion: a number of metres is the stored number of a decimal(9,3) of km.
        own = (places * divisor for places in (1, shift) for divisor in (1, found.divisor))
        if factor and not offset and any(math.isclose(factor * one, 1) for one in own):
            return None
    factor, offset = mismatches.pop()
    is_ambiguous = bool(mismatches)
    has_zero = not found.is_copy and any(is_temperature(unit) for unit, _ in ratio.powers)
    if factor is None or is_ambiguous or has_zero:
        return Mismatch()
    return Mismatch(factor * shift, offset * 10**wanted.decimals)


def _list_conversions(ratio: Quantity, found: Quantity, wanted: Quantity) -> set[Mismatch]:
    """The conversion for each way of reading the units."""
    if found.is_copy:
        with suppress(NotExpressibleError):
            return {Mismatch(*map(float, units_to_scale(str(found), str(wanted))))}
    factor, products = 1.0, []
    for unit, power in ratio.powers:
        if (spelling := unit_to_spelling(unit)) is None:
            raise ValueError(unit)
        factor *= float(spelling.factor) ** power
        products.append(spelling.product)
    return {_measure(factor, reading, ratio, is_copy=found.is_copy) for reading in list_readings(*products)}


def _measure(factor: float, reading: Sequence[str], ratio: Quantity, *, is_copy: bool) -> Mismatch:
    roots: dict[str, float] = defaultdict(float)
    dimensions: dict[str, float] = defaultdict(float)
    for product, (_, power) in zip(reading, ratio.powers, strict=True):
        measure = read_kept_measures().get(product) or measure_by_pint(product)
        factor *= float(measure.size) ** power
        for totals, exponents in (roots, measure.roots), (dimensions, measure.dimensions):
            for name, exponent in exponents.items():
                totals[name] += exponent * power
    if any(dimensions.values()):
        return Mismatch()
    if not any(roots.values()) or math.isclose(factor, 1):
        return Mismatch(factor)
    # Radians, counts or bits are left, for which Pint's factor means little: counts per minute may well be rpm.
    return Mismatch() if is_copy else Mismatch(1)


def is_temperature(unit: str) -> bool:
    with suppress(NotExpressibleError):
        return bool(units_to_scale(unit, "K").offset)
    return False
