"""Record types that differ only in how they store nulls are one version; so is a type that a history returns to."""

import pyarrow as pa
import pytest

import pbio_spark as pbio
from tests.evolution.refusals import pinned, refused, to_lasting
from tests.evolution.test_tables import read, write


def in_units(units):
    return {"type": "float64", "units": units}


def schema(humidity, temperature, units):
    degrees = pa.field(temperature, pa.float64(), metadata={"units": units})
    return pa.schema([("id", pa.int64()), (humidity, pa.float64()), degrees])


def write_schema(path, columns, *rows, nulls="refuse"):
    with pbio.open_writer(path, columns, nulls=nulls, formatName="m") as writer:
        writer.write(rows)
    return pbio.read_formats(path)[0]


V1 = {"m": {"id": "int64", "rh": "float64", "temp": in_units("degF")}}
V2 = {"m": {"id": "int64", "hum": "float64", "temp": in_units("degC")}}
V3 = {"m": {"id": "int64", "hum": "float64", "tk": in_units("K")}}
AS_V1 = [(1, 0.1, 212), (2, None, 32), (3, 0.3, 212), (4, 0.4, None), (5, None, 32), (6, 0.6, 212)]


@pytest.fixture(params=["mask", "pointer"])
def nulls(request):
    return request.param


@pytest.fixture
def history(tmp_path, nulls):
    """Three versions; the first two also as twins that carry no transform."""
    v2 = pbio.evolve(V1, V2, changes={"rh": "hum"})
    write(tmp_path / "1.ffs", V1, {"id": 1, "rh": 0.1, "temp": 212.0})
    write_schema(tmp_path / "2.ffs", schema("rh", "temp", "degF"), {"id": 2, "rh": None, "temp": 32.0}, nulls=nulls)
    write(tmp_path / "3.ffs", v2, {"id": 3, "hum": 0.3, "temp": 100.0})
    rows = {"id": 4, "hum": 0.4, "temp": None}, {"id": 5, "hum": None, "temp": 0.0}
    write_schema(tmp_path / "4.ffs", schema("hum", "temp", "degC"), *rows, nulls=nulls)
    write(tmp_path / "5.ffs", pbio.evolve(v2, V3, changes={"temp": "tk"}), {"id": 6, "hum": 0.6, "tk": 373.15})
    return tmp_path


def wanted(*names):
    def to_row(id_, humidity, fahrenheit):
        kelvin = fahrenheit and (fahrenheit - 32) / 1.8 + 273.15
        values = {"id": id_, "rh": humidity, "hum": humidity, "temp": fahrenheit, "tk": kelvin}
        return pytest.approx({name: values[name] for name in names})

    return [to_row(*values) for values in AS_V1]


@pytest.mark.parametrize("version", ["oldest", V1], ids=["word", "type"])
def test_twins_reach_the_oldest_version(history, version):
    assert read(history, readerFormat=to_lasting(history, version)) == wanted("id", "rh", "temp")


@pytest.mark.parametrize("version", ["latest", V3], ids=["word", "type"])
def test_twins_reach_the_latest_version(history, version):
    assert read(history, readerFormat=version) == wanted("id", "hum", "tk")


def test_a_plain_read_fills_the_columns_of_twins(history):
    assert read(history, **pinned(history)) == wanted("id", "rh", "temp", "hum", "tk")


def test_a_twin_takes_no_number(history):
    columns = [list(read(history, readerFormat=to_lasting(history, f"m@{number}"))[0])[1:] for number in (1, 2, 3)]
    assert columns == [["rh", "temp"], ["hum", "temp"], ["hum", "tk"]]


def test_a_chain_passes_from_one_twin_to_another(tmp_path, nulls):
    rows = [{"id": 4, "hum": 0.4, "temp": None}, {"id": 5, "hum": None, "temp": 0.0}]
    twin = write_schema(tmp_path / "4.ffs", schema("hum", "temp", "degC"), *rows, nulls=nulls)
    write(tmp_path / "1.ffs", V1, {"id": 1, "rh": 0.1, "temp": 212.0})
    write(tmp_path / "3.ffs", pbio.evolve(V1, V2, changes={"rh": "hum"}), {"id": 3, "hum": 0.3, "temp": 100.0})
    write(tmp_path / "5.ffs", pbio.evolve(twin, V3, changes={"temp": "tk"}), {"id": 6, "hum": 0.6, "tk": 373.15})
    for options, names in (
        ({"readerFormat": to_lasting(tmp_path, "oldest")}, ("id", "rh", "temp")),
        ({"readerFormat": "latest"}, ("id", "hum", "tk")),
        (pinned(tmp_path), ("id", "rh", "temp", "hum", "tk")),
    ):
        first, _, *others = wanted(*names)
        assert read(tmp_path, **options) == [first, *others]


def lengths(name, units):
    return pa.schema([("id", pa.int64()), pa.field(name, pa.list_(pa.float64()), metadata={"units": units})])


@pytest.mark.more
@pytest.mark.parametrize("has_old_twin", [True, False])
def test_null_elements_stay_null(tmp_path, nulls, has_old_twin):
    old = write_schema(tmp_path / "1.ffs", lengths("v", "m"), {"id": 1, "v": [1.0]})
    new = write_schema(tmp_path / "3.ffs", lengths("w", "cm"), {"id": 3, "w": [300.0]})
    write(tmp_path / "3.ffs", pbio.evolve(old, new, changes={"v": "w"}), {"id": 3, "w": [300.0]})
    name, units, value = ("v", "m", 2.0) if has_old_twin else ("w", "cm", 200.0)
    rows = {"id": 2, name: [None, value]}, {"id": 2, name: None}
    write_schema(tmp_path / "2.ffs", lengths(name, units), *rows, nulls=nulls)
    meters, centimeters = [[1.0], [None, 2.0], None, [3.0]], [[100.0], [None, 200.0], None, [300.0]]
    if has_old_twin:  # A new one cuts the history, and the first version's ID allows no null elements.
        assert [row["v"] for row in read(tmp_path, readerFormat="oldest")] == meters
    assert [row["w"] for row in read(tmp_path, readerFormat="latest")] == centimeters
    assert [(row["v"], row["w"]) for row in read(tmp_path)] == list(zip(meters, centimeters, strict=True))


@pytest.mark.more
def test_a_record_type_with_masks_takes_null_elements(tmp_path):
    masked = write_schema(tmp_path / "1.ffs", lengths("v", "m"), {"id": 1, "v": [None, 1.0]}, nulls="mask")
    assert read(tmp_path, readerFormat=masked.record) == [{"id": 1, "v": [None, 1.0]}]


INNER_NULLS = pa.table(
    {
        "list": pa.array([[1, None], None], pa.list_(pa.int32())),
        "map": pa.array([[("a", None), ("b", 2)], []], pa.map_(pa.string(), pa.int32())),
        "lists": pa.array([[None, [None], []], []], pa.list_(pa.list_(pa.int32()))),
    }
)


@pytest.mark.more
def test_a_schema_as_reader_format_takes_the_nulls_of_its_table(tmp_path, nulls):
    pbio.write(INNER_NULLS, tmp_path / "1.ffs", nulls=nulls)
    assert read_as_schema(tmp_path, INNER_NULLS.schema).to_pylist() == INNER_NULLS.to_pylist()


def read_as_schema(folder, schema):
    return pbio.read_arrow(folder, readerFormat=schema, strict="all")


@pytest.mark.more
def test_a_schema_as_reader_format_refuses_the_nulls_that_it_forbids(tmp_path):
    pbio.write(INNER_NULLS, tmp_path / "1.ffs")
    required = pa.field("list", pa.list_(pa.field("item", pa.int32(), nullable=False)))
    with pytest.raises(pbio.PbioError, match="PBIO_UNEXPECTED_NULL"):
        read_as_schema(tmp_path, INNER_NULLS.schema.set(0, required))


@pytest.mark.more
def test_a_schema_as_reader_format_allows_no_nulls_that_no_format_can_store(tmp_path):
    table = pa.table({"v": [[1]]})
    pbio.write(table, tmp_path / "1.ffs")
    assert not read_as_schema(tmp_path, table.schema).schema.field("v").type.value_field.nullable


@pytest.mark.more
def test_a_schema_as_reader_format_takes_null_elements_through_a_step(tmp_path):
    old = pa.table({"v": [[1, None]]})
    new = pa.table({"w": [[None, 2]]})
    pbio.write(old, tmp_path, mode="append")
    pbio.write(new, tmp_path, mode="append", transforms=[{"to": "record@1", "changes": {"v": "w"}}])
    for table in (old, new):
        assert sorted(read_as_schema(tmp_path, table.schema)[0].to_pylist(), key=str) == [[1, None], [None, 2]]


@pytest.mark.more
def test_a_schema_in_a_list_of_types_keeps_its_name_and_its_column_types(tmp_path):
    table = pa.table({"q": [1], "v": [[1, 2]]})
    pbio.write(table, tmp_path / "1.ffs")
    write(tmp_path / "2.ffs", {"A": {"k": "int32"}}, {"k": 1})
    types = [table.schema.append(pa.field("extra", pa.string())), {"A": {"k": "int32"}}]
    found = pbio.read_arrow(tmp_path, readerFormat=types, onUnfilled="ignore")
    assert found["v"].to_pylist() == [[1, 2], None]
    assert not found.schema.field("v").type.value_field.nullable


@pytest.mark.more
def test_a_schema_keeps_a_column_that_is_named_like_the_marks_of_a_list(tmp_path):
    table = pa.table({"v": [[1, None]], "nulls of v": [7]})
    pbio.write(table, tmp_path / "1.ffs")
    assert read_as_schema(tmp_path, table.schema).to_pylist() == table.to_pylist()


@pytest.mark.more
def test_present_evaluates_its_index_once_beside_a_pointer(tmp_path):
    pbio.write(pa.table({"id": [1], "l": [[{"v": 1}, {"v": None}]]}), tmp_path / "1.ffs")
    program = "{ int i = 0; long *p = &input.id; return *p && present(input.l[INDEX].v); }"
    assert len(read(tmp_path, filter=program.replace("INDEX", "i"))) == 1
    assert len(read(tmp_path, filter=program.replace("INDEX", "i++"))) == 1


@pytest.mark.more
def test_the_null_elements_of_a_schema_do_not_choose_its_version(tmp_path):
    changes = {"v": "present(v) ? v : -1"}
    nullable = pbio.evolve({"m": {"v": "int32[]"}}, {"m": {"v": "(*int32)[]"}}, changes=changes)
    write(tmp_path / "1.ffs", nullable, {"v": [1, None]})
    assert read(tmp_path, readerFormat=pa.schema({"v": pa.list_(pa.int32())})) == [{"v": [1, -1]}]


@pytest.mark.parametrize("hops", [1, 2])
def test_no_expression_takes_the_null_of_a_twin_for_zero(tmp_path, nulls, hops):
    used = {"m": {"id": "int64", "total": "float64", "used": "float64"}}
    form = pbio.evolve({"m": {"id": "int64", "free": "float64"}}, used, changes={"free": "total - used"})
    name = "used"
    if hops == 2:
        name, taken = "taken", {"m": {"id": "int64", "total": "float64", "taken": "float64"}}
        form = pbio.evolve(form, taken, changes={"used": "taken"})
    write(tmp_path / "1.ffs", form, {"id": 1, "total": 5.0, name: 1.0})
    columns = pa.schema([("id", pa.int64()), ("total", pa.float64()), (name, pa.float64())])
    rows = {"id": 2, "total": 5.0, name: 2.0}, {"id": 3, "total": 5.0, name: None}
    write_schema(tmp_path / "2.ffs", columns, *rows, nulls=nulls)
    assert [row["free"] for row in read(tmp_path, readerFormat=to_lasting(tmp_path, "oldest"))] == [4.0, 3.0, None]


def test_twins_that_a_transform_links_are_two_versions(tmp_path):
    share, percent = {"m": {"a": "float64"}}, {"m": {"a": "*float64"}}
    write(tmp_path / "1.ffs", share, {"a": 0.5})
    write(tmp_path / "2.ffs", pbio.evolve(share, percent, changes={"a": "a / 100"}), {"a": 25.0})
    assert read(tmp_path, **pinned(tmp_path)) == [{"a": 0.5}, {"a": 0.25}]


def test_a_history_may_return_to_an_earlier_type(tmp_path):
    meters, centimeters = ({"s": {"x": in_units(units)}} for units in ("m", "cm"))
    second = pbio.evolve(meters, centimeters, changes={})
    write(tmp_path / "1.ffs", meters, {"x": 1.0})
    write(tmp_path / "2.ffs", second, {"x": 200.0})
    write(tmp_path / "3.ffs", pbio.evolve(second, meters, changes={}), {"x": 3.0})
    for options in (pinned(tmp_path), {"readerFormat": "s@3"}, {"readerFormat": "oldest"}):
        assert [row["x"] for row in read(tmp_path, **options)] == [1.0, 2.0, 3.0]


def test_errors_number_versions_as_reader_format_does(tmp_path):
    types = [{"s": dict.fromkeys(names, "int32")} for names in ("ab", "abc", "abcd")]
    second = pbio.evolve(types[0], types[1], changes={})
    write(tmp_path / "2.ffs", second, dict.fromkeys("abc", 2))
    write(tmp_path / "3.ffs", pbio.evolve(second, types[2], changes={"c": "c / 10"}), dict.fromkeys("abcd", 3))
    assert f"s@2 ({second.id.hex()})" in refused("PBIO_UNFILLED", tmp_path, readerFormat="s@3").reason


def test_nulls_stay_null_in_structures_and_their_arrays(tmp_path, nulls):
    def columns(name, units):
        point = pa.struct([pa.field(name, pa.float64(), metadata={"units": units})])
        return pa.schema([("at", point), ("path", pa.list_(pa.field("item", point, nullable=False)))])

    def row(**point):
        return {"at": point, "path": [point]}

    old = write_schema(tmp_path / "1.ffs", columns("x", "m"), row(x=1.0))
    new = write_schema(tmp_path / "3.ffs", columns("y", "cm"), row(y=300.0))
    write(tmp_path / "3.ffs", pbio.evolve(old, new, changes={"at.x": "at.y", "path.x": "path.y"}), row(y=300.0))
    write_schema(tmp_path / "2.ffs", columns("x", "m"), row(x=None), row(x=2.0), nulls=nulls)
    write_schema(tmp_path / "4.ffs", columns("y", "cm"), row(y=None), row(y=400.0), nulls=nulls)
    points = [(x, x and x * 100) for x in (1.0, None, 2.0, 3.0, None, 4.0)]
    assert read(tmp_path, readerFormat=to_lasting(tmp_path, "oldest")) == [row(x=x) for x, _ in points]
    assert read(tmp_path, readerFormat="latest") == [row(y=y) for _, y in points]
    assert read(tmp_path) == [row(x=x, y=y) for x, y in points]
