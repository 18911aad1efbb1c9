"""Success means stored, and peers share a gateway's work and memory."""

import asyncio
import threading
from contextlib import AsyncExitStack

import pytest

from pbio_spark import GridConsumer, GridProducer, PbioError, parse_record
from pbio_spark.connectors.gateways.grid.protocol.frames import to_frame
from pbio_spark.connectors.gateways.grid.protocol.messages import PROTOCOL
from pbio_spark.connectors.gateways.grid.values.compiled import EventWriter
from pbio_spark.connectors.gateways.grid.values.shapes import ShapeReader
from pbio_spark.connectors.gateways.limits import GatewayLimits
from pbio_spark.connectors.gateways.text import to_address
from tests.connectors.gateways.grid.samples import LOAD, NAME, TYPES, VALUES
from tests.connectors.gateways.grid.spaces import loads_in, new_space, serving, submit, take


async def send(address, rows, parameters=None, name=NAME, type_=LOAD):
    producer = GridProducer({name: type_})
    async with await producer.connect(address) as connection:
        subscription = await connection.subscribe(name, parameters)
        for row in rows:
            await producer.publish(name, row)
        return await subscription.unsubscribe()


def sent(space, settings, *arguments):
    async def main():
        async with serving(space, **settings) as address:
            return await send(address, *arguments)

    return asyncio.run(main())


@pytest.mark.parametrize("parameters", [None, {"Period": (600, "sec")}, {"Count": 1000}])
def test_events_are_stored_or_their_producer_is_refused(tmp_path, parameters):
    space = new_space(tmp_path)
    with pytest.raises(PbioError, match=r"PBIO_REFUSED.*archive"):
        sent(space, {}, [VALUES] * 200, parameters)
    assert sent(space, {"archive": NAME}, [VALUES], parameters) is None
    assert loads_in(space) == [1.5]


@pytest.mark.more
def test_a_missing_channel_is_made_for_a_producer_and_refused_to_a_consumer(tmp_path):
    space, settings = new_space(tmp_path), {"archive": "*", "create": True}
    with pytest.raises(PbioError, match=r"PBIO_REFUSED.*'new'"):
        sent(space, settings, [], {"Count": 1}, "new")
    assert sent(space, settings, [VALUES], {"Period": (600, "sec")}, "new") is None
    assert loads_in(space, "new") == ["1.5"]


@pytest.mark.parametrize(("own", "said", "stored"), [("5", None, 2), ("0.1", "2 events", 0), (None, "2 elements", 2)])
def test_an_accuracy_is_kept_or_its_producer_is_told(tmp_path, own, said, stored):
    mine, theirs = (parse_record({"t": {"x": {"type": "double", "accuracy": one}}}) for one in (own, "5"))
    channel = new_space(tmp_path).create_channel("t", mine)
    answer = sent(channel.space, {"archive": "t"}, [{"x": 1.0}] * 2, None, "t", theirs)
    assert (answer and answer[: len(said)], channel.info.events) == (said, stored)


def test_equal_consumers_share_the_serialisation(tmp_path, monkeypatch):
    space, written, write = new_space(tmp_path), [], EventWriter.write
    monkeypatch.setattr(EventWriter, "write", lambda *given: written.append(1) or write(*given))

    async def main():
        async with serving(space) as address, AsyncExitStack() as stack:
            consumers = [await stack.enter_async_context(await GridConsumer.connect(address, TYPES)) for _ in range(6)]
            first = await consumers[0].subscribe(NAME, {"Count": 600})
            others = [await one.subscribe(NAME) for one in consumers[1:]]
            submit(space, range(1500))
            assert await take(first, 600) == list(range(600))
            assert [await take(one, 1500) for one in others] == [list(range(1500))] * 5

    asyncio.run(main())
    assert len(written) == 1500


def test_unfinished_messages_share_the_memory(tmp_path, caplog):
    async def main():
        async with serving(space, GatewayLimits(memory=300_000, slow=0.2), archive=NAME) as address:
            peers = [await asyncio.open_connection(*to_address(address)) for _ in range(2)]
            for _, writer in peers:
                writer.write((200_000).to_bytes(4) + b" " * 100_000)
            while "no room" not in caplog.text:
                await asyncio.sleep(0.01)
            for _, writer in peers:
                writer.close()
            while "inside of a message" not in caplog.text:
                await asyncio.sleep(0.01)
            await send(address, [{**VALUES, "HostName": "x" * 200_000}] * 3)

    space = new_space(tmp_path)
    asyncio.run(main())
    assert len(loads_in(space)) == 3


def test_a_long_message_is_not_parsed_where_other_peers_would_wait(tmp_path, monkeypatch):
    threads, read = {}, ShapeReader.read

    def watched(reader, message):
        threads[len(message)] = threading.current_thread()
        return read(reader, message)

    monkeypatch.setattr(ShapeReader, "read", watched)
    sent(new_space(tmp_path), {"archive": NAME}, [{**VALUES, "HostName": "x" * 200_000}])
    assert threads[max(threads)] is not threads[min(threads)]


@pytest.mark.parametrize(
    "message",
    [
        f'<Event xmlns="{PROTOCOL}" subscriptionID="1"><a/></Event>',
        f'<Event xmlns="{PROTOCOL}"><SubscriptionID>other</SubscriptionID><a xmlns="b"/></Event>',
        f'<event xmlns="{PROTOCOL}"/>',
        "<Event/>",
    ],
)
@pytest.mark.parametrize("is_first", [True, False])
def test_success_never_follows_an_event_that_was_not_understood(tmp_path, message, is_first):
    async def main():
        producer = GridProducer({NAME: LOAD})
        async with serving(space, archive=NAME) as address, await producer.connect(address) as connection:
            subscription = await connection.subscribe(NAME)
            if not is_first:
                await producer.publish(NAME, VALUES)
            await connection._connection.session.link.write(to_frame(message.encode()))
            await producer.publish(NAME, VALUES)
            with pytest.raises(PbioError, match="may have been an event was dropped"):
                await subscription.unsubscribe()
            assert await (await connection.subscribe(NAME)).unsubscribe() is None

    space = new_space(tmp_path)
    asyncio.run(main())
    assert loads_in(space) == [1.5] * (2 - is_first)


def test_a_producer_is_told_of_a_refusal_although_it_sends_further_events(tmp_path):
    space = new_space(tmp_path)

    async def main():
        first, second = GridProducer(TYPES), GridProducer(TYPES)
        async with (
            serving(space, archive=NAME) as address,
            await first.connect(address) as owner,
            await second.connect(address) as rival,
        ):
            await owner.subscribe(NAME, subscription_id="load")
            await first.publish(NAME, VALUES, sequence=0)
            while not loads_in(space):
                await asyncio.sleep(0.02)
            refused = await rival.subscribe(NAME, subscription_id="load")
            for number in range(1, 201):
                await second.publish(NAME, VALUES, sequence=number)
            async with asyncio.timeout(10):
                while not refused.is_over:
                    await asyncio.sleep(0.02)
            return await second.publish(NAME, VALUES, sequence=201)

    assert asyncio.run(main()) == 0
    assert loads_in(space) == [1.5]
