"""The linear function that converts one unit to another, exactly, by Pint.

>>> units_to_scale("degC", "degF")
Scale(factor=Fraction(9, 5), offset=Fraction(32, 1))
"""

from __future__ import annotations

import re
from fractions import Fraction
from functools import cache, lru_cache
from typing import Any, NamedTuple

from morph.shortform.expressions import NotExpressibleError

_TERM = r"(?:[A-Za-z_°µμΩÅ%‰][A-Za-z0-9_]*(?:(?:\^|\*\*)-?[1-9]|⁻?[¹²³])?|1)"
_UNIT = re.compile(rf"\(?{_TERM}(?:\)? *[ */·] *\(?{_TERM}){{0,8}}\)?")
"""Products and quotients of small powers. Pint evaluates any arithmetic, and a unit may come from a file."""

_DEGREES = {"C": "degC", "F": "degF"}
"""To Pint these letters are coulomb and farad."""


class Scale(NamedTuple):
    """`factor * x + offset`."""

    factor: Fraction = Fraction(1)
    offset: Fraction = Fraction(0)


SAME = Scale()


@lru_cache(maxsize=256)
def units_to_scale(source: str, target: str) -> Scale:
    """What makes a number in `target` of one in `source`. Raises NotExpressibleError."""
    for units in ((source, target), (_DEGREES.get(source, source), _DEGREES.get(target, target))):
        if all(len(unit) <= 80 and _UNIT.fullmatch(unit) for unit in units) and (scale := _measure(*units)):
            return scale
    hint = "spell both units as Pint does (degC, kPa, m/s), or give an expression that converts the value"
    raise NotExpressibleError(f"the unit {source[:80]!r} does not convert to {target[:80]!r}", hint)


def _measure(source: str, target: str) -> Scale | None:
    registry = _load_registry()
    try:
        # Pint takes radians, counts and bits for plain numbers, so that 1 Hz would be 9.55 rpm.
        if registry.get_root_units(source)[1] != registry.get_root_units(target)[1]:
            return None
        zero, one = (Fraction(registry.Quantity(Fraction(x), source).to(target).magnitude) for x in (0, 1))
    except Exception:  # its parser and its logarithmic units raise errors of many built-in classes
        return None
    return Scale(one - zero, zero)


@cache
def _load_registry() -> Any:
    import pint

    return pint.UnitRegistry(non_int_type=Fraction)
