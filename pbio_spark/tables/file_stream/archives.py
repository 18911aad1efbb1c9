"""A rotated log that is being compressed beside its original, as logrotate and gzip do it, is no new file.

The stream leaves the archive alone. When the original has been removed, the archive is recognised as that file.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Sequence
from functools import cache

from pbio_spark.base.errors import PbioError
from pbio_spark.tables.file_stream.stat import FileStat, open_unchanged

GRACE = 60.0
"""For how many seconds a finished archive waits for the removal of its original. After that it is a copy.

The stream measures this itself: the times of files come from another clock, and clocks jump."""

_HEAD, _COMPARED = 4 << 10, 1 << 20
"""How many bytes of an archive and a plain file are compared: first a few, which tell most files apart."""


def is_unfinished(stat: FileStat) -> bool:
    """Whether a file is compressed, and ends inside a frame."""
    return stat.file.frames is not None and stat.file.frames.is_truncated


class ArchiveWatch:
    """Finds the archives that wait for the removal of their originals."""

    def __init__(self) -> None:
        self._since: dict[str, float] = {}
        """By its stamp, when a finished archive was first seen beside its original."""

    def look(self, stats: Sequence[FileStat]) -> Callable[[FileStat], bool]:
        """For some existing files: whether a new one holds the bytes of a plain one, as far as it has been written."""
        plain = {stat.path: stat for stat in stats if stat.file.frames is None}
        earlier, self._since = self._since, {}

        @cache
        def head(path: str) -> bytes:
            return _read(plain[path], _HEAD)

        def is_waiting(stat: FileStat) -> bool:
            if stat.file.frames is None:
                return False
            size, is_growing = stat.file.size, is_unfinished(stat)
            sized = [one for one in plain.values() if one.file.size == size or (is_growing and one.file.size > size)]
            if not (sized and _has_original(stat, sized, head)):
                return False
            if is_growing:
                return True
            since = self._since[stat.stamp] = earlier.get(stat.stamp, time.monotonic())
            return time.monotonic() - since < GRACE

        return is_waiting


def _has_original(archive: FileStat, plain: Sequence[FileStat], head: Callable[[str], bytes]) -> bool:
    try:
        own = _read(archive, _HEAD)
        alike = [other for other in plain if head(other.path).startswith(own)]
        own = _read(archive, _COMPARED) if alike else own
        return any(_read(other, len(own)) == own for other in alike)
    except FileNotFoundError:
        return True  # one of them has just moved: the next look decides
    except PbioError:
        return False  # reading it reports what is wrong


def _read(stat: FileStat, most: int) -> bytes:
    with open_unchanged(stat) as source:
        return source.read(min(most, stat.file.size))
