"""The one bounded pool of a process, in which requests to stores wait together.

Work that is given by a thread of the pool runs in that thread, so no work waits for a thread that waits for it.

>>> at_once(abs, [-1, 2, -3])
[1, 2, 3]
"""

from __future__ import annotations

import os
import threading
from collections import deque
from collections.abc import Callable, Generator, Iterable
from concurrent.futures import Future, ThreadPoolExecutor, wait
from contextlib import suppress
from functools import cache, partial
from typing import ParamSpec, TypeVar

P = ParamSpec("P")
T = TypeVar("T")
R = TypeVar("R")

REQUESTS = 32
"""The most requests that are under way together."""
_NAME = "pbio-requests"


class Threads(ThreadPoolExecutor):
    """Also for a caller that outlives the main thread: Python then refuses new work, so the caller does it."""

    def submit(self, function: Callable[P, R], /, *given: P.args, **named: P.kwargs) -> Future[R]:
        with suppress(RuntimeError):
            return super().submit(function, *given, **named)
        return _run_here(partial(function, *given, **named))


@cache
def _pool(pid: int) -> Threads:
    """By the process, since a fork inherits no threads."""
    return Threads(REQUESTS, _NAME)


def submit(work: Callable[[], R]) -> Future[R]:
    """Start some work."""
    is_in_pool = threading.current_thread().name.startswith(_NAME)
    return _run_here(work) if is_in_pool else _pool(os.getpid()).submit(work)


def _run_here(work: Callable[[], R]) -> Future[R]:
    done: Future[R] = Future()
    try:
        done.set_result(work())
    except Exception as error:
        done.set_exception(error)
    return done


def ahead(function: Callable[[T], R], items: Iterable[T]) -> Generator[R]:
    """`map` with some calls started ahead of its reader. When it ends, by an error too, no call runs."""
    started: deque[Future[R]] = deque()
    try:
        for item in items:
            started.append(submit(partial(function, item)))
            if len(started) >= 2 * REQUESTS:
                yield started.popleft().result()
        while started:
            yield started.popleft().result()
    finally:
        wait([future for future in started if not future.cancel()])


def at_once(function: Callable[[T], R], items: Iterable[T]) -> list[R]:
    """The results of `ahead`. A single call runs in this thread, from where it can use the pool itself."""
    items = list(items)
    return list(map(function, items) if len(items) == 1 else ahead(function, items))
