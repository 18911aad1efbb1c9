"""Live channels within one process: the same calls as for durable ones, and no event in the log."""

from __future__ import annotations

import json
import signal
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, date, datetime
from decimal import Decimal
from pathlib import Path

import pyarrow as pa
import pytest

import ecode
from pbio_spark import ChannelSpace, Columns, Modulator, NotDeliveredError, PbioError, Source, Submission
from pbio_spark.channels.live.deriving import LiveDeriver
from pbio_spark.channels.live.inlet import Inlet, _Source
from pbio_spark.channels.live.messages import Events, Starts
from pbio_spark.channels.live.node import LiveNode
from pbio_spark.channels.live.rows import MessageRows
from pbio_spark.channels.live.subscription import LiveSubscription
from pbio_spark.channels.subscribe.delivered import Delivery
from tests.channels.live.conftest import SAMPLE, numbers, sample
from tests.channels.spaces import NEW, OLD, again, everything

NOON = datetime(2026, 1, 31, 12, tzinfo=UTC)
TWICE = {"transform": "{ output.m = 2 * input.n; return 1; }", "type": {"twice": {"m": "int64"}}}


def test_submit_calls_the_handlers_of_those_who_subscribe_now(space, live):
    live.submit(sample(0))
    seen, version = [], space.history.catch_up().version
    with again(space).channel("live").subscribe(seen.append) as subscription:
        assert live.submit(sample(1), producer="p").events == 1
        assert live.submit([sample(2), sample(3)], producer="p", sequence=7, event_time=NOON).events == 2
        assert [(e.values["n"], e.producer, e.sequence, e.event_time, str(e.position)) for e in seen] == [
            (1, "p", None, None, "0.0.1"),
            (2, "p", 7, NOON, "0.0.2"),
            (3, "p", 8, NOON, "0.0.3"),
        ]
        assert (subscription.run(), subscription.lost) == (3, 0)
    live.submit(sample(4))
    assert (len(seen), space.history.catch_up().version) == (3, version)
    assert not list(Path(space.root, "data").iterdir())


def test_columns_bring_producers_numbers_and_times(live):
    times = [NOON.replace(microsecond=n) for n in range(100)]
    table = pa.table({"n": range(100), "text": ["x" * 30_000] * 100, "who": ["a", "b"] * 50, "at": times})
    with live.subscribe() as rows, live.subscribe() as batches:
        live.submit(table, columns=Columns(producer="who", sequence="n", event_time="at"))
        found = sorted((e.values["n"], e.producer, e.sequence, e.event_time) for e in rows.events())
        assert found == [(n, "ab"[n % 2], n, times[n]) for n in range(100)]
        assert sum(delivery.batch.num_rows for delivery in batches.deliveries()) == 100


def test_events_of_a_later_version_reach_the_subscribers_type(space):
    loads = space.create_channel("loads", OLD, live=True)
    with (
        loads.subscribe() as old,
        loads.subscribe({NEW: None}, filter="{ return input.cpus > 1; }", on_reject="drop") as new,
    ):
        loads.submit({"total": 6.0, "cpus": 2}, format=NEW)
        with loads.sender(format=NEW) as sender:
            sender.send({"total": 1.0, "cpus": 1})
            with pytest.raises(PbioError, match="PBIO_BAD_VALUE"):
                sender.send({"total": "much", "cpus": 1})
        assert [event.values for event in old.events()] == [{"average": 3.0}, {"average": 1.0}]
        assert [event.values for event in new.events()] == [{"total": 6.0, "cpus": 2}]
    with pytest.raises(PbioError, match="PBIO_REJECTED"):
        loads.submit({"n": 1, "text": ""}, format=space.create_channel("other", SAMPLE).format)


@pytest.mark.more
@pytest.mark.parametrize("is_single", [True, False])
def test_modulators_run_at_the_source_and_follow_changes_at_once(space, live, is_single):
    def submit(*some):
        for rows in [sample(n) for n in some] if is_single else [[sample(n) for n in some]]:
            live.submit(rows)

    seen, other = [], again(space).channel("live")
    bound = Modulator(filter="{ return 12 / input.n < param.most; }", parameters={"most": 5})
    mine = other.subscribe(
        seen.append, modulator=bound, demodulator=lambda event: event.values["n"], fail_on_loss=False
    )
    with other.subscribe(modulator=bound, fail_on_loss=False) as equal:
        submit(1, 0, 3)
        mine.set_parameters({"most": 20})
        submit(1, 2)
        mine.replace(**TWICE, demodulator=lambda event: event.values)
        submit(4)
        assert (seen, numbers(equal.events())) == ([3, 1, 2, {"m": 8}], [3, 4])
    mine.close()
    assert [info.name for info in space.channels()] == ["live"]


def test_only_code_with_a_subscriber_runs_and_each_source_has_its_state(space, live):
    calls = []
    counted = ecode.service("int counted()", lambda: calls.append(1) or 1)
    half = space.derive_channel(
        "half", live, filter="{ static int k; return counted() && k++ % 2; }", services=["int counted()"]
    )
    twice = space.derive_channel("twice", half, **TWICE)
    assert (twice.is_live, twice.status, space.derivations()) == (True, "live", [])
    sources = [ChannelSpace.open(space.root, source=Source("s", [counted])).channel("live") for _ in range(2)]
    sources[0].submit(sample(9))
    with twice.subscribe() as subscription:
        for n in range(4):
            sources[n % 2].submit(sample(n))
        assert ([event.values["m"] for event in subscription.events()], len(calls)) == ([4, 6], 4)


@pytest.mark.more
def test_state_stays_with_code_that_declares_the_same(space, live):
    counting = {"transform": "{ output.m = ++state.k; return 1; }", "type": TWICE["type"], "state": {"k": 0}}
    with live.subscribe(modulator=Modulator(**counting)) as subscription:
        live.submit([sample(0)] * 2)
        subscription.replace(**counting | {"transform": "{ output.m = -++state.k; return 1; }"})
        live.submit(sample(0))
        subscription.replace(**counting | {"state": {"k": 10, "other": 0}})
        live.submit(sample(0))
        assert [event.values["m"] for event in subscription.events()] == [1, 2, -3, 11]


def test_period_runs_for_a_quiet_producer(live):
    code = {"filter": "{ state.sum += input.n; return 0; }", "state": {"sum": 0}, "every": 0.02}
    summary = Modulator(**code, period="{ output.n = state.sum; state.sum = 0; return output.n > 0; }")
    with live.subscribe(modulator=summary) as subscription:
        live.submit([sample(3), sample(4)])
        assert next(subscription.events(None)).values["n"] == 7


def test_a_subscriber_hears_of_refused_and_suspended_code(live, caplog):
    refused = live.subscribe(modulator=Modulator(filter="{ return clock() > 0; }", services=["clock"]))
    live.submit(sample(1))
    assert "does not grant the service 'clock'" in next(iter(refused.refusals.values()))
    refused.close()
    with live.subscribe(
        modulator=Modulator(filter="{ return 1 / input.n; }", max_traps=3), fail_on_loss=False
    ) as trapping:
        for n in (0, 0, 1, 0, 0, 1, 0, 0, 0, 1):
            live.submit(sample(n))
        assert (numbers(trapping.events()), [gap.size for gap in trapping.gaps]) == ([1, 1], [2, 2, 4])
        assert next(iter(trapping.refusals.values())).startswith("suspended: 3 events in a row")
    assert "has refused this reader's code on live" in caplog.text


def test_a_failing_handler_fails_its_subscriber_alone(live):
    seen = []
    with live.subscribe(lambda event: seen.append(1 / event.values["n"])) as subscription:
        live.submit([sample(0), sample(2)], delivery="sync")
        assert seen == [0.5]
        with pytest.raises(ZeroDivisionError):
            subscription.run()
        assert subscription.run() == 2


def test_a_handler_may_submit(live):
    seen = []

    def count_down(event):
        if event.values["n"]:
            live.submit(sample(event.values["n"] - 1))
        seen.append(event.values["n"])

    with live.subscribe(count_down):
        live.submit(sample(2000))
    assert seen == list(range(2000, -1, -1))


def test_events_that_a_failing_filter_costs_go_to_on_gap(live):
    gaps = []
    with live.subscribe(filter="{ return 1 / input.n; }", on_gap=gaps.append) as subscription:
        live.submit([sample(0), sample(1)])
        with pytest.raises(PbioError, match="PBIO_TRAP"):
            list(subscription.events())
        assert [event.values["n"] for event in subscription.events()] == [1]
    assert [gap.size for gap in gaps] == [subscription.lost] == [1]


def test_a_full_queue_loses_events_and_says_how_many(live):
    found = []
    with live.subscribe(capacity=2500, max_wait=0, on_gap=found.append) as subscription:
        for some in (range(10), range(10, 14)):
            for n in some:
                live.submit(sample(n, 1000))
            for event in subscription.events():
                found.append(event.values["n"])
    assert [getattr(one, "size", one) for one in found] == [0, 1, 8, 10, 11, 2]
    assert subscription.lost == 10


def test_by_default_a_gap_is_an_error_once(live):
    with live.subscribe(capacity=1, max_wait=0.01) as subscription:
        live.submit(sample(0))
        with pytest.raises(NotDeliveredError):
            live.submit(sample(1), delivery="sync")
        events = subscription.events()
        assert next(events).values["n"] == 0
        live.submit(sample(2))
        with pytest.raises(PbioError, match=r"PBIO_EVENTS_GONE.*lost 1 event "):
            next(events)
        assert numbers(subscription.events()) == [2]


def test_a_full_queue_holds_the_source_back(live):
    with live.subscribe(capacity=1, max_wait=60) as subscription:
        source = threading.Thread(target=lambda: [live.submit(sample(n)) for n in range(200)])
        source.start()
        events = subscription.events(None)
        assert [next(events).values["n"] for _ in range(200)] == list(range(200))
        source.join()


def test_a_value_that_python_lacks_costs_one_event(space):
    days = space.create_channel("days", {"e": {"day": "date"}}, live=True)
    with days.subscribe() as subscription:
        days.submit(pa.table({"day": pa.array([1, 2932897, 2], pa.date32())}))
        events = subscription.events()
        assert next(events).values == {"day": date(1970, 1, 2)}
        with pytest.raises(PbioError, match="PBIO_BAD_VALUE"):
            next(events)
        assert [event.values for event in subscription.events()] == [{"day": date(1970, 1, 3)}]


@pytest.mark.more
def test_a_dropped_channel_ends_both_sides(space, live):
    subscription = live.subscribe()
    live.submit(sample(1))
    again(space).drop_channel("live")
    with pytest.raises(PbioError, match="PBIO_UNKNOWN_CHANNEL"):
        live.submit(sample(2))
    events = subscription.events(None)
    assert next(events).values["n"] == 1
    with pytest.raises(PbioError, match="PBIO_UNKNOWN_CHANNEL"):
        next(events)


def test_a_recording_stores_events_with_their_producers_and_times(space, live):
    odd = space.derive_channel("odd", live, filter="{ return input.n % 2; }")
    with space.record("live", "all") as whole, space.record(odd, "some"):
        live.submit(sample(1), producer="p", event_time=NOON, delivery="sync")
        assert numbers(everything(space.channel("all"))) == [1]
        with live.sender(producer="q") as sender:
            for n in range(2, 500):
                sender.send(sample(n))
    first, *others = everything(space.channel("all"))
    assert (first.producer, first.event_time, others[0].producer, whole.events) == ("p", NOON, "q", 499)
    assert numbers(others) == list(range(2, 500))
    assert numbers(everything(space.channel("some"))) == list(range(1, 500, 2))


def test_a_recording_that_cannot_store_says_so_to_both_sides(space, live):
    recording = space.record(live, "all")
    space.drop_channel("all")
    with pytest.raises(NotDeliveredError):
        live.submit(sample(1), delivery="sync")
    with pytest.raises(PbioError, match="PBIO_UNKNOWN_CHANNEL"):
        recording.close()


MISTAKES = {
    "keeps no events": lambda space, live: space.create_channel("other", SAMPLE, live=True, keep="1d"),
    "and live": lambda space, live: space.create_channel("live", SAMPLE, exist_ok=True),
    "start= needs kept events": lambda space, live: live.subscribe(start="earliest"),
    "name= needs kept events": lambda space, live: live.subscribe(name="me"),
    "more than 60 s": lambda space, live: live.subscribe(max_wait="1h"),
    "go to the handlers": lambda space, live: next(live.subscribe(print).events()),
    "for live channels": lambda space, live: space.create_channel("other", SAMPLE).subscribe(max_wait=1),
    "pbio space record": lambda space, live: space.publish([Submission("live", [sample(1)])]),
    "is not live": lambda space, live: space.record(space.create_channel("other", SAMPLE), "all"),
    "PBIO_LIVE": lambda space, live: space.record(live, live),
    "PBIO_UNKNOWN_COLUMN": lambda space, live: live.submit({"m": 1}),
    "divide it": lambda space, live: live.submit(sample(1, 65 << 20)),
    "give LiveTcp": lambda space, live: ChannelSpace.open(space.root, tcp="127.0.0.1"),
}


@pytest.mark.parametrize("said", MISTAKES)
def test_mistakes(space, live, said):
    with pytest.raises(PbioError, match=said):
        MISTAKES[said](space, live)


def test_only_the_commit_of_a_live_channel_needs_this_release(space, live):
    space.create_channel("other", SAMPLE)
    space.history.checkpoint()
    commits = sorted(Path(space.root, "_log").glob("*.json"))
    assert [json.loads(path.read_text())["version"] for path in commits] == [4, 3]
    assert [info.is_live for info in again(space).channels()] == [True, False]
    assert space.vacuum().channels == ()


def test_a_folder_of_sockets_that_others_can_enter_is_refused(live, runtime):
    Path(runtime).mkdir(0o755)
    with pytest.raises(PbioError, match=r"PBIO_LIVE.*not private"):
        live.subscribe()


def test_sync_returns_for_an_event_that_the_filter_of_a_reader_leaves_out(live):
    with live.subscribe(filter="{ return input.n > 1; }") as mine, ThreadPoolExecutor() as pool:
        first = pool.submit(next, mine.events(None))
        try:
            live.submit(sample(1), delivery="sync")
        finally:
            live.submit(sample(2))
        assert numbers([first.result()]) == [2]


def test_an_event_of_another_thread_during_subscribe_is_no_gap(live, monkeypatch):
    add = Inlet.add
    monkeypatch.setattr(Inlet, "add", lambda *arguments: (live.submit(sample(0)), add(*arguments)))
    with live.subscribe() as mine:
        live.submit(sample(1))
        assert (numbers(mine.events()), mine.lost) == ([1], 0)


def test_a_recording_that_fails_confirms_no_event_of_its_queue(space, live, monkeypatch):
    def arrivals(subscription, timeout):
        while not subscription._feed.queue.arrivals:
            time.sleep(0.01)
        raise PbioError("PBIO_NO_ROOM", "an earlier commit has failed")

    monkeypatch.setattr(LiveSubscription, "arrivals", arrivals)
    recording = space.record(live, "all")
    with pytest.raises(NotDeliveredError):
        live.submit(sample(1), delivery="sync")
    with pytest.raises(PbioError, match="PBIO_NO_ROOM"):
        recording.close()


def test_a_handler_may_send_through_the_sender_that_calls_it_but_not_wait_for_it(live):
    def again_(event):
        if event.values["n"] < 3:
            sender.send(sample(event.values["n"] + 1))
        else:
            sender.flush()

    sender = live.sender(capacity=1)
    with live.subscribe(again_) as mine, sender:
        sender.send(sample(0))
        with pytest.raises(PbioError, match="cannot wait for the sender"):
            mine.run(None)
    assert sender.stored == 4


def test_events_still_on_their_way_to_an_earlier_subscription_are_no_start(live):
    def meanwhile(node, links):
        monkeypatch.undo()
        inlet.receive_events(other, Events(live.id, 3))
        pool.submit(live.submit, sample(0)).result()
        inlet.receive(other, Starts(2, {live.id: 9}))
        inlet.receive_events(other, Events(live.id, 9))
        return set()

    seen, other = [], "1-000000000000"
    with live.subscribe() as first, ThreadPoolExecutor() as pool, pytest.MonkeyPatch.context() as monkeypatch:
        live.submit(sample(-1))
        inlet = first._feed.queue._inlet
        inlet._sources[other] = _Source()
        monkeypatch.setattr(LiveNode, "ping", meanwhile)
        with live.subscribe(seen.append) as mine:
            live.submit(sample(1))
            assert (numbers(seen), mine.run(), mine.lost) == ([1], 1, 0)


def test_single_events_and_batches_share_one_cursor(live):
    with live.subscribe() as mine:
        for count in (3, 500):
            live.submit([sample(n) for n in range(count)])
            seen = numbers([next(mine.events())])
            seen += numbers(event for batch in mine.deliveries() for event in batch.events())
            assert seen == list(range(count))


def test_batches_of_changing_sizes_keep_their_values_and_little_memory(live):
    sent = [[sample(n, size) for n in range(count)] for count, size in ((3, 5), (1, 500_000), (900, 2), (2, 7))]
    with live.subscribe() as mine:
        for rows in sent:
            live.submit(rows)
        before = pa.total_allocated_bytes()
        batches = [delivery.batch for delivery in mine.deliveries()]
    assert [batch.to_pylist() for batch in batches] == sent
    assert pa.total_allocated_bytes() - before < 5_000_000


def test_closing_reports_what_was_not_delivered(live):
    gaps = []
    with live.subscribe(on_gap=gaps.append) as mine:
        live.submit([sample(n) for n in range(500)])
        live.submit(sample(500))
        next(mine.events())
    assert ([(gap.size, gap.reason) for gap in gaps], mine.lost) == ([(500, "the subscription was closed")], 500)


def test_ctrl_c_while_a_message_is_decoded_costs_no_event(live):
    def interrupted(*_):
        del mine._feed._cursor._maker.message_to_rows
        raise KeyboardInterrupt

    with live.subscribe() as mine:
        live.submit([sample(0), sample(1)])
        mine._feed._cursor._maker.message_to_rows = interrupted
        with pytest.raises(KeyboardInterrupt):
            next(mine.events())
        assert numbers(mine.events()) == [0, 1]


@pytest.mark.parametrize(("kind", "keywords"), [(MessageRows, {}), (Delivery, {"filter": "{ return 1; }"})])
def test_ctrl_c_while_events_are_made_of_a_batch_doubles_none(live, monkeypatch, kind, keywords):
    def interrupted(batch):
        monkeypatch.undo()
        yield next(iter(batch.events()))
        raise KeyboardInterrupt

    with live.subscribe(**keywords) as mine:
        live.submit([sample(n) for n in range(500)])
        monkeypatch.setattr(kind, "events", interrupted)
        with pytest.raises(KeyboardInterrupt):
            next(mine.events())
        assert numbers(mine.events()) == [*range(500)]


@pytest.mark.more
def test_ctrl_c_in_submit_does_not_part_the_state_of_a_modulator_from_its_events(live, monkeypatch):
    def interrupted(*arguments):
        monkeypatch.undo()
        signal.raise_signal(signal.SIGINT)
        LiveDeriver._send_made(*arguments)

    waiting = {"filter": "{ state.n += 1; return 1; }", "dequeue": "{ state.n -= 1; return state.n == 0; }"}
    before = signal.signal(signal.SIGINT, signal.default_int_handler)
    try:
        with live.subscribe(modulator=Modulator(state={"n": 0}, **waiting)) as mine:
            monkeypatch.setattr(LiveDeriver, "_send_made", interrupted)
            with pytest.raises(KeyboardInterrupt):
                live.submit(sample(0))
            live.submit(sample(1))
            assert numbers(mine.events()) == [0, 1]
    finally:
        signal.signal(signal.SIGINT, before)


@pytest.mark.more
def test_values_have_the_same_types_alone_and_in_a_batch(space):
    ids = space.create_channel("ids", {"ids": {"one": "uint64", "many": "uint64[]"}}, live=True)
    with ids.subscribe() as mine:
        for count in (1, 100):
            ids.submit([{"one": 2**64 - 1, "many": [1]}] * count)
        assert {repr(event.values) for event in mine.events()} == {
            repr({"one": Decimal(2**64 - 1), "many": [Decimal(1)]})
        }
