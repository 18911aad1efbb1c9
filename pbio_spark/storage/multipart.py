"""The requests that make one object of several parts."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Any, Protocol

from pbio_spark.storage.errors import past_conflicts


class Multipart(Protocol):
    """An upload that has begun.

    Attributes:
        together: how many parts may be under way at once.
        grows: whether later parts may be larger.
    """

    together: int
    grows: bool

    def send(self, number: int, data: bytes) -> None:
        """Send a part; the first has the number 1."""

    def finish(self) -> None:
        """Make the object of the parts."""

    def abort(self) -> None:
        """Drop the parts."""


class ThroughFile:
    """An upload through a file of fsspec, which takes its parts in order."""

    together, grows = 1, True

    def __init__(self, file: Any) -> None:
        self._file = file

    def send(self, number: int, data: bytes) -> None:
        self._file.write(data)

    def finish(self) -> None:
        self._file.close()

    def abort(self) -> None:
        self._file.closed = True  # or the library would store what it has, when it collects the file
        self._file.discard()


class S3Multipart:
    """An upload to S3, whose library would send one part after the other."""

    together = 4

    def __init__(self, call: Callable[..., Any], names: Mapping[str, str], *, grows: bool) -> None:
        self._call, self.grows = call, grows
        self._names = {**names, "UploadId": call("create_multipart_upload", **names)["UploadId"]}
        self._parts: dict[int, dict[str, str]] = {}

    def send(self, number: int, data: bytes) -> None:
        reply = self._call("upload_part", **self._names, PartNumber=number, Body=data)
        self._parts[number] = {name: reply[name] for name in ("ETag", "ChecksumSHA256") if name in reply}

    def finish(self) -> None:
        parts = {"Parts": [{"PartNumber": number, **part} for number, part in sorted(self._parts.items())]}
        past_conflicts(lambda: self._call("complete_multipart_upload", **self._names, MultipartUpload=parts))

    def abort(self) -> None:
        self._call("abort_multipart_upload", **self._names)
