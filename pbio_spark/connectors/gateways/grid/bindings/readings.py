"""Events of a channel -> XML, read and serialised once for all consumers that want the same."""

from __future__ import annotations

import asyncio
from collections.abc import Hashable, Iterator
from contextlib import suppress
from dataclasses import dataclass

from cachetools import LRUCache

from pbio_spark.base.errors import PbioError
from pbio_spark.channels import Channel, Modulator, Position, Subscription, pin_version
from pbio_spark.channels import Event as ChannelEvent
from pbio_spark.connectors.gateways.grid.bindings.catalog import Catalog
from pbio_spark.connectors.gateways.grid.bindings.commit_watcher import News
from pbio_spark.connectors.gateways.grid.bindings.requests import NOW, SubscriptionRequest, check_filter
from pbio_spark.connectors.gateways.grid.protocol.messages import EventName
from pbio_spark.connectors.gateways.grid.values.compiled import EventWriter
from pbio_spark.connectors.gateways.grid.values.plan import CHANNELS, POSITION

_MOST_EVENTS, _MOST_CHARS = 512, 1 << 18
_SHARED_CHARS = 32 << 20


@dataclass(frozen=True, slots=True)
class Serialised:
    """Consecutive events.

    Attributes:
        messages: each event as XML, or the error of one that XML cannot represent.
        size: about how many characters they have.
        end: the position after them.
        version: of a commit up to which there are no further events; None if more are available.
    """

    messages: list[tuple[Position, str | PbioError]]
    size: int
    end: Position
    version: int | None


@dataclass(slots=True)
class ChannelReading:
    """The source of the events of a request.

    Attributes:
        subscription: to the channel, or to one derived for the request.
        writer: of its events.
        wish: the request of the consumer.
    """

    subscription: Subscription
    writer: EventWriter
    wish: SubscriptionRequest
    _events: Iterator[ChannelEvent] | None = None

    @property
    def kind(self) -> Hashable:
        """Equal for readings that give the same messages from the same position."""
        wish = self.wish
        # A named subscriber itself acknowledges the events that its filter passes over.
        alone = self.subscription.name if wish.filter is not None else None
        return (
            self.subscription.channel.id,
            self.subscription.channel.format,
            self.writer,
            wish.filter,
            wish.has_positions,
            alone,
        )

    def read(self, start: Position, version: int) -> Serialised:
        """Some events of a log that has at least a version. Blocks. Raises PbioError if no more will come."""
        found: list[tuple[Position, str | PbioError]] = []
        size = 0
        if self._events is None or self.subscription.position.version != start.version:
            self.subscription.position = start
            self._events = self.subscription.events(timeout=0)
        try:
            for event in self._events:
                if event.position < start:  # another reading has serialised it
                    continue
                found.append((event.position, text := self.to_text(event)))
                size += len(text) if isinstance(text, str) else 100
                if len(found) >= _MOST_EVENTS or size >= _MOST_CHARS:
                    return Serialised(found, size, event.position.next, None)
        except PbioError:
            self._events = None
            if not found:
                raise
            return Serialised(found, size, found[-1][0].next, None)  # raised again after these events
        self._events = None
        return Serialised(found, size, self.subscription.position, version)

    def to_text(self, event: ChannelEvent) -> str | PbioError:
        """The XML of an event's element, or the error."""
        values = self.writer.plan.some(event.values) if self.wish.fields else event.values
        try:
            text = self.writer.write(values, event.event_time or event.published)
        except PbioError as error:
            return error
        if not self.wish.has_positions:
            return text
        # A returning consumer names its position.
        tail = f"</{self.writer.plan.name}>"
        where = f'<{POSITION} xmlns="{CHANNELS}">{event.position}</{POSITION}>'
        return f"{text.removesuffix(tail)}{where}{tail}"


class SharedReadings:
    """The events that were serialised last. Equal subscriptions meet at the end of the log, and then stay together."""

    def __init__(self, news: News) -> None:
        self.news = news
        self._done: LRUCache[Hashable, Serialised] = LRUCache(_SHARED_CHARS, lambda one: one.size + 4096)
        self._running: dict[Hashable, tuple[ChannelReading, asyncio.Task[Serialised]]] = {}

    async def read(self, reading: ChannelReading, start: Position, *, alone: bool = False) -> Serialised:
        """The events from a position on, from any equal reading unless `alone`. Raises PbioError."""
        key = (object() if alone else reading.kind), start
        known = self._done.get(key)
        if known is not None and (known.messages or known.version == self.news.version):
            return known
        if key not in self._running:
            self._running[key] = reading, asyncio.create_task(self._read(key, reading, start))
        return await asyncio.shield(self._running[key][1])

    async def close(self, reading: ChannelReading) -> None:
        """End a reading, after what it is reading for others."""
        await asyncio.gather(*(task for one, task in self._running.values() if one is reading), return_exceptions=True)
        await asyncio.to_thread(reading.subscription.close)

    async def _read(self, key: Hashable, reading: ChannelReading, start: Position) -> Serialised:
        try:
            found = await asyncio.to_thread(reading.read, start, self.news.version)
        finally:
            del self._running[key]
        with suppress(ValueError):  # larger than the cache
            self._done[key] = found
        return found


def open_reading(
    catalog: Catalog,
    event: EventName,
    channel: Channel,
    wish: SubscriptionRequest,
    *,
    since: Position | None = None,
    name: str | None = None,
) -> ChannelReading:
    """Subscribe as a consumer requests. Blocks.

    A `Filter` makes a channel that is derived at the sources, shared with equal filters. From an earlier position on,
    and for a named subscriber, which may have been away, existing events are filtered here. Without `After`, events
    begin at `since`, or now.

    Args:
        name: a named subscriber's name in the space; it resumes where it left off, unless it gives a position.

    Raises PbioError for a request that cannot be fulfilled.
    """
    channel, version = pin_version(channel, name)
    record, settings = version.record, catalog.settings
    writer = catalog.writer(event, record, wish.fields)
    if wish.filter is not None:
        check_filter(wish.filter, record, settings)
    if wish.others:
        if not settings.set_parameters:
            raise PbioError(
                "PBIO_REFUSED",
                f"the parameters {', '.join(wish.others)} cannot be set from here",
                hint="set_parameters = true in [grid] of the gateway's configuration allows it",
            )
        channel.space.set_parameters(channel.name, wish.others)
    if wish.filter is not None and wish.after in (None, NOW) and name is None:
        modulator = Modulator(filter=wish.filter, max_cost=settings.filter_cost)
        subscription: Subscription = channel.subscribe(modulator=modulator, mode="DROPMALFORMED")
    else:
        start = (since or NOW) if wish.after is None else wish.after
        subscription = channel.subscribe(name=name, start=start, filter=wish.filter, mode="DROPMALFORMED")
        if name is not None and isinstance(wish.after, Position):
            subscription.seek(wish.after)
    return ChannelReading(subscription, writer, wish)
