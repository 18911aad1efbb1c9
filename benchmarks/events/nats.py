"""Core NATS with its Python client, as a peer of live channels. The server is started here, on this machine only."""

from __future__ import annotations

import asyncio
import json
import shutil
import subprocess
import sys
import time
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from importlib import import_module
from importlib.util import find_spec
from multiprocessing.connection import Connection
from pathlib import Path
from typing import Any

_LIMITS = "max_payload: 8MB\nmax_pending: 1GB\n"
"""A batch of 10,000 rows must fit, and the server must not drop a subscriber that falls behind."""


@contextmanager
def serve(folder: str) -> Iterator[str | None]:
    """Give the URL of a new server; None, with a remark, if the server or the client is not installed."""
    program = shutil.which("nats-server") or shutil.which("nats-server", path="/usr/sbin")
    if program is None or find_spec("nats") is None:
        print("NATS is left out: install the package nats-server, and `pip install nats-py`", file=sys.stderr)
        yield None
        return
    (settings := Path(folder, "nats.conf")).write_text(_LIMITS)
    command = [program, "-c", str(settings), "-a", "127.0.0.1", "-p", "-1", "--ports_file_dir", folder]
    with subprocess.Popen(command, stderr=subprocess.DEVNULL) as server:
        try:
            while not (ports := "".join(path.read_text() for path in Path(folder).glob("*.ports"))):
                if server.poll() is not None:
                    raise RuntimeError(f"nats-server has ended with the status {server.returncode}")
                time.sleep(0.05)
            yield json.loads(ports)["nats"][0]
        finally:
            server.kill()


@contextmanager
def publisher(url: str, subject: str) -> Iterator[Callable[[Iterable[bytes]], None]]:
    """Give a function that publishes messages, and returns when the server has them. The client buffers until then."""
    with asyncio.Runner() as runner:
        client = runner.run(import_module("nats").connect(url))

        async def publish(messages: Iterable[bytes]) -> None:
            for message in messages:
                await client.publish(subject, message)
            await client.flush()

        yield lambda messages: runner.run(publish(messages))
        runner.run(client.close())


def listen(url: str, subject: str, handle: Callable[[bytes], object], pipe: Connection) -> None:
    """Report that a subscription stands, and handle its messages for ever."""

    async def take(message: Any) -> None:
        handle(message.data)

    async def run() -> None:
        client = await import_module("nats").connect(url)
        await client.subscribe(subject, cb=take, pending_msgs_limit=1 << 30, pending_bytes_limit=1 << 30)
        await client.flush()
        pipe.send(None)
        await asyncio.Event().wait()

    asyncio.run(run())
