"""`Wakeup`: lets threads wait for a change, without a lock that Ctrl-C could leave held, as that of a `Condition`."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import suppress
from queue import Empty, SimpleQueue


class Wakeup:
    """Whoever changes what others may wait for calls `tell` afterwards, if there are `waiters`."""

    def __init__(self) -> None:
        self.waiters: set[SimpleQueue[None]] = set()

    def wait(self, is_over: Callable[[], object], seconds: float) -> None:
        """Unless a condition holds, wait for the next news, or for some seconds."""
        own: SimpleQueue[None] = SimpleQueue()
        try:
            self.waiters.add(own)
            if not is_over():
                with suppress(Empty):
                    own.get(timeout=seconds)
        finally:
            self.waiters.discard(own)

    def tell(self) -> None:
        for waiter in tuple(self.waiters):
            self.waiters.discard(waiter)
            waiter.put(None)
