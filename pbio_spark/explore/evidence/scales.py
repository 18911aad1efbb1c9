"""`find_scales`: the power of ten or the conversion of units that lies between the values of two fields."""

from __future__ import annotations

import math
from collections.abc import Sequence
from contextlib import suppress
from fractions import Fraction
from functools import lru_cache
from typing import NamedTuple

import numpy as np

from morph.evolution.names import split_name
from morph.shortform.expressions import NotExpressibleError
from morph.shortform.factors import SAME, units_to_scale
from pbio_spark.explore.evidence.profiles import Profile, compare_quantiles


class Rescaling(NamedTuple):
    """A value in the `second` unit is `factor` times that in the `first` plus `offset`.

    Attributes:
        first, second: the spellings of a unit in names, of which the first is shown.
        is_reversed: whether the new field has the first unit.
    """

    factor: float
    first: str = ""
    second: str = ""
    offset: float = 0
    is_reversed: bool = False

    @property
    def is_whole(self) -> bool:
        """Whether a whole old value gives a whole new one."""
        return not (self.is_reversed or self.offset or self.factor % 1)

    def to_expression(self, name: str, *, is_upgrade: bool = False) -> str:
        """E-code for the old value from the new one, or the other way."""
        factor = "" if self.factor == 1 else repr(float(self.factor))
        if self.is_reversed != is_upgrade:
            return name + (factor and f" * {factor}") + (f" + {self.offset}" if self.offset else "")
        return (f"({name} - {self.offset})" if self.offset else name) + (factor and f" / {factor}")

    def __str__(self) -> str:
        if not self.first:
            return f"{self.factor:,.0f} times as {'small' if self.is_reversed else 'large'}"
        units = self.first.split()[0], self.second.split()[0]
        return "as from {} to {}".format(*(reversed(units) if self.is_reversed else units))


_UNITS = (
    Rescaling(60, "minutes hours", "seconds s sec"),
    Rescaling(3600, "hours", "seconds s sec"),
    Rescaling(180 / math.pi, "radians rad", "degrees deg"),
    Rescaling(0.3048, "feet ft", "meters m"),
    Rescaling(1.609344, "miles mi mph", "km kmh kph"),
    Rescaling(3.6, "m/s ms mps", "km/h kmh kph"),
    Rescaling(0.45359237, "pounds lb lbs", "kg"),
    Rescaling(1024, "KiB kb mb", "bytes kb"),
    Rescaling(1, "°C c celsius", "K k kelvin", 273.15),
    Rescaling(1.8, "°C c celsius", "°F f fahrenheit", 32),
)
_POWERS = [Rescaling(10**power) for power in range(1, 10)]
_SCALES = [scale._replace(is_reversed=way) for scale in (*_POWERS, *_UNITS) for way in (False, True)]


def compose_scales(scales: Sequence[Rescaling]) -> Rescaling | None:
    """One after the other; None if they undo each other."""
    factor, offset = Fraction(1), Fraction(0)
    for scale in scales:
        times, plus = Fraction(str(scale.factor)), Fraction(str(scale.offset))
        factor, offset = (
            (factor / times, (offset - plus) / times) if scale.is_reversed else (factor * times, offset * times + plus)
        )
    if factor < 1:
        return Rescaling(float(1 / factor), offset=float(-offset / factor), is_reversed=True)
    return None if factor == 1 and not offset else Rescaling(float(factor), offset=float(offset))


@lru_cache(1 << 10)
def units_to_rescaling(old: str | None, new: str | None) -> Rescaling | None:
    """None unless they are different units of one dimension."""
    with suppress(NotExpressibleError):
        if old and new and old != new and (scale := units_to_scale(old, new)) != SAME:
            is_reversed = scale.factor < 1
            (factor, offset), (first, second) = (scale.invert(), (new, old)) if is_reversed else (scale, (old, new))
            return Rescaling(float(factor), first, second, float(offset), is_reversed)
    return None


def measure_shift(old: Profile, new: Profile) -> float:
    """The logarithm of the factor between two measurements, without its sign."""
    return abs(float((new.magnitudes - old.magnitudes)[1:].mean()))


def find_scales(old: Profile, new: Profile, drift: float) -> list[Rescaling]:
    """Those that explain a jump, the likeliest first: by the units in the names, else a power of ten, else by fit.

    Args:
        drift: the shift of other fields, far beyond which a jump must lie unless names give its units.
    """
    is_measured = old.is_measurement and new.is_measurement
    if not (is_measured or (old.field.name != new.field.name and old.measured.any() and new.measured.any())):
        return []
    shift, ranked = measure_shift(old, new), []
    if not is_measured or old.is_counter or new.is_counter:  # which is evidence only of a large and exact factor
        powers = (3, 6, 9) if old.field.name == new.field.name else range(3, 10)
        large = (scale for scale in _SCALES if scale.factor in (10**power for power in powers))
        is_smaller = new.magnitudes[2] < old.magnitudes[2]
        return [s for s in large if s.is_reversed == is_smaller and abs(shift - math.log(s.factor)) < 0.1]
    for scale in _list_candidates(old, new) if shift > 0.3 else ():
        first, second = (new, old) if scale.is_reversed else (old, new)
        sides = (first, scale.first), (second, scale.second)
        is_named = any(split_name(side.field.name)[1] in unit.split() for side, unit in sides)
        is_named &= split_name(old.field.name)[1] != split_name(new.field.name)[1]
        if (misfit := _measure_misfit(scale, first, second)) < 1 + is_named and (is_named or shift > 4 * drift):
            ranked.append((not is_named, bool(scale.first), misfit, scale))
    return [scale for is_unnamed, _, _, scale in sorted(ranked) if is_unnamed == min(ranked)[0]]


def _list_candidates(old: Profile, new: Profile) -> list[Rescaling]:
    """The common scales, and that of the units in the names."""
    named = units_to_rescaling(split_name(old.field.name)[1], split_name(new.field.name)[1])
    if named is None or any(math.isclose(abs(math.log(s.factor)), math.log(named.factor)) for s in _SCALES):
        return _SCALES
    return [*_SCALES, named]


def _measure_misfit(scale: Rescaling, first: Profile, second: Profile) -> float:
    """Below 1 if the scale explains the values. A small factor must fit closely, since drift can mimic it."""
    if scale.offset:
        is_temperature = first.quantiles[0] > -60 and first.quantiles[-1] < 120
        distance = compare_quantiles(first.quantiles * scale.factor + scale.offset, second.quantiles)
        return distance / min(0.4, first.measure_distance(second) / 8 + 1e-9) if is_temperature else math.inf
    if abs((first.measured < 0).mean() - (second.measured < 0).mean()) > 0.3:
        return math.inf
    step = math.log(scale.factor)
    residue = float(np.abs(second.magnitudes - first.magnitudes - step)[1:].mean())
    most = 0.15 if scale.first else 0.4 if first.field.name == second.field.name else 0.7
    return residue / min(0.12 * abs(step), most)
