"""Events of producers -> channels, in commits of many.

The protocol does not acknowledge events. A producer can rely on the answer to an `UnsubscribeRequest`: with `Success`,
all events that it sent before are durable.
"""

from __future__ import annotations

import asyncio
import logging
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from itertools import groupby

from pbio_spark.base.errors import PbioError
from pbio_spark.channels import Batcher, Channel, ChannelSpace, Columns, Submission
from pbio_spark.connectors.gateways.grid.bindings.commit_watcher import News
from pbio_spark.connectors.gateways.grid.bindings.versions import ProducerVersion
from pbio_spark.connectors.gateways.grid.peers.events import node_to_event
from pbio_spark.connectors.gateways.grid.peers.receipt import Handed
from pbio_spark.connectors.gateways.grid.peers.subscriptions import Incoming, Item
from pbio_spark.connectors.gateways.grid.protocol.messages import Event
from pbio_spark.connectors.gateways.grid.protocol.nodes import XmlElement
from pbio_spark.connectors.gateways.grid.settings import GridSettings
from pbio_spark.connectors.gateways.grid.values.reading import ReceivedEvent
from pbio_spark.connectors.gateways.monitoring import EVENTS, Refusals
from pbio_spark.connectors.gateways.text import unpublished
from pbio_spark.storage.errors import UNKNOWN

log = logging.getLogger("pbio_spark.gateways")

_SEQUENCE, _TIME = "\0sequence", "\0time"
_MOST_WAITING = 8
"""How many times `batch` bytes may wait for a commit to begin before the gateway stops reading from producers."""
_RISING = "number the events of a subscription upwards, or leave Sequence out of all"
_TRIES, _PAUSE = 5, 0.2


@dataclass(eq=False, slots=True)
class Inflow:
    """The events that one subscription hands over.

    Attributes:
        channel: for its events.
        version: of its events.
        producer: the name of their producer.
        refused: how many events could not be read, and the first reason.
        dropped: how many elements have no field in the channel's type.
        known: how many events were already published.
        last: the last sequence number received.
        error: why no more events are accepted.
        failed: called once, when that happens.
        queued, settled: how many events were queued, and how many of them are published or given up.
    """

    channel: Channel
    version: ProducerVersion
    producer: str
    refused: int = 0
    reason: str = ""
    dropped: int = 0
    known: int = 0
    last: int = -1
    error: PbioError | None = None
    failed: Callable[[], None] | None = None
    queued: int = 0
    settled: int = 0
    refusals: Refusals = field(default_factory=lambda: Refusals("grid"))

    def refuse(self, error: PbioError) -> None:
        """Note an event that cannot be accepted."""
        self.refused += 1
        where = f" ({error.field})" if error.field else ""
        self.reason = self.reason or f"{error.reason}{where}"
        self.refusals.add(f"{self.producer}: an event is", error)

    def tell(self) -> None:
        """Report that no more events are accepted, if so."""
        if self.error is not None and self.failed is not None:
            failed, self.failed = self.failed, None
            log.warning(
                "grid: %s: nothing more is archived: %s",
                self.producer,
                self.error.reason,
                extra={"code": self.error.code},
            )
            failed()

    def said(self) -> str | None:
        """What a producer is told at the end, as readable text."""
        return Handed(self.refused, self.reason, self.known, self.producer, self.dropped).to_text()


class Archive:
    """Commits the events of inflows, once one has waited for `linger` seconds or enough have arrived."""

    def __init__(self, space: ChannelSpace, settings: GridSettings, news: News) -> None:
        self._space = space
        self._news = news
        self._batcher = Batcher(
            self._commit, linger=settings.linger, size=settings.batch, capacity=_MOST_WAITING * settings.batch
        )
        self._loop: asyncio.AbstractEventLoop | None = None

    def start(self) -> None:
        """Start."""
        self._loop = asyncio.get_running_loop()

    async def stop(self) -> None:
        """Commit pending events, and end."""
        await asyncio.to_thread(self._batcher.close)

    async def take(self, inflow: Inflow, subscription: Incoming, item: Item, size: int) -> None:
        """Add an event; waits while too much is uncommitted."""
        if inflow.error is not None:
            return
        try:
            row = _to_row(item, subscription)
            if row.sequence is not None:
                if row.sequence <= inflow.last:
                    reason = f"event {row.sequence} comes after event {inflow.last} of the subscription"
                    raise PbioError("PBIO_OUT_OF_ORDER", reason, field="$.Sequence", hint=_RISING)
                inflow.last = row.sequence
        except PbioError as error:
            inflow.refuse(error)
            return
        inflow.dropped += row.dropped
        try:
            room = self._batcher.add((inflow, row), size)
        except PbioError:
            hint = "send them again when it has restarted; with sequence numbers, none is published twice"
            reason = "the gateway stops, and the last events are not durable"
            inflow.error = PbioError("PBIO_DISCONNECTED", reason, hint=hint)
            return
        inflow.queued += 1
        if room is not None:
            await asyncio.wrap_future(room)

    async def settle(self, inflow: Inflow) -> str | None:
        """Commit the inflow's pending events; returns what to tell its producer. Raises PbioError for lost events."""
        if inflow.settled < inflow.queued and inflow.error is None:
            await asyncio.wrap_future(self._batcher.flush())
        if inflow.error is not None:
            raise inflow.error
        return inflow.said()

    def _commit(self, batch: Sequence[tuple[Inflow, ReceivedEvent]]) -> None:
        taken: dict[Inflow, list[ReceivedEvent]] = {}
        for inflow, row in batch:
            taken.setdefault(inflow, []).append(row)
        try:
            self._publish([*taken.items()])
        except Exception as error:
            log.exception("grid: the gateway has a defect; %d producers are dismissed", len(taken))
            for inflow in taken:
                inflow.error = unpublished(error)
        for inflow, rows in taken.items():
            inflow.settled += len(rows)
            if inflow.error is not None and self._loop is not None:
                self._loop.call_soon_threadsafe(inflow.tell)

    def _publish(self, taken: Sequence[tuple[Inflow, list[ReceivedEvent]]]) -> None:
        """Publish all in one commit; if that fails, each inflow separately, so that none blocks another.

        Of events that do not suit their channel, halves are tried until the bad ones are found.
        """
        try:
            self._try(taken)
        except PbioError as error:
            inflow, rows = taken[0]
            if len(taken) > 1:
                for inflow, rows in taken:
                    if error.code == UNKNOWN and not _are_numbered(rows):
                        inflow.error = error  # publishing again could duplicate them
                    else:
                        self._publish([(inflow, rows)])
            elif error.code not in _OF_EVENTS:
                inflow.error = error
            elif len(rows) == 1:
                inflow.refuse(error)
            else:
                before, middle = inflow.error, len(rows) // 2
                for half in (rows[:middle], rows[middle:]):
                    if inflow.error is before:
                        self._publish([(inflow, half)])

    def _try(self, taken: Sequence[tuple[Inflow, list[ReceivedEvent]]]) -> None:
        """Publish; if the outcome is unknown, retry, provided that the events have numbers."""
        submissions = [one for inflow, rows in taken for one in rows_to_submissions(inflow, rows)]
        for left in reversed(range(_TRIES)):
            try:
                published = self._space.publish(submissions)
                break
            except PbioError as error:
                if error.code != UNKNOWN or not left or not all(_are_numbered(rows) for _, rows in taken):
                    raise
                time.sleep(_PAUSE)
        EVENTS.labels("grid", "in").inc(published.events)
        if len(taken) == 1:
            taken[0][0].known += published.known
        if published.version is not None and self._loop is not None:
            self._loop.call_soon_threadsafe(self._news.tell, published.version)


_OF_EVENTS = {
    "PBIO_BAD_VALUE",
    "PBIO_CANNOT_BE_NULL",
    "PBIO_VALUE_BEYOND_TYPE",
    "PBIO_REJECTED",
    "PBIO_OUT_OF_ORDER",
    "PBIO_BAD_OPTION",
    "PBIO_RECORD_TOO_LARGE",
    "PBIO_BAD_STRING",
}
"""The codes of errors in events rather than in the space."""


def is_other(event: XmlElement, subscription: Incoming) -> bool:
    """Whether an event's name differs from that of its subscription."""
    return (event.name, event.namespace) != (subscription.name.name, subscription.name.namespace)


def other_to_error(event: XmlElement, subscription: Incoming) -> PbioError:
    """PBIO_BAD_VALUE for an event of another name."""
    own, name = subscription.name, event.name[:80]
    where = "" if event.name != own.name else f" of the name space {event.namespace[:120]!r}"
    return PbioError("PBIO_BAD_VALUE", f"the subscription is for {own.name!r}, but the event is {name!r}{where}")


def _are_numbered(rows: Sequence[ReceivedEvent]) -> bool:
    return all(row.sequence is not None for row in rows)


def _to_row(item: Item, subscription: Incoming) -> ReceivedEvent:
    """The row to publish for an event. Raises PbioError if it cannot be published."""
    if isinstance(item, PbioError):
        raise item
    if isinstance(item, ReceivedEvent):
        return item
    assert isinstance(item, Event)
    if item.event is None:
        raise PbioError("PBIO_REFUSED", f"the producer reports an error: {item.error} {item.error_detail or ''}")
    node_to_event(item.event)
    raise other_to_error(item.event, subscription)


def rows_to_submissions(inflow: Inflow, rows: Sequence[ReceivedEvent]) -> list[Submission]:
    """Events as submissions: those with numbers, and those without, in the order of arrival.

    Raises PBIO_BAD_VALUE for values that do not fit the channel's type.
    """
    import pyarrow as pa

    from pbio_spark.engine.values.rows import rows_to_batch

    usual, made = inflow.version.format, []
    for (is_numbered, form), some in groupby(
        rows, lambda row: (row.sequence is not None, getattr(row, "format", usual))
    ):
        own = list(some)
        batch = rows_to_batch([row.values for row in own], form)
        times = pa.array([row.time for row in own], pa.timestamp("us", "UTC"))
        arrays, names = [*batch.columns, times], [*batch.schema.names, _TIME]
        if is_numbered:
            arrays.append(pa.array([row.sequence for row in own], pa.int64()))
            names.append(_SEQUENCE)
        columns = Columns(sequence=_SEQUENCE if is_numbered else None, event_time=_TIME)
        table = pa.RecordBatch.from_arrays(arrays, names=names)
        made.append(Submission(inflow.channel.name, table, form, producer=inflow.producer, columns=columns))
    return made
