"""`Absences`: decides for which subscriptions a lost source of another machine is a gap.

The source's entry names the channels that it has published on. It is read again for as long as the source is away.
"""

from __future__ import annotations

import math
import threading
import time
from collections.abc import Container
from contextlib import suppress
from dataclasses import dataclass, field
from functools import partial
from typing import Protocol

from pbio_spark.base.errors import PbioError
from pbio_spark.channels.live.liveness import RETENTION, SURVEY
from pbio_spark.channels.live.node import LiveNode


class GapRecipient(Protocol):
    """A subscription, as far as the loss of a source concerns it."""

    root: int
    """Its channel, or the one from which that is derived in the end."""
    starts: dict[str, int]
    """By source, the number of the next event; 0 for one that has begun after the subscription."""

    def lose(self, source: str, reason: str) -> None:
        """Note that a source has gone, and nobody knows how far it had come."""


@dataclass(slots=True)
class _Absence:
    """Why a source is lost, the subscriptions that have had no gap for it, and when its entry was last read."""

    reason: str
    sinks: set[GapRecipient] = field(default_factory=set)
    read: float = -math.inf


class Absences:
    """Threads may share one. Only `review` needs the space.

    Attributes:
        unnamed: the sources which have said that their entries lack a channel.
    """

    def __init__(self, node: LiveNode) -> None:
        self._node = node
        self._lock = threading.Lock()
        self._absences: dict[str, _Absence] = {}
        self.unnamed: set[str] = set()

    def add(self, source: str, sink: GapRecipient, reason: str) -> None:
        if source in self.unnamed or sink.starts.get(source, 0) > 0:
            sink.lose(source, reason)
            return
        with self._lock:
            absence = self._absences.get(source)
            if absence is None or sink not in absence.sinks:  # earlier readings have not looked for its channel
                self._absences[source] = _Absence(reason, {sink, *(absence.sinks if absence else ())})

    def end(self, source: str) -> None:
        """Note that a source tells its positions again, which show the exact gaps."""
        with self._lock:
            self._absences.pop(source, None)

    def review(self, interval: float = SURVEY) -> None:
        """Read the entries that have not been read for some seconds, and report the gaps that follow."""
        for source, absence in list(self._absences.items()):
            began = time.monotonic()
            if began - absence.read < interval:
                continue
            published, is_final = None, False
            with suppress(PbioError):
                published, is_final = self._node.guard.attempt(partial(self._read, source, absence)) or (None, False)
            with self._lock:
                if self._absences.get(source) is absence:
                    absence.read = began
                    self._report(source, absence, published)
                    if is_final or not absence.sinks:
                        del self._absences[source]

    def _read(self, source: str, absence: _Absence) -> tuple[Container[int] | None, bool]:
        """The channels that may have lost events since the last reading, or None for any; and whether that is final."""
        if (entry := self._node.directory.read(source)) is not None:
            return entry.published, False
        is_unchanged = time.monotonic() - absence.read < RETENTION  # a later entry would still be there
        return () if is_unchanged else None, source not in self._node.peers.known

    def _report(self, source: str, absence: _Absence, published: Container[int] | None) -> None:
        for sink in list(absence.sinks):
            if published is None or sink.root in published or source in self.unnamed:
                absence.sinks.remove(sink)
                sink.lose(source, absence.reason)
                self._node.wake()
            elif sink.starts.get(source, 0) < 0:  # it had no start, but has not begun on this channel
                sink.starts[source] = 0

    def forget(self, sink: GapRecipient) -> None:
        with self._lock:
            for absence in self._absences.values():
                absence.sinks.discard(sink)
