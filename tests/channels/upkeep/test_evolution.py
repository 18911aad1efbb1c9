"""`evolve_channel`: everybody who knows an earlier version carries on, or nothing changes."""

import json
from datetime import timedelta
from decimal import Decimal
from pathlib import Path

import pyarrow as pa
import pytest

import pbio_spark as pbio
from pbio_spark.channels import Concentrator, Publisher, Submission, problems
from pbio_spark.channels.log.files import Folder
from pbio_spark.channels.upkeep import retention
from pbio_spark.channels.upkeep.evolution import Evolution
from tests.channels.concentrator.conftest import sockets  # noqa: F401
from tests.channels.live.conftest import runtime  # noqa: F401
from tests.channels.sensors import PLAIN_V2, V1, V2, V3, C, F, row
from tests.channels.spaces import again, values
from tests.unreadable import as_other_writers

HOT = "{ return input.temp > 200 && input.rh > 0; }"
DIVIDING = pbio.evolve(V1, PLAIN_V2, changes={"rh": "humidity"}, upgrade={"site": '10 / n > 1 ? "a" : "b"'})
ONLY_UNIT = pbio.evolve(V1, {"sensor": {"n": "int64", "rh": "float64", "temp": C}}, changes={})


@pytest.fixture
def sensors(space):
    channel = space.create_channel("sensors", V1)
    channel.submit(row(1, 1))
    return channel


def taken(subscription):
    return [event.values for event in subscription.events()]


def current(channel):
    """The events in the type that the channel has now."""
    return values(again(channel.space).channel(channel))


def stored(space):
    return sorted(path for path in Path(space.root).rglob("*") if path.is_file())


def before(monkeypatch, owner, method, action):
    """Another program is faster, once."""
    original = getattr(owner, method)

    def late(*arguments, **keywords):
        monkeypatch.setattr(owner, method, original)
        action()
        return original(*arguments, **keywords)

    monkeypatch.setattr(owner, method, late)


@pytest.mark.more
def test_publishers_and_subscribers_of_all_versions_meet(space, sensors):
    old, sender = sensors.subscribe(start="earliest"), sensors.sender(producer="old")
    other = again(space)
    middle = other.evolve_channel("sensors", V2).subscribe(start="earliest")
    assert other.evolve_channel("sensors", V3).format == sensors.format == V3
    with sender:
        sender.send(row(1, 2))
    for version in (1, 2, 3):
        sensors.submit(row(version, 10 + version))
        again(space).publish([Submission("sensors", pa.Table.from_pylist([row(version, 20 + version)]))])
        with again(space).channel("sensors").sender() as restarted:
            restarted.send(row(version, 30 + version))
    sensors.submit(row(2, 42), format=PLAIN_V2)
    numbers = [1, 2, 11, 21, 31, 12, 22, 32, 13, 23, 33, 42]
    sites = [None] * 5 + ["roof"] * 7
    assert taken(old) == [row(1, n) for n in numbers]
    assert taken(middle) == [row(2, *pair) for pair in zip(numbers, sites, strict=True)]
    assert current(sensors) == [row(3, *pair) for pair in zip(numbers, sites, strict=True)]
    assert list(problems(space)) == []


def test_an_added_field_needs_no_transform(space, sensors):
    old = sensors.subscribe(start="earliest")
    space.evolve_channel(sensors, {"sensor": {"n": "int64", "rh": "float64", "temp": F, "site": "string"}})
    sensors.submit([row(1, 2)])
    sensors.submit([row(1, 3) | {"site": "roof"}])
    assert [event["site"] for event in current(sensors)] == [None, None, "roof"]
    assert taken(old) == [row(1, n) for n in (1, 2, 3)]


def test_a_widened_field_takes_large_values(space):
    small = {"count": {"n": "int32"}}
    counts = space.create_channel("counts", small)
    counts.submit({"n": 1})
    space.evolve_channel("counts", pbio.evolve(small, {"count": {"n": "int64"}}, changes={}))
    counts.submit({"n": 2**40})
    assert current(counts) == [{"n": 1}, {"n": 2**40}]


@pytest.mark.more
def test_code_goes_on_seeing_its_version(space, sensors):
    hot = space.derive_channel("hot", sensors, filter=HOT)
    summed = "{ state.sum += input.rh; output.sum = state.sum; return 1; }"
    sums = space.derive_channel("sums", hot, transform=summed, type={"sum": {"sum": "float64"}}, state={"sum": 0.0})
    sensors.submit(row(1, 2))
    space.evolve_channel(sensors, V2)
    cool = space.derive_channel("cool", "sensors", filter="{ return input.temp < 200 && input.humidity > 0; }")
    below = space.derive_channel("below", cool, filter="{ return input.humidity > 0; }")
    for version in (1, 2):
        again(space).channel("sensors").submit(row(version, 4))
    assert values(hot) == [row(1, 2), row(1, 4), row(1, 4)]
    assert values(sums) == [{"sum": 1.0}, {"sum": 3.0}, {"sum": 5.0}]
    assert values(cool) == values(below) == [row(2, 4, None), row(2, 4)]
    assert again(space).derive_channel("hot", "sensors", filter=HOT, exist_ok=True).id == hot.id
    space.replace_channel("hot", filter="{ return input.humidity > 0; }")
    sensors.submit(row(1, 6))
    assert (values(hot)[-1], current(hot)[-1]) == (row(1, 6), row(2, 6, None))


def test_a_subscriber_with_code_returns_to_it(space, sensors):
    sensors.subscribe(modulator=pbio.Modulator(filter=HOT), name="hot").close()
    space.evolve_channel(sensors, V2).submit(row(2, 2))
    returned = again(space).channel("sensors").subscribe(modulator=pbio.Modulator(filter=HOT), name="hot")
    assert taken(returned) == [row(1, 2)]


def test_rows_that_fit_two_meanings_keep_the_one_that_their_program_knows(space, sensors):
    other = again(space)
    other.evolve_channel("sensors", ONLY_UNIT)
    sensors.submit(row(1, 2))
    again(space).create_channel("sensors", V1, exist_ok=True).submit(row(1, 3))
    celsius = row(1, 4) | {"temp": 100.0}
    again(space).create_channel("sensors", ONLY_UNIT, exist_ok=True).submit(celsius)
    for program in (other, again(space)):
        for events in (celsius, pa.Table.from_pylist([celsius])):
            with pytest.raises(pbio.PbioError, match=r"PBIO_REJECTED.*temp has different meanings"):
                program.channel("sensors").submit(events)
    other.channel("sensors").submit(celsius, format=ONLY_UNIT)
    noted = pa.schema(
        [("n", pa.int64()), ("rh", pa.float64()), pa.field("temp", pa.float64(), metadata={"units": "degF"})]
    )
    again(space).channel("sensors").submit(pa.Table.from_pylist([row(1, 5)], noted))
    assert [event["temp"] for event in current(sensors)] == [100.0] * 6


@pytest.mark.more
def test_further_columns_reach_all_versions(space, sensors):
    old = sensors.subscribe()
    space.evolve_channel(sensors, V2)
    for version in (1, 2):
        sensors.submit(pa.Table.from_pylist([row(version, 2) | {"more": 7}]))
    assert taken(old) == [row(1, 2)] * 2
    assert current(sensors)[1:] == [row(2, 2, None), row(2, 2)]


@pytest.mark.more
def test_an_unlinked_type_joins_the_version_that_it_fills(space, sensors):
    old, hot = sensors.subscribe(), space.derive_channel("hot", sensors, filter=HOT)
    sensors.submit(pa.Table.from_pylist([row(1, 2) | dict.fromkeys("abcdefg", 7)]))
    space.evolve_channel(sensors, V2)
    sensors.submit(row(2, 3) | {"more": 7}, format={"probe": PLAIN_V2["sensor"] | {"more": "int32"}})
    assert taken(old) == values(hot) == [row(1, 2), row(1, 3)]
    table = pbio.read_arrow(space.root, channel="sensors", readerFormat=V2)
    assert current(sensors) == table.to_pylist() == [row(2, 1, None), row(2, 2, None), row(2, 3)]


@pytest.mark.more
@pytest.mark.parametrize(
    ("new", "reason"),
    [
        (PLAIN_V2, "subscribers of version 1 .* could not read the new events"),
        ({"other": {"text": "string"}}, "subscribers of version 1"),
        (
            pbio.evolve(V1, {"sensor": {"n": "int64", "a": "float64", "temp": F}}, changes={"rh": "a * a"}),
            "events of version 1 .* would lose values: their fields are made from a",
        ),
        (
            pbio.evolve(V1, {"sensor": {"n": "int64", "temp": F}}, changes={"rh": None}),
            "the derived channel 'below' reads rh",
        ),
        (DIVIDING, r"not all kept events from 5\.0\.0 on.*zero"),
    ],
    ids=["no transform", "unrelated", "no way up", "derivation", "event"],
)
def test_a_refusal_says_why_and_changes_nothing(space, sensors, new, reason):
    space.derive_channel("all", sensors, filter="{ return input.n >= 0; }")
    space.derive_channel("below", "all", filter=HOT)
    sensors.submit(row(1, 0))
    files = stored(space)
    with pytest.raises(pbio.PbioError, match=f"(?s)PBIO_CANNOT_EVOLVE.*{reason}"):
        space.evolve_channel(sensors, new, keep="1d")
    assert (stored(space), sensors.format, sensors.info.keep) == (files, V1, "always")


def evolve_events(space, old, new, event, **step):
    """Evolves a channel with one event, in a program that has just started."""
    old, new = {"r": old}, {"r": new}
    space.create_channel("c", old).submit(event)
    return again(space).evolve_channel("c", pbio.evolve(old, new, **step))


@pytest.fixture
def opened(monkeypatch):
    """The data files that are opened."""
    paths, original = [], Folder.open

    def record(folder, path):
        if path.startswith("data/"):
            paths.append(path)
        return original(folder, path)

    monkeypatch.setattr(Folder, "open", record)
    return paths


KEPT = {"text": "string", "price": {"type": "int64", "logical": "decimal(6,2)"}, "pair": "float64[2]"}
KEPT_VALUES = {"text": "a", "price": Decimal("1.50"), "pair": [1.0, 2.0]}


@pytest.mark.more
@pytest.mark.parametrize(
    ("old", "new", "changes", "value"),
    [
        ({"x": "int32"}, {"y": "int32"}, {"x": "y"}, {"y": 212}),
        ({"x": F}, {"x": C}, {}, {"x": 100.0}),
        ({"x": F | {"type": "float32"}}, {"x": C | {"type": "float32"}}, {}, {"x": 100.0}),
        ({"x": "int32"}, {"x": "int64"}, {}, {"x": 212}),
    ],
    ids=["rename", "unit", "unit of a float32", "wider"],
)
def test_a_step_that_cannot_fail_opens_no_data_file(space, opened, old, new, changes, value):
    channel = evolve_events(space, old | KEPT, new | KEPT, {"x": 212} | KEPT_VALUES, changes=changes)
    assert opened == []
    assert values(channel) == [value | KEPT_VALUES]
    assert opened != []


@pytest.mark.more
@pytest.mark.parametrize(
    ("old", "new", "value", "step"),
    [
        ("int64", "int32", 2**40, {}),
        ("int64[2]", "int32[2]", [1, 2**40], {}),
        ("(*float64)[2]", "float64[2]", [1.0, None], {}),
        (KEPT["price"], KEPT["price"] | {"logical": "decimal(3,2)"}, Decimal(10), {}),
        ("int32", "int32", 0, {"upgrade": {"y": "10 / x"}}),
    ],
    ids=["narrower", "narrower elements", "null element", "fewer digits", "division"],
)
def test_a_step_that_can_fail_is_refused_for_a_kept_value(space, old, new, value, step):
    with pytest.raises(pbio.PbioError, match=r"PBIO_CANNOT_EVOLVE.*not all kept events"):
        evolve_events(space, {"x": old}, {"y": new}, {"x": value}, changes={"x": "y"}, **step)


def test_a_kept_number_without_a_name_stops_an_evolution(space):
    state = {"type": "enumeration", "symbols": {"off": 0, "on": 1}}
    old = {"r": {"x": state}}
    with as_other_writers():
        space.create_channel("c", old).submit(pa.table({"x": [7]}))
    with pytest.raises(pbio.PbioError, match=r"PBIO_CANNOT_EVOLVE.*not all kept events"):
        space.evolve_channel("c", pbio.evolve(old, {"r": {"y": state}}, changes={"x": "y"}))


def test_only_a_later_version_of_a_direct_channel_is_a_change(space, sensors):
    space.derive_channel("hot", sensors, filter=HOT)
    space.evolve_channel(sensors, V2)
    files = stored(space)
    for same in (V2, PLAIN_V2, V2.id.hex(), V1):
        space.evolve_channel(sensors, same, keep="always")
    for name, new, message in (
        ("hot", V2, "it is derived"),
        ("hot", None, "nothing"),
    ):
        with pytest.raises(pbio.PbioError, match=message):
            space.evolve_channel(name, new)
    assert stored(space) == files


def test_events_that_have_expired_do_not_count(clock, space, sensors):
    sensors.submit(row(1, 0))
    assert space.evolve_channel(sensors, keep=timedelta(hours=1)).info.keep == 3_600_000_000
    clock.go(hours=2)
    assert again(space).vacuum().channels == ("sensors",)
    assert space.evolve_channel(sensors, DIVIDING).format == DIVIDING


def test_a_vacuum_under_way_respects_a_longer_keep(clock, space, sensors, monkeypatch):
    space.evolve_channel(sensors, keep="1h")
    clock.go(hours=2)
    before(monkeypatch, retention, "_find_trims", lambda: again(space).evolve_channel("sensors", keep="always"))
    space.vacuum(grace=0, linger=0)
    assert values(sensors) == [row(1, 1)]


def test_a_publisher_that_loses_the_race_is_checked_again(space, sensors, monkeypatch):
    before(monkeypatch, Publisher, "commit", lambda: again(space).evolve_channel("sensors", DIVIDING))
    with pytest.raises(pbio.PbioError, match="PBIO_TRAP"):
        sensors.submit(row(1, 0))
    sensors.submit(row(1, 10))
    assert current(sensors) == [row(2, 1, "a"), row(2, 10, "b")]


def test_an_evolution_that_loses_the_race_checks_the_new_events(space, sensors, monkeypatch):
    other = again(space).channel("sensors")
    before(monkeypatch, type(space.history), "append", lambda: other.submit(row(1, 0)))
    with pytest.raises(pbio.PbioError, match="PBIO_CANNOT_EVOLVE"):
        space.evolve_channel(sensors, DIVIDING)
    assert values(sensors) == [row(1, 1), row(1, 0)]


def test_of_two_evolutions_the_second_must_serve_the_first(space, sensors, monkeypatch):
    before(monkeypatch, Evolution, "commit", lambda: again(space).evolve_channel("sensors", V2))
    with pytest.raises(pbio.PbioError, match="subscribers of version 2"):
        space.evolve_channel(sensors, ONLY_UNIT)


def test_code_that_loses_the_race_does_not_get_another_meaning(space, sensors, monkeypatch):
    before(monkeypatch, type(space.history), "append", lambda: again(space).evolve_channel("sensors", ONLY_UNIT))
    hot = space.derive_channel("hot", sensors, filter=HOT)
    sensors.submit(row(1, 2) | {"temp": 100.0}, format=ONLY_UNIT)
    assert values(hot) == [row(1, 2)]


@pytest.mark.more
def test_versions_outlast_checkpoints_compaction_and_vacuum(space, sensors):
    hot = space.derive_channel("hot", sensors, filter=HOT)
    space.evolve_channel(sensors, V2, keep="30d")
    for n in range(2, 104):
        sensors.submit(row(1 + n % 2, n))
    space.compact()
    space.vacuum(grace=0, linger=0)
    restarted = again(space)
    assert restarted.channels() == space.channels()
    restarted.evolve_channel("sensors", V3).submit(row(1, 104))
    assert values(hot) == [row(1, n) for n in range(2, 105)]
    assert [event["wet"] for event in current(sensors)] == [n / 2 for n in range(1, 105)]
    assert list(problems(restarted)) == []


def test_only_an_evolution_and_code_are_stored_in_later_format_versions(space, sensors):
    def versions():
        space.history.checkpoint()
        log = Path(space.root) / "_log"
        commits = {json.loads(path.read_bytes())["version"] for path in log.glob("*.json")}
        return commits, json.loads(max(log.glob("*.checkpoint")).read_bytes())["format"]

    assert versions() == ({3}, 2)  # which release 0.10.0 writes
    space.evolve_channel(sensors, V2)
    assert versions() == ({3, 5}, 3)  # it reads up to 4 and 2
    space.derive_channel("hot", sensors, filter=HOT)
    assert versions() == ({3, 5, 10}, 7)  # since release 1.8.0 would read its nulls as zero


@pytest.mark.usefixtures("sockets")
def test_through_a_concentrator(space, sensors):
    with Concentrator(again(space)) as concentrator:
        writer = pbio.ChannelSpace.open(space.root, concentrator="required").channel("sensors")
        writer.submit(row(1, 2))
        space.evolve_channel(sensors, DIVIDING)
        writer.submit(row(1, 3))
        writer.submit(row(2, 4))
        with pytest.raises(pbio.PbioError, match="PBIO_TRAP"):
            writer.submit(row(1, 0))
    assert concentrator.totals.events == 3
    assert current(sensors) == [row(2, 1, "a"), row(2, 2, "a"), row(2, 3, "a"), row(2, 4)]


def test_a_live_channel(space):
    live = space.create_channel("live", V1, live=True)
    hot = space.derive_channel("hot", live, filter=HOT)
    with live.subscribe() as old, hot.subscribe() as derived:
        live.submit(row(1, 1))
        evolved = again(space).evolve_channel("live", V2)
        with evolved.subscribe() as new:
            live.submit([row(2, 2)])
            live.submit(row(1, 3))
            assert taken(new) == [row(2, 2), row(2, 3, None)]
        assert taken(old) == taken(derived) == [row(1, n) for n in (1, 2, 3)]
    with space.record(live, "stored"):
        live.submit(row(1, 4), delivery="sync")
    assert values(space.channel("stored")) == [row(2, 4, None)]
    with pytest.raises(pbio.PbioError, match="keeps no events"):
        space.evolve_channel(live, keep="1d")
