"""`on_full="drop_oldest"`: a display gets the newest events, and the others are gaps."""

from __future__ import annotations

import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from pbio_spark import NotDeliveredError, PbioError
from tests.channels.live.conftest import SAMPLE, numbers, sample
from tests.channels.live.test_peers import until


@pytest.mark.parametrize(("capacity", "kept"), [(1, [9]), (1000, [7, 8, 9]), ("1m", [*range(10)])])
def test_the_oldest_events_are_one_gap_before_the_newest(live, capacity, kept):
    seen = []
    with live.subscribe(on_full="drop_oldest", capacity=capacity, on_gap=lambda gap: seen.append(-gap.size)) as mine:
        for _ in range(2):
            for n in range(10):
                live.submit(sample(n))
            seen += (event.values["n"] for event in mine.events())
    assert seen == [*([len(kept) - 10] if len(kept) < 10 else []), *kept] * 2
    assert (mine.max_wait, mine.lost) == (0, 20 - 2 * len(kept))


def test_a_message_is_kept_or_dropped_whole_and_a_gap_only_warns(live, caplog):
    with live.subscribe(onFull="DROP_OLDEST", capacity=1) as mine:
        for first in (0, 3):
            live.submit([sample(first + n) for n in range(3)])
        assert numbers(mine.events()) == [3, 4, 5]
    assert "lost 3 events" in caplog.text


def test_with_max_wait_the_source_waits_first_and_a_gap_is_an_error(live):
    with live.subscribe(on_full="drop_oldest", capacity=1, max_wait=0.2) as mine:
        start = time.monotonic()
        for n in range(5):
            live.submit(sample(n))
        assert time.monotonic() - start >= 0.2
        with pytest.raises(PbioError, match=r"PBIO_EVENTS_GONE.*lost 4 events"):
            next(mine.events())
        assert numbers(mine.events()) == [4]


def test_sync_fails_for_an_event_that_is_dropped(live):
    with (
        live.subscribe(on_full="drop_oldest", capacity=1, on_gap=lambda gap: None) as mine,
        ThreadPoolExecutor() as pool,
    ):
        waiting = pool.submit(live.submit, sample(0), delivery="sync")
        until(lambda: mine._feed.queue.arrivals)
        live.submit(sample(1))
        with pytest.raises(NotDeliveredError, match="have lost them"):
            waiting.result()
        assert numbers(mine.events()) == [1]


def test_each_source_has_one_gap_and_the_queue_stays_short(live, peer):
    gaps, sources = [], [peer(), peer()]
    with live.subscribe(on_full="drop_oldest", capacity=1, on_gap=gaps.append) as mine:
        for source in sources * 3:
            source("for n in range(2000): live.submit(sample(n))")
            live.submit(sample(0))
        time.sleep(0.5)
        live.submit(sample(-1))
        assert len(mine._feed.queue.arrivals) <= 4
        assert numbers(mine.events()) == [-1]
        assert sorted(gap.size for gap in gaps) == [3 * 2, 6000, 6000]


@pytest.mark.more
def test_a_display_that_is_never_idle_does_not_read_a_backlog_in_the_socket(live, peer):
    source, seen = peer(), []
    with live.subscribe(on_full="drop_oldest", capacity=1, on_gap=lambda gap: None) as mine:
        source.start("for n in range(20_000): live.submit(sample(n))")
        for event in mine.events(None):
            seen.append(event.values["n"])
            if seen[-1] == 19_999:
                break
            time.sleep(0.005)
    assert (seen == sorted(seen), len(seen) < 1000, len(seen) + mine.lost) == (True, True, 20_000)


def test_wrong_uses(space, live):
    with pytest.raises(PbioError, match=r"PBIO_BAD_OPTION[\s\S]*drop_oldest"):
        live.subscribe(on_full="oldest")
    with pytest.raises(PbioError, match="on_full, max_wait, capacity and on_gap are for live channels"):
        space.create_channel("durable", SAMPLE).subscribe(on_full="drop_oldest")
