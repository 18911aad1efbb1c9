"""A format that no step explains, and that leaves one stored column for a new one, is a doubt."""

import json
import re
from functools import partial
from pathlib import Path

import pytest

import pbio_spark as pbio
from tests.spark.ingest.job import Job, typed

OLD = typed(id="int32", rh="float64", temp="float64 degF")
NEW = typed(id="int32", humidity="float64", temp="float64 degC")
OLD_ROW, NEW_ROW = {"id": 1, "rh": 40, "temp": 50}, {"id": 2, "humidity": 41, "temp": 100}
LINKED = {"id": 2, "rh": 41, "temp": 212}
SPLIT = {"id": 2, "rh": None, "temp": None, "humidity": 41, "temp_2": 100}


@pytest.fixture
def job(tmp_path):
    return Job(tmp_path / "landing", schemaLocation=tmp_path / "schema")


def ingest(job, form, row, **options):
    job.archive()
    job.land(form, row)
    return job.run(**options)


def list_entries(call):
    """The values of `transforms` in the hint of a call that must fail."""
    with pytest.raises(pbio.PbioError, match="PBIO_SPLIT_COLUMN") as caught:
        call()
    return re.findall(r"transforms=(\[.*?\}\])", str(caught.value))


def read_schemas(job):
    return {path.name: path.read_bytes() for path in Path(job.options["schemaLocation"]).iterdir()}


@pytest.mark.more
@pytest.mark.parametrize("is_running", [False, True])
@pytest.mark.parametrize(("choice", "row"), [(0, LINKED), (1, SPLIT)])
def test_an_ingest_stops_before_it_stores_anything_and_goes_on_with_either_entry(job, is_running, choice, row):
    job.land(OLD, OLD_ROW)
    job.drain(query := job.load())
    stored = read_schemas(job)
    job.archive()
    job.land(NEW, NEW_ROW)
    entries = list_entries(lambda: job.drain(query) if is_running else job.run())
    assert read_schemas(job) == stored
    job.options["transforms"] = entries[choice]
    assert job.run() == [pytest.approx(row)]
    later = {"sensor": NEW["sensor"] | {"site": "string"}}
    assert ingest(job, later, NEW_ROW | {"site": "roof"}) == [pytest.approx(row | {"site": "roof"})]


def test_a_lenient_ingest_warns_once_and_the_split_is_no_doubt_afterwards(job, caplog):
    ingest(job, OLD, OLD_ROW)
    assert ingest(job, NEW, NEW_ROW, strict=False) == [SPLIT]
    assert ingest(job, NEW, NEW_ROW | {"id": 3}) == [SPLIT | {"id": 3}]
    later = {"sensor": NEW["sensor"] | {"site": "string"}}
    assert ingest(job, later, NEW_ROW | {"site": "roof"}) == [SPLIT | {"site": "roof"}]
    (warning,) = (text for text in caplog.messages if "PBIO_SPLIT_COLUMN" in text)
    assert re.search("'rh', 'temp' null.*'humidity', 'temp_2'", warning)


def test_the_first_run_reports_a_split_among_its_files(job):
    job.land(OLD, OLD_ROW)
    job.land(NEW, NEW_ROW)
    link, _ = list_entries(job.run)
    assert job.run(transforms=link) == [OLD_ROW, pytest.approx(LINKED)]


CHANGES = {
    "a unit": ({"t": "float64 km"}, {"t": 1}, {"t": "float64 m"}, {"t": 2000}, {"t": 2}),
    "a first unit": ({"t": "float64"}, {"t": 1}, {"t": "float64 m"}, {"t": 2}, {"t": 2}),
    "a move": ({"lat": "float64"}, {"lat": 1}, {"gps": {"lat": "float64"}}, {"gps": {"lat": 2}}, {"lat": 2}),
    "a structure": ({"p": {"x": "int32"}}, {"p": {"x": 1}}, {"q": {"x": "int32"}}, {"q": {"x": 2}}, {"p": {"x": 2}}),
    "in an array": (
        *({"v": [{"a": "int32"}]}, {"v": [{"a": 1}]}),
        *({"v": [{"b": "int32"}]}, {"v": [{"b": 2}]}, {"v": [{"a": 2}]}),
    ),
    "two names": (
        *({"a": "int32", "b": "string"}, {"a": 1, "b": "one"}),
        *({"y": "string", "x": "int32"}, {"y": "two", "x": 2}, {"a": 2, "b": "two"}),
    ),
}


@pytest.mark.more
@pytest.mark.parametrize("is_linked", [True, False])
@pytest.mark.parametrize("name", CHANGES)
def test_both_entries_fit_the_change(job, name, is_linked):
    old, old_row, new, new_row, linked_row = CHANGES[name]
    ingest(job, typed(**old), old_row)
    link, unrelated = list_entries(lambda: ingest(job, typed(**new), new_row))
    (row,) = job.run(transforms=link if is_linked else unrelated)
    assert (row == linked_row) == is_linked
    assert is_linked or all(row[column] != value for column, value in linked_row.items())


SECOND_CHANGES = {
    "units": (
        [{"t": "float64 km", "x": "int32"}, {"t": "float64 m", "x": "int32"}, {"t": "float64 m"}, {"t": "float64 cm"}],
        {"t": 0.00004, "x": None},
    ),
    "names": (
        [{"a": "int32"}, {"b": "int32"}, {"b": "int32", "n": "int32"}, {"c": "int32", "n": "int32"}],
        {"a": 4, "n": 4},
    ),
}


@pytest.mark.more
@pytest.mark.parametrize("is_archived", [True, False])
@pytest.mark.parametrize("name", SECOND_CHANGES)
def test_a_second_split_after_a_quiet_change_needs_one_hint_and_all_of_it(job, name, is_archived):
    def run(entries):
        return job.run(transforms=json.dumps(entries)) if entries else job.run()

    versions, last_row = SECOND_CHANGES[name]
    entries = []
    for day, fields in enumerate(versions, 1):
        if is_archived:
            job.archive()
        job.land(typed(**fields), dict.fromkeys(fields, day))
        if day % 2 == 0:
            link, *join = json.loads(list_entries(partial(run, entries))[0])
            if join:
                assert list_entries(partial(run, [*entries, link]))
            entries += [link, *join]
        rows = run(entries)
    assert rows == [pytest.approx(last_row)]


def plain(fields):
    return typed(**dict.fromkeys(fields, "int32"))


def ingest_each(job, *versions):
    return [ingest(job, plain(fields), dict.fromkeys(fields, 1)) for fields in versions][-1]


def test_fields_that_are_only_added_or_only_dropped_are_no_doubt(job):
    assert ingest_each(job, "ab", "abc", "ac", "acd") == [{"a": 1, "b": None, "c": 1, "d": 1}]


def test_a_field_that_was_added_and_is_renamed_later_is_a_doubt(job):
    link, _ = list_entries(lambda: ingest_each(job, "a", "ab", "ac"))
    assert job.run(transforms=link) == [{"a": 1, "b": 1}]


def test_a_step_of_the_sender_explains_a_replaced_field(job):
    ingest_each(job, "ab")
    evolved = pbio.evolve(plain("ab"), plain("ac"), changes={"b": None})
    assert ingest(job, evolved, {"a": 1, "c": 2}) == [{"a": 1, "b": None, "c": 2}]


def test_an_entry_without_types_explains_only_the_fields_that_it_names(job):
    job.options["transforms"] = '[{"changes": {"b": "c", "x": null}}]'
    assert ingest_each(job, "abx", "acy") == [{"a": 1, "b": 1, "x": None, "y": 1}]
    link, _ = list_entries(lambda: ingest_each(job, "ady"))
    both = f"{job.options['transforms'][:-1]}, {link[1:]}"
    assert job.run(transforms=both) == [{"a": 1, "b": 1, "x": None, "y": 1}]


def test_the_entry_that_repairs_a_split_fills_all_its_columns(job):
    ingest(job, OLD, OLD_ROW)
    ingest(job, NEW, NEW_ROW, strict=False)
    link = '[{"changes": {"rh": "humidity"}}]'
    assert ingest(job, NEW, NEW_ROW | {"id": 3}, transforms=link) == [pytest.approx(SPLIT | LINKED | {"id": 3})]
