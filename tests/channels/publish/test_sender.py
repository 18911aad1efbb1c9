"""`Channel.sender`: single events, stored in batches, in order and once."""

from __future__ import annotations

import threading
from dataclasses import dataclass
from datetime import UTC, datetime

import pytest

from pbio_spark import NotStoredError, PbioError
from pbio_spark.channels import Publisher
from tests.channels.spaces import COUNT, everything, values

NOON = datetime(2026, 1, 31, 12, tzinfo=UTC)


@dataclass
class Count:
    n: int


@pytest.fixture
def counts(space):
    return space.create_channel("counts", COUNT)


def stored(channel):
    return [(event.sequence, event.values["n"]) for event in everything(channel)]


def test_events_wait_for_a_flush_and_become_one_commit(counts):
    with counts.sender(producer="p", linger="1h") as sender:
        sender.send({"n": 1})
        sender.send(Count(2), event_time=NOON)
        with pytest.raises(PbioError, match="PBIO_BAD_VALUE"):
            sender.send({"n": 2**40})
        sender.send({"n": 3})
        assert stored(counts) == []
        sender.flush()
        found = [(e.position.version, e.sequence, e.values["n"], e.event_time) for e in everything(counts)]
        assert found == [(2, 0, 1, None), (2, 1, 2, NOON), (2, 2, 3, None)]
        sender.send({"n": 4})
    assert (stored(counts)[-1], sender.stored) == ((3, 4), 4)
    with pytest.raises(PbioError, match="PBIO_DISCONNECTED"):
        sender.send({"n": 5})


@pytest.mark.parametrize("options", [{"linger": 0.01}, {"linger": "1h", "batch_size": 1}])
def test_time_or_size_commits_without_a_flush(counts, options):
    events = counts.subscribe().events(None)
    with counts.sender(**options) as sender:
        sender.send({"n": 1})
        assert next(events).values == {"n": 1}


def test_numbers_continue_or_are_replayed(counts):
    for sequence, some in ((None, [0, 1]), (None, [2]), (1, [1, 2, 3])):
        with counts.sender(producer="p", sequence=sequence) as sender:
            for n in some:
                sender.send({"n": n})
    assert (stored(counts), sender.stored, sender.known) == ([(n, n) for n in range(4)], 1, 2)


def test_two_senders_of_one_producer_do_not_lose_events_silently(counts):
    first, second = counts.sender(producer="p"), counts.sender(producer="p")
    with first:
        first.send({"n": 1})
    second.send({"n": 2})
    with pytest.raises(NotStoredError, match=r"PBIO_OUT_OF_ORDER.*another program"):
        second.close()


def test_threads_keep_their_order_and_a_full_queue_blocks(counts, monkeypatch):
    sizes, publish = [], Publisher.publish

    def counting(self, events, **more):
        sizes.append(events[0][0].groups.events)
        return publish(self, events, **more)

    monkeypatch.setattr(Publisher, "publish", counting)
    with counts.sender(producer="p", capacity=1000) as sender:
        threads = [
            threading.Thread(target=lambda k=k: [sender.send({"n": n}) for n in range(k, 600, 3)]) for k in range(3)
        ]
        for step in ("start", "join"):
            for thread in threads:
                getattr(thread, step)()
    found = [one["n"] for one in values(counts)]
    assert [[n for n in found if n % 3 == k] for k in range(3)] == [list(range(k, 600, 3)) for k in range(3)]
    assert max(sizes) <= 1000 // 28 + 3


def test_a_failed_commit_fails_the_next_call_and_gives_the_events_back(space, counts):
    sender = counts.sender(producer="p", linger="1h")
    sender.send({"n": 0})
    sender.flush()
    space.drop_channel(counts)
    sender.send({"n": 1})
    sender.send({"n": 2})
    for call in (sender.flush, lambda: sender.send({"n": 3}), lambda: sender.__exit__(None)):
        with pytest.raises(NotStoredError, match="the 2 after them, from sequence number 1 on, are not") as raised:
            call()
    error = raised.value
    assert (error.code, error.first, error.count, error.sequence) == ("PBIO_UNKNOWN_CHANNEL", 1, 2, 1)
    assert list(error.events()) == [{"n": 1}, {"n": 2}]


@pytest.mark.parametrize("producer", ["p", None])
def test_a_commit_of_unknown_outcome_is_repeated_only_with_numbers(counts, monkeypatch, producer):
    publish, failures = Publisher.publish, [PbioError("PBIO_OUTCOME_UNKNOWN", "the reply is lost")]

    def losing(self, events, **more):
        published = publish(self, events, **more)
        if failures:
            raise failures.pop()
        return published

    monkeypatch.setattr(Publisher, "publish", losing)
    sender = counts.sender(producer=producer)
    sender.send({"n": 1})
    if producer:
        sender.close()
    else:
        with pytest.raises(NotStoredError, match="may not be"):
            sender.close()
    assert (values(counts), sender.stored) == ([{"n": 1}], 1 if producer else 0)
