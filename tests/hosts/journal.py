"""What one process has sent, received and logged. Times are of the monotonic clock, which all test hosts share."""

from __future__ import annotations

import math
from dataclasses import dataclass, field

from tests.hosts.network import Host


@dataclass(frozen=True)
class Entry:
    """A line of a journal.

    Attributes:
        kind: `ready`, `submit`, `event`, `gap` or `warning`.
        source: the process that has sent an event, or the events of a gap.
        began: when `submit` was called; `time` is when it returned.
        text: the code of a failed `submit`, the reason of a gap, or the warning.
    """

    kind: str
    time: float
    channel: str = ""
    source: int = 0
    number: int = 0
    size: int | None = None
    began: float = 0.0
    text: str = ""


@dataclass
class Journal:
    host: Host
    pid: int
    port: int
    entries: list[Entry] = field(default_factory=list, repr=False)
    killed: float = math.inf
    unseen_deaths: set[int] = field(default_factory=set, repr=False)
    """The sources that were killed behind a partition which this process had not yet noticed."""

    def __str__(self) -> str:
        return f"{self.host.name}-{self.pid}"

    @property
    def ready(self) -> float:
        """When the process had made all its subscriptions."""
        return next((entry.time for entry in self.entries if entry.kind == "ready"), math.inf)

    def select(self, kind: str, channel: str = "") -> list[Entry]:
        return [entry for entry in self.entries if entry.kind == kind and entry.channel == channel]


@dataclass(frozen=True)
class Flow:
    """The events of one channel from one process to another."""

    source: Journal
    subscriber: Journal
    channel: str

    def __str__(self) -> str:
        return f"{self.channel} from {self.source} to {self.subscriber}"

    @property
    def submits(self) -> list[Entry]:
        """The calls that were made while the subscription was open."""
        opened = self.subscriber.ready
        submits = self.source.select("submit", self.channel)
        return [submit for submit in submits if opened < submit.began and submit.time < self.subscriber.killed]

    @property
    def received(self) -> list[Entry]:
        """The events and gaps, in their order."""
        entries = self.subscriber.entries
        return [entry for entry in entries if entry.channel == self.channel and entry.source == self.source.pid]

    @property
    def arrivals(self) -> dict[int, float]:
        """When the event of each number arrived."""
        return {entry.number: entry.time for entry in self.received if entry.kind == "event"}


def list_flows(journals: list[Journal]) -> list[Flow]:
    """The flows of live events between different hosts."""
    return [
        Flow(source, subscriber, channel)
        for source in journals
        for subscriber in journals
        if source.host != subscriber.host
        for channel in ("all", f"{source.host.name}-{subscriber.host.name}")
    ]
