"""A connection can be closed at any moment, also while it ends by itself."""

import asyncio
import socket

import pytest

from pbio_spark.connectors.gateways.grid import GridConsumer
from tests.connectors.gateways.grid.samples import TYPES


@pytest.mark.parametrize("turns", range(10))
def test_closing_does_not_cancel_the_caller(turns):
    async def close_after_the_peer(server):
        async with await GridConsumer.connect(f"127.0.0.1:{server.getsockname()[1]}", TYPES):
            server.accept()[0].close()
            for _ in range(turns):
                await asyncio.sleep(0)

    async def is_cancelled(server):
        await asyncio.wait([task := asyncio.create_task(close_after_the_peer(server))])
        return task.cancelled() or task.result()

    with socket.create_server(("127.0.0.1", 0)) as server:
        assert not asyncio.run(is_cancelled(server))
