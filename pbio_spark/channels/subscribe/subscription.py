"""Commits -> events of the type that a subscriber wants, from where it left off."""

from __future__ import annotations

import logging
import math
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from itertools import pairwise
from typing import Any, Self, TypeAlias

import numpy as np

from pbio_spark.channels.commits.commit import Create
from pbio_spark.channels.log.files import Folder
from pbio_spark.channels.log.history import History, has_events
from pbio_spark.channels.log.state import ChannelInfo, dropped_to_error
from pbio_spark.channels.position import Position
from pbio_spark.channels.presence import subscribers
from pbio_spark.channels.subscribe.coalesce import MOST_BYTES, MOST_PIECES, read_together
from pbio_spark.channels.subscribe.data_files import DataFiles
from pbio_spark.channels.subscribe.delivered import Delivery, Event
from pbio_spark.channels.subscribe.follower import LogFollower
from pbio_spark.channels.subscribe.offset import LogOffset
from pbio_spark.channels.subscribe.options import Start, SubscriptionOptions, check_handlers, checked_start, seconds_of
from pbio_spark.channels.subscribe.plan import SubscriberPlanner, split_place
from pbio_spark.channels.subscribe.reading import EventRange, FileRange
from pbio_spark.channels.subscribe.refusals import CodeRefusals
from pbio_spark.channels.subscribe.skipping import Footers
from pbio_spark.channels.times import to_datetime
from pbio_spark.channels.types import stored_format
from pbio_spark.errors import PbioError
from pbio_spark.formats import Format
from pbio_spark.formats.store import FormatStore
from pbio_spark.quantities import Duration
from pbio_spark.reading.compile import plan_to_block_filter
from pbio_spark.reading.plan import ReadPlan
from pbio_spark.storage.backoff import Backoff

log = logging.getLogger("pbio_spark.channels")

Handler: TypeAlias = "Callable[[Event], object]"
Handlers: TypeAlias = "Handler | Mapping[Any, Handler | None]"
"""A handler, or one for each `Record` or `Format`, and under None one for the rest; None only asks for the type."""

_PAUSE = 0.001
_LONGEST_PAUSE = {True: 0.005, False: 0.5}
"""The longest wait of an idle subscriber between checks for the next commit: on a local disk, and elsewhere."""


class Subscription:
    """A subscriber of one channel. `Channel.subscribe` creates it.

    Events come in the order of the log, which for each producer is the order of its submissions. After a restart of a
    named subscriber, unacknowledged events come again, with the same positions.

    Attributes:
        channel: what was known about the channel at creation.
        name: the name under which its position is kept; None if it is not kept.
        position: of the next event to be delivered.
    """

    position: Position

    def __init__(
        self,
        folder: Folder,
        history: History,
        formats: FormatStore,
        info: ChannelInfo,
        handlers: Handlers | None,
        name: str | None,
        options: SubscriptionOptions,
    ) -> None:
        self.channel = info
        self.name = name
        self._is_closed = False
        self._folder = folder
        self._history = history
        self._formats = formats
        self._filter = options.filter
        self._mode = options.mode
        self._fail_on_loss = options.fail_on_loss
        self._expire_after = options.expire_after
        self._set_handlers(handlers, options)
        self._refusals = CodeRefusals(info.name.partition(subscribers.ANONYMOUS)[0])
        self._stop = math.inf
        """The version of the first commit that is not read from this channel."""
        self._begin(options)

    @property
    def refusals(self) -> dict[str, str]:
        """By the name of a source, why it has refused or suspended the channel's code; each is a warning, too."""
        return dict(self._refusals.reasons)

    def _begin(self, options: SubscriptionOptions) -> None:
        folder, history, info, name = self._folder, self._history, self.channel, self.name
        self._known = None if name is None or options.is_new else subscribers.read(folder, info.id, name)
        self._follow()
        if name is not None and self._known is None:
            self._check_former(name)
        self._footers = Footers(folder) if options.filter is not None and options.skip_blocks else None
        self._files = DataFiles(folder, history, fail_on_loss=self._fail_on_loss)
        position = self._find(options.start) if self._known is None else self._follower.checked(self._known.position)
        self.position = max(position, Position(info.id))  # nothing to wait for before the channel was created
        self._given = self._passed = self.position  # after the last event delivered, and the last one examined
        self.acknowledge()

    def _follow(self) -> None:
        """Read `channel` from now on."""
        self._is_dropped, now = self._look_up()
        self._follower = LogFollower(self._folder, self._history, [now], fail_on_loss=self._fail_on_loss, known=now.id)
        self._follower.refusals = self._refusals
        with self._history.lock:
            self._refusals.look(self._history.state, now)

    def deliveries(self, timeout: Duration | None = 0) -> Iterator[Delivery]:
        """The events from `position` on, in batches; `position` is after each batch when it is delivered.

        Args:
            timeout: how long to wait at the end for another commit, as a duration; None waits forever.

        Raises:
            PbioError: PBIO_UNKNOWN_CHANNEL when the channel has been dropped and all its events were delivered;
                    PBIO_REJECTED for events that reach none of the subscriber's types; PBIO_BAD_OPTION after the
                    subscription has ended (if another thread ends it later, iteration stops); errors of the space.
        """
        if self._is_closed:
            raise PbioError("PBIO_BAD_OPTION", "the subscription has ended", hint="subscribe again")
        backoff, waited = Backoff(_PAUSE, _LONGEST_PAUSE[self._folder.is_local]), 0.0
        longest = seconds_of(timeout)
        while not self._is_closed:
            self._stay()
            self._move_on()
            if self._read(self.position.version) is not None:
                backoff.reset()
                waited = 0.0
                yield from self._deliver()
            else:
                self._pass_over()
                is_over = longest is not None and waited >= longest
                if self._history.check_end(self.position.version, now=is_over):
                    continue
                self._check_dropped()
                if is_over:
                    self._history.entry(self.position.version - 1)  # check that it still exists, unchanged
                    return
                waited += backoff.sleep()

    def events(self, timeout: Duration | None = 0) -> Iterator[Event]:
        """The events from `position` on, one by one."""
        for delivery in self.deliveries(timeout):
            self.position = delivery.start  # Python may not be able to represent the first one: PBIO_BAD_VALUE
            for event in delivery.events():
                self.position = event.position.next
                yield event
            self.position = delivery.end

    def run(self, timeout: Duration | None = 0) -> int:
        """Pass the events to the handlers and acknowledge each batch; returns the number of events.

        An event whose handler raises is not acknowledged; those before it are. Raises what `events` raises.
        """
        count = 0
        for delivery in self.deliveries(timeout):
            self.position = delivery.start  # in case of an error before a handler has seen one
            handler = self._handler_of(delivery.type)
            try:
                for event in delivery.events():
                    self.position = event.position
                    self._hand(handler, event)
                    self.position = event.position.next
                    count += 1
                self.position = delivery.end
            finally:
                self.acknowledge()
        self.acknowledge()  # records that the newer events were for other channels
        return count

    def _handler_of(self, type_: str | None) -> Handler:
        if type_ not in self._handlers:
            reason = "the subscription has no handlers for these events"
            raise PbioError("PBIO_BAD_OPTION", reason, hint="subscribe with a handler")
        return self._handlers[type_]

    def _hand(self, handler: Handler, event: Event) -> None:
        handler(event)

    def close(self) -> None:
        """End the subscription; a named subscriber resumes where it left off."""

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def acknowledge(self, position: Position | None = None) -> None:
        """Store `position` durably under the subscriber's name: it resumes there. Without a name, do nothing.

        Args:
            position: an earlier position, if some delivered events have not been processed yet.
        """
        if self.name is not None:
            self._acknowledge(self.name, self.position if position is None else position)

    def seek(self, start: Start) -> None:
        """Continue from another position. Acknowledged events stay acknowledged.

        Raises PBIO_BAD_OPTION, PBIO_EVENTS_GONE.
        """
        self.position = max(self._find(start), Position(self.channel.id))

    def _acknowledge(self, name: str, position: Position) -> None:
        self._known = subscribers.acknowledge(self._folder, self.channel.id, name, position, self._expire_after)

    def _stay(self) -> None:
        """Record from time to time that the subscriber is present, whatever it does with its events."""
        if self._known is not None and subscribers.is_due(self._known, time.time_ns() // 1000):
            self._acknowledge(self._known.name, self._known.position)

    def _move_on(self) -> None:
        """Between two commits: go to another channel, if the subscriber's events are there from now on."""

    def _pass_over(self) -> None:
        """Acknowledge unwanted events after the delivered ones: the subscriber will not do so itself, and a publisher
        would wait in vain."""
        if self._known is not None and self._given <= self._known.position < self._passed:
            self.acknowledge()

    def _look_up(self) -> tuple[bool, ChannelInfo]:
        """Whether the channel has been dropped, and what is known about it now."""
        with self._history.lock:
            channels = self._history.catch_up().channels
            return self.channel.id not in channels, channels.get(self.channel.id, self.channel)

    def _check_dropped(self) -> None:
        """Raise PBIO_UNKNOWN_CHANNEL if the channel has been dropped, so no more events can come."""
        if self._is_dropped and not self._is_closed:  # closing drops a channel that was derived for this subscriber
            with self._history.lock:
                is_recreated = self.channel.name in self._history.catch_up().names
            raise dropped_to_error(self.channel.name, recreated=is_recreated).at(file=self._folder.root)

    def _check_former(self, name: str) -> None:
        """Raise PBIO_EVENTS_GONE if the subscriber has unread events of an earlier channel of the same name."""
        for former in subscribers.of_name(self._folder, name):
            with self._history.lock:
                is_there = former.channel in self._history.state.channels
            entry = None if is_there else self._history.entry(former.channel)
            if entry is None or not isinstance(entry.change, Create) or entry.change.name != self.channel.name:
                continue
            if self._fail_on_loss and has_events(self._history, former.channel, former.position, self.channel.id):
                raise PbioError(
                    "PBIO_EVENTS_GONE",
                    f"the channel {self.channel.name!r} was dropped and created again before {name!r} had read its "
                    f"events from {former.position} on",
                    file=self._folder.root,
                    hint="fail_on_loss=False continues with the new one",
                )
            subscribers.forget(self._folder, former.channel, name)

    def _set_handlers(self, handlers: Handlers | None, options: SubscriptionOptions) -> None:
        by_type = handlers if isinstance(handlers, Mapping) else {} if handlers is None else {None: handlers}
        check_handlers(by_type)
        types = [type_ for type_ in by_type if type_ is not None]
        records = [type_.record if isinstance(type_, Format) else type_ for type_ in types]
        self._planner = SubscriberPlanner(self.channel, self._formats, records, options, takes_rest=None in by_type)
        named = zip([*self._planner.types, None], [*(types or [None]), None], strict=True)
        self._handlers = {name: handler for name, type_ in named if (handler := by_type.get(type_)) is not None}

    def _find(self, start: Start) -> Position:
        """The first position for a new subscriber."""
        where = checked_start(start)
        if where == "latest":
            self._check_dropped()
        return self._follower.start(where).start(self.channel.id)

    def _read(self, version: int) -> Sequence[EventRange] | None:
        return self._follower.read(version, LogOffset(self.position))

    def _deliver(self) -> Iterator[Delivery]:
        """The events of a commit and of the available commits after it; then `position` is after them."""
        version = self.position.version
        self._follower.forget(version)
        waiting: list[EventRange] = []
        size = 0
        while True:
            try:
                pieces = self._read(version)
            except PbioError:
                if not waiting:
                    raise
                break  # reported after the preceding events
            for whole in pieces or ():
                piece = whole.between(self.position)
                if piece is None:
                    continue
                is_full = size >= MOST_BYTES or len(waiting) >= MOST_PIECES
                if waiting and (is_full or piece.group.format != waiting[0].group.format):
                    yield from self._deliver_pieces(waiting)
                    waiting, size = [], 0
                waiting.append(piece)
                size += piece.end - piece.start
            self._is_dropped = self._is_dropped or self._follower.dropped is not None
            if self._follower.dropped is not None and self._follower.dropped[1] == version:
                yield from self._deliver_pieces(waiting)
                self._check_dropped()
            version += 1
            if not waiting:
                self.position = Position(version)
            if version >= self._stop or not self._follower.is_near(version):
                break
        yield from self._deliver_pieces(waiting)
        self.position = Position(version)

    def _deliver_pieces(self, pieces: Sequence[EventRange]) -> Iterator[Delivery]:
        """The events of groups of one format."""
        self._stay()
        answer = self._planner.plan_of(pieces[0].group.format) if pieces else None
        if answer is None:
            self._passed = max([self._passed, *(piece.group.end_in(piece.version) for piece in pieces)])
            return
        plan, type_ = answer
        passed = pieces[-1].group.end_in(pieces[-1].version)
        if self._footers is not None:
            excluding = plan_to_block_filter(plan, stored_format(pieces[0].group.format, self._formats))
            pieces = self._footers.kept(pieces, lambda _: excluding)
        name, mode, together = self.channel.name, self._mode, None
        if len(pieces) > 1 and mode == "FAILFAST" and all(piece.extent is None for piece in pieces):
            together = read_together(self._folder, plan, pieces, {self.channel.id: name})
        if together is None:
            for piece in pieces:
                yield from self._deliver_piece(piece, plan, type_)
                self._passed = Position(piece.version, piece.group.file, piece.stop)
            self._passed = passed
            return
        for batch, runs in together:
            data, ordinals = split_place(batch)
            bounds = [0, *(np.flatnonzero(np.diff(runs)) + 1).tolist(), len(runs)]
            for start, end in pairwise(bounds):
                piece = pieces[runs[start]]
                own, published = ordinals[start:end], to_datetime(piece.published)
                part, version, group = data.slice(start, end - start), piece.version, piece.group
                delivery = Delivery(part, type_, version, own, group, published, name, mode)
                self.position = self._given = delivery.end
                yield delivery
        self._passed = passed

    def _deliver_piece(self, piece: EventRange, plan: ReadPlan, type_: str | None) -> Iterator[Delivery]:
        resolved = self._follower.resolved(piece)
        if resolved is None:
            return
        name, group, published = self.channel.name, resolved.group, to_datetime(piece.published)
        for batch in self._files.read(plan, FileRange.of([resolved], {self.channel.id: name})):
            data, ordinals = split_place(batch)
            delivery = Delivery(data, type_, piece.version, ordinals, group, published, name, self._mode)
            self.position = self._given = delivery.end
            yield delivery
