"""`find_scale`: the power of ten or the conversion of units that lies between the values of two fields."""

from __future__ import annotations

import math
from collections.abc import Sequence
from contextlib import suppress
from fractions import Fraction
from functools import lru_cache
from itertools import product
from typing import NamedTuple

from morph.evolution.names import split_name
from morph.planning.columns import field_to_kind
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
    Rescaling(180 / math.pi, "radians rad", "degrees deg"),
    Rescaling(0.3048, "feet ft", "meters m"),
    Rescaling(1.609344, "miles mi", "km"),
    Rescaling(1.609344, "mph", "km/h kmh kph"),
    Rescaling(3.6, "m/s ms mps", "km/h kmh kph"),
    Rescaling(0.45359237, "pounds lb lbs", "kg"),
    Rescaling(1024, "KiB kb", "bytes"),
    Rescaling(1024, "MiB mb", "KiB kb"),
    Rescaling(1, "°C c celsius", "K k kelvin", 273.15),
    Rescaling(1.8, "°C c celsius", "°F f fahrenheit", 32),
)
UNMISTAKABLE = 2.5
"""By how many times a jump must exceed the spread of a field's values, in logarithms."""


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
    """The logarithm of the factor between two measurements, without its sign; 0 if one has only zeros."""
    if not (old.measured.any() and new.measured.any()):
        return 0
    return abs(float((new.magnitudes - old.magnitudes)[1:].mean()))


def find_scale(old: Profile, new: Profile) -> Rescaling | None:
    """The conversion between the units in both names, or else the power of ten, after which the values agree."""
    if not (old.measured.any() and new.measured.any()):
        return None
    if (named := _names_to_rescaling(old.field.name, new.field.name)) is not None:
        return named if _explains(named, old, new) else None
    power = round(measure_shift(old, new) / math.log(10))
    has_other_signs = abs((old.measured < 0).mean() - (new.measured < 0).mean()) > 0.3
    if has_other_signs or not 0 < power < 10:
        return None
    scale = Rescaling(10**power, is_reversed=bool(new.magnitudes[1:].mean() < old.magnitudes[1:].mean()))
    return scale if _fits_power(scale, power, old, new) else None


def _fits_power(scale: Rescaling, power: int, old: Profile, new: Profile) -> bool:
    is_renamed, step = old.field.name != new.field.name, math.log(scale.factor)
    gap = abs(measure_shift(old, new) - step)
    if is_retyped(old, new) and power >= 3:
        has_twin_files = any(abs(abs(a - b) - step) < 0.002 for a, b in product(old.medians, new.medians))
        if has_twin_files or (not is_renamed and power % 3 == 0 and gap < 0.25):  # as between the prefixes of a unit
            return True
    if old.is_counter or new.is_counter or not (old.is_measurement and new.is_measurement):
        is_date = old.is_counter and new.is_counter and max(old.spread, new.spread) < 0.05  # and no time since a start
        return gap < 0.05 and (power >= 3 if is_renamed else power % 3 == 0 and is_date)
    return _measure_residue(scale, old, new) < 0.3 and measure_misfit(scale, old, new) < 0.5


def _measure_residue(scale: Rescaling, old: Profile, new: Profile) -> float:
    """What a factor leaves of the shifts of the quantiles."""
    return float(abs(abs(new.magnitudes - old.magnitudes) - math.log(scale.factor))[1:].mean())


def is_unmistakable(scale: Rescaling, old: Profile, new: Profile) -> bool:
    """Whether values alone prove a factor. One file says little about the next, so it must then fit closely."""
    step, has_files = math.log(scale.factor), min(len(old.medians), len(new.medians)) > 1
    is_close = has_files or _measure_residue(scale, old, new) < step / 50
    return is_close and step > UNMISTAKABLE * max(old.spread, new.spread) and not states_one_unit(old, new)


def is_convincing(scale: Rescaling, old: Profile, new: Profile) -> bool:
    """For a field whose type changed too. Two sources may differ tenfold by chance, but hardly in each quantile."""
    is_close = _measure_residue(scale, old, new) < math.log(scale.factor) / 25
    return scale.factor >= 1000 or is_close or is_unmistakable(scale, old, new)


def is_retyped(old: Profile, new: Profile) -> bool:
    """Another width says nothing about a unit."""
    return len({(field_to_kind(side.field), side.field.notes.logical) for side in (old, new)}) > 1


def states_one_unit(old: Profile, new: Profile) -> bool:
    """Whether both names end in the same unit."""
    return split_name(old.field.name)[1] == split_name(new.field.name)[1] != ""


def states_two_units(old: Profile, new: Profile) -> bool:
    """Whether the names end in units that are not two spellings of one."""
    before, after = split_name(old.field.name)[1], split_name(new.field.name)[1]
    if not (before and after) or before == after:
        return False
    with suppress(NotExpressibleError):
        return units_to_scale(before, after) != SAME
    return True


def measure_misfit(scale: Rescaling, old: Profile, new: Profile) -> float:
    """The distance of the values after a conversion."""
    first, second = (new, old) if scale.is_reversed else (old, new)
    return compare_quantiles(first.quantiles * scale.factor + scale.offset, second.quantiles)


def _explains(scale: Rescaling, old: Profile, new: Profile) -> bool:
    """Whether a conversion brings the values much closer: the end of a name may only look like a unit."""
    first, second = (side.quantiles for side in ((new, old) if scale.is_reversed else (old, new)))
    before, after = (
        abs(own - second).sum() / (abs(own) + abs(second) + 1e-100).sum()
        for own in (first, first * scale.factor + scale.offset)
    )
    return bool(after < 0.6 * before)


def _names_to_rescaling(old: str, new: str) -> Rescaling | None:
    before, after = split_name(old)[1], split_name(new)[1]
    for scale in _UNITS:
        for first, second in ((before, after), (after, before)):
            if first in scale.first.split() and second in scale.second.split():
                return scale._replace(is_reversed=first == after)
    return units_to_rescaling(before, after)
