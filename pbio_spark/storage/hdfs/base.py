"""What the native client and WebHDFS share. A file appears whole by a rename, which the name node does atomically."""

from __future__ import annotations

import posixpath
import uuid
from abc import abstractmethod
from contextlib import suppress
from typing import Any

from fsspec import AbstractFileSystem

from pbio_spark.storage.hdfs.errors import UnreachableError


def url_to_path(url: str) -> str:
    """The path of a URL as Hadoop takes it: `?`, `#` and `%` are ordinary characters, and `.` and `..` lead on.

    >>> url_to_path("hdfs://host:8020/a//b/../orders?draft/")
    '/a/orders?draft'
    """
    path = url if url.startswith("/") or "://" not in url else url.partition("://")[2].partition("/")[2]
    return posixpath.normpath("/" + path.lstrip("/"))


def _raise_unless_missing(error: OSError) -> None:
    if not isinstance(error, FileNotFoundError):
        raise error


class RenamingFileSystem(AbstractFileSystem):  # type: ignore[misc]
    """A subclass gives the requests. Names are plain, never globs, and nothing is cached."""

    root_marker = "/"

    @classmethod
    def _strip_protocol(cls, path: str) -> str:
        return url_to_path(path)

    @abstractmethod
    def _rename(self, source: str, target: str, *, replace: bool) -> None:
        """Raises FileExistsError if the target exists and must not be replaced."""

    @abstractmethod
    def _write_new(self, path: str, data: bytes) -> None:
        """Create a file, and the folders above it."""

    @abstractmethod
    def _delete(self, path: str, *, recursive: bool) -> bool:
        """Returns whether there was something to remove."""

    def exists(self, path: str, **_: Any) -> bool:
        """Unlike fsspec's own, it raises what the server raises."""
        with suppress(FileNotFoundError, NotADirectoryError):
            return bool(self.info(path))
        return False

    def walk(self, path: str, *given: Any, **named: Any) -> Any:
        """Unlike fsspec's own, it passes over no folder that cannot be listed, unless that has vanished."""
        return super().walk(path, *given, **{**named, "on_error": _raise_unless_missing})

    def pipe_file(self, path: str, value: bytes, mode: str = "overwrite", **_: Any) -> None:
        """Write a file under a temporary name, and rename it. With the mode `create`, one of racing writers wins."""
        temporary = f"{posixpath.dirname(path)}/.{uuid.uuid4().hex}.tmp"
        try:
            self._write_new(temporary, value)
            self._rename(temporary, path, replace=mode != "create")
        except OSError as error:
            if not isinstance(error, UnreachableError):  # otherwise a later cleanup treats it as a dead writer's
                with suppress(OSError):
                    self._delete(temporary, recursive=False)
            raise

    def mv(self, path1: str, path2: str, **_: Any) -> None:
        self._rename(path1, path2, replace=True)

    def rm_file(self, path: str) -> None:
        self.rm(path)

    def rm(self, path: str, recursive: bool = False, maxdepth: int | None = None) -> None:
        if not self._delete(path, recursive=recursive):
            raise FileNotFoundError(path)
