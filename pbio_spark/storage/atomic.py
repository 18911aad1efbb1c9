"""Files that appear whole: created only if they are new, or replaced.

On a local disk a file is written under another name, synced, and then linked to its name, which fails if the name is
taken. Object stores do the same with a conditional request, and HDFS with a rename. Call everything here inside
`translated`.
"""

from __future__ import annotations

import errno
import os
import uuid
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, suppress
from typing import TYPE_CHECKING, Any

from pbio_spark.base.errors import PbioError
from pbio_spark.base.extras import install_hint
from pbio_spark.storage.buckets import requests_of
from pbio_spark.storage.errors import is_repeated, translated, uncertain
from pbio_spark.storage.locations import is_local, protocols

if TYPE_CHECKING:
    from fsspec import AbstractFileSystem

CREATING_STORES = f"on a local disk, on NFS, in S3, Azure or GCS, or on HDFS after {install_hint('hdfs')}"
"""For hints: where a file can be created only if it is new."""


def may_create(fs: AbstractFileSystem) -> bool:
    """Whether a file system has its own way to create a file only if it is new, which a probe can then test.

    fsspec's general way looks first and writes then: it passes any probe, and loses races.
    """
    if is_local(fs):
        return True
    from fsspec import AbstractFileSystem

    is_own = type(fs).pipe_file is not AbstractFileSystem.pipe_file or fs.async_impl
    return is_own and "http" not in protocols(fs)


def create_file(fs: AbstractFileSystem, path: str, pieces: Sequence[Any]) -> bool:
    """Create a file of some buffers durably; returns False, with nothing changed, if it exists.

    Raises PBIO_OUTCOME_UNKNOWN, and PBIO_CANNOT_CREATE for a disk without hard links or a store without conditions.
    """
    if is_local(fs):
        return _write_local(path, pieces, _link)
    with creating_remotely(fs, path):
        return requests_of(fs).create(path, b"".join(pieces))


def replace_file(fs: AbstractFileSystem, path: str, data: bytes, *, is_shared: bool = False) -> None:
    """Create a file durably, or replace it as a whole. Raises PBIO_OUTCOME_UNKNOWN.

    If it `is_shared`, it is as readable as its folder, whatever the umask.
    """
    if is_local(fs):
        _write_local(path, [data], _replace_shared if is_shared else os.replace)
        return
    with translated(path, is_sent=True):
        requests_of(fs).write(path, data)


@contextmanager
def creating_remotely(fs: AbstractFileSystem, path: str) -> Iterator[None]:
    """Translate the errors of a request that makes a new file in a store.

    Libraries repeat a request whose reply is lost, at several levels and not always with a trace. If the store refuses
    the repetition, as when a token has expired meanwhile, the first request may still have made the file. So a refusal
    is PBIO_OUTCOME_UNKNOWN, unless the store shows that the file is missing and no earlier request is known.
    """
    try:
        with translated(path, is_sent=True):
            yield
    except PbioError as error:
        is_refused = error.code in ("PBIO_NO_PERMISSION", "PBIO_NO_ROOM")
        if not is_refused or not (is_repeated(error) or _may_exist(fs, path)):
            raise
        cause = error.__cause__ or error
        raise uncertain(path, cause) from cause


def _may_exist(fs: AbstractFileSystem, path: str) -> bool:
    try:
        with suppress(PbioError), translated(path):
            requests_of(fs).head(path)
    except FileNotFoundError:
        return False
    return True


def _write_local(path: str, pieces: Sequence[Any], name: Callable[[str, str], None]) -> bool:
    """Write and sync a file under a temporary name, and let `name` give it its own; False if that is taken."""
    temporary = f"{os.path.dirname(path)}/.{uuid.uuid4().hex}.tmp"
    with _synced_folder(path) as sync:
        try:
            with open(temporary, "xb") as file:
                for piece in pieces:
                    file.write(piece)
                file.flush()
                os.fsync(file.fileno())
            written = os.stat(temporary)
            try:
                name(temporary, path)
            except FileExistsError:
                return False
            except OSError, PbioError:
                # A network file system may report this although the file has its name.
                if not _stands(path, written):
                    raise
        finally:
            with suppress(OSError):  # a later cleanup treats it as a dead writer's
                os.unlink(temporary)
        sync()
    return True


def _replace_shared(temporary: str, path: str) -> None:
    with suppress(OSError):  # some file systems have no modes
        os.chmod(temporary, os.stat(temporary).st_mode | (os.stat(os.path.dirname(path)).st_mode & 0o044))
    os.replace(temporary, path)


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
