"""The open files of this process. libzmq aborts when it accepts a connection and none is left."""

from __future__ import annotations

import os
import resource
import socket
import struct
import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress

PER_LINK = 8
"""Those of the connections to and from a peer, and of their sockets. Events over TCP take two of the reserve."""
MORE_FILES = "raise the limit of open files (ulimit -n): each peer takes up to 10"
_LEAST_RESERVE, _MOST_RESERVE = 32, 1024
_UNCHANGED = socket.SOCK_STREAM | getattr(socket, "SOCK_NONBLOCK", 0)
"""With this type, Python leaves the mode of a descriptor alone."""
_TCP_INFO = struct.Struct("2xB53xI")
"""`tcpi_retransmits` and `tcpi_last_ack_recv` of Linux."""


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


def disown_sockets(is_own: Callable[[str], bool], is_dialled: Callable[[str], bool]) -> None:
    """In a forked child, let go of the sockets with some address at either end, which would keep a dead parent alive
    for its peers. The numbers stay taken, since objects of the parent still name them."""
    with suppress(OSError), open(os.devnull, "rb") as nothing:
        for number in map(int, os.listdir("/dev/fd")):
            with suppress(OSError), _borrow(number) as end:
                if is_own(_endpoint(end.getsockname())) or is_dialled(_endpoint(end.getpeername())):
                    os.dup2(nothing.fileno(), number, inheritable=False)


def seconds_unacknowledged(number: int) -> float:
    """For how long a TCP connection that repeats its data has had no acknowledgement; 0 except on Linux."""
    if sys.platform == "linux":
        with suppress(OSError, struct.error), _borrow(number) as end:
            repeats, milliseconds = _TCP_INFO.unpack(
                end.getsockopt(socket.IPPROTO_TCP, socket.TCP_INFO, _TCP_INFO.size)
            )
            return float(milliseconds / 1000 if repeats > 1 else 0)
    return 0


@contextmanager
def _borrow(number: int) -> Iterator[socket.socket]:
    end = socket.socket(socket.AF_UNIX, _UNCHANGED, 0, number)
    try:
        yield end
    finally:
        end.detach()


def _endpoint(address: object) -> str:
    if not isinstance(address, tuple):
        return f"ipc://{address}"
    return f"tcp://[{address[0]}]:{address[1]}" if ":" in str(address[0]) else f"tcp://{address[0]}:{address[1]}"
