"""When a subscriber stores its position, and when it stops waiting. Time passes only as the tests say."""

from __future__ import annotations

from types import SimpleNamespace

import pytest

from pbio_spark.channels import ChannelSpace, Event
from pbio_spark.channels.subscribe import log_feed
from pbio_spark.storage.backoff import Backoff
from tests.channels.clock import Clock
from tests.channels.spaces import COUNT


@pytest.fixture(autouse=True)
def monotonic(clock: Clock, monkeypatch: pytest.MonkeyPatch) -> None:
    still = SimpleNamespace(monotonic=lambda: clock.now / 1e6, time_ns=lambda: clock.now * 1000)
    monkeypatch.setattr(log_feed, "time", still)


def test_a_backlog_is_acknowledged_each_second_and_at_its_end(space: ChannelSpace, clock: Clock) -> None:
    counts, stored = space.create_channel("counts", COUNT), list[int]()
    for n in range(10):
        counts.submit({"n": n})

    def handle(_: Event) -> None:
        stored.append(10 - space.backlog(space.subscribers()[0])[1])
        clock.go(seconds=0.25)

    counts.subscribe(handle, name="reader", start="earliest").run()
    assert stored == [0, 0, 0, 0, 4, 4, 4, 4, 8, 8]
    assert space.backlog(space.subscribers()[0]) == (0, 0)


def test_only_its_own_events_prolong_a_wait(space: ChannelSpace, clock: Clock, monkeypatch: pytest.MonkeyPatch) -> None:
    quiet, busy = (space.create_channel(name, COUNT) for name in ("quiet", "busy"))
    schedule = [busy, quiet, *[busy] * 10]

    def sleep(_: Backoff) -> None:
        clock.go(seconds=1)
        schedule.pop(0).submit({"n": 1})

    monkeypatch.setattr(Backoff, "sleep", sleep)
    assert len(list(quiet.subscribe().events(timeout=3))) == 1
    assert len(schedule) == 7
