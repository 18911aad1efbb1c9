"""Copies of spaces and channels, as `multiprocessing` makes them."""

import multiprocessing
import pickle
import shutil
from functools import partial

import pytest

from pbio_spark import ChannelSpace, LiveTcp, PbioError, Source, evolve
from pbio_spark.channels import Channel, Concentrator
from tests.channels.concentrator.conftest import sockets  # noqa: F401
from tests.channels.conftest import KEYS
from tests.channels.live.conftest import runtime  # noqa: F401
from tests.channels.spaces import COUNT, again, values

DOLLARS = {"stock": {"price": "float64"}}
CENTS = evolve(DOLLARS, DOLLARS, changes={"price": "price / 100.0"})


def copied(thing):
    return pickle.loads(pickle.dumps(thing))


def taken(subscription, timeout=0):
    return [next(iter(event.values.values())) for event in subscription.events(timeout)]


@pytest.mark.more
def test_workers_publish_to_durable_and_live_channels_and_get_errors(space):
    durable, live = space.create_channel("durable", COUNT), space.create_channel("live", COUNT, live=True)
    rows = [{"n": n} for n in range(20)]
    # The server that forks by default may have the folder of sockets of an earlier test in its environment.
    with live.subscribe() as watcher, multiprocessing.get_context("spawn").Pool(1) as pool:
        for channel in (durable, live):
            pool.map(partial(Channel.submit, channel), rows, chunksize=1)
        events = watcher.events(30)
        assert sorted(next(events).values["n"] for _ in rows) == list(range(20))
        assert values(durable) == rows
        shutil.move(space.root, f"{space.root}.away")
        with pytest.raises(PbioError, match="PBIO_NO_SPACE"):
            pool.apply_async(Channel.submit, (durable, rows)).get(30)
        shutil.move(f"{space.root}.away", space.root)


@pytest.mark.parametrize("live", [False, True])
@pytest.mark.parametrize("is_named", [False, True])
def test_a_copy_keeps_the_version_of_its_handle(space, live, is_named):
    named = space.create_channel("stocks", DOLLARS, live=live)
    derived = space.derive_channel("dear", named, filter="{ return input.price > 2; }")
    stored = pickle.dumps((named if is_named else again(space).channel("stocks"), derived))
    cents = copied(again(space).evolve_channel("stocks", CENTS))
    dollars, dear = pickle.loads(stored)
    with dollars.subscribe() as in_dollars, cents.subscribe() as in_cents, dear.subscribe() as chosen:
        dollars.submit([{"price": 1.0}, {"price": 3.0}])
        cents.submit({"price": 400.0}, format="stock@2")
        assert [sorted(taken(one)) for one in (in_dollars, in_cents, chosen)] == [[1, 3, 4], [100, 300, 400], [3, 4]]


def test_a_copy_of_a_space_remembers_which_meaning_its_program_has_used(space):
    space.create_channel("stocks", DOLLARS)
    cents = again(space).evolve_channel("stocks", CENTS)
    for program in (space, copied(space)):
        with pytest.raises(PbioError, match="PBIO_TWO_MEANINGS"):
            program.derive_channel("dear", "stocks", filter="{ return input.price > 2; }")
    assert cents.space.derive_channel("dear", cents, filter="{ return input.price > 2; }").name == "dear"


@pytest.mark.parametrize("live", [False, True])
def test_a_copy_does_not_take_another_channel_of_its_name(space, live):
    stored = pickle.dumps(space.create_channel("counts", COUNT, live=live))
    space.drop_channel("counts")
    space.create_channel("counts", COUNT, live=live)
    copy = pickle.loads(stored)
    for use in (lambda: copy.submit({"n": 1}), copy.subscribe, copy.sender):
        with pytest.raises(PbioError, match="PBIO_UNKNOWN_CHANNEL"):
            use()


def test_a_copy_does_not_take_another_space_at_its_path(space):
    stored = pickle.dumps(space)
    shutil.rmtree(space.root)
    other = ChannelSpace.create(space.root)
    with pytest.raises(PbioError, match="PBIO_NO_SPACE"):
        pickle.loads(stored).create_channel("counts", COUNT)
    assert other.channels() == []


@pytest.mark.usefixtures("sockets")
def test_a_copy_keeps_the_settings_and_the_folder_of_its_space(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    tcp, source = LiveTcp("127.0.0.1", LiveTcp.create_key("key")), Source("probe", services=["clock"])
    with Concentrator(ChannelSpace.create("space")):
        space = ChannelSpace.open("space", source=source, tcp=tcp, strict=False, concentrator="required")
        monkeypatch.chdir("/")
        copy = copied(space)
        assert (copy.id, copy.source, copy.tcp, copy.strict) == (space.id, source, tcp, False)
        counts = copy.create_channel("counts", COUNT)
    with pytest.raises(PbioError, match="PBIO_CONCENTRATOR"):
        counts.submit({"n": 1})


@pytest.mark.more
def test_a_copy_keeps_the_storage_options(endpoint):
    options = {"endpoint_url": endpoint, "key": KEYS["AWS_ACCESS_KEY_ID"], "secret": KEYS["AWS_SECRET_ACCESS_KEY"]}
    counts = ChannelSpace.create("s3://bucket/copied", storage_options=options).create_channel("counts", COUNT)
    copy = copied(counts)
    assert copy.space.folder.location == counts.space.folder.location  # before a request could go elsewhere
    copy.submit({"n": 1})
    assert values(counts) == [{"n": 1}]
