"""`async for` leaves the loop free, and loses no event when it is cancelled."""

import asyncio
import random
import threading
from contextlib import suppress

import pytest

from pbio_spark import Format, Modulator, PbioError
from pbio_spark.channels.subscribe.plan import SubscriberPlanner
from tests.channels.live.conftest import SAMPLE, numbers, runtime, sample  # noqa: F401


@pytest.fixture(params=["durable", "live"])
def channel(request, space):
    return space.create_channel("samples", SAMPLE, live=request.param == "live")


def samples(*bounds):
    return [sample(n) for n in range(*bounds)]


async def collect(subscription, seen):
    async for event in subscription:
        seen.append(event.values["n"])


@pytest.mark.more
@pytest.mark.parametrize("modulator", [None, Modulator(filter="{ return input.n >= 0; }")])
def test_events_come_in_order_until_close(channel, modulator):
    async def main():
        with channel.subscribe(modulator=modulator) as subscription:
            reader = asyncio.create_task(collect(subscription, seen))
            await asyncio.sleep(0)
            for batch in (samples(1), samples(1, 2500)):
                await asyncio.to_thread(channel.submit, batch)
            while len(seen) < 2500:
                await asyncio.sleep(0.001)
        await reader

    seen = []
    asyncio.run(main())
    assert seen == [*range(2500)]


def test_the_loop_runs_while_a_format_is_planned(channel, monkeypatch):
    plan_of, is_planning, may_go_on = SubscriberPlanner.plan_of, threading.Event(), threading.Event()

    def slowly(*arguments):
        is_planning.set()
        assert may_go_on.wait(60)
        return plan_of(*arguments)

    async def main():
        first = asyncio.ensure_future(anext(aiter(subscription)))
        await asyncio.to_thread(is_planning.wait)
        may_go_on.set()
        return await first

    # A live channel's own flat type needs no plan.
    with channel.subscribe({Format.of({"sample": {"n": "int64"}}): None}) as subscription:
        channel.submit(samples(100))
        monkeypatch.setattr(SubscriberPlanner, "plan_of", slowly)
        assert asyncio.run(main()).values["n"] == 0


@pytest.mark.more
def test_cancelling_at_any_moment_loses_and_repeats_nothing(channel):
    chance, seen = random.Random(88), []

    async def main():
        for first in range(0, 120, 3):
            channel.submit(samples(first, first + 3))
            reader = asyncio.create_task(collect(subscription, seen))
            await asyncio.sleep(chance.choice([0, 0, 1e-4, 1e-3, 1e-2]))
            reader.cancel()
            with suppress(asyncio.CancelledError):
                await reader

    with channel.subscribe() as subscription:
        asyncio.run(main())
        assert seen + numbers(subscription.events()) == [*range(120)]


def test_tasks_share_the_events(channel):
    async def main():
        with channel.subscribe() as subscription:
            readers = asyncio.gather(collect(subscription, seen), collect(subscription, seen))
            for n in range(20):
                await asyncio.to_thread(channel.submit, sample(n))
            while 19 not in seen:
                await asyncio.sleep(0.001)
        await readers

    seen = []
    asyncio.run(main())
    assert seen == [*range(20)]


def test_loops_that_are_cancelled_at_once_still_get_events(channel):
    async def main():
        while len(seen) < 5:
            with suppress(TimeoutError):
                async with asyncio.timeout(0):
                    await collect(subscription, seen)

    seen = []
    with channel.subscribe() as subscription:
        channel.submit(samples(5))
        asyncio.run(asyncio.wait_for(main(), 60))
    assert seen == [*range(5)]


def test_an_iterator_goes_on_after_a_timeout(channel):
    async def main():
        events = aiter(subscription)
        with pytest.raises(TimeoutError):
            await asyncio.wait_for(anext(events), 0.01)
        channel.submit(sample(7))
        return await anext(events)

    with channel.subscribe() as subscription:
        assert asyncio.run(main()).values["n"] == 7


@pytest.mark.more
@pytest.mark.parametrize("count", [0, 2])
def test_only_delivered_events_are_acknowledged(space, count):
    async def main():
        events = aiter(subscription)
        waiting = asyncio.ensure_future(anext(events))
        await asyncio.sleep(0)
        waiting.cancel()
        channel.submit(samples(5))
        await asyncio.sleep(0.2)  # the thread has read ahead
        for _ in range(count):
            await anext(events)

    channel = space.create_channel("samples", SAMPLE)
    with channel.subscribe(name="worker") as subscription:
        asyncio.run(main())
        subscription.acknowledge()
    assert numbers(channel.subscribe(name="worker").events()) == [*range(count, 5)]


def test_an_error_comes_after_the_events_before_it(channel):
    seen = []
    with channel.subscribe(filter="{ return 9 / (input.n - 2); }") as subscription:
        channel.submit(samples(4))
        with pytest.raises(PbioError, match="zero"):
            asyncio.run(collect(subscription, seen))
    assert seen == [0, 1]


def test_a_gap_is_raised_in_its_place_and_reading_goes_on(space):
    live, seen = space.create_channel("live", SAMPLE, live=True), []
    with live.subscribe(capacity=1, max_wait=0.001) as subscription:
        for n in range(3):
            live.submit(sample(n))
        with pytest.raises(PbioError, match="lost 2 events"):
            asyncio.run(collect(subscription, seen))
        live.submit(sample(3))
        assert seen + numbers(subscription.events()) == [0, 3]
