"""`PeriodTimer`: runs `period` when its time has come and its producer is quiet."""

from __future__ import annotations

import logging
import threading
import time
import weakref
from collections.abc import Callable, Mapping
from typing import TypeAlias

from pbio_spark.base.errors import PbioError
from pbio_spark.channels import times
from pbio_spark.channels.lifetime import reset_in_child
from pbio_spark.storage.errors import PASSING

log = logging.getLogger("pbio_spark.channels")

Period: TypeAlias = tuple[int, str]
"""The ID of a derived channel, and the producer whose state its `period` has."""

_SHORTEST, _LONGEST, _RETRY = 0.005, 1.0, 5.0
"""The seconds of a pause, and those before another attempt if the file system has failed."""


class PeriodTimer:
    """Calls a method with the periods that are due, from a thread of its own, as long as the method's object exists.

    The method sets the next times.
    """

    def __init__(self, run: Callable[[list[Period]], object]) -> None:
        self._run = weakref.WeakMethod(run)
        self._reset()
        reset_in_child(self._reset)

    def _reset(self) -> None:
        self._due: dict[Period, float] = {}
        self._changed = threading.Condition()
        self._thread: threading.Thread | None = None

    def set(self, due: Mapping[Period, int]) -> None:
        """Note when periods are due, in microseconds since 1970 UTC."""
        if due:
            now = times.now()
            self._after({period: (moment - now) / 1e6 for period, moment in due.items()})

    def _after(self, seconds: Mapping[Period, float]) -> None:
        with self._changed:
            is_new = not seconds.keys() <= self._due.keys()
            self._due |= {period: time.monotonic() + max(left, _SHORTEST) for period, left in seconds.items()}
            if self._thread is None or not self._thread.is_alive():
                self._thread = threading.Thread(target=self._serve, name="pbio periods", daemon=True)
                self._thread.start()
            elif is_new:
                self._changed.notify()

    def _serve(self) -> None:
        while True:
            with self._changed:
                if not self._due or self._run() is None:
                    self._thread = None
                    return
                self._changed.wait(min(min(self._due.values()) - time.monotonic(), _LONGEST))
                due = [period for period, moment in self._due.items() if moment <= time.monotonic()]
                for period in due:
                    del self._due[period]
            self._fire(due)

    def _fire(self, due: list[Period]) -> None:
        try:
            if due and (run := self._run()) is not None:
                run(due)
        except PbioError as error:
            if error.code in PASSING:
                log.warning("the events of period cannot be published now: %s", error)
                self._after(dict.fromkeys(due, _RETRY))
            else:
                log.info("period ends: %s", error)
