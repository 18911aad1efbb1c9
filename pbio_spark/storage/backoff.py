"""Waiting between attempts, and between looks at something that others change."""

from __future__ import annotations

import random
import time
from collections.abc import Iterator


class Backoff:
    """Pauses, in seconds, that double from `first` up to `longest`; without `longest` they are all alike.

    With `jitter` each pause is a random part of that, so that writers who collided do not collide again.

    >>> backoff = Backoff(1, 5)
    >>> [backoff.pause() for _ in range(4)]
    [1, 2, 4, 5]
    """

    def __init__(self, first: float, longest: float | None = None, *, jitter: bool = False) -> None:
        self._first = self._next = first
        self._longest = first if longest is None else longest
        self._jitter = jitter

    def reset(self) -> None:
        """Begin again with the first pause, after progress."""
        self._next = self._first

    def pause(self) -> float:
        """The next pause, for those who wait on an event or in a coroutine."""
        pause = min(self._next, self._longest)
        self._next = 2 * pause
        return random.uniform(0, pause) if self._jitter else pause

    def sleep(self) -> float:
        """Sleep for the next pause, and return it."""
        time.sleep(pause := self.pause())
        return pause

    def attempts(self, timeout: float) -> Iterator[None]:
        """Yield at once and after each pause, the last time when `timeout` seconds have passed."""
        deadline = time.monotonic() + timeout
        yield
        while (left := deadline - time.monotonic()) > 0:
            time.sleep(min(self.pause(), left))
            yield
