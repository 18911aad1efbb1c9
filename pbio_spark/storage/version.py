"""Which file a name leads to, and in which state."""

from __future__ import annotations

import ctypes
import os
import struct
from collections.abc import Mapping
from dataclasses import dataclass, field
from datetime import datetime
from functools import cache
from typing import Any, BinaryIO, Self

from pbio_spark.storage.compressed import Decompressed
from pbio_spark.storage.pickling import pickled_as_call

SETTLED = 2.0
"""How long after its last change, in seconds, a file may have changed again without a new time: FAT's resolution."""
_STATX = struct.Struct("<I28xQQ32x" + "qI4x" * 3 + "8xII")
"""Of `struct statx`: what it holds, inode, size, the times of birth, change and modification, and the device."""
_AT_FDCWD, _AT_EMPTY_PATH, _BASIC, _BTIME = -100, 0x1000, 0x7FF, 0x800


@pickled_as_call
@dataclass(frozen=True, slots=True)
class FileVersion:
    """A file at one moment. A file that is renamed keeps an equal version.

    Attributes:
        size: in bytes, as stored.
        modified: in seconds since 1970; 0 if the file system does not say.
        identity: `device:inode`, which may be reused, or an object's ETag, which changes when it is replaced; empty if
            unknown.
        born_ns, modified_ns, changed_ns: the exact times of a local file; 0 if unknown. Renaming changes the last.
    """

    size: int
    modified: float
    identity: str = ""
    born_ns: int = field(default=0, compare=False)
    modified_ns: int = field(default=0, compare=False)
    changed_ns: int = field(default=0, compare=False)

    @classmethod
    def of_stat(cls, found: os.stat_result) -> Self:
        born = int(getattr(found, "st_birthtime", 0) * 10**9)
        identity = f"{found.st_dev}:{found.st_ino}"
        return cls(found.st_size, found.st_mtime, identity, born, found.st_mtime_ns, found.st_ctime_ns)

    @classmethod
    def of_info(cls, info: Mapping[str, Any]) -> Self:
        """From what fsspec says of an object."""
        return cls(info["size"] or 0, _modified(info), _etag(info))

    @classmethod
    def of_open(cls, source: BinaryIO) -> Self:
        """Of an open file; an object has no time, and the ETag that the store reported on opening."""
        source = source.stored if isinstance(source, Decompressed) else source
        if isinstance(version := getattr(source, "version", None), cls):
            return version
        position, size = source.tell(), source.seek(0, os.SEEK_END)
        source.seek(position)
        try:
            return cls.of_stat(os.fstat(source.fileno()))
        except OSError, AttributeError:
            return cls(size, 0.0, _etag(getattr(source, "details", None) or {}))

    @classmethod
    def with_birth(cls, target: str | int) -> Self:
        """Of a local path or descriptor, with the time of birth also on Linux. Raises OSError."""
        statx, buffer = _statx(), ctypes.create_string_buffer(256)
        where = (target, b"", _AT_EMPTY_PATH) if isinstance(target, int) else (_AT_FDCWD, os.fsencode(target), 0)
        if statx is None or statx(*where, _BASIC | _BTIME, buffer) != 0:
            return cls.of_stat(os.stat(target))  # if statx is forbidden, and for its errors
        holds, inode, size, *times, major, minor = _STATX.unpack_from(buffer)
        born, changed, modified = (s * 10**9 + n for s, n in zip(times[::2], times[1::2], strict=True))
        identity = f"{os.makedev(major, minor)}:{inode}"
        return cls(size, times[4] + 1e-9 * times[5], identity, born if holds & _BTIME else 0, modified, changed)

    @property
    def inode(self) -> int:
        """Of a local file."""
        return int(self.identity.partition(":")[2])

    @property
    def stamp(self) -> str:
        """Text that changes whenever the content does, however it was asked for; empty if nothing tells."""
        if self.changed_ns:
            return f"{self.size} {self.modified_ns} {self.changed_ns}"
        mark = self.identity.removeprefix("W/").strip('"') or self.modified
        return f"{self.size} {mark}" if mark else ""

    def is_another(self, other: FileVersion) -> bool:
        """Whether these are known to be two files: objects, or files of one device; other hosts number devices anew."""
        device, colon, _ = self.identity.partition(":")
        if colon:
            return self.identity != other.identity and other.identity.startswith(device + colon)
        own, found = (one.identity.removeprefix("W/").strip('"') for one in (self, other))
        return bool(own and found) and own != found


def _etag(info: Mapping[str, Any]) -> str:
    return str(info.get("ETag") or info.get("etag") or "")


def _modified(info: Mapping[str, Any]) -> float:
    for key in ("mtime", "LastModified", "last_modified", "updated", "created"):
        moment = info.get(key)
        if isinstance(moment, datetime):
            return moment.timestamp()
        if isinstance(moment, int | float):
            return float(moment)
    return float(info.get("modificationTime", 0)) / 1000  # of WebHDFS


@cache
def _statx() -> Any:
    """Linux's call; None elsewhere. `os.statx` is missing from a Python that was built for an old C library."""
    try:
        call = ctypes.CDLL(None).statx
    except AttributeError, OSError:
        return None
    call.argtypes = [ctypes.c_int, ctypes.c_char_p, ctypes.c_int, ctypes.c_uint, ctypes.c_char_p]
    return call
