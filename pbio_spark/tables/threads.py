"""The tasks of a scan in this process: on all cores, with their batches in order."""

from __future__ import annotations

from collections import deque
from collections.abc import Generator, Iterable, Iterator
from concurrent.futures import Future
from itertools import chain, islice
from threading import Event
from typing import TypeAlias

import pyarrow as pa

from pbio_spark.storage.pool import Threads

AHEAD = 32 << 20
"""The bytes of batches after which a task waits for its reader."""

Batches: TypeAlias = Iterator[pa.RecordBatch]


def start_ahead(tasks: Iterable[Batches], threads: int, *, is_limited: bool = False) -> Generator[Batches]:
    """The same tasks, of which the next ones are under way while one is read.

    No thread ever waits, so a reader may leave at any time. If it `is_limited`, no thread starts until it asks for a
    second batch.
    """
    waiting, has_left = iter(tasks), Event()
    pool, started = Threads(threads, "pbio-scan"), deque[Future[Batches]]()

    def start(count: int) -> Batches:
        started.extend(pool.submit(_read_ahead, task, has_left) for task in islice(waiting, count))
        yield from ()

    try:
        for first in islice(waiting, 1):
            yield chain(islice(first, 1 if is_limited else 0), start(threads + 1), first)
        while started:
            yield chain(start(1), started.popleft().result())
    finally:
        has_left.set()
        pool.shutdown(wait=False, cancel_futures=True)


def _read_ahead(task: Batches, has_left: Event) -> Batches:
    """An error comes in its place, after the batches before it."""
    ready, size = deque[pa.RecordBatch](), 0
    try:
        for batch in task:
            ready.append(batch)
            size += batch.nbytes
            if size >= AHEAD or has_left.is_set():
                break
    except Exception as error:
        return _resume(ready, task, error)
    return _resume(ready, task, None)


def _resume(ready: deque[pa.RecordBatch], rest: Batches, error: Exception | None) -> Batches:
    while ready:
        yield ready.popleft()
    if error is not None:
        raise error
    yield from rest
