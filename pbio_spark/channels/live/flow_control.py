"""`FlowControl`: how full the queue of a subscriber is, and which sources it holds back.

A full queue still takes what it has granted, as a debt of the source, which is granted that much less until the reader
has made room. A queue that makes none within `max_wait` is stalled: it holds no source back, and loses events, until it
is half empty. It loses those that come, unless it `drops_oldest`.
"""

from __future__ import annotations

import math
import time
from collections.abc import Callable

from pbio_spark.channels.live.messages import OVERHEAD
from pbio_spark.channels.wakeup import Wakeup

_SLICE = 0.1
"""Seconds between two looks of a thread that waits for room at whether the process is leaving."""


class FlowControl:
    """Change it with the lock of its queue, except by `wait_for_room`.

    Attributes:
        size: the bytes in the queue.
        debts: by source, its bytes beyond the capacity.
        wakeup: of the threads that wait for room.
    """

    def __init__(self, capacity: int, max_wait: float, drops_oldest: bool = False) -> None:
        self.capacity = capacity
        self.max_wait = max_wait
        self.drops_oldest = drops_oldest
        self.size = 0
        self.debts: dict[str, int] = {}
        self.is_stalled = False
        self.wakeup = Wakeup()
        self._moved = 0.0
        """When the queue has last become full, or has given up a message while it was."""

    @property
    def is_patient(self) -> bool:
        """Whether a full queue holds sources back, and so loses nothing."""
        return bool(self.max_wait) and not self.is_stalled

    @property
    def room(self) -> float:
        """The bytes that the queue takes before a source has to wait."""
        return self.capacity - self.size if self.is_patient else math.inf

    def wait_for_room(self, is_ending: Callable[[], bool], free_read: Callable[[], None]) -> None:
        """Hold back the thread of a source that takes no grants."""
        deadline = time.monotonic() + self.max_wait
        while not self.is_stalled:
            free_read()
            if self.size < self.capacity:
                return
            left = deadline - time.monotonic()
            if left <= 0 or is_ending():
                self.is_stalled = True
            else:
                self.wakeup.wait(lambda: self.size < self.capacity, min(left, _SLICE))

    def charge(self, source: str, size: int) -> None:
        """Note the debt for a message that has overfilled the queue."""
        if self.is_patient:
            if not self.debts:
                self._moved = time.monotonic()
            self.debts[source] = self.debts.get(source, 0) + min(size, self.size - self.capacity)

    def forgive_if_overdue(self) -> None:
        """Stall, if sources have waited for `max_wait` without any progress."""
        if self.debts and time.monotonic() - self._moved > self.max_wait:
            self.is_stalled = True
            self.debts.clear()

    def pass_on(self, size: int, *, is_of_run: bool = False) -> None:
        """Give the room of each message to the sources in turn, so that none waits for the whole debt of another."""
        self._moved = time.monotonic()
        share = OVERHEAD if is_of_run else size  # each message of a run has at least so many bytes
        while size > 0 and self.debts:
            debt = self.debts.pop(source := next(iter(self.debts)))
            paid = min(debt, share, size)
            if debt > paid:
                self.debts[source] = debt - paid
            size -= paid
        self.is_stalled = self.is_stalled and self.size > self.capacity // 2
        self.wakeup.tell()
