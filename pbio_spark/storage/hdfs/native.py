"""`hdfs://` and `viewfs://` by HDFS's own protocol, through the library hdfs-native and without a JVM.

The library's own class for fsspec cuts paths at `?`, and its viewfs needs a fallback, so only its `Client` is used.
"""

from __future__ import annotations

import errno
import io
import posixpath
from collections.abc import Iterable, Iterator, Mapping
from contextlib import contextmanager, suppress
from typing import Any

from hdfs_native import FileStatus, WriteOptions

from ecode.support.remedies import Remedies, Remedy
from pbio_spark.base.errors import PbioError, StillOpenError
from pbio_spark.storage.backoff import Backoff
from pbio_spark.storage.download import Download
from pbio_spark.storage.hdfs.base import RenamingFileSystem, url_to_path
from pbio_spark.storage.hdfs.process import NameNodeConnection, choose_user, connect
from pbio_spark.storage.hdfs.settings import HdfsSettings
from pbio_spark.storage.locations import full_path
from pbio_spark.storage.version import FileVersion

_SETTLING = 0.2
"""For so many seconds a file is given to show all of its bytes."""
_BUFFER = 256 << 10
"""So many written bytes are collected for one call of the library."""


class NativeHdfs(RenamingFileSystem):
    """One cluster, or for viewfs the clusters of a mount table. A cluster is a table with one mount, at the root.

    Args:
        hadoop: the settings of a Spark session.
    """

    protocol = "hdfs"
    cachable = False
    """Connections are shared by `connect`, and the user is checked each time."""

    def __init__(
        self,
        host: str | None = None,
        port: int | None = None,
        user: str | None = None,
        replication: int | None = None,
        hadoop: Mapping[str, str] | None = None,
        **others: Any,
    ) -> None:
        super().__init__(**others)
        self._settings = HdfsSettings.of(hadoop)
        self._replication = replication or self._settings.replication
        if host in (None, "default"):  # libhdfs's name for fs.defaultFS
            authority = self._settings.default_authority(self.protocol)
        else:
            authority = f"{host}:{port}" if port else str(host)
        self._mounts = self._settings.mounts(authority) if self.protocol == "viewfs" else {"": f"hdfs://{authority}"}
        self._user = choose_user(user, self._settings)

    def _resolve(self, path: str) -> tuple[NameNodeConnection, str]:
        """The cluster that has a path, and the path there. Raises FileNotFoundError outside of all mounts."""
        point = max((point for point in self._mounts if f"{path}/".startswith(f"{point}/")), key=len, default=None)
        if point is None:
            raise FileNotFoundError(errno.ENOENT, "the mount table has no such folder", path)
        url = self._mounts[point]
        protocol, _, rest = url.partition("://")
        if protocol.lower() != "hdfs":
            reason, hint = (
                f"the mount point {point or '/'} leads to {url}, which is not on HDFS",
                "give that URL itself",
            )
            raise PbioError("PBIO_BAD_PATH", reason, file=full_path(self, path), hint=hint)
        authority, _, folder = rest.partition("/")
        connection = connect(authority or self._settings.default_authority("hdfs"), self._settings, self._user)
        return connection, url_to_path(f"/{folder}{path.removeprefix(point)}")

    def _mounted_in(self, folder: str) -> set[str]:
        """The paths in a folder that are mount points, or lead to some."""
        start = f"{folder.rstrip('/')}/"
        below = (point.removeprefix(start) for point in self._mounts if point.startswith(start))
        return {start + rest.partition("/")[0] for rest in below}

    def info(self, path: str, **_: Any) -> dict[str, Any]:
        if self._mounted_in(path):
            return _folder_info(path)
        connection, there = self._resolve(path)
        return _status_to_info(path, connection.call(connection.client.get_file_info, there))

    def ls(self, path: str, detail: bool = True, **_: Any) -> list[Any]:
        infos: dict[str, dict[str, Any]] = {}
        mounted = self._mounted_in(path)
        try:
            connection, there = self._resolve(path)
            for status in connection.call(lambda: list(connection.client.list_status(there))):
                name = path if status.path == there else posixpath.join(path, posixpath.basename(status.path))
                infos[name] = _status_to_info(name, status)
        except FileNotFoundError:
            if not mounted:
                raise
        infos |= {name: _folder_info(name) for name in mounted}
        return list(infos.values() if detail else infos)

    def makedirs(self, path: str, exist_ok: bool = True) -> None:
        if not self._mounted_in(path):
            connection, there = self._resolve(path)
            connection.call(connection.client.mkdirs, there, self._settings.folder_mode, True)

    def _rename(self, source: str, target: str, *, replace: bool) -> None:
        connection, old = self._resolve(source)
        other, new = self._resolve(target)
        if other is not connection:
            raise OSError(errno.EXDEV, f"cannot move {source} to {target}, which is on another cluster")
        connection.call(connection.client.rename, old, new, replace)

    def _delete(self, path: str, *, recursive: bool) -> bool:
        connection, there = self._resolve(path)
        return connection.call(connection.client.delete, there, recursive)

    def _write_new(self, path: str, data: bytes) -> None:
        with self._create(path) as file:
            file.write(data)

    def _create(self, path: str) -> _NativeWriter:
        connection, there = self._resolve(path)
        connection = connection.for_new_file()
        options = WriteOptions(
            block_size=self._settings.block_size,
            replication=self._replication,
            permission=self._settings.file_mode,
            overwrite=True,
            create_parent=False,  # such folders would get the mode of the one above them, whatever the umask
        )
        create = connection.client.inner.create  # the file around its result would wait for a dead cluster when freed
        try:
            writer = connection.call(create, there, options)
        except FileNotFoundError:
            self.makedirs(posixpath.dirname(path))
            writer = connection.call(create, there, options)
        return _NativeWriter(connection, writer, there)

    def _open(self, path: str, mode: str = "rb", spans: Iterable[range] = (), **_: Any) -> Any:
        """`spans` are the bytes that will be read, in that order."""
        if mode == "wb":
            return self._create(path)
        return Download(_NativeReader(self, path), path, spans).opened()


class NativeViewFs(NativeHdfs):
    protocol = "viewfs"


class _NativeReader:
    """One file as it was when it was opened, for `Download`.

    The library reads only complete blocks. The last block of a file that a sender has open is not complete, although
    the name node counts some of its bytes. Such a file must not seem shorter than it is, so it raises `StillOpenError`.
    """

    def __init__(self, fs: NativeHdfs, path: str) -> None:
        self.fs = fs
        self._connection, there = fs._resolve(path)
        client = self._connection.client

        def open_file() -> tuple[Any, int]:
            # A file only seems to be open if it is replaced between the two requests, or has just been closed.
            for _ in Backoff(0.02).attempts(_SETTLING):
                status = client.get_file_info(there)
                if status.isdir:
                    raise IsADirectoryError(path)
                reader = client.read(there)
                if len(reader) >= status.length:
                    break
            return reader, max(len(reader), status.length)

        self._reader, self._size = self._connection.call(open_file)
        if len(self._reader) < self._size:
            reason = "a sender still has the file open, and its last block cannot be read until it is closed"
            hint = Remedies(
                "wait until it is closed, as a stream does", Remedy("in a query, {truncatedTail}=ignore leaves it out")
            )
            raise StillOpenError("PBIO_FILE_CHANGED", reason, file=full_path(fs, path), hint=hint)

    def read(self, path: str, span: range) -> tuple[bytes, FileVersion]:
        there = range(span.start, min(span.stop, self._size))
        return self._connection.read(self._reader, there) if there else b"", FileVersion(self._size, 0.0)


class _NativeWriter(io.RawIOBase):
    """A file to write. `flush` makes what has been written durable. After a failure, `close` raises it again."""

    def __init__(self, connection: NameNodeConnection, writer: Any, path: str) -> None:
        self._connection, self._writer, self._path = connection, writer, path
        self._waiting = bytearray()
        self._size = self._synced = 0
        self._failure: OSError | None = None

    def writable(self) -> bool:
        return True

    def tell(self) -> int:
        return self._size

    def write(self, data: Any) -> int:
        view = memoryview(data).cast("B")
        self._waiting += view
        self._size += len(view)
        if len(self._waiting) >= _BUFFER:
            self._send()
        return len(view)

    def flush(self) -> None:
        if self._synced < self._size:
            self._send()
            # A file with erasure coding is stored only when it is closed.
            with self._keeping_failure(), suppress(NotImplementedError):
                self._connection.call(self._writer.hsync)
            self._synced = self._size

    def close(self) -> None:
        if self.closed:
            return
        try:
            self._send()
            self._connection.close(self._writer, self._path, self._size)
        finally:
            self._synced, self._writer = self._size, None  # which ends its lease
            del self._connection  # which may be the file's own
            super().close()

    def _send(self) -> None:
        waiting, self._waiting = self._waiting, bytearray()
        with self._keeping_failure():
            if waiting:
                self._connection.call(self._writer.write, waiting)

    @contextmanager
    def _keeping_failure(self) -> Iterator[None]:
        if self._failure is not None:
            raise self._failure
        try:
            yield
        except OSError as error:
            self._failure = error
            raise


def _status_to_info(path: str, status: FileStatus) -> dict[str, Any]:
    kind = "directory" if status.isdir else "file"
    return {"name": path, "type": kind, "size": status.length, "mtime": status.modification_time / 1000}


def _folder_info(path: str) -> dict[str, Any]:
    return {"name": path, "type": "directory", "size": 0}
