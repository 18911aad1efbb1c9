"""Events of a channel -> a consumer: one task for each subscription. Unsent events wait in the log."""

from __future__ import annotations

import asyncio
import logging
import time
from collections import deque
from collections.abc import Sequence

from pbio_spark.base.errors import PbioError
from pbio_spark.channels import Position, Subscription
from pbio_spark.connectors.gateways.grid.bindings.readings import ChannelReading, SharedReadings
from pbio_spark.connectors.gateways.grid.peers.session import Session, event_to_frame
from pbio_spark.connectors.gateways.grid.peers.subscriptions import Outgoing
from pbio_spark.connectors.gateways.grid.protocol.codec import encode
from pbio_spark.connectors.gateways.grid.protocol.frames import to_frame
from pbio_spark.connectors.gateways.grid.protocol.messages import Event
from pbio_spark.connectors.gateways.monitoring import EVENTS, LAG
from pbio_spark.connectors.gateways.text import LOGGED

log = logging.getLogger("pbio_spark.gateways")

_ACKNOWLEDGE_EVERY, _LAST_LOOKS = 0.5, 20
_LONGEST_WAIT = 30.0
"""Seconds after which a subscription itself checks for events anyway, which records its presence."""

_SENT = EVENTS.labels("grid", "out")
_RUNNING: set[Feed] = set()
LAG.set_function(lambda: max((feed.lag for feed in _RUNNING.copy()), default=0))


class Arrivals:
    """Tracks how many events of a named subscriber have reached the peer's machine, as the system tells.

    The protocol does not acknowledge events.

    Attributes:
        reached: the position before which all events are sent or unwanted.
    """

    def __init__(self, session: Session, subscription: Subscription) -> None:
        self.reached = subscription.position
        self._link = session.link
        self._subscription = subscription
        self._marks: deque[tuple[int, Position]] = deque()
        self._last = self.reached
        self._looked = 0.0

    @property
    def is_waiting(self) -> bool:
        """Whether sent events may not have arrived."""
        return bool(self._marks)

    def note(self) -> None:
        """Note how many bytes must arrive for all events before `reached`."""
        if self._subscription.name is not None and self.reached > self._last:
            self._last = self.reached
            self._marks.append((self._link.written, self.reached))

    async def acknowledge(self, every: float = _ACKNOWLEDGE_EVERY) -> None:
        """Acknowledge arrived events in the space, at most once in a number of seconds. Raises PbioError, OSError."""
        now = time.monotonic()
        if not self._marks or now - self._looked < every:
            return
        self._looked, arrived = now, self._link.arrived()
        there = [position for written, position in self._marks if written <= arrived]
        if there:
            await asyncio.shield(asyncio.to_thread(self._subscription.acknowledge, there[-1]))
            for _ in there:  # only now: if this is cancelled, it is repeated at the end
                self._marks.popleft()

    async def finish(self) -> None:
        """Acknowledge at the end, when sent bytes may need a moment. Raises PbioError."""
        self.note()
        for _ in range(_LAST_LOOKS):
            try:
                await self.acknowledge(0.0)
            except PbioError:
                raise
            except OSError:  # the connection has ended: what has not arrived is sent again later
                return
            if not self._marks:
                return
            await asyncio.sleep(0.025)


class Feed:
    """Sends the events of a subscription until it ends."""

    def __init__(self, session: Session, outgoing: Outgoing, reading: ChannelReading, readings: SharedReadings) -> None:
        self._session = session
        self._outgoing = outgoing
        self._reading = reading
        self._readings, self._news = readings, readings.news
        self._position = reading.subscription.position
        self._left = reading.wish.count
        self._held: tuple[Position, str | PbioError] | None = None
        self._next = 0.0
        self._arrivals = Arrivals(session, reading.subscription)

    @property
    def lag(self) -> int:
        """The commits whose events are not all sent. Blocks."""
        return max(0, self._news.look() + 1 - self._position.version)

    async def run(self) -> None:
        """Send events until the subscription ends, or is cancelled."""
        _RUNNING.add(self)
        try:
            await self._run()
        except PbioError as error:
            if error.code == "PBIO_LIMIT":  # the peer does not read, so it cannot be informed
                self._session.fail(error)
            else:
                await self._end(error)
        except OSError:
            self._session.link.abort()
        except asyncio.CancelledError:
            raise
        except Exception:
            log.exception("grid: %s: the gateway has a defect; a subscription ends", self._session.link.address)
            await self._end(PbioError("PBIO_DISCONNECTED", "the gateway has a defect", hint=LOGGED))
        finally:
            _RUNNING.discard(self)
            await asyncio.shield(asyncio.ensure_future(self._close()))

    async def _run(self) -> None:
        checked = time.monotonic()
        while True:
            if is_due := time.monotonic() - checked >= _LONGEST_WAIT:
                checked = time.monotonic()
            some = await self._readings.read(self._reading, self._position, alone=is_due)
            if not self._reading.wish.period and await self._send(some.messages):
                return
            for message in some.messages if self._reading.wish.period else ():
                self._held, self._arrivals.reached = message, message[0]
                if time.monotonic() >= self._next and await self._send_held():
                    return
            self._position, version = some.end, some.version
            self._arrivals.note()
            await self._arrivals.acknowledge()
            if version is None:
                continue
            wait = _LONGEST_WAIT if self._held is None else max(0.0, self._next - time.monotonic())
            await self._news.wait(version, min(wait, _ACKNOWLEDGE_EVERY) if self._arrivals.is_waiting else wait)
            if self._held is not None and time.monotonic() >= self._next and await self._send_held():
                return

    async def _close(self) -> None:
        """End the subscription; acknowledge what has arrived."""
        try:
            await self._arrivals.finish()
        except (PbioError, OSError) as error:
            log.warning("grid: %s: where a subscriber was cannot be kept: %s", self._session.link.address, error)
        await self._readings.close(self._reading)

    async def _send_held(self) -> bool:
        held, self._held = self._held, None
        self._next = time.monotonic() + self._reading.wish.period
        assert held is not None
        return await self._send([held])

    def _frame(self, text: str | PbioError) -> bytes:
        if isinstance(text, str):
            return event_to_frame(self._outgoing.theirs, text)
        where = f" ({text.field})" if text.field else ""
        return to_frame(encode(Event(self._outgoing.theirs, None, text.code, f"{text.reason}{where}")))

    async def _send(self, messages: Sequence[tuple[Position, str | PbioError]]) -> bool:
        """Send events or their errors; returns whether they were the last."""
        if not (messages := messages[: self._left]):
            return False
        await self._session.link.write(b"".join(self._frame(text) for _, text in messages))
        _SENT.inc(len(messages))
        self._arrivals.reached = messages[-1][0].next
        if self._left is None:
            return False
        self._left -= len(messages)
        if self._left == 0:
            await self._arrivals.finish()  # now: the consumer may leave once it knows that this was the last
            await self._session.unsubscribe(self._outgoing)
        return self._left == 0

    async def _end(self, error: PbioError) -> None:
        """Tell the consumer why no more events will come."""
        log.warning(
            "grid: %s: a subscription ends: %s", self._session.link.address, error.reason, extra={"code": error.code}
        )
        try:
            await self._session.send(Event(self._outgoing.theirs, None, error.code, error.reason))
            await self._session.unsubscribe(self._outgoing)
        except PbioError, OSError:
            self._session.link.abort()
