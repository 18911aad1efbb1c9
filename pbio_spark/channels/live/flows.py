"""`Flows`: where the events of each channel go, as the log and the wishes of subscribers say.

A flow is made at a channel's first event, and holds until the node's epoch changes or a subscriber rings the bell.
"""

from __future__ import annotations

import threading
import weakref
from collections.abc import Callable
from dataclasses import dataclass, field, replace

from pbio_spark.channels import lifetime
from pbio_spark.channels.derive.single import Fork, SingleStep
from pbio_spark.channels.live.node import node_of
from pbio_spark.channels.live.outlet import Outlet, Route
from pbio_spark.channels.live.tcp import LiveTcp
from pbio_spark.channels.log.derived import Derived
from pbio_spark.channels.log.root import look
from pbio_spark.channels.log.state import ChannelInfo, State
from pbio_spark.channels.publish.publisher import Publisher
from pbio_spark.formats import Format


@dataclass(slots=True)
class ChannelFlow:
    """What happens to the events of a channel, until the log or the subscribers change.

    Attributes:
        state: the channel and its descendants that lead to a subscriber; None if there are none.
        routes: of these descendants.
        forks, steps: for single events: what becomes of them, by the ID of their format, and the steps in all these.
        writes: whether code of these assigns to a shared block.
        epoch: of the node when it was made; -1 once the log is known to have changed.
        is_plain: whether no code runs on its events, and none of an earlier flow has anything left to send.
        is_unheard: whether the channel itself has no subscriber, so that its events are only counted.
        refusals: the derived channels whose subscribers know that their code is refused, each with the reason.
    """

    channel: int
    format: Format
    outlet: Outlet
    route: Route
    info: ChannelInfo
    epoch: int
    state: State | None = None
    forks: dict[str, Fork] = field(default_factory=dict)
    steps: list[SingleStep] = field(default_factory=list)
    routes: dict[int, Route] = field(default_factory=dict)
    writes: bool = False
    is_plain: bool = False
    is_unheard: bool = False
    refusals: set[tuple[int, str]] = field(default_factory=set)


class Flows:
    """Follows the log for one source. Threads may share one.

    Attributes:
        node, outlet: of this process.
        known: a copy of the channels, as the flows have them. In an outage, the log may stay locked.
        derived: the reports and the states of the code that this source runs.
        on_read: is told of the channels whenever they are read for new flows.
    """

    def __init__(self, publisher: Publisher, space: str, tcp: LiveTcp | None) -> None:
        self._folder, self._history, self._deriver = publisher.folder, publisher.history, publisher.deriver
        self._space, self._tcp = space, tcp
        self.on_read: Callable[[State], None] = lambda state: None
        self._reset()
        lifetime.reset_in_child(self._reset)
        self._join()

    def _reset(self) -> None:
        """A forked child is a new source."""
        self._flows: dict[int, ChannelFlow] = {}
        self.known = self._last_read = State(self._space)
        self.derived = Derived()
        self._planning = threading.RLock()

    def _join(self) -> None:
        node = node_of(self._folder, self._space, self._tcp, self)
        self.node, self.outlet, self._epoch = node, node.part("source", Outlet), -1
        node.followers.add(weakref.ref(self))

    def find(self, info: ChannelInfo) -> ChannelFlow:
        """The flow after all the changes that other programs have announced. Raises PBIO_UNKNOWN_CHANNEL."""
        if self._epoch == self.node.epoch and not self.outlet.is_behind() and (flow := self._flows.get(info.id)):
            return flow
        if self.node.is_closed:  # as in a forked process
            self._join()
        self.outlet.declare(info.id, self._last_read)
        self.outlet.catch_up()
        with self._planning:
            epoch = self.node.epoch
            if self._epoch != epoch or info.id not in self.known.channels:
                known = self.node.guard.attempt(self._read_log)
                if known is None:
                    # The ID of a channel is the version that has created it.
                    is_enough = self._last_read.version >= max(info.id, self.outlet.newest_promised)
                    known = self._last_read if is_enough else self._read_log()
                self.on_read(known)
                self.known = known
            if self._epoch != epoch:
                self._flows, self._epoch = {}, epoch
            now = self.known.named(info, self._folder.root)
            if info.id not in self._flows:  # a lane may hold the one of another thread, which must stay known here
                self._flows[info.id] = self._make_flow(now, self.known)
            return self._flows[info.id]

    def _read_log(self) -> State:
        with self._history.lock:
            state = look(self._history, self._folder, self._space)
            if state.version != self._last_read.version:
                self._last_read = state.copy_channels()
            return self._last_read

    def follow_log(self) -> None:
        """Implements `SurveyFollower`. It also fetches the formats of the next event, in case an outage comes."""
        live = _live_channels(self._read_log())
        if live != _live_channels(self.known):
            self._epoch = -1
            for flow in list(self._flows.values()):
                flow.epoch = -1
            for info in live:
                if self._has_subscribers(info.id):
                    self._deriver.format_of(info)

    def find_surely(self, info: ChannelInfo) -> ChannelFlow:
        """For `sync`, which must know even of a subscriber that could not tell this source."""
        self.find(info)
        if links := self.node.guard.attempt(self.outlet.survey):
            flow = self.find(info)
            concerned = {sink for channel in (flow.channel, *flow.routes) for sink in self.outlet.unserved(channel)}
            self.node.ping(link for link in links if link.id in concerned)
        return self.find(info)

    def _make_flow(self, info: ChannelInfo, known: State) -> ChannelFlow:
        form = self._deriver.format_of(info)
        flow = ChannelFlow(info.id, form, self.outlet, self.outlet.route(info.id), info, self._epoch)
        flow.is_unheard = not self._has_subscribers(info.id)
        if wanted := self._wanted(info.id, known):
            flow.state = State(known.space)
            flow.state.derived = self.derived
            for one in (info, *wanted):
                flow.state.add(replace(one, is_watched=True))
            flow.routes = {child.id: self.outlet.route(child.id) for child in wanted}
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
        return self.outlet.is_wanted(channel) or channel in self.node.sinks


def _live_channels(state: State) -> list[ChannelInfo]:
    return [info for info in state.channels.values() if info.is_live]
