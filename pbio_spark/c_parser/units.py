"""The unit of a member, from its comment: `// unit: kPa`, or `@unit kPa`."""

from __future__ import annotations

import re

_UNIT = re.compile(
    r"(?:[/*<!,;.(\[\n]\s*units?\s*[:=]|[@\\]units?\s)[ \t]*"
    r"((?:\([^()\n]*\)|[^\n,;()\]])+?)\.?\s*(?:\*+/|[\n,;)\]]|\.\s|$)",
    re.IGNORECASE,
)
"""`unit:` at the start of a comment or of a clause, or `@unit`; and the rest of the clause."""
_AFTER = re.compile(rb"[^;{}/\n]*;[ \t]*(/[/*][^\n]*)")
"""The rest of a declaration, and the comment that follows it on its line."""
_COMMENT_LINE = re.compile(rb"\s*(//(?![/!]?<)|/\*(?![*!]<)|\*)((?!\*/).)*(\*/\s*)?")
"""A line that is only a comment, or a part of one, and not one of Doxygen's for the member before."""
_REACH = 4096


def unit_at(text: bytes, start: int, end: int) -> str | None:
    r"""The unit of the declaration between two offsets, in the comment after it or in the lines above it.

    >>> text = b"// unit: m\nint a; int b; /* unit: s */\nint c;"
    >>> [unit_at(text, at, at + 5) for at in (11, 18, 39)]
    ['m', 's', None]
    """
    *lines, before = text[max(start - _REACH, 0) : start].split(b"\n")
    above = b""
    while lines and not before.strip() and _COMMENT_LINE.fullmatch(lines[-1]):
        above = lines.pop() + b"\n" + above
    after = _AFTER.match(text, end)
    for comment in (after[1] if after else b"", above):
        try:
            words = comment.decode()
        except UnicodeDecodeError:
            words = comment.decode("latin-1")
        if found := _UNIT.search(words):
            return found[1].strip() or None
    return None
