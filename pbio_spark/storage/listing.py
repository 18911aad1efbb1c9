"""What is at a path, in a folder, and above it."""

from __future__ import annotations

import errno
import os
import stat
from collections.abc import Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass
from os.path import realpath
from typing import TYPE_CHECKING, Any

from pbio_spark.errors import PbioError
from pbio_spark.storage.errors import translated
from pbio_spark.storage.locations import full_path, is_local, protocols
from pbio_spark.storage.version import FileVersion

if TYPE_CHECKING:
    from fsspec import AbstractFileSystem

SPACE = "_space.json"
"""The file that marks a folder as a channel space."""
_LISTED = frozenset({"s3", "s3a", "memory"})
"""Protocols in whose listings an empty name can be told from the folder itself."""


@dataclass(frozen=True, slots=True)
class PathEntry:
    """The target of a name in a folder; links are followed.

    Attributes:
        path: in the form of the file system.
        kind: `other` is a pipe, a socket or a device.
    """

    path: str
    kind: str
    version: FileVersion

    @property
    def name(self) -> str:
        return self.path.rpartition("/")[2]


def find_entry(fs: AbstractFileSystem, path: str) -> PathEntry | None:
    """The entry at a path, or None. Raises PBIO_NO_PERMISSION, PBIO_PATH_NOT_FOUND for a bad link, PBIO_FILE_SYSTEM."""
    with translated(path, fs), suppress(FileNotFoundError, NotADirectoryError):
        return _entry(path, os.stat(path)) if is_local(fs) else _remote_entry(fs.info(path))
    return None


def folder_entries(fs: AbstractFileSystem, folder: str) -> dict[str, PathEntry]:
    """The entries of a folder, by name, without broken links and entries that vanish meanwhile.

    Raises FileNotFoundError, PBIO_NO_PERMISSION, PBIO_FILE_SYSTEM.
    """
    found: dict[str, PathEntry] = {}
    with translated(folder, fs):
        if not is_local(fs):
            for info in fs.ls(folder, detail=True):
                if (entry := _remote_entry(info)).path != folder.rstrip("/"):
                    found[entry.name] = entry
                else:
                    _check_listed(full_path(fs, folder), info)
            return found
        with os.scandir(folder) as names:
            for name in names:
                try:
                    found[name.name] = _entry(f"{folder.rstrip('/')}/{name.name}", name.stat())
                except OSError as error:
                    if error.errno not in (errno.ENOENT, errno.ELOOP, errno.ENOTDIR):
                        raise
    return found


def space_above(fs: AbstractFileSystem, *paths: str) -> str | None:
    """The root of the channel space that contains one of the paths, with its protocol unless it is local.

    It looks for one file in each folder above the paths, but not on a web server, which holds no space and may answer
    to any name.
    """
    if "http" in protocols(fs):
        return None
    for folder in dict.fromkeys(folder for path in paths for folder in _upwards(fs, path)):
        # A user may lack permission for the folders above.
        with translated(folder, fs), suppress(FileNotFoundError, NotADirectoryError, PermissionError):
            fs.info(f"{folder.rstrip('/')}/{SPACE}")
            return full_path(fs, folder)
    return None


def _upwards(fs: AbstractFileSystem, path: str) -> Iterator[str]:
    """A path and the folders above it, the nearest first."""
    folder = realpath(path) if is_local(fs) else path.rstrip("/")
    yield folder
    while (above := fs._parent(folder)) not in ("", folder):
        folder = above
        yield folder


def _check_listed(folder: str, info: Mapping[str, Any]) -> None:
    """Raise PBIO_BAD_PATH for an entry with an empty name in a folder's listing: no path leads to what is below it.

    An empty object of that name marks the folder itself, as the consoles of stores make them.
    """
    is_empty_name = info["name"].endswith("/") and (info["type"] == "directory" or info["size"])
    if not is_empty_name or folder.partition("://")[0] not in _LISTED:
        return
    raise PbioError(
        "PBIO_BAD_PATH",
        f"the bucket holds objects whose keys begin with {info['name'] + '/'!r}: no path leads to them",
        file=folder,
        hint="copy these objects to keys without an empty name between slashes, and remove them; or load single files",
    )


def _entry(path: str, found: os.stat_result) -> PathEntry:
    kind = "folder" if stat.S_ISDIR(found.st_mode) else "file" if stat.S_ISREG(found.st_mode) else "other"
    return PathEntry(path, kind, FileVersion.of_stat(found))


def _remote_entry(info: Mapping[str, Any]) -> PathEntry:
    kind = {"directory": "folder", "file": "file"}.get(info["type"], "other")
    return PathEntry(info["name"].rstrip("/"), kind, FileVersion.of_info(info))
