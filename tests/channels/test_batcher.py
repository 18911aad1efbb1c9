"""The batcher: when a batch is committed, who waits, and what a failure does."""

from __future__ import annotations

import asyncio
import threading
from concurrent.futures import ThreadPoolExecutor
from queue import SimpleQueue

import pytest

from pbio_spark.base.errors import PbioError
from pbio_spark.channels import Batcher

NEVER = 1e300


@pytest.mark.parametrize("limits", [{"count": 4}, {"size": 20}, {"capacity": 20}])
def test_a_batch_that_is_large_enough_does_not_linger(limits: dict[str, int]) -> None:
    batches: SimpleQueue[list[str]] = SimpleQueue()
    batcher = Batcher(batches.put, linger=NEVER, **limits)
    for item in "ab":
        batcher.put(item, size=10, count=2)
    assert batches.get() == ["a", "b"]
    batcher.put("c", size=10, count=2)
    batcher.close()
    assert batches.get() == ["c"]
    with pytest.raises(PbioError, match="PBIO_DISCONNECTED"):
        batcher.put("d")


def test_a_lone_item_is_committed_after_lingering() -> None:
    batches: SimpleQueue[list[str]] = SimpleQueue()
    batcher = Batcher(batches.put, linger=0.001)
    batcher.flush().result()
    batcher.put("a")
    assert batches.get() == ["a"]
    batcher.close()


def test_each_producer_keeps_its_order_and_overfills_a_batch_by_one_item_at_most() -> None:
    batches: list[list[tuple[int, int]]] = []
    batcher = Batcher(batches.append, linger=0, capacity=10)
    with ThreadPoolExecutor(4) as pool:
        list(pool.map(lambda producer: [batcher.put((producer, n), 1) for n in range(200)], range(4)))
    batcher.close()
    assert max(map(len, batches)) < 10 + 4
    for producer in range(4):
        assert [n for batch in batches for own, n in batch if own == producer] == [*range(200)]


def test_a_failed_commit_is_reported_and_nothing_after_it_is_committed() -> None:
    tried: SimpleQueue[list[str]] = SimpleQueue()
    fail = threading.Event()

    def commit(items: list[str]) -> None:
        tried.put(items)
        fail.wait()
        raise PbioError("PBIO_FILE_SYSTEM", "the disk is full")

    batcher = Batcher(commit, linger=0, capacity=1)
    batcher.put("a", 1)
    assert tried.get() == ["a"]
    room = batcher.add("b", 1)
    assert room is not None
    assert not room.done()
    fail.set()
    room.result()
    for call in (batcher.flush().result, batcher.check, lambda: batcher.put("c")):
        with pytest.raises(PbioError, match="the disk is full"):
            call()
    batcher.close()
    assert tried.empty()


def test_a_coroutine_that_stops_waiting_cancels_no_commit() -> None:
    go = threading.Event()
    batcher: Batcher[str] = Batcher(lambda _: go.wait(), linger=NEVER)

    async def give_up() -> None:
        batcher.add("a")
        asyncio.wrap_future(batcher.flush()).cancel()
        await asyncio.sleep(0)
        go.set()
        await asyncio.wrap_future(batcher.flush())

    asyncio.run(give_up())
    batcher.close()
