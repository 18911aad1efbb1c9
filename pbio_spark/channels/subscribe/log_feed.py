"""`LogFeed`: the commits of the log -> the events of one subscriber, from where it left off."""

from __future__ import annotations

import time
from collections.abc import Iterable, Iterator, Sequence
from contextlib import AbstractContextManager, nullcontext
from itertools import pairwise
from typing import TYPE_CHECKING

import numpy as np

from ecode.support.remedies import Remedy
from pbio_spark.base.errors import PbioError
from pbio_spark.base.quantities import Duration
from pbio_spark.channels.commits.commit import Create
from pbio_spark.channels.datafiles.sums import offer_unchecked
from pbio_spark.channels.log.history import has_events
from pbio_spark.channels.position import Position
from pbio_spark.channels.presence import subscribers
from pbio_spark.channels.presence.returning import GONE, report_missed, warn_of_backlog
from pbio_spark.channels.subscribe.coalesce import MOST_BYTES, MOST_PIECES, read_together
from pbio_spark.channels.subscribe.consumer import Consumer
from pbio_spark.channels.subscribe.data_files import DataFiles
from pbio_spark.channels.subscribe.delivered import Delivery, Event
from pbio_spark.channels.subscribe.follower import LogFollower
from pbio_spark.channels.subscribe.offset import LogOffset
from pbio_spark.channels.subscribe.options import DEFAULT_START, Start, checked_start, seconds_of
from pbio_spark.channels.subscribe.plan import split_place
from pbio_spark.channels.subscribe.reading import EventRange, FileRange, error_to_position
from pbio_spark.channels.subscribe.skipping import Footers
from pbio_spark.channels.times import to_datetime
from pbio_spark.engine.reading.plan import ReadPlan, plan_to_block_filter
from pbio_spark.formats.store import stored_format
from pbio_spark.storage.backoff import Backoff

if TYPE_CHECKING:
    from pbio_spark.channels.subscribe.awaited import Ready
    from pbio_spark.channels.subscribe.backlog_start import StoredEvents
    from pbio_spark.channels.subscribe.catch_up import CatchUp

_PAUSE = 0.001
_LONGEST_PAUSE = {True: 0.005, False: 0.5}
"""The longest wait of an idle subscriber between checks for the next commit: on a local disk, and elsewhere."""

STORE_EVERY = 1.0
"""Seconds between the positions that `run` stores while more events wait: GCS takes one write a second to a file."""

_MOST_READY = 1000
"""How many events `async for` takes before other tasks have a turn."""


class LogFeed:
    """Implements `EventFeed` for a durable channel."""

    def __init__(self, consumer: Consumer, backlog: StoredEvents | None = None) -> None:
        """With `backlog`, a position before the consumer's channel is one in the parent."""
        self._consumer, self._options, self._backlog = consumer, consumer.options, backlog
        self._catch_up: CatchUp | None = None
        self._folder, self._history = consumer.folder, consumer.history
        options, name, channel = consumer.options, consumer.name, consumer.channel
        self._stored = None if name is None or options.is_new else subscribers.read(self._folder, channel.id, name)
        """What the space has stored under the subscriber's name."""
        self._follow()
        if name is not None and self._stored is None:
            self._check_former(name)
        self._footers = Footers(self._folder) if options.filter is not None and options.skip_blocks else None
        self._files = DataFiles(
            self._folder, self._history, fail_on_loss=options.fail_on_loss, checksums=options.checksums
        )
        position = self._find(options.start) if self._stored is None else self._follower.checked(self._stored.position)
        if self._stored is None and options.left_at is not None:
            position = min(position, self._skip_gone(options.left_at))
        self._go_to(position, resuming=None if self._stored is None else name, is_new=True)
        self._given = self._passed = self.position  # after the last event delivered, and the last one examined
        self._ranges_read = 0
        self._handled: Position | None = None
        """How far the handlers have come, if that is not stored yet."""
        self.acknowledge(self.position)
        consumer.mark_running()
        asks_for_latest = options.start == "latest" and options.start is not DEFAULT_START
        if name is not None and options.left_at is not None and asks_for_latest:
            warn_of_backlog(self._history, channel.id, name, self.position)

    def _go_to(self, position: Position, resuming: str | None = None, *, is_new: bool = False) -> None:
        """Move to a position that the subscriber asks for, or at which a name is `resuming`."""
        channel, catch_up = self._consumer.channel, None
        if self._backlog is None:
            position = max(position, Position(channel.id))  # there is nothing to wait for before it
        elif resuming is None:
            position, catch_up = self._backlog.enter(channel, position, stays=not is_new)
        else:
            position, catch_up = self._backlog.resume(channel, resuming, position)
        self.position = position
        if catch_up is not self._catch_up:
            self._catch_up = catch_up
            self._follow()

    @property
    def _stop(self) -> float:
        """The version of the first commit that is not read from the channel that it follows."""
        return self._consumer.stop if self._catch_up is None else self._catch_up.stop

    def deliveries(self, timeout: Duration | None) -> Iterator[Delivery]:
        for delivery in filter(None, self._look(timeout)):
            self.position = delivery.end
            yield delivery

    def _look(self, timeout: Duration | None) -> Iterator[Delivery | None]:
        """The next events, with `position` before them, so that the caller moves it; None after each round."""
        consumer, closes = self._consumer, self._earlier_closes(timeout)
        backoff, quiet_since = Backoff(_PAUSE, _LONGEST_PAUSE[self._folder.is_local]), time.monotonic()
        longest = seconds_of(timeout)
        while consumer.closes == closes:
            self._stay()
            self._move_on()
            if self._read(self.position.version) is not None:
                backoff.reset()
                reached = self._ranges_read
                for delivery in self._deliver():
                    yield delivery
                    if consumer.closes != closes:
                        return
                if self._ranges_read != reached:
                    quiet_since = time.monotonic()
            else:
                self._store_handled()
                self._pass_over()
                is_over = longest is not None and time.monotonic() - quiet_since >= longest
                if self._history.check_end(self.position.version, now=is_over):
                    continue
                self._check_dropped()
                if is_over:
                    self._history.entry(self.position.version - 1)  # check that it still exists, unchanged
                    return
                backoff.sleep()
            yield None

    def events(self, timeout: Duration | None) -> Iterator[Event]:
        closes = self._earlier_closes(timeout)
        for delivery in filter(None, self._look(timeout)):
            yield from self._hand_out(delivery.events(), delivery.end, closes)

    def polls(self) -> Iterator[Ready | bool]:
        for delivery in self._look(None):
            if delivery is None:
                yield False
                continue
            for first in range(0, len(delivery.ordinals), _MOST_READY):
                part, events = delivery.part(slice(first, first + _MOST_READY)), list[Event]()
                try:
                    events.extend(part.events())
                except PbioError:
                    yield self._hand_out(events, None, 0)
                    raise
                yield self._hand_out(events, part.end, 0)

    def _hand_out(self, events: Iterable[Event], end: Position | None, closes: int) -> Iterator[Event]:
        """Move past each event as it is taken, and then to an end, until `close` is called."""
        consumer = self._consumer
        if consumer.closes != closes:
            return
        for event in events:
            self.position = event.position.next
            yield event
            if consumer.closes != closes:
                return
        self.position = end or self.position

    def run(self, timeout: Duration | None) -> int:
        consumer, closes, count = self._consumer, self._earlier_closes(timeout), 0
        try:
            for delivery in filter(None, self._look(timeout)):
                handler = consumer.handler_of(delivery.type)
                for event in delivery.events():
                    self.position = self._handled = event.position
                    handler(event)
                    self.position = self._handled = event.position.next
                    count += 1
                    if consumer.closes != closes:
                        return count
                self.position = self._handled = delivery.end
                self._store_handled(after=STORE_EVERY)
        finally:
            self._store_handled()
        self.acknowledge(self.position)  # records that the newer events were for other channels
        return count

    def acknowledge(self, position: Position) -> None:
        if self._consumer.name is not None:
            self._stored = self._consumer.store_position(self._consumer.name, position)
        self._stored_at = time.monotonic()

    def _store_handled(self, after: float = 0) -> None:
        """Acknowledge what the handlers have done, if some seconds have passed since the last acknowledgement."""
        if self._handled is not None and time.monotonic() - self._stored_at >= after:
            position, self._handled = self._handled, None
            self.acknowledge(position)

    def seek(self, start: Start) -> None:
        where = checked_start(start)
        if isinstance(where, Position) and self._consumer.return_to(where):
            self._follow()
        self._follower.end = self._follower.now()
        self._go_to(self._find(start))

    def replacing_code(self) -> AbstractContextManager[None]:
        return nullcontext()  # events wait in the log

    def leave(self) -> None:
        self._consumer.leave()

    def _earlier_closes(self, timeout: Duration | None) -> int:
        """The calls of `close` that a read ignores. One that would wait forever ignores none, however it races."""
        return 0 if timeout is None else self._consumer.closes

    def _follow(self) -> None:
        """Read the consumer's channel from now on."""
        current = self._history.channel(self._consumer.channel.id)
        self._is_dropped, info = current is None, current or self._consumer.channel
        fail_on_loss = self._options.fail_on_loss
        read = info if self._catch_up is None else self._catch_up.parent
        self._follower = LogFollower(
            self._folder, self._history, [read], fail_on_loss=fail_on_loss, known=info.id, strict=self._options.strict
        )
        self._follower.refusals = self._consumer.refusals
        with self._history.lock:
            self._consumer.refusals.look(self._history.state, info)

    def _stay(self) -> None:
        """Record from time to time that the subscriber is present, whatever it does with its events."""
        self._consumer.renew_presence()
        self._store_handled(after=STORE_EVERY)
        if self._stored is not None and subscribers.is_due(self._stored, time.time_ns() // 1000):
            self.acknowledge(self._stored.position)

    def _move_on(self) -> None:
        """Between two commits: go to another channel, if the subscriber's events are there from now on."""
        consumer = self._consumer
        if (self._catch_up is None) == (self.position.version < consumer.channel.id):
            self._go_to(self.position)
        while consumer.stop <= self.position.version and self.position == Position(self.position.version):
            self._store_handled()
            consumer.next_stage(min(self._given, self.position))
            self._follow()
            if self._stored is not None:
                self.acknowledge(self._stored.position)

    def _pass_over(self) -> None:
        """Acknowledge unwanted events after the delivered ones: the subscriber will not do so itself, and a publisher
        would wait in vain."""
        if self._stored is not None and self._given <= self._stored.position < self._passed:
            self.acknowledge(self.position)

    def _check_dropped(self) -> None:
        """Raise PBIO_UNKNOWN_CHANNEL if the channel has been dropped, so no more events can come."""
        if self._is_dropped and not self._consumer.has_left:  # leaving drops a channel derived for this subscriber
            raise self._consumer.dropped_to_error()

    def _check_former(self, name: str) -> None:
        """Raise PBIO_EVENTS_GONE if the subscriber has unread events of an earlier channel of the same name."""
        channels = subscribers.list_channels(self._folder, name)
        with self._history.lock:
            dropped = set(channels).difference(self._history.catch_up().channels)
        for former in subscribers.of_name(self._folder, name, dropped):
            entry = self._history.entry(former.channel)
            if (
                entry is None
                or not isinstance(entry.change, Create)
                or entry.change.name != self._consumer.channel.name
            ):
                continue
            if self._options.fail_on_loss and has_events(
                self._history, former.channel, former.position, self._consumer.channel.id
            ):
                raise PbioError(
                    "PBIO_EVENTS_GONE",
                    f"the channel {self._consumer.channel.name!r} was dropped and created again before {name!r} had "
                    f"read its events from {former.position} on",
                    file=self._folder.root,
                    hint="fail_on_loss=False continues with the new one",
                )
            subscribers.forget(self._folder, former.channel, name)

    def _find(self, start: Start) -> Position:
        """The first position for a new subscriber."""
        where = checked_start(start)
        if where == "latest":
            self._check_dropped()
        elif self._backlog is not None:
            return self._follower.checked(self._backlog.find(self._consumer.channel, where))
        return self._follower.start(where).start(self._consumer.channel.id)

    def _skip_gone(self, position: Position) -> Position:
        """The first kept position from one on, with a doubt if there were events in between."""
        consumer = self._consumer
        info = self._history.channel(consumer.channel.id) or consumer.channel
        if position < info.gone:
            report_missed(
                self._history, info, consumer.name or "", position, info.first, GONE, self._options.loss_policy
            )
        return max(position, info.gone)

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
                self._ranges_read += 1
                size += piece.end - piece.start
            self._is_dropped = self._is_dropped or self._follower.dropped is not None
            if self._follower.dropped is not None and self._follower.dropped[1] == version:
                yield from self._deliver_pieces(waiting)
                self._check_dropped()
            version = int(min(self._follower.after(version), max(self._stop, version + 1)))
            if not waiting:
                self.position = Position(version)
            if version >= self._stop or not self._follower.is_near(version):
                break
        yield from self._deliver_pieces(waiting)
        self.position = Position(version)

    def _deliver_pieces(self, pieces: Sequence[EventRange]) -> Iterator[Delivery]:
        """The events of groups of one format."""
        self._stay()
        if not pieces:
            return
        catch_up = self._catch_up
        first = pieces[0] if catch_up is None else catch_up.as_derived(pieces[0])
        answer = self._consumer.planner.plan_of(first.group.format)
        if answer is None:
            self._passed = max([self._passed, *(piece.group.end_in(piece.version) for piece in pieces)])
            return
        plan, type_ = answer
        passed = pieces[-1].group.end_in(pieces[-1].version)
        if catch_up is None and self._footers is not None:
            excluding = plan_to_block_filter(plan, stored_format(pieces[0].group.format, self._consumer.formats))
            pieces = self._footers.kept(pieces, lambda _: excluding)
        name, mode, together = self._consumer.channel.name, self._options.mode, None
        are_whole = catch_up is None and all(piece.extent is None for piece in pieces)
        if len(pieces) > 1 and mode == "FAILFAST" and are_whole:
            together = read_together(self._folder, plan, pieces, {self._consumer.channel.id: name})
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
                delivery = Delivery(part, type_, version, own, group, published, name, mode, self._options.arrays)
                self.position, self._given = delivery.start, delivery.end
                yield delivery
        self._passed = passed

    def _deliver_piece(self, piece: EventRange, plan: ReadPlan, type_: str | None) -> Iterator[Delivery]:
        """The error of a bad event is raised after the events before it."""
        resolved = self._follower.resolved(piece)
        if resolved is None:
            return
        if self._catch_up is not None:
            resolved = self._catch_up.as_derived(resolved)
        name, group, published = self._consumer.channel.name, resolved.group, to_datetime(piece.published)
        mode, arrays = self._options.mode, self._options.arrays
        done = Position(piece.version)
        if self._catch_up is None:
            batches = self._files.read(plan, FileRange.of([resolved], {self._consumer.channel.id: name}))
        else:
            batches = self._catch_up.read(self._files, plan, resolved)
        try:
            for batch in batches:
                data, ordinals = split_place(batch)
                delivery = Delivery(data, type_, piece.version, ordinals, group, published, name, mode, arrays)
                self.position, self._given = delivery.start, (done := delivery.end)
                yield delivery
        except PbioError as error:
            offer_unchecked(error, Remedy("subscribing with {checksums}=False"))
            before = piece.between(done, error_to_position(error) or done)
            if before is not None and before.stop < piece.stop:
                yield from self._deliver_piece(before, plan, type_)
            raise
