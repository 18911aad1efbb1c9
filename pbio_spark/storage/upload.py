"""An object as a file to write: it appears whole when it is closed, and its parts go out while more is written."""

from __future__ import annotations

import io
from concurrent.futures import Future
from contextlib import suppress
from functools import partial
from tempfile import SpooledTemporaryFile
from threading import BoundedSemaphore
from typing import IO, Any

from pbio_spark.storage.buckets import Bucket
from pbio_spark.storage.pool import settle, submit

PART = 8 << 20
"""The bytes of a part. They double with each `_DOUBLING` parts, since S3 takes only 10,000."""
_DOUBLING = 1000
IN_MEMORY = 1 << 20
"""How many bytes of a file wait in memory; more wait in a temporary file, since a task may have many files open."""
_SENDING = BoundedSemaphore(4)
"""For parts that are back in memory, to be sent."""


class Upload(io.RawIOBase):
    """An object to write. After a failure, or `discard`, the store keeps neither it nor its parts."""

    def __init__(self, bucket: Bucket, path: str) -> None:
        self._bucket, self._path = bucket, path
        self._waiting = _new_buffer()
        self._size = self._parts = 0
        self._file: Any = None
        """The library's, from the first part on."""
        self._sent: Future[None] | None = None
        self._failure: BaseException | None = None

    def writable(self) -> bool:
        return True

    def tell(self) -> int:
        return self._size

    def write(self, data: Any) -> int:
        view = memoryview(data).cast("B")
        length = len(view)
        try:
            while view:
                room = (PART << self._parts // _DOUBLING) - self._waiting.tell()
                self._waiting.write(view[:room])
                if len(view) >= room:
                    self._wait()
                    self._sent = submit(partial(self._send, self._waiting))
                    self._waiting, self._parts = _new_buffer(), self._parts + 1
                view = view[room:]
        except BaseException as error:
            self._failure = self._failure or error
            self.discard()
            raise self._failure from self._failure.__cause__
        self._size += length
        return length

    def close(self) -> None:
        """Store the object; after a failure, raise that again."""
        if (failure := self._failure) is not None:
            self._failure = None
            raise failure
        if self.closed:
            return
        try:
            self._wait()
            self._send(self._waiting, is_last=True)
            self._file = None
        finally:
            self.discard()

    def discard(self) -> None:
        """Give the object up."""
        settle([self._sent] if self._sent else [])
        self._waiting.close()
        file, self._file = self._file, None
        if file is not None:
            with suppress(Exception):  # the failure that led here is the one to report
                file.discard()
            file.closed = True  # or the library would store what it has, when it collects the file
        super().close()

    def __del__(self) -> None:
        if not self.closed:
            self.close()

    def _wait(self) -> None:
        if self._sent is not None:
            self._sent.result()

    def _send(self, buffer: IO[bytes], *, is_last: bool = False) -> None:
        with buffer:
            is_small = buffer.tell() <= IN_MEMORY
            buffer.seek(0)
            if is_small:
                self._hand_over(buffer.read(), is_last=is_last)
                return
            with _SENDING:
                self._hand_over(buffer.read(), is_last=is_last)

    def _hand_over(self, data: bytes, *, is_last: bool) -> None:
        if self._file is None and is_last:
            self._bucket.write(self._path, data)
            return
        self._file = self._file or self._bucket.fs.open(self._path, "wb", block_size=PART)
        self._file.write(data)
        if is_last:
            self._file.close()


def _new_buffer() -> IO[bytes]:
    return SpooledTemporaryFile(IN_MEMORY)
