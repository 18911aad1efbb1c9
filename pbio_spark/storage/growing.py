"""A file on a disk as one writer sees it: it grows by whole pieces, and an earlier file stays until the first flush."""

from __future__ import annotations

import atexit
import errno
import fcntl
import io
import os
import shutil
import uuid
from collections.abc import Sequence
from contextlib import ExitStack, suppress
from typing import Any
from weakref import WeakSet

from ecode.support.signals import deferring_signals
from pbio_spark.base.errors import PbioError
from pbio_spark.storage.errors import translated


def has_writer(path: str) -> bool:
    """Whether a `GrowingFile` has a file of this machine open."""
    try:
        with open(path, "rb", buffering=0) as file:
            fcntl.flock(file, fcntl.LOCK_SH | fcntl.LOCK_NB)
    except OSError as error:
        return error.errno == errno.EWOULDBLOCK
    return False


class GrowingFile:
    """What the disk does not take is cut off and waits in memory, so `write` never fails; `check` and `flush` do.

    A signal divides no call: a piece is taken whole, or not at all.

    Args:
        append: continue the file, or create it.
        is_hidden: a new file, too, appears only at the first flush. If nobody flushes it, it never appears.
        hints: the paths of files that describe the earlier one, and go with it.

    Raises OSError, and PBIO_CANNOT_APPEND if another writer has the file.
    """

    def __init__(self, path: str, *, append: bool, is_hidden: bool = False, hints: Sequence[str] = ()) -> None:
        self.name, self._hints = path, () if append else hints
        self._needs_flush = is_hidden
        self._target = self._path = os.path.realpath(path)
        self._waiting, self._has_failed, self._pid = bytearray(), False, os.getpid()
        folder, exists = os.path.dirname(self._target), os.path.exists(path)
        may_replace = os.access(folder, os.W_OK) and (not exists or os.access(path, os.W_OK))
        if not append and (is_hidden or (exists and may_replace)):
            self._path = f"{folder}/.{uuid.uuid4().hex}.tmp"
        self._file = io.FileIO(
            os.open(self._path, os.O_WRONLY | os.O_CREAT | (0 if append else os.O_TRUNC), 0o666), "w"
        )
        if exists and self.is_hidden:
            with suppress(OSError):
                shutil.copymode(path, self._path)
                earlier = os.stat(path)
                os.chown(self._path, earlier.st_uid if os.geteuid() == 0 else -1, earlier.st_gid)
        self._locks, self._is_append, self._patches = ExitStack(), append, dict[int, bytes]()
        if exists and self.is_hidden and may_replace:
            self._lock(self._locks.enter_context(io.FileIO(path, "a")))
        if not self._lock(self._file) and append:
            self._file.close()
            hint = "close that writer first, or write another file beside it: readers take a folder"
            raise PbioError("PBIO_CANNOT_APPEND", "another writer has the file", file=path, hint=hint)
        self._position: int | None = None
        """Where the next piece goes; None for the end, so that adding a piece is one statement."""
        self._stored = self._file.seek(0, os.SEEK_END)
        _alive.add(self)

    def _lock(self, file: io.FileIO) -> bool:
        """False if another writer has it. A file system may have no locks."""
        try:
            fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except OSError as error:
            return error.errno != errno.EWOULDBLOCK
        self._locks.callback(fcntl.flock, file, fcntl.LOCK_UN)  # which a forked child would otherwise keep
        return True

    @property
    def is_hidden(self) -> bool:
        return self._path != self._target

    def tell(self) -> int:
        return self._stored + len(self._waiting) if self._position is None else self._position

    def seek(self, offset: int, whence: int = os.SEEK_SET) -> int:
        end = self._stored + len(self._waiting)
        position = offset + (0, self.tell(), end)[whence]
        self._position = None if position == end else position
        return position

    def write(self, data: Any) -> int:
        """Add a piece, or replace an earlier one."""
        if self._position is None:
            self._waiting += data
        else:
            self._replace(self._position, data)
        if len(self._waiting) >= io.DEFAULT_BUFFER_SIZE and not self._has_failed:
            with deferring_signals(), suppress(PbioError):
                self._store()
        return len(data)

    def _replace(self, position: int, data: Any) -> None:
        with deferring_signals():
            if (start := position - self._stored) < 0:
                self._patches[position] = bytes(data)  # an index must not name records that are not stored
            else:
                self._waiting[start : start + len(data)] = data
            self.seek(position + len(data))

    def check(self) -> None:
        """Raise why the disk still does not take what waits."""
        if self._has_failed:
            with deferring_signals():
                self._store()

    def flush(self) -> None:
        with deferring_signals():
            self._flush()

    def _flush(self) -> None:
        self._store()
        if self._is_append and not os.fstat(self._file.fileno()).st_nlink:
            reason, hint = "the file was replaced or removed, with the appended rows", "open it again, and repeat them"
            raise PbioError("PBIO_CANNOT_APPEND", reason, file=self.name, hint=hint)
        if not (self.is_hidden or self._hints):
            return
        with translated(self.name):
            for hint in self._hints:
                with suppress(OSError):
                    os.unlink(hint)
            if self.is_hidden:
                os.fsync(self._file)
                os.replace(self._path, self._target)
        self._path, self._hints = self._target, ()

    def close(self) -> None:
        if not self._file.closed:
            try:
                self.flush()
            finally:
                self.discard()

    def discard(self) -> None:
        """Close it without what waits. A hidden file never appears."""
        if self._file.closed:
            return
        with self._file, suppress(OSError), self._locks:
            if self.is_hidden:
                os.unlink(self._path)

    def __del__(self) -> None:
        if hasattr(self, "_stored"):
            self._flush_forgotten()

    def _flush_forgotten(self) -> None:
        if self._file.closed or self._pid != os.getpid():
            return
        if self._needs_flush and self.is_hidden:  # a signal has come before its writer could give it up
            self.discard()
        elif self._waiting or self.is_hidden:
            self.flush()

    def _store(self) -> None:
        descriptor, written = self._file.fileno(), 0
        self._has_failed = True
        try:
            while written < len(self._waiting):
                rest = self._waiting[written:] if written else self._waiting
                written += os.pwrite(descriptor, rest, self._stored + written)
            for offset, data in self._patches.items():
                os.pwrite(descriptor, data, offset)
            self._patches.clear()
        except OSError:
            with translated(self.name):
                self._file.truncate(self._stored)
                raise
        self._stored, self._waiting, self._has_failed = self._stored + written, bytearray(), False


_alive = WeakSet[GrowingFile]()


@atexit.register
def _flush_all() -> None:
    """Before the modules are gone that `__del__` would need."""
    for file in list(_alive):
        file._flush_forgotten()
