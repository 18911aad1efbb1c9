"""Tasks that share an `async for` do not acknowledge each other's events."""

import asyncio
from contextlib import suppress

import pytest

from pbio_spark import Modulator
from pbio_spark.channels.presence import subscribers
from tests.channels.spaces import COUNT


async def directly(function):
    function()


async def in_executor(function):
    await asyncio.get_running_loop().run_in_executor(None, function)


any_call = pytest.mark.parametrize("call", [directly, asyncio.to_thread, in_executor])


@pytest.fixture
def orders(space):
    channel = space.create_channel("orders", COUNT)
    channel.submit([{"n": n} for n in range(4)])
    return channel


@pytest.fixture
def billing(orders):
    with orders.subscribe(start="earliest", name="billing") as subscription:
        yield subscription


def unread(orders):
    return [event.values["n"] for event in orders.subscribe(name="billing").events()]


async def work_until(subscription, last, call=directly):
    async for event in subscription:
        await call(subscription.acknowledge)
        if event.values["n"] == last:
            return


async def start_holder(subscription, *, hides_cancellation=False):
    """Returns a task that holds the next event, and the future for which it waits."""
    has_event = asyncio.Event()
    outcome = asyncio.Future()

    async def hold():
        await asyncio.ensure_future(anext(aiter(subscription)))
        has_event.set()
        with suppress(*[asyncio.CancelledError] * hides_cancellation):
            await outcome

    task = asyncio.create_task(hold())
    await has_event.wait()
    return task, outcome


@pytest.mark.more
@pytest.mark.parametrize("end", ["cancelled", "hidden", "failed", "returned"])
def test_an_event_comes_again_unless_its_task_has_dealt_with_it(orders, billing, caplog, end):
    async def main():
        await work_until(billing, 0)
        task, outcome = await start_holder(billing, hides_cancellation=end == "hidden")
        await work_until(billing, 3, asyncio.to_thread)
        assert unread(orders) == [1, 2, 3]
        if end == "failed":
            outcome.set_exception(ValueError())
        elif end == "returned":
            outcome.set_result(None)
        else:
            task.cancel()
        with suppress(ValueError, asyncio.CancelledError):
            await task

    asyncio.run(main())
    for _ in range(2):
        billing.acknowledge()
    assert unread(orders) == ([] if end == "returned" else [1, 2, 3])
    assert caplog.text.count("'billing' acknowledges nothing") == (end != "returned")


@any_call
def test_a_single_task_acknowledges_its_own_event(orders, billing, call):
    asyncio.run(work_until(billing, 1, call))
    assert unread(orders) == [2, 3]


@pytest.mark.more
@any_call
def test_tasks_acknowledge_everything_in_the_end(orders, billing, call):
    async def main():
        workers = asyncio.gather(*(work_until(billing, None, call) for _ in range(3)))
        await asyncio.to_thread(orders.submit, [{"n": n} for n in range(20)], delivery="sync")
        billing.close()
        await workers

    asyncio.run(main())
    assert unread(orders) == []


@pytest.mark.parametrize("remedy", ["seek", "position"])
def test_a_program_can_repeat_or_skip_the_event_of_a_cancelled_task(orders, billing, remedy):
    asyncio.run(start_holder(billing))
    if remedy == "seek":
        billing.seek("earliest")
    else:
        billing.acknowledge(billing.position)
    asyncio.run(work_until(billing, 2))
    assert unread(orders) == [3]


@pytest.mark.parametrize("then", ["restart", "seek", "return"])
def test_leaving_shared_code_keeps_an_event_that_a_task_holds(space, then):
    channel = space.create_channel("orders", COUNT)
    shared, changed = Modulator(filter="{ return input.n < 9; }"), Modulator(filter="{ return input.n > 2; }")
    channel.subscribe(name="audit", modulator=shared).close()
    billing = channel.subscribe(name="billing", modulator=shared)
    shared_id = billing.channel.id
    version = channel.submit([{"n": n} for n in range(3)]).version

    async def main():
        await work_until(billing, 0)
        task, outcome = await start_holder(billing)
        billing.replace(changed)
        channel.submit({"n": 3})
        await work_until(billing, 3)
        if then == "return":
            outcome.set_result(None)
        else:
            task.cancel()
        await asyncio.wait([task])

    asyncio.run(main())
    billing.acknowledge()
    if then == "seek":
        billing.seek(f"{version}.0.0")
    else:
        billing.close()
        billing = channel.subscribe(name="billing", modulator=changed)
    with billing:
        expected = {"restart": [1, 2, 3], "seek": [0, 1, 2, 3], "return": []}
        assert [event.values["n"] for event in billing.events()] == expected[then]
        billing.acknowledge()
    assert subscribers.read(space.folder, shared_id, "billing") is None
