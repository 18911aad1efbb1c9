"""What the names of two fields have in common, word by word.

>>> [compare_names("temp_c", name) for name in ("TempK", "temperature", "air_temperature", "tempo_max_x", "rpm")]
[3, 2, 1, 0, 0]
"""

from __future__ import annotations

import re
from functools import lru_cache

from ecode.suggest import misspelled

SAME, ABBREVIATED, NEAR = 3, 2, 1

LONGEST_GUESSED = 100
"""How many characters of a name are compared."""

_WORD = re.compile(r"[A-Z]+(?![a-z])|[A-Z]?[^\W\dA-Z_]+|\d+")
_UNIT = re.compile(
    r"[num]?s(ec)?|[mck]?m|ft|mi|kmh|kph|mph|mps|kt|deg|rad|[cfk]|[mk]?g|lbs?|[hk]?pa|m[av]|v|k?w|[kmg]b|bytes|pct|percent"
    r"|cents|seconds|minutes|hours|meters|feet|miles|celsius|kelvin|fahrenheit"
)


@lru_cache(1 << 12)
def split_name(name: str) -> tuple[tuple[str, ...], str]:
    """Its words, and the unit at its end."""
    words, unit = [word.casefold() for word in _WORD.findall(name[:LONGEST_GUESSED])], ""
    while len(words) > 1 and _UNIT.fullmatch(words[-1]):
        unit = words.pop() + unit
    return tuple(words), unit


def compare_names(first: str, second: str) -> int:
    """SAME but for case and units; ABBREVIATED in some words; NEAR with one more word or another spelling; or 0."""
    short, long = sorted((split_name(first)[0], split_name(second)[0]), key=len)
    if "".join(short) == "".join(long) or sorted(short) == sorted(long):
        return SAME if short else 0
    if len(short) == len(long):
        return ABBREVIATED if all(map(_abbreviates, short, long)) else NEAR * all(map(_respells, short, long))
    others = (long[:place] + long[place + 1 :] for place in range(len(long)))
    return NEAR * (len(long) == len(short) + 1 > 1 and any(all(map(_abbreviates, short, rest)) for rest in others))


@lru_cache(1 << 16)
def _respells(first: str, second: str) -> bool:
    return first == second or (min(len(first), len(second)) > 3 and misspelled(first, [second]))


def _abbreviates(first: str, second: str) -> bool:
    short, long = sorted((first, second), key=len)
    letters = iter(long)
    is_shortened = len(short) > 2 and short.isalpha() and short[0] == long[0] and all(x in letters for x in short)
    return short == long or is_shortened
