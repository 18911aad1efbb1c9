"""Makes untrusted text safe to print and to send."""

import re

_SURROGATE = re.compile("[\ud800-\udfff]")


def valid_text(text: str) -> str:
    r"""The text with every byte or code point that is not a character escaped.

    Names from files may hold bytes that are not UTF-8 (Python keeps them as lone surrogates). Text with one can be
    neither printed nor sent: Spark waits forever for an error whose text its worker cannot encode.

    >>> valid_text("gr\udcf6\udcdfe, größe")
    'gr\\xf6\\xdfe, größe'
    """
    if text.isascii():
        return text
    return _SURROGATE.sub(_escape, text)


def printable(text: str) -> str:
    """The text without characters that control a terminal: names and strings are untrusted.

    >>> printable("a\\x1b[2Jb")
    'a\\\\x1b[2Jb'
    """
    text = valid_text(text)
    if text.isprintable():
        return text
    return "".join(c if c.isprintable() else c.encode("unicode_escape").decode() for c in text)


def printable_lines(text: str) -> str:
    """`printable` for text of several lines, whose names have been made printable before."""
    return "\n".join(map(printable, text.split("\n")))


def _escape(match: re.Match[str]) -> str:
    code = ord(match[0])
    return f"\\x{code - 0xDC00:02x}" if 0xDC80 <= code <= 0xDCFF else f"\\u{code:04x}"
