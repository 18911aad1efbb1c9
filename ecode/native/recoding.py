"""Lets machine code convert text between two codecs, by a call back into Python for each string."""

from __future__ import annotations

import ctypes
from typing import Any, Final

SYMBOL: Final = "ecode_recode_text"
"""Machine code calls `recode_text` by this name, so that it can be cached and sent to other processes."""


def recode_text(codecs: int, length: int, to: int, room: int, from_: int, size: int) -> int:
    """Write the recoded text and a NUL to `to`. Return the text's size, or -1 if it is refused or exceeds `room`.

    Args:
        codecs, length: the address and the size of the names of both codecs, with a space between them.
        from_, size: the address and the size of the text.
    """
    source, target = ctypes.string_at(codecs, length).decode().split(" ")
    try:
        text = ctypes.string_at(from_, size).decode(source).encode(target)
    except UnicodeError:
        return -1
    if len(text) >= room:
        return -1
    ctypes.memmove(to, text + b"\0", len(text) + 1)
    return len(text)


def _store_result(result: Any, *arguments: int) -> None:
    result[0] = recode_text(*arguments)


_CALLBACK = ctypes.CFUNCTYPE(None, ctypes.POINTER(ctypes.c_int64), *[ctypes.c_int64] * 6)(_store_result)
ADDRESS: Final = ctypes.cast(_CALLBACK, ctypes.c_void_p).value
