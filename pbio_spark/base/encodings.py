"""Names the encodings that the option `encoding` takes, which are the text codecs of Python.

Each codec has one name here, so that all spellings of UTF-8 and ISO-8859-1 reach the kernels that handle these two.

>>> [parse_encoding(name) for name in ("utf8", "latin1", "Shift-JIS", "utf_16_be", "BINARY")]
['UTF-8', 'ISO-8859-1', 'shift_jis', 'UTF-16BE', 'binary']
"""

from __future__ import annotations

import codecs
from encodings.aliases import aliases
from typing import Final

from ecode.support.suggest import did_you_mean
from pbio_spark.base.option_values import NotAValue

UTF_8: Final = "UTF-8"
LATIN_1: Final = "ISO-8859-1"

WIDE_ORDERS: Final = {
    f"UTF-{bits}{suffix}": order for bits in (16, 32) for suffix, order in (("", None), ("LE", "little"), ("BE", "big"))
}
"""These encodings are of wide characters. Each has the byte order that its name states, if any."""

_NAMES: Final = {codecs.lookup(name).name: name for name in (UTF_8, LATIN_1, *WIDE_ORDERS)}


def parse_encoding(value: str) -> str:
    """`binary` or the names of Python's text codecs, such as `UTF-8`, `ISO-8859-1`, `cp1252`, `GBK` or `UTF-16`"""
    if value.casefold() == "binary":
        return "binary"
    try:
        name = codecs.lookup(value).name or value
    except LookupError:
        known = sorted({"binary", *_NAMES.values(), *aliases.values()})
        raise NotAValue("Python has no such codec", suggestion=did_you_mean(value, known)) from None
    try:
        "a".encode(name).decode(name)
    except LookupError, UnicodeError:
        raise NotAValue("it is no encoding of text") from None
    return _NAMES.get(name, name)


def codec_of_chars(encoding: str) -> str:
    """Return the codec of strings and arrays of `char`, where a column or a program takes them as text."""
    return UTF_8 if encoding == "binary" or encoding in WIDE_ORDERS else encoding
