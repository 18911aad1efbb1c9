"""`GapReporter`: counts the events that a subscriber of a live channel has lost, and tells it of them."""

from __future__ import annotations

import logging
from collections import deque
from collections.abc import Callable
from dataclasses import dataclass

from pbio_spark.base.errors import PbioError
from pbio_spark.channels.presence.subscribers import ANONYMOUS
from pbio_spark.channels.subscribe.consumer import Consumer
from pbio_spark.wire.resync import numbered

log = logging.getLogger("pbio_spark.channels")

ACCEPTING = "with on_gap= or fail_on_loss=False it is no error"

_GAPS_KEPT = 1000


@dataclass(frozen=True, slots=True)
class Gap:
    """Consecutive events of one source that a subscriber of a live channel has not got.

    Attributes:
        source: the ID of its process, which begins with the process number.
        size: how many events; None if nobody can tell, as when a source on another machine has vanished.
        reason: why, in words.
    """

    source: str
    size: int | None
    reason: str


class GapReporter:
    """The losses of one subscription.

    Attributes:
        lost, gaps: as `LiveSubscription` has them.
    """

    def __init__(self, consumer: Consumer, on_gap: Callable[[Gap], object] | None) -> None:
        self._consumer = consumer
        self._on_gap = on_gap
        self._warned: tuple[int, str, str] | None = None
        self.lost = 0
        self.gaps = deque[Gap](maxlen=_GAPS_KEPT)

    def count(self, gap: Gap) -> None:
        """Count a gap that needs no warning or error of its own."""
        self.lost += gap.size or 0
        self.gaps.append(gap)
        if self._on_gap is not None:
            self._on_gap(gap)

    def report(self, gap: Gap, *, may_raise: bool, place: int) -> None:
        """Count a gap, and tell the subscriber in the way that it has chosen.

        Args:
            place: among the messages. Gaps that only continue one at the same place get no warning of their own.
        """
        self.count(gap)
        if self._on_gap is not None:
            return
        size = "any later events" if gap.size is None else numbered(gap.size, "event")
        name = self._consumer.channel.name.partition(ANONYMOUS)[0]
        message = f"channel {name}: lost {size} of process {gap.source[:40]!r}: {gap.reason}"
        if self._consumer.options.fail_on_loss and may_raise:
            hint = f"reading again continues after the gap; {ACCEPTING}"
            raise PbioError("PBIO_EVENTS_GONE", message, file=self._consumer.folder.root, hint=hint)
        if self._warned != (place, gap.source, gap.reason):
            self._warned = place, gap.source, gap.reason
            log.warning("%s", message, extra={"code": "PBIO_EVENTS_GONE"})
