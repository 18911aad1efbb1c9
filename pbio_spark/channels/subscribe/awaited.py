"""`AwaitedEvents`: the events of a subscription for `async for`.

A thread waits, reads and decodes. Only the task that takes an event moves the subscription past it, in a step without
`await`, so a cancelled task loses none.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable, Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from typing import Self, TypeAlias

from pbio_spark.channels.subscribe.delivered import Event

Ready: TypeAlias = Iterator[Event]
"""Decoded events. Taking one never blocks, and counts as its delivery."""

_SLICE = 0.1
"""Seconds after which the thread stops waiting, since its task may have been cancelled."""


class AwaitedEvents:
    """Tasks may share one. It survives a cancelled `anext`, as in `asyncio.wait_for`, which would end a generator."""

    def __init__(self, open_polls: Callable[[], Iterator[Ready | bool]]) -> None:
        """`open_polls` reads from the present position on. It may block, and yields False after a look in vain."""
        self._open_polls, self._polls = open_polls, open_polls()
        self._thread = ThreadPoolExecutor(1, "pbio poll")
        self._ready: Ready | None = iter(())
        self._fetch: Future[Ready | None] | None = None

    def rewind(self) -> None:
        """Wait for the thread, and forget what it has read ahead, since another read is about to move the position."""
        if self._fetch is not None:
            self._fetch.result()
        self._polls, self._ready, self._fetch = self._open_polls(), iter(()), None

    def __aiter__(self) -> Self:
        return self

    async def __anext__(self) -> Event:
        while self._ready is not None:
            if (event := next(self._ready, None)) is not None:
                return event
            if (fetch := self._fetch) is None or not fetch.done():
                fetch = self._fetch = fetch or self._start_fetch()
                await asyncio.wrap_future(fetch)
            if self._fetch is fetch:  # another task may have been faster
                self._ready, self._fetch = fetch.result(), None
        raise StopAsyncIteration

    def _start_fetch(self) -> Future[Ready | None]:
        fetch: Future[Ready | None] = Future()
        fetch.set_running_or_notify_cancel()  # so that a cancelled task cannot cancel it
        self._thread.submit(lambda: fetch.set_result(self._poll()))
        return fetch

    def _poll(self) -> Ready | None:
        """The next events, which may be none; None at the end."""
        deadline = time.monotonic() + _SLICE
        try:
            for ready in self._polls:
                if not isinstance(ready, bool):
                    return ready
                if time.monotonic() >= deadline:
                    return iter(())
        except BaseException as error:
            self._polls = self._open_polls()
            return _raising(error)
        return None


def _raising(error: BaseException) -> Ready:
    """An error is raised where the events are taken: asyncio would report one in a future that nobody awaits."""
    yield from ()
    raise error
