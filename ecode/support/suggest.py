"""Near misses: the known word that is closest to an unknown one."""

from __future__ import annotations

import difflib
import re
from collections.abc import Iterable, Mapping

from ecode.support.remedies import NearWord

_LISTED, _NEAREST = 8, 4
"""How many names a hint lists in full, and how many it picks from more."""

_ABBREVIATION = 3
"""The most letters of a word in which another letter gives another meaning."""


def did_you_mean(word: str, known: Iterable[str], written: Mapping[str, str] | None = None) -> str:
    """A hint such as `did you mean 'formatName'?`, or an empty string when no word is close.

    `written` maps known words to their preferred spelling. A word that names another quantity is not suggested.

    >>> did_you_mean("formatname", ["formatName", "formatId"])
    "did you mean 'formatName'?"
    >>> did_you_mean("int128", ["int8"]), did_you_mean("length_km", ["length_m"])
    ('', '')
    """
    by_folded = {candidate.casefold(): candidate for candidate in known}
    near = difflib.get_close_matches(word.casefold(), by_folded, n=1, cutoff=0.6)
    if not near:
        return ""
    found = by_folded[near[0]]
    if _is_other_quantity(word, found):
        return ""
    return NearWord(f"did you mean {found if written is None else written[found]!r}?")


def _is_other_quantity(name: str, other: str) -> bool:
    """Whether two similar names differ in a number, or in an abbreviation such as `km`, `rx` or `max`."""
    numbers, other_numbers = ("".join(re.findall(r"\d", text)) for text in (name, other))
    if numbers and other_numbers and numbers != other_numbers:
        return True
    words, other_words = (_words(text.rpartition(".")[2]) for text in (name, other))
    if len(words) != len(other_words) or sum(map(str.isalpha, words)) < 2:
        return False
    pairs = zip(words, other_words, strict=True)
    return any(max(len(a), len(b)) <= _ABBREVIATION and sorted(a) != sorted(b) for a, b in pairs)


def suggest_spelling(word: str, known: Iterable[str]) -> str:
    """`did_you_mean` for units and machines, in whose names every letter counts.

    Only case, punctuation and two swapped letters are corrected. If several names fit, the hint lists them.

    >>> [suggest_spelling(word, ["m", "km", "min", "mph", "mW", "MW"]) for word in ("Km", "mni", "kmh", "mw")]
    ["did you mean 'km'?", "did you mean 'min'?", '', "choose between 'MW' and 'mW'"]
    """
    letters = _to_letters(word[:80])
    spellings = {letters}
    for at in range(1, len(letters) - 1):  # the first letter may be a prefix, so it stays
        spellings.add(letters[:at] + letters[at + 1] + letters[at] + letters[at + 2 :])
    fitting = sorted({repr(name) for name in known if _to_letters(name) in spellings})
    if len(fitting) > 1:
        return f"choose between {' and '.join(fitting)}"
    return f"did you mean {fitting[0]}?" if fitting else ""


def _to_letters(name: str) -> str:
    return re.sub(r"[-_/ ]", "", name).casefold()


def suggest_names(word: str, known: Iterable[str], all_in: str = "") -> str:
    """The hint for an unknown option or keyword: the one that is meant, or else a few that there are.

    Args:
        all_in: what lists all of them.

    >>> suggest_names("pace", ["path", "mode"]), suggest_names("moed", ["path", "mode"])
    ('there are path, mode', "did you mean 'mode'?")
    >>> suggest_names("glob", "mode lob_size pathGlobFilter globalLimit columns a b c d".split(), "the manual")
    'the nearest are globalLimit, pathGlobFilter, lob_size, b; the manual lists all'
    """
    names, folded = list(known), word[:80].casefold()
    if meant := did_you_mean(word, names):
        return meant
    if len(names) <= _LISTED:
        return f"there are {', '.join(names) or 'none'}"

    def nearness(name: str) -> tuple[bool, float]:
        return folded in name.casefold(), difflib.SequenceMatcher(None, folded, name.casefold()).ratio()

    nearest = sorted(names, key=nearness, reverse=True)[:_NEAREST]
    return f"the nearest are {', '.join(nearest)}" + (f"; {all_in} lists all" if all_in else "")


def no_attribute(module: str, name: str, known: Iterable[str]) -> AttributeError:
    """The error of a name that a module does not have, with the one that may be meant.

    >>> no_attribute("pbio_spark", "read_arow", ["read", "read_arrow"])
    AttributeError("module 'pbio_spark' has no attribute 'read_arow'; did you mean 'read_arrow'?")
    """
    # Others ask for names such as __wrapped__ to see whether they are there.
    hint = "" if name.startswith("_") else did_you_mean(name, known)
    return AttributeError(f"module {module!r} has no attribute {name!r}{'; ' if hint else ''}{hint}")


def misspelled(name: str, known: Iterable[str]) -> bool:
    """Whether a name looks like a typing mistake of a known one: a stricter test than that of `did_you_mean`.

    Names with other digits, or with another word, are other names.

    >>> known = ["temp", "y", "load1", "rx_bytes", "speedMax"]
    >>> [misspelled(name, known) for name in ("tmep", "yy", "lod1", "rx_byts", "rxbytes", "speed_max")]
    [True, True, True, True, True, True]
    >>> [misspelled(name, known) for name in ("temperature", "z", "load5", "tx_bytes", "speedMin", "speedMaxAt")]
    [False, False, False, False, False, False]
    """
    own = _words(name)
    for words in map(_words, known):
        one, other = ("".join(word for word in a if word not in b) for a, b in ((own, words), (words, own)))
        is_near = set(one) == set(other) or difflib.SequenceMatcher(None, one, other).ratio() >= 0.75
        if is_near and not re.search(r"\d", one + other):
            return True
    return False


def _words(name: str) -> list[str]:
    return re.findall(r"\d+|[^\W\d_]+", re.sub(r"(?<=[a-z])(?=[A-Z])", "_", name).casefold())
