"""The linear function that converts one unit to another, exactly, by Pint. It also reads the spellings of UDUNITS.

>>> units_to_scale("degC", "degF")
Scale(factor=Fraction(9, 5), offset=Fraction(32, 1))
>>> units_to_scale("0.1 m s-1", "km/h").factor
Fraction(9, 25)
"""

from __future__ import annotations

import re
from fractions import Fraction
from functools import lru_cache
from typing import NamedTuple

from ecode.support.suggest import suggest_spelling
from morph.measures import read_kept_measures
from morph.shortform.expressions import NotExpressibleError
from morph.spellings import COMMON_NAMES, find_registry, list_readings, unit_to_spelling


class Scale(NamedTuple):
    """`factor * x + offset`."""

    factor: Fraction = Fraction(1)
    offset: Fraction = Fraction(0)

    def invert(self) -> Scale:
        return Scale(1 / self.factor, -self.offset / self.factor)

    def then(self, other: Scale) -> Scale:
        return Scale(self.factor * other.factor, self.offset * other.factor + other.offset)


SAME = Scale()

_MEANINGFUL_CASE = re.compile(r"NM|Cal(orie)?s?|[kKmMgG]i?b")
"""Nautical miles, food calories and bits. In another case they would be nanometres, small calories and bytes."""


@lru_cache(maxsize=256)
def units_to_scale(source: str, target: str) -> Scale:
    """What makes a number in `target` of one in `source`, however they are read. Raises NotExpressibleError."""
    have, want = unit_to_spelling(source), unit_to_spelling(target)
    if have and want:
        readings = list_readings(have.product, want.product)
        scales = {scale for units in readings if (scale := _measure(*units))}
        if len(scales) > 1:
            factors = " or ".join(f"{float(scale.factor):.6g}" for scale in sorted(scales))
            hint = "say which is meant, as in kg/(m²·s), kg m-2 s-1 or oil_barrel; or give an expression"
            raise NotExpressibleError(f"the spelling is ambiguous, and the factor may be {factors}", hint)
        for factor, offset in scales:
            return Scale(factor * have.factor / want.factor, offset / want.factor)
    reason = (
        _explain(have.product, want.product)
        if have and want
        else f"unknown units {(target if have else source)[:80]!r}"
    )
    hint = "spell both units as Pint or UDUNITS does (degC, kPa, m s-1), or give an expression that converts the value"
    raise NotExpressibleError(reason, hint)


def _explain(source: str, target: str) -> str:
    have, want = _find_dimension(source), _find_dimension(target)
    if have and want:
        return f"{source!r} ({have}) cannot become {target!r} ({want})"
    unknown = target if have else source
    hint = "" if _MEANINGFUL_CASE.fullmatch(unknown) else suggest_spelling(unknown, _list_names(have or want))
    return f"unknown units {unknown!r}{f'; {hint}' * bool(hint)}"


@lru_cache(maxsize=16)
def _list_names(dimension: str) -> list[str]:
    names = (*find_registry(), *COMMON_NAMES, "km/h")
    return [name for name in names if _find_dimension(name) == dimension] if dimension else []


def _find_dimension(unit: str) -> str:
    try:
        powers = find_registry().parse_units(unit).dimensionality.items()
    except Exception:  # as in `_ask_pint`
        return ""
    return " ".join(name.strip("[]") + f"^{power}" * (power != 1) for name, power in powers) or "a number"


def _measure(source: str, target: str) -> Scale | None:
    have, want = map(read_kept_measures().get, (source, target))
    if have is None or want is None:
        return _ask_pint(source, target)
    return Scale(have.size / want.size, (have.zero - want.zero) / want.size) if have.roots == want.roots else None


def _ask_pint(source: str, target: str) -> Scale | None:
    """Ask Pint for the conversion between two products; None if there is none."""
    registry = find_registry()
    try:
        have, want = registry.parse_units(source), registry.parse_units(target)
        # Pint takes radians, counts and bits for plain numbers, so that 1 Hz would be 9.55 rpm.
        if registry.get_root_units(have)[1] != registry.get_root_units(want)[1]:
            return None
        zero, one = (Fraction(registry.Quantity(Fraction(x), have).to(want).magnitude) for x in (0, 1))
    except Exception:  # its parser and its logarithmic units raise errors of many built-in classes
        return None
    return Scale(one - zero, zero)
