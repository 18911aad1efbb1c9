"""A rotated log that is being compressed beside its original, as logrotate and gzip do it, is no new file.

The stream leaves the archive alone. When the original has been removed, the archive is recognised as that file.
"""

from __future__ import annotations

import time
from collections.abc import Iterable

from pbio_spark.errors import PbioError
from pbio_spark.tables.file_stream.stat import FileStat, open_unchanged

GRACE = 60.0
"""For how many seconds a finished archive waits for the removal of its original. After that it is a copy."""

_COMPARED = (4 << 10, 1 << 20)
"""How many bytes of an archive and a plain file are compared: first a few, which tell most files apart."""


def is_unfinished(stat: FileStat) -> bool:
    """Whether a file is compressed, and ends inside a frame."""
    return stat.file.frames is not None and stat.file.frames.is_truncated


def is_being_archived(stat: FileStat, stats: Iterable[FileStat]) -> bool:
    """Whether a new compressed file holds the bytes of a plain one that exists, as far as it has been written."""
    if stat.file.frames is None:
        return False
    size, version = stat.file.size, stat.file.version
    is_recent = time.time() - max(version.changed_ns / 1e9, version.modified) < GRACE
    if not (is_unfinished(stat) or is_recent):
        return False
    plain = (other for other in stats if other.file.frames is None)
    return any(
        _begin_alike(stat, other)
        for other in plain
        if other.file.size == size or (is_unfinished(stat) and other.file.size > size)
    )


def _begin_alike(archive: FileStat, plain: FileStat) -> bool:
    try:
        with open_unchanged(archive) as unpacked, open_unchanged(plain) as original:
            done = 0
            for end in (min(most, archive.file.size) for most in _COMPARED):
                if unpacked.read(end - done) != original.read(end - done):
                    return False
                done = end
    except FileNotFoundError:
        return True  # one of them has just moved: the next look decides
    except PbioError:
        return False  # reading it reports what is wrong
    return True
