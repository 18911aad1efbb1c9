"""Unconfirmed bytes are counted as each system offers, and not at all where none does."""

import errno
import fcntl
import socket
import sys
from contextlib import suppress
from types import SimpleNamespace

import pytest

from pbio_spark.connectors.gateways.arrival import unconfirmed


def refuse(*_):
    raise OSError(errno.EOPNOTSUPP, "Operation not supported on socket")


def test_bytes_that_the_peer_has_no_room_for_are_counted(monkeypatch):
    with socket.create_server(("127.0.0.1", 0)) as server, socket.create_connection(server.getsockname()) as client:
        client.setblocking(False)
        with suppress(BlockingIOError):
            while True:
                client.send(bytes(1 << 20))
        assert unconfirmed(client) > 0
        monkeypatch.setattr(sys, "platform", "linux")
        monkeypatch.setattr(fcntl, "ioctl", refuse)
        assert unconfirmed(client) == 0


@pytest.mark.parametrize(("getsockopt", "count"), [(lambda _, option: {0x1024: 7}[option], 7), (refuse, 0)])
def test_macos_is_asked_for_so_nwrite(monkeypatch, getsockopt, count):
    monkeypatch.setattr(sys, "platform", "darwin")
    assert unconfirmed(SimpleNamespace(getsockopt=getsockopt)) == count
