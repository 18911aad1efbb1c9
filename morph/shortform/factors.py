"""The linear function that converts one unit to another, exactly, by Pint. It also reads the spellings of UDUNITS.

>>> units_to_scale("degC", "degF")
Scale(factor=Fraction(9, 5), offset=Fraction(32, 1))
>>> units_to_scale("0.1 m s-1", "km/h").factor
Fraction(9, 25)
"""

from __future__ import annotations

import re
from fractions import Fraction
from functools import lru_cache, partial
from typing import Any, NamedTuple

from ecode.suggest import did_you_mean
from morph.shortform.expressions import NotExpressibleError

_TERM = r"(?:[A-Za-z_°µμ\u03a9\u2126\u00c5\u212b%‰][A-Za-z0-9_\u03a9\u2126]*+(?:(?:(?:\^|\*\*)-?|-)[1-9]|⁻?[¹²³⁴])?|1)"
_FACTOR = r"(?:[1-9][0-9]*+(?:\.[0-9]*+)?|0?\.0*+[1-9][0-9]*+)(?:[eE][-+]?[0-9]{1,2})?"
_UNIT = re.compile(rf"(?:({_FACTOR})(?: *\* *| +|$))??(\(?{_TERM}(?:\)?(?: *+[*/·.] *+| ++)\(?{_TERM}){{0,8}}\)?)?")
"""A number, and products and quotients of small powers. Pint would evaluate any arithmetic that a file has."""

_UDUNITS = {
    r"\.": "*",
    r"(?<=[^\W\d_])(-?[1-9])\b": r"**\1",
    r"\b(?:deg(?:ree)?s?[_ ]?(?:C|[Cc]elsius)|Celsius)\b": "degC",
    r"\b(?:deg(?:ree)?s?[_ ]?(?:F|[Ff]ahrenheit)|Fahrenheit)\b": "degF",
    r"\b(?:deg(?:ree)?s?[_ ]?(?:K|[Kk]elvin)|Kelvin)\b": "kelvin",
    r"\b(?:degrees?_?(?:north|east|true|N|E|T)|(?:arc|angular)_degrees?)\b": "degree",
}
"""What Pint lacks, and how it spells that."""

_READINGS = {
    r"^([CF])$": r"deg\1",
    r"(?<![A-Za-z_])([kM]?)(?:bbl|barrel)": r"\1oil_barrel",
    r"\bmb\b": "mbar",
    r"/([^/()]+)(?=/|$)": r"/(\1)",
}
"""What people may mean where Pint reads coulomb and farad, 31.5 gallons, millibarn, and `a/b c` as `a c/b`."""

_PREFIXES = {"d": "0.1", "deci": "0.1", "c": "0.01", "centi": "0.01", "m": "1e-3", "milli": "1e-3"}
_PREFIXES |= dict.fromkeys(("u", "µ", "μ", "micro"), "1e-6") | dict.fromkeys(("k", "kilo"), "1e3")
PREFIXED_TEMPERATURE = re.compile(
    rf"^({'|'.join(_PREFIXES)})(?=(?:(?:°|deg(?:ree)?s?_?)[CFK]|(?:deg(?:ree)?s?_?)?(?:[Cc]elsius|[Ff]ahrenheit))$)"
)
"""Pint takes no prefix on a unit with an offset."""
_PAIRS_OF_A_REGISTRY = 10_000
"""Pint never forgets a unit that it has parsed, and the peers of a gateway may send any number of them."""


class Scale(NamedTuple):
    """`factor * x + offset`."""

    factor: Fraction = Fraction(1)
    offset: Fraction = Fraction(0)

    def invert(self) -> Scale:
        return Scale(1 / self.factor, -self.offset / self.factor)


SAME = Scale()


@lru_cache(maxsize=256)
def units_to_scale(source: str, target: str) -> Scale:
    """What makes a number in `target` of one in `source`, however they are read. Raises NotExpressibleError."""
    spelled = (
        PREFIXED_TEMPERATURE.sub(lambda prefix: f"{_PREFIXES[prefix[1]]} ", unit.strip()) for unit in (source, target)
    )
    have, want = (_UNIT.fullmatch(unit) if len(unit) <= 80 else None for unit in spelled)
    if have and want:
        readings = {(have[2] or "", want[2] or "")}
        for reread in (partial(re.sub, *reading) for reading in _READINGS.items()):
            readings |= {(reread(first), reread(second)) for first, second in readings}
        scales = {scale for units in readings if (scale := _measure(*units))}
        if len(scales) > 1:
            factors = " or ".join(f"{float(scale.factor):.6g}" for scale in sorted(scales))
            hint = "say which is meant, as in kg/(m²·s), kg m-2 s-1 or oil_barrel; or give an expression"
            raise NotExpressibleError(f"the spelling is ambiguous, and the factor may be {factors}", hint)
        for factor, offset in scales:
            before, after = Fraction(have[1] or 1), Fraction(want[1] or 1)
            return Scale(factor * before / after, offset / after)
    reason = (
        _explain(have[2] or "", want[2] or "")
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
    hint = did_you_mean(unknown, _list_names(have or want))
    return f"unknown units {unknown!r}{f'; {hint}' * bool(hint)}"


@lru_cache(maxsize=16)
def _list_names(dimension: str) -> list[str]:
    return [name for name in _find_registry() if _find_dimension(name) == dimension] if dimension else []


def _find_dimension(unit: str) -> str:
    try:
        powers = _find_registry().parse_units(unit).dimensionality.items()
    except Exception:  # as in `_measure`
        return ""
    return " ".join(name.strip("[]") + f"^{power}" * (power != 1) for name, power in powers) or "a number"


def _measure(source: str, target: str) -> Scale | None:
    registry = _find_registry()
    try:
        have, want = registry.parse_units(source), registry.parse_units(target)
        # Pint takes radians, counts and bits for plain numbers, so that 1 Hz would be 9.55 rpm.
        if registry.get_root_units(have)[1] != registry.get_root_units(want)[1]:
            return None
        zero, one = (Fraction(registry.Quantity(Fraction(x), have).to(want).magnitude) for x in (0, 1))
    except Exception:  # its parser and its logarithmic units raise errors of many built-in classes
        return None
    return Scale(one - zero, zero)


def _find_registry() -> Any:
    return _load_registry(units_to_scale.cache_info().misses // _PAIRS_OF_A_REGISTRY)


@lru_cache(maxsize=1)
def _load_registry(_generation: int) -> Any:
    import pint

    spellings = [partial(re.sub, *spelling) for spelling in _UDUNITS.items()]
    registry: Any = pint.UnitRegistry(non_int_type=Fraction, preprocessors=spellings)
    registry.define("ppb = 1e-9")
    return registry
