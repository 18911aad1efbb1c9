"""Reads the spelling of a unit, as Pint or UDUNITS has it.

Two spellings are one unit if they have the same factor, and the same named units in the same powers. An equal size is
not enough: `Gy` and `Sv` measure different things, and so do `kg/kg` and `mol/mol`.

>>> are_synonyms("m/s", "m s-1"), are_synonyms("degC", "degree_Celsius"), are_synonyms("Gy", "Sv")
(True, True, False)
"""

from __future__ import annotations

import re
from collections.abc import Hashable
from fractions import Fraction
from functools import lru_cache, partial
from pathlib import Path
from typing import Any, NamedTuple

from morph.measures import Measure, read_kept_measures

_NAME = r"[A-Za-z_°µμ\u03a9\u2126\u00c5\u212b%‰][A-Za-z0-9_\u03a9\u2126]*+"
_TERM = rf"(?:{_NAME}(?:(?:(?:\^|\*\*)-?|-)[1-9]|⁻?[¹²³⁴])?|1)"
_FACTOR = r"(?:[1-9][0-9]*+(?:\.[0-9]*+)?|0?\.0*+[1-9][0-9]*+)(?:[eE][-+]?[0-9]{1,2})?"
_UNIT = re.compile(rf"(?:({_FACTOR})(?: *\* *| +|$))??(\(?{_TERM}(?:\)?(?: *+[*/·.] *+| ++)\(?{_TERM}){{0,8}}\)?)?")
"""A number, and products and quotients of small powers. Pint would evaluate any arithmetic that a file has."""

_DIRECTION = r"\bdegrees?_?(north|east|true|N|E|T)\b"
_UDUNITS = {
    r"\.": "*",
    r"(?<=[^\W\d_])(-?[1-9])\b": r"**\1",
    r"\b(?:deg(?:ree)?s?[_ ]?(?:C|[Cc]elsius)|Celsius)\b": "degC",
    r"\b(?:deg(?:ree)?s?[_ ]?(?:F|[Ff]ahrenheit)|Fahrenheit)\b": "degF",
    r"\b(?:deg(?:ree)?s?[_ ]?(?:K|[Kk]elvin)|Kelvin)\b": "kelvin",
    rf"{_DIRECTION}|\b(?:arc|angular)_degrees?\b": "degree",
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

_METRIC = ("m", "s", "g", "L", "Pa", "bar", "N", "J", "W", "Wh", "V", "A", "Hz", "K", "B", "mol")
COMMON_NAMES = frozenset(
    (
        *(prefix + name for prefix in ("n", "u", "m", "c", "", "h", "k", "M", "G") for name in _METRIC),
        *("degC", "degF", "min", "h", "d", "ft", "mi", "knot", "mph", "lb", "psi", "rad", "deg", "rpm", "percent"),
        *("ppm", "bit", "KiB", "MiB", "GiB", "EUR", "USD", "cent", "cents"),
    )
)
"""No two of these are one unit. They are told apart without Pint, which takes a second to load."""

_DEFINITIONS = (
    "ppb = 1e-9",
    "fathom = survey_fathom",
    "rod = survey_rod = rd = pole = perch",
    "chain = survey_chain",
    "furlong = survey_furlong = fur",
    "cables_length = survey_cables_length",
    "league = survey_league",
    "acre = survey_acre",
    "acre_foot = survey_acre_foot = _ = acre_feet",
    "centihour = hour / 100 = ch",
    "@alias survey_link = link = li",
    "@alias square_survey_mile = section",
    "@alias number_meter = Nm",
    "@alias ampere = amps",
    "mcd = millicandela",
    "@alias nautical_mile = nmile",
    "printers_point = 3.514598e-4 * meter",
    "printers_pica = 12 * printers_point",
    *(f"{symbol} = [{symbol}]" for symbol in ("ppt", "ph", "nt", "ua")),
)
"""What Pint lacks, what it reads otherwise than UDUNITS, and what it has defined otherwise since 0.26.2.

A unit must keep its size. Its factor is part of a stored step, and so of the ID of the format that carries the step.
`morph.stored_steps.misread_units` has the three that were corrected. The symbols with a dimension of
their own convert to no other unit: people mean several things by them, and Pint none of these (`ppt` is a picopint).
"""

_SPELLINGS_OF_A_REGISTRY = 10_000
"""Pint never forgets a unit that it has parsed, and the peers of a gateway may send any number of them."""


class Spelling(NamedTuple):
    """A unit in two parts: `0.1 m s-1` has the factor 1/10, and the product `m s-1`."""

    factor: Fraction
    product: str


@lru_cache(maxsize=1 << 10)
def unit_to_spelling(unit: str) -> Spelling | None:
    """The parts of a unit; None if the text must not be given to Pint."""
    text = PREFIXED_TEMPERATURE.sub(lambda prefix: f"{_PREFIXES[prefix[1]]} ", unit.strip())
    parts = _UNIT.fullmatch(text) if len(text) <= 80 else None
    return None if parts is None else Spelling(Fraction(parts[1] or 1), parts[2] or "")


def list_readings(*products: str) -> set[tuple[str, ...]]:
    """The ways in which people read some products. Each way reads all of them by the same habits."""
    readings = {products}
    for pattern, replacement in _READINGS.items():
        readings |= {tuple(re.sub(pattern, replacement, product) for product in reading) for reading in readings}
    return readings


@lru_cache(maxsize=1 << 12)
def are_synonyms(first: str, second: str) -> bool:
    """Whether two different texts spell one unit. A text that Pint cannot read has no synonym."""
    one, other = unit_to_spelling(first), unit_to_spelling(second)
    if one is None or other is None or one.factor != other.factor:
        return False
    names, other_names = _find_names(one.product), _find_names(other.product)
    if len(names) != len(other_names) or (names != other_names and names | other_names <= COMMON_NAMES):
        return False
    kept = read_kept_measures()
    if one.product in kept and other.product in kept and kept[one.product] != kept[other.product]:
        return False
    identity = _identify(one.product)
    return identity is not None and identity == _identify(other.product)


def _find_names(product: str) -> set[str]:
    """The names in a product, without their powers."""
    for pattern, replacement in _UDUNITS.items():
        product = re.sub(pattern, replacement, product)
    return set(re.findall(_NAME, product)) - {"per"}


def _identify(product: str) -> Hashable | None:
    """A value that is equal for the spellings of one product; None if Pint does not know it."""
    registry = find_registry()
    meanings = set()
    for (reading,) in list_readings(product):
        try:
            # The names count beside the powers, since Pint cancels those of `kg/kg`.
            names = frozenset(str(registry.parse_units(name)) for name in _find_names(reading))
            powers = frozenset(registry.Quantity(1, registry.parse_units(reading)).unit_items())
        except Exception:  # its parser raises errors of many built-in classes
            return None
        meanings.add((names, powers))
    directions = tuple(direction[0].upper() for direction in re.findall(_DIRECTION, product))
    return frozenset(meanings), directions


def measure_by_pint(product: str) -> Measure:
    """Ask Pint for the measure of a product. Raises errors of many built-in classes, as for an unknown unit."""
    registry = find_registry()
    zero, one = (registry.Quantity(Fraction(x), registry.parse_units(product)).to_root_units() for x in (0, 1))
    roots = {name: float(power) for name, power in one.unit_items()}
    dimensions = {name: float(power) for name, power in one.dimensionality.items()}
    return Measure(Fraction(one.magnitude - zero.magnitude), Fraction(zero.magnitude), roots, dimensions)


def find_registry() -> Any:
    """Pint's registry of units, which is loaded at the first call."""
    return _load_registry(unit_to_spelling.cache_info().misses // _SPELLINGS_OF_A_REGISTRY)


@lru_cache(maxsize=1)
def _load_registry(_generation: int) -> Any:
    import pint

    spellings = [partial(re.sub, *spelling) for spelling in _UDUNITS.items()]
    registry: Any = pint.UnitRegistry(None, non_int_type=Fraction, preprocessors=spellings, on_redefinition="ignore")
    # A registry that loads its definitions itself caches their sizes at once, and would not see the later ones.
    registry.load_definitions(Path(pint.__file__).with_name("default_en.txt"))
    registry.load_definitions(list(_DEFINITIONS))
    return registry
