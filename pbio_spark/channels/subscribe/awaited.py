"""`AwaitedEvents`: the events of a subscription for `async for`.

A thread waits, reads and decodes. Only the task that takes an event moves the subscription past it, in a step without
`await`, so a cancelled task loses none.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable, Coroutine, Iterator
from concurrent.futures import Future
from typing import Any, Self, TypeAlias

from pbio_spark.channels.subscribe.delivered import Event
from pbio_spark.channels.subscribe.held import HeldEvents, Task
from pbio_spark.storage.pool import Threads

Ready: TypeAlias = Iterator[Event]
"""Decoded events. Taking one never blocks, and counts as its delivery."""

_SLICE = 0.1
"""Seconds after which the thread stops waiting, since its task may have been cancelled."""


class AwaitedEvents:
    """Tasks may share one. It survives a cancelled `anext`, as in `asyncio.wait_for`, which would end a generator."""

    def __init__(self, open_polls: Callable[[], Iterator[Ready | bool]], held: HeldEvents | None) -> None:
        """`open_polls` reads from the present position on. It may block, and yields False after a look in vain.

        `held` is None for a subscriber without a name, which acknowledges nothing.
        """
        self._held = held
        self._open_polls, self._polls = open_polls, open_polls()
        self._thread = Threads(1, "pbio poll")
        self._ready: Ready | None = iter(())
        self._fetch: Future[Ready | None] | None = None

    def rewind(self) -> None:
        """Wait for the thread, and forget what it has read ahead, since another read is about to move the position."""
        if self._fetch is not None:
            self._fetch.result()
        self._polls, self._ready, self._fetch = self._open_polls(), iter(()), None

    def __aiter__(self) -> Self:
        return self

    def __anext__(self) -> Coroutine[Any, Any, Event]:
        """The event is for the task that calls this, even if another one runs the result, as `wait_for` may arrange."""
        return self._take(None if self._held is None else self._held.ask())

    async def _take(self, task: Task | None) -> Event:
        while self._ready is not None:
            event = next(self._ready, None) if self._held is None else self._held.take(self._ready, task)
            if event is not None:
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
            if self._held is not None:
                self._held.catch_up()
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
