"""Connections of programs: outgoing ones, and listening."""

from __future__ import annotations

import asyncio
import logging
import ssl
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager, suppress

from pbio_spark.base.errors import PbioError
from pbio_spark.connectors.gateways.access import Access
from pbio_spark.connectors.gateways.grid.peers.answers import Role
from pbio_spark.connectors.gateways.grid.peers.session import Session
from pbio_spark.connectors.gateways.limits import GatewayLimits
from pbio_spark.connectors.gateways.peer import Peer
from pbio_spark.connectors.gateways.server import Listener, Server, wants_certificates
from pbio_spark.connectors.gateways.text import address_to_text, is_loopback, system_reason, to_address

log = logging.getLogger("pbio_spark.gateways")

CONNECT_TIME = 30.0
"""Seconds after which connecting has failed."""


async def connect(address: str, limits: GatewayLimits, tls: ssl.SSLContext | None) -> Peer:
    """Connect to `HOST:PORT`. Raises PBIO_NOT_LISTENING, PBIO_BAD_OPTION for what is not an address."""
    host, port = to_address(address)
    try:
        async with asyncio.timeout(CONNECT_TIME):
            reader, writer = await asyncio.open_connection(host, port, ssl=tls)
    except (OSError, TimeoutError) as error:
        reason = f"cannot connect to {address_to_text(host, port)}: {system_reason(error)}"
        raise PbioError("PBIO_NOT_LISTENING", reason, hint="is a peer listening there?") from None
    return Peer(reader, writer, limits)


class Connection:
    """A connection that this program made, with the session on it."""

    def __init__(self, peer: Peer, session: Session) -> None:
        self.session = session
        self._peer = peer
        self._running = asyncio.create_task(self._run())

    async def _run(self) -> None:
        try:
            await self.session.run()
        finally:
            await self._peer.close()

    async def close(self) -> None:
        """End the connection; subscriptions on it end with it."""
        self._running.cancel()
        with suppress(asyncio.CancelledError, Exception):
            await self._running
        with suppress(asyncio.CancelledError):  # of the task's own wait for the end, whose future is shared
            await self._peer.close()  # a task that is cancelled before it starts runs no `finally`


async def serve_session(peer: Peer, session: Session, dismiss: Callable[[], Awaitable[None]] | None = None) -> None:
    """Run a session until it ends or the server stops; in that case `dismiss` is awaited while it still runs."""
    running = asyncio.create_task(session.run())
    stopping = asyncio.create_task(peer.stopping.wait())
    try:
        await asyncio.wait([running, stopping], return_when=asyncio.FIRST_COMPLETED)
        if running.done():
            running.result()
        elif dismiss is not None:
            await dismiss()
    finally:
        stopping.cancel()
        if running.cancel():
            await asyncio.wait([running])


class _Half:
    """Serves sessions of a role; a half of a `Server`."""

    name = "grid"

    def __init__(self, role: Role) -> None:
        self._role = role

    async def start(self, address: str) -> None:
        """Nothing is to be done."""

    async def serve(self, peer: Peer) -> None:
        await serve_session(peer, Session(peer, self._role))

    async def stop(self) -> None:
        """Nothing is to be done."""


@asynccontextmanager
async def listening(
    address: str, role: Role, limits: GatewayLimits | None, tls: ssl.SSLContext | None
) -> AsyncIterator[str]:
    """Listen on `HOST:PORT` and return the address; port 0 takes any free port. Raises PBIO_NOT_LISTENING."""
    async with Server([Listener(_Half(role), *to_address(address))], limits, tls, Access(publish=())) as server:
        host, port = server.addresses["grid"]
        place = address_to_text(host, port)
        if not wants_certificates(tls) and not is_loopback(host):
            log.warning("grid: anyone who reaches %s may connect; tls= can require certificates", place)
        yield place
