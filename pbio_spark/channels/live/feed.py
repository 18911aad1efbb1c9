"""`SocketFeed`: the messages of a live channel -> events of the type that a subscriber wants, and gaps.

For each source, `starts` has the number of the next event. It moves only when events are delivered or a gap is counted,
from the source's position at the start to that at the end. So submitted = delivered + reported.
"""

from __future__ import annotations

import logging
import math
import threading
import time
from collections import deque
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from itertools import pairwise
from typing import TYPE_CHECKING

from pbio_spark.channels import lifetime
from pbio_spark.channels.derive.losses import LOST
from pbio_spark.channels.live.deliveries import MALFORMED, BadEvent, message_to_deliveries
from pbio_spark.channels.live.inlet import UNKNOWN, Inlet, Receipt
from pbio_spark.channels.live.messages import OVERHEAD, Events, Refusal
from pbio_spark.channels.live.node import PATIENCE, node_of
from pbio_spark.channels.live.rows import FEW_EVENTS, RowReader, find_row_reader
from pbio_spark.channels.live.tcp import LiveTcp
from pbio_spark.channels.live.wakeup import Wakeup
from pbio_spark.channels.log.state import ChannelInfo
from pbio_spark.channels.position import NOWHERE, Position
from pbio_spark.channels.presence.watch import PRESENCE
from pbio_spark.channels.subscribe.consumer import Consumer
from pbio_spark.channels.subscribe.delivered import Delivery, Event, new_event, new_position
from pbio_spark.channels.subscribe.options import Start, seconds_of
from pbio_spark.channels.times import to_datetime
from pbio_spark.errors import PbioError
from pbio_spark.quantities import Duration
from pbio_spark.wire.resync import numbered

if TYPE_CHECKING:
    from pbio_spark.channels.subscribe.awaited import Ready

log = logging.getLogger("pbio_spark.channels")

_AT_ONCE = 200
"""How many events are made of a batch at a time: more would keep the garbage collector busy."""
_LOOK = 1.0
"""Seconds between two looks of an idle subscriber at whether its channel has been dropped."""
_SLICE = 0.1
"""Seconds between two looks of a thread that waits for room at whether the process is leaving."""
_GAPS_KEPT = 1000
_DROPPED = "a queue was full, or the link was broken"
_CLOSED = "the subscription was closed"
_UNANSWERED = "it had not answered when the subscription began"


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


@dataclass(frozen=True, slots=True)
class LiveOptions:
    """The keywords of `Channel.subscribe` that only live channels have."""

    max_wait: float
    capacity: int
    on_gap: Callable[[Gap], object] | None


@dataclass(slots=True)
class Arrival:
    """A message in the queue; without events, the place of a gap. `events` is None if its size is unknown."""

    source: str
    events: Events | None
    receipt: Receipt | None = None
    reason: str = ""
    is_decoded: bool = False
    bad: dict[int, BadEvent] | None = None


class SocketFeed:
    """Implements `EventFeed` for a live channel, and `Recipient` for the inlet, which fills its queue.

    Attributes:
        lost, gaps: as `LiveSubscription` has them.
    """

    def __init__(self, consumer: Consumer, space: str, tcp: LiveTcp | None, live: LiveOptions) -> None:
        self._consumer, self._channel = consumer, consumer.channel
        self.position, self.is_derived = NOWHERE, self._channel.derivation is not None
        self.lost, self.gaps = 0, deque[Gap](maxlen=_GAPS_KEPT)
        self.max_wait, self.serial, self.starts = live.max_wait, 0, dict[str, int]()
        self.capacity, self.debts, self._on_gap = live.capacity, dict[str, int](), live.on_gap
        self._lock, self._running = threading.Lock(), threading.RLock()
        self._room, self._moved = Wakeup(), 0.0
        """`_moved` is when the queue has last become full, or has given up a message while it was."""
        self._ends: dict[str, int] | None = None
        self._loss = ""
        """What a source has given as the reason of the next gap."""
        self._queue, self._marks = deque[Arrival](), dict[str, Arrival]()
        """`_marks` has the last arrival of each source, if that is without events."""
        self._size = self._local = self._taken = self._handled = 0
        self._is_stalled = self._is_handling = self._is_waiting = self._has_failed = False
        self._batches, self._pending = deque[Delivery](), deque[Event]()
        self._arrival: Arrival | None = None
        """The one that these belong to."""
        self._error: Exception | None = None
        self._decoders: dict[str, RowReader | None] = {}
        self._stayed = time.monotonic()
        self._is_closed, self._is_dropped = False, consumer.history.channel(self._channel.id) is None
        self._check_dropped()
        self._node = node_of(consumer.folder, space, tcp, self)
        self._inlet = self._node.part("sink", Inlet)
        lifetime.reset_in_child(self._disown)
        try:
            with self._holding_handlers():  # until it has its starts, events for an earlier one would look like its own
                self._inlet.add(self._channel.id, self)
        except BaseException:
            self._ends = {}
            self.leave()
            raise

    def _disown(self) -> None:
        """In a forked child, the subscription and its code at the sources stay the parent's."""
        self._is_closed = self._consumer.has_left = True

    @contextmanager
    def _holding_handlers(self) -> Iterator[None]:
        with self._running:
            was_handling = self._is_handling
            try:
                self._is_handling = True
                yield
            finally:
                self._is_handling = was_handling
        self.call_handlers()

    def events(self, timeout: Duration | None) -> Iterator[Event]:
        for _ in self._news(timeout, is_pulled=True):
            while True:
                with self._running:
                    event = self._next()
                try:
                    if event is None:
                        break
                    yield event
                finally:
                    self._sign_if_read()

    def polls(self) -> Iterator[Ready | bool]:
        for _ in self._news(None, is_pulled=True):
            while not self._is_closed:
                with self._running:
                    try:
                        if not self._fill():
                            break
                    except Exception as error:  # it waits for the next read, which may not be that of this task
                        self._error = error
                yield self._hand_out()
            yield False

    def _hand_out(self) -> Ready:
        """The events that `_fill` has decoded, or its error."""
        self._raise_error()
        while True:
            with self._running:
                event = self._next() if self._pending else None
            if event is None:
                return
            try:
                yield event
            finally:
                self._sign_if_read()

    def deliveries(self, timeout: Duration | None) -> Iterator[Delivery]:
        for _ in self._news(timeout, is_pulled=True):
            while not self._is_closed:
                with self._running:
                    if not (self._unread_batches() or self._decode_next(as_rows=False)):
                        break
                    self._raise_if_bad()
                    delivery = self._batches.popleft() if self._batches else None
                try:
                    if delivery is not None:
                        yield delivery
                finally:
                    self._sign_if_read()

    def _sign_if_read(self) -> None:
        if (arrival := self._arrival) is not None and arrival.receipt is not None:
            with self._running:
                if not (self._pending or self._batches):
                    self._sign()

    def arrivals(self, timeout: Duration | None) -> Iterator[Arrival]:
        """The messages as they have come; the caller signs their receipts."""
        for _ in self._news(timeout):
            while (arrival := self._take()) is not None:
                yield arrival

    def last_arrivals(self) -> Iterator[Arrival]:
        """The messages up to the sources' present positions, as long as some come; `leave` reports the rest."""
        ends = self._fix_ends()

        def is_behind() -> bool:
            return any(self.starts.get(source, 0) < end for source, end in ends.items())

        while is_behind() and not self._is_closed and self._node.wait(lambda: self._queue, PATIENCE):
            if (arrival := self._take()) is not None:
                yield arrival

    def run(self, timeout: Duration | None) -> int:
        for _ in self._news(timeout):
            with self._running:
                self._handle(is_direct=False)
        handled, self._handled = self._handled, 0
        return handled

    def call_handlers(self) -> None:
        """Implements `Recipient`: handle the events of this process now; a handler that is running goes on to them."""
        while self._consumer.handlers and self._local and not (self._is_handling or self._is_closed):
            with self._running:
                self._handle(is_direct=True)

    def _handle(self, *, is_direct: bool) -> None:
        try:
            self._is_handling = True
            while not is_direct or self._local or self._pending or self._batches:
                try:
                    if (event := self._next()) is None:
                        return
                    # Those that wait with it are of one message, and so of one type and one version of code.
                    handler, pending = self._consumer.handler_of(event.type), self._pending
                    while True:
                        self._handled += 1
                        handler(event)
                        if not pending or self._is_closed:
                            break
                        event = pending.popleft()
                except Exception as error:
                    if not is_direct:
                        raise
                    log.exception("channel %s: a subscriber has failed; its run() raises this", self._channel.name)
                    self._error = self._error or error
                    self._node.wake()
        finally:
            self._is_handling = False
            self._sign_if_read()

    @contextmanager
    def replacing_code(self) -> Iterator[None]:
        with self._holding_handlers():  # events of the new code wait for their demodulator
            yield
            self._decoders = {}

    def acknowledge(self, position: Position) -> None:
        """A live channel keeps no positions."""

    def seek(self, start: Start) -> None:
        raise no_past_to_error(self._channel, "seek")

    def leave(self) -> None:
        was_closed, self._is_closed = self._is_closed, True
        try:
            if not (was_closed or self._node.is_closed):
                self._report_rest()
        finally:
            self._consumer.leave()
            if not was_closed:
                self._node.users.discard(self)

    def _fix_ends(self) -> dict[str, int]:
        """By source, the position at which the subscription ends."""
        if self._ends is None:
            ends = self._inlet.ends(self._channel.id)
            with self._lock:  # sources that have gone have left their last positions in the queue
                queued = {one.source: one.events.number + one.events.count for one in self._queue if one.events}
                self._ends = queued | {one.source: UNKNOWN for one in self._queue if one.events is None} | ends
        return self._ends

    def _report_rest(self) -> None:
        """Leave the channel; the events before the ends that have not been delivered are gaps."""
        try:
            ends = self._fix_ends()
        finally:
            self._inlet.remove(self._channel.id, self)
        with self._lock:
            begun, self._arrival = self._arrival, None
            left = [arrival for arrival in (begun, *self._queue) if arrival is not None]
            self._queue.clear()
            starts = {source: self.starts.get(source, 0) for source in ends}
        sizes = {key: None if UNKNOWN in (end, starts[key]) else max(end - starts[key], 0) for key, end in ends.items()}
        if begun is not None and begun.events is not None and (size := sizes.get(begun.source, 0)) is not None:
            unread = len(self._pending) + sum(len(batch.ordinals) for batch in tuple(self._batches))
            sizes[begun.source] = size + (unread if begun.is_decoded else begun.events.count)
        for receipt in filter(None, (arrival.receipt for arrival in left)):
            receipt.sign(not self._has_failed)  # nobody waits for a subscriber that has left
        self._room.tell()
        self._node.wake()
        for source, size in sizes.items():
            if size != 0:
                self._count(Gap(source, size, _CLOSED))

    def abandon(self) -> None:
        """`leave`, and tell the sources that wait for events in the queue that these are lost."""
        self._has_failed = True
        self.leave()

    def tick(self) -> None:
        """Implements `Recipient`: hold no source back for longer than `max_wait`, and keep `vacuum` from taking the
        code for that of a dead subscriber."""
        with self._lock:
            debtors = list(self.debts)
            if debtors and time.monotonic() - self._moved > self.max_wait:
                self._is_stalled = True
                self.debts.clear()
        for source in debtors:
            self._inlet.grant(source, self._channel.id, is_prompt=True)
        if self._channel.is_temporary and time.monotonic() - self._stayed > PRESENCE.total_seconds() / 60:
            self._stayed = time.monotonic()
            self._consumer.renew_presence()

    # The queue

    @property
    def room(self) -> float:
        """Implements `Recipient`: the bytes that it takes before a source has to wait."""
        return self.capacity - self._size if self.max_wait and not self._is_stalled else math.inf

    def put(self, source: str, events: Events, receipt: Receipt | None, reason: str = "", paced: bool = False) -> None:
        """Implements `Recipient`. A full queue holds a `paced` source back by a debt, and any other by waiting here.
        One that has not made room in time holds none back, and loses events, until it has caught up."""
        if events.count and self._size >= self.capacity and not (paced or self._is_stalled):
            self._is_stalled = not self._wait_for_room()
        with self._lock:
            is_patient = self.max_wait and not self._is_stalled
            is_taken = events.count and (is_patient or self._size < self.capacity) and not self._is_closed
            if is_taken:
                size = len(events.items) + OVERHEAD
                self._size += size
                self._local += source == self._node.id
                self._queue.append(Arrival(source, events, receipt))
                self._marks.pop(source, None)
                if self._size > self.capacity and paced and is_patient:
                    self._moved = self._moved if self.debts else time.monotonic()
                    self.debts[source] = self.debts.get(source, 0) + min(size, self._size - self.capacity)
            elif (mark := self._marks.get(source)) is not None and mark.events and reason in ("", mark.reason):
                mark.events = Events(events.channel, max(mark.events.number, events.number + events.count))
            else:
                self._marks[source] = mark = Arrival(source, Events(events.channel, events.number + events.count))
                mark.reason = reason
                self._queue.append(mark)
        if receipt is not None and not is_taken:
            receipt.sign(self._is_closed and not self._has_failed)
        if self._is_waiting and (reason or source == self._node.id):
            self._node.wake()

    def _wait_for_room(self) -> bool:
        deadline = time.monotonic() + self.max_wait
        while self._size >= self.capacity and not self._is_closed:
            if (left := deadline - time.monotonic()) <= 0 or self._node.stopping.is_set():
                return False
            self._room.wait(lambda: self._size < self.capacity, min(left, _SLICE))
        return True

    def lose(self, source: str, reason: str) -> None:
        """Implements `Recipient`."""
        with self._lock:
            self._marks.pop(source, None)
            self._queue.append(Arrival(source, None, None, reason))

    def refused(self, refusal: Refusal) -> None:
        """Implements `Recipient`."""
        if refusal.status == LOST:
            self._loss = refusal.reason
        else:
            self._consumer.refusals.tell(refusal.source, refusal.status, refusal.reason)

    def _news(self, timeout: Duration | None, *, is_pulled: bool = False) -> Iterator[None]:
        """Yield at once and whenever the queue has something, until no event has come for `timeout`."""
        if is_pulled and self._consumer.handlers:
            hint = "call run(); or subscribe without handlers, where {type: None} asks for a type"
            raise PbioError("PBIO_BAD_OPTION", "the events of a live channel go to the handlers", hint=hint)
        seconds, taken, deadline = seconds_of(timeout), -1, 0.0
        while not self._is_closed:
            self._raise_error()
            yield
            if taken != self._taken:
                taken, deadline = self._taken, math.inf if seconds is None else time.monotonic() + seconds
            self._is_waiting = True
            try:
                has_news = self._node.wait(self._has_news, min(deadline - time.monotonic(), _LOOK))
            finally:
                self._is_waiting = False
            if not has_news:
                self._check_dropped()
                if taken == self._taken and time.monotonic() >= deadline:
                    return
                self._is_dropped = self._consumer.history.channel(self._channel.id) is None

    def _raise_error(self) -> None:
        if self._error is not None:
            error, self._error = self._error, None
            raise error

    def _check_dropped(self) -> None:
        if self._is_dropped and not self._is_closed:  # leaving drops a channel that was derived for this subscriber
            raise self._consumer.dropped_to_error()

    def _has_news(self) -> object:
        return self._queue or self._is_closed or self._error

    def _take(self, *, is_kept: bool = False) -> Arrival | None:
        """The next message with events, after reporting the gaps before it; if it `is_kept`, it becomes `_arrival`."""
        while self._queue and not self._is_closed:
            with self._lock:
                if not self._queue:
                    break
                arrival, debtors = self._queue[0], list(self.debts) if self.debts else ()
                missed = self._advance(arrival, is_kept)
            for source in debtors:
                self._inlet.grant(source, self._channel.id)
            if missed is None or missed > 0:
                reason, self._loss = arrival.reason or self._loss, ""
                self.report(Gap(arrival.source, missed, reason or (_DROPPED if missed else _UNANSWERED)))
            elif missed == 0 and arrival.events is not None and arrival.events.count:
                self._taken += 1
                return arrival
            elif arrival.receipt is not None:
                arrival.receipt.sign()  # it was sent before this subscription began
        return None

    def _advance(self, first: Arrival, is_kept: bool) -> int | None:
        """Move past the first arrival, or only past the gap before its events. Returns the size of that gap."""
        if (events := first.events) is None:
            self._pop()
            return None
        if (start := self.starts.get(first.source, 0)) == UNKNOWN:
            self.starts[first.source] = events.number
            return None
        if (missed := events.number - start) > 0:
            self.starts[first.source] = events.number
        elif missed == 0 and events.count:
            self.starts[first.source], self._arrival = start + events.count, first if is_kept else None
        if missed <= 0 or not events.count:
            self._pop()
        return missed

    def _pop(self) -> None:
        arrival = self._queue[0]
        size = len(arrival.events.items) + OVERHEAD if arrival.events is not None and arrival.events.count else 0
        del self._queue[0]
        if size:
            self._size -= size
            self._local -= arrival.source == self._node.id
            self._is_stalled = self._is_stalled and self._size > self.capacity // 2
            if self.debts:
                self._repay(size)
            if self._room.waiters:
                self._room.tell()
        elif self._marks.get(arrival.source) is arrival:
            del self._marks[arrival.source]

    def _repay(self, size: int) -> None:
        """Give the room of a message to the sources in turn, so that none waits for the whole debt of another."""
        self._moved = time.monotonic()
        while size > 0 and self.debts:
            debt = self.debts.pop(source := next(iter(self.debts)))
            if debt > size:
                self.debts[source] = debt - size
            size -= debt

    def _count(self, gap: Gap) -> None:
        self.lost += gap.size or 0
        self.gaps.append(gap)
        if self._on_gap is not None:
            self._on_gap(gap)

    def report(self, gap: Gap) -> None:
        """Count a gap, and tell the subscriber in the way that it has chosen."""
        self._count(gap)
        if self._on_gap is not None:
            return
        size = "any later events" if gap.size is None else numbered(gap.size, "event")
        message = f"channel {self._channel.name}: lost {size} of process {gap.source[:40]!r}: {gap.reason}"
        if self._consumer.options.fail_on_loss and self.max_wait and not self._node.is_expelled(gap.source):
            hint = "reading again continues after the gap; with on_gap= or fail_on_loss=False it is no error"
            raise PbioError("PBIO_EVENTS_GONE", message, file=self._consumer.folder.root, hint=hint)
        log.warning("%s", message)

    def expel(self, arrival: Arrival, error: PbioError) -> None:
        """End the link of a source whose records are malformed; its events are a gap."""
        assert arrival.events is not None
        self._node.expel(arrival.source, reason := f"its records are malformed: {error.reason}")
        self.report(Gap(arrival.source, arrival.events.count, reason))

    # Decoding

    def _fill(self) -> bool:
        """Decode until single events are pending; False if none have come."""
        if self._arrival is not None and not self._arrival.is_decoded:
            self._decode_next(as_rows=True)
        while not self._pending:
            if self._batches:
                self._raise_if_bad()
                self._batch_to_events()
            elif not (self._queue and self._decode_next(as_rows=True)):
                return False
        return True

    def _next(self) -> Event | None:
        if not self._fill() or self._is_closed:
            return None
        event = self._pending[0]
        del self._pending[0]  # Ctrl-C could take effect right after a call of popleft, and lose the event
        return event

    def _unread_batches(self) -> deque[Delivery]:
        """The rest of the present message, also the part that has already been made into single events."""
        if (arrival := self._arrival) is not None and not arrival.is_decoded:
            self._decode_next(as_rows=False)
        elif self._pending and arrival is not None and arrival.events is not None:
            first = self._pending[0].position.ordinal
            deliveries, arrival.bad = message_to_deliveries(self._consumer, arrival.events)
            batches = [(batch, int(batch.ordinals.searchsorted(first))) for batch in deliveries]
            unread = deque(batch.part(slice(at, None)) for batch, at in batches if at < len(batch.ordinals))
            self._batches, self._pending = unread, deque()
        return self._batches

    def _sign(self, is_done: bool = True) -> None:
        if (arrival := self._arrival) is not None and arrival.is_decoded:
            self._arrival = None
            if arrival.receipt is not None:
                arrival.receipt.sign(is_done and not arrival.bad)

    def _decode_next(self, *, as_rows: bool) -> bool:
        """Decode the next message, if there is one. Raises what planning raises; its events are then lost."""
        self._sign()
        if (arrival := self._arrival) is not None:  # Ctrl-C has come in between
            self._pending.clear()
            self._batches.clear()
        if (arrival := arrival or self._take(is_kept=True)) is None or (events := arrival.events) is None:
            return False
        try:
            if not (as_rows and self._rows_to_events(events)):
                deliveries, arrival.bad = message_to_deliveries(self._consumer, events)
                self._batches += deliveries
            arrival.is_decoded = True
        except Exception as error:
            arrival.is_decoded = True
            self._pending.clear()
            self._sign(False)
            if isinstance(error, PbioError) and error.code in MALFORMED:
                self.expel(arrival, error)
                return True
            self._count(Gap(arrival.source, events.count, getattr(error, "reason", repr(error))))
            raise error.at(file=f"channel {self._channel.name}") if isinstance(error, PbioError) else error from None
        return True

    def _rows_to_events(self, events: Events) -> bool:
        """Decode a few events without columns; False if one of them needs these."""
        if events.count > FEW_EVENTS or events.sequences or events.event_times:
            return False
        if events.format not in self._decoders:
            self._decoders[events.format] = find_row_reader(self._consumer, events.format_id())
        if (reader := self._decoders[events.format]) is None:
            return False
        (read, name), items, number, sequence = reader, events.items, events.number, events.sequence
        when = None if events.event_time is None else to_datetime(events.event_time)
        producer, sent, how = events.producer, to_datetime(events.time), events.derivation
        for item in (items,) if events.count == 1 else [items[start:end] for start, end in pairwise(events.offsets())]:
            if (row := read(item)) is None:
                self._pending.clear()
                return False
            if row is not False:
                self._pending.append(
                    new_event(new_position(0, 0, number), row, name, producer, sequence, when, sent, how)
                )
            number, sequence = number + 1, None if sequence is None else sequence + 1
        return True

    def _raise_if_bad(self) -> None:
        """If the next event is a bad one: count it as lost, move past it, and raise its error."""
        arrival = self._arrival
        if arrival and arrival.bad and self._batches and (bad := arrival.bad.get(int(self._batches[0].ordinals[0]))):
            error = bad.to_error().at(file=f"channel {self._channel.name}")
            del self._batches[0]
            self._sign_if_read()
            self._count(Gap(arrival.source, 1, error.reason))
            raise error

    def _batch_to_events(self) -> None:
        """Raises PBIO_BAD_VALUE in the place of an event that Python cannot represent, and goes on after it."""
        (delivery, *later), events, failure = self._batches, deque[Event](), None
        try:
            events.extend(delivery.part(slice(_AT_ONCE)).events())
        except PbioError as error:
            failure = None if events else error
        done = len(events) or 1
        batches = deque([delivery.part(slice(done, None)), *later] if done < len(delivery.ordinals) else later)
        self._batches, self._pending = batches, events  # in one step, which Ctrl-C cannot interrupt
        if failure is not None:
            failure.hint = "deliveries() keeps its values, in columns; reading again continues after the event"
            raise failure


def no_past_to_error(info: ChannelInfo, what: str) -> PbioError:
    """PBIO_BAD_OPTION, for what needs kept events."""
    reason = f"{what} needs kept events, and the channel {info.name!r} is live"
    return PbioError("PBIO_BAD_OPTION", reason, hint="`record` keeps its events in a durable channel")
