"""`Inlet`: a process as a sink. It tells sources what its subscriptions want, and hands these what comes."""

from __future__ import annotations

import threading
from typing import BinaryIO, Protocol

from pbio_spark.channels.live.counts import open_counts, read_counts
from pbio_spark.channels.live.directory import processes
from pbio_spark.channels.live.messages import Events, Hello, Message, Refusal, Starts, Want
from pbio_spark.channels.live.node import LiveNode, node_of, note_change
from pbio_spark.channels.live.outlet import Outlet
from pbio_spark.channels.live.sockets import Link
from pbio_spark.channels.live.tcp import LiveTcp
from pbio_spark.channels.log.files import Folder


class Receipt:
    """Answers the ticket of some events once all subscriptions have finished with them."""

    def __init__(self, node: LiveNode, process: str, ticket: int, subscriptions: int) -> None:
        self._node, self._process, self._ticket, self._left = node, process, ticket, subscriptions
        self._is_done, self._lock = True, threading.Lock()

    def sign(self, is_done: bool = True) -> None:
        with self._lock:
            self._left, self._is_done = self._left - 1, self._is_done and is_done
            is_last = not self._left
        if is_last:
            self._node.answer(self._ticket, self._process, self._is_done)


class Recipient(Protocol):
    """A subscription, as its inlet sees it."""

    max_wait: float
    serial: int
    starts: dict[str, int]
    """By source, the number of the next event."""

    def put(self, source: str, events: Events, receipt: Receipt | None, reason: str = "") -> None:
        """Queue events; without any, note that the source has come so far, and why the rest is missing."""

    def lose(self, source: str, reason: str) -> None:
        """Note that a source has gone, and nobody knows how far it had come."""

    def refused(self, refusal: Refusal) -> None: ...

    def call_handlers(self) -> None: ...

    def tick(self) -> None: ...


class Inlet:
    """Implements `NodePart`.

    Attributes:
        sinks: the subscriptions, by channel.
    """

    def __init__(self, node: LiveNode) -> None:
        self._node, self._lock, self._serial = node, threading.RLock(), 0
        self.sinks: dict[int, tuple[Recipient, ...]] = {}
        self._sources: dict[str, tuple[Link, BinaryIO | None]] = {}

    def add(self, channel: int, sink: Recipient) -> None:
        """Returns when the sources know."""
        with self._lock:
            sink.serial = self._serial = self._serial + 1
            links = self._change(channel, (*self.sinks.get(channel, ()), sink))
        # As for other sources: every event from the count that is read after the change comes to the sink.
        outlet = self._node.parts.get("source")
        sink.starts.setdefault(self._node.id, outlet.count(channel) if isinstance(outlet, Outlet) else 0)
        self._node.ping(links)

    def remove(self, channel: int, sink: Recipient) -> None:
        with self._lock:
            self._change(channel, tuple(one for one in self.sinks.get(channel, ()) if one is not sink))

    def _change(self, channel: int, sinks: tuple[Recipient, ...]) -> list[Link]:
        self.sinks[channel] = sinks
        if not sinks:
            del self.sinks[channel]
        self._node.epoch += 1
        links = [link for link, _ in self._sources.values()]
        for link in links:
            link.tell(Want(self._serial, {channel: _wait_of(sinks)}))
        return links

    def deliver(self, source: str, events: Events) -> tuple[Recipient, ...]:
        """Queue events for their subscriptions, and return these."""
        sinks, receipt = self.sinks.get(events.channel, ()), None
        if events.ticket:
            receipt = Receipt(self._node, source, events.ticket, len(sinks) + 1)
        for sink in sinks:
            sink.put(source, events, receipt)
        if receipt is not None:
            receipt.sign()
        return sinks

    def meet(self, link: Link, *, is_new: bool = False) -> None:
        with self._lock:
            if link.id not in self._sources:
                counts = open_counts(self._node.directory.counts(link.id)) if link.is_local else None
                self._sources[link.id] = link, counts
            link.tell(Want(self._serial, {channel: _wait_of(own) for channel, own in self.sinks.items()}, True))

    def knows(self, process: str) -> bool:
        return process in self._sources

    def receive(self, process: str, message: Message) -> None:
        match message:
            case Events():
                self.deliver(process, message)
            case Hello(is_new) if (link := self._node.link(process)) is not None:
                with self._lock:
                    for sink in (sink for own in self.sinks.values() for sink in own) if is_new else ():
                        sink.starts.setdefault(process, 0)
                    self.meet(link)
            case Starts(serial, numbers):
                for channel, number in numbers.items():
                    for sink in self.sinks.get(channel, ()):
                        if sink.serial <= serial:
                            sink.starts.setdefault(process, number)
            case Refusal(channel):
                for sink in self.sinks.get(channel, ()):
                    sink.refused(message)

    def lose(self, process: str, reason: str) -> None:
        with self._lock:
            link, file = self._sources.pop(process, (None, None))
            sinks = [(channel, sink) for channel, own in self.sinks.items() for sink in own] if link else []
        counts = None if file is None else read_counts(file)
        for channel, sink in sinks:
            if counts is not None:
                sink.put(process, Events(channel, counts.get(channel, 0)), None, reason)
            elif reason:
                sink.lose(process, reason)
        if file is not None:
            file.close()

    def tick(self) -> None:
        for own in list(self.sinks.values()):
            for sink in own:
                sink.tick()

    def close(self) -> None:
        for _, file in self._sources.values():
            if file is not None:
                file.close()


def announce(folder: Folder, space: str, tcp: LiveTcp | None) -> None:
    """Wait until the sources know that the log has changed. Those that cannot be reached see it within SURVEY."""
    if processes(folder, "source"):
        node = node_of(folder, space, tcp, user := threading.Event())
        note_change()
        if not node.parts:
            node.part("sink", Inlet)  # only a process in the directory can be answered
        node.ping(node.listed("source"))
        del user


def _wait_of(sinks: tuple[Recipient, ...]) -> float | None:
    return max((sink.max_wait for sink in sinks), default=None)
