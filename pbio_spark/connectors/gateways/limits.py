"""The limits of a gateway's peers, for every protocol, and the memory that connections hold together."""

from __future__ import annotations

import asyncio
from dataclasses import dataclass
from typing import Annotated, TypeAlias, TypeVar

from msgspec import Meta

from pbio_spark.base.errors import PbioError
from pbio_spark.base.quantities import Bytes, Seconds

T = TypeVar("T")
Positive: TypeAlias = Annotated[T, Meta(gt=0)]
"""A setting that cannot be 0, which would disable the gateway."""

OWN = 1 << 16
"""How many bytes every connection may hold, independent of others."""


@dataclass(frozen=True, slots=True)
class GatewayLimits:
    """Limits of a gateway; the section `[limits]` of its configuration.

    Attributes:
        connections: the most that are open at once, of all peers.
        per_peer: the most from one host.
        frame: the most bytes of one message, or of one item of a thin stream.
        memory: the most bytes of unfinished and unpublished events, of all peers together.
        unread: the most bytes that wait until a peer reads them.
        idle: seconds without an expected byte after which a connection ends.
        slow: seconds in which a peer does not read pending bytes, after which its connection ends.
        grace: the most seconds that connections have to end when the gateway stops.
    """

    connections: Positive[int] = 1000
    per_peer: Positive[int] = 100
    frame: Positive[Bytes] = 16 << 20
    memory: Positive[Bytes] = 256 << 20
    unread: Positive[Bytes] = 4 << 20
    idle: Positive[Seconds] = 300.0
    slow: Positive[Seconds] = 30.0
    grace: Seconds = 10.0


class ByteBudget:
    """A number of bytes, first come, first served.

    >>> room = ByteBudget(10)
    >>> room.take_now(6), room.take_now(6), room.free
    (True, False, 4)
    """

    def __init__(self, size: int) -> None:
        self.size = self.free = size
        self._given = asyncio.Condition()

    def take_now(self, count: int) -> bool:
        """Take some bytes, if they are free."""
        if count > self.free:
            return False
        self.free -= count
        return True

    async def take(self, count: int, seconds: float) -> None:
        """Take some bytes as soon as they are free. Raises PBIO_LIMIT after a timeout."""
        try:
            async with asyncio.timeout(seconds or None), self._given:
                await self._given.wait_for(lambda: self.take_now(count))
        except TimeoutError:
            raise PbioError(
                "PBIO_LIMIT",
                f"no room for {count} bytes more: all connections together hold {self.size - self.free}",
                hint="[limits] memory in the gateway's configuration is the limit",
            ) from None

    async def give(self, count: int) -> None:
        """Release some bytes."""
        self.free += count
        async with self._given:
            self._given.notify_all()
