"""`FlowControl`: how full the queue of a subscriber is, and which sources it holds back.

A full queue still takes what it has granted, as a debt of the source, which is granted that much less until the reader
has made room. Only the queue decides when sources have waited long enough: it is stalled once its reader has taken no
event, of any source, for `max_wait`. It then holds no source back, and loses events, until it is half empty. It loses
those that come, unless it `drops_oldest`.
"""

from __future__ import annotations

import math
import time

from pbio_spark.channels.live.messages import OVERHEAD
from pbio_spark.channels.wakeup import Wakeup

_DEPARTED = ""
"""Stands among the debtors for all sources that have left."""


class FlowControl:
    """Change it with the lock of its queue.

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
        """When the queue has last become full, or its reader has taken an event while it was."""

    @property
    def is_patient(self) -> bool:
        """Whether a full queue holds sources back, and so loses nothing."""
        return bool(self.max_wait) and not self.is_stalled

    @property
    def room(self) -> float:
        """The bytes that the queue takes before a source has to wait."""
        return self.capacity - self.size if self.is_patient else math.inf

    @property
    def grantable(self) -> int:
        """The bytes that all sources together may send beyond the capacity.

        What departed sources owe is not granted again, or a series of short-lived ones would fill the memory.
        """
        return max(self.capacity - self.debts.get(_DEPARTED, 0), 0)

    def charge(self, source: str, size: int) -> None:
        """Add to the debt of a source."""
        if self.is_patient:
            if not self.debts:
                self.note_progress()
            self.debts[source] = self.debts.get(source, 0) + size

    def release(self, source: str) -> None:
        """Note that a source has left."""
        if debt := self.debts.pop(source, 0):
            self.debts[_DEPARTED] = self.debts.get(_DEPARTED, 0) + debt

    def note_progress(self) -> None:
        self._moved = time.monotonic()

    def stall_if_overdue(self) -> None:
        """Stall, if sources have waited for `max_wait` without any progress."""
        if self.debts and time.monotonic() - self._moved > self.max_wait:
            self.stall()

    def stall(self) -> None:
        self.is_stalled = True
        self.debts.clear()

    def pass_on(self, size: int, *, is_of_run: bool = False) -> None:
        """Give the room of each message to the sources in turn, so that none waits for the whole debt of another."""
        self.note_progress()
        if self.size < self.capacity:
            self.debts.clear()
        share = OVERHEAD if is_of_run else size  # each message of a run has at least so many bytes
        while size > 0 and self.debts:
            debt = self.debts.pop(source := next(iter(self.debts)))
            paid = min(debt, share, size)
            if debt > paid:
                self.debts[source] = debt - paid
            size -= paid
        self.is_stalled = self.is_stalled and self.size > self.capacity // 2
        self.wakeup.tell()
