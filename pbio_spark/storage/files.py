"""Opening, moving and removing files and folders."""

from __future__ import annotations

import errno
import io
import os
import stat
from collections.abc import Iterable, Iterator, Sequence
from contextlib import contextmanager, suppress
from typing import TYPE_CHECKING, Any, BinaryIO, cast

from ecode.support.remedies import recall_hint
from ecode.support.text import TextError, read_text
from pbio_spark.base.errors import PbioError
from pbio_spark.storage.buckets import bucket_of
from pbio_spark.storage.compressed import FrameIndex, decompressed
from pbio_spark.storage.download import Download
from pbio_spark.storage.errors import translated
from pbio_spark.storage.growing import GrowingFile
from pbio_spark.storage.locations import AZURE, BUCKETS, HDFS, full_path, is_local, locate, protocols
from pbio_spark.storage.upload import Upload
from pbio_spark.storage.version import FileVersion

if TYPE_CHECKING:
    from fsspec import AbstractFileSystem

_GLOB = "*?["


@contextmanager
def opened(path: str, frames: FrameIndex | None = None, spans: Iterable[range] = ()) -> Iterator[BinaryIO]:
    """A file to read; of a compressed one, the plain bytes, which `frames` locate if they are known.

    Raises what `opened_as_stored` raises; PBIO_BAD_COMPRESSION while it is read.
    """
    with opened_as_stored(path, spans) as stored:
        yield decompressed(stored, path, frames)


@contextmanager
def opened_as_stored(path: str, spans: Iterable[range] = ()) -> Iterator[BinaryIO]:
    """A file to read, compressed or not. Failures while it is open also become PbioErrors.

    It opens only regular files, since a pipe would wait for a writer. `spans` are stored bytes that will be read,
    in that order: an object store is asked for them at once.

    Raises FileNotFoundError; PBIO_NOT_FFS for a folder, a pipe or a device; PBIO_NO_PERMISSION, PBIO_FILE_SYSTEM.
    """
    # `locate` refuses paths that lead to certain folders, and takes longer for that than reading a small file.
    is_local_file = path.startswith("/") and os.path.isfile(path)
    with _opened_local(path) if is_local_file else opened_in(*locate(path), spans) as source:
        yield source


@contextmanager
def _opened_local(path: str) -> Iterator[BinaryIO]:
    with translated(path), _open_file(path) as source:
        yield source


@contextmanager
def opened_in(fs: AbstractFileSystem, plain: str, spans: Iterable[range] = ()) -> Iterator[BinaryIO]:
    """`opened_as_stored` for a path that has been located."""
    with translated(plain, fs), _open_file(plain) if is_local(fs) else open_remote(fs, plain, spans) as source:
        yield source


def open_remote(fs: AbstractFileSystem, path: str, spans: Iterable[range] = ()) -> BinaryIO:
    """A file that is not on the local disk, to read. Raises what its library raises."""
    if (bucket := bucket_of(fs)) is not None:
        return cast(BinaryIO, Download(bucket, path, spans).opened())
    return cast(BinaryIO, fs.open(path, "rb", **({"spans": spans} if _is_own_hdfs(fs) else {})))


def _is_own_hdfs(fs: AbstractFileSystem) -> bool:
    """Whether it is one of this package's clients of HDFS, which fetch ahead, and write files whole."""
    from pbio_spark.storage.hdfs.base import RenamingFileSystem

    return isinstance(fs, RenamingFileSystem)


def _open_file(path: str) -> BinaryIO:
    if (opened := _open_regular(path, 0)) is not None:
        return open(opened[0], "rb")
    raise PbioError(
        "PBIO_NOT_FFS",
        "not a file but a folder, a pipe, a socket or a device",
        file=path,
        hint="copy its content into a file, and read that",
    )


def open_file(path: str, code: str) -> BinaryIO:
    """A file on a local disk, to read, in a folder that anyone may have made.

    A link may lead anywhere and a pipe may block: both raise an error with the given code. Also raises OSError.
    """
    return open(_open_checked(path, code)[0], "rb")


def read_file(path: str, code: str, max_bytes: int) -> bytes:
    """The first bytes of a local file that does not grow. Raises as `open_file` does."""
    descriptor, size = _open_checked(path, code)
    try:
        pieces = []
        left = min(size, max_bytes)
        while left and (piece := os.read(descriptor, left)):
            pieces.append(piece)
            left -= len(piece)
        return b"".join(pieces)
    finally:
        os.close(descriptor)


def _open_checked(path: str, code: str) -> tuple[int, int]:
    try:
        if (opened := _open_regular(path, os.O_NOFOLLOW)) is not None:
            return opened
    except OSError as error:
        if error.errno not in (errno.ELOOP, errno.ENXIO):
            raise
    raise PbioError(
        code, "expected a file, found a link, a folder or a device", file=path, hint="put the file itself there"
    )


def _open_regular(path: str, flags: int) -> tuple[int, int] | None:
    """The descriptor and the size of a file; None if it is no regular one."""
    number = os.open(path, os.O_RDONLY | os.O_NONBLOCK | flags)
    status = os.fstat(number)
    if stat.S_ISREG(status.st_mode):
        return number, status.st_size
    os.close(number)
    return None


def saved_text(source: BinaryIO, name: str) -> str:
    """The text of a file that an option names. Raises PBIO_BAD_OPTION."""
    try:
        return read_text(source)
    except TextError as error:
        raise PbioError("PBIO_BAD_OPTION", str(error), file=name, hint=recall_hint(error)) from None


class _WrittenFile:
    def __init__(self, file: BinaryIO, where: str) -> None:
        self._file, self._where = file, where

    def write(self, data: Any) -> int:
        try:
            return self._file.write(data)
        except OSError:
            with translated(self._where):
                raise

    def flush(self) -> None:
        with translated(self._where):
            self._file.flush()

    def close(self) -> None:
        with translated(self._where):
            self._file.close()

    def __getattr__(self, name: str) -> Any:
        return getattr(self._file, name)


def open_to_write(fs: AbstractFileSystem, path: str) -> BinaryIO:
    """A file to write. Opening, `write`, `flush` and `close` raise what `translated` raises."""
    with translated(path, fs):
        if (bucket := bucket_of(fs)) is not None:
            bucket.check_writable(path)
            file: Any = Upload(bucket, path)
        else:
            file = open(path, "wb") if is_local(fs) else fs.open(path, "wb")  # noqa: SIM115 - the caller closes it
    return cast(BinaryIO, _WrittenFile(file, full_path(fs, path)))


def abandon(file: BinaryIO) -> None:
    """Close a file that nobody needs. An object is not stored, and a hidden file does not appear."""
    cast(Any, file).discard() if is_upload(file) or isinstance(file, GrowingFile) else file.close()


def is_upload(file: object) -> bool:
    return isinstance(file, _WrittenFile) and isinstance(file._file, Upload)


def is_pipe(file: object) -> bool:
    """Return True for a file of the operating system that cannot seek. A signal can divide a write to it."""
    raw = file._file if isinstance(file, _WrittenFile) else file
    return isinstance(raw, io.BufferedWriter | io.FileIO) and not raw.seekable()


def make_folder(fs: AbstractFileSystem, path: str) -> None:
    """Make a folder and its parents, if the file system has folders. Buckets are not made: the name may be misspelled,
    and fsspec would create any."""
    if BUCKETS.isdisjoint(protocols(fs)):
        fs.makedirs(path, exist_ok=True)


def move_file(fs: AbstractFileSystem, source: str, target: str) -> None:
    """Give a file another name. Both names are plain; fsspec's own `mv` takes some for globs."""
    if is_local(fs):
        os.replace(source, target)
    elif (bucket := bucket_of(fs)) is not None:
        bucket.copy(source, target, bucket.head(source)["size"])
        bucket.remove([source])
    elif _has_globs(fs, source + target):
        fs.cp_file(source, target)
        fs.rm_file(source)
    else:
        fs.mv(source, target)


def _has_globs(fs: AbstractFileSystem, names: str) -> bool:
    """Whether a file system might take some plain names for globs."""
    return HDFS.isdisjoint(protocols(fs)) and any(sign in names for sign in _GLOB)


def write_hint(fs: AbstractFileSystem, path: str, data: bytes) -> FileVersion | None:
    """Write a file that appears whole, but need not survive a crash. Returns its version, if the store says."""
    if (bucket := bucket_of(fs)) is not None:
        return bucket.write(path, data)
    if not is_local(fs) and _is_own_hdfs(fs):
        fs.pipe_file(path, data)
    else:
        fs.pipe_file(f"{path}.tmp", data)
        move_file(fs, f"{path}.tmp", path)
    return None


def list_names(fs: AbstractFileSystem, folder: str) -> list[str]:
    """The names in a folder, without a look at each; none if it is missing."""
    folder, paths = folder.rstrip("/"), list[str]()
    with suppress(FileNotFoundError):
        if is_local(fs):
            return sorted(os.listdir(folder)) if stat.S_ISDIR(os.stat(folder).st_mode) else []
        bucket = bucket_of(fs)
        paths = fs.ls(folder, detail=False) if bucket is None else [info["name"] for info in bucket.keys(folder)]
    return sorted({plain.rpartition("/")[2] for path in paths if (plain := path.rstrip("/")) != folder})


def remove_files(fs: AbstractFileSystem, paths: Sequence[str]) -> None:
    """Remove files, as far as they exist; from a bucket many at once."""
    if (bucket := bucket_of(fs)) is not None:
        bucket.remove(paths)
        return
    for path in paths:
        try:
            fs.rm_file(path)
        except OSError as error:  # HDFS reports a missing file as any other failure
            if not isinstance(error, FileNotFoundError) and (is_local(fs) or fs.exists(path)):
                raise


def remove_folder(fs: AbstractFileSystem, folder: str) -> None:
    """Remove a folder with everything in it, unfinished uploads too.

    The name is plain; fsspec's own `rm` takes some for globs.

    Raises FileNotFoundError on a local disk. In a bucket a folder disappears with its last file.
    """
    if is_local(fs):
        fs.rm(folder, recursive=True)
        return
    if (bucket := bucket_of(fs)) is not None:
        with suppress(OSError):  # it takes a right of its own, and not every store has it
            bucket.abort_uploads(folder)
        with suppress(FileNotFoundError):
            infos = bucket.keys(folder, flat=True)
            bucket.remove([info["name"] for info in infos if info["type"] == "file"])
            if not AZURE.isdisjoint(protocols(fs)):  # where folders may be real, and must be empty to be removed
                for path in sorted({folder, *(info["name"] for info in infos if info["type"] != "file")}, reverse=True):
                    bucket.remove([path])
        return
    fs.invalidate_cache()
    if _has_globs(fs, folder):
        for path in fs.find(folder):
            fs.rm_file(path)
        return
    if fs.exists(folder):
        fs.rm(folder, recursive=True)
