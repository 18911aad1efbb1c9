"""What a folder or a channel of several versions is without a reader type, and as its latest or oldest version."""

from decimal import Decimal

import pyarrow as pa
import pytest
from pyspark.sql.types import DoubleType, LongType, StructField, StructType

import pbio_spark as pbio
from tests.evolution.refusals import pinned, refused
from tests.spark.channels.query import Query, columns
from tests.spark.local import batches, source

V1 = {"sensor": {"id": "int64", "rh": "float64", "temp": {"type": "float64", "units": "degF"}}}
V2 = {"sensor": {"id": "int64", "humidity": "float64", "temp": {"type": "float64", "units": "degC"}, "site": "string"}}
OLD_ROW, NEW_ROW = {"id": 1, "rh": 0.25, "temp": 212.0}, {"id": 2, "humidity": 0.5, "temp": 0.0, "site": "roof"}
AS_LATEST = [{"id": 1, "humidity": 0.25, "temp": pytest.approx(100), "site": None}, NEW_ROW]
AS_OLDEST = [OLD_ROW, {"id": 2, "rh": 0.5, "temp": 32.0}]

EUROS = pbio.Format.of(pbio.parse_record({"sale": {"id": "int64", "price": "float64"}}), "i386")
CENTS = pbio.Format.of(pbio.parse_record({"sale": {"id": "int64", "price": "int64", "shop": "string"}}))
CENTS = pbio.Format.from_body(pbio.evolve(EUROS, CENTS, "{ old.id = new.id; old.price = new.price / 100.0; }").body)
"""As an earlier release wrote it: without the body of the older format."""
SALES = StructType([StructField("id", LongType()), StructField("price", DoubleType())])


def write(path, type_, *rows):
    with pbio.open_writer(path, type_) as writer:
        writer.write(rows)


def read(path, **options):
    return pbio.read_arrow(path, **options).to_pylist()


@pytest.fixture(scope="module")
def v2():
    return pbio.evolve(V1, V2, changes={"rh": "humidity"})


@pytest.fixture
def sensors(tmp_path, v2):
    write(tmp_path / "1.ffs", V1, OLD_ROW)
    write(tmp_path / "2.ffs", v2, NEW_ROW)
    return tmp_path


def test_a_plain_read_fills_every_column_for_every_version(sensors):
    table = pbio.read_arrow(sensors, **pinned(sensors))
    assert table.to_pylist() == [
        {"id": 1, "rh": 0.25, "temp": 212.0, "humidity": 0.25, "site": None},
        {"id": 2, "rh": 0.5, "temp": 32.0, "humidity": 0.5, "site": "roof"},
    ]
    others = ["id", "rh", "humidity", "site"]
    assert read(sensors, columns=others) == table.select(others).to_pylist()


def test_the_oldest_form_does_not_depend_on_the_names_of_files(sensors):
    (sensors / "1.ffs").rename(sensors / "3.ffs")
    assert [row["temp"] for row in read(sensors, **pinned(sensors))] == [32.0, 212.0]


def test_a_body_without_records_changes_no_column(sensors):
    assert read(sensors / "2.ffs", **pinned(sensors / "2.ffs")) == [NEW_ROW]


@pytest.mark.parametrize(
    "option",
    [
        {"predicate": "temp < 40 AND rh = 0.5"},
        {"filter": "{ return input.temp > 30 && input.temp < 40 && input.rh == 0.5; }"},
    ],
)
def test_predicates_and_filters_see_what_the_table_shows(sensors, option):
    refused("PBIO_TWO_MEANINGS", sensors, columns=["id"], **option)
    assert [row["id"] for row in read(sensors, **pinned(sensors), **option)] == [2]


def test_a_transform_of_the_reader_sees_what_the_table_shows(sensors):
    program = "{ output.sum = input.rh + input.humidity; }"
    sums = pa.schema([("sum", pa.float64())])
    assert read(sensors, schema=sums, transform=program) == [{"sum": 0.5}, {"sum": 1.0}]
    refused("PBIO_TWO_MEANINGS", sensors, schema=sums, transform=program.replace("rh", "temp"))


def test_a_scaled_column_has_the_bits_that_the_transform_gives(tmp_path):
    write(tmp_path / "1.ffs", EUROS, {"id": 0, "price": 2.5})
    write(tmp_path / "2.ffs", CENTS, *({"id": n, "price": n, "shop": "north"} for n in range(1, 200)))
    assert [row["price"] for row in read(tmp_path, **pinned(tmp_path))] == [2.5, *(n / 100 for n in range(1, 200))]


def test_a_transform_that_traps_leaves_the_stored_columns_of_a_plain_read(tmp_path):
    old, new = (
        {"load": {"host": "string", "average": "int32"}},
        {"load": {"name": "string", "total": "int32", "cpus": "int32"}},
    )
    write(tmp_path / "1.ffs", old, {"host": "a", "average": 1})
    new = pbio.evolve(old, new, changes={"host": "name", "average": "total / cpus"})
    write(tmp_path / "2.ffs", new, {"name": "b", "total": 1, "cpus": 0})
    with pytest.raises(pbio.PbioError, match="PBIO_TRAP"):
        read(tmp_path)
    assert read(tmp_path, columns=["host", "total", "cpus"])[1] == {"host": "b", "total": 1, "cpus": 0}


@pytest.mark.more
def test_where_shapes_conflict_the_transforms_run_and_no_field_is_lost(tmp_path):
    v1 = {"load": {"load": "float64"}}
    loop = "{ int i; for (i = 0; i < new.cpus; i++) old.load += new.load[i]; }"
    v2 = pbio.evolve(v1, {"load": {"cpus": "int32", "load": "float64[cpus]"}}, loop)
    v3 = {"load": {"cpus": "int32", "load": "float64[cpus]", "tags": "string[]", "user": "*int32"}}
    v3 = pbio.evolve(v2, v3, changes={})
    write(tmp_path / "1.ffs", v1, {"load": 1.0})
    write(tmp_path / "2.ffs", v2, {"cpus": 2, "load": [1.0, 2.0]})
    write(
        tmp_path / "3.ffs",
        v3,
        {"cpus": 1, "load": [4.0], "tags": ["a"], "user": 7},
        {"cpus": 0, "load": [], "tags": []},
    )
    assert read(tmp_path, **pinned(tmp_path)) == [
        {"load": 1.0, "cpus": None, "tags": None, "user": None},
        {"load": 3.0, "cpus": 2, "tags": None, "user": None},
        {"load": 4.0, "cpus": 1, "tags": ["a"], "user": 7},
        {"load": 0.0, "cpus": 0, "tags": [], "user": None},
    ]


def test_a_conflict_that_no_transform_settles_is_an_error(tmp_path):
    write(tmp_path / "1.ffs", V1, OLD_ROW)
    write(tmp_path / "2.ffs", pbio.evolve(V1, V2, changes={"rh": "humidity", "temp": None}), NEW_ROW)
    with pytest.raises(pbio.PbioError, match="PBIO_CANNOT_MERGE"):
        read(tmp_path)


def test_a_renamed_array_of_structures_keeps_its_elements(tmp_path):
    old = {"track": {"points": "p[]"}, "p": {"x": {"type": "float64", "units": "km"}}}
    new = {"track": {"path": "q[]"}, "q": {"x": {"type": "float64", "units": "m"}, "label": "string"}}
    write(tmp_path / "1.ffs", old, {"points": [{"x": 1.0}]})
    write(
        tmp_path / "2.ffs",
        pbio.evolve(old, new, changes={"points": "path"}),
        {"path": [{"x": 500.0, "label": "a"}] * 2},
    )
    assert read(tmp_path) == [
        {"points": [{"x": 1.0}], "path": [{"x": 1000.0, "label": None}]},
        {"points": [{"x": 0.5}] * 2, "path": [{"x": 500.0, "label": "a"}] * 2},
    ]


def test_latest_and_oldest(sensors):
    refused("PBIO_TWO_MEANINGS", sensors, readerFormat="latest")
    assert read(sensors, readerFormat="latest", columns=["humidity"]) == [{"humidity": 0.25}, {"humidity": 0.5}]
    assert read(sensors, readerFormat="oldest") == AS_OLDEST
    assert read(sensors / "2.ffs", readerFormat="oldest") == AS_OLDEST[1:]


def test_a_branching_history_has_no_latest_version(sensors):
    write(
        sensors / "3.ffs", pbio.evolve(V1, {"sensor": {**V1["sensor"], "n": "int32"}}, changes={}), {**OLD_ROW, "n": 1}
    )
    with pytest.raises(pbio.PbioError, match=r"PBIO_SEVERAL_FORMATS.*sensor@2.*sensor@3"):
        read(sensors, readerFormat="latest")
    assert len(read(sensors, readerFormat="oldest")) == 3


def test_a_missing_body_is_found_among_the_layouts_of_the_readers_type(tmp_path):
    write(tmp_path / "2.ffs", CENTS, {"id": 2, "price": 250, "shop": "north"})
    assert read(tmp_path, readerFormat=EUROS.record) == [{"id": 2, "price": 2.5}]


def test_a_transform_that_cannot_be_resolved_is_refused_until_the_read_names_the_stored_format(tmp_path):
    write(tmp_path / "2.ffs", CENTS, {"id": 2, "price": 250, "shop": "north"})
    prices = pa.schema([("price", pa.float64())])
    assert CENTS.id.hex() in refused("PBIO_TWO_MEANINGS", tmp_path, schema=prices).hint
    assert read(tmp_path, schema=prices, readerFormat=CENTS.id.hex()) == [{"price": 250}]


def test_a_stream_remembers_bodies_when_their_files_are_gone(tmp_path):
    write(tmp_path / "1.ffs", EUROS, {"id": 1, "price": 2.5})
    query = Query(tmp_path, schema=SALES)
    assert query.batch() == [{"id": 1, "price": 2.5}]
    (tmp_path / "1.ffs").unlink()
    write(tmp_path / "2.ffs", CENTS, {"id": 2, "price": 250, "shop": "north"})
    assert Query(tmp_path, query.offset, SALES).batch() == [{"id": 2, "price": 2.5}]


@pytest.fixture(params=["files", "channel"])
def growing(request, tmp_path):
    """A place with a record of the first version, its options, and what adds a record."""
    if request.param == "files":
        write(tmp_path / "1.ffs", V1, OLD_ROW)
        return tmp_path, {}, lambda form, row: write(tmp_path / f"{row['id']}.ffs", form, row)
    channel = pbio.ChannelSpace.create(tmp_path).create_channel("sensors", V1)
    channel.submit(OLD_ROW)
    options = {"channel": "sensors", "startingOffsets": "earliest"}
    return tmp_path, options, lambda form, row: channel.submit(row, format=form)


@pytest.mark.more
def test_a_stream_fixes_latest_at_its_first_start(growing, v2):
    place, options, add = growing
    add(v2, NEW_ROW)
    query = Query(place, readerFormat="latest", **options)
    assert sorted(query.batch(), key=lambda row: row["id"]) == AS_LATEST
    v3 = pbio.evolve(v2, {"sensor": {**V2["sensor"], "temp": {"type": "float64", "units": "K"}}}, changes={})
    add(v3, {**NEW_ROW, "id": 3, "temp": 273.15})
    with pytest.raises(pbio.PbioError, match=f"(?s)meant another version.*readerFormat={v2.id.hex()}.*{v3.id.hex()}"):
        Query(place, query.offset, readerFormat="latest", **options).batch()
    temps = StructType([StructField("temp", DoubleType())])
    assert Query(place, query.offset, temps, readerFormat="latest", **options).batch() == [{"temp": pytest.approx(0)}]
    with pytest.raises(pbio.PbioError, match="PBIO_MEANING_CHANGED"):
        Query(place, query.offset, temps, readerFormat=v3.id.hex(), **options).batch()
    assert query.batch() == [{**NEW_ROW, "id": 3, "temp": pytest.approx(0)}]


@pytest.mark.triggers
def test_latest_is_of_all_files_whatever_the_first_batch_has(sensors):
    temps = StructType([StructField("temp", DoubleType())])
    rows = Query(sensors, schema=temps, readerFormat="latest", maxFilesPerTrigger=1).batches()
    assert rows == [[{"temp": pytest.approx(100)}], [{"temp": 0.0}]]


def test_events_reach_the_type_of_their_channel_before_a_projection(tmp_path):
    sales = pbio.ChannelSpace.create(tmp_path).create_channel("sales", EUROS)
    sales.submit({"id": 2, "price": 250, "shop": "north"}, format=CENTS)
    columns = pa.schema([pinned(tmp_path, channel="sales")["schema"].field("price"), ("shop", pa.string())])
    assert read(tmp_path, schema=columns, channel="sales") == [{"price": 2.5, "shop": "north"}]


@pytest.mark.triggers
def test_a_limit_does_not_hide_the_versions_of_later_batches(sensors):
    rows = Query(sensors, schemaInference=True, maxFilesPerTrigger=1).batches()
    assert rows == [[row] for row in read(sensors, **pinned(sensors))]


@pytest.mark.parametrize("folder", [".", "day=1"])
def test_a_stream_fails_for_a_column_of_a_transform_that_it_cannot_use(tmp_path, folder):
    counting = pbio.evolve(V1, V2, "{ static int n; old.id = new.id; old.rh = n++; old.temp = new.temp + 0; }")
    (tmp_path / folder).mkdir(exist_ok=True)
    query = Query(tmp_path, schema=columns(("id", pa.int64()), ("rh", pa.float64())))
    write(tmp_path / folder / "1.ffs", counting, NEW_ROW)
    with pytest.raises(pbio.PbioError, match=r"PBIO_BAD_PROGRAM.*'rh'.*it keeps state"):
        query.batch()


def test_versions_of_different_names_are_one_table_if_a_transform_links_them(tmp_path):
    write(tmp_path / "1.ffs", V1, OLD_ROW)
    query = Query(tmp_path, schemaInference=True)
    assert query.batch() == [OLD_ROW]
    write(tmp_path / "2.ffs", pbio.evolve(V1, {"probe": V2["sensor"]}, changes={"rh": "humidity"}), NEW_ROW)
    assert query.batch() == AS_OLDEST[1:]
    assert read(tmp_path, readerFormat="oldest") == AS_OLDEST
    write(tmp_path / "3.ffs", {"other": V1["sensor"]}, OLD_ROW)
    with pytest.raises(pbio.PbioError, match="PBIO_SEVERAL_FORMATS"):
        read(tmp_path)


def test_a_dataframe_of_latest_is_refused_once_its_channel_has_another_meaning(tmp_path, v2):
    channel = pbio.ChannelSpace.create(tmp_path).create_channel("sensors", V1)
    channel.submit(OLD_ROW)
    loaded = source(tmp_path, channel="sensors", readerFormat="latest")
    columns = loaded.schema()
    channel.submit(NEW_ROW, format=v2)
    with pytest.raises(Exception, match="PBIO_TWO_MEANINGS"):
        list(batches(loaded.reader(columns)))


def test_a_restart_does_not_infer_another_unit_for_a_column(sensors, v2):
    query = Query(sensors, schemaInference=True)
    assert [row["temp"] for row in query.batch()] == [212.0, 32.0]
    (sensors / "1.ffs").unlink()
    write(sensors / "3.ffs", v2, NEW_ROW | {"id": 3})
    with pytest.raises(Exception, match=r"PBIO_CANNOT_MERGE.* in degF in this stream.* in degC"):
        Query(sensors, query.offset, schemaInference=True).batch()
    temps = StructType([StructField("temp", DoubleType())])
    assert Query(sensors, query.offset, temps).batch() == [{"temp": 32.0}]


def state(**symbols):
    return {"type": "enumeration32", "symbols": symbols}


@pytest.mark.parametrize("has_transform", [False, True])
@pytest.mark.parametrize(
    ("types", "values", "number"),
    [
        ((state(ok=0, bad=1), state(bad=0, ok=1, off=2)), ("ok", "bad"), 0),
        (("decimal(10,2)", "decimal(14,4)"), (Decimal("1.25"), Decimal("125")), 12500),
    ],
)
def test_a_filter_sees_the_same_numbers_in_every_version(tmp_path, types, values, number, has_transform):
    old, new = ({"s": {"id": "int32", "x": type_}} for type_ in types)
    new = pbio.evolve(old, new, changes={}) if has_transform else new
    for first, version in ((1, old), (3, new)):
        write(tmp_path / f"{first}.ffs", version, *({"id": first + n, "x": x} for n, x in enumerate(values)))
    rows = read(tmp_path, filter=f"{{ return input.x == (long) {number}; }}")
    assert rows == [{"id": 1, "x": values[0]}, {"id": 3, "x": values[0]}]


def test_the_command_schema_shows_the_table_of_versions_that_transforms_reconcile(sensors, pbio):
    assert "unit degF" in pbio("schema", sensors).out


def test_an_inverse_does_not_empty_a_column_that_has_the_oldest_meaning(tmp_path):
    old, new = {"s": {"id": "int32", "x": "int32"}}, {"s": {"id": "int32", "x": "int32", "z": "int32"}}
    write(tmp_path / "1.ffs", old, {"id": 1, "x": 5})
    write(tmp_path / "2.ffs", pbio.evolve(old, new, changes={"x": "x / 1000"}), {"id": 2, "x": 7000, "z": 1})
    assert read(tmp_path, **pinned(tmp_path)) == [{"id": 1, "x": 5, "z": None}, {"id": 2, "x": 7, "z": 1}]
