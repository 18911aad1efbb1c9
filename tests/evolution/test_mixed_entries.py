"""Entries of `transforms` without `from` and `to`, beside a step that is declared between two other types."""

import json
import re
from functools import partial

import pytest

import pbio_spark as pbio
from tests.spark.ingest.job import Job, typed

FIRST = typed(energy="float64 Wh", volt="float64 V", site="int32")
SECOND = typed(energy="float64 kWh", voltage="float64 V")
THIRD = typed(day="float64 kWh", night="float64 kWh", voltage="float64 V")
FOURTH = typed(day="float64 kWh", night="*float64 Wh", voltage="float64 mV", site="int32")
SPLIT = {"changes": {"energy": "day + night"}, "upgrade": {"day": "energy * 0.75", "night": "energy * 0.25"}}
RENAME = {"changes": {"volt": "voltage"}}


@pytest.fixture(params=["entry", "stored"])
def meters(request, tmp_path):
    """A folder of all four types, and its entries. Only the first and the last have `site`."""
    is_stored = request.param == "stored"
    job = Job(tmp_path / "meters")
    job.land(FIRST, {"energy": 1000.0, "volt": 231.0, "site": 1})
    job.land(SECOND, {"energy": 2.0, "voltage": 232.0})
    job.land(pbio.evolve(SECOND, THIRD, **SPLIT) if is_stored else THIRD, {"day": 1.0, "night": 2.0, "voltage": 233.0})
    job.land(FOURTH, *({"day": 1.0, "night": night, "voltage": 234e3, "site": 4} for night in (3000.0, None)))
    return job, [RENAME] if is_stored else [RENAME, {"from": THIRD, "to": SECOND, **SPLIT}]


@pytest.mark.more
def test_a_link_takes_the_step_for_a_field_that_it_cannot_fill(meters):
    job, entries = meters
    assert pbio.read_arrow(job.folder, transforms=entries, readerFormat=FIRST, strict="all").to_pydict() == {
        "energy": [1000, 2000, 3000, 4000, None],
        "volt": [231, 232, 233, 234, 234],
        "site": [1, None, None, 4, 4],
    }
    assert pbio.read_arrow(job.folder, transforms=entries, readerFormat=FIRST, predicate="energy > 3500").num_rows == 1


def test_it_does_so_on_the_way_up(meters):
    job, entries = meters
    table = pbio.read_arrow(job.folder, transforms=entries, readerFormat=FOURTH)
    assert table.to_pylist()[0] == {"day": 0.75, "night": 250, "voltage": 231e3, "site": 1}


def test_it_does_so_in_spark(meters, spark):
    job, entries = meters
    reader = spark.read.format("pbio").options(transforms=json.dumps(entries), readerFormat=json.dumps(FIRST))
    rows = reader.load(str(job.folder)).where("energy > 2500").collect()
    assert sorted(rows) == [(3000, 233, None), (4000, 234, 4)]


@pytest.mark.more
def test_it_does_so_in_a_channel(tmp_path):
    channel = pbio.ChannelSpace.create(tmp_path).create_channel("meters", FOURTH)
    channel.submit({"day": 1.0, "night": 3000.0, "voltage": 234e3, "site": 4})
    entries = [RENAME, {"from": THIRD, "to": SECOND, **SPLIT}]
    table = pbio.read_arrow(tmp_path, channel="meters", transforms=entries, readerFormat=FIRST, strict="all")
    assert table.to_pylist() == [{"energy": 4000, "volt": 234, "site": 4}]


@pytest.mark.more
def test_an_ingest_fills_its_first_column_for_every_later_type(meters, tmp_path):
    sent, entries = meters
    location = {"pbio.schemaLocation": str(tmp_path / "schema")}
    job = Job(tmp_path / "landing", transforms=json.dumps(entries), strict="all", **location)
    stored = []
    for file in sorted(sent.folder.glob("*.ffs")):
        file.rename(job.folder / file.name)
        stored += job.run()
        job.archive()
    assert [row["energy"] for row in stored] == [1000, 2000, 3000, 4000, None]
    assert "energy_2" not in job.schema.names


def test_an_ambiguous_expression_hides_no_doubt_about_another(tmp_path, caplog):
    job = Job(tmp_path)
    for unit in ("Wh", "kWh"):
        job.land(typed(energy=f"float64 {unit}", way="float64 m"), {"energy": 1.0, "way": 1.0})
    new = typed(day="float64 kWh", night="float64 kWh", out="float64 km", back="float64 km")
    job.land(new, dict.fromkeys(new["sensor"], 1.0))
    entries = [{"changes": {"energy": "day + night", "way": "out + back"}}]
    pbio.read_arrow(tmp_path, transforms=entries, readerFormat="oldest", strict=False)
    assert "have 'energy' in Wh and in kWh" in caplog.text
    assert "for `out + back`" in caplog.text
    assert "for `day + night`" not in caplog.text


def land_all(folder, *forms, **columns):
    """One record of each form. A column lists its value in each of them; other fields have the record's number."""
    job = Job(folder)
    for index, form in enumerate(forms):
        names = form["sensor"] if isinstance(form, dict) else [field.name for field in form.record.fields]
        job.land(form, {name: columns[name][index] if name in columns else index + 1 for name in names})


def floats(names):
    return typed(**dict.fromkeys(names, "float64"))


def test_a_field_is_followed_through_all_three_kinds_of_step(tmp_path):
    a, b, c, e, f = map(floats, "abcef")
    land_all(tmp_path, a, b, c, pbio.evolve(c, e, changes={"c": "e"}), f)
    entries = [{"from": b, "to": a, "changes": {"a": "b"}}, {"changes": {"b": "c"}}, {"changes": {"e": "f"}}]
    values = [1, 2, 3, 4, 5]
    assert pbio.read_arrow(tmp_path, transforms=entries, strict="all").to_pydict() == dict.fromkeys("abcef", values)
    assert pbio.read_arrow(tmp_path, transforms=entries, readerFormat="oldest").to_pydict() == {"a": values}


def test_a_rename_holds_after_a_stored_step_has_used_the_name_again(tmp_path):
    land_all(tmp_path, floats("a"), floats("b"), pbio.evolve(floats("b"), floats("ba"), changes={}), a=[1, None, 93])
    table = pbio.read_arrow(tmp_path, transforms=[{"changes": {"a": "b"}}], readerFormat=floats("a"))
    assert table.to_pydict() == {"a": [1, 2, 3]}


@pytest.mark.parametrize("wanted", ["a", "bax"])
def test_a_link_past_that_step_is_a_doubt(tmp_path, wanted):
    land_all(tmp_path, floats("a"), pbio.evolve(floats("b"), floats("ba"), changes={}), floats("bax"))
    with pytest.raises(pbio.PbioError, match="changes the meaning of 'a'"):
        pbio.read_arrow(tmp_path, transforms=[{"changes": {"a": "b"}}], readerFormat=floats(wanted), strict="all")


def test_that_doubt_stops_a_stream_until_its_hint_is_followed(tmp_path):
    reused = pbio.evolve(floats("b"), floats("ba"), changes={})
    land_all(tmp_path, floats("a"), reused, floats("bax"), a=[1, 92, 93])
    job = Job(tmp_path, readerFormat=json.dumps(floats("a")), strict="all")
    entries = [{"changes": {"a": "b"}}]
    with pytest.raises(pbio.PbioError, match="changes the meaning of 'a'") as caught:
        job.run(transforms=json.dumps(entries))
    choices = map(json.loads, re.findall(r"transforms=(\[.*?\}\])", caught.value.hint))
    entries += next(choice for choice in choices if choice[0]["to"] == reused.id.hex())
    assert job.run(transforms=json.dumps(entries)) == [{"a": 1}, {"a": 2}, {"a": 3}]


def test_a_link_converts_stated_units_without_a_doubt(tmp_path):
    first = typed(t="float64 s", c="int32")
    third = pbio.evolve(typed(t="float64 s", e="int32"), typed(t="float64 ms", e="int32", x="int32"), changes={})
    land_all(tmp_path, first, third, typed(t="float64 ms", e="int32", x="int32", y="int32"), t=[1, 2000, 3000])
    table = pbio.read_arrow(tmp_path, transforms=[{"changes": {"c": "e"}}], readerFormat=first, strict="all")
    assert table.to_pydict() == {"t": [1, 2, 3], "c": [1, 2, 3]}


@pytest.mark.parametrize(("wanted", "right"), [("tc", [1, 2, 3, 4]), ("texy", [1000, 2000, 3000, 4000])])
def test_a_link_past_a_change_of_meaning_is_refused(tmp_path, wanted, right):
    third = pbio.evolve(floats("te"), floats("tex"), changes={"t": "t / 1000"})
    land_all(tmp_path, floats("tc"), floats("te"), third, floats("texy"), t=[1, 2, 3000, 4000])
    entries = [{"changes": {"c": "e"}}]
    read = partial(pbio.read_arrow, tmp_path, readerFormat=floats(wanted), transforms=entries)
    with pytest.raises(pbio.PbioError, match=r"PBIO_TWO_MEANINGS.*which changes the meaning of 't'"):
        read(strict=False)
    assert read(columns=[wanted[1]])[0].to_pylist() == [1, 2, 3, 4]
    entries.append({"from": floats("texy"), "to": floats("tex"), "changes": {}})
    assert read()["t"].to_pylist() == right


def test_a_step_that_adds_nothing_to_a_field_is_no_way_to_fill_it(tmp_path):
    """`a` became `e`. A later `a` became `h`, which the records before it lack."""
    first = pbio.evolve(floats("ac"), floats("ag"), changes={"c": "g"})
    later = pbio.evolve(floats("eg"), floats("efa"), changes={"g": "f"})
    land_all(tmp_path, first, floats("eg"), later, floats("efh"))
    entries = [{"changes": {"a": "e"}}, {"changes": {"a": "h"}}]
    table = pbio.read_arrow(tmp_path, transforms=entries, readerFormat=floats("efh"))
    assert table["h"].to_pylist()[1:] == [None, 3, 4]
