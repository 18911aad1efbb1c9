"""An object as a file to read: exact ranges of one version, fetched ahead of the reader where they are known."""

from __future__ import annotations

import os
from collections import deque
from collections.abc import Iterable, Iterator
from concurrent.futures import Future
from dataclasses import dataclass
from functools import partial
from typing import Any, Protocol, Self

from pbio_spark.base.errors import PbioError
from pbio_spark.storage.errors import PLAN_AGAIN
from pbio_spark.storage.locations import full_path
from pbio_spark.storage.pool import REQUESTS, submit
from pbio_spark.storage.version import FileVersion
from pbio_spark.storage.views import ViewFile

LEAST, PART = 64 << 10, 8 << 20
"""The least bytes that a read fetches if it was not expected, and the most of any request."""
GAP = 256 << 10
"""A reader that leaves out fewer bytes still reads in order: they cost less than another request."""
WINDOW, KEPT = 48 << 20, 16 << 20
"""How many bytes are held ahead of a reader, and behind it."""


class RangeSource(Protocol):
    """A bucket, or an open file of HDFS."""

    @property
    def fs(self) -> Any: ...

    def read(self, path: str, span: range) -> tuple[bytes, FileVersion]:
        """Some bytes of a file, fewer at its end, and the version that they are of."""


@dataclass(frozen=True, slots=True)
class _Request:
    span: range
    reply: Future[tuple[bytes, FileVersion]]


class Download(ViewFile):
    """An object to read. No request is made before `start` or the first use.

    Bytes that were not expected are fetched when they are read. While such reads follow each other, each fetches twice
    as much as the one before.

    Reading raises what the store's library raises, and PBIO_FILE_CHANGED for bytes of another version than the first.
    """

    def __init__(self, bucket: RangeSource, path: str, spans: Iterable[range] = ()) -> None:
        """`spans` are the bytes that will be read, in that order."""
        self._bucket, self.path = bucket, path
        self._expected = deque(part for span in _coalesced(list(spans)) for part in _parts(span))
        self._ahead: deque[_Request] = deque()
        self._behind: deque[_Request] = deque()
        self._version: FileVersion | None = None
        self._guessed = range(0)

    @property
    def version(self) -> FileVersion:
        """That of the first reply, without a time. Raises FileNotFoundError."""
        if self._version is None:
            if not (self._ahead or self._expected):
                self._guess(0, 1)
            self.start()
            version = self._ahead[0].reply.result()[1]
            self._version = FileVersion(version.size, 0.0, version.identity)
        return self._version

    def opened(self) -> Self:
        """Itself, once the object is known to exist. Raises FileNotFoundError."""
        self.seek(0, os.SEEK_END)
        self.seek(0)
        return self

    def start(self) -> int:
        """Request expected bytes, as far as there is room. Returns how many are held ahead of the reader."""
        held = sum(len(request.span) for request in self._ahead)
        while self._expected and held < WINDOW and len(self._ahead) < REQUESTS:
            span = self._expected.popleft()
            if self._version is None or span.start < self._version.size:
                self._ahead.append(self._request(span))
                held += len(span)
        return held

    def _size(self) -> int:
        return self.version.size

    def close(self) -> None:
        for request in (*self._ahead, *self._behind):
            request.reply.cancel()
        for queue in (self._expected, self._ahead, self._behind):
            queue.clear()
        super().close()

    def _request(self, span: range) -> _Request:
        return _Request(span, submit(partial(self._bucket.read, self.path, span)))

    def _views(self, size: int) -> Iterator[memoryview]:
        end = min(self._position + size, self.version.size)
        while (position := self._position) < end:
            request = self._take(position)
            if request is None:
                self._guess(position, end - position)
                continue
            data, version = request.reply.result()
            start = request.span.start
            view = memoryview(data)[position - start : end - start]
            if version.size != self.version.size or version.is_another(self.version) or not view:
                raise PbioError(
                    "PBIO_FILE_CHANGED",
                    "the file was replaced while it was read",
                    file=full_path(self._bucket.fs, self.path),
                    hint=f"{PLAN_AGAIN}; have writers give new files new names",
                )
            self._position += len(view)
            yield view

    def _take(self, position: int) -> _Request | None:
        """The request that has a byte; those before it make room for more."""
        request = next((request for request in reversed(self._behind) if position in request.span), None)
        if request is None and any(position in request.span for request in self._ahead):
            while request is None or position not in request.span:
                self._behind.append(request := self._ahead.popleft())
            while len(self._behind) > 2 * REQUESTS or sum(len(kept.span) for kept in self._behind) > KEPT:
                self._behind.popleft().reply.cancel()
            self.start()
        return request

    def _guess(self, position: int, length: int) -> None:
        """Fetch bytes that were not expected, before the others."""
        is_in_order = 0 <= position - self._guessed.stop <= GAP
        length = max(length, min(2 * len(self._guessed), WINDOW) if is_in_order else 0, LEAST)
        self._guessed = range(position, position + length)
        first, *rest = _parts(self._guessed)
        if rest:  # the requests are kept in the order of their use
            self._expected.extendleft(request.span for request in reversed(self._ahead))
            while self._ahead:
                self._ahead.pop().reply.cancel()
            self._expected.extendleft(reversed(rest))
        self._ahead.appendleft(self._request(first))
        self.start()


def _coalesced(spans: list[range]) -> list[range]:
    """Fewer spans for the same bytes, if all of them can be held, so that their order does not matter."""
    joined: list[range] = []
    for span in sorted(spans, key=lambda span: span.start):
        if joined and span.start - joined[-1].stop <= LEAST:
            joined[-1] = range(joined[-1].start, max(span.stop, joined[-1].stop))
        else:
            joined.append(span)
    return joined if sum(map(len, joined)) <= KEPT and len(joined) <= REQUESTS else spans


def _parts(span: range) -> Iterator[range]:
    return (span[at : at + PART] for at in range(0, len(span), PART))
