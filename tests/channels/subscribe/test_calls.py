"""No event counts as handled by a handler that has not run, and none is handled twice by threads."""

import sys
from concurrent.futures import ThreadPoolExecutor

import pytest

from pbio_spark import PbioError
from tests.channels.live.conftest import SAMPLE, numbers, runtime, sample  # noqa: F401


@pytest.fixture
def five(space):
    channel = space.create_channel("five", SAMPLE)
    channel.submit([sample(n) for n in range(5)])
    return channel


async def awaiting(event):
    return event


def generating(event):
    yield event


@pytest.mark.parametrize("handler", [awaiting, generating, lambda event: awaiting(event)])
def test_a_handler_whose_body_would_not_run_is_refused(five, handler):
    with pytest.raises(PbioError, match=r"PBIO_BAD_OPTION.*never run"):
        five.subscribe(handler, name="worker", start="earliest").run()
    assert numbers(five.subscribe(name="worker", start="earliest").events()) == [*range(5)]


def test_a_second_thread_cannot_run_a_durable_subscription(five):
    codes = []
    with ThreadPoolExecutor(1) as pool:
        mine = five.subscribe(lambda _: codes.append(pool.submit(mine.run).exception().code), start="earliest")
        assert (mine.run(), codes, pool.submit(mine.run).result()) == (5, ["PBIO_BAD_OPTION"] * 5, 0)


def test_a_thread_takes_over_from_an_iterator_at_rest(five):
    mine = five.subscribe(start="earliest")
    events = mine.events()
    with ThreadPoolExecutor(1) as pool:
        assert numbers([next(events), pool.submit(next, events).result()]) == [0, 1]
        assert pool.submit(numbers, mine.events()).result() == [2, 3, 4]
    with pytest.raises(PbioError, match="another thread"):
        next(events)


@pytest.mark.more
def test_threads_share_the_events_of_a_live_subscription(space):
    live, interval = space.create_channel("live", SAMPLE, live=True), sys.getswitchinterval()
    with live.subscribe(filter="{ return input.n % 2; }") as mine, ThreadPoolExecutor(4) as pool:
        for n in range(0, 6000, 3):
            live.submit([sample(n + i) for i in range(3)])
        sys.setswitchinterval(1e-5)
        try:
            shares = list(pool.map(numbers, [mine.events() for _ in range(4)]))
        finally:
            sys.setswitchinterval(interval)
    assert sorted(n for share in shares for n in share) == [*range(1, 6000, 2)]
