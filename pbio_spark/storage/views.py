"""`ViewFile`: the calls of a binary file, for sources that have their bytes in pieces."""

from __future__ import annotations

import io
import os
from abc import abstractmethod
from collections.abc import Iterator
from typing import Any


class ViewFile(io.BufferedIOBase):
    """A seekable file to read, made of the views that a subclass yields."""

    _position = 0

    @abstractmethod
    def _size(self) -> int:
        """The number of its bytes; asked for only when a call needs it."""

    @abstractmethod
    def _views(self, size: int) -> Iterator[memoryview]:
        """Up to so many of the next bytes; each view moves `_position` past itself."""

    def readable(self) -> bool:
        return True

    def seekable(self) -> bool:
        return True

    def tell(self) -> int:
        return self._position

    def seek(self, offset: int, whence: int = os.SEEK_SET) -> int:
        base = self._size() if whence == os.SEEK_END else self._position if whence == os.SEEK_CUR else 0
        self._position = base + offset
        return self._position

    def read(self, size: int | None = -1) -> bytes:
        return b"".join(self._views(self._size() if size is None or size < 0 else size))

    read1 = read

    def readinto(self, buffer: Any) -> int:
        room, filled = memoryview(buffer).cast("B"), 0
        for view in self._views(len(room)):
            room[filled : filled + len(view)] = view
            filled += len(view)
        return filled
