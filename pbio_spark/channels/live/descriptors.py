"""The open files of this process. libzmq aborts when it accepts a connection and none is left."""

from __future__ import annotations

import os
import resource
import socket
from collections.abc import Callable
from contextlib import suppress

PER_LINK = 8
"""Those of the connections to and from a peer, and of their sockets."""
_LEAST_RESERVE, _MOST_RESERVE = 32, 1024
_UNCHANGED = socket.SOCK_STREAM | getattr(socket, "SOCK_NONBLOCK", 0)
"""With this type, Python leaves the mode of a descriptor alone."""


def count_spare() -> int:
    """How many more may be opened; a reserve stays for the program, and for peers that are already connecting."""
    limit = resource.getrlimit(resource.RLIMIT_NOFILE)[0]
    limit = 1 << 30 if limit == resource.RLIM_INFINITY else limit
    try:
        return limit - min(max(limit // 4, _LEAST_RESERVE), _MOST_RESERVE) - len(os.listdir("/dev/fd"))
    except FileNotFoundError:
        return limit
    except OSError:
        return 0


def disown_sockets(is_ours: Callable[[str], bool]) -> None:
    """In a forked child, let go of the sockets with some address at either end, which would keep a dead parent alive
    for its peers. The numbers stay taken, since objects of the parent still name them."""
    with suppress(OSError), open(os.devnull, "rb") as nothing:
        for number in map(int, os.listdir("/dev/fd")):
            with suppress(OSError):
                end = socket.socket(socket.AF_UNIX, _UNCHANGED, 0, number)
                try:
                    if is_ours(_endpoint(end.getsockname())) or is_ours(_endpoint(end.getpeername())):
                        os.dup2(nothing.fileno(), number, inheritable=False)
                finally:
                    end.detach()


def _endpoint(address: object) -> str:
    if not isinstance(address, tuple):
        return f"ipc://{address}"
    return f"tcp://[{address[0]}]:{address[1]}" if ":" in str(address[0]) else f"tcp://{address[0]}:{address[1]}"
