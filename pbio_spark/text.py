"""Text for people: untrusted names made harmless, aligned columns, sizes."""

from __future__ import annotations

from collections.abc import Sequence

from ecode.errors import valid_text


def printable(text: str) -> str:
    """The text without characters that control a terminal: names and strings are untrusted.

    >>> printable("a\\x1b[2Jb")
    'a\\\\x1b[2Jb'
    """
    text = valid_text(text)
    if text.isprintable():
        return text
    return "".join(c if c.isprintable() else c.encode("unicode_escape").decode() for c in text)


def table(headers: tuple[str, ...], rows: Sequence[tuple[str, ...]], right: str = "") -> str:
    """Aligned columns; columns whose header is a word of `right` are aligned right.

    >>> print(table(("name", "records"), [("reading", "12"), ("alarm", "1204")], right="records"))
    name     records
    reading       12
    alarm       1204
    """
    widths = [max(map(len, column)) for column in zip(headers, *rows, strict=True)]
    return "\n".join(
        "  ".join(
            cell.rjust(width) if header in right.split() else cell.ljust(width)
            for header, cell, width in zip(headers, line, widths, strict=True)
        ).rstrip()
        for line in (headers, *rows)
    )


def size_text(size: int) -> str:
    """
    >>> size_text(999), size_text(25_300), size_text(4_000_000)
    ('999 B', '25.3 KB', '4.0 MB')
    """
    power = min((len(str(size)) - 1) // 3, 4)
    return f"{size / 1000**power:.1f} {'KMGT'[power - 1]}B" if power else f"{size} B"
