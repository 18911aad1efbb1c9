"""ZeroMQ sockets: a process receives everything through one `Receiver`, and sends to each peer through a `Link`.

ZeroMQ's heartbeats stay off: libzmq aborts when one waits behind a full queue and its connection ends. A local peer
that dies closes its sockets, and for TCP the system keeps watch.
"""

from __future__ import annotations

import math
import threading
import time
from contextlib import suppress
from typing import Any

import zmq
import zmq.backend
from zmq.auth.thread import ThreadAuthenticator
from zmq.utils.monitor import recv_monitor_message

from pbio_spark.base.errors import PbioError
from pbio_spark.channels.live.directory import CODE, Entry
from pbio_spark.channels.live.messages import LARGEST_MESSAGE, PACED, Message, encode
from pbio_spark.channels.live.tcp import Keys

SILENCE = 10.0
"""After how many seconds without a sign of life a connection counts as broken."""

_QUEUED = 128
"""How many messages ZeroMQ holds for a connection at its end, and at its start if no grants limit the bytes."""
_QUEUED_GRANTED = 1 << 18
_NOW, _IN, _MORE = int(zmq.NOBLOCK), int(zmq.POLLIN), zmq.RCVMORE
_send: Any = zmq.backend.Socket.send
"""Without the checks of `zmq.Socket.send`, which double its time."""
_REFUSED = zmq.EVENT_HANDSHAKE_FAILED_AUTH | zmq.EVENT_HANDSHAKE_FAILED_PROTOCOL
_WATCHED = zmq.EVENT_HANDSHAKE_SUCCEEDED | zmq.EVENT_DISCONNECTED | zmq.EVENT_CLOSED | _REFUSED


class Receiver:
    """One thread at a time may call `receive`. Raises PBIO_LIVE.

    Attributes:
        tcp: its address for other machines.
    """

    def __init__(self, path: str, endpoint: str | None, keys: Keys | None) -> None:
        self.context: zmq.Context[zmq.Socket[bytes]] = zmq.Context()
        self.context.set(zmq.MAX_SOCKETS, self.context.get(zmq.SOCKET_LIMIT))
        self.tcp: str | None = None
        self._keys, self._guard, self._patience = keys, None, -1.0
        self._socket = made = self.context.socket(zmq.ROUTER)
        made.linger, made.rcvhwm, made.maxmsgsize, made.router_handover = 0, _QUEUED, LARGEST_MESSAGE, 1
        self._recv, self._get = made.recv, made.get  # the attributes of a socket are slow to find
        made.bind("inproc://bell")
        self._bell, self._ringing = self.context.socket(zmq.DEALER), threading.Lock()
        self._bell.linger, self._bell.sndhwm, self._bell.routing_id = 0, 1, b"b"
        self._bell.connect("inproc://bell")
        try:
            made.bind(f"ipc://{path}")
            if keys is not None and endpoint is not None:
                self._guard = ThreadAuthenticator(self.context)
                self._guard.start()
                self._guard.configure_curve_callback(credentials_provider=self)
                made.curve_server, made.curve_publickey, made.curve_secretkey = True, keys.public, keys.secret
                made.ipv6 = "[" in endpoint
                made.bind(endpoint)
                self.tcp = made.get_string(zmq.LAST_ENDPOINT)
        except zmq.ZMQError as error:
            self.close()
            hint = "give an address of this machine, and a port that no other process has; 0 takes a free one"
            raise PbioError(CODE, f"cannot listen: {error}", hint=hint if endpoint else None) from None

    def callback(self, domain: str, key: bytes) -> bool:
        """Whether a peer with a public key may connect; ZeroMQ's authenticator asks."""
        return self._keys is not None and key in self._keys.trusted

    def receive(self, seconds: float) -> tuple[str, bytes | None] | None:
        """The ID of a process and its message, which is None if it has several frames; None if nothing comes in time.

        The ID is empty if the bell has rung.
        """
        if seconds != self._patience:
            self._patience = -1.0  # in case Ctrl-C comes in between
            self._socket.set(zmq.RCVTIMEO, math.ceil(seconds * 1000))
            self._patience = seconds
        try:
            sender = self._recv()[:-1].decode("latin-1")
            data = self._recv()  # a copy, since freeing a `zmq.Frame` swallows a Ctrl-C
            if not self._get(_MORE):
                return sender, data
            self._drop_rest()
            return sender, None
        except zmq.Again:
            return None
        except BaseException:  # after Ctrl-C, the rest of a message must not be taken for the start of one
            self._drop_rest()
            raise

    def _drop_rest(self) -> None:
        while self._get(_MORE):
            self._recv()

    def ring(self) -> None:
        """Make `receive` return."""
        with self._ringing, suppress(zmq.ZMQError):
            self._bell.send(b"", _NOW)

    def close(self) -> None:
        """After the links; waits a moment for their last messages."""
        with self._ringing:
            self._bell.close()
        self._socket.close()
        if self._guard is not None:
            self._guard.stop()
        self.context.destroy()  # also the socket of a link that Ctrl-C has left half made


class Link:
    """The way to one peer. All channels share one connection; answers have another, so that they pass a full one.

    Attributes:
        id: of the peer.
        is_down: whether the connection has broken, and is not yet made again.
        is_gone: whether nothing listens there any more.
        is_refused: whether the peer does not trust this process.
        is_silent: whether it has not answered the last time, so that nobody waits for it.
        is_local: whether the peer is on this machine.
        is_paced: whether the peer knows grants.
        has_spoken: whether a message of the peer has come.
        sending: the lock for `send`.
    """

    def __init__(
        self, listener: Receiver, own: str, peer: str, address: str, entry: Entry, keys: tuple[Keys, bytes] | None
    ) -> None:
        """`keys` are those of this process and the public one of the peer, for TCP. Raises ZMQError."""
        self.id, self.address, self.is_local, self.is_paced = peer, address, keys is None, entry.protocol >= PACED
        self.is_down = self.is_gone = self.is_refused = self.is_silent = self.has_spoken = False
        self._context, self._own, self._keys = listener.context, own, keys
        self._asking, self.sending = threading.Lock(), threading.Lock()
        self._events: zmq.Socket[bytes] | None = None
        self._control = control = self._socket("c", _QUEUED_GRANTED)
        control.tcp_keepalive, control.tcp_maxrt = 1, int(SILENCE * 1000)
        control.tcp_keepalive_idle = control.tcp_keepalive_intvl = max(int(SILENCE / 5), 1)
        control.tcp_keepalive_cnt = 4
        try:
            self._monitor = self._control.get_monitor_socket(_WATCHED, f"inproc://monitor {id(self)} {time.time_ns()}")
            self._control.connect(address)
        except zmq.ZMQError:
            self._control.close()
            raise

    def _socket(self, kind: str, most: int) -> zmq.Socket[bytes]:
        made = self._context.socket(zmq.DEALER)
        made.linger, made.sndhwm, made.rcvhwm, made.maxmsgsize = 0, most, 1, 1 << 10
        made.routing_id, made.connect_timeout = (self._own + kind).encode(), int(SILENCE * 500)
        if self._keys is not None:
            own, made.curve_serverkey = self._keys
            made.curve_publickey, made.curve_secretkey, made.ipv6 = own.public, own.secret, "[" in self.address
        return made

    def tell(self, message: Message) -> None:
        """Send a message other than events; never waits."""
        with self._asking, suppress(zmq.ZMQError):
            self._control.send(encode(message), _NOW)

    def send(self, data: bytes) -> bool:
        """Send events, or what must follow them, with the lock `sending`; False if there is no room now."""
        try:
            return not self.is_down and _send(self._events or self._connect(), data, _NOW) is None
        except zmq.ZMQError:
            return False

    def _connect(self) -> zmq.Socket[bytes]:
        if self._control.closed:
            raise zmq.ZMQError(zmq.ENOTSOCK)
        socket = self._socket("e", _QUEUED_GRANTED if self.is_paced else _QUEUED)
        socket.connect(self.address)
        self._events = socket
        return socket

    @property
    def has_events(self) -> bool:
        """Whether events have been sent."""
        return self._events is not None

    def look(self) -> bool:
        """Note what has happened to the connection; returns whether it has been made again."""
        was_down = self.is_down
        with self._asking:
            while not self._monitor.closed and int(self._monitor.get(zmq.EVENTS)) & _IN:
                event = recv_monitor_message(self._monitor)["event"]
                self.is_down = event != zmq.EVENT_HANDSHAKE_SUCCEEDED
                self.is_gone = self.is_down and (self.is_gone or event == zmq.EVENT_CLOSED)
                self.is_refused = self.is_refused or bool(event & _REFUSED)
                was_down = was_down or self.is_down
        return was_down and not self.is_down

    def close(self, linger: float = 0) -> None:
        """Messages that wait have `linger` seconds to leave."""
        self.is_down = True
        with self.sending, self._asking:
            if not self._control.closed:
                self._control.disable_monitor()
            for socket in filter(None, (self._monitor, self._control, self._events)):
                socket.close(int(linger * 1000))
