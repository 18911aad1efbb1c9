"""`LiveTcp`: how a process reaches the live channels of other machines."""

from __future__ import annotations

import errno
import ipaddress
import os
import re
import selectors
import socket
import time
from collections.abc import Iterable
from contextlib import ExitStack, suppress
from dataclasses import dataclass
from typing import NamedTuple

from pbio_spark.base.errors import PathNotFoundError, PbioError
from pbio_spark.base.keywords import check_init_keywords
from pbio_spark.storage.errors import translated

_MAKE = "`pbio space key NAME` makes NAME.key_secret, and the public NAME.key"
_PROBE = 0.5
"""The seconds in which a machine must refuse a connection."""


class Keys(NamedTuple):
    """The CURVE keys of a process, and the public keys that it trusts."""

    public: bytes
    secret: bytes
    trusted: frozenset[bytes]


@check_init_keywords
@dataclass(frozen=True, slots=True)
class LiveTcp:
    """Lets live channels cross machines. Connections are encrypted, and each side must trust the key of the other.

    Attributes:
        host: the name or address of this machine, as the others reach it; the process listens only there.
        key: the path of its secret key, from `LiveTcp.create_key`. It trusts all processes that have this key.
        trusted: a folder with the public keys, `*.key`, of others that it trusts.
        port: 0 takes a free one. Each process needs its own.
        advertised: `HOST` or `HOST:PORT` that the others dial instead, such as the published port of a container. With
            it, `host` may be `0.0.0.0`. A name is resolved on this machine.
    """

    host: str
    key: str | os.PathLike[str]
    trusted: str | os.PathLike[str] | None = None
    port: int = 0
    advertised: str | None = None

    @staticmethod
    def create_key(path: str | os.PathLike[str]) -> str:
        """Write new keys to `PATH.key` and `PATH.key_secret`, which only this user can read; returns the latter.

        Raises PBIO_BAD_OPTION if that exists, and the errors of the file system.
        """
        from zmq.auth import create_certificates

        folder, name = os.path.split(os.path.abspath(path))
        secret = f"{os.fspath(path)}.key_secret"
        hint = "choose another path"
        if os.path.lexists(secret):
            raise PbioError("PBIO_BAD_OPTION", "the key already exists", file=secret, hint=hint)
        if not os.path.isdir(folder):
            raise PathNotFoundError("PBIO_BAD_OPTION", "its folder does not exist", file=secret, hint=hint)
        with translated(secret):
            os.close(os.open(secret, os.O_CREAT | os.O_EXCL, 0o600))
            create_certificates(folder, name)
        return secret

    def keys(self) -> Keys:
        """Read the keys. Raises PBIO_BAD_OPTION."""
        from zmq.auth import load_certificate, load_certificates

        try:
            public, secret = load_certificate(self.key)
            others = {} if self.trusted is None else load_certificates(self.trusted)
        except (OSError, ValueError, TypeError) as error:
            paths = [path for path in (self.key, self.trusted) if path is not None]
            is_missing = isinstance(error, OSError) and not all(map(os.path.exists, paths))
            kind = PathNotFoundError if is_missing else PbioError
            raise kind("PBIO_BAD_OPTION", f"cannot read the keys: {error}", hint=_MAKE) from None
        if secret is None or len(secret) != 40 or len(public) != 40:
            raise PbioError("PBIO_BAD_OPTION", "the file has no secret key", file=os.fspath(self.key), hint=_MAKE)
        return Keys(public, secret, frozenset({public, *others}))

    def endpoint(self) -> str:
        """Where to listen, as ZeroMQ names it. Raises PBIO_BAD_OPTION."""
        hint = "give the name or address at which the other machines reach this one, and a port from 0 to 65535"
        address = _resolve(self.host, hint)
        is_nowhere = address.is_unspecified and self.advertised is None
        if is_nowhere:
            hint += "; to listen at all addresses, as in a container, give that name or address as advertised="
        if type(self.port) is not int:
            raise PbioError("PBIO_BAD_OPTION", f"the port cannot be {self.port!r:.80}", hint="give it as an int")
        if is_nowhere or not 0 <= self.port < 1 << 16:
            raise PbioError("PBIO_BAD_OPTION", f"no other machine can reach {self.host}:{self.port}", hint=hint)
        return _to_endpoint(address, self.port)


def advertised_endpoint(tcp: LiveTcp) -> str | None:
    """What peers dial, if it is given; its port is `*` for the one that is listened at. Raises PBIO_BAD_OPTION."""
    if tcp.advertised is None:
        return None
    hint = "advertise HOST or HOST:PORT as the other machines reach this process, with an IPv6 address in brackets"
    is_text = isinstance(tcp.advertised, str)
    parts = re.fullmatch(r"(\[.+\]|[^:]+)(?::([1-9][0-9]{0,4}))?", tcp.advertised) if is_text else None
    if parts is None or parts[1] == "*":  # the resolver would take a star for the loopback address
        raise PbioError("PBIO_BAD_OPTION", f"{tcp.advertised!r:.80} cannot be advertised", hint=hint)
    if parts[1].isdigit():  # the resolver would take the number for an address
        raise PbioError("PBIO_BAD_OPTION", f"{tcp.advertised!r:.80} names a port but no host", hint=hint)
    address = _resolve(parts[1].strip("[]"), hint)
    port = int(parts[2] or 0)
    if address.is_unspecified or port >= 1 << 16:
        raise PbioError("PBIO_BAD_OPTION", f"no other machine can reach {tcp.advertised}", hint=hint)
    if port and not tcp.port:
        hint = "also give the port to which the advertised one is forwarded"
        raise PbioError("PBIO_BAD_OPTION", f"{tcp.advertised} cannot lead to a port that is chosen freely", hint=hint)
    return _to_endpoint(address, port)


def _resolve(host: str, hint: str) -> ipaddress.IPv4Address | ipaddress.IPv6Address:
    try:
        found = socket.getaddrinfo(host, 0, type=socket.SOCK_STREAM)
        return ipaddress.ip_address(min(found, key=lambda one: one[0])[4][0])
    except (OSError, ValueError, TypeError) as error:
        raise PbioError("PBIO_BAD_OPTION", f"{host!r:.80} is not a host: {error}", hint=hint) from None


def _to_endpoint(address: ipaddress.IPv4Address | ipaddress.IPv6Address, port: int) -> str:
    return f"tcp://{address if address.version == 4 else f'[{address}]'}:{port or '*'}"


def split_endpoint(endpoint: str) -> tuple[str, str]:
    """The host and the port."""
    host, _, port = endpoint.removeprefix("tcp://").rpartition(":")
    return host.strip("[]"), port


def explain_unreached(peer: str, own: str, *, is_connected: bool, was_up: bool) -> str:
    """What is wrong with the peer at an endpoint, and what may help, as the end of a sentence."""
    trouble = f"{'does not answer' if is_connected else 'cannot be reached'} at {peer}"
    if was_up:
        return f"{trouble}: it has ended or is suspended, or the network fails"
    for endpoint, whose in (peer, "that"), (own, "this"):
        host = split_endpoint(endpoint)[0]
        if host.startswith("127.") or host == "::1":
            return (
                f"{trouble}: {whose} process advertises the loopback address {host}, which no other machine reaches; "
                "give its LiveTcp or --tcp the address of its machine in the network, as `hostname -I` shows it"
            )
    return (
        f"{trouble}: if it runs and is not suspended, let firewalls pass connections to that address, and back to "
        f"{own}; behind a published port, give LiveTcp advertised=HOST:PORT"
    )


def find_closed_ports(endpoints: Iterable[str]) -> set[str]:
    """Those endpoints whose machines answer at once that nothing listens there. All are asked at the same time."""
    results = {}
    with ExitStack() as stack, selectors.DefaultSelector() as selector:
        for endpoint in endpoints:
            host, port = split_endpoint(endpoint)
            with suppress(OSError, OverflowError):
                probe = stack.enter_context(socket.socket(socket.AF_INET6 if ":" in host else socket.AF_INET))
                probe.setblocking(False)
                results[endpoint] = probe.connect_ex((host, int(port)))
                if results[endpoint] == errno.EINPROGRESS:
                    selector.register(probe, selectors.EVENT_WRITE, (endpoint, probe))
        deadline = time.monotonic() + _PROBE
        while selector.get_map() and (ready := selector.select(deadline - time.monotonic())):
            for key, _ in ready:
                endpoint, probe = key.data
                results[endpoint] = probe.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR)
                selector.unregister(probe)
    return {endpoint for endpoint, result in results.items() if result == errno.ECONNREFUSED}
