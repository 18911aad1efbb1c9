"""Converts text between two of Python's codecs.

>>> recode(b"\\xd7\\xe4\\xd4\\xd7", "cp037", "UTF-8"), recode(b"\\x83", "shift_jis", "UTF-8")
(b'PUMP', None)
"""

from __future__ import annotations


def recode(text: bytes, source: str, target: str) -> bytes | None:
    """Return a text in the codec `target`, or None if one of the two codecs refuses it."""
    try:
        return text.decode(source).encode(target)
    except UnicodeError:
        return None
