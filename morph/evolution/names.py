"""What the names of two fields have in common, word by word.

>>> [compare_names("temp_c", name) for name in ("TempK", "temperature", "air_temperature", "tempo_max_x", "rpm")]
[3, 2, 1, 0, 0]
>>> compare_names("alt", "altitude_msl_m"), compare_names("rh", "humidity")
(1, 1)
>>> compare_names("is_armed", "armed", find_prefixes(["is_armed", "is_landed"], ["armed", "landed"]))
2
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Collection
from functools import lru_cache

from ecode.support.suggest import misspelled

Words = tuple[str, ...]

SAME, ABBREVIATED, NEAR = 3, 2, 1

LONGEST_GUESSED = 100
"""How many characters of a name are compared."""

_WORD = re.compile(r"[A-Z]+(?![a-z])|[A-Z]?[^\W\dA-Z_]+|\d+")
_UNIT = re.compile(
    r"[num]?s(ec)?|[mck]?m|ft|mi|kmh|kph|mph|mps|kt|deg|rad|[cfk]|[mk]?g|lbs?|[hk]?pa|m[av]|v|m?ah|k?wh|[km]?hz|k?w|[kmg]b|bytes|pct|percent"
    r"|cents|seconds|minutes|hours|meters?|degrees|radians|pounds|feet|miles|celsius|kelvin|fahrenheit"
    r"|usd|eur|gbp|jpy|cny|chf|inr"
)


@lru_cache(1 << 12)
def split_name(name: str) -> tuple[Words, str]:
    """Its words, and the unit at its end."""
    words, unit = [word.casefold() for word in _WORD.findall(name[:LONGEST_GUESSED])], ""
    while len(words) > 1 and _UNIT.fullmatch(words[-1]):
        unit = words.pop() + unit
    return tuple(words), unit


def find_prefixes(removed: Collection[str], added: Collection[str]) -> set[Words]:
    """The first words that several names have lost or gained together."""
    old, new = ({split_name(name)[0] for name in names} for names in (removed, added))
    cuts = (
        (words, n, others) for own, others in ((old, new), (new, old)) for words in own for n in range(1, len(words))
    )
    counts = Counter(words[:n] for words, n, others in cuts if words[n:] in others)
    return {prefix for prefix, count in counts.items() if count > 1}


def name_to_letters(name: str) -> str:
    """What `max_load` and `maxLoad` have in common."""
    return "".join(filter(str.isalnum, name.casefold()))


def compare_names(first: str, second: str, prefixes: Collection[Words] = ()) -> int:
    """SAME but for case, order and units; ABBREVIATED in some words, or by one of `prefixes`; NEAR; or 0."""
    short, long = sorted((split_name(first)[0], split_name(second)[0]), key=len)
    if (
        "".join(short) == "".join(long)
        or sorted(short) == sorted(long)
        or name_to_letters(first) == name_to_letters(second)
    ):
        return SAME if short else 0
    more = len(long) - len(short)
    if (not more or long[:more] in prefixes) and all(map(_abbreviates, short, long[more:])):
        return ABBREVIATED
    return NEAR if short and (_is_near(short, long) or _are_initials(short, long) or _are_initials(long, short)) else 0


def _is_near(short: Words, long: Words) -> bool:
    """With one more word, another spelling, or another word among three or more, but not the last."""
    if len(short) == len(long):
        others = [pair for pair in zip(short, long, strict=True) if not _respells(*pair)]
        is_replaced = len(others) == 1 and len(short) > 2 and short[-1] == long[-1]
        return not others or (is_replaced and all(len(word) > 2 and word.isalpha() for word in others[0]))
    rests = (long[:place] + long[place + 1 :] for place in range(len(long)) if len(long) == len(short) + 1)
    return any(all(map(_abbreviates, short, rest)) or sorted(short) == sorted(rest) for rest in rests)


def _are_initials(letters: Words, words: Words) -> bool:
    """Of some whole words, of which the first may be left out."""
    if len(letters) > 1 or not re.fullmatch("[b-df-hj-np-tv-z]{2,4}", letters[0]) or min(map(len, words)) < 4:
        return False
    return "".join(word[0] for word in words) in (letters[0], letters[0][1:])


@lru_cache(1 << 16)
def _respells(first: str, second: str) -> bool:
    return first == second or (min(len(first), len(second)) > 3 and misspelled(first, [second]))


def _abbreviates(first: str, second: str) -> bool:
    short, long = sorted((first, second), key=len)
    letters = iter(long)
    is_shortened = len(short) > 2 and short.isalpha() and short[0] == long[0] and all(x in letters for x in short)
    return short == long or is_shortened
