"""`webhdfs://`: fsspec's session and arguments, with requests whose every answer is read."""

from __future__ import annotations

import errno
import posixpath
from collections.abc import Mapping
from contextlib import suppress
from typing import Any
from urllib.parse import quote

import requests
from fsspec.implementations.webhdfs import WebHDFS
from fsspec.spec import AbstractBufferedFile

from pbio_spark.storage.hadoop import acting_user
from pbio_spark.storage.hdfs.base import RenamingFileSystem
from pbio_spark.storage.hdfs.errors import UnreachableError, exception_to_error
from pbio_spark.storage.hdfs.settings import HdfsSettings

TIMEOUTS = 10.0, 45.0
"""How many seconds a server has to accept a connection, and to go on answering."""


class WebHdfsFiles(RenamingFileSystem, WebHDFS):  # type: ignore[misc]
    """Without a `user`, a token or Kerberos, requests name the job's user. One that is denied is repeated without a
    name, since the files of releases up to 1.3.0 belong to the server's anonymous user.

    Args:
        hadoop: the settings of a Spark session.
    """

    def __init__(self, *given: Any, hadoop: Mapping[str, str] | None = None, **named: Any) -> None:
        super().__init__(*given, **named)
        self._session_settings = hadoop

    @property
    def _settings(self) -> HdfsSettings:
        """They are looked up each time, since fsspec keeps a file system for its connections."""
        return HdfsSettings.of(self._session_settings)

    @property
    def _identities(self) -> list[dict[str, str]]:
        is_named = self.pars or self.kerb or self.user
        return [self.pars] if is_named else [{"user.name": acting_user(self._settings.values)}, {}]

    def _call(self, op: str, method: str = "get", path: str = "", data: bytes | None = None, **parameters: Any) -> Any:
        """The answer to an operation, from the data node if the name node points to one."""
        url = self.url + quote(path, safe="/=")
        refusals = []
        for identity in self._identities:
            try:
                answer = self._request(method, url, params={"op": op, **identity, **parameters})
                return self._request(method, answer.headers["Location"], data=data) if answer.is_redirect else answer
            except PermissionError as error:
                refusals.append(error)
        raise refusals[0]

    def _request(self, method: str, url: str, **parts: Any) -> requests.Response:
        headers = {"content-type": "application/octet-stream"}
        try:
            answer: requests.Response = self.session.request(
                method, self._apply_proxy(url), headers=headers, allow_redirects=False, timeout=TIMEOUTS, **parts
            )
        except (requests.ConnectionError, requests.Timeout) as error:
            raise UnreachableError.at(url.split("/")[2], type(error).__name__) from None  # its text may quote a token
        if not answer.ok:
            remote = {"exception": "SecurityException" if answer.status_code == 401 else f"HTTP {answer.status_code}"}
            with suppress(ValueError, KeyError, TypeError):
                remote = answer.json()["RemoteException"]
            raise exception_to_error(remote["exception"], remote.get("message") or answer.reason)
        return answer

    def makedirs(self, path: str, exist_ok: bool = True) -> None:
        self._call("MKDIRS", "put", path, permission=f"{self._settings.folder_mode:o}")

    def _rename(self, source: str, target: str, *, replace: bool) -> None:
        def is_done() -> bool:
            """With options, a name node refuses by an exception. HttpFS ignores them, and answers `false`."""
            options = "OVERWRITE" if replace else "NONE"
            answer = self._call("RENAME", "put", source, destination=target, renameoptions=options)
            return not answer.content or answer.json()["boolean"]

        if is_done():
            return
        self.info(source)  # which raises if that is the reason
        if not replace and self.exists(target):
            raise FileExistsError(target)
        if not (replace and self._delete(target, recursive=False) and is_done()):
            raise OSError(errno.EIO, f"the server has refused to rename {source} to {target}")

    def _delete(self, path: str, *, recursive: bool) -> bool:
        return bool(self._call("DELETE", "delete", path, recursive=str(recursive).lower()).json()["boolean"])

    def _write_new(self, path: str, data: bytes) -> None:
        self.makedirs(posixpath.dirname(path))  # which would otherwise ignore the umask
        settings = self._settings
        layout = {"replication": settings.replication, "blocksize": settings.block_size}
        self._call("CREATE", "put", path, data, overwrite="true", permission=f"{settings.file_mode:o}", **layout)

    def _open(self, path: str, mode: str = "rb", block_size: int | None = None, **_: Any) -> _WebFile:
        return _WebFile(self, path, mode, block_size or self.blocksize)


class _WebFile(AbstractBufferedFile):  # type: ignore[misc]
    def _fetch_range(self, start: int, end: int) -> bytes:
        length = min(end, self.size) - start
        return self.fs._call("OPEN", path=self.path, offset=start, length=length).content if length > 0 else b""

    def _upload_chunk(self, final: bool = False) -> bool:
        data = self.buffer.getvalue()
        if not self.offset:
            self.fs._write_new(self.path, data)
        elif data:
            self.fs._call("APPEND", "post", self.path, data)
        return True
