"""`GridGateway`: the channels of a space, for producers and consumers of Grid events."""

from __future__ import annotations

import asyncio
import logging
from contextlib import suppress
from typing import TYPE_CHECKING

from pbio_spark.base.errors import PbioError
from pbio_spark.channels import Channel, ChannelSpace, Position, pin_version
from pbio_spark.connectors.gateways.grid.bindings.archive import Archive, Inflow, is_other, other_to_error
from pbio_spark.connectors.gateways.grid.bindings.catalog import DIRECTORY, Catalog, node_to_record
from pbio_spark.connectors.gateways.grid.bindings.commit_watcher import News
from pbio_spark.connectors.gateways.grid.bindings.directory import DirectoryEntry, query_directory
from pbio_spark.connectors.gateways.grid.bindings.feed import Feed
from pbio_spark.connectors.gateways.grid.bindings.named import NamedSubscribers
from pbio_spark.connectors.gateways.grid.bindings.readings import SharedReadings, open_reading
from pbio_spark.connectors.gateways.grid.bindings.requests import SubscriptionRequest, node_to_wish
from pbio_spark.connectors.gateways.grid.bindings.versions import ProducerVersion
from pbio_spark.connectors.gateways.grid.peers.answers import Role, none_yet
from pbio_spark.connectors.gateways.grid.peers.connecting import serve_session
from pbio_spark.connectors.gateways.grid.peers.receipt import Handed
from pbio_spark.connectors.gateways.grid.peers.session import Session
from pbio_spark.connectors.gateways.grid.peers.subscriptions import Incoming, Item, Outgoing
from pbio_spark.connectors.gateways.grid.protocol.messages import Event, EventName, QueryRequest, SubscribeRequest
from pbio_spark.connectors.gateways.grid.protocol.nodes import XmlElement, parse
from pbio_spark.connectors.gateways.grid.settings import GridSettings
from pbio_spark.connectors.gateways.grid.values.reading import ReceivedEvent
from pbio_spark.connectors.gateways.text import one_line

if TYPE_CHECKING:
    from pbio_spark.connectors.gateways.peer import Peer

log = logging.getLogger("pbio_spark.gateways")


class GridGateway(Role):
    """Serves a space to Grid peers; a half of a `Server`.

    A producer and a consumer send the same `SubscribeRequest`. A peer that sends an event is a producer, whatever it
    asked for. One that may hand over events and requests nothing specific gets none until `wait` is over.
    """

    name = "grid"

    def __init__(self, space: ChannelSpace, settings: GridSettings | None = None) -> None:
        self._space = space
        self._settings = settings or GridSettings()
        self._catalog = Catalog(space, self._settings)
        self._news = News(space)
        self._readings = SharedReadings(self._news)
        self._archive = Archive(space, self._settings, self._news)
        self._entry: DirectoryEntry | None = None
        self._producers: dict[tuple[str, str], Session] = {}
        self._named = NamedSubscribers(space, self._settings)

    async def start(self, address: str) -> None:
        """Start, and register the gateway in the directory."""
        await self._news.start()
        self._archive.start()
        for name, error in await asyncio.to_thread(self._catalog.lacking):
            log.warning("grid: events %s: %s", name.name, one_line(error), extra={"code": error.code})
        if not self._settings.entry:
            return
        entered = self._settings.entry_address(address)
        if entered is None:
            log.warning(
                "grid: no entry in the directory: nobody can connect to %s from elsewhere; [grid] advertise, or "
                "--advertise HOST:PORT, says where others find this gateway",
                address,
            )
            return
        self._entry = DirectoryEntry(self._space, entered, self._settings.entry, self._catalog.names)
        await self._entry.start()

    async def stop(self) -> None:
        """End; acknowledged events are durable."""
        await self._archive.stop()
        if self._entry is not None:
            await self._entry.stop()
        await self._news.stop()

    async def serve(self, peer: Peer) -> None:
        """Serve a connection; when the gateway stops, end its subscriptions properly."""
        session = Session(peer, self)
        await serve_session(peer, session, lambda: self._dismiss(session))

    async def _dismiss(self, session: Session) -> None:
        """Unsubscribe on both sides; what producers have sent becomes durable."""

        async def end(one: Outgoing | Incoming) -> None:
            with suppress(PbioError, OSError):
                await session.unsubscribe(one)

        ending = [asyncio.create_task(end(one)) for one in [*session.subscriptions.values()]]
        if ending:
            await asyncio.wait(ending)

    # requests of peers

    async def named(self, session: Session) -> list[EventName]:
        return await asyncio.to_thread(self._catalog.names)

    async def queried(self, session: Session, request: QueryRequest) -> XmlElement:
        """Implements `Role`: the last event of the channel, or the directory."""
        return await asyncio.to_thread(self._query, request.parameters)

    def _query(self, parameters: XmlElement) -> XmlElement:
        name = self._catalog.asked(parameters)
        if name == EventName(DIRECTORY):
            return query_directory(self._catalog, parameters)
        channel, wish = self._wish(name, parameters)
        if wish.filter is not None or wish.after is not None or wish.subscriber is not None or wish.others:
            reason = "a query takes no parameters but Fields; Period and Count are ignored"
            raise PbioError("PBIO_REFUSED", reason, hint="subscribe, to filter events or to resume after one")
        channel, version = pin_version(channel)
        writer = self._catalog.writer(name, version.record, wish.fields)
        info = channel.info
        last = None
        if info.last:
            for event in channel.subscribe(
                start=Position(info.last), fail_on_loss=False, mode="DROPMALFORMED"
            ).events():
                last = event
        if last is None:
            raise none_yet(name)
        values = writer.plan.some(last.values) if wish.fields else last.values
        return parse(writer.write(values, last.event_time or last.published).encode())

    async def subscribed(self, session: Session, request: SubscribeRequest, own: str) -> Outgoing | Incoming:
        """Implements `Role`: a subscriber, an archive, or either until that is known."""
        if len(session.subscriptions) >= self._settings.subscriptions:
            raise PbioError(
                "PBIO_LIMIT",
                f"a connection may have {self._settings.subscriptions} subscriptions",
                hint="open another connection, or raise subscriptions in [grid]",
            )
        parameters = request.parameters
        name = self._catalog.asked(parameters)
        given = {child.name for child in parameters.children}
        may_produce = self._settings.takes(name) and session.link.may("publish") and given <= {"Period"}
        if may_produce and (not given or await asyncio.to_thread(self._channel, name) is None):
            incoming = await self._either(session, name, own, request.subscription_id)
            incoming.context.start(self._settings.wait, Position(await self._news.latest() + 1))
            return incoming
        channel, wish = await asyncio.to_thread(self._wish, name, parameters)
        if wish.filter is not None:
            session.link.require("code")
        if wish.others:
            session.link.require("parameters")
        outgoing = self._outgoing(session, name, own)
        if wish.subscriber is None:
            outgoing.context = await asyncio.to_thread(open_reading, self._catalog, name, channel, wish)
            return outgoing
        async with self._named.taking(session, outgoing, channel, wish.subscriber) as stored:
            outgoing.context = await asyncio.to_thread(open_reading, self._catalog, name, channel, wish, name=stored)
        return outgoing

    async def begun(self, session: Session, subscription: Outgoing | Incoming) -> None:
        if not isinstance(subscription, Outgoing):
            return
        if subscription.context.wish.subscriber is None or not self._named.has_lost(subscription):
            feed = Feed(session, subscription, subscription.context, self._readings)
            subscription.feed = asyncio.create_task(feed.run())

    def _wish(self, name: EventName, parameters: XmlElement) -> tuple[Channel, SubscriptionRequest]:
        channel = self._catalog.find(name)
        return channel, node_to_wish(parameters, channel)

    # producers

    def _outgoing(self, session: Session, name: EventName, own: str) -> Outgoing:
        """A subscription of a peer that counts as a consumer until it sends an event."""

        async def turn(item: Item, size: int) -> None:
            await outgoing.stop()
            if not self._settings.takes(name):
                hint = "--archive NAME, or [grid] archive in the gateway's configuration, allows it"
                raise PbioError("PBIO_REFUSED", f"the gateway does not archive events {name.name[:80]!r}", hint=hint)
            session.link.require("publish")
            incoming = await self._either(session, name, own, outgoing.theirs)
            incoming.lost = outgoing.lost
            session.replace(incoming)
            await incoming.put(item, size)

        outgoing = Outgoing(name, own, turn=turn)
        return outgoing

    async def _either(self, session: Session, name: EventName, own: str, theirs: str) -> Incoming:
        """A subscription of a peer that may be a producer."""
        producer = f"{session.link.name}/{theirs}"
        channel = await asyncio.to_thread(self._channel, name)
        incoming = Incoming(name, own, theirs)
        either = _Either(self, session, incoming, producer, channel)
        incoming.take, incoming.settle = either.take, either.settle
        incoming.context = either
        return incoming

    def _channel(self, name: EventName) -> Channel | None:
        try:
            return self._catalog.find(name)
        except PbioError as error:
            if error.code != "PBIO_REFUSED" or not self._settings.create or not self._catalog.channel_name(name):
                raise
            return None

    def create(self, name: EventName, event: XmlElement) -> Channel:
        """The channel for a new event, created from its first message. Blocks."""
        channel = self._catalog.channel_name(name)
        assert channel is not None
        return self._space.create_channel(channel, node_to_record(event, channel), exist_ok=True)

    @property
    def archive(self) -> Archive:
        """The archive that commits the events of producers."""
        return self._archive

    def claim(self, session: Session, channel: str, producer: str) -> None:
        """Claim the numbering of a producer's events on a channel. Raises PBIO_REFUSED if another connection has it."""
        owner = self._producers.setdefault((channel, producer), session)
        if owner is not session and not owner.is_over:
            reason = f"another connection hands over events to {channel!r} as {producer!r}"
            raise PbioError("PBIO_REFUSED", reason, hint="give the subscription an ID of its own")
        self._producers[channel, producer] = session

    def release(self, session: Session, channel: str, producer: str) -> None:
        """Release such a claim."""
        if self._producers.get((channel, producer)) is session:
            del self._producers[channel, producer]

    async def to_consumer(self, session: Session, incoming: Incoming, since: Position | None) -> None:
        """A peer that has sent nothing is a consumer: it gets the events since its request."""
        channel = await asyncio.to_thread(self._catalog.find, incoming.name)
        reading = await asyncio.to_thread(
            open_reading, self._catalog, incoming.name, channel, SubscriptionRequest(), since=since
        )
        outgoing = self._outgoing(session, incoming.name, incoming.own)
        outgoing.theirs, outgoing.context = incoming.theirs, reading
        if session.subscriptions.get(incoming.own) is incoming:
            session.replace(outgoing)
            await self.begun(session, outgoing)


class _Either:
    """A subscription of a peer that may be a producer or a consumer."""

    def __init__(
        self, gateway: GridGateway, session: Session, incoming: Incoming, producer: str, channel: Channel | None
    ) -> None:
        self._gateway = gateway
        self._session = session
        self._incoming = incoming
        self._inflow: Inflow | None = None
        self._producer = producer
        self._channel = channel
        self._version = None if channel is None else ProducerVersion(gateway._catalog, incoming.name, channel)
        incoming.plan = None if self._version is None else self._version.plan
        self.waiting: asyncio.Task[None] | None = None
        """Makes the peer a consumer, unless an event cancels it."""
        self._telling: asyncio.Task[None] | None = None
        """Tells a producer that its events are refused; further events must not cancel it."""
        self._others = 0
        """How many events of other names arrived before the channel existed."""
        self._reason = ""

    def start(self, seconds: float, since: Position) -> None:
        """Treat the peer as a consumer after a number of seconds, if there is a channel."""
        if self._channel is not None:
            self.waiting = asyncio.create_task(self._wait(seconds, since))

    async def _wait(self, seconds: float, since: Position) -> None:
        await asyncio.sleep(seconds)
        if self._inflow is None and not self._incoming.is_over:
            try:
                await self._gateway.to_consumer(self._session, self._incoming, since)
            except PbioError as error:
                with suppress(PbioError, OSError):
                    await self._session.send(Event(self._incoming.theirs, None, error.code, error.reason))
            except OSError:
                self._session.link.abort()

    async def take(self, item: Item, size: int) -> None:
        """An event arrives, so the peer is a producer."""
        if self.waiting is not None:
            self.waiting.cancel()
            self.waiting = None
        if self._channel is None or self._version is None:
            if not isinstance(item, Event) or item.event is None:
                return
            if is_other(item.event, self._incoming):
                self._others += 1
                self._reason = self._reason or other_to_error(item.event, self._incoming).reason
                return
            self._channel = await asyncio.to_thread(self._gateway.create, self._incoming.name, item.event)
            self._version = ProducerVersion(self._gateway._catalog, self._incoming.name, self._channel)
        if self._inflow is None:
            self._inflow = Inflow(
                self._channel, self._version, self._producer, self._others, self._reason, failed=self._failed
            )
        if isinstance(item, Event) and item.event is not None and not is_other(item.event, self._incoming):
            try:
                item = await asyncio.to_thread(self._version.read, item.event)
            except PbioError as error:
                self._inflow.refuse(error)
                return
            if self._incoming.plan is None and self._session.subscriptions.get(self._incoming.own) is self._incoming:
                self._incoming.plan = self._version.plan
                self._session.add(self._incoming)
        if isinstance(item, ReceivedEvent) and item.sequence is not None and self._inflow.error is None:
            # Other programs may have the same name, for instance on one host, but their numbers would collide.
            try:
                self._gateway.claim(self._session, self._channel.name, self._producer)
            except PbioError as error:
                self._inflow.error = error
                self._inflow.tell()
        await self._gateway.archive.take(self._inflow, self._incoming, item, size)

    def _failed(self) -> None:
        """No more events are accepted: inform the producer."""

        async def tell() -> None:
            with suppress(PbioError, OSError):
                await self._session.unsubscribe(self._incoming)

        self._telling = asyncio.create_task(tell())

    async def settle(self) -> str | None:
        """The subscription ends."""
        if self._inflow is None:
            if self.waiting is not None:
                self.waiting.cancel()
            return Handed(self._others, self._reason).to_text()
        try:
            return await self._gateway.archive.settle(self._inflow)
        finally:
            assert self._channel is not None
            self._gateway.release(self._session, self._channel.name, self._producer)
