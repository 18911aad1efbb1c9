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
from functools import cache, partial
from typing import Any, ParamSpec, TypeVar

from pbio_spark.base.remedies import with_entries_kept

P = ParamSpec("P")
R = TypeVar("R")

REQUESTS = 32
"""The most requests that are under way together."""
_NAME = "pbio-requests"


class Threads(ThreadPoolExecutor):
    """A pool that runs each piece of work once, in the caller's thread if Python refuses it.

    Python refuses work after the main thread has ended, and when the system has no room for another thread.
    """

    def submit(self, function: Callable[P, R], /, *given: P.args, **named: P.kwargs) -> Future[R]:
        work = with_entries_kept(partial(function, *given, **named))
        queued = [work]
        submitting = threading.Lock()

        def run_unless_withdrawn() -> Any:
            with submitting:
                is_withdrawn = not queued
            return None if is_withdrawn else queued[0]()

        with submitting:
            try:
                return super().submit(run_unless_withdrawn)
            except RuntimeError:
                queued.clear()  # Python queues the work before it tries to start a thread.
        return _run_here(work)


@cache
def _pool() -> Threads:
    return Threads(REQUESTS, _NAME)


os.register_at_fork(after_in_child=_pool.cache_clear)  # A child inherits no threads.


def submit[R](work: Callable[[], R]) -> Future[R]:
    """Start some work."""
    is_in_pool = threading.current_thread().name.startswith(_NAME)
    return _run_here(work) if is_in_pool else _pool().submit(work)


def _run_here[R](work: Callable[[], R]) -> Future[R]:
    done: Future[R] = Future()
    try:
        done.set_result(work())
    except Exception as error:
        done.set_exception(error)
    return done


def ahead[T, R](function: Callable[[T], R], items: Iterable[T]) -> Generator[R]:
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


def at_once[T, R](function: Callable[[T], R], items: Iterable[T]) -> list[R]:
    """The results of `ahead`. A single call runs in this thread, from where it can use the pool itself."""
    items = list(items)
    return list(map(function, items) if len(items) == 1 else ahead(function, items))
