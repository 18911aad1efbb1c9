"""With `schemaLocation`, a column keeps its name, type and meaning, and new fields become columns."""

import json
import os
import shutil
import struct
from decimal import Decimal

import pyarrow as pa
import pytest
from pyspark.sql.types import StructType

import pbio_spark as pbio
from pbio_spark.base.stored_formats import UPGRADE
from pbio_spark.spark.arrow import spark_to_arrow
from pbio_spark.tables.file_stream.progress import progress_from_json
from pbio_spark.tables.stored_schema import location
from tests.spark.by_hand import save, stage, write_stream
from tests.spark.ingest.job import Job, typed

F = typed(id="int32", temp="float64 degF")
C = pbio.evolve(F, typed(id="int32", temp="float64 degC"), changes={})
WET = pbio.evolve(C, typed(id="int32", temp="float64 degC", wet="*float64"), changes={})


@pytest.fixture
def job(tmp_path):
    return Job(tmp_path / "landing", schemaLocation=tmp_path / "schema")


def widen(top, name):
    last = max((top / "schema").iterdir())
    last.write_text(last.read_text().replace('"integer"', f'"{name}"'))


def fails(code):
    return pytest.raises(pbio.PbioError, match=f"(?s){code}")


# The old type and a record, the new type, its changes (None for no link) and a record; the rows of the two records.
STEPS = {
    "renamed": ({"a": "*int32"}, {"a": None}, {"b": "*int32"}, {"a": "b"}, {"b": 2}, [{"a": None}, {"a": 2}]),
    "coarser": ({"t": "int64 ms"}, {"t": 1}, {"t": "int64 s"}, {}, {"t": 2}, [{"t": 1}, {"t": 2000}]),
    "cents": ({"p": "float64"}, {"p": 1.5}, {"p": "int64"}, {"p": "p / 100.0"}, {"p": 250}, [{"p": 1.5}, {"p": 2.5}]),
    "finer": (
        *({"t": "int64 s"}, {"t": 1}, {"t": "int64 ms"}, {}, {"t": 2001}),
        [{"t": 1, "t_2": 1000}, {"t": 2, "t_2": 2001}],
    ),
    "split": (
        *({"a": "int32"}, {"a": 1}, {"a": "int32", "b": "int32"}, {"a": "a + b"}, {"a": 2, "b": 3}),
        [{"a": 1, "a_2": None, "b": None}, {"a": 5, "a_2": 2, "b": 3}],
    ),
    "swapped": (
        *({"a": "int32", "b": "int64"}, {"a": 1, "b": 2}, {"a": "int64", "b": "int32"}, {"a": "b", "b": "a"}),
        *({"a": 3, "b": 4}, [{"a": 1, "b": 2}, {"a": 4, "b": 3}]),
    ),
    "double": (
        *({"x": "float32"}, {"x": 0.5}, {"x": "float64"}, {}, {"x": 1 + 2**-40}),
        [{"x": 0.5, "x_2": 0.5}, {"x": 1.0, "x_2": 1 + 2**-40}],
    ),
    "decimal": (
        *({"x": "decimal(9,1)"}, {"x": Decimal("0.5")}, {"x": "decimal(12,3)"}, {}, {"x": Decimal("0.125")}),
        [{"x": Decimal("0.5"), "x_2": Decimal("0.5")}, {"x": Decimal("0.1"), "x_2": Decimal("0.125")}],
    ),
    "unlinked unit": (
        *({"t": "float64 degF"}, {"t": 212}, {"t": "float64 degC"}, None, {"t": 100}),
        [{"t": 212, "t_2": None}, {"t": None, "t_2": 100}],
    ),
    "unlinked text": (
        *({"n": "int32"}, {"n": 1}, {"n": "string", "n_2": "int32"}, None, {"n": "x", "n_2": 2}),
        [{"n": 1, "n_3": None, "n_2": None}, {"n": None, "n_3": "x", "n_2": 2}],
    ),
    "respelled unit": (
        *({"t": "float64 degC"}, {"t": 1}, {"t": "float64 degree_Celsius"}, None, {"t": 2}),
        [{"t": 1}, {"t": 2}],
    ),
    "longer": (
        *({"v": "int32[1]", "s": "char[2]"}, {"v": [1], "s": "a"}, {"V": "int32[2]", "s": "string"}, None),
        *({"V": [2, 3], "s": "abc"}, [{"v": [1], "s": "a"}, {"v": [2, 3], "s": "abc"}]),
    ),
    "in a renamed structure": (
        *({"p": {"x": "int32"}}, {"p": {"x": 1}}, {"q": {"z": "int32", "x": "int32"}}, {"p": "q"}),
        *({"q": {"x": 2, "z": 3}}, [{"p": {"x": 1, "z": None}}, {"p": {"x": 2, "z": 3}}]),
    ),
    "finer in an array": (
        *({"v": [{"t": "int64 s"}]}, {"v": [{"t": 1}]}, {"v": [{"t": "int64 ms"}]}, {}),
        *({"v": [{"t": 2001}]}, [{"v": [{"t": 1, "t_2": 1000}]}, {"v": [{"t": 2, "t_2": 2001}]}]),
    ),
    "no structure any more": (
        *({"p": {"x": "int32"}}, {"p": {"x": 1}}, {"p": "int32"}, None, {"p": 2}),
        [{"p": {"x": 1}, "p_2": None}, {"p": None, "p_2": 2}],
    ),
    "a structure now": (
        *({"p": "int32"}, {"p": 1}, {"p": {"x": "int32"}}, None, {"p": {"x": 2}}),
        [{"p": 1, "p_2": None}, {"p": None, "p_2": {"x": 2}}],
    ),
}


@pytest.mark.more
@pytest.mark.parametrize("name", STEPS)
def test_a_field_is_new_unless_a_column_determines_it(job, name):
    old, old_record, new, changes, new_record, (old_row, new_row) = STEPS[name]
    job.land(old := typed(**old), old_record)
    assert job.run() == [old_record]
    job.archive()
    job.land(typed(**new) if changes is None else pbio.evolve(old, typed(**new), changes=changes), new_record)
    if None in new_row.values():
        with fails("PBIO_SPLIT_COLUMN"):
            job.run()
    assert job.run(strict=None not in new_row.values()) == [new_row]
    job.land(old, old_record)
    assert job.run(acceptDoubts="repeats") == [old_row]
    columns = job.schema
    job.archive()
    assert (job.run(), job.schema, columns.names) == ([], columns, list(new_row))


def test_the_first_start_takes_the_digits_of_all_files_and_the_oldest_meanings(job):
    job.land(first := typed(x="float32", t="int64 s"), {"x": 0.5, "t": 1})
    job.land(pbio.evolve(first, typed(x="float32", t="int64 ms"), changes={}), {"x": 1, "t": 2001})
    job.land(typed(x="float64"), {"x": 0.1})
    assert [(*row.values(),) for row in job.run()] == [(0.5, 1, 1000), (1, 2, 2001), (0.1, None, None)]


def test_a_running_query_ends_before_the_rows_that_it_lacks_a_column_for(job):
    job.land(F, {"id": 1, "temp": 32})
    reader = job.load()
    job.land(C, {"id": 2, "temp": 100})
    assert [row["temp"] for row in job.drain(reader)] == pytest.approx([32, 212])
    job.land(WET, {"id": 3, "temp": 0, "wet": 0.5})
    with fails("PBIO_NEW_COLUMNS.*wet"):
        job.plan(reader)
    assert job.run() == [{"id": 3, "temp": pytest.approx(32), "wet": 0.5}]


def test_a_batch_is_replayed_with_the_columns_of_today(job):
    job.land(F, {"id": 1, "temp": 32})
    job.plan(job.load())
    job.land(WET, {"id": 2, "temp": 0, "wet": 0.5})
    assert [(row["id"], row["wet"]) for row in job.run()] == [(1, None), (2, 0.5)]


@pytest.mark.more
def test_a_folder_gets_a_type_of_its_own_although_a_version_has_its_names(job, tmp_path):
    euros = typed(price="float64", v="int32[1]")
    cents = pbio.evolve(euros, typed(price="float64", v="int32[1]", tax="int32"), changes={"price": "price / 100"})
    records = [(euros, {"price": 1}), (cents, {"price": 250, "tax": 7}), (euros, {"price": 3})]
    for number, (form, record) in enumerate(records):
        job.land(form, record | {"v": [number]})
        batch = pa.RecordBatch.from_pylist(job.run(), spark_to_arrow(job.schema))
        stage(tmp_path / "table", number, batch)()
    table = {"price": [1, 2.5, 3], "v": [[0], [1], [2]], "tax": [None, 7, None]}
    for options in ({}, {"readerFormat": "latest"}):
        assert pbio.read_arrow(tmp_path / "table", **options).to_pydict() == table
    assert pbio.read_arrow(tmp_path / "table", readerFormat="oldest")["price"].to_pylist() == table["price"]
    with fails("PBIO_CANNOT_MERGE.*price"):
        stage(job.folder, 0, batch)


@pytest.mark.more
def test_a_channel_recognises_a_batch_that_is_replayed_with_more_columns(tmp_path):
    rows = {"id": [1, None], "site": ["roof", None], "gps": [{"x": 1.0}, None]}
    grown = rows | {"gps": [{"x": 1.0, "z": 0.0}, None], "wet": pa.nulls(2, pa.float64())}
    (space := pbio.ChannelSpace.create(tmp_path)).create_channel("rows", pa.record_batch(rows).schema)
    for batch in (rows, grown):
        write_stream(space, 0, pa.record_batch(batch), channel="rows")
    with fails("PBIO_OTHER_BATCH"):
        write_stream(space, 0, pa.record_batch(grown | {"id": [1, 2]}), channel="rows")
    assert pbio.read_arrow(tmp_path, channel="rows").to_pydict() == rows


@pytest.mark.more
def test_maps_and_ragged_arrays_grow_and_take_nulls(job):
    def land(point, number):
        kind = pa.scalar(point).type
        types = {"map": pa.map_(pa.string(), kind), "rows": pa.list_(pa.list_(kind)), "v": pa.list_(pa.int8())}
        row = {"map": [("k", point)], "rows": [[point], []], "v": [number]}
        save(job.folder, pa.RecordBatch.from_pylist([row], pa.schema(types)))
        return [row]

    assert land({"x": 1}, 1) == job.run()
    assert land({"x": 2, "y": "new"}, None) == job.run()


@pytest.mark.more
def test_folders_stay_columns_and_filters_see_suffixes(job):
    job.land(seconds := typed(t="int64 s"), {"t": 1}, name="day=1/a.ffs")
    assert job.run() == [{"t": 1, "day": 1}]
    job.land(pbio.evolve(seconds, typed(t="int64 ms"), changes={}), {"t": 2001}, {"t": 2002}, name="day=2/a.ffs")
    job.land(seconds, {"t": 2}, {"t": 3}, name="day=2/b.ffs")
    assert [row["t_2"] for row in job.run(filter="{ return input.t_2 > 2001; }", predicate="t_2 < 4000")] == [
        2002,
        3000,
    ]
    job.archive()
    assert (job.run(), job.schema.names) == ([], ["t", "day", "t_2"])


@pytest.mark.more
def test_a_value_beyond_its_column_follows_the_mode_until_that_is_widened(job, tmp_path):
    job.land(narrow := typed(n="int32"), {"n": 1})
    job.run()
    job.land(wide := pbio.evolve(narrow, typed(m="int64"), changes={"n": "m"}), {"m": 2}, {"m": 2**40})
    assert job.run(mode="DROPMALFORMED") == [{"n": 2}]
    job.land(wide, {"m": 2**41})
    with fails("PBIO_VALUE_BEYOND_TYPE.*widen.*schemaLocation"):
        job.run()
    widen(tmp_path, "long")
    assert job.run() == [{"n": 2**41}]
    assert len(Job(job.folder, schemaLocation=tmp_path / "knows both").run()) == 4


def edit_columns(top, change):
    stored = json.loads((path := max((top / "schema").iterdir())).read_text())
    path.write_text(json.dumps(stored | {"columns": change(stored["columns"])}))


@pytest.mark.more
def test_a_column_that_cannot_hold_a_conversion_can_be_removed(job, tmp_path):
    job.land(coarse := typed(n="int16 m"), {"n": 1})
    job.run()
    job.land(pbio.evolve(coarse, typed(n="int64 mm"), changes={}), {"n": 10**8})
    job.land(coarse, {"n": 2})
    with fails("PBIO_VALUE_BEYOND_TYPE"):
        job.run()
    edit_columns(tmp_path, lambda columns: columns[1:])
    assert job.run() == [{"n_2": 10**8}, {"n_2": 2000}]


def test_two_units_for_a_column_without_one_get_a_column_each(job):
    job.land(typed(u="float64"), {"u": 1})
    job.run()
    for value, kind in enumerate(("float64", "float64 m", "float64 km")):
        job.land(typed(u=kind), {"u": value})
    assert [[*row.values()] for row in job.run(strict=False)] == [[0, None, None], [None, 1, None], [None, None, 2]]


@pytest.mark.more
@pytest.mark.parametrize("is_archived", [False, True])
@pytest.mark.parametrize(
    "kinds", [("float64 km", "float64", "float64 m"), ("float32 km", "float32", "float64")], ids=["unit", "digits"]
)
def test_an_unchanged_sender_keeps_its_column_beside_a_new_one(job, kinds, is_archived):
    first, unchanged, newcomer = (typed(depth=kind) for kind in kinds)
    job.land(first, {"depth": 1})
    job.land(unchanged, {"depth": 2})
    assert job.run() == [{"depth": 1}, {"depth": 2}]
    if is_archived:
        job.archive()
    job.land(newcomer, {"depth": 3})
    assert job.run(strict=False) == [{"depth": None, "depth_2": 3}]
    job.land(unchanged, {"depth": 4})
    assert job.run() == [{"depth": 4, "depth_2": None}]


def test_a_new_sender_without_a_unit_takes_neither_of_two_units(job):
    job.land(typed(depth="float64 km"), {"depth": 1})
    job.run()
    job.land(typed(depth="float64 m"), {"depth": 2})
    job.land(typed(depth="float64"), {"depth": 3})
    assert [row["depth"] for row in job.run(strict=False)] == [None, None]
    assert job.schema.names == ["depth", "depth_2", "depth_3"]


def test_columns_that_1_3_0_has_split_stay(job, tmp_path):
    job.land(typed(depth="float64 km"), {"depth": 1})
    job.land(unchanged := typed(depth="float64"), {"depth": 2})
    job.run()
    job.land(typed(depth="float64 m"), {"depth": 3})
    job.run(strict=False)
    stored = json.loads((path := max((tmp_path / "schema").iterdir())).read_text())
    (sender,) = stored.pop("senders")
    stored["columns"].append(sender | {"column": ["depth_3"]})
    path.write_text(json.dumps(stored))
    job.land(unchanged, {"depth": 4})
    assert job.run() == [{"depth": None, "depth_2": None, "depth_3": 4}]


@pytest.mark.more
@pytest.mark.parametrize("name", [None, "x", "y"], ids=["unlinked", "linked", "renamed"])
@pytest.mark.parametrize("wide", ["decimal(7,2)", "decimal(8,3)", "decimal(30,2)"])
def test_a_decimal_with_more_whole_digits_fills_the_first_column_where_it_fits(job, wide, name):
    job.land(narrow := typed(x="decimal(4,2)"), {"x": Decimal("1.5")})
    job.run()
    field, values = name or "x", [Decimal("12.50"), Decimal("12345.00"), Decimal("-99.99")]
    later = pbio.evolve(narrow, typed(**{field: wide}), changes={"x": field}) if name else typed(x=wide)
    job.land(later, *({field: value} for value in values))
    assert [[*row.values()] for row in job.run()] == [[values[0]] * 2, [None, values[1]], [values[2]] * 2]


def test_a_decimal_is_not_dropped_unless_another_column_has_it(job):
    job.land(narrow := typed(x="decimal(4,2)"), {"x": Decimal("1.5")})
    job.run()
    job.land(pbio.evolve(narrow, typed(x="decimal(7,1)"), changes={}), {"x": Decimal(12345)})
    with fails("PBIO_VALUE_BEYOND_TYPE"):
        job.run()


@pytest.mark.parametrize(
    ("options", "expected"), [({"predicate": "x IS NULL"}, [2]), ({"filter": "{ return input.id > 1; }"}, [2])], ids=str
)
def test_rows_with_an_outgrown_decimal_can_be_filtered(job, options, expected):
    job.land(typed(id="int32", x="decimal(4,2)"), {"id": 0, "x": Decimal("1.5")})
    job.run()
    job.land(typed(id="int32", x="decimal(7,2)"), {"id": 1, "x": Decimal(1)}, {"id": 2, "x": Decimal(12345)})
    assert [row["id"] for row in job.run(**options)] == expected


def test_a_query_with_a_schema_can_keep_its_types(tmp_path, caplog):
    job = Job(tmp_path / "landing")
    job.land(typed(n="int32"), {"n": 1}, name="k=01/a.ffs")
    job.run(StructType().add("n", "long").add("k", "string"))
    job.load(schemaLocation=tmp_path / "schema")
    edit_columns(tmp_path, lambda columns: [columns[0] | {"type": "long"}, columns[1] | {"type": "string"}])
    job.land(typed(n="int32"), {"n": 2}, name="k=02/a.ffs")
    assert job.run(schemaLocation=tmp_path / "schema") == [{"n": 2, "k": "02"}]
    assert job.schema.simpleString() == "struct<n:bigint,k:string>"
    assert "'n' int64" in caplog.text


def test_integers_are_widened_to_fractions(job, tmp_path):
    job.land(whole := typed(n="int32"), {"n": 1})
    job.run()
    job.land(pbio.evolve(whole, typed(n="float64"), changes={"n": "n"}), {"n": 2.5})
    with fails("PBIO_VALUE_BEYOND_TYPE"):
        job.run()
    widen(tmp_path, "double")
    assert job.run() == [{"n": 2.5}]


@pytest.mark.parametrize("given", [{"readerFormat": "latest"}, {"schemaInference": True}])
def test_the_meanings_of_a_checkpoint_win(tmp_path, given):
    job = Job(tmp_path / "landing")
    job.land(F, {"id": 1, "temp": 32})
    job.run(**given)
    job.archive()
    job.land(C, {"id": 2, "temp": 100})
    assert Job(job.folder).run(schemaLocation=tmp_path / "used") == [{"id": 2, "temp": 100}]
    with fails("PBIO_CANNOT_MERGE.*temp"):
        job.run(schemaLocation=tmp_path / "used")
    with fails("PBIO_NEW_COLUMNS.*temp"):
        job.run(schemaLocation=tmp_path / "new")
    assert job.run(schemaLocation=tmp_path / "new") == [{"id": 2, "temp": pytest.approx(212)}]


def test_a_scale_without_a_unit_is_a_meaning_too(job, tmp_path):
    job.land(euros := typed(price="float64"), {"price": 1})
    job.run()
    job.archive()
    cents = pbio.evolve(euros, typed(price="float64", tax="int32"), changes={"price": "price / 100"})
    job.land(cents, {"price": 250, "tax": 1})
    Job(job.folder).run(schemaLocation=tmp_path / "used")
    with fails("PBIO_CANNOT_MERGE.*price"):
        job.run(schemaLocation=tmp_path / "used")
    shutil.rmtree(tmp_path / "schema")
    assert job.run() == [{"price": 2.5, "tax": 1}]


def test_no_file_is_too_old_unless_an_age_is_given(job):
    job.land(F, {"id": 1, "temp": 32})
    job.run()
    os.utime(job.land(F, {"id": 2, "temp": 32}), (1e9, 1e9))
    assert job.run(maxFileAge="7d") == []
    assert [row["id"] for row in job.run()] == [2]
    job.archive()
    job.land(F, {"id": 3, "temp": 32})
    job.run(maxFileAge="7d")
    assert len(progress_from_json(job.done).files) == 2


@pytest.mark.more
@pytest.mark.parametrize("step", range(8))
def test_a_kill_before_or_after_any_write(job, monkeypatch, step):
    steps, create, rows = iter(range(100)), location.create_file, []

    def dying(*arguments):
        if next(steps) == step or (create(*arguments) and next(steps) == step):
            raise KeyboardInterrupt
        return True

    monkeypatch.setattr(location, "create_file", dying)
    for form, record in ((F, {"temp": 32}), (C, {"temp": 0}), (WET, {"temp": 0, "wet": 1})):
        job.land(form, {"id": len(rows), **record})
        try:
            rows += job.run()
        except KeyboardInterrupt:
            rows += job.run()
        job.archive()
    assert next(steps) > step
    assert [(row["id"], round(row["temp"])) for row in rows] == [(0, 32), (1, 32), (2, 32)]


def test_two_queries_that_store_at_once_lose_no_column(job, tmp_path, monkeypatch):
    other, create = Job(tmp_path / "other", **job.options), location.create_file
    job.land(typed(a="int32"), {"a": 1})
    other.land(typed(b="int32"), {"b": 2})

    def slow(*arguments):
        monkeypatch.undo()
        other.run()
        return create(*arguments)

    monkeypatch.setattr(location, "create_file", slow)
    assert job.run(strict=False) == [{"b": None, "a": 1}]


@pytest.mark.more
def test_c_logs(job, tmp_path):
    (tmp_path / "1.h").write_text("struct log { int id; int rh; };")
    (tmp_path / "2.h").write_text("struct log { int id; int wet; int volts; };")
    (job.folder / "1.bin").write_bytes(struct.pack("2i", 1, 50))
    assert job.run(cHeader=tmp_path / "1.h") == [{"id": 1, "rh": 50}]
    (job.folder / "1.bin").unlink()
    (job.folder / "2.bin").write_bytes(struct.pack("3i", 2, 60, 12))
    rows = job.run(cHeader=tmp_path / "2.h", transforms='[{"changes": {"rh": "wet"}}]')
    assert rows == [{"id": 2, "rh": 60, "volts": 12}]


def test_channels(job, tmp_path):
    space = pbio.ChannelSpace.create(job.folder)
    channel = space.create_channel("sensors", F)
    job.options |= {"channel": "sensors", "startingOffsets": "earliest"}
    plain = Job(job.folder, channel="sensors", startingOffsets="earliest")
    channel.submit([{"id": 1, "temp": 32}])
    reader = job.load()
    assert job.drain(reader) == plain.run() == [{"id": 1, "temp": 32}]
    space.evolve_channel("sensors", C)
    space.channel("sensors").submit([{"id": 2, "temp": 100}], format=C)
    assert job.drain(reader) == [{"id": 2, "temp": pytest.approx(212)}]
    space.evolve_channel("sensors", WET)
    space.channel("sensors").submit([{"id": 3, "temp": 0, "wet": 0.5}])
    with fails("PBIO_NEW_COLUMNS.*wet"):
        job.plan(reader)
    assert job.run() == [{"id": 3, "temp": pytest.approx(32), "wet": 0.5}]
    assert job.run() == []
    with fails("PBIO_NEW_COLUMNS.*temp"):
        plain.run(schemaLocation=tmp_path / "new")
    assert [row["temp"] for row in plain.run(schemaLocation=tmp_path / "new")] == pytest.approx([212, 32])


def test_refusals_store_nothing(job, tmp_path):
    with fails("PBIO_NO_SCHEMA"):
        job.run()
    job.land(F, {"id": 1, "temp": 32})
    for wrong in ({"readerFormat": "latest"}, {"schema": StructType().add("id", "long")}):
        with fails("PBIO_BAD_OPTION.*schemaLocation"):
            job.run(**wrong)
    job.land({"stranger": {"x": "int32"}}, {"x": 1})
    with fails("PBIO_SEVERAL_FORMATS"):
        job.run()
    assert not (tmp_path / "schema").exists()
    assert job.run(formatName="sensor") == [{"id": 1, "temp": 32}]


@pytest.mark.parametrize(
    ("old", "new", "text"),
    [
        ('"version": 1', '"version": 99', UPGRADE),
        ("{", "", "corrupt"),
        ("integer", "huge", "'id'"),
        ("temp", "t", "'t'"),
    ],
)
def test_a_stored_schema_that_cannot_be_read(job, tmp_path, old, new, text):
    job.land(F, {"id": 1, "temp": 32})
    job.load()
    (path,) = (tmp_path / "schema").iterdir()
    path.write_text(path.read_text().replace(old, new))
    with fails(f"PBIO_BAD_SCHEMA_LOCATION.*{text}"):
        job.run()


EDITS = {
    "a type of SQL": lambda columns: columns["day"].update(type="bigint"),
    "too many digits": lambda columns: columns["day"].update(type="decimal(99,0)"),
    "no type": lambda columns: columns["day"].pop("type"),
    "a misspelled key": lambda columns: columns["id"].update(typ=columns["id"].pop("type")),
    "a number for text": lambda columns: columns["site"].update(type="long"),
    "a number for a decimal": lambda columns: columns["price"].update(type="double"),
    "no format": lambda columns: columns["id"].pop("format"),
    "no name": lambda columns: columns["day"].update(column=[]),
    "a name twice": lambda columns: columns["site"].update(column=["ID"]),
    "a column inside a number": lambda columns: columns["at.x"].update(column=["id", "x"]),
    "a list and a structure": lambda columns: columns["path.x"].update(column=["at", "y"]),
}


@pytest.mark.more
def test_an_edit_by_hand_that_is_wrong_names_the_file(spark, tmp_path):
    rows = [{"id": 1, "site": "roof", "at": {"x": 1}, "path": [{"x": 1}], "price": Decimal("1.5"), "day": 2}]
    pbio.write(pa.Table.from_pylist(rows), tmp_path / "logs", partitionColumns="day")
    reader = spark.readStream.format("pbio").option("schemaLocation", str(tmp_path / "schema"))
    reader.load(str(tmp_path / "logs"))
    (path,) = (tmp_path / "schema").iterdir()
    text = path.read_text()
    for edit in EDITS.values():
        stored = json.loads(text)
        edit({".".join(column["column"]): column for column in stored["columns"]})
        path.write_text(json.dumps(stored))
        with pytest.raises(Exception, match=rf"(?s)PBIO_BAD_SCHEMA_LOCATION.*at: \S*{path.name}"):
            reader.load(str(tmp_path / "logs"))
