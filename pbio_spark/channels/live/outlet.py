"""`Outlet`: a process as a source. It numbers the events of each channel, and sends them to those who want them."""

from __future__ import annotations

import threading
from collections.abc import Iterator
from dataclasses import dataclass, field

from pbio_spark.channels.live.counts import Counts
from pbio_spark.channels.live.directory import CODE
from pbio_spark.channels.live.messages import Events, Hello, Message, Refusal, Starts, Want, encode
from pbio_spark.channels.live.node import Awaited, LiveNode
from pbio_spark.channels.live.sockets import Link
from pbio_spark.errors import PbioError

_SLACK = 0.5
"""The seconds that a full link is waited for beyond its subscribers' wish: it may be full only for a moment."""


@dataclass(slots=True)
class Route:
    """The way of one channel.

    Attributes:
        count: its one element is the number of the next event.
        sinks: the links of the processes that want it, with the seconds to wait for each.
        lock: held while events are numbered and sent.
    """

    count: memoryview
    sinks: dict[Link, float] = field(default_factory=dict)
    lock: threading.RLock = field(default_factory=threading.RLock)


class Outlet:
    """Implements `NodePart`. Raises PBIO_LIVE."""

    def __init__(self, node: LiveNode) -> None:
        self._node, self._path = node, node.directory.counts(node.id)
        self._lock = threading.RLock()
        self._routes: dict[int, Route] = {}
        self._told: dict[str, tuple[Link, dict[int, int]]] = {}
        """By sink and channel that it wants, the count that it was last told."""
        try:
            self._counts = Counts(self._path)
        except OSError as error:
            raise self._cannot_count(error) from None

    def route(self, channel: int) -> Route:
        with self._lock:
            if channel not in self._routes:
                try:
                    self._routes[channel] = Route(self._counts.slot(channel))
                except OSError as error:
                    raise self._cannot_count(error) from None
            return self._routes[channel]

    def count(self, channel: int) -> int:
        """The number of the next event of a channel."""
        route = self._routes.get(channel)
        return 0 if route is None else int(route.count[0])

    def is_wanted(self, channel: int) -> bool:
        """Whether another process subscribes to a channel."""
        return channel in self._routes and bool(self._routes[channel].sinks)

    def send(self, route: Route, events: Events, awaited: list[Awaited]) -> None:
        """Number events and send them to other processes, with the lock of the route.

        Args:
            awaited: grows by the answers to come, if the events have a ticket.
        """
        events.number = route.count[0]
        # Counted before the sinks are looked at: a new sink gets at least the events from the count that it is told.
        route.count[0] += events.count
        if sinks := route.sinks:
            data = encode(events)
            for link, seconds in sinks.items():
                if events.ticket:
                    awaited.append(self._node.expect(events.ticket, link.id))
                if not link.send(data, seconds) and events.ticket:
                    self._node.settle(awaited[-1], False)

    def refuse(self, refusal: Refusal) -> None:
        for link in self.route(refusal.channel).sinks:
            link.tell(refusal)

    def meet(self, link: Link, *, is_new: bool = False) -> None:
        with self._lock:
            told = self._told.setdefault(link.id, (link, {}))[1]
            told |= dict.fromkeys(told, -1)
        link.tell(Hello(is_new))

    def knows(self, process: str) -> bool:
        return process in self._told

    def receive(self, process: str, message: Message) -> None:
        if not isinstance(message, Want) or (link := self._node.link(process)) is None:
            return
        with self._lock:
            told = self._told.setdefault(process, (link, {}))[1]
            wishes = (dict.fromkeys(told) if message.is_all else {}) | message.channels
            self._change(link, told, wishes)
            starts = {channel: self.count(channel) for channel, seconds in wishes.items() if seconds is not None}
        link.tell(Starts(message.serial, starts))

    def _change(self, link: Link, told: dict[int, int], wishes: dict[int, float | None]) -> None:
        for channel, seconds in wishes.items():
            route = self.route(channel)
            others = {other: own for other, own in route.sinks.items() if other is not link}
            # A new one, since senders walk the old one.
            route.sinks = others if seconds is None else others | {link: seconds + _SLACK}
            if seconds is None:
                told.pop(channel, None)
            else:
                told.setdefault(channel, 0)
        self._node.epoch += 1

    def lose(self, process: str, reason: str) -> None:
        with self._lock:
            if process in self._told:
                link, told = self._told.pop(process)
                self._change(link, told, dict.fromkeys(told))

    def tick(self) -> None:
        """Tell sinks how far each channel has come, so that they notice the loss of its last events."""
        for link, told, channel, route in list(self._behind()):
            if route.lock.acquire(False):
                try:
                    if link.send(encode(Events(channel, route.count[0])), 0) and channel in told:
                        told[channel] = route.count[0]
                finally:
                    route.lock.release()

    def _behind(self) -> Iterator[tuple[Link, dict[int, int], int, Route]]:
        with self._lock:
            for link, told in self._told.values():
                for channel, number in told.items():
                    if (route := self._routes[channel]).count[0] != number:
                        yield link, told, channel, route

    def close(self) -> None:
        self._counts.close()

    def _cannot_count(self, error: OSError) -> PbioError:
        hint = "set PBIO_RUNTIME_DIR to a private folder on a local disk with room, for all processes"
        return PbioError(CODE, f"cannot count events: {error.strerror}", file=self._path, hint=hint)
