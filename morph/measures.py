"""Pint's answers for common units, which spare a process the second that Pint takes to load.

Factors enter format IDs, so Pint is their only source: `make docs` writes `measures.json` from it, and a test compares
the two.

>>> speed = read_kept_measures()["km/h"]
>>> speed.size, speed.roots
(Fraction(5, 18), {'meter': 1.0, 'second': -1.0})
"""

import json
import pkgutil
from collections.abc import Mapping
from fractions import Fraction
from functools import cache
from typing import NamedTuple


class Measure(NamedTuple):
    """A number `x` of a unit is `size * x + zero` of its root units. `roots` and `dimensions` give powers by name."""

    size: Fraction
    zero: Fraction
    roots: dict[str, float]
    dimensions: dict[str, float]


@cache
def read_kept_measures() -> Mapping[str, Measure]:
    """Return the measures of common units, by their spellings."""
    kept = json.loads(pkgutil.get_data("morph", "measures.json") or b"")  # which also reads a zip file
    return {unit: Measure(Fraction(size), Fraction(zero), *powers) for unit, (size, zero, *powers) in kept.items()}
