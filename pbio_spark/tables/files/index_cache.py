"""The indexes of large files without a sidecar, kept in the kernel cache so that each file is walked once.

An entry has the file's path and stamp as a line of JSON, and then the index. The index's own size and time would not
notice a file that `cp -p` or an archive has replaced. Whoever adds an entry looks at a few others, chosen at random,
and removes those whose local file is gone or that nobody has used for a month.
"""

from __future__ import annotations

import hashlib
import json
import os
import time
from collections.abc import Iterator
from contextlib import suppress
from itertools import islice
from pathlib import Path
from random import Random
from threading import Lock

from ecode.native.cache import folder, write_whole
from pbio_spark.base.stored_formats import LaterVersionError
from pbio_spark.tables.files.listing import ListedFile
from pbio_spark.wire.indexes.sidecar import FileIndex, file_index_from_json, file_index_to_json

_PREFIX = "outline-"
_CHECKED = 8
"""How many entries are checked for each new one."""
_MAX_IDLE_SECONDS = 30 * 24 * 3600


def recall_index(file: ListedFile) -> FileIndex | None:
    """The cached index of a file that has not changed since."""
    try:
        entry = _find_entry(file)
        heading, _, text = entry.read_bytes().partition(b"\n")
        known = file_index_from_json(text) if heading == _make_heading(file).encode() else None
    except OSError, LaterVersionError:
        return None
    if known is None or not known.is_of(file.version):
        return None
    with suppress(OSError):  # The cache may be read-only.
        os.utime(entry)
    return known


class IndexCacheWriter:
    """Caches the indexes of the files of one read. It lists the cache once, when it adds the first."""

    def __init__(self) -> None:
        self._unchecked: Iterator[Path] | None = None
        self._lock = Lock()

    def remember(self, file: ListedFile, file_index: FileIndex) -> None:
        """Cache the index of a file, if there is a cache with room for it."""
        with suppress(OSError):
            entry = _find_entry(file)
            if not entry.exists():  # The new index of a log that has grown does not enlarge the cache.
                self._remove_stale(entry.parent)
            write_whole(entry, f"{_make_heading(file)}\n{file_index_to_json(file_index)}".encode())

    def _remove_stale(self, cache: Path) -> None:
        with self._lock:
            if self._unchecked is None:
                self._unchecked = _list_shuffled(cache)
            others = list(islice(self._unchecked, _CHECKED))
        for other in others:
            with suppress(OSError):  # Another process may have removed it.
                if _is_stale(other):
                    other.unlink()


def _make_heading(file: ListedFile) -> str:
    return json.dumps([file.path, file.version.stamp])


def _find_entry(file: ListedFile) -> Path:
    """Return the place of a file's index. Raises OSError without a cache, or if a change of the file would not show."""
    private = folder()
    if private is None or not file.version.stamp:
        raise FileNotFoundError("no place in a private cache")
    return private / f"{_PREFIX}{hashlib.sha256(file.path.encode('utf-8', 'surrogateescape')).hexdigest()}"


def _list_shuffled(cache: Path) -> Iterator[Path]:
    """The entries in random order."""
    names = [name for name in os.listdir(cache) if name.startswith(_PREFIX)]
    Random().shuffle(names)
    return map(cache.joinpath, names)


def _is_stale(entry: Path) -> bool:
    if time.time() - entry.stat().st_mtime > _MAX_IDLE_SECONDS:
        return True
    try:
        with entry.open("rb") as lines:
            path, _ = json.loads(lines.readline())
    except ValueError, TypeError:
        return True
    return not isinstance(path, str) or not ("://" in path or os.path.exists(path))
