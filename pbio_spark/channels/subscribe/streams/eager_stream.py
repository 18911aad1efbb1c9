"""Code at the sources for a stream or a batch: a channel that is derived while the reader is present."""

from __future__ import annotations

import logging
import time
from dataclasses import replace
from datetime import timedelta
from typing import TYPE_CHECKING, Literal, NamedTuple

from ecode.support.remedies import Remedies, Remedy
from pbio_spark.base.errors import PbioError
from pbio_spark.channels.derive.modulator import Modulator
from pbio_spark.channels.log.history import has_events
from pbio_spark.channels.log.state import ChannelInfo
from pbio_spark.channels.position import Position
from pbio_spark.channels.presence import subscribers
from pbio_spark.channels.presence.missed import LossPolicy
from pbio_spark.channels.presence.starts import EarlyStart, find_modulated, is_foreign, round_up
from pbio_spark.channels.presence.subscribers import ANONYMOUS, EXPIRE_AFTER
from pbio_spark.channels.presence.watch import release
from pbio_spark.channels.subscribe.backlog_start import Entry, StoredEvents
from pbio_spark.channels.subscribe.catch_up import CatchUp
from pbio_spark.channels.subscribe.offset import LogOffset
from pbio_spark.channels.subscribe.refusals import CodeRefusals

if TYPE_CHECKING:
    from pbio_spark.channels.space import ChannelSpace

log = logging.getLogger("pbio_spark.channels")

OF_BATCHES = f"{ANONYMOUS}batches"
"""The name that marks batches as readers of a channel."""

QUERY_PRESENCE = timedelta(days=1)
"""How long a query that was killed, or a batch that is not repeated, counts as a subscriber: longer than a micro-batch,
and than the time between two of them."""

LOOK_EVERY = 60.0
"""How often, in seconds, a stream checks whether to record its presence."""

ASK_EVERY = 2.0
"""How often, in seconds, a stream checks whether sources refuse its code."""


class EagerReader(NamedTuple):
    """Who gives the code.

    Attributes:
        name: of a reader that returns, or has a name of its own; None for a new reader without a name.
        start: where it begins if neither its name nor a checkpoint has a position.
        left_at: where its name has left off with other code, or with none.
        checkpoint: the offset at which it restarts.
    """

    name: str | None
    start: EarlyStart | Literal["latest"]
    left_at: Position | None = None
    checkpoint: LogOffset | None = None


class EagerStream:
    """A channel that sources derive for one reader, or for several that want the same.

    Attributes:
        info: the channel.
        name: the reader's own, or a generated name that marks it as present.
        is_new: whether this name is new to the code.
        code_type: the ID of the version of the parent that the code sees.
        catch_up: runs the code on the parent's events, once the reader has got an offset among these.
    """

    def __init__(
        self,
        space: ChannelSpace,
        parent: ChannelInfo,
        modulator: Modulator,
        reader: EagerReader,
        *,
        fail_on_loss: bool = True,
        named: str | None = None,
    ) -> None:
        """
        Args:
            fail_on_loss: whether events that the code cannot get are an error, or are skipped with a warning.
            named: the ID of the version of the parent with which kept code must agree.

        Raises what `ChannelSpace.attach` raises.
        """
        self._space, self._reader = space, reader
        self._parent = parent.check_durable()
        self._fail_on_loss = fail_on_loss
        self._backlog = StoredEvents(space, LossPolicy(space.strict, fail_on_loss), _spell_start)
        self.catch_up: CatchUp | None = None
        self._resumed: tuple[LogOffset, LogOffset] | None = None
        self._looked = time.monotonic()
        self._asked = time.monotonic()
        self._refusals = CodeRefusals(parent.name)
        name, start = reader.name, reader.left_at or reader.start
        if reader.checkpoint is not None:
            start = self._find_in_parent(reader.checkpoint) or "latest"
        self._expire_after = QUERY_PRESENCE if name is None or name.startswith(ANONYMOUS) else EXPIRE_AFTER
        self.info, self.name, self.is_new = space.attach(
            parent, modulator, name, self._expire_after, start=start, named=named
        )
        self.code_type = self.info.input or parent.format

    @property
    def parent_id(self) -> int:
        return self._parent.id

    @property
    def is_anonymous(self) -> bool:
        """Whether the code is removed with the reader."""
        return self.name.startswith(ANONYMOUS)

    def begin(self, start: EarlyStart) -> LogOffset:
        """The offset of a start. Raises PBIO_EVENTS_GONE and PBIO_BAD_OFFSET, as `StoredEvents` does."""
        position = self._backlog.find(self.info, start)
        return self._to_offset(self._backlog.enter(self.info, position, stays=self.name == OF_BATCHES))

    def check_end(self, end: Position) -> None:
        """Raise PBIO_BAD_OFFSET if a position divides other events than the reader's."""
        replace(self._backlog, spell=lambda end: Remedy("{endingOffsets}={}", end)).find(self.info, end, is_end=True)

    def resume_name(self) -> LogOffset | None:
        """Where the reader's name has left off, with any code; None if it is new. Reports what it cannot get."""
        if self.is_anonymous or (self.is_new and self._reader.left_at is None):
            return None
        known = subscribers.read(self._space.folder, self.info.id, self.name)
        return None if known is None else self._to_offset(self._backlog.resume(self.info, self.name, known.position))

    def _to_offset(self, entry: Entry, formats: frozenset[str] | None = None) -> LogOffset:
        position, catch_up = entry
        self.catch_up = self.catch_up or catch_up
        end = 0 if catch_up is None else catch_up.stop
        return LogOffset(position, channels=frozenset([self.info.id]), formats=formats, backlog_end=end)

    def resumed(self, offset: LogOffset) -> LogOffset:
        """A stored offset, for the channel as it is now.

        Raises PBIO_EVENTS_GONE if sources have since published without the code, and the reader cannot make up for it.
        """
        is_own = offset.channels is None or self.info.id in offset.channels
        if is_own and (not offset.backlog_end or self.catch_up is not None):
            return offset
        if self._resumed is None or self._resumed[0] != offset:
            start = offset.position if is_own else self.carry_over(offset)
            entry = self._backlog.resume(self.info, self.name, start)
            self._resumed = offset, self._to_offset(entry, offset.formats)
        return self._resumed[1]

    def carry_over(self, offset: LogOffset) -> Position:
        """The position here of an offset, which may be one of another channel. Raises what `resumed` raises."""
        if offset.channels is None or self.info.id in offset.channels:
            return offset.position
        history, version = self._space.history, offset.position.version
        start, is_related = self._find_in_parent(offset), bool(self._list_former(offset))
        if (
            start is None
            and not is_related
            and not has_events(history, self._parent.id, Position(version), self.info.id)
        ):
            return max(Position(self.info.id), offset.position)
        if start is not None and start.version >= self.info.id:
            start = None if is_foreign(history, start, self.info.id, {self._parent.id}) else start
        if start is not None and self._backlog.can_catch_up(self.info, start) and self._had_parameters(start):
            return start
        reason = (
            f"events of {self._parent.name!r} from {offset.position} on were published while no source ran this "
            "code: the stream was stopped, or had other code or parameters"
        )
        if start is None and is_related:
            reason += f"; a limit had stopped it inside commit {version}, among the events of the earlier code"
        if self._fail_on_loss:
            hint = Remedies(
                Remedy("under a name, with the option {subscriber}, the code stays while the stream is stopped"),
                Remedy("{failOnDataLoss}=false continues without these events"),
            )
            raise PbioError("PBIO_EVENTS_GONE", reason, file=self._space.root, hint=hint)
        log.warning("%s: %s", self._space.root, reason, extra={"code": "PBIO_EVENTS_GONE"})
        following = Position(version + 1)
        if start is None and is_related and self._backlog.can_catch_up(self.info, following):
            return following
        return max(Position(self.info.id), offset.position)

    def _had_parameters(self, start: Position) -> bool:
        """Whether the events from a position to the code were published with the values that its shared block has."""
        history, code = self._space.history, self.info.derivation
        with history.lock:
            block = history.catch_up().derived.blocks.get(code.shared if code else 0)
        return block is None or not has_events(history, self._parent.id, start, min(block.version, self.info.id))

    def _list_former(self, offset: LogOffset) -> list[int]:
        """The channels of an offset that modulators have derived from the parent."""
        return [one for one in offset.channels or () if find_modulated(self._space.history, one) == self._parent.id]

    def _find_in_parent(self, offset: LogOffset) -> Position | None:
        """Where an offset is in the parent; None if it is of an unrelated channel, or divides a modulator's events."""
        if self._parent.id in (offset.channels or ()):
            return round_up(self._space.history, self._parent.id, offset.start(self._parent.id))
        for former in self._list_former(offset):
            position = offset.start(former)
            if offset.backlog_end:
                return position
            position = max(position, Position(former))
            groups = list(self._space.history.groups_of(former, range(position.version, position.version + 1)))
            if all(Position(version, group.file, group.ordinal) >= position for version, group in groups):
                return Position(position.version)
            if (rounded := round_up(self._space.history, former, position)) != position:
                return rounded
        return None

    def stay(self) -> None:
        """Record from time to time that a reader without a name is present."""
        if self.is_anonymous and time.monotonic() - self._looked >= LOOK_EVERY:
            self._looked = time.monotonic()
            start = Position(self.info.id)
            subscribers.acknowledge(self._space.folder, self.info.id, self.name, start, self._expire_after)

    def tell(self) -> None:
        """Warn, once each, about sources that derive nothing for the reader: the stream lacks their events."""
        if time.monotonic() - self._asked < ASK_EVERY:
            return
        self._asked = time.monotonic()
        with self._space.history.lock:
            self._refusals.look(self._space.history.catch_up(), self.info)

    def leave(self) -> None:
        """Leave: with the last reader, the code is removed. For a reader with a name, nothing changes."""
        if self.is_anonymous:
            self._detach()

    def withdraw(self) -> None:
        """Forget a stream that has failed to start, so that its next attempt does not resume."""
        if self.is_new and self._reader.left_at is None:
            self._detach()

    def _detach(self) -> None:
        subscribers.forget(self._space.folder, self.info.id, self.name)
        release(self._space.history, self._space.folder, self.info.id)


def _spell_start(start: str) -> Remedy:
    return Remedy("{startingOffsets}={}", start)
