"""The entries of `transforms` in a hint link a format to its nearest version, and keep the declared steps."""

import json
import re
import struct
from functools import partial
from itertools import permutations
from pathlib import Path

import pytest

import pbio_spark as pbio
from tests.hints.following import put
from tests.spark.ingest.job import Job, typed
from tests.spark.local import load

V1 = typed(id="int64", way="float64 km", load="float64")
V2 = pbio.evolve(V1, typed(id="int64", way="float64 km", share="float64"), changes={"load": "share * 100"})
IN_METRES = typed(id="int64", way="float64 m", share="float64")
RENAMED = typed(id="int64", trip="float64 km", share="float64")
ROW = {"id": 1, "way": 2, "load": 50}


def land(*versions):
    """Each version gets a file with the quantities of `ROW`."""
    for number, version in enumerate(versions):
        values = ROW | {"trip": 2, "share": 0.5, "extra": 0, "WAY": 2}
        fields = pbio.Format.of(version).record.fields
        put(
            version, {f.name: 2000 if f.notes.units == "m" else values[f.name] for f in fields}, path=f"in/{number}.ffs"
        )


def read(**options):
    return pbio.read_arrow("in", **options).to_pylist()


def list_choices(call, code):
    with pytest.raises(pbio.PbioError) as caught:
        call()
    assert caught.value.code == code
    # The hints of streams have JSON, and those of Python calls have literals.
    return re.findall(r"transforms=(\[.*?\}\])", str(caught.value).replace(": None", ": null"))


@pytest.mark.more
@pytest.mark.parametrize("order", list(permutations(range(3))))
@pytest.mark.parametrize(("third", "code"), [(IN_METRES, "PBIO_REJECTED"), (RENAMED, "PBIO_SPLIT_COLUMN")])
def test_the_entry_for_a_reader_keeps_a_declared_scale_in_any_order_of_files(third, code, order):
    land(*((V1, V2, third)[number] for number in order))
    call = partial(read, readerFormat=V1, onUnfilled="fail")
    assert call(transforms=list_choices(call, code)[0]) == [ROW] * 3


READERS = {
    "a newer version": (IN_METRES, {"id": 1, "way": 2000, "share": 0.5}),
    "some fields": (typed(way="float64 km", load="float64"), {"way": 2, "load": 50}),
    "a unit of its own": (typed(way="float64 cm", load="float64"), {"way": 200000, "load": 50}),
}


@pytest.mark.more
@pytest.mark.parametrize("name", READERS)
def test_the_entries_of_a_rejection_reach_any_type_of_reader(name):
    reader, row = READERS[name]
    land(IN_METRES, V1, V2)
    call = partial(read, readerFormat=reader)
    assert call(transforms=list_choices(call, "PBIO_REJECTED")[0]) == [pytest.approx(row)] * 3


def test_a_history_that_began_without_a_step_is_linked_at_its_first_version():
    root = typed(id="int64", way="float64 m", load="float64")
    land(V1, pbio.evolve(root, IN_METRES, changes={"load": "share * 100"}))
    call = partial(read, readerFormat=V1)
    assert call(transforms=list_choices(call, "PBIO_REJECTED")[0]) == [ROW] * 2


def test_a_table_and_describe_suggest_the_step_that_a_rejection_does():
    land(V1, V2, IN_METRES)
    (entries,) = list_choices(read, "PBIO_CANNOT_MERGE")
    assert [entries] == list_choices(partial(read, readerFormat=V1), "PBIO_REJECTED")
    assert read(transforms=entries, readerFormat="sensor@2") == [{"id": 1, "way": 2, "share": 0.5}] * 3
    description = pbio.describe("in")
    remedies = {(row["writer"], row["reader"]): row["remedy"] for row in description.readers}
    assert entries in remedies["sensor@3", "sensor@1"]
    assert read(readerFormat=V1, transforms=description.suggest_transforms()) == [ROW] * 3


@pytest.mark.parametrize(("type_", "value"), [("float64 kg", 3), ("float64[2]", [3, 4])])
def test_a_field_that_no_copy_converts_is_left_to_an_expression(type_, value):
    land(V1)
    put(typed(id="int64", way=type_, load="float64"), ROW | {"way": value})
    (entries,) = list_choices(read, "PBIO_CANNOT_MERGE")
    with pytest.raises(pbio.PbioError, match="'way', so write an expression"):
        read()
    assert read(transforms=entries.replace("null", '"2"'), readerFormat=V1) == [ROW] * 2


@pytest.mark.parametrize("reader", [V1, typed(way="float64 km", load="float64")])
def test_a_partial_rename_only_warns_a_lenient_reader_and_either_entry_settles_it(reader, caplog):
    land(V1, V2, RENAMED)
    call = partial(read, readerFormat=reader)
    assert [row["way"] for row in call(strict=False)] == [2, 2, None]
    assert caplog.text.count("PBIO_SPLIT_COLUMN") == 1
    last_rows = [call(transforms=entries)[-1] for entries in list_choices(call, "PBIO_SPLIT_COLUMN")]
    assert [(row["way"], row["load"]) for row in last_rows] == [(2, 50), (None, 50)]


@pytest.mark.parametrize(
    ("options", "way"),
    [
        ({"fieldAliases": {"way": "trip"}}, 2),
        ({"transforms": [{"changes": {"way": "trip"}}]}, 2),
        ({"transforms": [{"changes": {"way": None}}]}, None),
        ({"defaults": {"way": 7}}, 7),
        ({"onUnfilled": "ignore"}, None),
        ({"columns": ["id"]}, None),
        ({"readerFormat": typed(id="int64", way="float64 km", trip="float64 km")}, None),
    ],
)
def test_a_rename_that_the_options_provide_for_is_no_doubt(options, way):
    land(V1, typed(id="int64", trip="float64 km", load="float64"))
    assert read(**{"readerFormat": V1} | options)[-1].get("way") == way


def test_a_field_that_is_dropped_before_another_is_added_or_changes_its_case_is_no_doubt():
    kept = {"id": "int64", "load": "float64"}
    land(V1, typed(**kept), typed(**kept, extra="int64"), typed(**kept, WAY="float64 km"))
    assert [row["way"] for row in read(readerFormat=V1)] == [2, None, None, 2]


def test_a_later_version_without_the_field_does_not_hide_its_rename():
    land(V1, typed(id="int64", trip="float64 km", load="float64"), typed(id="int64", load="float64"))
    call = partial(read, readerFormat=V1)
    assert call(transforms=list_choices(call, "PBIO_SPLIT_COLUMN")[0]) == [ROW, ROW, ROW | {"way": None}]


def test_the_entry_repeats_what_an_entry_without_types_computes():
    land(V1, RENAMED)
    given = [{"changes": {"load": "share * 100"}}]
    link, _ = list_choices(partial(read, readerFormat=V1, transforms=given), "PBIO_SPLIT_COLUMN")
    assert read(readerFormat=V1, transforms=given + json.loads(link)) == [ROW] * 2


@pytest.mark.parametrize("shape", [lambda part: part, lambda part: [part]])
def test_a_rename_inside_a_structure_or_an_array_is_a_doubt_in_spark(shape):
    versions = {name: typed(id="int64", gps=shape({name: "*float64"})) for name in ("lat", "north")}
    for name, version in versions.items():
        put(version, {"id": 1, "gps": shape({name: 5})}, path=f"in/{name}.ffs")
    call = partial(load, "in", readerFormat=json.dumps(versions["lat"]), strict="all")
    link, _ = list_choices(call, "PBIO_SPLIT_COLUMN")
    assert call(transforms=link) == [{"id": 1, "gps": shape({"lat": 5})}] * 2


@pytest.mark.more
@pytest.mark.parametrize(("name", "code"), [("load", "PBIO_TWO_MEANINGS"), ("share", "PBIO_SPLIT_COLUMN")])
def test_a_step_after_an_undeclared_addition_reaches_a_stored_column(name, code):
    def with_fields(*names):
        return typed(**dict.fromkeys(names, "float64"))

    first = pbio.evolve(with_fields("load"), with_fields("load", "a"), changes={})
    added = with_fields("load", "a", "b")
    job = Job(Path("in"), schemaLocation="schema", strict="all")
    for version, row in ((first, {"load": 50, "a": 1}), (added, {"load": 50, "a": 1, "b": 2})):
        job.land(version, row)
        assert job.run() == [row]
    job.land(
        pbio.evolve(added, with_fields(name, "a", "b"), changes={"load": f"{name} * 100"}), {name: 0.5, "a": 1, "b": 2}
    )
    assert job.run(transforms=list_choices(job.run, code)[0]) == [row]


def test_a_format_that_fits_two_meanings_gets_an_entry_for_each():
    land(V1)
    put(pbio.evolve(V1, V1, changes={"load": "load * 100"}), ROW | {"load": 0.5})
    put(typed(id="int64", load="float64"), {"id": 1, "load": 0.5}, path="in/2.ffs")
    call = partial(read, readerFormat="sensor@1")
    assert [call(transforms=entries)[-1]["load"] for entries in list_choices(call, "PBIO_TWO_MEANINGS")] == [50, 0.5]


def test_an_entry_names_the_headers_and_leads_from_the_newer_one():
    Path("in").mkdir()
    Path("v1.h").write_text("struct s { int seq; int fee; };")
    Path("v2.h").write_text("struct s { int seq; int fare; };")
    for name, value in (("1.bin", 9), ("2.bin", 4)):
        Path("in", name).write_bytes(struct.pack("ii", 0, value))
    headers = {"1.bin": "v1.h", "2.bin": "v2.h"}
    for reader, name in (("1.bin", "fee"), ("2.bin", "fare"), ("s@1", "fee"), ("s@2", "fare")):
        call = partial(read, cHeader=headers, readerFormat=reader)
        entries = list_choices(call, "PBIO_SPLIT_COLUMN")[0]
        assert json.loads(entries) == [{"from": "2.bin", "to": "1.bin", "changes": {"fee": "fare"}}]
        assert [row[name] for row in call(transforms=entries)] == [9, 4]
