"""What can stop a relay or an archive: a topic's limit, another's open transaction, versions, and missed events."""

import re
import shlex
import threading
from contextlib import closing
from datetime import timedelta

import pyarrow as pa
import pytest

from pbio_spark import ChannelSpace, PbioError, evolve
from pbio_spark.connectors.kafka.address import Address
from pbio_spark.connectors.kafka.outward import OutwardOptions, RelayOut
from tests.channels.conftest import clock
from tests.command import pbio
from tests.connectors.kafka.test_store import admin, make

__all__ = ["clock", "pbio"]

pytestmark = pytest.mark.more

ROW = {"Row": {"n": "int64"}}


@pytest.fixture
def space(tmp_path):
    return ChannelSpace.create(tmp_path / "space")


def test_a_relay_keeps_its_batches_within_the_limit_of_its_topic(pbio, space, broker, topic):
    make(broker, topic, max_message_bytes="65536")
    texts = space.create_channel("texts", {"Row": {"text": "string"}})
    texts.submit(pa.table({"text": [*(f"{n:0500}" for n in range(2000)), "x" * 60_000]}), producer="p")
    ran = pbio("space", "relay", space.root, "texts", "--to", f"kafka://{broker}/{topic}")
    assert (ran.out, ran.err) == ("texts: events relayed: 2001\n", "")


@pytest.mark.parametrize(("size", "more"), [(70_000, ()), (500, ("--kafka", "batch.size=300000"))])
@pytest.mark.release_cases("500-*")
def test_a_refused_batch_names_the_limit_that_it_needs(pbio, space, broker, topic, size, more):
    from confluent_kafka.admin import AlterConfigOpType, ConfigEntry, ConfigResource

    make(broker, topic, max_message_bytes="65536")
    count = 700_000 // size
    space.create_channel("texts", {"Row": {"text": "string"}}).submit(
        [{"text": "x" * size}] * count, producer="p" * 200
    )
    command = "space", "relay", space.root, "texts", "--to", f"kafka://{broker}/{topic}", *more
    said = pbio(*command, "--kafka", "linger.ms=200").err
    assert "[PBIO_KAFKA]" in said
    needed = re.search(r"max\.message\.bytes to (\d+)", said)[1]
    entry = ConfigEntry("max.message.bytes", needed, incremental_operation=AlterConfigOpType.SET)
    client, resource = admin(broker), ConfigResource("topic", topic, incremental_configs=[entry])
    client.incremental_alter_configs([resource])[resource].result()
    while client.describe_configs([resource])[resource].result()["max.message.bytes"].value != needed:
        pass
    assert pbio(*command).out == f"texts: events relayed: {count}\n"


class Relays:
    """Relays of one channel, which keep their positions in a topic that no other test has."""

    def __init__(self, space, broker, topic):
        make(broker, topic)
        self.channel, self.to = space.create_channel("rows", ROW), Address(broker, topic)

    def start(self, name, settings=None):
        return RelayOut(
            self.channel, self.to, OutwardOptions(name, settings=settings or {}, progress=f"{self.to.topic}-p")
        )

    def run(self, name, settings=None):
        with closing(self.start(name, settings)) as relay:
            return relay.run()

    def kill(self, name, *, commits):
        """End a relay inside its transaction, or between its commit and the space's note of it."""
        relay = self.start(name)
        finish = relay._commit if commits else relay._producer.flush

        def end():
            finish()
            raise KeyboardInterrupt

        relay._commit = end
        with pytest.raises(KeyboardInterrupt):
            relay.run()


def test_a_killed_relay_keeps_no_other_waiting(space, broker, topic, monkeypatch):
    monkeypatch.setattr("pbio_spark.connectors.kafka.outward.OPEN_TRANSACTION", 0)  # any wait would be an error
    relays = Relays(space, broker, topic)
    relays.channel.submit({"n": 1})
    relays.kill("earlier", commits=False)
    relays.start("earlier").close()
    relays.kill("killed", commits=False)
    assert relays.run("other") == 1
    relays.channel.submit({"n": 2})
    assert [relays.run(name) for name in ("other", "other", "earlier", "killed")] == [1, 0, 2, 2]


@pytest.mark.parametrize("commits", [True, False])
def test_a_relay_that_was_killed_too_waits_for_the_earlier_transaction(space, broker, topic, monkeypatch, commits):
    relays, brief = Relays(space, broker, topic), {"default.api.timeout.ms": "2000"}
    relays.channel.submit({"n": 1})
    relays.kill("first", commits=False)
    relays.kill("second", commits=commits)
    if commits:
        with monkeypatch.context() as patch:
            patch.setattr("pbio_spark.connectors.kafka.outward.OPEN_TRANSACTION", -1.5)
            with pytest.raises(PbioError, match=r"\[PBIO_KAFKA\](.|\n)*start the killed relay"):
                relays.start("second", brief)
    restart = threading.Timer(0 if commits else 3, relays.run, ["first"])  # later than a call may wait
    restart.start()
    assert relays.run("second", brief) == (0 if commits else 1)
    restart.join()


def read(space, name):
    return [event.values for event in space.channel(name).subscribe(start="earliest").events()]


def test_an_evolved_channel_is_relayed_and_archived(pbio, space, broker, topic):
    make(broker, topic)
    first, later = {"trip": {"way": "float64"}}, {"trip": {"way": "float64", "stops": "int32"}}
    address, second = f"kafka://{broker}/{topic}", evolve(first, later, changes={"way": "way / 1000"})
    space.create_channel("trips", first).submit({"way": 2.0})
    assert pbio("space", "relay", space.root, "trips", "--to", address).code == 0
    space.evolve_channel("trips", second).submit({"way": 500.0, "stops": 1})
    ran = pbio("space", "relay", space.root, "trips", "--to", address)
    assert (ran.out, ran.err) == ("trips: events relayed: 1\n", "")

    space.create_channel("late", second)
    said = pbio("space", "archive", space.root, "late", "--from", address).err
    assert "[PBIO_REJECTED]" in said
    assert "--skip-bad" in said
    create = shlex.split(re.search("pbio (space create .*)", said)[1])
    assert pbio(*({"SPACE": space.root, "NAME": "all"}.get(word, word) for word in create)).code == 0
    ran = pbio("space", "archive", space.root, "all", "--from", address)
    assert (ran.err, read(space, "all")) == ("", [{"way": 2.0}, {"way": 0.5}])
    assert pbio("space", "archive", space.root, "late", "--from", address, "--skip-bad").code == 0
    assert read(space, "late") == [{"way": 500.0, "stops": 1}]


@pytest.mark.parametrize("loss", ["dropped", "expired"])
@pytest.mark.release_cases("expired")
def test_a_relay_goes_on_after_events_that_it_has_missed(pbio, space, broker, topic, clock, loss):
    make(broker, topic)
    rows = space.create_channel("rows", ROW, keep="1h")
    command = "space", "relay", space.root, "rows", "--to", f"kafka://{broker}/{topic}"
    assert pbio(*command).code == 0
    rows.submit({"n": 1})
    if loss == "dropped":
        space.drop_channel("rows")
        rows = space.create_channel("rows", ROW)
    else:
        for _ in range(3):
            clock.go(days=8)
            space.vacuum(grace=timedelta(0), linger=timedelta(0))
    rows.submit({"n": 2})
    assert re.search(r"\[PBIO_EVENTS_GONE\](.|\n)*another --subscriber", pbio(*command).err)
    assert pbio(*command, "--subscriber", "new").out == "rows: events relayed: 1\n"
