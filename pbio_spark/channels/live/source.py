"""`LiveSource`: submissions -> messages for the current subscribers of a channel, and of those derived from it.

Only code that somebody subscribes to runs. Its state is in the memory of this source.
"""

from __future__ import annotations

import logging
import math
import threading
import time
import weakref
from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from datetime import datetime
from functools import cache, partial
from typing import TYPE_CHECKING, Any, TypeAlias

import numpy as np
from msgspec import Struct

from ecode.types import Record
from pbio_spark.base.doubts import Strict
from pbio_spark.base.errors import PbioError
from pbio_spark.channels import lifetime, times
from pbio_spark.channels.commits.checked import check_name
from pbio_spark.channels.commits.commit import Data
from pbio_spark.channels.commits.groups import Groups
from pbio_spark.channels.datafiles.prepared import Prepared, items_to_prepared
from pbio_spark.channels.derive.check import check_derivation
from pbio_spark.channels.derive.control import making
from pbio_spark.channels.derive.derivatives import Derivatives
from pbio_spark.channels.derive.losses import LOSS, LOST
from pbio_spark.channels.derive.ordered import Arrived, dequeue_in_order, derive_in_order
from pbio_spark.channels.derive.services import ServiceCalls
from pbio_spark.channels.derive.single import Fork, SingleStep, plan_fork
from pbio_spark.channels.derive.timer import Period, PeriodTimer
from pbio_spark.channels.live.answers import Awaited
from pbio_spark.channels.live.backlog import MOST_BYTES, SourceBacklog
from pbio_spark.channels.live.given import GivenFormat
from pbio_spark.channels.live.inlet import Inlet, Recipient, announce
from pbio_spark.channels.live.messages import (
    LARGEST_EVENT,
    MESSAGE_BYTES,
    Events,
    Refusal,
    check_size,
    prepared_to_messages,
)
from pbio_spark.channels.live.node import LiveNode, node_of
from pbio_spark.channels.live.outlet import Outlet, Route
from pbio_spark.channels.live.tcp import LiveTcp
from pbio_spark.channels.log.derived import ACCEPTED, Derived
from pbio_spark.channels.log.root import look
from pbio_spark.channels.log.state import ChannelInfo, State
from pbio_spark.channels.publish.admission import Admission
from pbio_spark.channels.publish.delivery import NotDeliveredError
from pbio_spark.channels.publish.publisher import Published, Publisher
from pbio_spark.channels.types import AnyType
from pbio_spark.engine.columns import Item, RowWriter, with_row
from pbio_spark.formats import Format

if TYPE_CHECKING:
    from pbio_spark.channels.channel import Channel

log = logging.getLogger("pbio_spark.channels")

_ONE = Published(None, 1, 0)
_LOOK = 0.05
"""Seconds between two looks at whether a subscriber of this process has made room for a backlog."""

_Stamp: TypeAlias = tuple[int, str | None, int | None]
"""What derived events take over: when the event was sent, or 0 if it was not; its producer; its event time."""


@dataclass(slots=True)
class _Flow:
    """What happens to the events of a channel, until the log or the subscribers change.

    Attributes:
        given: by the spellings of `format=`.
        state: the channel and its descendants that lead to a subscriber; None if there are none.
        routes: of these descendants.
        forks, steps: for single events: what becomes of them, by the ID of their format, and the steps in all these.
        writes: whether code of these assigns to a shared block.
        unheard_at: the node's epoch, if the channel itself has no subscriber, so that its events are only counted.
    """

    channel: int
    format: Format
    writer: RowWriter
    route: Route
    info: ChannelInfo
    given: dict[object, GivenFormat] = field(default_factory=dict)
    state: State | None = None
    forks: dict[str, Fork] = field(default_factory=dict)
    steps: list[SingleStep] = field(default_factory=list)
    routes: dict[int, Route] = field(default_factory=dict)
    writes: bool = False
    unheard_at: int | None = None


class _Sending(Struct, gc=False):
    """One submission on its way.

    Attributes:
        is_sync: whether its messages have tickets.
        awaited: the answers to come.
        local: the subscriptions of this process that have got events.
        has_written: whether code has written to a shared block.
    """

    is_sync: bool
    has_written: bool = False
    awaited: list[Awaited] = []
    local: list[Recipient] = []


class LiveSource:
    """Sends for one open space. Threads may share one."""

    largest = LARGEST_EVENT

    def __init__(self, publisher: Publisher, space: str, tcp: LiveTcp | None, strict: Strict | None = None) -> None:
        self._folder, self._history, self._deriver = publisher.folder, publisher.history, publisher.deriver
        self._space, self._tcp = space, tcp
        self._writer_of = cache(partial(RowWriter, strict=strict))
        self._admission = Admission(publisher.formats, strict=strict)
        self._timer = PeriodTimer(self._run_periods)
        self._reset()
        lifetime.reset_in_child(self._reset)
        self._join()

    def _reset(self) -> None:
        """A forked child is a new source."""
        self._flows: dict[int, _Flow] = {}
        self._known = self._last_read = State(self._space)
        """Copies of the channels, as the flows have them and as last read: in an outage, the log may stay locked."""
        self._planning = threading.RLock()
        self._derived, self._control = Derived(), 0
        self._code: dict[int, tuple[object, object]] = {}
        """By ordered channel, its code and what that keeps."""
        self._refusals: set[tuple[int, str]] = set()
        self._adopted: dict[int, _Flow] = {}
        """By channel, the flow whose code has the states and the backlogs below it."""
        self._backlogs: dict[int, tuple[ChannelInfo, SourceBacklog]] = {}
        """By derived channel, with the channel that it is derived from in the end; none stays empty."""
        self._is_pumping, self._pumping = False, threading.Lock()

    def catch_up(self, info: ChannelInfo) -> ChannelInfo:
        """A channel after all the changes that other programs have announced. Raises PBIO_UNKNOWN_CHANNEL."""
        return self._flow(info).info

    def submit(
        self,
        handle: Channel,
        row: Any,
        producer: str | None,
        seconds: float | None,
        type_: AnyType | None,
        sequence: int | None,
        event_time: datetime | None,
    ) -> Published:
        """Send one event in the version that it means, without columns if its code allows. Raises as `publish` does."""
        flow = self._flow(handle._info) if seconds is None else self._sure_flow(handle._info)
        if producer is not None:
            check_name(producer, "producer")
        when = None if event_time is None else times.to_microseconds(event_time)
        try:
            if type_ is not None:
                form, item = self._find_given(flow, handle, type_).encode(row)
            elif flow.info.earlier or flow.info.later:
                form, item = handle._row_versions(flow.info).encode(row)
            else:
                form, item = flow.format, flow.writer.quick_item(row) or flow.writer.item(row)
        except PbioError as error:
            raise with_row(error, [row]) from None
        check_size(len(item))
        sending, route = _Sending(seconds is not None), flow.route
        with route.lock:
            if self._adopted.get(flow.channel) is not flow:
                self._adopt(flow, sending)
            format_id, now = flow.info.format if form is flow.format else form.id.hex(), 0
            if seconds is None and flow.unheard_at == self._node.epoch:
                route.position = route.count[0] = route.count[0] + 1
            else:
                event = Events(flow.channel, 0, 1, format_id, item, now := times.now(), producer, 0, sequence, when)  # type: ignore[arg-type]
                self._send(route, event, sending)
            if flow.state is not None:
                fork = flow.forks.get(format_id) or self._fork(flow, form)
                if fork.sole is None or (test := fork.sole.test) is None or (passes := test(item)) is None:
                    self._derive_single(flow, fork, item, (now, producer, when), sending)
                elif passes:
                    now = now or times.now()
                    for child in fork.sole.channels:
                        event = Events(child.id, 0, 1, format_id, item, now, producer, 0, None, when, child.version)  # type: ignore[arg-type]
                        with (own := flow.routes[child.id]).lock:
                            self._send(own, event, sending)
        if sending.local or sending.awaited or sending.has_written:
            self._finish(sending, seconds)
        return _ONE

    def _find_given(self, flow: _Flow, handle: Channel, type_: AnyType) -> GivenFormat:
        """Making a format of its spelling takes much longer than an event."""
        is_key = isinstance(type_, (Format, Record, str, type))
        key = type_ if is_key else (repr(type_),) if type(type_) is dict else handle._to_format(type_)
        if (given := flow.given.get(key)) is None:
            form = handle.space.preparer.as_version(flow.info, handle._to_format(type_) or flow.format)
            given = flow.given[key] = GivenFormat(flow.info, form, self._writer_of(form), self._admission)
        return given

    def publish(self, info: ChannelInfo, events: Sequence[Prepared], seconds: float | None = None) -> Published:
        """Send the events of a channel.

        Args:
            seconds: how long to wait until the handlers have run; None not to wait.

        Raises PBIO_UNKNOWN_CHANNEL, PBIO_BAD_VALUE, PBIO_LIVE, with nothing sent; PBIO_NOT_DELIVERED.
        """
        flow, sending = self._flow(info) if seconds is None else self._sure_flow(info), _Sending(seconds is not None)
        with flow.route.lock:
            self._adopt(flow, sending)
            messages = [message for one in events for message in prepared_to_messages(one, times.now())]
            for message in messages:
                self._send(flow.route, message, sending)
            if flow.state is not None and len(events) == len(messages) == 1 == messages[0].count:
                fork = flow.forks.get(message.format) or self._fork(flow, events[0].format)
                self._derive_single(
                    flow, fork, message.items, (message.time, message.producer, message.event_time), sending
                )
            elif flow.state is not None:
                self._derive(flow, events, sending)
        self._finish(sending, seconds)
        return Published(None, sum(one.groups.events for one in events), 0)

    def _send(self, route: Route, events: Events, sending: _Sending) -> None:
        node = self._node
        if sending.is_sync:
            events.ticket = node.answers.ticket()
        self._outlet.send(route, events, sending.awaited)
        inlet = node.parts.get("sink")
        if type(inlet) is Inlet and events.channel in inlet.sinks:
            if sending.is_sync:
                sending.awaited.append(node.answers.expect(events.ticket, node.id))
            sending.local += inlet.deliver(node.id, events)

    def _finish(self, sending: _Sending, seconds: float | None) -> None:
        """Without a lock, since handlers may submit."""
        if sending.has_written:
            with suppress(PbioError):  # the events are sent, and other sources read the log within SURVEY
                announce(self._folder, self._space, self._tcp)
        for sink in sending.local:
            sink.call_handlers()
        if seconds is not None:
            self._confirm(sending.awaited, seconds)

    def _confirm(self, awaited: list[Awaited], seconds: float) -> None:
        deadline = time.monotonic() + seconds
        if not (late := self._node.answers.collect(awaited, seconds)):
            return
        is_overdue = time.monotonic() >= deadline
        trouble = f"have not handled them within {seconds:g} s" if is_overdue else "have lost them or cannot be reached"
        reason = f"the events are sent, but subscribers in the processes {', '.join(sorted(late)[:10])} {trouble}"
        if any(process not in late for _, process in awaited):
            hint = "other subscribers have them, and would get them twice if they were submitted again"
        else:
            hint = "check that these processes read and can be reached; events that are submitted again may come twice"
        error = NotDeliveredError("PBIO_NOT_DELIVERED", reason, file=self._folder.root, hint=hint)
        error.version = None
        raise error

    # Derived channels

    def _fork(self, flow: _Flow, form: Format) -> Fork:
        assert flow.state is not None
        fork = flow.forks[form.id.hex()] = plan_fork(self._deriver, flow.state, flow.channel, form, flow.steps)
        return fork

    def _derive_single(self, flow: _Flow, fork: Fork, item: Item, stamp: _Stamp, sending: _Sending) -> None:
        """Derive the children of an event's channel, and theirs."""
        (now, producer, when), left = stamp, fork.others
        for step in fork.steps:
            event = None
            try:
                derived: Any = step.run(item, producer)
                if derived is False:
                    continue
                if derived is None or len(derived) > LARGEST_EVENT:
                    left = left + step.channels
                    step.undo(item)
                    continue
                for child in step.channels:
                    now, route = now or times.now(), flow.routes[child.id]
                    event = Events(
                        child.id, -1, 1, step.format_id, derived, now, producer, 0, None, when, child.version
                    )
                    with route.lock:
                        self._send(route, event, sending)
                    if child.id in fork.below:
                        self._derive_single(flow, fork.below[child.id], derived, stamp, sending)
            except BaseException:
                if event is None or event.number < 0:  # or the state of the code would count an event that went nowhere
                    step.undo(item)
                raise
        if left and flow.state is not None:
            offsets, instants = np.array([0, len(item)]), None if when is None else np.array([when])
            batch = items_to_prepared(fork.format, bytes(item), offsets, fork.channel, producer, None, instants)
            self._derive(flow, [batch], sending, part=_part_of(flow.state, fork.channel, left))

    def _derive(
        self,
        flow: _Flow,
        events: Sequence[Prepared],
        sending: _Sending,
        quiet: Sequence[Period] = (),
        part: State | None = None,
    ) -> None:
        """Derive all descendants as batches, or those in a part of the flow's state."""
        with lifetime.deferring_interrupt():  # or the state of the code would count events that went nowhere
            steps = [step for step in flow.steps if part is None or step.channels[0].id in part.channels]
            producers = {None, *(name for _, name in quiet), *(name for one in events for name in one.groups.producers)}
            for step in steps:
                step.give_back(producers)
            self._send_made(flow, self._made_of(flow, events, quiet, part), sending)
            for step in steps:
                step.follow_reports()
            if self._backlogs:
                self._dequeue(flow, sending, 0 if sending.is_sync else MOST_BYTES)

    def _made_of(
        self, flow: _Flow, events: Sequence[Prepared], quiet: Sequence[Period] = (), part: State | None = None
    ) -> Derivatives:
        state, deriver = part or flow.state, self._deriver
        assert state is not None
        made = deriver.derive(events, state)
        arrived = [Arrived(one) for one in (*events, *made.events)]
        ordered = self._written(flow, partial(derive_in_order, deriver, arrived, state, times.now(), quiet))
        made.add(ordered)
        made.due, made.waiting = ordered.due, ordered.waiting
        return made

    def _written(self, flow: _Flow, derive: Callable[[], Derivatives]) -> Derivatives:
        """Derive events from the master copies of blocks, and commit what code writes to them; again if another commit
        is faster."""
        if not flow.writes:
            return derive()
        calls, made = ServiceCalls(), Derivatives()

        def attempt(known: State | None) -> Data | None:
            nonlocal made
            self._derived.blocks = {} if known is None else dict(known.derived.blocks)
            with calls.attempt():
                made = derive()
            return (
                Data(known.control, (), Groups(), writes=tuple(made.writes.values())) if known and made.writes else None
            )

        try:
            self._history.commit(attempt)
        except PbioError as error:
            log.warning("%s: code cannot write to a shared block: %s", self._folder.root, error)
            with self._history.lock:
                attempt(None)  # which refuses that code alone
        return made

    def _send_made(self, flow: _Flow, made: Derivatives, sending: _Sending) -> None:
        state, deriver, now = flow.state, self._deriver, times.now()
        assert state is not None
        messages: list[Events] = []
        for one in made.events:
            try:
                messages += prepared_to_messages(one, now)
            except PbioError as error:
                made.refused |= dict.fromkeys(one.groups.rows["channel"].tolist(), str(error))
        versions = {number: info.version for number, info in state.channels.items()}
        self._derived.add(data := made.to_data(state, deriver.source.name), versions, now)
        self._timer.set(made.due)
        sending.has_written |= bool(made.writes)
        for channel, waiting in made.waiting.items():
            self._backlogs.setdefault(channel, (state.channels[flow.channel], SourceBacklog()))[1].add(waiting)
        self._tell_refusals(state)
        for channel, count in data.lost:
            self._skip(channel, count, sending)
        for message in messages:
            route = self._outlet.route(message.channel)
            with route.lock:
                self._send(route, message, sending)

    def _skip(self, channel: int, count: int, sending: _Sending) -> None:
        """Leave out the numbers of events that code could not get, so that subscribers see a gap."""
        route, inlet = self._outlet.route(channel), self._node.parts.get("sink")
        self._outlet.refuse(loss := Refusal(channel, self._deriver.source.name, LOST, LOSS))
        with route.lock:
            route.position = route.count[0] = route.count[0] + count
            if type(inlet) is Inlet:
                inlet.receive(self._node.id, loss)
                sending.local += inlet.deliver(self._node.id, Events(channel, route.position))

    def _adopt(self, flow: _Flow, sending: _Sending) -> None:
        """Go on with a flow. Events that wait for code that it lacks first leave through that code."""
        if (former := self._adopted.get(flow.channel)) is flow:
            return
        channels = {} if flow.state is None else flow.state.channels
        before = {} if former is None or former.state is None else former.state.channels
        for step in () if former is None else former.steps:
            step.give_back()
        if former is not None and any(
            number not in channels or making(channels[number].derivation) != making(before[number].derivation)
            for number in before.keys() & list(self._backlogs)
        ):
            with lifetime.deferring_interrupt():  # or events would leave the backlog without being sent
                self._dequeue(former, sending, 0)
        for child in channels.values():
            if child.id != flow.channel:
                self._keep_state(child, channels)
        self._adopted[flow.channel] = flow

    def _dequeue(self, flow: _Flow, sending: _Sending, most: float) -> None:
        """Send as much of the backlogs below a channel as has room, and leave at most some bytes in each."""
        if (state := flow.state) is None:
            return
        for child in state.channels.values():  # parents first: their events may join the backlogs of others
            if child.id == flow.channel or child.id not in self._backlogs:
                continue
            backlog = self._backlogs[child.id][1]
            while events := backlog.take(max(self._room(child.id, state), min(backlog.size - most, MESSAGE_BYTES))):
                made = self._written(flow, partial(dequeue_in_order, self._deriver, child, events, state, times.now()))
                self._send_made(flow, made, sending)
                self._send_made(flow, self._made_of(flow, made.events), sending)
            if not backlog.size:
                del self._backlogs[child.id]
        with self._pumping:
            if self._backlogs and not self._is_pumping:
                lifetime.close_at_exit(self._flush, lifetime.ExitOrder.BACKLOG)
                threading.Thread(target=self._pump, name="pbio backlog", daemon=True).start()
                self._is_pumping = True

    def _room(self, channel: int, state: State) -> float:
        """The bytes that the subscribers of a channel take now, and those of the channels derived from it."""
        inlet, channels = self._node.parts.get("sink"), (channel, *(child for child, _ in state.descendants([channel])))
        local = (
            [sink.flow.room for one in channels for sink in inlet.sinks.get(one, ())] if type(inlet) is Inlet else []
        )
        return min(*map(self._outlet.room, channels), *local, math.inf)

    def _pump(self) -> None:
        """Follow the grants while there are backlogs."""

        def has_room() -> bool:
            flows = ((channel, self._adopted[root.id]) for channel, (root, _) in list(self._backlogs.items()))
            return any(flow.state is not None and self._room(channel, flow.state) > 0 for channel, flow in flows)

        while True:
            try:
                self._node.wait(has_room, _LOOK)
                self._flush(math.inf)
            except Exception as error:
                log.warning("%s: events that wait for dequeue cannot be sent: %s", self._folder.root, error)
                if self._node.stopping.wait(1):
                    self._backlogs.clear()
            with self._pumping:
                if not self._backlogs:
                    self._is_pumping = False
                    lifetime.forget(self._flush)
                    return

    def _flush(self, most: float = 0) -> None:
        """`_dequeue` for all channels."""
        for root in {root.id: root for root, _ in list(self._backlogs.values())}.values():
            flow, sending = self._adopted[root.id], _Sending(False)
            with suppress(PbioError):  # it has been dropped
                flow = self._flow(root)
            with flow.route.lock:
                self._adopt(flow, sending)
                self._dequeue(flow, sending, most)
            self._finish(sending, None)

    def _tell_refusals(self, state: State) -> None:
        """Tell the subscribers of channels that this source does not derive, and of their descendants."""
        name, inlet = self._deriver.source.name, self._node.parts.get("sink")
        for number, info in state.channels.items():
            report = self._derived.reports.get(number, {}).get(name)
            if report is None or report.status == ACCEPTED or report.version < info.version:
                continue
            if (number, report.reason) not in self._refusals:
                self._refusals.add((number, report.reason))
                for channel in (number, *(child for child, _ in state.descendants([number]))):
                    self._outlet.refuse(refusal := Refusal(channel, name, report.status, report.reason[:2000]))
                    if inlet is not None:
                        inlet.receive(self._node.id, refusal)

    def _run_periods(self, due: list[Period]) -> None:
        roots = [_root(self._known.channels, period[0]) for period in due]
        for root, period in zip(roots, due, strict=True):
            if root is not None and (flow := self._flow(root)).state is not None and period[0] in flow.state.channels:
                with flow.route.lock:
                    self._adopt(flow, sending := _Sending(False))
                    self._derive(flow, (), sending, [period])
                self._finish(sending, None)

    # What the log and the subscribers say

    def _join(self) -> None:
        node: LiveNode = node_of(self._folder, self._space, self._tcp, self)
        self._node, self._outlet, self._epoch = node, node.part("source", Outlet), -1
        node.followers.add(weakref.ref(self))

    def _flow(self, info: ChannelInfo) -> _Flow:
        if self._epoch == self._node.epoch and not self._outlet.is_behind() and (flow := self._flows.get(info.id)):
            return flow
        if self._node.is_closed:  # as in a forked process
            self._join()
        self._outlet.declare(info.id, self._last_read)
        self._outlet.catch_up()
        with self._planning:
            epoch = self._node.epoch
            if self._epoch != epoch or info.id not in self._known.channels:
                known = self._node.guard.attempt(self._read_log)
                if known is None:
                    # The ID of a channel is the version that has created it.
                    is_enough = self._last_read.version >= max(info.id, self._outlet.newest_promised)
                    known = self._last_read if is_enough else self._read_log()
                self._forget_dropped(known)
                self._known = known
            if self._epoch != epoch:
                self._flows, self._refusals, self._epoch = {}, set(), epoch
            now = self._known.named(info, self._folder.root)
            flow = self._flows[info.id] = self._make_flow(now, self._known)
        return flow

    def _read_log(self) -> State:
        with self._history.lock:
            state = look(self._history, self._folder, self._space)
            if state.version != self._last_read.version:
                self._last_read = state.copy_channels()
            return self._last_read

    def follow_log(self) -> None:
        """Implements `SurveyFollower`. It also fetches the formats of the next event, in case an outage comes."""
        live = _live_channels(self._read_log())
        if live != _live_channels(self._known):
            self._epoch = -1
            for info in live:
                if self._has_subscribers(info.id):
                    self._deriver.format_of(info)

    def _sure_flow(self, info: ChannelInfo) -> _Flow:
        """For `sync`, which must know even of a subscriber that could not tell this source."""
        self._flow(info)
        if links := self._node.guard.attempt(self._outlet.survey):
            flow = self._flow(info)
            concerned = {sink for channel in (flow.channel, *flow.routes) for sink in self._outlet.unserved(channel)}
            self._node.ping(link for link in links if link.id in concerned)
        return self._flow(info)

    def _forget_dropped(self, state: State) -> None:
        if self._control != state.control:
            self._control = state.control
            for channel in {*self._derived.reports, *self._derived.states, *self._code} - state.channels.keys():
                self._derived.forget(channel)
                self._code.pop(channel, None)
            for channel in (
                self._adopted.keys() - state.channels.keys() - {root.id for root, _ in list(self._backlogs.values())}
            ):
                del self._adopted[channel]

    def _make_flow(self, info: ChannelInfo, known: State) -> _Flow:
        form = self._deriver.format_of(info)
        flow = _Flow(info.id, form, self._writer_of(form), self._outlet.route(info.id), info)
        flow.unheard_at = None if self._has_subscribers(info.id) else self._epoch
        if wanted := self._wanted(info.id, known):
            flow.state = State(known.space)
            flow.state.derived = self._derived
            for one in (info, *wanted):
                flow.state.add(replace(one, is_watched=True))
            flow.routes = {child.id: self._outlet.route(child.id) for child in wanted}
            flow.writes = any(child.derivation and child.derivation.writes for child in wanted)
        return flow

    def _wanted(self, channel: int, known: State) -> list[ChannelInfo]:
        """The descendants of a channel that have subscribers or lead to some, parents first."""
        found = []
        for child in known.children(channel):
            below = self._wanted(child.id, known)
            if below or self._has_subscribers(child.id):
                found += [child, *below]
        return found

    def _has_subscribers(self, channel: int) -> bool:
        inlet = self._node.parts.get("sink")
        return self._outlet.is_wanted(channel) or (type(inlet) is Inlet and channel in inlet.sinks)

    def _keep_state(self, child: ChannelInfo, channels: dict[int, ChannelInfo]) -> None:
        """Forget the state of replaced code, unless the new code declares the same."""
        how, (code, kept) = child.derivation, self._code.get(child.id, (None, None))
        if how is not None and (how.is_ordered or code is not None) and making(how) != code:
            try:
                parent = self._deriver.format_of(channels[how.parent].as_of(child.input))
                now: object = check_derivation(parent, self._deriver.format_of(child), how).kept
            except PbioError:
                now = None  # deriving reports it
            if now != kept:
                self._derived.forget_states(child.id)
            self._code[child.id] = making(how), now


def _live_channels(state: State) -> list[ChannelInfo]:
    return [info for info in state.channels.values() if info.is_live]


def _part_of(state: State, parent: int, children: Iterable[ChannelInfo]) -> State:
    """A channel with only some of its children, and their descendants."""
    part, numbers = State(state.space), sorted(child.id for child in children)
    part.derived = state.derived
    for channel in (parent, *numbers, *(number for number, _ in state.descendants(numbers))):
        part.add(state.channels[channel])
    return part


def _root(channels: dict[int, ChannelInfo], channel: int) -> ChannelInfo | None:
    """The channel from which one is derived in the end."""
    info = channels.get(channel)
    while info is not None and info.derivation is not None:
        info = channels.get(info.derivation.parent)
    return info
