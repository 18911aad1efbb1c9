"""`LiveDeriver`: the events of a live channel -> those of the channels that are derived from it, at their source.

Only code that somebody subscribes to runs. Its state is in the memory of this source. Methods that take a flow are
called with the lock of its route.
"""

from __future__ import annotations

import logging
import math
import threading
from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from functools import partial
from typing import Any, TypeAlias

import numpy as np

from ecode.support.escaping import valid_text
from pbio_spark.base.errors import PbioError
from pbio_spark.channels import lifetime, times
from pbio_spark.channels.commits.commit import Data
from pbio_spark.channels.commits.groups import Groups
from pbio_spark.channels.datafiles.prepared import Prepared, items_to_prepared
from pbio_spark.channels.derive.check import check_derivation
from pbio_spark.channels.derive.control import making
from pbio_spark.channels.derive.derivatives import Derivatives
from pbio_spark.channels.derive.losses import LOST
from pbio_spark.channels.derive.ordered import Arrived, dequeue_in_order, derive_in_order
from pbio_spark.channels.derive.services import ServiceCalls
from pbio_spark.channels.derive.single import Fork, plan_fork
from pbio_spark.channels.derive.timer import Period, PeriodTimer
from pbio_spark.channels.live.backlog import MOST_BYTES, SourceBacklog
from pbio_spark.channels.live.code_losses import CodeLoss, list_losses
from pbio_spark.channels.live.flows import ChannelFlow, Flows
from pbio_spark.channels.live.inlet import Inlet
from pbio_spark.channels.live.messages import LARGEST_EVENT, MESSAGE_BYTES, Events, Refusal, prepared_to_messages
from pbio_spark.channels.live.outlet import LARGE
from pbio_spark.channels.live.sending import Sending
from pbio_spark.channels.log.derived import ACCEPTED
from pbio_spark.channels.log.state import ChannelInfo, State
from pbio_spark.channels.publish.publisher import Publisher
from pbio_spark.engine.columns import Item
from pbio_spark.formats import Format

log = logging.getLogger("pbio_spark.channels")

_TOO_LARGE = f"the code has made an event of over {LARGEST_EVENT >> 20} MiB"

_LOOK = 0.05
"""Seconds between two looks at whether a subscriber of this process has made room for a backlog."""

_Stamp: TypeAlias = tuple[int, str | None, int | None]
"""What derived events take over: when the event was sent, or 0 if it was not; its producer; its event time."""


class LiveDeriver:
    """Derives for one source, and calls `finish` for what its own threads have sent."""

    def __init__(self, publisher: Publisher, flows: Flows, finish: Callable[[Sending], None]) -> None:
        self._folder, self._history, self._deriver = publisher.folder, publisher.history, publisher.deriver
        self._flows, self._finish = flows, finish
        self._timer = PeriodTimer(self._run_periods)
        flows.on_read = self._forget_dropped
        self._reset()
        lifetime.reset_in_child(self._reset)

    def _reset(self) -> None:
        self._control = 0
        self._code: dict[int, tuple[object, object]] = {}
        """By ordered channel, its code and what that keeps."""
        self.adopted: dict[int, ChannelFlow] = {}
        """By channel, the flow whose code has the states and the backlogs below it."""
        self._backlogs: dict[int, tuple[ChannelInfo, SourceBacklog]] = {}
        """By derived channel, with the channel that it is derived from in the end; none stays empty."""
        self._is_pumping, self._pumping = False, threading.Lock()

    def derive_event(self, flow: ChannelFlow, form: Format, event: Events, sending: Sending) -> None:
        """Derive the descendants of one event, without columns if their code allows."""
        assert flow.state is not None
        if (fork := flow.forks.get(event.format)) is None:
            fork = flow.forks[event.format] = plan_fork(self._deriver, flow.state, flow.channel, form, flow.steps)
        item, producer, when = event.items, event.producer, event.event_time
        if fork.sole is None or (test := fork.sole.test) is None or (passes := test(item)) is None:
            self._derive_single(flow, fork, item, (event.time, producer, when), sending)
        elif passes:
            now = event.time or times.now()
            for child in fork.sole.channels:
                route, stamp = flow.routes[child.id], (producer, 0, None, when, child.version)
                if sending.seconds is None and len(item) < LARGE:
                    sending.local += flow.outlet.send_plain(route, event.format, item, 1, stamp, now)
                else:
                    with route.lock:
                        sending.send(route, Events(child.id, 0, 1, event.format, item, now, *stamp))

    def _derive_single(self, flow: ChannelFlow, fork: Fork, item: Item, stamp: _Stamp, sending: Sending) -> None:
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
                        sending.send(route, event)
                    if child.id in fork.below:
                        self._derive_single(flow, fork.below[child.id], derived, stamp, sending)
            except BaseException:
                if event is None or event.number < 0:  # or the state of the code would count an event that went nowhere
                    step.undo(item)
                raise
        if left and flow.state is not None:
            offsets, instants = np.array([0, len(item)]), None if when is None else np.array([when])
            batch = items_to_prepared(fork.format, bytes(item), offsets, fork.channel, producer, None, instants)
            self.derive(flow, [batch], sending, part=_part_of(flow.state, fork.channel, left))

    def derive(
        self,
        flow: ChannelFlow,
        events: Sequence[Prepared],
        sending: Sending,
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
                self._dequeue(flow, sending, 0 if sending.seconds is not None else MOST_BYTES)

    def _made_of(
        self, flow: ChannelFlow, events: Sequence[Prepared], quiet: Sequence[Period] = (), part: State | None = None
    ) -> Derivatives:
        state, deriver = part or flow.state, self._deriver
        assert state is not None
        made = deriver.derive(events, state)
        arrived = [Arrived(one) for one in (*events, *made.events)]
        ordered = self._written(flow, partial(derive_in_order, deriver, arrived, state, times.now(), quiet))
        made.add(ordered)
        made.due, made.waiting = ordered.due, ordered.waiting
        return made

    def _written(self, flow: ChannelFlow, derive: Callable[[], Derivatives]) -> Derivatives:
        """Derive events from the master copies of blocks, and commit what code writes to them; again if another commit
        is faster."""
        if not flow.writes:
            return derive()
        calls, made = ServiceCalls(), Derivatives()

        def attempt(known: State | None) -> Data | None:
            nonlocal made
            self._flows.derived.blocks = {} if known is None else dict(known.derived.blocks)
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

    def _send_made(self, flow: ChannelFlow, made: Derivatives, sending: Sending) -> None:
        state, deriver, now = flow.state, self._deriver, times.now()
        assert state is not None
        versions = {number: info.version for number, info in state.channels.items()}
        self._flows.derived.add(made.to_data(state, deriver.source.name), versions, now)
        self._timer.set(made.due)
        sending.has_written |= bool(made.writes)
        for channel, waiting in made.waiting.items():
            self._backlogs.setdefault(channel, (state.channels[flow.channel], SourceBacklog()))[1].add(waiting)
        self._tell_refusals(flow, state)
        for loss in list_losses(made, state, deriver.source.name):
            self._skip(loss, sending)
        for message in (message for one in made.events for message in prepared_to_messages(one, now)):
            if len(message.items) > LARGEST_EVENT:
                self._skip(CodeLoss(message.channel, 1, _TOO_LARGE), sending)
                continue
            route = self._flows.outlet.route(message.channel)
            with route.lock:
                sending.send(route, message)

    def _skip(self, loss: CodeLoss, sending: Sending) -> None:
        """Leave out the numbers of lost events, so that subscribers see a gap."""
        outlet, node = self._flows.outlet, self._flows.node
        route, inlet = outlet.route(loss.channel), node.parts.get("sink")
        excuse = Refusal(
            loss.channel, self._deriver.source.name, LOST, valid_text(loss.reason.partition("\n")[0])[:2000]
        )
        with route.lock:
            outlet.skip(route, loss.size, excuse)
            if type(inlet) is Inlet:
                inlet.receive(node.id, excuse)
                sending.local += inlet.deliver(node.id, Events(loss.channel, route.position))

    def adopt(self, flow: ChannelFlow, sending: Sending) -> None:
        """Go on with a flow. Events that wait for code that it lacks first leave through that code."""
        if (former := self.adopted.get(flow.channel)) is flow:
            return
        if former is not None:
            former.is_plain = False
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
        self.adopted[flow.channel] = flow
        flow.is_plain = flow.state is None

    def _dequeue(self, flow: ChannelFlow, sending: Sending, most: float) -> None:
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
        channels = channel, *(child for child, _ in state.descendants([channel]))
        local = [sink.flow.room for one in channels for sink in self._flows.node.sinks.get(one, ())]
        return min(*map(self._flows.outlet.room, channels), *local, math.inf)

    def _pump(self) -> None:
        """Follow the grants while there are backlogs."""

        def has_room() -> bool:
            flows = ((channel, self.adopted[root.id]) for channel, (root, _) in list(self._backlogs.items()))
            return any(flow.state is not None and self._room(channel, flow.state) > 0 for channel, flow in flows)

        while True:
            try:
                self._flows.node.wait(has_room, _LOOK)
                self._flush(math.inf)
            except Exception as error:
                log.warning("%s: events that wait for dequeue cannot be sent: %s", self._folder.root, error)
                if self._flows.node.stopping.wait(1):
                    self._backlogs.clear()
            with self._pumping:
                if not self._backlogs:
                    self._is_pumping = False
                    lifetime.forget(self._flush)
                    return

    def _flush(self, most: float = 0) -> None:
        """`_dequeue` for all channels."""
        for root in {root.id: root for root, _ in list(self._backlogs.values())}.values():
            flow, sending = self.adopted[root.id], Sending(self._flows.outlet)
            with suppress(PbioError):  # it has been dropped
                flow = self._flows.find(root)
            with flow.route.lock:
                self.adopt(flow, sending)
                self._dequeue(flow, sending, most)
            self._finish(sending)

    def _tell_refusals(self, flow: ChannelFlow, state: State) -> None:
        """Tell the subscribers of channels that this source does not derive, and of their descendants."""
        name, inlet = self._deriver.source.name, self._flows.node.parts.get("sink")
        for number, info in state.channels.items():
            report = self._flows.derived.reports.get(number, {}).get(name)
            if report is None or report.status == ACCEPTED or report.version < info.version:
                continue
            if (number, report.reason) not in flow.refusals:
                flow.refusals.add((number, report.reason))
                for channel in (number, *(child for child, _ in state.descendants([number]))):
                    self._flows.outlet.refuse(refusal := Refusal(channel, name, report.status, report.reason[:2000]))
                    if inlet is not None:
                        inlet.receive(self._flows.node.id, refusal)

    def _run_periods(self, due: list[Period]) -> None:
        roots = [_root(self._flows.known.channels, period[0]) for period in due]
        for root, period in zip(roots, due, strict=True):
            flow = None if root is None else self._flows.find(root)
            if flow is not None and flow.state is not None and period[0] in flow.state.channels:
                with flow.route.lock:
                    self.adopt(flow, sending := Sending(self._flows.outlet))
                    self.derive(flow, (), sending, [period])
                self._finish(sending)

    def _forget_dropped(self, state: State) -> None:
        if self._control != state.control:
            self._control, derived = state.control, self._flows.derived
            for channel in {*derived.reports, *derived.states, *self._code} - state.channels.keys():
                derived.forget(channel)
                self._code.pop(channel, None)
            for channel in (
                self.adopted.keys() - state.channels.keys() - {root.id for root, _ in list(self._backlogs.values())}
            ):
                del self.adopted[channel]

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
                self._flows.derived.forget_states(child.id)
            self._code[child.id] = making(how), now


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
