"""The version of a file as offsets store it: which file object it is, and whether it may have changed.

A local file is identified by its inode and time of birth, which survive renaming and are never reused together; an
object in a store by its ETag. Neither proves that the bytes are those that were read, since a file can be overwritten
in place. The stamp does, as it also includes size and times. But clocks have a resolution: until a file has been left
alone for `SETTLED` seconds it counts as fresh, and what was read of it is compared again.

Sizes are those of plain bytes, so a compressed file without an index is read once in each state. In a store, only a
file with the suffix of a codec is opened for that.
"""

from __future__ import annotations

import hashlib
import os
import re
import time
from collections.abc import Iterable, Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass, replace
from functools import lru_cache
from threading import Lock
from typing import BinaryIO

from cachetools import LRUCache, cached

from pbio_spark.base.errors import LimitError, PbioError, StillOpenError
from pbio_spark.base.forks import fork_safe
from pbio_spark.storage.backoff import Backoff
from pbio_spark.storage.codecs import codec_of_name
from pbio_spark.storage.compressed import Decompressed, FrameIndex, decompressed
from pbio_spark.storage.errors import translated
from pbio_spark.storage.files import opened, opened_as_stored
from pbio_spark.storage.locations import locate
from pbio_spark.storage.version import SETTLED, FileVersion
from pbio_spark.tables.files.listing import ListedFile
from pbio_spark.tables.files.summaries import summarized_indexes
from pbio_spark.wire.checksums import may_be_sums
from pbio_spark.wire.indexes.sidecar import read_sidecar

TRANSFER = 120.0
"""How many seconds a planned batch waits for a file that is being sent again."""

ID_DIGITS = 16
_SHORT_ID = re.compile(r"[0-9a-f]{16}", re.ASCII)


@dataclass(frozen=True, slots=True)
class FileStat:
    """A file at one moment.

    Attributes:
        file: with its size and time of modification at that moment.
        id: of the file object, in 16 digits; empty if the file system has none.
        is_unique: whether no other file ever has that ID. A bare inode is reused.
        stamp: differs after every change of the file, including renaming, but not for another spelling of its path.
        is_fresh: whether the next change might leave the stamp unchanged.
    """

    file: ListedFile
    id: str
    is_unique: bool
    stamp: str
    is_fresh: bool

    @property
    def path(self) -> str:
        return self.file.path

    @property
    def key(self) -> str:
        return key_of(self.file.path)


@lru_cache(1 << 16)
def key_of(path: str) -> str:
    """A path as 12 digits; for a local file, the same for all spellings of and links to its folder."""
    if _local_path(path) is not None:
        folder, slash, name = path.rpartition("/")
        path = f"{_real(folder)}{slash}{name}"
    return _short(path, 12)


def short_id(text: str) -> str:
    """The ID of a file object as 16 digits."""
    return text if not text or _SHORT_ID.fullmatch(text) else _short(text, ID_DIGITS)


@lru_cache(1 << 12)
def _real(folder: str) -> str:
    """A folder without links and `..`; a link that changes while the program runs keeps its old target."""
    return os.path.realpath(folder or "/").rstrip("/")


def stat_file(file: ListedFile) -> FileStat | None:
    """The file that now has the name of a listed file; None if there is none.

    Raises PBIO_NO_PERMISSION, PBIO_PATH_NOT_FOUND for a bad link, PBIO_FILE_SYSTEM.
    """
    local = _local_path(file.path)
    if local is not None:
        with translated(local), suppress(FileNotFoundError, NotADirectoryError):
            return _with_frames(_from_disk(file, FileVersion.with_birth(local)))
        return None
    tag = file.version.identity
    stamp = _short(f"{tag or file.path}|{file.version.size}|{file.modified!r}", 16)
    stat = FileStat(file, short_id(tag), bool(tag), stamp, time.time() - file.modified < SETTLED)
    with suppress(FileNotFoundError, StillOpenError):  # the plain size of an open one is unknown until it is closed
        return stat if codec_of_name(file.path) is None else _with_frames(stat)
    return None


def may_end_with_sums(stat: FileStat, offset: int) -> bool:
    """Whether the bytes of a file from an offset on are as many as its checksums would have."""
    return stat.file.raw is None and stat.file.frames is None and may_be_sums(offset, stat.file.size)


def await_transfer(file: ListedFile, size: int) -> bool:
    """Wait while the file at a path is being written and lacks a size. Returns whether it has reached that."""
    stamp, since = "", 0.0
    for _ in Backoff(0.02, 0.5).attempts(TRANSFER):
        stat = stat_file(file)
        if stat is None or stat.file.size >= size:
            return stat is not None
        if stat.stamp != stamp:
            stamp, since = stat.stamp, time.monotonic()
        if not stat.is_fresh or time.monotonic() - since > SETTLED:
            break
    return False


def _with_frames(stat: FileStat) -> FileStat:
    """The stat with the frames, and so the plain size, of a compressed file. Raises FileNotFoundError."""
    file = stat.file
    if file.frames is not None:
        return stat
    try:
        frames = (_find_frames if stat.is_fresh else _settled_frames)(file, stat.stamp)
    except PbioError as error:
        # With its stored size it would seem to be another file.
        if codec_of_name(file.path) is not None or isinstance(error, LimitError):
            raise
        return stat  # reading it raises the error again
    return stat if frames is None else replace(stat, file=replace(file, frames=frames))


def _find_frames(file: ListedFile, stamp: str) -> FrameIndex | None:
    with opened(file.path) as source:
        if not isinstance(source, Decompressed):
            return None
        file_index = read_sidecar(*locate(file.path), file.version) if file.has_sidecar else None
        known, stored = None if file_index is None else file_index.frames, source.stored
        if file_index is not None and known is not None and file_index.fits(decompressed(stored, file.path, known), ()):
            return known
        try:
            return source.frames
        except LimitError:
            raise
        except PbioError:  # it is corrupt, which reading it reports
            return None


_settled_frames = cached(LRUCache(1 << 17), key=lambda file, stamp: stamp, lock=fork_safe(Lock()))(_find_frames)


def stat_files(files: Iterable[ListedFile]) -> list[FileStat]:
    """The files that now have the names of listed files."""
    return [stat for file in _with_summarized_frames(list(files)) if (stat := stat_file(file)) is not None]


_summarized: LRUCache[tuple[str, str], FrameIndex | None] = LRUCache(1 << 17)
"""By the path and the stamp of a compressed file, the frames that a summary has for it."""
_summarized_lock = fork_safe(Lock())


def _with_summarized_frames(files: list[ListedFile]) -> list[ListedFile]:
    """The files, with the frames of the compressed ones that the summaries of their folders have."""
    keys = {
        number: (file.path, file.version.stamp)
        for number, file in enumerate(files)
        if file.summaries and file.frames is None and codec_of_name(file.path) is not None
    }
    with _summarized_lock:
        new = [number for number, key in keys.items() if key not in _summarized]
        indexes = summarized_indexes([files[number] for number in new], is_stream=True)
        for number in new:
            index = indexes.get(files[number].path)
            _summarized[keys[number]] = None if index is None else index.frames
        frames = {number: _summarized.get(key) for number, key in keys.items()}
    return [replace(file, frames=frames[number]) if frames.get(number) else file for number, file in enumerate(files)]


@contextmanager
def open_unchanged(stat: FileStat) -> Iterator[BinaryIO]:
    """The checked file, open for reading. Raises FileNotFoundError if its name has passed to another one."""
    file, is_local = stat.file, _local_path(stat.path) is not None
    with opened_as_stored(stat.path) as stored:
        if is_local and _from_disk(file, FileVersion.with_birth(stored.fileno())).id != stat.id:
            raise FileNotFoundError(stat.path)
        is_plain = file.frames is None and codec_of_name(stat.path) is None
        yield stored if is_plain else decompressed(stored, stat.path, file.frames)


def _local_path(path: str) -> str | None:
    return None if "://" in path else path


def _short(text: str, digits: int) -> str:
    return hashlib.sha256(text.encode("utf-8", "surrogatepass")).hexdigest()[:digits]


def _from_disk(file: ListedFile, version: FileVersion) -> FileStat:
    file_id = f"{version.inode:x}.{version.born_ns:x}"
    stamp = _short(f"{file_id}|{version.size}|{version.modified_ns}|{version.changed_ns}", 16)
    is_fresh = time.time() - version.changed_ns / 1e9 < SETTLED
    is_same = (file.version, file.version.changed_ns) == (version, version.changed_ns)
    file = replace(file, version=version, frames=file.frames if is_same else None)
    return FileStat(file, short_id(file_id), bool(version.born_ns), stamp, is_fresh)
