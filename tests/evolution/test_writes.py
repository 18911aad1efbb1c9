"""A write resolves versions against what its target holds, and carries the whole history."""

import json
import os
import re
import shutil
from functools import partial

import pyarrow as pa
import pytest

import pbio_spark as pbio
from pbio_spark.channels import ChannelSpace, Submission
from pbio_spark.formats.formats_to_graph import formats_to_history
from pbio_spark.formats.store import FolderStore
from pbio_spark.spark.arrow import spark_to_arrow
from pbio_spark.tables.files.indexing import SAMPLED
from pbio_spark.tables.write.job import WriteJob
from tests.command import pbio as command
from tests.evolution.test_tables import write
from tests.hints.following import to_options
from tests.spark import by_hand
from tests.spark.by_hand import save, stage
from tests.spark.local import source

__all__ = ["command"]

V1 = {"trip": {"id": "int64", "m": "float64"}}
V2 = {"trip": {"id": "int64", "cm": "float64"}}
TO_V1, TO_V2 = {"m": "cm / 100"}, {"cm": "mm / 10"}
FIX = {"fix": {"id": "int64", "lat": "float64", "lon": "float64"}}
VERSIONED_NOTES = b'{"version":2,'


def row(id_, **numbers):
    return pa.record_batch({"id": [id_], **{name: pa.array([value], pa.float64()) for name, value in numbers.items()}})


def step(to, changes):
    return json.dumps([{"to": to, "changes": changes}])


def column(path, name, version="oldest", **options):
    return pbio.read_arrow(path, readerFormat=version, **options).sort_by("id")[name].to_pylist()


def labels(path):
    history = formats_to_history(tuple(pbio.read_formats(path)))
    return sorted(map(history.label, history.versions))


def frame(path, **options):
    """All rows, with the metadata that Spark passes from a reader to a writer."""
    (batch,) = pbio.read_arrow(path, **options).combine_chunks().to_batches()
    return pa.RecordBatch.from_arrays(batch.columns, schema=spark_to_arrow(source(path, **options).schema()))


def claims(path, **options):
    return {(field.metadata or {}).get(b"pbio.version") for field in pbio.read_arrow(path, **options).schema}


def expire(folder):
    for path in folder.glob("?.ffs"):
        path.unlink()


def swap(lon="lon"):
    between = {"fix": {"id": "int64", "tmp": "float64", "lat": "float64"}}
    return pbio.evolve(pbio.evolve(FIX, between, changes={"lat": "tmp", "lon": "lat"}), FIX, changes={"tmp": lon})


@pytest.fixture
def v2():
    return pbio.evolve(V1, V2, changes=TO_V1)


@pytest.fixture
def trips(tmp_path, v2):
    (folder := tmp_path / "trips").mkdir()
    write(folder / "1.ffs", V1, {"id": 1, "m": 1.0})
    write(folder / "2.ffs", v2, {"id": 2, "cm": 200.0})
    return folder


@pytest.mark.more
@pytest.mark.parametrize("to", ["trip@2", V2, None], ids=["number", "type", "id"])
def test_a_daily_job_adds_one_version_with_the_whole_history(trips, v2, to):
    for day, mm in ((3, 3000.0), (4, None), (5, 5000.0)):
        save(trips, row(day, mm=mm), transforms=step(to or v2.id.hex(), TO_V2))
        expire(trips)
    assert column(trips, "m") == [3, None, 5]
    assert len(pbio.read_formats(trips)) == 4
    assert {tuple(labels(path)) for path in (trips, *trips.glob("*.ffs"))} == {("trip@1", "trip@2", "trip@3")}


@pytest.mark.parametrize("to", ["trip@1", "trip"])
def test_a_job_keeps_its_version_after_a_later_one_has_come(trips, to):
    save(trips, row(3, mm=3000.0), transforms=step("trip@2", TO_V2))
    save(trips, row(4, cm=400.0), transforms=step(to, {"m": "0.01 * cm"}))
    assert (column(trips, "m"), len(labels(trips))) == ([1, 2, 3, 4], 3)


def test_computed_changes_are_recognised_and_keep_nulls(trips):
    for day, back in ((3, 200.0), (4, None), (5, 400.0)):
        save(trips, row(day, out=100.0, back=back), transforms=step("trip@2", {"cm": "out + back"}))
    assert (column(trips, "m"), len(labels(trips))) == ([1, 2, 3, None, 5], 3)


def follow_to_latest(write_rows, changes):
    """Write with a step to `latest`, and then with the parent that the refusal names."""
    with pytest.raises(pbio.PbioError, match="PBIO_UNSTABLE_NUMBER") as raised:
        write_rows(transforms=step("latest", changes), strict="false")
    write_rows(transforms=step(re.search(r'"to" be "(\w+)"', raised.value.hint)[1], changes))


def test_a_step_to_latest_is_refused_with_the_parent_that_it_has_had(trips):
    for rows in (row(3, mm=3000.0), row(4, mm=4000.0), row(5, mm=5000.0, tip=1.0)):
        follow_to_latest(partial(save, trips, rows), TO_V2)
    assert column(trips, "mm", "trip@3") == [1000, 2000, 3000, 4000, 5000]


def test_a_stream_with_a_step_to_latest_goes_on_from_its_checkpoint_by_the_hint(trips):
    stage(trips, 0, row(3, mm=3000.0), transforms=step("trip@2", TO_V2))()
    for number in (0, 1):
        follow_to_latest(lambda n=number, **options: stage(trips, n, row(n + 3, mm=n * 1e3 + 3e3), **options)(), TO_V2)
    assert (column(trips, "m"), len(labels(trips))) == ([1, 2, 3, 4], 3)


def test_a_step_to_latest_without_changes_is_refused_with_the_version_of_its_columns(trips):
    with pytest.raises(pbio.PbioError, match="PBIO_UNSTABLE_NUMBER") as raised:
        save(trips, row(3, cm=300.0), transforms=step("latest", {}))
    save(trips, row(3, cm=300.0), writeFormat=re.search(r"writeFormat=(\w+)", raised.value.hint)[1])
    assert (column(trips, "m"), len(labels(trips))) == ([1, 2, 3], 2)


def test_a_correction_names_the_parent_and_later_appends_take_it(trips):
    save(trips, row(3, cm=30.0), transforms=step("trip@1", {"m": "cm / 10"}))
    save(trips, row(4, cm=40.0))
    written = [column(path, "m") for path in trips.glob("part-*.ffs")]
    assert (sorted(written), len(labels(trips))) == ([[3], [4]], 2)


def test_an_empty_folder_has_no_latest(tmp_path):
    with pytest.raises(pbio.PbioError, match="PBIO_NO_SCHEMA"):
        save(tmp_path, row(1, cm=1.0), transforms=step("latest", TO_V1))


def test_a_parent_is_of_the_name_that_is_written(trips):
    write(trips / "3.ffs", FIX, {"id": 9, "lat": 0.0, "lon": 0.0})
    save(trips, row(3, mm=3000.0), transforms=step("trip@2", TO_V2), formatName="trip")
    assert column(trips, "m", formatName="trip") == [1, 2, 3]


@pytest.mark.more
@pytest.mark.parametrize("options", [{}, {"machine": "sparc"}, {"nulls": "pointer"}, {"writeFormat": json.dumps(V2)}])
def test_an_append_of_a_known_type_carries_its_history(trips, options):
    save(trips, row(3, cm=300.0), **options)
    expire(trips)
    assert (column(trips, "m"), labels(trips)) == ([3], ["trip@1", "trip@2"])


def test_a_twin_passes_the_history_on(trips):
    save(trips, row(3, cm=None))
    expire(trips)
    (twin,) = trips.glob("*.ffs")
    save(trips, row(4, mm=4000.0), transforms=step("trip@2", TO_V2))
    twin.unlink()
    assert column(trips, "m") == [4]


@pytest.mark.parametrize(
    ("rows", "options"), [(row(3, mm=3000.0), {"transforms": step("trip@2", TO_V2)}), (row(3, cm=300.0), {})]
)
def test_a_version_is_found_in_one_file_of_many(trips, rows, options):
    old = [shutil.copy(trips / "1.ffs", trips / f"old{number}.ffs") for number in range(3 * SAMPLED)]
    for time, path in enumerate((trips / "1.ffs", trips / "2.ffs", *old), 1):
        os.utime(path, (time, time))
    save(trips, rows, **options)
    assert column(next(trips.glob("part-*.ffs")), "m") == [3]


def test_an_overwrite_inherits_through_to(trips):
    for _ in range(2):
        save(trips, row(3, mm=3000.0), overwrite=True, transforms=step("trip@2", TO_V2))
    assert (column(trips, "m"), labels(trips)) == ([3], ["trip@1", "trip@2", "trip@3"])


def test_a_compaction_writes_the_format_that_it_read(trips, v2):
    save(trips, frame(trips, readerFormat="latest"), overwrite=True)
    assert pbio.read_formats(trips) == [v2, *v2.history]
    assert column(trips, "m", "trip@1") == [1, 2]


def test_a_computed_column_follows_the_others(trips, v2, caplog):
    rows = frame(trips, readerFormat="latest")
    save(trips, rows.set_column(1, "cm", rows["cm"]), overwrite=True)
    assert (pbio.read_formats(trips), caplog.text) == ([v2, *v2.history], "")


def test_the_history_reaches_a_target_without_the_version(trips, v2, tmp_path):
    save(tmp_path / "new", frame(trips, readerFormat="latest"), formatName="trip")
    assert pbio.read_formats(tmp_path / "new") == [v2, *v2.history]


@pytest.mark.parametrize(("remedy", "versions"), [(0, ["trip@1", "trip@2", "trip@3"]), (1, ["trip@1"])])
def test_some_of_the_columns_replace_a_history_only_by_a_remedy_of_the_hint(trips, remedy, versions):
    rows = pbio.read_arrow(trips, readerFormat="trip@2").select(["cm"])
    with pytest.raises(pbio.PbioError, match="PBIO_HISTORY_LOST") as raised:
        pbio.write(rows, trips, mode="overwrite", strict=False)
    options = to_options(raised.value.hint.split("; or, ")[remedy].partition(" give ")[2])
    pbio.write(rows, trips, mode="overwrite", **options)
    assert (labels(trips), pbio.read_arrow(trips)["cm"].to_pylist()) == (versions, [100, 200])


def test_each_column_of_a_history_claims_its_version(trips, v2):
    assert claims(trips) == {form.id.hex().encode() for form in (v2, *v2.history)}
    assert claims(trips / "1.ffs") == claims(trips / "1.ffs", readerFormat="latest") == claims(trips, readerFormat=V1)
    assert claims(trips / "2.ffs") == claims(trips, readerFormat=V2) == {v2.id.hex().encode()}
    assert claims(trips, readerFormat="oldest") == {v2.history[0].id.hex().encode()}


@pytest.mark.parametrize(("mode", "code"), [("append", "PBIO_CANNOT_MERGE"), ("overwrite", "PBIO_TAG_CONFLICT")])
def test_columns_of_several_versions_are_not_stored_with_another_meaning(tmp_path, mode, code):
    gross = {"sale": {"id": "int64", "price": "float64"}}
    net = pbio.evolve(gross, {"sale": gross["sale"] | {"tax": "float64"}}, changes={"price": "price + tax"})
    write(tmp_path / "2.ffs", net, {"id": 2, "price": 10.0, "tax": 2.0})
    tax = pbio.read_arrow(tmp_path, readerFormat=net)
    rows = pbio.read_arrow(tmp_path, readerFormat=gross).append_column(tax.field("tax"), tax["tax"])
    with pytest.raises(pbio.PbioError, match=code) as raised:
        pbio.write(rows, tmp_path, mode=mode, formatName="sale", strict=False)
    version = re.search(r'readerFormat="(.*?)"', raised.value.hint)[1]
    pbio.write(pbio.read_arrow(tmp_path, readerFormat=version), tmp_path, mode=mode)
    assert set(column(tmp_path, "price")) == {12}


def test_a_table_of_renamed_columns_can_be_written_back(trips):
    save(trips, frame(trips))
    assert (column(trips, "m", "trip@1"), column(trips, "cm", "trip@2")) == ([1, 1, 2, 2], [100, 100, 200, 200])


@pytest.mark.more
def test_a_compaction_keeps_types_that_columns_do_not_show(tmp_path):
    fields = {"id": "uint32", "tag": "char[4]", "xy": "float32[2]"}
    old = {"trip": fields | {"m": "float64"}}
    added = {"cm": "float64", "n": "uint16", "v": "int32[]", "at": "place", "code": "char[2]", "z": "int8[2]"}
    values = {"tag": "ab", "xy": [1.0, 2.0]}
    new_row = {"id": 2, "cm": 200.0, "n": 1, "v": [1], "at": {"x": 1}, "code": "a", "z": [1, 2]}
    write(tmp_path / "1.ffs", old, values | {"id": 1, "m": 1.0})
    new = pbio.evolve(old, {"trip": fields | added, "place": {"x": "int32"}}, changes=TO_V1)
    write(tmp_path / "2.ffs", new, values | new_row)
    rows = frame(tmp_path, readerFormat="latest")
    save(tmp_path, rows.slice(0, 1), rows.slice(1), overwrite=True)
    assert frame(tmp_path, readerFormat="latest").to_pylist() == rows.to_pylist()
    assert (column(tmp_path, "m"), labels(tmp_path)) == ([1, 2], ["trip@1", "trip@2"])


@pytest.mark.more
@pytest.mark.parametrize("lon", ["lon", "lon + id - id"], ids=["copied", "computed"])
def test_a_claim_tells_versions_of_one_type_apart_also_after_a_null(tmp_path, lon):
    write(tmp_path / "3.ffs", swap(lon), {"id": 1, "lat": 47.0, "lon": 8.0})
    schema = frame(tmp_path, readerFormat="fix@3").schema
    for id_, value in ((2, 9.0), (3, None), (4, None)):
        save(tmp_path, pa.RecordBatch.from_arrays(row(id_, lat=48.0, lon=value).columns, schema=schema))
    assert all(VERSIONED_NOTES in pbio.read_formats(path)[0].body for path in tmp_path.glob("*.ffs"))
    assert len(labels(tmp_path)) == 3
    assert (column(tmp_path, "lat"), column(tmp_path, "lon")) == ([8, 9, None, None], [47, 48, 48, 48])


def test_only_a_return_with_another_meaning_has_notes_of_version_2(v2):
    assert VERSIONED_NOTES in swap().body
    assert VERSIONED_NOTES in pbio.evolve(v2, V1, changes={"cm": "m"}).body
    assert VERSIONED_NOTES not in pbio.evolve(v2, V1, changes={"cm": "m * 100"}).body
    wider = pbio.evolve(V1, {"trip": V1["trip"] | {"n": "int32"}}, changes={})
    assert VERSIONED_NOTES not in pbio.evolve(wider, V1, changes={"n": None}).body


def test_a_second_step_fills_a_structure_whose_name_the_first_may_use(tmp_path):
    old = {"r": {"gps": "*at"}, "at": {"km": "double"}}
    new = {"r": {"gps": "*at", "n": "int32"}, "at": {"m": "double"}}
    new = pbio.evolve({"r": {"count": "int32"}}, new, changes={"count": "n"})
    new = pbio.evolve(old, new, changes={"gps.km": "gps.m / 1000"})
    assert VERSIONED_NOTES in new.body
    with pbio.open_writer(tmp_path / "a.ffs", new) as writer:
        writer.write([{"gps": {"m": 1500}, "n": 1}, {"gps": None, "n": 2}])
    assert pbio.read_arrow(tmp_path, readerFormat=old)["gps"].to_pylist() == [{"km": 1.5}, None]


@pytest.mark.more
@pytest.mark.parametrize(
    ("name", "scale", "options"),
    [
        ("mm", 1000.0, {"transforms": step("trip@2", TO_V2)}),
        ("cm", 100.0, {}),
        ("mm", 1000.0, {"transforms": step("trip@2", {"cm": "mm / 10 + id - id"})}),
    ],
)
def test_a_stream_looks_at_the_folder_once(trips, monkeypatch, name, scale, options):
    for number, value in enumerate((3 * scale, None, 5 * scale)):
        stage(trips, number, row(number + 3, **{name: value}), **options)()
        monkeypatch.delattr(WriteJob, "_check_folder", raising=False)
    assert [column(path, "m") for path in sorted(trips.glob("part-*.ffs"))] == [[3], [None], [5]]


def test_a_stream_does_not_take_the_version_of_another(tmp_path):
    write(tmp_path / "3.ffs", swap(), {"id": 1, "lat": 47.0, "lon": 8.0})
    claiming = frame(tmp_path, readerFormat="fix@3")
    stage(tmp_path, 0, row(2, lat=9.0, lon=48.0), query="other", writeFormat=json.dumps(FIX))()
    stage(tmp_path, 0, claiming)()
    assert column(tmp_path, "lat") == [8, 8, 9]


def test_a_folder_recognises_a_replayed_batch_with_another_id(trips):
    for expression in ("mm / 10", "mm * 0.1"):
        stage(trips, 0, row(3, mm=3000.0), transforms=step("trip@2", {"cm": expression}))()
    assert column(trips, "m") == [1, 2, 3]


def test_a_store_gets_one_version(tmp_path, v2):
    store, rows = FolderStore(tmp_path / "store"), row(3, mm=3000.0)
    store.put(v2)
    options = {"formatStore": store.root, "formatName": "trip", "transforms": step("trip@2", TO_V2)}
    for name in "ab":
        with pbio.open_writer(tmp_path / name, rows.schema, **options) as writer:
            writer.write(rows)
    assert (column(tmp_path / "b", "m"), len(list(store))) == ([3], 3)


def test_one_file_is_a_target_too(trips):
    path, rows = trips / "2.ffs", row(3, mm=3000.0)
    with pbio.open_writer(path, rows.schema, append=True, transforms=step("trip@2", TO_V2)) as writer:
        writer.write(rows)
    table = pbio.read_arrow(path, readerFormat="latest")
    with pbio.open_writer(path, table.schema) as writer:
        writer.write(table)
    assert (column(path, "m"), labels(path)) == ([2, 3], ["trip@1", "trip@2", "trip@3"])


def test_convert_carries_the_history_of_a_twin(trips, tmp_path, command):
    save(trips, row(3, cm=None))
    (twin,) = trips.glob("part-*.ffs")
    (tmp_path / "rows.jsonl").write_text('{"id": 4, "cm": 400.0}')
    ran = command("convert", tmp_path / "rows.jsonl", "-o", tmp_path / "4.ffs", "--like", twin)
    assert (ran.code, ran.err) == (0, "")
    assert column(tmp_path / "4.ffs", "m") == [4]


def test_the_file_of_a_twin_names_one_format_to_write(trips, tmp_path):
    save(trips, row(3, cm=None))
    save(tmp_path / "new", row(4, cm=400.0), writeFormat=next(trips.glob("part-*.ffs")))
    assert column(tmp_path / "new", "m") == [4]


@pytest.fixture
def space(tmp_path):
    space = ChannelSpace.create(str(tmp_path / "space"))
    space.create_channel("fixes", FIX)
    space.create_channel("trips", V1)
    return space


def test_a_step_to_latest_is_refused_with_the_parent_of_the_channel(space):
    for day in (1, 2):
        publish = partial(by_hand.write, space, row(day, cm=100.0 * day), channel="trips", producer=f"day {day}")
        follow_to_latest(publish, TO_V1)
    assert (column(space.root, "m", channel="trips"), len(list(space.formats))) == ([1, 2], 3)


def publish_in_spark(space, cm, expression):
    by_hand.write_stream(space, 0, row(1, cm=cm), channel="trips", transforms=step(V1, {"m": expression}))


def publish_in_python(space, cm, expression):
    form = pbio.evolve(V1, V2, changes={"m": expression})
    space.publish([Submission("trips", [{"id": 1, "cm": cm}], format=form)], transaction=("job", 0))


@pytest.mark.parametrize("publish", [publish_in_spark, publish_in_python])
def test_a_channel_recognises_a_replayed_batch_with_another_id(space, publish):
    publish(space, 100.0, "cm / 100")
    publish(space, 100.0, "cm * 0.01")
    with pytest.raises(pbio.PbioError, match="PBIO_OTHER_BATCH"):
        publish(space, 101.0, "cm * 0.01")
    assert column(space.root, "m", channel="trips") == [1]


def test_a_daily_job_recognises_the_unchecked_program_of_an_earlier_release(tmp_path):
    old, new = (pa.schema([pa.field(name, "int32", nullable=False)]) for name in ("ms", "s"))
    with pbio.open_writer(tmp_path / "a.ffs", pbio.evolve(old, new, "{ old.ms = new.s * 1000; }")) as writer:
        writer.write({"s": 1})
    step = '[{"to": "record@1", "changes": {"ms": "s * 1000"}}]'
    save(tmp_path, pa.RecordBatch.from_pylist([{"s": 2}], new), transforms=step)
    assert sorted(pbio.read_arrow(tmp_path, readerFormat="oldest")["ms"].to_pylist()) == [1000, 2000]
