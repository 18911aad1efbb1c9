"""The commit of a batch write, which happens whole or not at all. `files.unfinished` has the side of readers.

A writer stores its intent, moves its files into place, and creates its receipt: that is the commit point. Ending a
write only removes the files that it hides, so any writer may do it, and readers see no change. A writer that may be
alive is cancelled by creating its receipt for it; that receipt stays until the writer is surely gone.
"""

from __future__ import annotations

import errno
import fcntl
import logging
import os
import socket
import time
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager, nullcontext, suppress
from functools import partial
from pathlib import PurePosixPath
from typing import TYPE_CHECKING

from pbio_spark.base.errors import PbioError
from pbio_spark.storage.atomic import create_file, creating_remotely, may_create
from pbio_spark.storage.buckets import requests_of
from pbio_spark.storage.clock import is_recent
from pbio_spark.storage.errors import UNKNOWN, definite, if_permitted, translated, uncertain
from pbio_spark.storage.files import make_folder, remove_files, remove_folder, write_hint
from pbio_spark.storage.listing import FolderTree, find_entry, find_file, map_requests
from pbio_spark.storage.locations import full_path, is_local
from pbio_spark.tables.file_stream.overwrite_notes import note_overwrite, note_path
from pbio_spark.tables.files.unfinished import (
    INTENT,
    RECEIPT,
    SUCCESS,
    UnfinishedWrite,
    WriteIntent,
    WriteReceipt,
    list_marks,
    list_stagings,
    read_write,
    to_stored,
)
from pbio_spark.tables.write.staging import StagedFile, place_files
from pbio_spark.wire.indexes.summary import Summarized, add_to_summary

if TYPE_CHECKING:
    from fsspec import AbstractFileSystem

STALLED, ABANDONED = 3600, 24 * 3600
"""Seconds after which a commit is cancelled, and after which a job that has written nothing is gone."""

log = logging.getLogger("pbio_spark.source")


def commit_files(
    fs: AbstractFileSystem,
    staging: str,
    files: Sequence[StagedFile],
    replaces: frozenset[str] | None,
    list_replaced: Callable[[], Mapping[str, str]],
) -> None:
    """Make staged files a part of the folder above them. Call it inside `translated`.

    Args:
        replaces: as in `WriteIntent`.
        list_replaced: as `replaced_files`; it is called when no other overwrite can change them unnoticed.

    Raises PBIO_CONCURRENT_WRITE, PBIO_OUTCOME_UNKNOWN, and what `list_replaced` raises.
    """
    root = staging.rpartition("/")[0]
    come = tuple(path for file in files for path in file.paths)
    make_folder(fs, staging)
    with _locked(fs, staging, fcntl.LOCK_SH) as host:
        own, had_success = UnfinishedWrite(staging, WriteIntent(come, replaces, time.time(), host)), False
        try:
            write_hint(fs, f"{staging}/{INTENT}", to_stored(own.intent))
            marks = list_marks(fs, root)
            for other in end_writes(fs, set(list_stagings(root, marks)) - {staging}):
                _settle_conflict(fs, own, other)
            go = {path[len(root) + 1 :]: digest for path, digest in list_replaced().items()}
            receipt = WriteReceipt(come, tuple(go), {path: digest for path, digest in go.items() if digest})
            outdated = note_overwrite(fs, staging, come, receipt.digests)
            if had_success := SUCCESS in marks:
                remove_files(fs, [f"{root}/{SUCCESS}"])
            _sync(fs, root, [f"{staging}/{INTENT}"] if receipt.go else [])
            placed = place_files(fs, staging, root, files)
            _sync(fs, root, [f"{root}/{file.path}" for file in files] if receipt.go else [])
            _commit(fs, staging, receipt)
        except Exception as error:
            if not isinstance(error, PbioError) or error.code != UNKNOWN:  # or else the receipt may yet arrive
                _undo(fs, staging, had_success)
            raise
        _finish(fs, staging, receipt, placed, outdated)


def end_writes(fs: AbstractFileSystem, stagings: Iterable[str]) -> list[UnfinishedWrite]:
    """Clear what other jobs have left. Returns the writes that may still commit."""
    pending = []
    for staging in sorted(stagings):
        with _locked(fs, staging, fcntl.LOCK_EX | fcntl.LOCK_NB) as host, if_permitted():
            write = read_write(fs, staging)
            is_gone = bool(write and host and write.intent.host == host) or _is_abandoned(fs, staging)
            if write and write.receipt is None and not is_gone:
                if not _is_stalled(fs, write):
                    pending.append(write)
                    continue
                write = _cancel(fs, write)
            with _leaving(fs, staging):
                _end(fs, staging, write, is_gone=is_gone)
    return pending


def _settle_conflict(fs: AbstractFileSystem, own: UnfinishedWrite, other: UnfinishedWrite) -> None:
    """Of two overwrites of one folder the later one wins, since the earlier one may have been killed.

    Each looks after it has stored its intent, so at least one sees the other.
    """
    scopes = [write.intent.replaces for write in (own, other) if write.intent.replaces is not None]
    if scopes and not frozenset.intersection(*scopes):
        return
    if (own.intent.began, own.staging) < (other.intent.began, other.staging):
        raise _conflict_to_error(fs, own.staging)
    write = _cancel(fs, other)
    with _leaving(fs, other.staging):
        _end(fs, other.staging, write, is_gone=False)


def _cancel(fs: AbstractFileSystem, write: UnfinishedWrite) -> UnfinishedWrite | None:
    """Keep a write from committing, unless it has, or the store would replace its receipt. Returns its state."""
    with suppress(FileNotFoundError), definite():
        probe = f"{write.staging}/_probe"
        if False in (_create(fs, probe, b"0") for _ in range(2)):
            _create(fs, f"{write.staging}/{RECEIPT}", to_stored(WriteReceipt((), write.intent.come)))
    return read_write(fs, write.staging)


def _create(fs: AbstractFileSystem, path: str, data: bytes) -> bool | None:
    """`create_file`; None if the store cannot."""
    try:
        return create_file(fs, path, [data]) if may_create(fs) else None
    except PbioError as error:
        if error.code != "PBIO_CANNOT_CREATE":
            raise
        return None


def _commit(fs: AbstractFileSystem, staging: str, receipt: WriteReceipt) -> None:
    """Create the receipt. Raises PBIO_CONCURRENT_WRITE, PBIO_OUTCOME_UNKNOWN."""
    path, data = f"{staging}/{RECEIPT}", to_stored(receipt)

    def is_cancelled() -> bool:
        if (is_created := _create(fs, path, data)) is None:
            with nullcontext() if is_local(fs) else creating_remotely(fs, path):
                write_hint(fs, path, data)
        try:
            write = read_write(fs, staging) if is_created is False else None  # a repeated request finds its own
        except PbioError as error:
            raise uncertain(path, error) from error
        return write is not None and not write.is_committed

    if find_file(fs, f"{staging}/{INTENT}") is None:
        raise _conflict_to_error(fs, staging)
    try:
        is_lost = is_cancelled()
    except PbioError as error:
        if error.code != UNKNOWN:
            raise
        try:
            is_lost = is_cancelled()
        except PbioError, OSError:
            error.hint = "the folder has all of the new rows or none: read it before you repeat an append"
            raise error from None
    if is_lost:
        raise _conflict_to_error(fs, staging)


def _finish(
    fs: AbstractFileSystem, staging: str, receipt: WriteReceipt, placed: Sequence[Summarized], outdated: Sequence[str]
) -> None:
    """The write has happened, so only old files that stay are an error: a failed append would be repeated.

    Args:
        outdated: the notes of earlier overwrites of which no file is left.
    """
    root, gone = staging.rpartition("/")[0], set(receipt.go)
    try:
        with translated(root, fs):
            _remove(fs, root, [f"{root}/{path}" for path in receipt.go])
    except PbioError as error:
        error.hint = f"queries get the new rows, but the old files stay until a write can remove them; {error.hint}"
        raise
    add_to_summary(fs, root, placed, (lambda path: path not in gone) if gone else None)
    with _leaving(fs, staging):
        _mark_success(fs, root)
        _forget(fs, staging)
        remove_files(fs, outdated)


def _undo(fs: AbstractFileSystem, staging: str, had_success: bool) -> None:
    """End one's own write after a failure. Raises PBIO_CONCURRENT_WRITE if it was cancelled, which explains any."""
    write = None
    with _leaving(fs, staging):
        _end(fs, staging, write := read_write(fs, staging), is_gone=True)
        if had_success:
            _mark_success(fs, staging.rpartition("/")[0])
    if write and write.receipt and not write.is_committed:
        raise _conflict_to_error(fs, staging) from None


def _end(fs: AbstractFileSystem, staging: str, write: UnfinishedWrite | None, *, is_gone: bool) -> None:
    """Remove what a write hides, if that is final, and then its folder, if its writer no longer needs it."""
    if write and (write.receipt or is_gone):
        present = {entry.path for entry in map_requests(fs, partial(find_file, fs), write.named) if entry}
        _remove(fs, staging.rpartition("/")[0], write.list_hidden(fs, present.__contains__))
        if not write.is_committed and write.intent.replaces != frozenset():
            remove_files(fs, [note_path(staging)])
    if is_gone or (write and write.is_committed):
        _forget(fs, staging)


def _remove(fs: AbstractFileSystem, root: str, paths: Sequence[str]) -> None:
    remove_files(fs, paths)
    _sync(fs, root, {path.rpartition("/")[0] for path in paths})


def _forget(fs: AbstractFileSystem, staging: str) -> None:
    remove_files(fs, [f"{staging}/{INTENT}"])  # first: without its receipt, it would hide the new files
    remove_folder(fs, staging)


def _mark_success(fs: AbstractFileSystem, root: str) -> None:
    requests_of(fs).write(f"{root}/{SUCCESS}", b"")  # mounted buckets refuse `touch`


def _is_stalled(fs: AbstractFileSystem, write: UnfinishedWrite) -> bool:
    if time.time() < write.intent.began + STALLED:
        return False
    return not is_recent(fs, f"{write.staging}/{INTENT}", STALLED, write.staging.rpartition("/")[0])


def _is_abandoned(fs: AbstractFileSystem, staging: str) -> bool:
    entries = filter(None, FolderTree(fs).files_below(staging) or (find_entry(fs, staging),))
    newest = max(entries, key=lambda entry: entry.version.modified, default=None)
    if newest is None or not 0 < newest.version.modified < time.time() - ABANDONED:
        return False
    return not is_recent(fs, newest.path, ABANDONED, staging.rpartition("/")[0])


def _sync(fs: AbstractFileSystem, root: str, paths: Iterable[str]) -> None:
    """Make files of a disk durable, and the folders between them and the root."""
    above = {str(place) for path in paths for place in (path, *PurePosixPath(path).parents)} if is_local(fs) else ()
    for path in sorted((path for path in above if len(path) >= len(root)), reverse=True):
        descriptor = os.open(path, os.O_RDONLY)
        try:
            os.fsync(descriptor)
        except OSError as error:
            if error.errno not in (errno.EINVAL, errno.ENOTSUP, errno.ENOSYS):  # as mounted buckets say
                raise
        finally:
            os.close(descriptor)


@contextmanager
def _locked(fs: AbstractFileSystem, staging: str, how: int) -> Iterator[str | None]:
    """The name of this machine if it holds the lock of a folder, which ends with the process; others may not see it."""
    with ExitStack() as stack:
        host = None
        with suppress(OSError):
            if is_local(fs):
                stack.callback(os.close, descriptor := os.open(staging, os.O_RDONLY))
                fcntl.flock(descriptor, how)
                host = socket.gethostname()
        yield host


@contextmanager
def _leaving(fs: AbstractFileSystem, staging: str) -> Iterator[None]:
    """For clearing that the next writer can do as well."""
    try:
        with suppress(FileNotFoundError), translated(staging, fs):
            yield
    except PbioError as error:
        log.warning("%s stays for the next write to clear: %s", full_path(fs, staging), error)


def _conflict_to_error(fs: AbstractFileSystem, staging: str) -> PbioError:
    return PbioError(
        "PBIO_CONCURRENT_WRITE",
        "another job has cancelled this write: it overwrites the same rows, or this commit has taken over an hour",
        file=full_path(fs, staging.rpartition("/")[0]),
        hint="none of its rows were written; run it again when the other job has ended",
    )
