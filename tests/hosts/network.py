"""Hosts on a switch that has no route to anywhere else. Each is a network namespace with a name and a firewall."""

from __future__ import annotations

import subprocess
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from pathlib import Path


@dataclass(frozen=True)
class Host:
    name: str
    address: str

    def run(self, script: str) -> str:
        """Run shell commands on the host, and return their output."""
        return subprocess.check_output(["ip", "netns", "exec", self.name, "sh", "-ec", script], text=True, timeout=60)

    def to_command(self, folder: Path, *program: str) -> list[str]:
        """The command that runs a program on the host. As on Debian, the host's own name means 127.0.1.1 there."""
        names = folder / f"{self.name}.hosts"
        names.write_text(f"127.0.0.1 localhost\n127.0.1.1 {self.name}\n")
        script = f'hostname {self.name}; mount --bind "$0" /etc/hosts; exec "$@"'
        return ["ip", "netns", "exec", self.name, "unshare", "--uts", "sh", "-ec", script, str(names), *program]

    @contextmanager
    def firewall(self, *rules: str, hook: str = "filter hook input") -> Iterator[None]:
        """Apply rules of nftables to the packets that arrive during a block."""
        chain = "; ".join([f"type {hook} priority 0", "iif lo accept", *rules])
        self.run(f"nft 'table ip faults {{ chain arriving {{ {chain}; }}; }}'")
        try:
            yield
        finally:
            self.run("nft delete table ip faults")


ALPHA = Host("alpha", "10.88.0.1")
BETA = Host("beta", "10.88.0.2")
GAMMA = Host("gamma", "10.88.0.3")
HOSTS = (ALPHA, BETA, GAMMA)
SWITCH = Host("switch", "10.88.0.9")
"""It joins the others, and runs the object store."""


@contextmanager
def connect_hosts() -> Iterator[None]:
    """Make the hosts for the time of a block."""
    with ExitStack() as stack:
        for host in (SWITCH, *HOSTS):
            subprocess.check_call(["ip", "netns", "add", host.name])
            stack.callback(subprocess.check_call, ["ip", "netns", "delete", host.name])
            host.run("ip link set lo up")
        SWITCH.run("ip link add eth0 type bridge")
        for host in HOSTS:
            SWITCH.run(f"ip link add to-{host.name} up master eth0 type veth peer name eth0 netns {host.name}")
        for host in (SWITCH, *HOSTS):
            host.run(f"ip address add {host.address}/24 dev eth0; ip link set eth0 up")
        yield


@contextmanager
def lose_packets(victim: Host, others: list[Host], *, percent: int = 100, is_mutual: bool = True) -> Iterator[None]:
    """Silently lose packets from some hosts to a victim and, if it is mutual, back."""
    drop = f"numgen random mod 100 < {percent} drop" if percent < 100 else "drop"
    with ExitStack() as stack:
        stack.enter_context(victim.firewall(*(f"ip saddr {other.address} {drop}" for other in others)))
        for other in others if is_mutual else ():
            stack.enter_context(other.firewall(f"ip saddr {victim.address} {drop}"))
        yield
