"""`CatchUpFollower`: follows a modulator's channel, and before that its parent."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING

from pbio_spark.channels.position import Position
from pbio_spark.channels.subscribe.follower import LogFollower
from pbio_spark.channels.subscribe.offset import LogOffset
from pbio_spark.channels.subscribe.reading import EventRange

if TYPE_CHECKING:
    from pbio_spark.channels.subscribe.catch_up import CatchUp
    from pbio_spark.channels.subscribe.streams.eager_stream import EagerStream


class CatchUpFollower(LogFollower):
    """Before the `backlog_end` of an offset, its pieces are the parent's, as `CatchUp.as_derived` gives them.

    Attributes:
        eager: the modulator, if the reader has one.
    """

    eager: EagerStream | None = None
    _earlier: tuple[LogFollower, CatchUp] | None = None

    def read(self, version: int, start: LogOffset) -> Sequence[EventRange] | None:
        if version >= start.backlog_end:
            return super().read(version, start)
        if self._earlier is None:
            assert self.eager is not None
            assert self.eager.catch_up is not None
            self._earlier = self.follow_other(self.eager.catch_up.parent), self.eager.catch_up
        parent, catch_up = self._earlier
        pieces = parent.read(version, LogOffset(start.position))
        return None if pieces is None else list(map(catch_up.as_derived, pieces))

    def after(self, version: int) -> int:
        if self._earlier is None or version >= self._earlier[1].stop:
            return super().after(version)
        parent, catch_up = self._earlier
        return min(parent.after(version), catch_up.stop)

    def forget(self, version: int) -> None:
        super().forget(version)
        if self._earlier is not None:
            self._earlier[0].forget(version)

    def channels_in(self, end: Position) -> set[int]:
        if self._earlier is not None and self._earlier[0].channels_in(end):
            return {self._earlier[1].stop}
        return super().channels_in(end)

    def resolved(self, piece: EventRange) -> EventRange | None:
        if self._earlier is None or piece.source is None:
            return super().resolved(piece)
        parent, catch_up = self._earlier
        stored = parent.resolved(piece.as_stored())
        return None if stored is None else catch_up.as_derived(stored)
