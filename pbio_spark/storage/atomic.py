"""Files that appear whole: created only if they are new, or replaced.

On a local disk a file is written under another name, synced, and then linked to its name, which fails if the name is
taken. Object stores do the same with a conditional request. Call everything here inside `translated`.
"""

from __future__ import annotations

import errno
import os
import uuid
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, contextmanager, suppress
from typing import TYPE_CHECKING, Any

from pbio_spark.errors import PbioError
from pbio_spark.storage.backoff import Backoff
from pbio_spark.storage.errors import is_conflict, translated, uncertain
from pbio_spark.storage.locations import is_local

if TYPE_CHECKING:
    from fsspec import AbstractFileSystem

CONFLICT_RETRIES = 6
"""How often a conditional request that met another is repeated."""


def create_file(fs: AbstractFileSystem, path: str, pieces: Sequence[Any]) -> bool:
    """Create a file of some buffers durably; returns False, with nothing changed, if it exists.

    Raises PBIO_OUTCOME_UNKNOWN, and PBIO_CANNOT_CREATE for a disk without hard links.
    """
    if is_local(fs):
        return _filled(path, pieces).finish()
    backoff, retries = Backoff(0.05, 1.6, jitter=True), CONFLICT_RETRIES
    while True:
        try:
            with translated(path, is_sent=True), suppress(FileExistsError):
                fs.pipe_file(path, b"".join(pieces), mode="create")
                return True
            return False
        except PbioError as error:
            if not (retries and is_conflict(error)):
                raise
        retries -= 1
        backoff.sleep()


def replace_file(fs: AbstractFileSystem, path: str, data: bytes) -> None:
    """Create a file durably, or replace it as a whole. Raises PBIO_OUTCOME_UNKNOWN."""
    if is_local(fs):
        _filled(path, [data]).finish(overwrite=True)
        return
    with translated(path, is_sent=True):
        fs.pipe_file(path, data)


def _filled(path: str, pieces: Sequence[Any]) -> NewFile:
    file = NewFile(path)
    try:
        for piece in pieces:
            file.write(piece)
    except BaseException:
        file.discard()
        raise
    return file


class NewFile:
    """A local file that grows under a temporary name, and gets its own when complete.

    After `finish` or `discard` it can no longer be used.
    """

    def __init__(self, path: str) -> None:
        self.path = path
        self._temporary = f"{os.path.dirname(path)}/.{uuid.uuid4().hex}.tmp"
        with ExitStack() as stack:
            self._sync = stack.enter_context(_synced_folder(path))
            self._file = stack.enter_context(open(self._temporary, "xb"))
            self._open = stack.pop_all()

    def write(self, data: Any) -> None:
        """Append bytes, or a buffer."""
        self._file.write(data)

    def finish(self, *, overwrite: bool = False) -> bool:
        """Sync the file to the disk and give it its name. Returns and raises as `create_file` does."""
        try:
            self._file.flush()
            os.fsync(self._file.fileno())
            self._file.close()
            written = os.stat(self._temporary)
            try:
                (os.replace if overwrite else _link)(self._temporary, self.path)
            except FileExistsError:
                return False
            except (OSError, PbioError):
                # A network file system may report this although the file has its name.
                if not _stands(self.path, written):
                    raise
            finally:
                self._tidy()
            self._sync()
        finally:
            self.discard()
        return True

    def discard(self) -> None:
        """Abandon the file, unless it has its name."""
        with suppress(OSError):  # a disk may be so full that not even closing succeeds
            self._open.close()
        self._tidy()

    def _tidy(self) -> None:
        """Remove the temporary name. If that fails, a later cleanup treats it as a dead writer's."""
        temporary, self._temporary = self._temporary, ""
        if temporary:
            with suppress(OSError):
                os.unlink(temporary)


def _link(temporary: str, path: str) -> None:
    """Give a file of this program a second name. Raises OSError, and PBIO_CANNOT_CREATE where none can have one."""
    try:
        os.link(temporary, path)
    except OSError as error:
        if error.errno not in (errno.EPERM, errno.ENOTSUP, errno.EOPNOTSUPP, errno.ENOSYS):
            raise
        reason = "the file system has no hard links, so it cannot create a complete file only if it is new"
        hint = "use a local disk or NFS; name a bucket by its URL (s3://...), not through a mount"
        raise PbioError("PBIO_CANNOT_CREATE", reason, file=path, hint=hint) from error


def sync_folder(path: str) -> None:
    """Sync a folder: a new name is safe only once its folder is on the disk."""
    with _synced_folder(f"{path}/") as sync:
        sync()


@contextmanager
def _synced_folder(path: str) -> Iterator[Callable[[], None]]:
    """A function that syncs the folder of a file. The folder is opened before anything is written, because opening may
    fail."""
    above = os.path.dirname(path)
    with translated(above):
        folder = os.open(above, os.O_RDONLY)

    def sync() -> None:
        try:
            os.fsync(folder)
        except OSError as error:
            raise uncertain(path, error) from error

    try:
        yield sync
    finally:
        os.close(folder)


def _stands(path: str, written: os.stat_result) -> bool:
    """Whether a file is at a path. Raises PBIO_OUTCOME_UNKNOWN if that cannot be determined."""
    try:
        return os.path.samestat(os.lstat(path), written)
    except FileNotFoundError:
        return False
    except OSError as error:
        raise uncertain(path, error) from error
