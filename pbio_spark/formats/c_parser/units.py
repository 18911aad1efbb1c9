"""The unit of a member, from its comment: `// unit: kPa`, or `@unit kPa`; or from its type, if that is a duration.

The texts in brackets are collected too. They may be units, but never become that of a field.
"""

from __future__ import annotations

import re
from fractions import Fraction

_UNIT = re.compile(
    r"(?:[/*<!,;.(\[\n]\s*units?\s*[:=]|[@\\]units?\s)[ \t]*"
    r"((?:\([^()\n]*\)|[^\n,;()\]])+?)\.?\s*(?:\*+/|[\n,;)\]]|\.\s|$)",
    re.IGNORECASE,
)
"""`unit:` at the start of a comment or of a clause, or `@unit`; and the rest of the clause."""
_AFTER = re.compile(rb"[^;{}/\n]*;[ \t]*(/[/*][^\n]*)")
"""The rest of a declaration, and the comment that follows it on its line."""
_ALL_AFTER = re.compile(
    rb"[^;{}/\n]*((?:/\*(?:(?!\*/).)*\*/\s*)*;(?:(?:[ \t]*|\s*(?=/[/*][/*!]?<))(?:/\*.*?\*/|//[^\n]*))*)", re.DOTALL
)
"""The same with all lines of all its comments, also before the semicolon, and Doxygen's in the next lines."""
_ALL_BEFORE = re.compile(
    rb"(?:^|\n)((?:[ \t]*(?:/\*(?![*!]<)(?:(?!\*/).)*\*/(?:[ \t]*\n)?|//(?![/!]?<)[^\n]*\n))+)[ \t]*\Z", re.DOTALL
)
_COMMENT_LINE = re.compile(rb"\s*(//(?![/!]?<)|/\*(?![*!]<)|\*)((?!\*/).)*(\*/\s*)?")
"""A line that is only a comment, or a part of one, and not one of Doxygen's for the member before."""
_BRACKETS = re.compile(r"(\w?)\[([^\[\]\n]{1,40})\]")
"""The letter before a pair of brackets, and the text in them."""
_REACH = 4096
_SECONDS = {
    "d": Fraction(86400),
    "h": Fraction(3600),
    "min": Fraction(60),
    "s": Fraction(1),
    **{name: Fraction(1, 1000**power) for power, name in enumerate(("ms", "us", "ns", "ps"), 1)},
}


def unit_at(text: bytes, start: int, end: int) -> str | None:
    r"""The unit of the declaration between two offsets, in the comment after it or in the lines above it.

    >>> text = b"// unit: m\nint a; int b; /* unit: s */\nint c;"
    >>> [unit_at(text, at, at + 5) for at in (11, 18, 39)]
    ['m', 's', None]
    """
    after = _AFTER.match(text, end)
    return _find_unit(after[1] if after else b"", _find_comment_above(text, start))


def brackets_at(text: bytes, start: int, end: int) -> list[str]:
    r"""List the texts in brackets in the comments of a declaration. Those that may be the index of a name come last.

    >>> brackets_at(b"// of cell[i]\nint a; ///< [ 0.1 V ]", 14, 19)
    ['0.1 V', 'i']
    """
    after = _ALL_AFTER.match(text, end)
    comments = after[1] if after else b"", _find_comment_above(text, start)
    found = [match for comment in comments for match in _BRACKETS.finditer(_decode(comment))]
    return [match[2].strip() for match in sorted(found, key=lambda match: bool(match[1]))]


def _find_comment_above(text: bytes, start: int) -> bytes:
    *lines, before = text[max(start - _REACH, 0) : start].split(b"\n")
    above = b""
    while lines and not before.strip() and _COMMENT_LINE.fullmatch(lines[-1]):
        above = lines.pop() + b"\n" + above
    return above


def any_unit_at(text: bytes, start: int, end: int) -> str | None:
    """The same in any of its comments, with a decimal comma as a point."""
    before = text[max(start - _REACH, 0) : start]
    matches = _ALL_AFTER.match(text, end), _ALL_BEFORE.search(before) if b"nit" in before.lower() else None
    return _find_unit(*(re.sub(rb"(?<=\d),(?=\d)", b".", match[1]) for match in matches if match))


def period_to_unit(ratio: str) -> str:
    """Return the unit of a duration whose tick is a `std::ratio` of seconds.

    >>> [period_to_unit(f"std::ratio<{terms}>") for terms in ("1, 1000", "60", "1, 10000000", "1, 32768")]
    ['ms', 'min', '100 ns', '3.0517578125e-05 s']
    """
    seconds = Fraction(*map(int, re.findall(r"\d+", ratio.partition("<")[2])))
    for name, length in _SECONDS.items():
        if (multiple := seconds / length).denominator == 1:
            return name if multiple == 1 else f"{multiple} {name}"
    return f"{float(seconds)!r} s"  # A unit with a fraction as its factor could not be converted.


def _find_unit(*comments: bytes) -> str | None:
    for comment in comments:
        if found := _UNIT.search(_decode(comment)):
            return found[1].strip() or None
    return None


def _decode(comment: bytes) -> str:
    try:
        return comment.decode()
    except UnicodeDecodeError:
        return comment.decode("latin-1")
