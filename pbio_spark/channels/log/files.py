"""Files that appear once and whole: a log on a file system consists of these (design.md decision 21).

A file system that cannot create a file only if it is new is refused, because two writers could both believe that they
were first.
"""

from __future__ import annotations

import os
import shutil
from collections.abc import Callable, Iterator, Sequence
from contextlib import AbstractContextManager, ExitStack, contextmanager, suppress
from tempfile import SpooledTemporaryFile
from typing import Any, BinaryIO, TypeAlias, TypeVar, cast

from pbio_spark.base.errors import PathNotFoundError, PbioError
from pbio_spark.base.keywords import check_storage_options
from pbio_spark.channels.layout import FOLDERS, LOG, gone_path, is_own, is_temporary, new_temporary_path
from pbio_spark.storage.atomic import CREATING_STORES, create_file, may_create, replace_file, sync_folder
from pbio_spark.storage.buckets import requests_of
from pbio_spark.storage.clock import is_recent
from pbio_spark.storage.errors import definite, translated
from pbio_spark.storage.files import list_names, make_folder, open_file, open_remote, read_file, remove_files
from pbio_spark.storage.listing import find_entry, space_above
from pbio_spark.storage.locations import full_path, is_local, locate, protocols
from pbio_spark.storage.reconnect import Reconnecting
from pbio_spark.storage.settings import with_options
from pbio_spark.storage.version import FileVersion

_ALL = 1 << 40
"""More bytes than any file has."""

T = TypeVar("T")
Path: TypeAlias = "str | os.PathLike[str]"

MOST_IN_MEMORY = 64 << 20
"""The bytes of the largest file that is kept in memory when it is fetched from a store; larger ones go to a disk."""


class Folder(Reconnecting):
    """A folder on some file system; all paths below are relative to it.

    Raises PBIO_CANNOT_CREATE for a file system without exclusive creation. All methods raise PBIO_NO_PERMISSION and
    PBIO_NO_ROOM if the file system refuses, and PBIO_FILE_SYSTEM for any other failure. Those that write raise
    PBIO_OUTCOME_UNKNOWN if the write may have succeeded after all, for instance because a reply was lost, and
    PBIO_NO_SPACE if the space is gone. On a local disk, those that read raise PBIO_BAD_LOG for anything but a file.
    """

    def __init__(self, root: Path, **storage_options: Any) -> None:
        """`storage_options` are arguments for fsspec, or options `storage.*`."""
        root = with_options(root, storage_options)
        # Changes by others must be visible at once, so this file system must not cache listings.
        self._fs, path = locate(root, use_listings_cache=False)
        self.is_local = is_local(self._fs)
        check_storage_options(storage_options, is_local=self.is_local)
        self.root = root = os.fsdecode(root)
        self._path = path.rstrip("/")
        names = set(protocols(self._fs))
        if not may_create(self._fs):
            raise PbioError(
                "PBIO_CANNOT_CREATE",
                f"the file system ({' or '.join(sorted(names))}) cannot create a file only if it is new",
                file=root,
                hint=f"keep a channel space {CREATING_STORES}",
            )
        self._needs_probe = not self.is_local and "memory" not in names

    def path(self, name: str) -> str:
        """The path of a file, for messages and other readers."""
        return f"{self._path}/{name}"

    @property
    def location(self) -> str | None:
        """Where the folder is, with links resolved; None if only this process sees it."""
        if self.is_local:
            return os.path.realpath(self._path)
        if "s3" not in protocols(self._fs):
            return None if "memory" in protocols(self._fs) else str(full_path(self._fs, self._path))
        settings = getattr(self._fs, "client_kwargs", None) or {}
        server = getattr(self._fs, "endpoint_url", None) or settings.get("endpoint_url")
        server = server or os.environ.get("AWS_ENDPOINT_URL_S3") or os.environ.get("AWS_ENDPOINT_URL") or ""
        return f"s3://{self._path}@{server}"

    @property
    def is_there(self) -> bool:
        """Whether the folder exists; on a file system without folders, whether it holds something."""
        return (entry := find_entry(self._fs, self._path)) is not None and entry.kind == "folder"

    @property
    def is_file(self) -> bool:
        """Whether the path is a file instead of a folder."""
        return (entry := find_entry(self._fs, self._path)) is not None and entry.kind == "file"

    def space_above(self) -> str | None:
        """The root of the channel space that the folder is or is inside; None if there is none."""
        return space_above(self._fs, self._path)

    def make(self, *names: str) -> None:
        """Make folders, if the file system has them."""
        for name in names:
            try:
                with self._asking(name), definite():
                    make_folder(self._fs, self.path(name))
                    if self.is_local:
                        sync_folder(self._path)
            except FileNotFoundError:
                hint = "make the folder or the bucket first, or check its name"
                raise PathNotFoundError(
                    "PBIO_PATH_NOT_FOUND", "folder not found", file=self.path(name), hint=hint
                ) from None

    def read(self, name: str, most: int | None = None) -> bytes | None:
        """The bytes of a file, at most `most` + 1; None if it does not exist."""
        length = _ALL if most is None else most + 1
        if self.is_local:
            try:
                return read_file(self.path(name), "PBIO_BAD_LOG", length)
            except FileNotFoundError, NotADirectoryError:
                return None
            except Exception:
                with self._asking(name):  # only now, since that takes longer than to read a commit
                    raise
        with suppress(FileNotFoundError):
            return self.read_part(name, 0, length)
        return None

    def read_part(self, name: str, start: int, length: int) -> bytes:
        """Some bytes of a file; fewer at its end. Raises FileNotFoundError."""
        with self._asking(name):
            if self.is_local:
                with open_file(self.path(name), "PBIO_BAD_LOG") as file:
                    file.seek(start)
                    return file.read(min(length, max(os.fstat(file.fileno()).st_size - start, 0)))
            return requests_of(self._fs).read(self.path(name), range(start, start + max(length, 1)))[0][:length]

    def open(self, name: str) -> Any:
        """A binary file to read. Raises FileNotFoundError."""
        with self._asking(name):
            path = self.path(name)
            return open_file(path, "PBIO_BAD_LOG") if self.is_local else open_remote(self._fs, path)

    @contextmanager
    def fetched(self, name: str) -> Iterator[BinaryIO | None]:
        """A file to read in any order and more than once, on this machine: from a store it is copied. None if it does
        not exist."""
        with ExitStack() as stack:
            found: BinaryIO | None = None
            with suppress(FileNotFoundError), self._asking(name):
                source = stack.enter_context(self.open(name))
                if self.is_local:
                    found = source
                else:
                    copy = stack.enter_context(SpooledTemporaryFile(MOST_IN_MEMORY))
                    shutil.copyfileobj(source, copy, 1 << 20)
                    found = cast("BinaryIO", copy)
            with self._asking(name):
                yield found

    def size(self, name: str) -> int | None:
        """The size of a file in bytes; None if it does not exist."""
        with suppress(FileNotFoundError), self._asking(name):
            if self.is_local:
                return os.stat(self.path(name)).st_size
            return int(requests_of(self._fs).head(self.path(name))["size"])
        return None

    def modified(self, name: str) -> float:
        """When a file was written, in seconds since 1970 UTC. Raises FileNotFoundError."""
        with self._asking(name):
            if self.is_local:
                return os.stat(self.path(name)).st_mtime
            return FileVersion.of_info(requests_of(self._fs).head(self.path(name))).modified

    def now(self) -> float:
        """The time stamp that a file written now would get: the store's, which may differ from this machine's clock."""
        name = new_temporary_path()
        with definite():
            self.replace(name, b"")
        try:
            return self.modified(name)
        finally:
            self.remove(name)

    def is_recent(self, name: str, seconds: float) -> bool:
        """Whether the store's clock shows that a file is younger than some seconds; False if it cannot tell."""
        return is_recent(self._fs, self.path(name), seconds, self.path(LOG))

    def is_given_up(self, data_path: str) -> bool:
        """Whether a vacuum on a full disk has removed a data file of expired events, which the log may still keep.

        The mark is removed after the log has the trim, so ask this first, and then read the log.
        """
        return self.size(data_path) is None and self.size(gone_path(data_path)) is not None

    def strangers(self) -> list[str]:
        """Foreign files in the folders of a space, which programs neither read nor remove."""
        return [f"{sub}/{name}" for sub in FOLDERS for name in self.names(sub) if not is_own(sub, name)]

    def names(self, folder: str, *, temporary: bool = False) -> list[str]:
        """The names in a folder (`""`: this one), sorted: of complete files, or of those still being written."""
        with self._asking(folder):
            return [name for name in list_names(self._fs, self.path(folder)) if is_temporary(name) is temporary]

    def create(self, name: str, data: bytes | Sequence[Any]) -> bool:
        """Create a file durably, unless it exists: then return False and change nothing.

        Args:
            data: bytes, or a sequence of buffers.

        Raises PBIO_CANNOT_CREATE if the file system turns out to lack exclusive creation.
        """
        if self._needs_probe:
            self._probe()
        return self._create(name, data)

    def _probe(self) -> None:
        """Create one file twice: some stores, proxies and clients ignore the condition of a request."""
        name = new_temporary_path()
        with definite():
            self._create(name, b"")
            overwrites = self._create(name, b"")
        with suppress(PbioError):  # a publisher need not be allowed to remove files
            self.remove(name)
        if overwrites:
            reason = "the store overwrites a file that it should create only if it is new, which loses commits"
            hint = "use a store and proxies that honour If-None-Match, and a current s3fs, adlfs or gcsfs"
            raise PbioError("PBIO_CANNOT_CREATE", reason, file=self.root, hint=hint)
        self._needs_probe = False

    def _create(self, name: str, data: bytes | Sequence[Any]) -> bool:
        pieces: Sequence[Any] = [data] if isinstance(data, bytes) else data
        return self._written(name, lambda: create_file(self._fs, self.path(name), pieces))

    def add(self, name: str, data: bytes | Sequence[Any]) -> None:
        """Create a file that is used only once another names it: if that fails, nothing has happened."""
        with definite():
            self._create(name, data)

    def replace(self, name: str, data: bytes, *, is_shared: bool = False) -> None:
        """Create a file or replace it as a whole; see `replace_file`."""
        self._written(name, lambda: replace_file(self._fs, self.path(name), data, is_shared=is_shared))

    def remove(self, name: str) -> None:
        """Remove a file, if it exists."""
        with self._asking(name):
            remove_files(self._fs, [self.path(name)])

    def _asking(self, name: str) -> AbstractContextManager[None]:
        """Turn any failure of a read access into a PbioError, PBIO_FILE_SYSTEM by default."""
        return translated(self.path(name) if name else self._path, self._fs)

    def _written(self, name: str, write: Callable[[], T]) -> T:
        """The result of writing a file. A copied space may lack folders that were empty."""
        with suppress(FileNotFoundError), self._asking(name):
            return write()
        if self.is_local and os.path.isdir(self._path):
            self.make(os.path.dirname(name))
            with suppress(FileNotFoundError), self._asking(name):
                return write()
        raise self._gone()

    def _gone(self) -> PbioError:
        return PathNotFoundError(
            "PBIO_NO_SPACE",
            "the space is gone",
            file=self.root,
            hint="it was removed while this program used it; open it again if it was created again",
        )
