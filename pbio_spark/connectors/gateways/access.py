"""Which peers may change something in a space."""

from __future__ import annotations

from dataclasses import dataclass
from ipaddress import ip_address, ip_network
from typing import Literal, TypeAlias

Right: TypeAlias = Literal["publish", "code", "parameters"]


@dataclass(frozen=True, slots=True)
class Access:
    """The section `[access]`: peers by the common name of their certificate, their address or network, or `*` for all.

    Attributes:
        publish: who may publish events. If that is not said, all may, and a server then keeps to loopback unless it
            wants certificates.
        code: who may give E-code: a `Filter`, or a format that carries transforms.
        parameters: who may change the parameters of derived channels.

    >>> access = Access(publish=("10.0.0.0/8", "probe 7"))
    >>> access.allows("publish", "10.1.2.3", ""), access.allows("publish", "::1", "probe 7")
    (True, True)
    >>> access.allows("publish", "::1", "10.0.0.0/8")
    False
    """

    publish: tuple[str, ...] | None = None
    code: tuple[str, ...] = ("*",)
    parameters: tuple[str, ...] = ("*",)

    def allows(self, right: Right, host: str, certified: str) -> bool:
        """Whether a peer has a right; `certified` is the name in its certificate, or empty."""
        entries = getattr(self, right)
        return entries is None or any(_names(entry, host, certified) for entry in entries)


UNSAID = Access()


def _names(entry: str, host: str, certified: str) -> bool:
    try:
        network = ip_network(entry, strict=False)
    except ValueError:
        return entry == "*" or bool(certified and entry == certified)
    return host != "?" and ip_address(host) in network
