"""A publication does not guess the version of its rows, and each refusal has a hint that publishes the right values."""

import re

import pyarrow as pa
import pyarrow.compute as pc
import pytest

import pbio_spark as pbio
from tests.channels.spaces import again, values

FRACTION = pbio.Format.of({"node": {"id": "int64", "load": "float64"}})
PERCENT = pbio.evolve(FRACTION, FRACTION, changes={"load": "load / 100.0"})


def loads(channel):
    return [event["load"] for event in values(channel)]


def refuse(code, call, *arguments, **options):
    with pytest.raises(pbio.PbioError) as refusal:
        call(*arguments, **options)
    assert refusal.value.code == code
    return refusal.value.hint


@pytest.fixture
def percentages(tmp_path):
    pbio.write(pa.table({"id": [1], "load": [75.0]}), tmp_path / "in", writeFormat=PERCENT)
    return pbio.scan(tmp_path / "in", readerFormat="node@2")


@pytest.fixture(params=[False, True], ids=["as created", "evolved since"])
def fractions(request, space):
    """The handle of a program that counts fractions. It accepts doubts, which must change no refusal."""
    handle = pbio.ChannelSpace.open(space.root, strict=False).create_channel("c", FRACTION)
    if request.param:
        space.evolve_channel("c", PERCENT)
    return handle


def test_an_unchanged_scan_is_converted(fractions, percentages, caplog):
    fractions.submit(percentages)
    assert (loads(fractions), caplog.messages) == ([0.75], [])


def test_a_scan_cannot_be_named_another_version(fractions, percentages):
    refuse("PBIO_TAG_CONFLICT", fractions.submit, percentages, format=FRACTION)
    assert loads(fractions) == []


def test_a_table_of_another_meaning_says_whether_it_was_converted(fractions, percentages):
    as_read = pa.table(percentages)
    converted = pa.table([as_read["id"], pc.divide(as_read["load"], 100)], names=as_read.column_names)
    hint = refuse("PBIO_TAG_CONFLICT", fractions.submit, as_read)
    for table, version in zip((as_read, converted), re.findall(r"format='(\w+)'", hint), strict=True):
        fractions.submit(table, format=version)
    assert loads(fractions) == [0.75, 0.75]


def test_a_step_that_changes_only_some_values_makes_two_meanings(space):
    space.create_channel("c", FRACTION)
    squares = pbio.evolve(FRACTION, FRACTION, changes={"load": "load * load"})
    roots = pbio.evolve(squares, FRACTION, changes={"load": "sqrt(load)"})
    space.evolve_channel("c", roots)
    unnamed = again(space).channel("c")
    hint = refuse("PBIO_REJECTED", unnamed.submit, {"id": 1, "load": -4.0})
    unnamed.submit({"id": 1, "load": -4.0}, format=re.search(r"such as ([\w@]+)", hint)[1])
    assert loads(space.create_channel("c", FRACTION, exist_ok=True)) == [-4]


def test_a_number_that_another_channel_has_moved_is_refused(tmp_path):
    metres = pbio.Format.of({"trip": {"m": "float64"}})
    space = pbio.ChannelSpace.create(tmp_path, strict=False)
    trips = space.create_channel("c", metres)
    space.formats.put(pbio.evolve({"trip": {"km": "float64"}}, metres, changes={"km": "m / 1000"}))
    assert metres.id.hex() in refuse("PBIO_UNSTABLE_NUMBER", trips.submit, {"m": 5.0}, format="trip@1")
    refuse("PBIO_UNSTABLE_NUMBER", trips.subscribe, {"trip@1": print})
    refuse("PBIO_UNSTABLE_NUMBER", space.create_channel, "c", "trip@1", exist_ok=True)
    trips.submit({"m": 5.0}, format=metres.id.hex())
    assert values(trips) == [{"m": 5}]


def test_kept_events_lose_a_field_only_by_order(space, caplog):
    old, new = {"r": {"id": "int32", "x": "float64"}}, {"r": {"id": "int32", "x": "float64[2]"}}
    space.create_channel("c", old).submit({"id": 1, "x": 2.0})
    refuse("PBIO_CANNOT_EVOLVE", space.evolve_channel, "c", pbio.evolve(old, new, changes={"x": "x[0]"}))
    evolved = space.evolve_channel("c", pbio.evolve(old, new, changes={"x": "x[0]"}, upgrade={"x": None}))
    assert values(evolved) == [{"id": 1, "x": None}]
