"""A new reader with a modulator gets the stored events that it asks for, and then those that sources derive."""

import asyncio
import json
import random
import time
from datetime import UTC, datetime
from itertools import islice

import pytest

import pbio_spark as pbio
from pbio_spark import Modulator, PbioError, evolve
from pbio_spark.channels.derive import control
from tests.channels.spaces import again
from tests.channels.subscribe.test_new_code import HIGH, LOAD, NOW, TWICE, rows
from tests.selection import sample
from tests.spark.channels.query import Query
from tests.spark.local import load

COUNTING = Modulator(filter="{ static int n = 0; return ++n && input.load > 10; }")


@pytest.fixture
def loads(space):
    return space.create_channel("loads", LOAD)


def firsts(events):
    return [next(iter((event if isinstance(event, dict) else event.values).values())) for event in events]


def to_options(code, start):
    given = {"filter": code.filter, "transform": code.transform, "type": code.type}
    where = {"startingTimestamp": start.isoformat()} if isinstance(start, datetime) else {"startingOffsets": start}
    return {"channel": "loads", "modulator": json.dumps({key: one for key, one in given.items() if one}), **where}


def subscriber(space, code, start, name=None):
    subscription = again(space).channel("loads").subscribe(modulator=code, start=start, name=name)
    return lambda: firsts(subscription.events())


def named_subscriber(space, code, start):
    subscriber(space, code, start, "pager")  # and is killed at once
    return subscriber(space, code, "latest", "pager")


def stream(space, code, start, **options):
    query = Query(space, **to_options(code, start), **options)
    return lambda: firsts(row for batch in query.batches() for row in batch)


def named_stream(space, code, start):
    stream(space, code, start, subscriber="pager")
    return stream(space, code, "latest", subscriber="pager")


def batch(space, code, start):
    load(space.root, **to_options(code, start))
    return lambda: firsts(load(space.root, **to_options(code, start)))


readers = pytest.mark.parametrize("reader", [subscriber, named_subscriber, stream, named_stream, batch])


@pytest.mark.more
@readers
@pytest.mark.parametrize(("code", "factor"), [(HIGH, 1), (TWICE, 2)], ids=["filter", "transform"])
@pytest.mark.parametrize("start", ["earliest", "time", "commit", "event"])
@pytest.mark.parametrize("shared_since", [None, 0, 2])
@pytest.mark.release_cases("2-*", "*-time-transform-*", "*-commit-*", "*-earliest-filter-*")
def test_each_start_gets_each_event_once(loads, caplog, reader, code, factor, start, shared_since):
    starts, others = {"earliest": "earliest"}, []
    for number, values in enumerate([(11, 1), (12, 2, 13, 14), (3, 15)]):
        if number == shared_since:
            others.append(loads.subscribe(modulator=code))
        if number == 1:
            time.sleep(0.002)
            starts["time"] = datetime.now(UTC)
        version = loads.submit(rows(*values)).version
        if number == 1:
            starts |= {"commit": f"{version}.0.0", "event": f"{version}.0.2"}
    read = reader(loads.space, code, starts[start])
    loads.submit(rows(16, 4))
    first = {"earliest": 11, "event": 13}.get(start, 12)
    assert read() == [factor * value for value in range(first, 17)]
    assert caplog.messages == []


@readers
def test_code_with_state_is_an_error_only_at_stored_events(loads, monkeypatch, reader):
    monkeypatch.setenv("PBIO_STRICT", "false")
    read = reader(loads.space, COUNTING, "earliest")
    loads.submit(rows(1, 11))
    assert read() == [11]
    loads.unsubscribe("pager")
    for _ in range(2):
        with pytest.raises(PbioError, match="PBIO_EVENTS_GONE"):
            reader(loads.space, Modulator(filter="{ static int n = 0; return ++n; }"), "earliest")


@readers
@pytest.mark.parametrize("when", [None, "subscribed"])
def test_events_that_come_while_the_code_is_installed(loads, monkeypatch, reader, when):
    def watch(*args, watch=control.watch):
        monkeypatch.undo()
        loads.submit(rows(12, 1))
        return watch(*args)

    loads.submit(rows(11))
    monkeypatch.setattr(control, "watch", watch)
    assert reader(loads.space, Modulator(filter=HIGH.filter, when=when), "earliest")() == [11, 12]


@readers
def test_stored_events_of_earlier_versions_reach_the_version_of_the_code(loads, reader):
    loads.submit(rows(0.25, 0.75))
    later = evolve(LOAD, {"node": {"percent": "float64"}}, changes={"load": "percent / 100.0"})
    loads.space.evolve_channel("loads", later).submit([{"percent": 80.0}, {"percent": 1.0}])
    loads.space.compact()
    loads.space.vacuum(**NOW)
    assert reader(loads.space, Modulator(filter="{ return input.percent > 50; }"), "earliest")() == [75, 80]


@readers
def test_a_trap_on_a_stored_event_is_an_error(loads, reader):
    loads.submit(rows(2, 0))
    with pytest.raises(PbioError, match="PBIO_EVENTS_GONE"):
        reader(loads.space, Modulator(filter="{ return 4 / (int) input.load; }"), "earliest")()


def test_a_batch_counts_and_skips_only_what_the_code_has_made(loads):
    loads.submit(rows(*range(20_000)))
    negative = Modulator(transform="{ output.load = -input.load; return input.load < 3; }", type=LOAD)
    options = to_options(negative, "earliest")
    assert firsts(load(loads.space.root, filter="{ return input.load < 0; }", **options)) == [-1, -2]
    assert pbio.scan(loads.space.root, **options).count() == 3


def test_seek_goes_back_to_stored_events_and_on_to_the_latest(loads):
    loads.submit(rows(11, 1))
    with loads.subscribe(modulator=HIGH) as pager:
        loads.submit(rows(12))
        assert firsts(pager.events()) == [12]
        pager.seek("earliest")
        first = pager.position
        assert firsts(pager.events()) == [11, 12]
        pager.position = first
        assert firsts([next(pager.events())]) == [11]
        pager.seek("latest")
        loads.submit(rows(13))
        assert firsts(pager.events()) == [13]


def test_async_for_gets_stored_events(loads):
    async def take_two(subscription):
        return [await anext(aiter(subscription)) for _ in range(2)]

    loads.submit(rows(11, 1))
    with loads.subscribe(modulator=HIGH, start="earliest") as pager:
        loads.submit(rows(12))
        assert firsts(asyncio.run(take_two(pager))) == [11, 12]


@pytest.mark.triggers
@pytest.mark.parametrize("name", [{}, {"subscriber": "pager"}], ids=["anonymous", "named"])
@pytest.mark.parametrize("seed", sample(range(24), in_ci=2))
def test_a_stream_that_is_stopped_and_killed_gets_each_event_once(loads, name, seed):
    draw, published, seen = random.Random(seed), [], []

    def publish(most):
        published.extend(new := range(len(published), len(published) + draw.randint(1, most)))
        loads.submit(rows(*new))

    for _ in range(3):
        publish(5)
    odd = Modulator(transform="{ output.load = input.load; return (int) input.load % 2; }", type=LOAD)
    options = to_options(odd, "earliest") | name | {"maxRecordsPerTrigger": 2}
    query = Query(loads.space, **options)
    for _ in range(14):
        end = query.end()
        if draw.random() < 0.5:
            if draw.random() < 0.5:
                query.planner.stop()
            publish(2)  # so no limit divides the modulator's events of a commit
            query = Query(loads.space, query.offset, **options)
        seen += firsts(row for task in query.tasks(end) for row in task)
        query.offset = end
    seen += firsts(row for rest in query.batches() for row in rest)
    assert seen == published[1::2]


@pytest.mark.triggers
def test_a_stream_that_was_stopped_among_derived_events_of_a_commit_loses_only_these(loads):
    options = to_options(HIGH, "latest") | {"maxRecordsPerTrigger": 1}
    query = Query(loads.space, **options)
    loads.submit(rows(1, 11, 12))
    assert query.batch() == rows(11)
    query.planner.stop()
    loads.submit(rows(13))
    with pytest.raises(PbioError, match="PBIO_EVENTS_GONE"):
        Query(loads.space, query.offset, **options).batch()
    assert Query(loads.space, query.offset, failOnDataLoss=False, **options).batches() == [rows(13)]


@pytest.mark.triggers
def test_a_stream_can_give_up_its_modulator_among_stored_events(loads):
    loads.submit(rows(11, 1, 12))
    query = Query(loads.space, maxRecordsPerTrigger=1, **to_options(HIGH, "earliest"))
    assert query.batch() == rows(11)
    assert query.planner.reportLatestOffset()["unread"]["records"] == 2
    assert Query(loads.space, query.offset, channel="loads").batches() == [rows(1, 12)]


@pytest.mark.parametrize("is_stopped", [False, True])
def test_a_checkpoint_from_before_the_stored_events_were_read_goes_on_without_them(loads, is_stopped):
    loads.submit(rows(11))
    options = to_options(HIGH, "1.0.0")
    query = Query(loads.space, **options)
    assert query.offset["version"] == 2
    of_release_1_8 = {key: value for key, value in query.offset.items() if key != "backlogEnd"} | {"version": 1}
    if is_stopped:
        query.planner.stop()
    loads.submit(rows(12))
    restarted = Query(loads.space, of_release_1_8, **options)
    assert restarted.batches() == [rows(12)]
    assert restarted.offset["version"] == 1


def test_earliest_does_not_skip_events_that_only_the_channel_still_keeps(space):
    loads, code = space.create_channel("loads", LOAD, keep="subscribed"), to_options(HIGH, "earliest")
    loads.subscribe(name="slow")
    loads.submit(rows(11))
    pager = loads.subscribe(modulator=HIGH, name="pager", start="earliest")
    loads.submit(rows(12))
    assert firsts(load(space.root, **code)) == firsts(pager.events()) == [11, 12]
    pager.acknowledge()
    space.vacuum(**NOW)
    assert subscriber(space, HIGH, "earliest")() == [11, 12]
    with pytest.raises(PbioError, match="PBIO_EVENTS_GONE"):
        load(space.root, **code)
    assert firsts(load(space.root, **code, failOnDataLoss=False)) == [11]


def test_the_position_of_the_first_event_of_removed_code_skips_no_commit(space, loads):
    with loads.subscribe(modulator=HIGH) as earlier:
        version = loads.submit(rows(1, 11, 12)).version
        position = next(earlier.events()).position
    loads.submit(rows(13))
    with pytest.raises(PbioError, match=rf"PBIO_BAD_OFFSET[\s\S]*'{version}.0.0' reads all.*'{version + 1}.0.0' none"):
        loads.subscribe(modulator=HIGH, start=position)
    assert [subscriber(space, HIGH, f"{one}.0.0")() for one in (version, version + 1)] == [[11, 12, 13], [13]]


def test_a_name_that_has_read_a_commit_does_not_get_it_again_from_shared_code(space, loads):
    with loads.subscribe(modulator=HIGH):
        with loads.subscribe(name="pager") as plain:
            loads.submit(rows(1, 11, 12))
            assert firsts(islice(plain.events(), 3)) == [1, 11, 12]
            plain.acknowledge()
        loads.submit(rows(13))
        assert subscriber(space, HIGH, "latest", "pager")() == [13]


def test_a_named_stream_that_has_failed_to_start_takes_its_next_start(space, loads):
    loads.submit(rows(11))
    with pytest.raises(PbioError, match="nope"):
        Query(space, **to_options(HIGH, "latest"), subscriber="pager", filter="{ return input.nope; }")
    loads.submit(rows(12))
    assert firsts(Query(space, **to_options(HIGH, "earliest"), subscriber="pager").batch()) == [11, 12]


def test_a_stopped_stream_does_not_judge_its_backlog_by_later_parameters(space, loads):
    space.create_parameters("bounds", {"least": 10.0})
    options = {"channel": "loads", "modulator": "{ return input.load > param.least; }", "parameters": "bounds"}
    query = Query(space, **options)
    query.planner.stop()
    loads.submit(rows(12))
    space.set_parameters("bounds", {"least": 20.0})
    with pytest.raises(PbioError, match="PBIO_EVENTS_GONE"):
        Query(space, query.offset, **options).batch()
