"""Batch writes that have begun to commit and have not ended, and the files that they hide from readers.

    _staging-JOB/_intent.json     the files that come; without it the folder counts for nothing
    _staging-JOB/_receipt.json    created exclusively: the files that come and go

Until there is a receipt, the files that come are hidden; from then on, those that go.
"""

from __future__ import annotations

import json
import os
import re
from collections.abc import Callable, Iterable, Mapping
from contextlib import suppress
from dataclasses import dataclass
from functools import partial
from math import inf
from typing import TYPE_CHECKING, Annotated, TypeAlias, TypeVar

import msgspec

from pbio_spark.errors import PbioError
from pbio_spark.storage.buckets import bucket_of
from pbio_spark.storage.errors import if_permitted, translated
from pbio_spark.storage.files import opened_in
from pbio_spark.storage.listing import PathEntry, find_file, folder_entries, map_requests
from pbio_spark.storage.locations import full_path, is_local
from pbio_spark.storage.version import FileVersion
from pbio_spark.versions import WRITE

if TYPE_CHECKING:
    from fsspec import AbstractFileSystem

T = TypeVar("T")

STAGING = re.compile(r"_staging-[0-9a-f]{32}")
INTENT, RECEIPT, SUCCESS = "_intent.json", "_receipt.json", "_SUCCESS"
LISTINGS = 5
"""How often a folder is listed while it keeps changing."""

_Below = Annotated[str, msgspec.Meta(pattern=r"^([^/]*=[^/]*/)*[^/]+\Z")]
Marks: TypeAlias = Mapping[str, FileVersion | None]
"""The staging folders and the `_SUCCESS` of a folder, by name: every commit changes them."""


class WriteIntent(msgspec.Struct, frozen=True):
    """
    Attributes:
        replaces: the `k=v` folders of an overwrite, or None for all; empty for an append.
        began: in seconds since 1970.
        host: the machine on which the writer has locked its staging folder, if any.
    """

    come: tuple[_Below, ...]
    replaces: frozenset[str] | None
    began: float
    host: str | None


class WriteReceipt(msgspec.Struct, frozen=True):
    """If a write is cancelled, nothing comes, and its own files go."""

    come: tuple[_Below, ...]
    go: tuple[_Below, ...]


@dataclass(frozen=True, slots=True)
class UnfinishedWrite:
    """
    Attributes:
        committed: the time of the receipt. A file that is written later under a name that goes is another one.
    """

    staging: str
    intent: WriteIntent
    receipt: WriteReceipt | None = None
    committed: float = inf

    @property
    def is_committed(self) -> bool:
        return self.receipt is not None and bool(self.receipt.come)

    @property
    def hidden(self) -> list[str]:
        root = self.staging.rpartition("/")[0]
        return [f"{root}/{path}" for path in (self.intent.come if self.receipt is None else self.receipt.go)]


def to_stored(part: WriteIntent | WriteReceipt) -> bytes:
    return json.dumps(WRITE.marked(msgspec.to_builtins(part))).encode()


def read_write(fs: AbstractFileSystem, staging: str) -> UnfinishedWrite | None:
    """The write of a staging folder; None before and after its commit. Raises PBIO_BAD_LOG.

    The intent is read last: a receipt that was created after the write had ended must not count.
    """
    entry = find_file(fs, f"{staging}/{RECEIPT}")
    receipt = _read(fs, entry.path, WriteReceipt) if entry else None
    intent = _read(fs, f"{staging}/{INTENT}", WriteIntent)
    committed = entry.version.modified if entry and receipt and receipt.come else inf
    return UnfinishedWrite(staging, intent, receipt, committed) if intent else None


def _read(fs: AbstractFileSystem, path: str, kind: type[T]) -> T | None:
    try:
        with opened_in(fs, path) as source:
            text = source.read()
        if not text:  # the power failed before it was synced, so nothing has followed
            return None
        WRITE.version_of(stored := json.loads(text))
        return msgspec.convert(stored, kind)
    except FileNotFoundError:
        return None
    except PbioError as error:
        raise error.at(file=full_path(fs, path)) from None
    except (ValueError, AttributeError, msgspec.ValidationError) as error:
        reason = f"the record of an unfinished write is corrupt: {error}"
        hint = "restore it, or remove its folder and then the old or the new data files"
        raise PbioError("PBIO_BAD_LOG", reason, file=full_path(fs, path), hint=hint) from None


def entries_to_marks(entries: Mapping[str, PathEntry]) -> Marks:
    return _to_marks(entries, lambda: entries[SUCCESS].version)


def list_marks(fs: AbstractFileSystem, folder: str) -> Marks:
    """`entries_to_marks` without a look at each file."""
    with if_permitted(), translated(folder, fs), suppress(FileNotFoundError):
        if (bucket := bucket_of(fs)) is not None:
            infos = {info["name"].rpartition("/")[2]: info for info in bucket.keys(folder, prefix="_")}
            return _to_marks(infos, lambda: FileVersion.of_info(infos[SUCCESS]))
        if is_local(fs):
            success = find_file(fs, f"{folder}/{SUCCESS}")
            return _to_marks(os.listdir(folder), lambda: success.version if success else None)
        fs.invalidate_cache()
        return entries_to_marks(folder_entries(fs, folder))
    return {}


def _to_marks(names: Iterable[str], success: Callable[[], FileVersion | None]) -> Marks:
    marks = (name for name in names if name[:1] == "_" and (name == SUCCESS or STAGING.fullmatch(name)))
    return {name: success() if name == SUCCESS else None for name in marks}


def list_stagings(folder: str, names: Iterable[str]) -> list[str]:
    return [f"{folder}/{name}" for name in names if STAGING.fullmatch(name)]


def find_hidden(fs: AbstractFileSystem, stagings: Iterable[str]) -> dict[str, float]:
    """The paths of the files that writes hide, each with the latest time of such a file."""

    def read(staging: str) -> UnfinishedWrite | None:
        with if_permitted():
            return read_write(fs, staging)
        return None

    return {path: write.committed for write in map_requests(fs, read, stagings) if write for path in write.hidden}


def find_writes(fs: AbstractFileSystem, seen: Mapping[str, Marks | None]) -> tuple[dict[str, float], bool]:
    """After a listing that has seen some marks of folders: `find_hidden`, and whether a write was under way."""
    now = dict(zip(seen, map_requests(fs, partial(list_marks, fs), seen), strict=True))
    stagings = [staging for folder, marks in now.items() for staging in list_stagings(folder, marks)]
    return find_hidden(fs, stagings), bool(stagings) or any(seen[folder] not in (None, now[folder]) for folder in seen)


def list_until_steady(list_once: Callable[[], tuple[dict[str, T], bool]]) -> dict[str, T]:
    """A listing takes time, so a commit may tear it. It is repeated until two agree on their paths.

    Args:
        list_once: returns files by their paths, and whether a write was under way.
    """
    files, is_busy = list_once()
    for _ in range(LISTINGS - 1):
        if not is_busy:
            break
        earlier, (files, is_busy) = files, list_once()
        is_busy = is_busy and earlier.keys() != files.keys()
    return files
