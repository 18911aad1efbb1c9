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
from contextlib import suppress
from typing import Any
from weakref import WeakSet

from pbio_spark.errors import PbioError
from pbio_spark.storage.errors import translated


class GrowingFile:
    """What the disk does not take is cut off and waits in memory, so `write` never fails; `check` and `flush` do.

    Args:
        append: continue the file, or create it.
        is_hidden: a new file, too, appears only at the first flush.
        hints: the paths of files that describe the earlier one, and go with it.

    Raises OSError, and PBIO_CANNOT_APPEND if another writer has the file.
    """

    def __init__(self, path: str, *, append: bool, is_hidden: bool = False, hints: Sequence[str] = ()) -> None:
        self.name, self._hints = path, () if append else hints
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
        try:
            fcntl.flock(self._file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except OSError as error:  # of which all others say that the file system has no locks
            if append and error.errno == errno.EWOULDBLOCK:
                self._file.close()
                hint = "close that writer first, or write another file beside it: readers take a folder"
                raise PbioError("PBIO_CANNOT_APPEND", "another writer has the file", file=path, hint=hint) from None
        self._stored = self._position = self._file.seek(0, os.SEEK_END)
        _alive.add(self)

    @property
    def is_hidden(self) -> bool:
        return self._path != self._target

    def tell(self) -> int:
        return self._position

    def seek(self, offset: int, whence: int = os.SEEK_SET) -> int:
        self._position = offset + (0, self._position, self._stored + len(self._waiting))[whence]
        return self._position

    def write(self, data: Any) -> int:
        """Add a piece, or replace an earlier one."""
        descriptor, start = self._file.fileno(), self._position - self._stored
        if start < 0:
            with translated(self.name):
                os.pwrite(descriptor, data, self._position)
        else:
            self._waiting[start : start + len(data)] = data
        self._position += len(data)
        if len(self._waiting) >= io.DEFAULT_BUFFER_SIZE and not self._has_failed:
            with suppress(PbioError):
                self._store()
        return len(data)

    def check(self) -> None:
        """Raise why the disk still does not take what waits."""
        if self._has_failed:
            self._store()

    def flush(self) -> None:
        self._store()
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
        with self._file, suppress(OSError):
            if self.is_hidden:
                os.unlink(self._path)
            fcntl.flock(self._file, fcntl.LOCK_UN)  # which a forked child would otherwise keep

    def __del__(self) -> None:
        if hasattr(self, "_stored"):
            self._flush_forgotten()

    def _flush_forgotten(self) -> None:
        if not self._file.closed and (self._waiting or self.is_hidden) and self._pid == os.getpid():
            self.flush()

    def _store(self) -> None:
        descriptor, written = self._file.fileno(), 0
        self._has_failed = True
        try:
            while written < len(self._waiting):
                rest = self._waiting[written:] if written else self._waiting
                written += os.pwrite(descriptor, rest, self._stored + written)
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
