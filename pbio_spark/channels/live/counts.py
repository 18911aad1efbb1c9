"""How many events a source has numbered on each channel, in a mapped file: the counts outlive a killed process."""

from __future__ import annotations

import mmap
import os
from array import array
from contextlib import suppress

BELL = 0
"""In the place of a channel's ID, the first slot: a sink changes it when the source has not answered."""

_PAGE = 1 << 16
_SLOT = 16
"""The bytes of a channel's ID and its count."""


class Counts:
    """The file of one source. Raises OSError."""

    def __init__(self, path: str) -> None:
        self._file = open(path, "xb+", buffering=0)  # noqa: SIM115 - as long as the source exists
        self._size = 0
        self._page = memoryview(b"")

    def slot(self, channel: int) -> memoryview:
        """The count of a new channel, as the one element of an array."""
        if self._size % _PAGE == 0:
            self._file.write(bytes(_PAGE))  # a full disk must be an error now, and no signal later
            self._page = memoryview(mmap.mmap(self._file.fileno(), _PAGE, offset=self._size)).cast("q")
        at = self._size % _PAGE // 8
        self._page[at] = channel
        self._size += _SLOT
        return self._page[at + 1 : at + 2]

    def close(self) -> None:
        self._file.close()


def read_counts(path: str) -> dict[int, int] | None:
    """By channel, how many events a source has numbered; None if it is not on this machine."""
    with suppress(OSError), open(path, "rb") as file:
        numbers = array("q", file.read())
        return dict(zip(numbers[::2], numbers[1::2], strict=False))
    return None


def ring(path: str) -> bool:
    """Make a source ask its sinks and the log before its next event; False if it has no bell on this machine."""
    with suppress(OSError), open(path, "rb+", buffering=0) as file:
        return file.read(8) == array("q", [BELL]).tobytes() and bool(file.write(os.urandom(8)))
    return False
