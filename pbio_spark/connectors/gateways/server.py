"""`Server`: listens, lets peers in within the limits, hands each connection to its half, and stops in order."""

from __future__ import annotations

import asyncio
import logging
import signal
import ssl
from collections import Counter
from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass
from functools import partial
from itertools import count
from typing import Protocol, Self, cast

from ecode.support.remedies import Remedy
from pbio_spark.base.errors import PbioError
from pbio_spark.connectors.gateways.access import UNSAID, Access
from pbio_spark.connectors.gateways.limits import ByteBudget, GatewayLimits
from pbio_spark.connectors.gateways.monitoring import CONNECTIONS, REFUSALS, Refusals
from pbio_spark.connectors.gateways.peer import Peer
from pbio_spark.connectors.gateways.text import address_to_text, is_loopback, not_listening, one_line

log = logging.getLogger("pbio_spark.gateways")


def stop_signals() -> list[signal.Signals]:
    """The signals that end a gateway in order; not SIGHUP if `nohup` has said to ignore it."""
    hangup = [] if signal.getsignal(signal.SIGHUP) is signal.SIG_IGN else [signal.SIGHUP]
    return [signal.SIGINT, signal.SIGTERM, *hangup]


class ProtocolHandler(Protocol):
    """The protocol that a gateway speaks on one of its ports.

    Attributes:
        name: in the log.
    """

    name: str

    async def start(self, address: str) -> None:
        """Start, when the port is bound and before the first connection.

        Args:
            address: the host and the port that are bound.
        """

    async def serve(self, peer: Peer) -> None:
        """Deal with a connection, which ends when this returns or raises.

        A PbioError becomes a warning in the log, an OSError a note, since peers come and go. Neither reaches others.
        """

    async def stop(self) -> None:
        """End in order: no more connections come. What was acknowledged is durable when this returns."""


@dataclass(frozen=True, slots=True)
class Listener:
    """A half, and where it listens; port 0 takes any that is free."""

    half: ProtocolHandler
    host: str
    port: int


def wants_certificates(tls: ssl.SSLContext | None) -> bool:
    """Whether only peers with a certificate can connect."""
    return tls is not None and tls.verify_mode is ssl.CERT_REQUIRED


def _check_loopback(listener: Listener) -> None:
    half, host, port = listener.half, listener.host, listener.port
    try:
        if is_loopback(host):
            return
    except OSError as error:
        raise not_listening(host, port, half.name, error) from None
    raise PbioError(
        "PBIO_OPEN_GATEWAY",
        f"{half.name} would listen beyond loopback, and nothing says who may publish",
        file=address_to_text(host, port),
        hint=Remedy(
            'in {}, name the peers, as in `access.publish = ["10.1.0.0/16"]`, or require certificates with '
            '[tls] clients; `access.publish = ["*"]` lets anyone publish',
            Remedy("the configuration whose `access` the Server gets", shell="the file for --config"),
        ),
    )


class Server:
    """Serves some halves, until it is stopped. A context manager, for programs that do other things meanwhile.

    Attributes:
        addresses: the host and the port of each half that is listening, by its name.
    """

    def __init__(
        self,
        listeners: Sequence[Listener],
        limits: GatewayLimits | None = None,
        tls: ssl.SSLContext | None = None,
        access: Access = UNSAID,
    ) -> None:
        """Raises PBIO_OPEN_GATEWAY for a listener beyond loopback, unless `access` or `tls` says who may publish."""
        if access.publish is None and not wants_certificates(tls):
            for one in listeners:
                _check_loopback(one)
        self.addresses: dict[str, tuple[str, int]] = {}
        self._listeners = listeners
        self._limits = limits or GatewayLimits()
        self._tls = tls
        self._stopping = asyncio.Event()
        self._servers: list[asyncio.Server] = []
        self._started: list[ProtocolHandler] = []
        self._open: Counter[str] = Counter()
        self._tasks: set[asyncio.Task[None]] = set()
        self._numbers = count(1)
        self._access, self._room = access, ByteBudget(self._limits.memory)
        self._refusals = {one.half.name: Refusals(one.half.name) for one in listeners}

    async def start(self) -> None:
        """Listen. Raises PBIO_NOT_LISTENING if a port cannot be had; then nothing listens."""
        try:
            for one in self._listeners:
                await self._listen(one)
        except BaseException:
            await self.stop()
            raise

    async def stop(self) -> None:
        """Take no more connections, let the halves end, and close what is left after `limits.grace` seconds."""
        self._stopping.set()
        for server in self._servers:
            server.close()
        if self._tasks:
            await asyncio.wait(self._tasks, timeout=self._limits.grace)
        for task in self._tasks:
            task.cancel()
        if self._tasks:
            await asyncio.wait(self._tasks, timeout=self._limits.grace)
        for half in self._started:
            await half.stop()
        self._started.clear()
        for server in self._servers:
            with suppress(OSError):
                await server.wait_closed()
        self._servers.clear()

    async def run(self, seconds: float | None = None, started: Callable[[], None] = lambda: None) -> None:
        """Serve until SIGINT, SIGTERM or SIGHUP, or for some seconds; `started` is called once all halves listen.

        Raises PBIO_NOT_LISTENING.
        """
        loop = asyncio.get_running_loop()
        for number in stop_signals():
            loop.add_signal_handler(number, self._stopping.set)
        async with self:
            started()
            with suppress(TimeoutError):
                async with asyncio.timeout(seconds):
                    await self._stopping.wait()
            log.info("stopping")
        log.info("stopped")

    async def __aenter__(self) -> Self:
        await self.start()
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.stop()

    async def _listen(self, listener: Listener) -> None:
        half, host, port = listener.half, listener.host, listener.port
        try:
            server = await asyncio.start_server(partial(self._connected, half), host, port, start_serving=False)
        except OSError as error:
            raise not_listening(host, port, half.name, error) from None
        self._servers.append(server)
        bound = server.sockets[0].getsockname()[:2]
        self.addresses[half.name] = bound[0], bound[1]
        self._started.append(half)
        place = address_to_text(*bound)
        await half.start(place)
        await server.start_serving()
        log.info("%s: listening on %s", half.name, place)

    async def _connected(
        self, half: ProtocolHandler, reader: asyncio.StreamReader, writer: asyncio.StreamWriter
    ) -> None:
        if self._tls is not None:  # the handshake counts as a connection, and its bytes are not for the reader
            cast(asyncio.Transport, writer.transport).pause_reading()
        peer = Peer(reader, writer, self._limits, next(self._numbers), self._stopping, self._room, self._access)
        if (refusal := self._refusal(peer)) is not None:
            self._refusals[half.name].add(str(peer), refusal)
            peer.abort()
            return
        task = asyncio.current_task()
        assert task is not None
        self._tasks.add(task)
        self._open[peer.host] += 1
        try:
            with CONNECTIONS.labels(half.name).track_inprogress():
                await self._serve(half, peer)
        finally:
            self._tasks.discard(task)
            self._open[peer.host] -= 1
            if not self._open[peer.host]:
                del self._open[peer.host]

    def _refusal(self, peer: Peer) -> PbioError | None:
        if self._stopping.is_set():
            return PbioError("PBIO_DISCONNECTED", "the gateway stops")
        if self._open.total() >= self._limits.connections:
            return PbioError("PBIO_LIMIT", f"{self._limits.connections} connections are open")
        if self._open[peer.host] >= self._limits.per_peer:
            return PbioError("PBIO_LIMIT", f"{self._limits.per_peer} connections from its host are open")
        return None

    async def _is_encrypted(self, half: ProtocolHandler, peer: Peer) -> bool:
        """Whether a connection is encrypted as the server requires; if not, it is ended."""
        try:
            if self._tls is not None:
                await peer.encrypt(self._tls)
        except PbioError as error:
            self._refusals[half.name].add(str(peer), error)
            peer.abort()
            return False
        return True

    async def _serve(self, half: ProtocolHandler, peer: Peer) -> None:
        log.debug("%s: %s connected", half.name, peer)
        try:
            if not await self._is_encrypted(half, peer):
                return
            await half.serve(peer)
        except asyncio.CancelledError:
            peer.abort()
            log.info("%s: %s: ended, because the gateway stops", half.name, peer)
            return
        except PbioError as error:
            REFUSALS.labels(half.name, error.code).inc()
            log.warning("%s: %s: %s", half.name, peer, one_line(error), extra={"code": error.code})
        except OSError as error:
            log.info("%s: %s: the connection broke: %s", half.name, peer, error)
        except Exception:
            log.exception("%s: %s: the gateway has a defect; the connection ends", half.name, peer)
        await peer.close()
        log.debug("%s: %s closed", half.name, peer)
