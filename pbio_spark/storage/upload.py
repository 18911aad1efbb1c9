"""An object as a file to write: it appears whole when it is closed, and its parts go out while more is written."""

from __future__ import annotations

import io
import os
from collections import deque
from collections.abc import Callable
from concurrent.futures import Future, wait
from contextlib import nullcontext, suppress
from functools import cache, partial
from tempfile import SpooledTemporaryFile
from threading import BoundedSemaphore
from typing import IO, Any

from pbio_spark.storage.buckets import Bucket
from pbio_spark.storage.multipart import Multipart
from pbio_spark.storage.pool import submit

PART = 8 << 20
"""The bytes of a part. They double with each `_DOUBLING` parts, since S3 takes only 10,000."""
_DOUBLING = 1000
IN_MEMORY = 1 << 20
"""How many bytes of a file wait in memory; more wait in a temporary file, since a task may have many files open."""
_SENDING = 8
"""The most parts that are back in memory, to be sent."""


class Upload(io.RawIOBase):
    """An object to write. After a failure, or `discard`, the store keeps neither it nor its parts."""

    def __init__(self, bucket: Bucket, path: str) -> None:
        self._bucket, self._path = bucket, path
        self._waiting = _new_buffer()
        self._size = self._parts = 0
        self._multipart: Multipart | None = None
        self._sending: deque[Future[None]] = deque()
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
                grows = self._multipart is None or self._multipart.grows
                room = (PART << self._parts // _DOUBLING * grows) - self._waiting.tell()
                self._waiting.write(view[:room])
                if len(view) >= room:
                    self._send_part()
                view = view[room:]
        except BaseException as error:
            self._failure = self._failure or error
            self.discard()
            raise self._failure from self._failure.__cause__
        self._size += length
        return length

    def flush(self) -> None:
        """Nothing can be stored before the whole."""

    def close(self) -> None:
        """Store the object; after a failure, raise that again."""
        if (failure := self._failure) is not None:
            self._failure = None
            raise failure
        if self.closed:
            return
        try:
            if self._multipart is None:
                _send(self._waiting, partial(self._bucket.write, self._path))
                return
            if self._waiting.tell():
                self._send_part()
            self._wait(0)
            self._multipart.finish()
            self._multipart = None
        finally:
            self.discard()

    def discard(self) -> None:
        """Give the object up."""
        super().close()  # first, or after Ctrl-C in the wait `__del__` would store the parts so far
        self._waiting.close()
        wait(self._sending)
        multipart, self._multipart = self._multipart, None
        if multipart is not None:
            with suppress(Exception):  # the failure that led here is the one to report
                multipart.abort()

    def __del__(self) -> None:
        if not self.closed:
            self.close()

    def _wait(self, left: int) -> None:
        while len(self._sending) > left:
            self._sending.popleft().result()

    def _send_part(self) -> None:
        multipart = self._multipart = self._multipart or self._bucket.start_upload(self._path, PART)
        self._wait(multipart.together - 1)
        self._parts += 1
        self._sending.append(submit(partial(_send, self._waiting, partial(multipart.send, self._parts))))
        self._waiting = _new_buffer()


@cache
def _sending_slots() -> BoundedSemaphore:
    return BoundedSemaphore(_SENDING)


os.register_at_fork(after_in_child=_sending_slots.cache_clear)  # A child lacks the threads that would free their slots.


def _send(buffer: IO[bytes], request: Callable[[bytes], object]) -> None:
    with buffer, _sending_slots() if buffer.tell() > IN_MEMORY else nullcontext():
        buffer.seek(0)
        request(buffer.read())


def _new_buffer() -> IO[bytes]:
    return SpooledTemporaryFile(IN_MEMORY)
