"""A new broker creates topics on request: the package creates its own, or none."""

from __future__ import annotations

import logging
from typing import Any

import pytest

from pbio_spark import ChannelSpace, PbioDeserializer, PbioError, PbioSerializer
from pbio_spark.connectors.kafka.address import Address
from pbio_spark.connectors.kafka.client import Client
from pbio_spark.connectors.kafka.inward import InwardOptions, RelayIn
from pbio_spark.connectors.kafka.outward import OutwardOptions, RelayOut
from pbio_spark.connectors.kafka.store import KafkaStore
from pbio_spark.connectors.kafka.topics import loses, make_compacted
from tests.connectors.kafka.test_serializers import OLD
from tests.connectors.kafka.test_store import ONE, PATIENT, delete, make, say, topics

pytestmark = pytest.mark.more


def test_the_broker_makes_topics_of_itself(broker: str, topic: str) -> None:
    say(broker, topic, (None, b"x"))
    assert topic in topics(broker)
    assert loses(Client(broker, {}), topic) is not None


def test_the_first_serialiser_makes_a_topic_that_is_kept(broker: str, topic: str) -> None:
    address = f"kafka://{broker}/{topic}"
    before = topics(broker)
    store = KafkaStore(address)
    assert (store.get(ONE.id), list(store)) == (None, [])
    assert topics(broker) == before  # to look makes nothing
    record = PbioSerializer(OLD, address)({"host": "a", "load": 0.5})
    assert topics(broker) == {*before, topic}
    assert loses(Client(broker, {}), topic) is None
    assert PbioDeserializer(address)(record) == {"host": "a", "load": 0.5}


def test_a_topic_that_is_deleted_is_not_made_by_those_who_have_it_open(broker: str, topic: str) -> None:
    store = KafkaStore(f"kafka://{broker}/{topic}", PATIENT | {"topic.metadata.propagation.max.ms": "3000"})
    store.put(ONE)
    delete(broker, topic)
    assert store.find([OLD.id]) == []
    with pytest.raises(PbioError, match=r"\[PBIO_KAFKA\]"):
        store._produce(OLD)  # as if it went while a format is put
    assert topic not in topics(broker)
    store.put(OLD)
    assert loses(Client(broker, {}), topic) is None
    assert list(KafkaStore(f"kafka://{broker}/{topic}")) == [OLD]


def test_a_relay_makes_what_it_needs(broker: str, topic: str, tmp_path: Any) -> None:
    space = ChannelSpace.create(str(tmp_path / "space"))
    space.create_channel("loads", OLD).submit([{"host": "a", "load": 0.5}])
    make(broker, topic)
    options = OutwardOptions(formats=f"kafka://{broker}/{topic}-formats", progress=f"{topic}-relays")
    assert RelayOut(space.channel("loads"), Address(broker, topic), options).run() == 1
    for name in (f"{topic}-formats", f"{topic}-relays"):
        assert loses(Client(broker, {}), name) is None


def test_a_misspelled_topic_is_an_error_and_is_not_made(broker: str, tmp_path: Any) -> None:
    topic = "pressures"  # A random name may end in what looks like an abbreviation, which hints do not correct.
    make(broker, topic)
    space = ChannelSpace.create(str(tmp_path / "space"))
    loads, before = space.create_channel("loads", OLD), topics(broker)
    for relay in (RelayIn, RelayOut):
        with pytest.raises(PbioError, match=rf"\[PBIO_BAD_OPTION\] there is no topic(.|\n)*did you mean '{topic}'"):
            relay(loads, Address(broker, f"{topic}x"))
    with pytest.raises(PbioError, match=r"(?s)PBIO_BAD_OPTION.*kafka-topics --create"):
        RelayOut(loads, Address(broker, "Qq"))
    assert topics(broker) == before
    assert space.subscribers() == []


def test_a_relay_into_what_relays_keep_is_refused(broker: str, topic: str, tmp_path: Any) -> None:
    loads = ChannelSpace.create(str(tmp_path / "space")).create_channel("loads", OLD)
    for kept in ({"formats": f"kafka://{broker}/{topic}"}, {"progress": topic}):
        with pytest.raises(PbioError, match=r"PBIO_BAD_OPTION.*formats.*positions"):
            RelayOut(loads, Address(broker, topic), OutwardOptions(**kept))  # type: ignore[arg-type]
    with pytest.raises(PbioError, match=r"PBIO_BAD_OPTION.*formats.*positions"):
        RelayIn(loads, Address(broker, topic), InwardOptions(f"kafka://{broker}/{topic}"))
    assert topic not in topics(broker)


def test_a_compacted_topic_keeps_the_last_event_of_each_producer(
    broker: str, topic: str, tmp_path: Any, caplog: pytest.LogCaptureFixture
) -> None:
    loads = ChannelSpace.create(str(tmp_path / "space")).create_channel("loads", OLD)
    make_compacted(Client(broker, {}), topic, {})
    loads.submit([{"host": "a", "load": 0.5}], producer="p")
    with caplog.at_level(logging.WARNING):
        relay = RelayOut(loads, Address(broker, topic))
    assert "keeps only the last event of each producer" in caplog.text
    assert relay.run() == 1
    loads.submit([{"host": "b", "load": 0.5}])
    with pytest.raises(PbioError, match=r"PBIO_BAD_OPTION.*producer") as caught:
        relay.run()
    assert caught.value.code == "PBIO_BAD_OPTION"
    relay.close()


def test_a_topic_that_is_created_again_lacks_what_was_relayed_and_it_is_said(
    broker: str, topic: str, tmp_path: Any, caplog: pytest.LogCaptureFixture
) -> None:
    loads = ChannelSpace.create(str(tmp_path / "space")).create_channel("loads", OLD)
    for n, is_new in enumerate((True, False, True)):
        if is_new:
            if n:
                delete(broker, topic)
            make(broker, topic)
        loads.submit([{"host": "a", "load": n / 2}])
        with caplog.at_level(logging.WARNING):
            relay = RelayOut(loads, Address(broker, topic))
            assert relay.run() == 1
            relay.close()
        assert ("was created again" in caplog.text) == (n == 2)
    assert "it lacks the events before 3.0.1" in caplog.text


def test_a_topic_that_goes_as_a_relay_starts_is_missing(
    broker: str, topic: str, tmp_path: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Its ID is part of what the space remembers of its messages: without one they would come twice."""
    channel = ChannelSpace.create(str(tmp_path / "space")).create_channel("events", OLD)
    make(broker, topic)
    monkeypatch.setattr(Client, "topic", lambda self, topic: None)
    for relay in (RelayIn, RelayOut):
        with pytest.raises(PbioError, match=r"PBIO_BAD_OPTION.*no topic"):
            relay(channel, Address(broker, topic))
