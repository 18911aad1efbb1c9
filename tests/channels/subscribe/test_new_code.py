"""A named subscriber that returns with other code gets what was published meanwhile, or hears how much it misses."""

import time
from datetime import UTC, datetime

import pytest

from pbio_spark import Modulator, PbioError, evolve
from tests.channels.clock import stamp_files
from tests.channels.spaces import again
from tests.spark.channels.query import Query

LOAD = {"node": {"load": "float64"}}
HIGH = Modulator(filter="{ return input.load > 10; }")
TWICE = Modulator(
    transform="{ output.twice = 2 * input.load; return input.load > 10; }", type={"t": {"twice": "double"}}
)
NOW = {"grace": 0, "linger": 0}


def above(least):
    return Modulator(filter="{ return input.load > param.least; }", parameters={"least": least})


def rows(*loads):
    return [{"load": float(load)} for load in loads]


@pytest.fixture
def loads(space):
    return space.create_channel("loads", LOAD)


def page(channel, modulator=None, **options):
    """Starts the subscriber in a new program, and returns the first value of each event that it handles."""
    seen = []
    channel = again(channel.space).channel(channel.name)
    with channel.subscribe(seen.append, name="pager", modulator=modulator, **options) as pager:
        pager.run()
    return [next(iter(event.values.values())) for event in seen]


@pytest.mark.more
@pytest.mark.parametrize("before", [None, above(50.0), TWICE])
@pytest.mark.parametrize(("after", "wanted"), [(HIGH, [99, 20, 30]), (above(25.0), [99, 30])])
def test_new_code_begins_where_the_name_left_off(loads, caplog, before, after, wanted):
    page(loads, before)
    loads.submit(rows(77))
    assert len(page(loads, before)) == 1
    loads.submit(rows(99, 1, 20))
    loads.submit(rows(2))
    loads.submit(rows(30))
    assert page(loads, after) == wanted
    loads.submit(rows(3, 40))
    assert page(loads, after) == [40]
    assert "misses" not in caplog.text


def test_events_of_the_backlog_are_like_those_of_a_source(loads):
    page(loads)
    when = datetime(2026, 1, 1, tzinfo=UTC)
    loads.submit(rows(11, 1, 12, 13), producer="rack", sequence=0, event_time=when)
    with loads.subscribe(name="pager", modulator=TWICE, filter="{ return input.twice != 24; }") as pager:
        loads.submit(rows(14), producer="rack", sequence=4, event_time=when)
        events = list(pager.events())
    assert [event.values for event in events] == [{"twice": 22}, {"twice": 26}, {"twice": 28}]
    assert len({(one.type, one.producer, one.sequence, one.event_time, one.derivation) for one in events}) == 1
    assert [event.position.ordinal for event in events[:2]] == [0, 3]
    assert events[1].position < events[2].position


@pytest.mark.more
def test_a_subscriber_that_dies_in_its_backlog_goes_on_there(loads):
    loads.space.evolve_channel("loads", keep="subscribed")
    other = loads.subscribe(lambda _: None, name="other")
    page(loads, above(99.0))
    loads.submit(rows(11, 1, 12, 13))
    pager = loads.subscribe(name="pager", modulator=HIGH)
    assert next(pager.events()).values == {"load": 11}
    pager.acknowledge()
    loads.submit(rows(14))
    other.run()
    loads.space.vacuum(**NOW)
    loads.space.compact()
    assert page(loads, above(12.0)) == [13, 14]
    assert page(loads, HIGH) == [12, 13, 14]


def test_the_backlog_keeps_the_parameters_of_its_time_and_is_counted(loads):
    page(loads)
    loads.submit(rows(1, 11))
    with loads.subscribe(name="pager", modulator=above(5.0)) as pager:
        pager.set_parameters({"least": 50.0})
    loads.submit(rows(12, 51))
    assert loads.space.backlog(loads.space.subscribers()[-1]) == (2, 3)
    assert page(loads, above(5.0)) == [11, 51]


def test_code_that_was_replaced_before_it_caught_up_is_told(loads, caplog):
    page(loads)
    loads.submit(rows(1, 11))
    with loads.subscribe(name="pager", modulator=HIGH) as pager:
        pager.replace(TWICE)
    loads.submit(rows(12))
    assert page(loads, HIGH, fail_on_loss=False) == [24]
    assert "'pager' misses 2 events" in caplog.text
    assert "'pager' keeps the code that replaced this modulator" in caplog.text


def test_a_modulator_is_a_subscriber_of_a_channel_that_needs_one(loads):
    odd = loads.space.derive_channel("odd", loads, filter="{ return (int) input.load % 2; }", when="subscribed")
    with odd.subscribe(modulator=HIGH) as pager:
        odd.subscribe().close()
        loads.submit(rows(1, 11, 12))
        assert [event.values["load"] for event in pager.events()] == [11]
    loads.submit(rows(13))
    assert odd.info.events == 2


def test_a_commit_that_the_old_code_has_read_in_part_comes_again(loads):
    pager = loads.subscribe(name="pager", modulator=HIGH)
    loads.submit(rows(11))
    loads.submit(rows(12, 1, 13))
    events = pager.events()
    next(events)
    pager.acknowledge()
    assert [event.values["load"] for event in loads.subscribe(name="pager", modulator=above(0.0)).events()] == [
        12,
        1,
        13,
    ]
    next(events)
    pager.acknowledge()
    assert page(loads, above(5.0)) == [12, 13]


def test_code_that_the_name_has_used_keeps_its_own_position(loads):
    page(loads)
    loads.submit(rows(1, 11))
    assert page(loads, HIGH) == [11]
    assert page(loads) == [1, 11]


@pytest.mark.parametrize(("start", "wanted"), [("latest", [2, 12]), ("earliest", [1, 11, 2, 12])])
def test_a_subscriber_that_gives_up_its_modulator_loses_nothing(loads, start, wanted):
    page(loads, HIGH)
    loads.submit(rows(1, 11))
    page(loads, HIGH)
    loads.submit(rows(2, 12))
    assert page(loads, start=start) == wanted


@pytest.mark.more
@pytest.mark.parametrize("joined", ["before", "meanwhile", "trimmed", "replaced"])
def test_code_that_others_share_has_the_whole_backlog_once(loads, joined):
    loads.space.evolve_channel("loads", keep="subscribed")
    other = None if joined == "meanwhile" else loads.subscribe(lambda _: None, name="other", modulator=HIGH)
    loads.submit(rows(11))
    page(loads)
    if joined == "replaced":
        other.replace(above(99.0))
    loads.submit(rows(12, 1))
    other = other or loads.subscribe(name="other", modulator=HIGH)
    if joined == "replaced":
        other.replace(HIGH)
    if joined == "trimmed":
        other.run()
        loads.space.vacuum(**NOW)
    loads.submit(rows(13))
    assert page(loads, HIGH) == [12, 13]


def test_the_backlog_reaches_the_version_of_the_code(space):
    later = evolve(LOAD, {"node": {"percent": "float64"}}, changes={"load": "percent / 100.0"})
    old = space.create_channel("loads", LOAD)
    page(old)
    old.submit(rows(0.25, 0.75))
    new = space.create_channel("loads", later, exist_ok=True)
    new.submit([{"percent": 80.0}, {"percent": 1.0}])
    assert page(new, Modulator(filter="{ return input.percent > 50; }")) == [75, 80]


@pytest.mark.parametrize(
    "code",
    [
        Modulator(filter="{ static int n = 0; return ++n > 0; }"),
        Modulator(filter="{ return clock() > 0; }", services=["clock"]),
    ],
)
def test_code_with_state_or_services_is_told_what_it_misses(loads, caplog, code):
    page(loads)
    loads.submit(rows(1, 2, 3))
    assert page(loads, code, fail_on_loss=False) == page(loads, code) == []
    assert caplog.text.count("'pager' misses 3 events of 'loads'") == 1


@pytest.mark.more
@pytest.mark.parametrize(("cut", "said"), [(False, "2 events"), (True, "at least ")])
@pytest.mark.parametrize("after", [HIGH, None])
def test_events_that_the_parent_no_longer_has_are_counted(loads, caplog, after, cut, said):
    loads.space.evolve_channel("loads", keep="subscribed")
    other = loads.subscribe(lambda _: None, name="other")
    page(loads, above(99.0))
    loads.submit(rows(11, 12))
    other.run()
    for _ in range(210 if cut else 0):
        loads.space.create_channel("filler", LOAD, exist_ok=True).submit(rows(0))
    loads.space.vacuum(cut=cut, **NOW)
    loads.submit(rows(13))
    assert page(loads, after, fail_on_loss=False) == [13]
    assert f"'pager' misses {said}" in caplog.text


def test_traps_in_the_backlog_are_counted(loads, caplog):
    page(loads)
    loads.submit(rows(0, 2, 0))
    assert page(loads, Modulator(filter="{ return 4 / (int) input.load; }"), fail_on_loss=False) == [2]
    assert "misses 2 events" in caplog.text


def test_a_bad_event_in_the_backlog_comes_after_those_before_it(loads):
    page(loads)
    loads.submit(rows(11, 1, 12, 13))
    pager, seen = loads.subscribe(name="pager", modulator=HIGH, filter="{ return 9 / (int) (input.load - 12); }"), []
    with pytest.raises(PbioError, match=r"event \d+\.0\.2"):
        seen.extend(pager.events())
    pager.seek(f"{seen[0].position.version}.0.3")
    assert [event.values["load"] for event in (*seen, *pager.events())] == [11, 13]


def test_an_expired_subscriber_catches_up_with_its_old_code(loads, monkeypatch):
    page(loads, HIGH, expire_after="1h")
    stamp_files(monkeypatch)
    now = time.time_ns()
    for hours in (2, 5):
        monkeypatch.setattr(time, "time_ns", lambda hours=hours: now + hours * 3600 * 10**9)
        loads.space.vacuum(**NOW)
    assert len(loads.space.channels()) == 1
    loads.submit(rows(1, 11))
    assert page(loads, HIGH) == [11]


def test_a_stream_with_new_code_begins_where_its_name_left_off(loads):
    loads.submit(rows(99))
    page(loads)
    loads.submit(rows(1, 11))
    query = Query(loads.space, channel=loads.name, modulator=HIGH.filter, subscriber="pager")
    assert query.batches() == [rows(11)]


@pytest.mark.more
@pytest.mark.parametrize(("before", "after"), [(None, HIGH), (above(50.0), HIGH), (HIGH, None)])
@pytest.mark.parametrize("skips", [False, True])
def test_new_code_that_asks_for_latest_hears_of_its_backlog_and_can_skip_it(loads, caplog, before, after, skips):
    page(loads, before)
    loads.submit(rows(11, 12))
    with loads.subscribe(name="pager", modulator=after, start="latest") as pager:
        if skips:
            pager.seek("latest")
        loads.submit(rows(13))
        assert [event.values["load"] for event in pager.events()] == ([13] if skips else [11, 12, 13])
    page(loads, after, start="latest")
    assert caplog.text.count("start='latest'") == caplog.text.count("backlog of 2 events") == 1


def test_new_code_without_a_backlog_or_a_start_hears_nothing_of_latest(loads, caplog):
    page(loads)
    page(loads, HIGH, start="latest")
    loads.submit(rows(11))
    assert page(loads, above(5.0)) == [11]
    assert "start='latest'" not in caplog.text
