"""`LocalDisk`: the local file system without fsspec, whose import each of Spark's processes would wait for."""

import os
import shutil
from typing import Any


class LocalDisk:
    """Has the methods of fsspec's `LocalFileSystem` that reads and writes call. Paths are absolute and plain."""

    protocol = ("file", "local")

    def __reduce__(self) -> str:
        return "LOCAL_DISK"

    def __getattr__(self, name: str) -> Any:
        """Leave any other method to fsspec."""
        if name.startswith("__"):
            raise AttributeError(name)
        from fsspec.implementations.local import LocalFileSystem

        return getattr(LocalFileSystem(), name)

    def invalidate_cache(self) -> None:
        """Do nothing, since no listing is kept."""

    def isfile(self, path: str) -> bool:
        return os.path.isfile(path)

    def makedirs(self, path: str, exist_ok: bool = False) -> None:
        os.makedirs(path, exist_ok=exist_ok)

    def pipe_file(self, path: str, data: bytes) -> None:
        with open(path, "wb") as file:
            file.write(data)

    def rm_file(self, path: str) -> None:
        os.remove(path)

    def rm(self, path: str, recursive: bool = False) -> None:
        """Remove a file, a link, or a folder with all that it holds. Raises ValueError for the working directory."""
        path = path.rstrip("/")
        if not recursive or os.path.islink(path) or not os.path.isdir(path):
            os.remove(path)
        elif os.path.abspath(path) == os.getcwd():
            raise ValueError("the working directory cannot be removed")
        else:
            shutil.rmtree(path)

    def _parent(self, path: str) -> str:
        return os.path.dirname(path.rstrip("/")) or "/"


LOCAL_DISK = LocalDisk()
