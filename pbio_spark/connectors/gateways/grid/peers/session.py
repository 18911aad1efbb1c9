"""`Session`: one connection and its state, the same for both roles."""

from __future__ import annotations

import asyncio
import logging
from contextlib import suppress
from itertools import count
from typing import Any

from cachetools import FIFOCache

from ecode.support.remedies import recall_hint
from pbio_spark.base.errors import PbioError
from pbio_spark.connectors.gateways.grid.peers.answers import Answers, Role
from pbio_spark.connectors.gateways.grid.peers.subscriptions import Incoming, Outgoing
from pbio_spark.connectors.gateways.grid.protocol.codec import MessageError, encode
from pbio_spark.connectors.gateways.grid.protocol.frames import Frames, to_frame
from pbio_spark.connectors.gateways.grid.protocol.messages import (
    REPLIES,
    Event,
    Message,
    QueryReply,
    Reply,
    Request,
    SubscribeRequest,
    UnsubscribeRequest,
)
from pbio_spark.connectors.gateways.grid.protocol.nodes import XmlElement, to_text
from pbio_spark.connectors.gateways.grid.values.plan import EventPlan
from pbio_spark.connectors.gateways.grid.values.reading import ReceivedEvent
from pbio_spark.connectors.gateways.grid.values.shapes import EventError, ShapeReader
from pbio_spark.connectors.gateways.limits import OWN
from pbio_spark.connectors.gateways.monitoring import Refusals
from pbio_spark.connectors.gateways.peer import Peer

log = logging.getLogger("pbio_spark.gateways")

MOST_STRAYS = 100
"""How many unrequested messages end a connection."""
REPLY_TIME = 30.0
"""Seconds after which a request without an answer has failed."""

_CHUNK = 1 << 16
_REMEMBERED = 1000


class Session:
    """One connection.

    Attributes:
        link: the connection.
        subscriptions: by the ID that this side made.
        their_ids: the IDs that the peer made for them.
        strays: how many unrequested messages arrived.
        dropped: says why the last message was dropped that may have been an event, of any subscription.
        ended: the last subscriptions that have ended, by the ID that this side made.
        refusals: of the peer's requests and events.
        is_over: whether the connection has ended.
    """

    def __init__(self, link: Peer, role: Role, *, reply_time: float = REPLY_TIME, is_client: bool = False) -> None:
        self.link = link
        self.subscriptions: dict[str, Outgoing | Incoming] = {}
        self.strays = 0
        self.dropped: PbioError | None = None
        self._reply_time = reply_time
        self._is_client = is_client
        self._plans: dict[str, EventPlan] = {}
        self._reader = ShapeReader(self._plans)
        self._asked: dict[str, tuple[type[Message], asyncio.Future[Reply]]] = {}
        self._answers = Answers(self, role)
        self.their_ids: set[str] = set()
        self.ended: FIFOCache[str, Outgoing | Incoming] = FIFOCache(_REMEMBERED)
        self.refusals = Refusals("grid")
        self._held = 0
        self._numbers = count(1)
        self._failure: PbioError | None = None
        self.is_over = False
        self._has_heard = False

    # what this side asks

    async def ask(self, make: type[Request], *parts: Any) -> Any:
        """Send a request, and wait for the answer, which is one of success.

        Raises:
            PbioError: PBIO_REFUSED with what the peer says; PBIO_NO_REPLY; PBIO_DISCONNECTED.
        """
        if self.is_over:
            raise self._lost()
        number = str(next(self._numbers))
        answer: asyncio.Future[Reply] = asyncio.get_running_loop().create_future()
        self._asked[number] = REPLIES[make], answer
        try:
            await self.send(make(number, *parts))
            async with asyncio.timeout(self._reply_time or None):
                reply = await answer
        except TimeoutError:
            reason = f"the peer did not answer a {make.__name__} in {self._reply_time:g} s"
            raise PbioError("PBIO_NO_REPLY", reason, file=self.link.address, hint=self._doubt) from None
        except PbioError:
            raise
        except OSError as error:
            raise self._lost(str(error)) from None
        finally:
            self._asked.pop(number, None)
        if not reply.success:
            raise PbioError(
                "PBIO_REFUSED", f"the peer refused a {make.__name__}: {reply.detail or 'it does not say why'}"
            )
        return reply

    def new_id(self) -> str:
        """An ID for a subscription, unlike any other of this side."""
        return next(made for number in self._numbers if (made := str(number)) not in self.subscriptions)

    async def subscribe(self, subscription: Outgoing | Incoming, parameters: XmlElement) -> None:
        """Ask the peer for a subscription, or to take one. Raises what `ask` raises."""
        own = subscription.own
        self.add(subscription)
        try:
            reply = await self.ask(SubscribeRequest, own, parameters)
        except BaseException:
            self.drop(subscription)
            raise
        subscription.theirs = reply.subscription_id
        self.their_ids.add(reply.subscription_id)
        if isinstance(subscription, Incoming) and subscription.is_over:
            raise self._lost()

    async def unsubscribe(self, subscription: Outgoing | Incoming) -> str | None:
        """End a subscription, and tell the peer; returns its answer as text. Events that arrived before remain.

        Raises what `ask` raises. From an archive, success says that all events are durable.
        """
        if subscription.own not in self.subscriptions:
            return None
        if isinstance(subscription, Outgoing):
            await subscription.stop()
        try:
            reply = await self.ask(UnsubscribeRequest, subscription.theirs)
        finally:
            current = self.subscriptions.get(subscription.own, subscription)  # an event may have turned it meanwhile
            self.drop(current)
            await current.stop()
        return str(reply.detail) if reply.detail else None

    def add(self, subscription: Outgoing | Incoming) -> None:
        """Know a subscription from now on."""
        self.subscriptions[subscription.own] = subscription
        if isinstance(subscription, Incoming) and subscription.plan is not None:
            self._plans[subscription.own] = subscription.plan
            self._reader.learn_again()

    def replace(self, new: Outgoing | Incoming) -> None:
        """Have a subscription in place of one with the same ID, that has shown itself to be another."""
        self._plans.pop(new.own, None)
        if (old := self.subscriptions.get(new.own)) is not None:
            new.lost = new.lost or old.lost
        self.add(new)

    def drop(self, subscription: Outgoing | Incoming) -> None:
        """Know it no longer."""
        if self.subscriptions.pop(subscription.own, None) is not None:
            # Only its outcome is needed, not what it holds.
            is_settled = isinstance(subscription, Incoming) and subscription.settle is not None
            outcome = type(subscription)(subscription.name, subscription.own, lost=subscription.lost)
            self.ended[subscription.own] = subscription if is_settled else outcome
        self.their_ids.discard(subscription.theirs)
        if self._plans.pop(subscription.own, None) is not None:
            self._reader.learn_again()

    async def send(self, message: Message) -> None:
        """Send a message. Raises PBIO_BAD_VALUE, PBIO_LIMIT, OSError."""
        is_long = isinstance(message, QueryReply)  # it holds an event
        await self.link.write(to_frame(await asyncio.to_thread(encode, message) if is_long else encode(message)))

    async def send_event(self, subscription: Outgoing, event: str) -> None:
        """Send the XML of an event's element to the consumer. Raises PBIO_LIMIT, OSError."""
        await self.link.write(event_to_frame(subscription.theirs, event))

    # what the peer sends

    async def run(self) -> None:
        """Deal with what the peer sends until the connection ends.

        Raises PBIO_LIMIT, PBIO_BAD_MESSAGE, PBIO_DISCONNECTED for an end inside of a message, OSError.
        """
        frames = Frames(self.link.limits.frame)
        error: BaseException | None = None
        try:
            while data := await self.link.read(_CHUNK, self._idle_timeout(frames)):
                for message in frames.feed(data):
                    await self._take(message)
                await self._hold(frames.claimed(OWN))
            if self._failure is None and frames.is_inside:
                raise PbioError("PBIO_DISCONNECTED", "the connection ended inside of a message")
            with suppress(TimeoutError):
                async with asyncio.timeout(self.link.limits.slow or None):
                    await self._answers.finish()
            if self._failure is not None:
                raise self._failure
        except OSError as raised:
            error = raised if isinstance(raised, PbioError) else self._failure or raised
            raise error from None
        except BaseException as raised:
            error = raised
            raise
        finally:
            await self._hold(0)
            await self._end(error)

    async def _hold(self, size: int) -> None:
        """Reserve the memory of a whole frame at once, so that peers do not wait for each other with half of theirs."""
        if size != self._held:
            held, self._held = self._held, 0
            await self.link.room.give(held)
            await self.link.room.take(size, self.link.limits.slow)
            self._held = size

    def _idle_timeout(self, frames: Frames) -> float | None:
        """The seconds of silence that are allowed: any, for who has subscriptions and no message half sent."""
        is_expected = frames.is_inside or not (self.subscriptions or self._is_client or self._answers.open)
        return None if is_expected else 0

    async def _take(self, message: bytes) -> None:
        try:
            read = self._reader.read
            made = read(message) if len(message) <= OWN else await asyncio.to_thread(read, message)
            self._has_heard = True
        except EventError as error:
            await self._event(error.subscription_id, error, len(message))
            return
        except MessageError as error:
            self._has_heard = True
            asked = self._asked.get(error.request_id or "")
            if asked is not None and asked[0].__name__ == error.name and not asked[1].done():
                # The peer has answered, and will not do so again.
                asked[1].set_exception(
                    PbioError(error.code, error.reason, file=self.link.address, hint=recall_hint(error))
                )
            elif not await self._answers.refuse(error):
                if error.name in ("", Event.__name__):
                    self._drop_event(error.reason)
                self._stray(f"no message: {error.reason}")
            return
        if isinstance(made, ReceivedEvent | Event):
            await self._event(made.subscription_id, made, len(message))
        elif isinstance(made, Reply):
            known = self._asked.get(made.request_id)
            if known is None or known[0] is not type(made) or known[1].done():
                self._stray(f"a {type(made).__name__} to {made.request_id[:40]!r}, which is not an open request")
            else:
                known[1].set_result(made)
        else:
            await self._answers.request(made)

    async def _event(self, own: str, item: ReceivedEvent | Event | EventError, size: int) -> None:
        subscription = self.subscriptions.get(own)
        if isinstance(subscription, Incoming):
            await subscription.put(item, size)
            return
        known = subscription or self.ended.get(own)
        if known is None:
            self._drop_event(f"there is no subscription {own[:40]!r}")
            self._stray(f"an event of the unknown subscription {own[:40]!r}")
        elif isinstance(known, Incoming):
            if known.settle is not None:
                known.lost = PbioError("PBIO_DISCONNECTED", "events came after the subscription had ended")
        elif known.turn is None:  # until it sends an event, a gateway may take a producer for a consumer
            known.lost = known.lost or PbioError("PBIO_REFUSED", "this side takes no events for the subscription")
        else:
            try:
                await known.turn(item, size)
            except PbioError as error:
                known.lost = error
                self.refusals.add(f"{self.link.address}: an event is", error)

    def _drop_event(self, why: str) -> None:
        """Nothing says whose event it was, so no subscription may end as if all of its events were stored."""
        self.dropped = PbioError("PBIO_BAD_MESSAGE", f"a message that may have been an event was dropped: {why}")
        for subscription in self.subscriptions.values():
            if subscription.may_store:
                subscription.lost = subscription.lost or self.dropped

    def _stray(self, what: str) -> None:
        self.strays += 1
        if self.strays & (self.strays - 1) == 0:
            log.warning("grid: %s: %s (so far: %d)", self.link.address, what, self.strays)
        if self.strays >= MOST_STRAYS:
            raise PbioError("PBIO_LIMIT", f"the peer sent {self.strays} messages that were not requested")

    # the end

    def fail(self, error: PbioError) -> None:
        """End the connection for a reason."""
        self._failure = self._failure or error
        self.link.abort()

    def _lost(self, why: str = "") -> PbioError:
        if self._failure is not None:
            return self._failure
        reason = f"the connection has ended{f': {why}' if why else ''}"
        return PbioError("PBIO_DISCONNECTED", reason, file=self.link.address, hint=self._doubt)

    @property
    def _doubt(self) -> str | None:
        """A hint, if the peer has never sent a message: it may speak something else."""
        return None if self._has_heard else "is this a Grid port? the peer has not sent a message"

    async def _end(self, error: BaseException | None) -> None:
        self.is_over = True
        if isinstance(error, PbioError):
            self._failure = self._failure or error
        elif error is not None and not isinstance(error, OSError | asyncio.CancelledError):
            log.error("grid: %s: a defect; the connection ends", self.link.address, exc_info=error)
        for _, answer in self._asked.values():
            if not answer.done():
                answer.set_exception(self._lost())
        await self._answers.stop()
        for subscription in [*self.subscriptions.values()]:
            if isinstance(subscription, Incoming):
                subscription.end(self._lost())
            with suppress(PbioError):
                await subscription.stop()
        self.subscriptions.clear()


def event_to_frame(subscription: str, event: str) -> bytes:
    """The frame of an event for a consumer, from the XML of its element."""
    return to_frame(f"{EVENT_HEAD}{to_text(subscription)}</SubscriptionID>{event}</Event>".encode())


EVENT_HEAD = '<Event xmlns="http://www.gridforum.org/Performance/Protocol"><SubscriptionID>'
