"""Batch writes that have begun to commit and have not ended, and the files that they hide from readers.

    _staging-JOB/_intent.json     the files that come; without it the folder counts for nothing
    _staging-JOB/_receipt.json    created exclusively: the files that come and go

Until there is a receipt, the files that come are hidden; from then on, those that go.
"""

from __future__ import annotations

import hashlib
import json
import os
import re
from collections.abc import Callable, Container, Iterable, Mapping
from contextlib import suppress
from dataclasses import dataclass
from functools import partial
from itertools import compress
from math import inf
from typing import TYPE_CHECKING, Annotated, BinaryIO, TypeAlias

import msgspec

from pbio_spark.base.errors import PbioError
from pbio_spark.base.stored_formats import WRITE
from pbio_spark.storage.buckets import bucket_of
from pbio_spark.storage.errors import if_permitted, translated
from pbio_spark.storage.files import opened_in
from pbio_spark.storage.listing import PathEntry, find_file, folder_entries, map_requests
from pbio_spark.storage.locations import full_path, is_local
from pbio_spark.storage.version import FileVersion
from pbio_spark.wire.indexes.sidecar import sidecar_path

if TYPE_CHECKING:
    from fsspec import AbstractFileSystem


STAGING = re.compile(r"_staging-[0-9a-f]{32}")
INTENT, RECEIPT, SUCCESS = "_intent.json", "_receipt.json", "_SUCCESS"
LISTINGS = 5
"""How often a folder is listed while it keeps changing."""
BLOCK, REMOTE_BLOCK = 64 << 10, 512
"""The bytes at each end of a file that its digest covers; the latter for a remote file beyond one block."""

_Below = Annotated[str, msgspec.Meta(pattern=r"^([^/]*=[^/]*/)*[^/]+\Z")]
_Digest = Annotated[str, msgspec.Meta(pattern=r"^[0-9]{1,19} [0-9]{1,6} [0-9a-f]+\Z")]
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
    """If a write is cancelled, nothing comes, and its own files go.

    Attributes:
        digests: the `digest_file` of the data files that go: one of that name with other bytes is a new file.
    """

    come: tuple[_Below, ...]
    go: tuple[_Below, ...]
    digests: dict[str, _Digest] = {}


@dataclass(frozen=True, slots=True)
class UnfinishedWrite:
    """
    Attributes:
        committed: the time of the receipt. Where it has no digest, as in 1.2.0, a later file of a name is a new one.
    """

    staging: str
    intent: WriteIntent
    receipt: WriteReceipt | None = None
    committed: float = inf

    @property
    def is_committed(self) -> bool:
        return self.receipt is not None and bool(self.receipt.come)

    @property
    def named(self) -> list[str]:
        """The paths that it may hide."""
        root = self.staging.rpartition("/")[0]
        return [f"{root}/{path}" for path in (self.intent.come if self.receipt is None else self.receipt.go)]

    def list_hidden(self, fs: AbstractFileSystem, is_wanted: Callable[[str], bool] = bool) -> list[str]:
        """The paths that it hides, as far as they are wanted. Their files may be missing."""
        root, receipt = self.staging.rpartition("/")[0], self.receipt
        paths = list(filter(is_wanted, self.named))
        if receipt is None or not self.is_committed:
            return paths

        def is_replaced(path: str) -> bool:
            with suppress(FileNotFoundError), if_permitted():
                if digest := receipt.digests.get(path[len(root) + 1 :]):
                    size, block = map(int, digest.split()[:2])
                    with opened_in(fs, path, list_ends(size, block)) as stored:
                        return digest_file(stored, block) == digest
                return (entry := find_file(fs, path)) is None or entry.version.modified <= self.committed
            return True

        replaced = set(compress(paths, map_requests(fs, is_replaced, paths)))
        replaced |= set(map(sidecar_path, replaced))
        return [path for path in paths if path in replaced]


def list_ends(size: int, block: int) -> list[range]:
    """The first and the last block of a file."""
    return [range(min(block, size)), range(max(size - block, 0), size)]


def digest_file(stored: BinaryIO, block: int) -> str:
    """The size of a file, that of a block, and a hash of its first and last block. A copy has the same."""
    size, digest = stored.seek(0, os.SEEK_END), hashlib.sha256()
    for span in list_ends(size, block):
        stored.seek(span.start)
        digest.update(stored.read(len(span)))
    return f"{size} {block} {digest.hexdigest()[:32]}"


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


def _read[T](fs: AbstractFileSystem, path: str, kind: type[T]) -> T | None:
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


def find_hidden(fs: AbstractFileSystem, stagings: Iterable[str], is_wanted: Callable[[str], bool] = bool) -> set[str]:
    """The paths of the files that writes hide, as far as they are wanted."""

    def read(staging: str) -> UnfinishedWrite | None:
        with if_permitted():
            return read_write(fs, staging)
        return None

    return {path for write in map_requests(fs, read, stagings) if write for path in write.list_hidden(fs, is_wanted)}


def find_writes(
    fs: AbstractFileSystem, seen: Mapping[str, Marks | None], listed: Container[str]
) -> tuple[set[str], bool]:
    """After a listing that has seen some marks of folders: `find_hidden`, and whether a write was under way."""
    now = dict(zip(seen, map_requests(fs, partial(list_marks, fs), seen), strict=True))
    stagings = [staging for folder, marks in now.items() for staging in list_stagings(folder, marks)]
    hidden = find_hidden(fs, stagings, lambda path: full_path(fs, path) in listed)
    return hidden, bool(stagings) or any(seen[folder] not in (None, now[folder]) for folder in seen)


def list_until_steady[T](list_once: Callable[[], tuple[dict[str, T], bool]]) -> dict[str, T]:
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
