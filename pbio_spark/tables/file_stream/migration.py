"""Offsets of version 1, as release 0.1.0 stores them -> the progress of a stream.

    {"version": 1, "names": ["reading"], "watermark": 1764280000.25, "files": {"/data/a.ffs": {
        "from": [0, 0], "to": [4096, 17], "last": [4000, "9f86d081884c7d65"], "modified": 1764280000.25}}}

Version 1 identifies a file by the place and the hash of the last record read. Each file is found by that rule, under
its own name or another, and then read up to `to` for the digest that identifies it from now on.
"""

from __future__ import annotations

import hashlib
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Any, BinaryIO

import msgspec

from pbio_spark.base.errors import PathNotFoundError, PbioError
from pbio_spark.tables.file_stream.digest import DIGITS, HEAD_DIGITS, Mark, read_marks
from pbio_spark.tables.file_stream.folders import Folders
from pbio_spark.tables.file_stream.progress import WEEK, FileProgress, Progress, parsing
from pbio_spark.tables.file_stream.stat import FileStat, key_of, open_unchanged

_HASHED = 4096
"""How many bytes of the last record are hashed."""


class _File(msgspec.Struct, rename={"start": "from"}):
    to: tuple[int, int]
    modified: float
    start: tuple[int, int] | None = None
    last: tuple[int, str] = (0, "")
    damaged: int | None = None


class _Stored(msgspec.Struct):
    names: tuple[str, ...]
    watermark: float
    files: dict[str, _File]


@dataclass(frozen=True, slots=True)
class _Entry:
    """A file in an offset.

    Attributes:
        file: with digests that no file has, so it counts as gone unless it is found.
        last, hash: the offset and the hash of the last record read; no hash if none was read.
    """

    file: FileProgress
    last: int
    hash: str

    def is_in(self, source: BinaryIO, stat: FileStat) -> bool:
        if not self.hash:
            return stat.key == self.file.key
        if not 0 <= self.last < self.file.to.offset <= stat.file.size:
            return False
        source.seek(self.last)
        record = source.read(min(self.file.to.offset - self.last, _HASHED))
        return hashlib.sha256(record).hexdigest()[:16] == self.hash


def migrate(offset: Mapping[str, Any], before: Mapping[str, Any], folders: Folders) -> Progress:
    """The progress in an offset of version 1.

    Args:
        before: the offset at the start of the batch that ends with this one. The entry of a vanished file is a copy
            from there, and its `from` is not about this batch.

    Raises PBIO_BAD_OFFSET, PBIO_FILE_CHANGED, PBIO_PATH_NOT_FOUND, and what `Folders.look` raises.
    """
    with parsing(offset):
        stored = msgspec.convert(offset, _Stored)
        copies = {path for path, file in offset["files"].items() if file == before.get("files", {}).get(path)}
    entries = {key_of(path): _entry(path, file, is_read=path not in copies) for path, file in stored.files.items()}
    files = {key: entry.file for key, entry in entries.items()}
    progress = Progress(stored.names, (), stored.watermark, tuple(files.values()), horizon=stored.watermark - WEEK)
    formats: set[bytes] = set()
    stats = folders.look(progress)
    for path in folders.absent:  # all its files would count as new when it returns
        reason = "the folder is needed to migrate the checkpoint of release 0.1.0"
        raise PathNotFoundError(
            "PBIO_PATH_NOT_FOUND", reason, file=path, hint="put it back, or an empty one if it is gone"
        )
    try:
        for file, stat, source in _find(entries, stats):
            files[file.key] = _digested(file, stat, source, formats)
    except FileNotFoundError as error:
        reason = f"a file was renamed or removed while the checkpoint was migrated: {error}"
        raise PbioError("PBIO_FILE_CHANGED", reason, hint="start the query again") from None
    return replace(progress, formats=tuple(sorted(formats)), files=tuple(files.values()))


def _entry(path: str, stored: _File, *, is_read: bool) -> _Entry:
    def mark(offset: int, ordinal: int) -> Mark:
        return Mark(offset, ordinal, "0" * DIGITS if offset else "")

    file = FileProgress(
        key_of(path),
        mark(*stored.to),
        head="0" * HEAD_DIGITS,
        id="",
        stamp="",
        modified=stored.modified,
        path=path,
        start=mark(*stored.start) if is_read and stored.start else None,
        damaged=stored.damaged,
    )
    return _Entry(file, *stored.last)


def _find(
    entries: Mapping[str, _Entry], stats: Sequence[FileStat]
) -> Iterator[tuple[FileProgress, FileStat, BinaryIO]]:
    """The files that still exist, each while it is open: first those that kept their names."""
    left, taken = dict(entries), set()
    for is_renamed in (False, True):
        for stat in stats:
            keys = list(left) if is_renamed else left.keys() & {stat.key}
            if keys and stat.path not in taken:
                with open_unchanged(stat) as source:
                    if key := next((key for key in keys if left[key].is_in(source, stat)), None):
                        taken.add(stat.path)
                        yield left.pop(key).file, stat, source


def _digested(file: FileProgress, stat: FileStat, source: BinaryIO, formats: set[bytes]) -> FileProgress:
    """The progress of a file that was found; adds the IDs of its formats to `formats`."""
    marks = read_marks(source, stat.file, sorted({mark.offset for mark in (file.start, file.to) if mark}))
    formats.update(marks.formats)
    return replace(
        file,
        key=stat.key,
        path=stat.path,
        to=marks.by_offset.get(file.to.offset, file.to),
        start=file.start and marks.by_offset.get(file.start.offset, file.start),
        head=marks.digest.head,
        id=stat.id,
        stamp=stat.stamp,
        is_fresh=stat.is_fresh,
        folders=stat.file.partition,
    )
