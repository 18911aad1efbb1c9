"""`StoredEvents`: decides what a reader with a modulator gets of the events that came before sources had its code."""

from __future__ import annotations

import logging
from collections.abc import Callable
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from ecode.support.remedies import Remedies, Remedy
from pbio_spark.base.errors import PbioError
from pbio_spark.channels.commits.commit import Create
from pbio_spark.channels.derive.control import making
from pbio_spark.channels.log.history import has_events
from pbio_spark.channels.log.state import ChannelInfo
from pbio_spark.channels.position import Position
from pbio_spark.channels.presence.missed import LOSS_HINT, LossPolicy
from pbio_spark.channels.presence.returning import AT_SOURCES, GONE, REPLACED, MissCause, report_missed
from pbio_spark.channels.presence.starts import EarlyStart, find_start, is_foreign, precedes_code
from pbio_spark.channels.subscribe.catch_up import CatchUp

if TYPE_CHECKING:
    from pbio_spark.channels.space import ChannelSpace

log = logging.getLogger("pbio_spark.channels")

type Entry = tuple[Position, CatchUp | None]
"""Where a reader goes on, and if that is in the parent, what runs its code there."""


@dataclass(frozen=True, slots=True)
class StoredEvents:
    """The events of a channel, for one reader with a modulator. Its methods take the channel of that modulator.

    Attributes:
        spell: gives the reader's option for a start.
    """

    space: ChannelSpace
    policy: LossPolicy
    spell: Callable[[str], Remedy]

    def find(self, child: ChannelInfo, start: EarlyStart, *, is_end: bool = False) -> Position:
        """The position of a start or an end. Raises PBIO_BAD_OFFSET if it divides another channel's events."""
        if (parent := self._parent_of(child)) is None:
            return start if isinstance(start, Position) else Position(child.id)
        history = self.space.history
        position = find_start(history, start, parent, child)
        if position.version < child.id:
            is_unclear = is_foreign(history, position, parent.id) or precedes_code(history, parent.id, position)
        else:
            is_unclear = is_foreign(history, position, child.id, {parent.id})
        if is_unclear:
            reason = f"{position} lies among other events of commit {position.version} than those that this reader gets"
            whole, none = (self.spell(str(Position(position.version + after))) for after in (is_end, not is_end))
            hint = Remedy("{} reads all of that commit, and {} none of it", whole, none)
            raise PbioError("PBIO_BAD_OFFSET", reason, file=self.space.root, hint=hint)
        return position

    def enter(self, child: ChannelInfo, start: Position, *, stays: bool) -> Entry:
        """Begin at a position that the reader asks for. Raises PBIO_EVENTS_GONE if it cannot get all events from there.

        Args:
            stays: whether its code stays at the sources after an error.
        """
        parent, first, cause = self._examine(child, start)
        if parent is None:
            return max(start, Position(child.id)), None
        if cause is not None or start < parent.gone:
            missed = f"the modulator cannot run on the events that {parent.name!r} has from {start} on"
            reason = f"{missed}: {(cause or GONE).reason}"
            if self.policy.fail_on_loss:
                later = "earliest" if cause is None else Position(child.id) if stays else "latest"
                hint = Remedies(Remedy("{} starts after them", self.spell(str(later))), LOSS_HINT, by="; or, ")
                raise PbioError("PBIO_EVENTS_GONE", reason, file=self.space.root, hint=hint)
            log.warning("%s: %s", self.space.root, reason, extra={"code": "PBIO_EVENTS_GONE"})
        return self._begin(parent, first, start) if cause is None else (Position(child.id), None)

    def resume(self, child: ChannelInfo, name: str, start: Position) -> Entry:
        """Go on where a subscriber has left off, and report the events that it cannot get."""
        parent, first, cause = self._examine(child, start)
        if parent is None:
            return max(start, Position(child.id)), None
        if cause is not None:
            report_missed(self.space.history, parent, name, start, child.id, cause, self.policy)
            return Position(child.id), None
        if start < parent.gone:
            report_missed(self.space.history, parent, name, start, min(parent.first, child.id), GONE, self.policy)
        return self._begin(parent, first, start)

    def can_catch_up(self, child: ChannelInfo, start: Position) -> bool:
        """Whether the code can run on all kept events from a position on that came before it."""
        return self._examine(child, start)[2] is None

    def _parent_of(self, child: ChannelInfo) -> ChannelInfo | None:
        return None if child.derivation is None else self.space.history.channel(child.derivation.parent)

    def _examine(self, child: ChannelInfo, start: Position) -> tuple[ChannelInfo | None, ChannelInfo, MissCause | None]:
        """The parent, if it has had events between a position and the code; the channel as it began; and what keeps
        the code from running on them."""
        history = self.space.history
        if start.version >= child.id or (now := history.channel(child.id)) is None or (code := now.derivation) is None:
            return None, child, None
        if (parent := self._parent_of(now)) is None or not has_events(history, parent.id, start, child.id):
            return None, child, None
        # The backlog is older than any change of the code or its parameters, so it gets those of the beginning.
        first = getattr(history.entry(child.id), "change", None)
        if not isinstance(first, Create) or (making(first.derivation), first.format) != (making(code), now.format):
            return parent, now, REPLACED
        is_bound = code.is_ordered or code.writes or code.services
        return parent, replace(now, derivation=first.derivation, version=child.id), AT_SOURCES if is_bound else None

    def _begin(self, parent: ChannelInfo, child: ChannelInfo, start: Position) -> Entry:
        start = min(max(start, parent.gone), Position(child.id))
        if start.version == child.id:
            return start, None
        return start, CatchUp(parent, child, self.space.formats, self.space._control.deriver, self.policy)
