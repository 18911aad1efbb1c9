"""`LiveTcp`: how a process reaches the live channels of other machines."""

from __future__ import annotations

import ipaddress
import os
import socket
from dataclasses import dataclass
from typing import NamedTuple

from pbio_spark.base.errors import PbioError
from pbio_spark.base.keywords import suggesting_class
from pbio_spark.storage.errors import translated

_MAKE = "`pbio space key NAME` makes NAME.key_secret, and the public NAME.key"


class Keys(NamedTuple):
    """The CURVE keys of a process, and the public keys that it trusts."""

    public: bytes
    secret: bytes
    trusted: frozenset[bytes]


@suggesting_class
@dataclass(frozen=True, slots=True)
class LiveTcp:
    """Lets live channels cross machines. Connections are encrypted, and each side must trust the key of the other.

    Attributes:
        host: the name or address of this machine, as the others reach it; the process listens only there.
        key: the path of its secret key, from `LiveTcp.create_key`. It trusts all processes that have this key.
        trusted: a folder with the public keys, `*.key`, of others that it trusts.
        port: 0 takes a free one. Each process needs its own.
    """

    host: str
    key: str | os.PathLike[str]
    trusted: str | os.PathLike[str] | None = None
    port: int = 0

    @staticmethod
    def create_key(path: str | os.PathLike[str]) -> str:
        """Write new keys to `PATH.key` and `PATH.key_secret`, which only this user can read; returns the latter.

        Raises PBIO_BAD_OPTION if that exists, and the errors of the file system.
        """
        from zmq.auth import create_certificates

        folder, name = os.path.split(os.path.abspath(path))
        secret = f"{os.fspath(path)}.key_secret"
        if os.path.lexists(secret) or not os.path.isdir(folder):
            reason = "the key already exists" if os.path.lexists(secret) else "its folder does not exist"
            raise PbioError("PBIO_BAD_OPTION", reason, file=secret, hint="choose another path")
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
            raise PbioError("PBIO_BAD_OPTION", f"cannot read the keys: {error}", hint=_MAKE) from None
        if secret is None or len(secret) != 40 or len(public) != 40:
            raise PbioError("PBIO_BAD_OPTION", "the file has no secret key", file=os.fspath(self.key), hint=_MAKE)
        return Keys(public, secret, frozenset({public, *others}))

    def endpoint(self) -> str:
        """Where to listen, as ZeroMQ names it. Raises PBIO_BAD_OPTION."""
        hint = "give the name or address at which the other machines reach this one, and a port from 0 to 65535"
        try:
            found = socket.getaddrinfo(self.host, self.port, type=socket.SOCK_STREAM)
            address = ipaddress.ip_address(min(found, key=lambda one: one[0])[4][0])
        except (OSError, ValueError, TypeError, OverflowError) as error:
            raise PbioError("PBIO_BAD_OPTION", f"{self.host!r:.80} is not a host: {error}", hint=hint) from None
        if address.is_unspecified or type(self.port) is not int or not 0 <= self.port < 1 << 16:
            raise PbioError("PBIO_BAD_OPTION", f"no other machine can reach {self.host}:{self.port}", hint=hint)
        return f"tcp://{address if address.version == 4 else f'[{address}]'}:{self.port or '*'}"


def is_port_closed(address: str) -> bool:
    """Whether the machine of a peer answers at once that nothing listens at the peer's address."""
    host, _, port = address.removeprefix("tcp://").rpartition(":")
    try:
        socket.create_connection((host.strip("[]"), int(port)), timeout=0.5).close()
    except OSError as error:
        return isinstance(error, ConnectionRefusedError)
    return False
