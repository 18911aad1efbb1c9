"""A subscriber joins the events of a burst, and its program sees what it would see of each event alone."""

from __future__ import annotations

import os
import random
import signal
import subprocess
import time
from collections import Counter
from datetime import UTC, datetime, timedelta
from itertools import islice
from pathlib import Path

import pytest
import zmq

from ecode.native import compile as compiling
from pbio_spark import ChannelSpace, Format, LiveTcp, PbioError, evolve
from pbio_spark.channels.live import inlet, messages, reader
from pbio_spark.channels.live.flow_control import FlowControl
from pbio_spark.channels.live.rows import RowEventMaker
from pbio_spark.channels.live.runs import JoinedRun
from pbio_spark.engine.columns import RowWriter
from tests import selection
from tests.channels.live.conftest import SAMPLE, numbers, sample
from tests.channels.live.test_peers import MALFORMED, opening, take, until
from tests.conftest import ROOT
from tests.selection import LONG

EPOCH = datetime(2020, 1, 1, tzinfo=UTC)
IMPORTS = "import random, pyarrow as pa; from datetime import *"


@pytest.fixture
def joined(monkeypatch):
    """Every event counts as part of a burst. The list gets the length of each run that is joined."""
    lengths, join = [], reader.join
    monkeypatch.setattr(inlet, "_BEHIND", -1e9)
    monkeypatch.setattr(reader, "join", lambda parts: (lengths.append(len(parts)), join(parts))[1])
    return lengths


def burst(source, subscription, line):
    """Let a peer run a line while this process reads nothing, so that all its events wait."""
    source("space.live.flows.find(live.info) and None")
    with subscription._feed._node._reader._reading:
        source(line)
        time.sleep(0.05)


def test_each_event_keeps_its_values_producer_sequence_and_times(live, peer, joined):
    source = peer()
    source(f"{IMPORTS}; row = sample(0)")
    stamp = "dict(producer=f'p{n % 3}', sequence=7 * n, event_time=datetime(2020, 1, 1, tzinfo=UTC) + timedelta(n))"
    with live.subscribe() as mine:
        before = datetime.now(UTC)
        burst(source, mine, f"for n in range(900): row['n'] = n; live.submit(row, **({stamp} if n % 2 else {{}}))")
        events = list(islice(mine.events(None), 900))
    assert max(joined) > 64
    assert [(one.position.ordinal, one.values, one.producer, one.sequence, one.event_time) for one in events] == [
        (n, sample(n), *((f"p{n % 3}", 7 * n, EPOCH + timedelta(n)) if n % 2 else (None,) * 3)) for n in range(900)
    ]
    times = [one.published for one in events]
    assert (times == sorted(times), len(set(times)) > 800, before <= times[0]) == (True, True, True)


def test_deliveries_are_as_they_were_sent_also_in_the_middle_of_a_run(live, peer, joined):
    source = peer()
    with live.subscribe() as mine:
        burst(source, mine, "for n in range(0, 300, 3): live.submit(sample(n), producer=str(n))")
        source("live.submit([sample(n) for n in range(300, 800)])")
        assert take(mine, 10) == [*range(0, 30, 3)]
        singles = list(islice(mine.deliveries(None), 90))
        assert take(mine, 200) == [*range(300, 500)]
        rest = next(mine.deliveries(None))
    assert max(joined) > 64
    assert [(one.batch["n"].to_pylist(), one.group.producer, one.group.count) for one in singles] == [
        ([n], str(n), 1) for n in range(30, 300, 3)
    ]
    assert (rest.batch["n"].to_pylist(), mine.lost) == ([*range(500, 800)], 0)


def test_a_subscriber_of_flat_events_never_waits_for_the_compiler(live, peer, joined, monkeypatch):
    source = peer()
    with live.subscribe() as mine:
        for name in ("compile_kernel", "is_compiled"):
            monkeypatch.setattr(compiling, name, lambda *_: pytest.fail("it compiles"))
        monkeypatch.setattr(mine._consumer.planner, "plan_of", lambda *_: pytest.fail("it plans"))
        burst(source, mine, "for n in range(500): live.submit(sample(n) | {'text': None})")
        source("live.submit([sample(n) for n in range(500, 3000)], producer='p', sequence=0)")
        events = list(islice(mine.events(None), 3000))
    assert (numbers(events), [one.sequence for one in events[500:]]) == ([*range(3000)], [*range(2500)])


WISHES = {
    "a filter": ({"filter": "{ return input.n % 3; }"}, [n for n in range(600) if n % 3]),
    "numpy": ({"arrays": "numpy", "filter": "{ return 1; }"}, [*range(600)]),
}


@pytest.mark.more
@pytest.mark.parametrize("what", WISHES)
def test_a_filter_selects_among_the_events_of_a_burst(live, peer, joined, what):
    source, (keywords, wanted) = peer(), WISHES[what]
    with live.subscribe(**keywords) as mine:
        burst(source, mine, "for n in range(600): live.submit(sample(n))")
        events = list(islice(mine.events(None), len(wanted)))
    assert max(joined) > 64
    assert numbers(events) == [one.position.ordinal for one in events] == wanted


@pytest.mark.more
@pytest.mark.parametrize("change", ["milli / 1000", "milli > 0 ? milli / 1000 : 0"], ids=["scaled", "a program"])
def test_a_burst_of_two_versions_is_morphed(space, live, peer, joined, change):
    later = {"sample": {"milli": "int64", "text": "string"}}
    with live.subscribe({Format.of(SAMPLE): None}) as mine:
        space.evolve_channel(live, evolve(SAMPLE, later, changes={"n": change}))
        row = "sample(n) if n // 300 == 1 else {'milli': 1000 * n, 'text': 'x'}"
        burst(peer(), mine, f"for n in range(1200): live.submit({row})")
        assert [one.values for one in islice(mine.events(None), 1200)] == [sample(n) for n in range(1200)]
    assert max(joined) > 64


@pytest.mark.more
def test_a_bad_event_of_a_burst_is_an_error_in_its_place_and_costs_only_itself(live, peer, joined):
    source, seen = peer(), []
    with live.subscribe(filter="{ return 1000 / (input.n - 150); }") as mine:
        burst(source, mine, "for n in range(300): live.submit(sample(n))")
        with pytest.raises(PbioError, match="PBIO_TRAP"):
            seen += (event.values["n"] for event in mine.events(None))
        assert (seen, take(mine, 149), mine.lost) == ([*range(150)], [*range(151, 300)], 1)
    assert max(joined) > 64


def test_a_late_subscriber_gets_a_run_from_its_start_on(live, peer):
    source = peer()
    with live.subscribe() as early:
        source("for n in range(3): live.submit(sample(n))")
        assert take(early, 3) == [0, 1, 2]
        with live.subscribe() as late:
            (process,) = (process for process, start in late.starts.items() if start == 3)
            items = map(RowWriter(live.format).item, map(sample, range(6)))
            parts = [messages.Events(live.id, n, 1, live.info.format, item) for n, item in enumerate(items)]
            for _ in range(2):  # as after Ctrl-C
                late.put(process, reader.join(parts), None)
            assert (numbers(late.events()), late.lost) == ([3, 4, 5], 0)


def test_closing_in_the_middle_of_a_run_counts_the_rest(live, peer, joined):
    source = peer()
    with live.subscribe() as mine:
        burst(source, mine, "for n in range(200): live.submit(sample(n))")
        assert take(mine, 50) == [*range(50)]
    assert (max(joined) > 64, mine.lost) == (True, 150)


@pytest.mark.parametrize("method", ["run_to_events", "join"])
def test_ctrl_c_while_a_run_is_joined_or_decoded_costs_no_event(live, peer, joined, monkeypatch, method):
    owner = RowEventMaker if method == "run_to_events" else reader
    original, source = getattr(owner, method), peer()

    def interrupted(*_):
        monkeypatch.setattr(owner, method, original)
        raise KeyboardInterrupt

    with live.subscribe() as mine:
        source("space.live.flows.find(live.info) and None")
        monkeypatch.setattr(mine._feed._node._reader, "stand_in", lambda _: False)
        time.sleep(0.3)  # the node's thread has left the socket
        source("for n in range(200): live.submit(sample(n))")
        time.sleep(0.05)
        monkeypatch.setattr(owner, method, interrupted)
        seen = []
        with pytest.raises(KeyboardInterrupt):
            seen += (event.values["n"] for event in mine.events(None))
        assert (seen + take(mine, 200 - len(seen)), mine.lost) == ([*range(200)], 0)


@pytest.mark.more
def test_a_slow_subscriber_holds_its_source_back_although_a_run_takes_longer_than_max_wait(live, peer, joined):
    source, seen = peer(), []
    with live.subscribe(capacity="200k", max_wait=0.5) as mine:
        burst(source, mine, "for n in range(200): live.submit(sample(n))")
        source.start("for n in range(200, 3000): live.submit(sample(n))")
        for event in islice(mine.events(None), 3000):
            seen.append(event.values["n"])
            time.sleep(0.02 * (len(seen) < 150))
        assert (seen, mine.lost, source.result()) == ([*range(3000)], 0, None)
        assert (list(mine.events()), mine._feed.queue.flow.size) == ([], 0)
    assert max(joined) * 0.02 > 2


def test_the_room_of_a_run_goes_to_all_sources_in_turn():
    flow = FlowControl(1000, 5)
    flow.size, flow.debts = 1000 + 270 * messages.OVERHEAD, dict.fromkeys("abc", 100 * messages.OVERHEAD)
    flow.pass_on(30 * messages.OVERHEAD, is_of_run=True)
    assert flow.debts == dict.fromkeys("abc", 90 * messages.OVERHEAD)


@pytest.mark.parametrize("what", MALFORMED)
def test_a_malformed_message_in_a_burst_costs_its_sender_the_link_and_no_other_event(
    live, peer, runtime, joined, caplog, what
):
    with live.subscribe(on_gap=lambda gap: None) as mine, zmq.Context() as context, context.socket(zmq.DEALER) as rogue:
        rogue.linger, rogue.routing_id = 0, b"1-000000000000e"
        rogue.connect(f"ipc://{next(Path(runtime).glob('*.socket'))}")
        source, item = peer(), RowWriter(live.format).item(sample(-1))
        source("space.live.flows.find(live.info) and None")
        with mine._feed._node._reader._reading:
            source("for n in range(100): live.submit(sample(n))")
            for number in range(20):
                rogue.send(messages.encode(messages.Events(live.id, number, 1, live.info.format, item)))
            frames = MALFORMED[what](live)
            if what != "bytes":
                (bad := messages.decode(frames[0])).number = 20
                frames[0] = messages.encode(bad)
            rogue.send_multipart(frames)
            time.sleep(0.05)
        seen = until(lambda: "is ended" in caplog.text, mine) + numbers(mine.events(0.2))
    assert ([n for n in seen if n != -1], seen.count(-1)) == ([*range(100)], 20)


DRAWN = """
def play(thread, seed):
    choose, row, n = random.Random(seed), sample(0), 0
    while n < 3000:
        kind, stamp = choose.choice(["rows"] * 4 + ["list", "table"]), {"producer": thread, "sequence": n}
        rows = [sample(n + k, choose.choice([1] * 50 + [5000])) for k in range(choose.choice([1, 3, 40, 300]))]
        for one in rows if kind == "rows" else ():
            row.update(one)
            live.submit(row, producer=thread, sequence=one["n"])
        if kind != "rows":
            live.submit(rows if kind == "list" else pa.RecordBatch.from_pylist(rows), **stamp)
        n += len(rows)
        threading.Event().wait(choose.choice([0, 0, 0.01]))
    counts.append(n)
counts = []
"""


@pytest.mark.more
@pytest.mark.parametrize("way", ["local", "tcp"])
@pytest.mark.parametrize("seed", selection.sample(range(25 if LONG else 2), in_ci=1))
def test_drawn_bursts_of_several_threads_arrive_in_order_or_as_exact_gaps(
    space, live, peer, runtime, tmp_path, way, seed
):
    choose, said, environment = random.Random(seed), "", {}
    if way == "tcp":
        key = LiveTcp.create_key(tmp_path / "key")
        live = ChannelSpace.open(space.root, tcp=LiveTcp("127.0.0.1", key)).channel("live")
        said, environment = opening("127.0.0.1", key), {"PBIO_RUNTIME_DIR": f"{runtime}1"}
    wishes = [{}, {"capacity": "100k", "max_wait": 0}, {"capacity": "30k", "on_full": "drop_oldest"}]
    wishes = [{"max_wait": 60, "capacity": choose.choice(["50k", "16m"])}, *choose.sample(wishes, choose.randrange(3))]
    subscriptions = [live.subscribe(**wish, on_gap=lambda gap: None) for wish in wishes]
    sources = [peer(said, **environment) for _ in range(2)]
    for number, source in enumerate(sources):
        source(f"{IMPORTS}\n{DRAWN}")
        source(f"threads = [threading.Thread(target=play, args=(f'{number}.{{k}}', {seed} + k)) for k in range(3)]")
        source("[thread.start() for thread in threads]")
    seen, total = [[] for _ in subscriptions], None
    while total is None or any(len(own) + one.lost < total for own, one in zip(seen, subscriptions, strict=True)):
        for own, subscription in zip(seen, subscriptions, strict=True):
            if choose.random() < 0.2:
                own += (event for delivery in islice(subscription.deliveries(0.01), 5) for event in delivery.events())
            own += islice(subscription.events(0.01), choose.choice([1, 100, 1000]))
        if total is None and all(source("len(counts)") == 3 for source in sources):
            total = sum(source("sum(counts)") for source in sources)
    for own, subscription in zip(seen, subscriptions, strict=True):
        subscription.close()
        assert len(own) + subscription.lost == total
        assert all(event.sequence == event.values["n"] for event in own)
        for producer in Counter(event.producer for event in own):
            sequences = [event.sequence for event in own if event.producer == producer]
            assert sequences == sorted(set(sequences))
    assert len(seen[0]) == total


@pytest.mark.more
def test_the_end_of_a_burst_arrives_although_its_source_keeps_the_gil_and_is_killed(live, peer):
    source = peer()
    with live.subscribe() as mine:
        source("live.submit(sample(0))")
        source.start("import ctypes; [live.submit(sample(n)) for n in range(1, 300)]; ctypes.PyDLL(None).pause()")
        assert take(mine, 300) == [*range(300)]
        os.kill(source.process.pid, signal.SIGKILL)
        assert (list(mine.events(0.3)), mine.lost) == ([], 0)


@pytest.mark.more
@pytest.mark.parametrize("commit", ["ca79db1f", "3f2ea078"], ids=["1.6.0", "1.7.0"])
def test_peers_of_earlier_releases_work_in_both_directions(live, peer, joined, tmp_path, commit):
    archive = subprocess.run(["git", "archive", commit], cwd=ROOT, capture_output=True, check=False)
    if archive.returncode:
        pytest.skip("the history lacks this release")
    (code := tmp_path / "release").mkdir()
    subprocess.run(["tar", "-x", "-C", code], input=archive.stdout, check=True)
    old, new = peer(code=code), peer()
    assert old("pbio.__file__").startswith(str(code))
    sending = f"""{IMPORTS}
for n in range(500): live.submit(sample(n), **(dict(producer="p", sequence=n) if n % 2 else {{}}))
for n in range(500, 1500, 100):
    rows = [sample(n + k) for k in range(100)]
    live.submit(rows if n % 200 else pa.RecordBatch.from_pylist(rows))"""
    reading = "[[event.values['n'], event.sequence] for _, event in zip(range(1500), mine.events(None))]"
    wanted = [[n, n if n < 500 and n % 2 else None] for n in range(1500)]
    old("mine = live.subscribe()")
    new(sending)
    assert old(reading) == wanted
    old("mine.close()")
    with live.subscribe() as mine:
        old(sending)
        assert eval(reading, {"mine": mine}) == wanted


def test_a_run_counts_the_bytes_of_its_messages():
    parts = [messages.Events(1, n, 1, "", b"x" * n) for n in range(3)]
    run = reader.join(parts)
    assert (type(run), len(run.items) + run.overhead) == (JoinedRun, 3 + 3 * messages.OVERHEAD)
