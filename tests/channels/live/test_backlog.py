"""`dequeue` on a live channel: it runs as the subscriber grants bytes."""

from __future__ import annotations

from datetime import UTC, datetime

import pyarrow as pa
import pytest

from pbio_spark import Columns, Modulator
from pbio_spark.channels.live import deriving
from tests.channels.live.conftest import numbers, sample

URGENT = {
    "state": {"waiting": 0},
    "filter": "{ state.waiting += 1; return 1; }",
    "dequeue": "{ state.waiting -= 1; return input.n < 0 || state.waiting < 2; }",
}
ALL = {"dequeue": "{ return 1; }"}


def until(subscription, last):
    events = subscription.events(None)
    return [*iter(lambda: next(events).values["n"], last), last]


@pytest.mark.more
def test_an_urgent_event_passes_the_backlog(live):
    with live.subscribe(modulator=Modulator(**URGENT), capacity=1, max_wait=60) as mine:
        for n in (*range(20), -1, *range(20, 40)):
            live.submit(sample(n))
        assert (until(mine, 39), mine.lost) == ([0, -1, 38, 39], 0)


@pytest.mark.more
def test_another_process_sends_its_backlog_as_bytes_are_granted_and_when_it_ends(live, peer):
    other = peer()
    with live.subscribe(modulator=Modulator(**URGENT), capacity=1, max_wait=60) as mine:
        other("[live.submit(sample(n)).events for n in (*range(20), -1, *range(20, 40))]")
        assert until(mine, -1) == [0, -1]
        other.process.stdin.close()
        assert (until(mine, 39), other.process.wait(), mine.lost) == ([38, 39], 0, 0)


@pytest.mark.more
def test_a_batch_leaves_in_parts_with_its_times_and_feeds_further_channels(space, live):
    odd = space.derive_channel("odd", space.derive_channel("all", live, **ALL), filter="{ return input.n % 2; }")
    times = [datetime(2026, 1, 1, 0, 0, n, tzinfo=UTC) for n in range(40)]
    with odd.subscribe(capacity=500, max_wait=60) as mine:
        live.submit(pa.table({"n": range(40), "text": ["x" * 100] * 40, "at": times}), columns=Columns(event_time="at"))
        events = mine.events(None)
        assert [next(events).event_time for _ in range(20)] == times[1::2]


@pytest.mark.more
def test_events_that_wait_leave_through_the_code_that_made_them(live):
    with live.subscribe(modulator=Modulator(**ALL), capacity=700, max_wait=60) as mine:
        for n in range(3):
            live.submit(sample(n))
        mine._feed.queue.flow.capacity = 1 << 20
        mine.replace(dequeue="{ output.n = -input.n; return 1; }")
        live.submit(sample(3))
        assert until(mine, -3) == [0, 1, 2, -3]


def test_a_full_backlog_holds_the_source_back_and_then_is_a_gap(live, monkeypatch):
    monkeypatch.setattr(deriving, "MOST_BYTES", 1000)
    with live.subscribe(modulator=Modulator(**ALL), capacity=1, max_wait=0.01, fail_on_loss=False) as mine:
        for n in range(20):
            live.submit(sample(n))
        assert (numbers(mine.events()), mine.lost) == ([0], 19)
