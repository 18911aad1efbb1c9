"""What is at a path, in a folder, and above it.

A bucket has no folders, but tools mark them with empty objects. An empty object is such a marker, and no file, if its
key ends with `/` or `_$folder$`, if its name is `k=v`, or if there are keys below it.
"""

from __future__ import annotations

import errno
import os
import stat
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import nullcontext, suppress
from dataclasses import dataclass
from itertools import compress
from os.path import realpath
from typing import TYPE_CHECKING, Any

from pbio_spark.base.errors import PbioError
from pbio_spark.storage.buckets import Bucket, Info, bucket_of, common_prefix
from pbio_spark.storage.errors import if_permitted, translated
from pbio_spark.storage.locations import full_path, is_local, protocols
from pbio_spark.storage.pool import at_once
from pbio_spark.storage.version import FileVersion

if TYPE_CHECKING:
    from fsspec import AbstractFileSystem


SPACE = "_space.json"
"""The file that marks a folder as a channel space."""
_MARKER = "_$folder$"
_NO_VERSION = FileVersion(0, 0.0)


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
    if (bucket := bucket_of(fs)) is not None and "/" in path:
        return _object_or_folder(bucket, path, bucket.has_keys)
    return find_file(fs, path)


def find_file(fs: AbstractFileSystem, path: str) -> PathEntry | None:
    """`find_entry` for the path of a file. In a bucket it takes one request, and finds no folder."""
    with translated(path, fs), suppress(FileNotFoundError, NotADirectoryError):
        if is_local(fs):
            return _entry(path, os.stat(path))
        bucket = bucket_of(fs)
        return _remote_entry(fs.info(path) if bucket is None or "/" not in path else bucket.head(path))
    return None


def _object_or_folder(bucket: Bucket, path: str, has_keys: Callable[[str], bool]) -> PathEntry | None:
    """The entry at a path in a bucket. The rights to the object, or those to the keys below it, are enough."""
    fs, entry, refusal = bucket.fs, None, None
    try:
        entry = find_file(fs, path)
    except PbioError as error:
        if error.code != "PBIO_NO_PERMISSION":
            raise
        refusal = error
    if entry is not None and (entry.version.size or entry.kind == "folder"):
        return entry
    with nullcontext() if entry is None else if_permitted(), translated(path, fs), suppress(FileNotFoundError):
        if has_keys(path):
            return PathEntry(path, "folder", _NO_VERSION)
    if refusal is not None:
        folder, _, name = path.rpartition("/")
        beside: list[Info] = []
        with if_permitted(), translated(path, fs), suppress(FileNotFoundError):
            beside = bucket.keys(folder, prefix=name)
        if any(info["name"] == path for info in beside):
            raise refusal
    return entry


def folder_entries(fs: AbstractFileSystem, folder: str) -> dict[str, PathEntry]:
    """The entries of a folder, by name, without broken links and entries that vanish meanwhile.

    In a bucket a file and a folder can have one name; the folder is then under that name and a slash.

    Raises FileNotFoundError, PBIO_NO_PERMISSION, PBIO_FILE_SYSTEM; PBIO_BAD_PATH for keys with an empty name.
    """
    found: dict[str, PathEntry] = {}
    if bucket_of(fs) is not None:
        return FolderTree(fs).entries(folder)
    with translated(folder, fs):
        if not is_local(fs):
            for info in fs.ls(folder, detail=True):
                if (entry := _remote_entry(info)).path != folder.rstrip("/"):
                    found[entry.name] = entry
                elif "memory" in protocols(fs) and info["name"].endswith("/"):
                    raise _empty_name_to_error(fs, entry.path)
            return found
        with os.scandir(folder) as names:
            for name in names:
                try:
                    found[name.name] = _entry(f"{folder.rstrip('/')}/{name.name}", name.stat())
                except OSError as error:
                    if error.errno not in (errno.ENOENT, errno.ELOOP, errno.ENOTDIR):
                        raise
    return found


def map_requests[T, R](fs: AbstractFileSystem, function: Callable[[T], R], items: Iterable[T]) -> list[R]:
    """The results of calls that look at a file system; in a bucket they run at once."""
    return list(map(function, items)) if bucket_of(fs) is None else at_once(function, items)


class FolderTree:
    """The folders of a file system as one query sees them. Of a bucket, nothing is asked twice.

    Its methods raise what `find_entry` and `folder_entries` raise.
    """

    def __init__(self, fs: AbstractFileSystem) -> None:
        self.fs, self._bucket = fs, bucket_of(fs)
        self._folders: dict[str, dict[str, PathEntry]] = {}
        self._whole: set[str] = set()
        """The folders below which everything is known."""

    def entry(self, path: str) -> PathEntry | None:
        folder, _, name = path.rpartition("/")
        if folder in self._folders:
            return self._folders[folder].get(name)
        if self._bucket is None or not folder:
            return find_entry(self.fs, path)
        return _object_or_folder(self._bucket, path, lambda path: self._listed(path) is not None)

    def has_listed(self, folder: str) -> bool:
        return folder in self._folders

    def lacks(self, folder: str, name: str) -> bool:
        """Whether a listing has shown that a name is not in a folder."""
        return folder in self._folders and name not in self._folders[folder]

    def file(self, path: str) -> PathEntry | None:
        """As `find_file`."""
        return self.entry(path) if path.rpartition("/")[0] in self._folders else find_file(self.fs, path)

    def entries(self, folder: str) -> dict[str, PathEntry]:
        if self._bucket is None:
            return folder_entries(self.fs, folder)
        with translated(folder, self.fs):
            entries = self._listed(folder := folder.rstrip("/"))
        if entries is None:
            raise FileNotFoundError(errno.ENOENT, os.strerror(errno.ENOENT), folder)
        if "" in entries or "/" in entries:
            raise _empty_name_to_error(self.fs, folder)
        return entries

    def expect(self, folder: str, names: Sequence[str]) -> None:
        """List everything below some folders in a folder. In a bucket that takes a request for each 1,000 objects."""
        if self._bucket is None or not names or folder in self._whole:
            return
        prefix = f"{names[0]}/" if len(names) == 1 else common_prefix(names)
        with translated(folder, self.fs), suppress(FileNotFoundError):
            below = _keys_to_folders(folder, self._bucket.keys(folder, flat=True, prefix=prefix))
            below.pop(folder, None)  # of which only a part was listed
            self._folders |= below
            self._whole.update(below)

    def files_below(self, folder: str) -> list[PathEntry]:
        """All files below a folder that is not local, hidden ones too."""
        with translated(folder, self.fs), suppress(FileNotFoundError):
            if self._bucket is None:
                return list(map(_remote_entry, self.fs.find(folder, detail=True).values()))
            below = _keys_to_folders(folder, self._bucket.keys(folder, flat=True))
            return [entry for entries in below.values() for entry in entries.values() if entry.kind == "file"]
        return []

    def _listed(self, folder: str) -> dict[str, PathEntry] | None:
        assert self._bucket is not None
        if folder not in self._folders:
            entries = _keys_to_folders(folder, self._bucket.keys(folder)).get(folder)
            if entries is None:
                return None
            self._folders[folder] = entries
        return self._folders[folder]


def _keys_to_folders(root: str, infos: Iterable[Info]) -> dict[str, dict[str, PathEntry]]:
    """The entries of a folder and of those below it, as far as a listing of a bucket shows them."""
    folders: dict[str, dict[str, PathEntry]] = {}
    files: list[PathEntry] = []

    def add_folder(path: str) -> None:
        if path not in folders:
            folders[path] = {}
            if len(path) > len(root):
                above, _, name = path.rpartition("/")
                add_folder(above)
                folders[above][name] = PathEntry(path, "folder", _NO_VERSION)

    for info in infos:
        path = info["name"]
        above, _, name = path.rpartition("/")
        if info["type"] == "directory":
            add_folder(path)
        elif not info["size"] and (not name or name.endswith(_MARKER) or "=" in name):
            add_folder(path.removesuffix(_MARKER).removesuffix("/"))
        else:
            add_folder(above)
            files.append(PathEntry(path, "file", FileVersion.of_info(info)))
    for file in files:
        above, _, name = file.path.rpartition("/")
        entries = folders[above]
        if name in entries:
            if not file.version.size:
                continue
            entries[f"{name}/"] = entries[name]
        entries[name] = file
    return folders


def space_above(fs: AbstractFileSystem, *paths: str, tree: FolderTree | None = None) -> str | None:
    """The root of the channel space that contains one of the paths, with its protocol unless it is local.

    It looks for one file in each folder above the paths, but not on a web server, which holds no space and may answer
    to any name.
    """
    if "http" in protocols(fs):
        return None

    tree = tree or FolderTree(fs)

    def is_space(folder: str) -> bool:
        with if_permitted():  # a user may lack permission for the folders above
            return tree.file(f"{folder.rstrip('/')}/{SPACE}") is not None
        return False

    folders = list(dict.fromkeys(folder for path in paths for folder in _upwards(fs, path)))
    spaces = compress(folders, map_requests(fs, is_space, folders))
    return next((full_path(fs, folder) for folder in spaces), None)


def _upwards(fs: AbstractFileSystem, path: str) -> Iterator[str]:
    """A path and the folders above it, the nearest first."""
    folder = realpath(path) if is_local(fs) else path.rstrip("/")
    yield folder
    while (above := fs._parent(folder)) not in ("", folder):
        folder = above
        yield folder


def _empty_name_to_error(fs: AbstractFileSystem, folder: str) -> PbioError:
    return PbioError(
        "PBIO_BAD_PATH",
        f"the bucket holds objects whose keys begin with {folder + '//'!r}: no path leads to them",
        file=full_path(fs, folder),
        hint="copy these objects to keys without an empty name between slashes, and remove them; or load single files",
    )


def _entry(path: str, found: os.stat_result) -> PathEntry:
    kind = "folder" if stat.S_ISDIR(found.st_mode) else "file" if stat.S_ISREG(found.st_mode) else "other"
    return PathEntry(path, kind, FileVersion.of_stat(found))


def _remote_entry(info: Mapping[str, Any]) -> PathEntry:
    kind = {"directory": "folder", "file": "file"}.get(info["type"], "other")
    return PathEntry(info["name"].rstrip("/"), kind, FileVersion.of_info(info))
