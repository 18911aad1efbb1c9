"""Each connection of a gateway has one version of its channel's type."""

import asyncio

import pytest

import pbio_spark as pbio
from pbio_spark.connectors.gateways.evpath import Stone, ThinSender, ThinSettings
from tests.channels.sensors import V1, V2, C, F, row
from tests.channels.spaces import again, values
from tests.connectors.gateways.evpath.streams import running
from tests.connectors.gateways.grid.spaces import archive, consumer_of, serving


@pytest.fixture
def space(tmp_path):
    return pbio.ChannelSpace.create(tmp_path / "space")


def test_producers_are_told_apart_by_their_units(space):
    old, new, unstated = ({"oven": {"temp": type_}} for type_ in (F, C, "float64"))
    channel = space.create_channel("c", old)

    async def main():
        async with serving(space, archive="c") as address:
            await archive(address, "c", old, [{"temp": 212.0}])
            again(space).evolve_channel("c", pbio.evolve(old, new, changes={}))
            for type_, temp in (new, 100.0), (old, 212.0):
                assert await archive(address, "c", type_, [{"temp": temp}] * 3) is None
            assert "different meanings" in await archive(address, "c", unstated, [{"temp": 100.0}])

    asyncio.run(main())
    assert values(again(space).channel(channel)) == [{"temp": 100.0}] * 7


def test_a_renamed_element_arrives_although_the_first_event_lacks_it(space):
    old, new = ({"load": {"n": "int32", name: "string"}} for name in ("host", "node"))
    space.create_channel("c", old)
    channel, hosts = space.evolve_channel("c", pbio.evolve(old, new, changes={"host": "node"})), [None, "a", None, "b"]

    async def main():
        async with serving(space, archive="c") as address:
            assert await archive(address, "c", old, [{"n": 1, "host": host} for host in hosts]) is None

    asyncio.run(main())
    assert [event["node"] for event in values(channel)] == hosts


def test_a_named_consumer_returns_to_its_version(space):
    channel, wish = space.create_channel("c", V1), {"Subscriber": "alarm", "Filter": "{ return input.temp > 200; }"}

    async def main():
        async with consumer_of(space) as consumer:
            await (await consumer.subscribe("c", wish)).unsubscribe()
            space.evolve_channel(channel, V2).submit(row(2, 1))
            return (await anext(await consumer.subscribe("c", wish))).values

    event = asyncio.run(main())
    assert (float(event["temp"]), float(event["rh"])) == (212, 0.5)


@pytest.mark.more
def test_thin_senders_and_stones_keep_their_versions(space):
    source, target = (space.create_channel(name, V1) for name in ("source", "target"))
    later = pbio.evolve(V1, {"sensor": {"id": "int64", "rh": "float64", "temp": C}}, changes={"n": "id"})
    with running(space, ThinSettings(stones={1: Stone("target", sequence="n", producer="p")})) as gateway:
        sender = ThinSender(source, gateway.address, 1, filter="{ return input.temp > 200; }")
        for channel in (source, target):
            space.evolve_channel(channel, later)
        source.submit(row(1, 2))
        sender.run()
        source.submit(row(1, 4))
        ThinSender(again(space).channel("source"), gateway.address, 1, filter="{ return input.temp > 200; }").run()
    assert values(space.channel(target)) == [{"id": n, "rh": n / 2, "temp": 100.0} for n in (2, 4)]
