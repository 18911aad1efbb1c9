"""A subscriber that keeps taking events loses none, however many sources it has; one that stops gets exact gaps."""

from __future__ import annotations

import ctypes
import random
import signal
import threading
import time
from collections import Counter, defaultdict
from itertools import islice

import pytest

from pbio_spark import ChannelSpace, LiveTcp, PbioError
from pbio_spark.channels.live.rows import RowEventMaker
from tests import selection
from tests.channels.live.conftest import numbers, sample
from tests.channels.live.test_peers import opening, take, until
from tests.selection import LONG

FORKING = """
import multiprocessing, time, warnings
warnings.simplefilter("ignore")
def play(name, delay, size, batch, count):
    time.sleep(delay)
    for first in range(0, count, batch):
        rows = [sample(n, size) for n in range(first, min(first + batch, count))]
        live.submit(rows if batch > 1 else rows[0], producer=name)
def start(plans):
    global children
    children = [multiprocessing.get_context("fork").Process(target=play, args=plan) for plan in plans]
    for child in children:
        child.start()
def join():
    return [child.join() or child.exitcode for child in children]
"""
"""Each child is a source that joins after a delay, and leaves when it has sent its events."""


def read_slowly(subscription, count, pause):
    for event in islice(subscription.events(60), count):
        yield event
        time.sleep(pause)


def draw_sources(choose, bytes_in_all):
    """For each source its name, delay, size of events, events in a message, and number of events."""
    count = choose.choice([1, 2, 3, 5, 8, 12, 16])
    for name in range(count):
        size = choose.choice([1, 1, 1000, 40_000, 300_000])
        events = min(max(bytes_in_all // count // (size + 300), 2), 3000 // count)
        yield str(name), choose.random() * 2 * bool(name), size, choose.choice([1, 1, 7, 200]), events


@pytest.mark.more
@pytest.mark.parametrize("seed", selection.sample(range(60 if LONG else 6), in_ci=2))
def test_drawn_sources_that_join_and_leave_cost_a_steady_subscriber_nothing(space, live, peer, runtime, tmp_path, seed):
    choose, said, environment = random.Random(seed), "", {}
    if choose.random() < 0.3:
        key = LiveTcp.create_key(tmp_path / "key")
        live = ChannelSpace.open(space.root, tcp=LiveTcp("127.0.0.1", key)).channel("live")
        said, environment = opening("127.0.0.1", key), {"PBIO_RUNTIME_DIR": f"{runtime}1"}
    capacity = choose.choice([20_000, 200_000, 1_000_000])
    plans, parent = list(draw_sources(choose, 6 * capacity)), peer(said, **environment)
    wanted = {name: [*range(count)] for name, *_, count in plans} | {"own": [*range(choose.choice([1, 50]))]}
    own = threading.Timer(1, lambda: [live.submit(sample(n, 2000), producer="own") for n in wanted["own"]])
    total, seen, most = sum(map(len, wanted.values())), defaultdict(list), 0
    parent(FORKING)
    with live.subscribe(capacity=capacity, max_wait=1) as mine:
        parent(f"start({plans})")
        own.start()
        for event in read_slowly(mine, total, min(6 / total, 0.2)):
            seen[event.producer].append(event.values["n"])
            most = max(most, mine._feed.queue.flow.size)
    own.join()
    assert (seen, mine.lost, parent("join()")) == (wanted, 0, [0] * len(plans))
    one_message_each = sum(min(batch * (size + 100), 1 << 20) + 300 for _, _, size, batch, _ in plans)
    assert most <= 4 * capacity + one_message_each + 3000


@pytest.mark.more
def test_a_source_goes_on_evenly_when_others_join(live, peer):
    first, others, arrived = peer(), [peer() for _ in range(3)], Counter()
    first("live.submit(sample(-1))")
    with live.subscribe(capacity="400k", max_wait=2) as mine:
        first.start("for n in range(600): live.submit(sample(n, 2000))")
        until(lambda: sum(mine._feed.queue.flow.debts.values()) > 190_000)
        for other in others:
            other.start("live.submit(sample(0))")
        for _ in read_slowly(mine, 200, 0.02):
            arrived[max(arrival.events.number for arrival in tuple(mine._feed.queue.arrivals))] += 1
        assert len(take(mine, 403)) == 403
    assert max(arrived.values()) < 40  # it owes 52 events more than its new window


@pytest.mark.more
@pytest.mark.parametrize("where", ["this process", "another"])
def test_a_message_may_take_longer_than_max_wait(live, peer, where):
    sending = "for k in range(4): live.submit([sample(100 * k + n) for n in range(100)])"
    source = peer()
    source("live.submit(sample(-1))")
    with live.subscribe(capacity=1, max_wait=0.4) as mine:
        if where == "another":
            source.start(sending)
        else:
            threading.Thread(target=exec, args=(sending, {"live": live, "sample": sample})).start()
        assert numbers(read_slowly(mine, 100, 0.015)) + take(mine, 300) == [*range(400)]


@pytest.mark.more
def test_the_time_that_decoding_takes_is_no_pause_of_the_subscriber(live, peer, monkeypatch):
    source, find = peer(), RowEventMaker._find_reader
    source("live.submit(sample(-1))")
    monkeypatch.setattr(RowEventMaker, "_find_reader", lambda *given: time.sleep(1.5) or find(*given))
    with live.subscribe(capacity=1, max_wait=0.5) as mine:
        source.start("for n in range(5): live.submit(sample(n))")
        assert take(mine, 5) == [*range(5)]


@pytest.mark.more
def test_sources_that_leave_at_once_do_not_fill_the_memory(live, peer):
    parent, most, producers = peer(), 0, Counter()
    parent(FORKING)
    with live.subscribe(capacity="100k", max_wait=2) as mine:
        parent.start("for k in range(12): start([(str(k), 0, 2000, 1, 20)]); join()")
        for event in mine.events(60):
            producers[event.producer] += 1
            most = max(most, mine._feed.queue.flow.size)
            time.sleep(0.25 * (producers.total() < 20))
            if producers.total() == 240:
                break
    assert (list(producers.values()), 150_000 < most < 220_000) == ([20] * 12, True)


@pytest.mark.more
def test_a_source_that_ends_waits_for_a_slow_subscriber_to_take_what_is_in_transit(live, peer, monkeypatch):
    source = peer()
    source("live.submit(sample(-1)); node.PATIENCE = 0.4")
    with live.subscribe(capacity="64m", max_wait=1) as mine:
        monkeypatch.setattr(mine._feed._node._reader, "stand_in", lambda _: False)  # as if the reader never paused
        time.sleep(0.3)
        source("for n in range(500): live.submit(sample(n, 40_000))")
        source.process.stdin.close()
        assert numbers(read_slowly(mine, 500, 0.008)) == [*range(500)]


@pytest.mark.more
def test_a_subscriber_that_stops_frees_its_sources_and_gets_exact_gaps(live, peer):
    parent, seen, errors = peer(), Counter(), 0
    parent(FORKING)
    with live.subscribe(capacity="100k", max_wait=0.5) as mine:
        parent("start([(str(k), 0, 2000, 1, 300) for k in range(4)])")
        seen.update(event.producer for event in read_slowly(mine, 50, 0.01))
        assert parent("join()") == [0] * 4
        while seen.total() + mine.lost < 1200:
            try:
                for event in mine.events(0.05):
                    seen[event.producer] += 1
            except PbioError as error:
                errors += error.code == "PBIO_EVENTS_GONE"
    lost = Counter()
    for gap in mine.gaps:
        lost[gap.source] += gap.size
    assert sorted(300 - size for size in lost.values()) == sorted(seen[str(k)] for k in range(4))
    assert errors == len(mine.gaps)


@pytest.mark.more
def test_a_source_that_is_suspended_while_it_waits_does_not_blame_its_subscriber(live, peer):
    source = peer()
    source("live.submit(sample(-1))")
    with live.subscribe(capacity=1, max_wait=0.5) as mine:
        source.start("for k in range(30): live.submit([sample(100 * k + n) for n in range(100)])")
        seen = numbers(read_slowly(mine, 10, 0.02))
        source.process.send_signal(signal.SIGSTOP)
        seen += numbers(read_slowly(mine, 60, 0.02))
        source.process.send_signal(signal.SIGCONT)
        assert seen + numbers(read_slowly(mine, 20, 0.02)) + take(mine, 2910) == [*range(3000)]


@pytest.mark.more
def test_a_source_that_often_stands_still_does_not_wait_for_ever_for_a_suspended_subscriber(live, peer):
    sink = peer()
    sink("mine = live.subscribe(capacity=1, max_wait=1)")
    live.submit(sample(-1))
    sink.process.send_signal(signal.SIGSTOP)
    batch = [sample(n) for n in range(1000)]
    source = threading.Thread(target=lambda: [live.submit(batch) for _ in range(20)], daemon=True)
    source.start()
    try:
        for _ in range(10):
            source.join(0.8)
            if source.is_alive():
                ctypes.PyDLL(None).usleep(600_000)  # which holds the interpreter's lock
        assert not source.is_alive()
    finally:
        sink.process.send_signal(signal.SIGCONT)
