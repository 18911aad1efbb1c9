"""Which version the rows of a write are, rule by rule."""

import re
from decimal import Decimal

import pandas as pd
import pyarrow as pa
import pyarrow.parquet as pq
import pytest

import pbio_spark as pbio
from pbio_spark.formats.arrow.tags import HISTORY_KEY, MOST_CARRIED
from pbio_spark.formats.store import FolderStore
from tests.evolution.test_tables import write
from tests.evolution.test_writes import column, frame, labels, step
from tests.hints.following import to_options
from tests.spark.by_hand import stage

EUROS = {"order": {"id": "int64", "price": "float64"}}
TO_EUROS = {"price": "price / 100.0"}
FAHRENHEIT, CELSIUS = ({"type": "float64", "units": unit} for unit in ("degF", "degC"))
SAMPLE = {"sample": {"id": "uint64", "flags": "uint8", "tag": "char[4]", "at": "float32[2]"}}
SAMPLE_ROW = {"id": 1, "flags": 2, "tag": "ab", "at": [1.0, 2.0]}


def append(folder, rows, **options):
    pbio.write(pa.table(rows) if isinstance(rows, dict) else rows, folder, mode="append", **options)


def read(folder, version="latest", **options):
    return pbio.read_arrow(folder, readerFormat=version, **options)


def compute(table, **columns):
    for name, values in columns.items():
        table = table.select([other for other in table.column_names if other != name]).append_column(name, [values])
    return table


@pytest.fixture
def warnings(caplog):
    return lambda: caplog.messages


def refusal(call, *arguments, **options):
    """The error of a write, which `strict` does not turn off."""
    with pytest.raises(pbio.PbioError) as raised:
        call(*arguments, strict=False, **options)
    return raised.value


def list_remedies(error):
    """Each option that the hint of an error spells out."""
    return [to_options(text) for text in re.findall(r'\w+="[\w@]+"|transforms=\[.*?\]', error.hint)]


def make_orders(folder, **fields):
    folder.mkdir(exist_ok=True)
    write(folder / "1.ffs", EUROS, {"id": 1, "price": 1.5})
    cents = pbio.evolve(EUROS, {"order": EUROS["order"] | fields}, changes=TO_EUROS)
    write(folder / "2.ffs", cents, dict.fromkeys(fields, 0) | {"id": 2, "price": 250})
    return folder


@pytest.fixture
def orders(tmp_path):
    """Euros became cents in one type."""
    return make_orders(tmp_path / "orders")


@pytest.fixture
def sensors(tmp_path):
    (folder := tmp_path / "sensors").mkdir()
    old, new = {"s": {"id": "int64", "t": FAHRENHEIT}}, {"s": {"id": "int64", "temp": CELSIUS}}
    write(folder / "1.ffs", old, {"id": 1, "t": 212.0})
    write(folder / "2.ffs", pbio.evolve(old, new, changes={"t": "temp"}), {"id": 2, "temp": 20.0})
    return folder


# The writer says


@pytest.mark.parametrize(("label", "euros"), [("order@1", 300), ("oldest", 300), ("order@2", 3)])
def test_columns_are_cast_to_the_named_version(orders, warnings, label, euros):
    append(orders, {"price": [300, None], "id": [3.0, 4.0]}, writeFormat=label)
    assert (column(orders, "price"), labels(orders)) == ([1.5, 2.5, euros, None], ["order@1", "order@2"])
    assert not warnings()


def test_latest_does_not_say_which_of_two_meanings_the_rows_have(orders):
    assert refusal(append, orders, {"id": [3], "price": [3.0]}, writeFormat="latest").code == "PBIO_AMBIGUOUS_VERSION"


@pytest.mark.more
@pytest.mark.parametrize(
    ("rows", "code"),
    [
        ({"id": [3.5], "price": [1.0]}, "PBIO_BAD_VALUE"),
        ({"id": [3], "price": [2**53 + 1]}, "PBIO_BAD_VALUE"),
        ({"id": [3], "price": ["1"]}, "PBIO_INCOMPATIBLE_TYPE"),
        ({"id": [3]}, "PBIO_UNKNOWN_COLUMN"),
        ({"id": [3], "price": [1.0], "shop": [1]}, "PBIO_UNKNOWN_COLUMN"),
    ],
)
def test_a_loss_fails_and_changes_nothing(orders, rows, code):
    with pytest.raises(pbio.PbioError, match=code):
        pbio.write(pa.table(rows), orders, mode="overwrite", writeFormat="order@2")
    assert column(orders, "price") == [1.5, 2.5]


def test_nested_numbers_are_cast(tmp_path):
    def rows(number, cost):
        items = pa.array([[{"n": 0}], [{"n": 1}, None], None], pa.list_(pa.struct([("n", number)])))
        tags = pa.array([[], [("a", 2)], []], pa.map_(pa.string(), number))
        return pa.table({"items": items, "tags": tags, "cost": [cost] * 3}).slice(1)

    append(tmp_path, first := rows(pa.int16(), Decimal("2.00")))
    append(tmp_path, rows(pa.float64(), 2), writeFormat="record@1")
    with pytest.raises(pbio.PbioError, match=r"(?s)PBIO_BAD_VALUE.*cost"):
        append(tmp_path, rows(pa.int16(), 2.001), writeFormat="record@1")
    assert (read(tmp_path).to_pylist(), labels(tmp_path)) == (first.to_pylist() * 2, ["record@1"])


def test_another_meaning_or_unit_is_refused(orders, sensors):
    with pytest.raises(pbio.PbioError, match=r"(?s)PBIO_CANNOT_MERGE.*price"):
        append(orders, read(orders, "order@2"), writeFormat="order@1")
    old = read(sensors, "oldest")
    with pytest.raises(pbio.PbioError, match="PBIO_INCOMPATIBLE_TYPE"):
        append(sensors, old.rename_columns(["id", "temp"]), writeFormat="s@2")


@pytest.mark.parametrize("name", ["new", "new.ffs"])
def test_a_named_version_comes_from_the_store_or_the_rows(orders, tmp_path, name):
    (store := FolderStore(tmp_path / "store")).put(pbio.evolve(EUROS, EUROS, changes=TO_EUROS))
    rows = read(orders, "order@2")
    with pytest.raises(pbio.PbioError, match="PBIO_UNKNOWN_FORMAT"):
        pbio.write(rows.to_pandas(), tmp_path / name, writeFormat="order@2")
    pbio.write(rows.to_pandas(), tmp_path / name, writeFormat="order@2", formatStore=store.root)
    pbio.write(rows, tmp_path / f"also {name}", writeFormat="order@2")
    assert column(tmp_path / name, "price") == column(tmp_path / f"also {name}", "price") == [1.5, 2.5]


def test_a_file_that_is_named_like_a_version_stays_a_file(orders, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    write(tmp_path / "latest", EUROS, {"id": 1, "price": 1.5})
    append(orders, {"id": [3], "price": [3.5]}, writeFormat="latest")
    assert column(orders, "price") == [1.5, 2.5, 3.5]


def test_a_job_may_name_the_result_of_its_step(orders):
    rows, renaming = {"id": [3], "cost": [300.0]}, step("order@2", {"price": "cost"})
    for _ in range(2):
        append(orders, rows, writeFormat="order@3", transforms=renaming)
    with pytest.raises(pbio.PbioError, match="PBIO_BAD_OPTION"):
        append(orders, rows, writeFormat="order@2", transforms=renaming)
    assert column(orders, "price") == [1.5, 2.5, 3, 3]


# The writer declares a step


@pytest.mark.more
@pytest.mark.parametrize("name", ["price", "net"])
def test_a_job_that_gains_columns_applies_its_change_once(tmp_path, warnings, name):
    append(tmp_path, {"id": [1], "price": [110.0]})
    for more in (
        {},
        {"shop": [None]},
        {"shop": ["a"]},
        {"shop": ["b"]},
        {"shop": ["c"], "till": pa.nulls(1, "int8")},
        {},
    ):
        append(
            tmp_path,
            {"id": [2], name: [300.0], "tax": [30.0]} | more,
            transforms=step("record@1", {"price": f"{name} + tax"}),
        )
    assert column(tmp_path, "price") == [110] + [330] * 6
    assert read(tmp_path, "record@2", onUnfilled="ignore").column_names == ["id", name, "tax"]
    for version in (None, "latest"):
        assert sorted(filter(None, column(tmp_path, "shop", version, columns=["id", "shop"]))) == ["a", "b", "c"]
    assert not warnings()


def test_an_old_job_says_which_version_it_extends(orders, warnings):
    append(orders, {"id": [3], "price": [3.5], "shop": ["a"]}, transforms=step("order@1", {}))
    assert (column(orders, "price", "order@2"), warnings()) == ([150, 250, 350], [])


def test_an_old_job_without_units_extends_its_version(sensors, warnings):
    append(sensors, {"id": [3], "t": [50.0], "site": ["a"]}, transforms=step("s@1", {}))
    assert (column(sensors, "temp", "latest"), warnings()) == ([100, 20, 10], [])


def test_a_reader_in_a_third_unit_is_told_to_convert_the_renamed_field(sensors):
    kelvin = {"s": {"id": "int64", "temp": {"type": "float64", "units": "K"}}}
    with pytest.raises(pbio.PbioError, match=r'(?s)PBIO_REJECTED.*degC.*from s@2.*"changes": \{\}'):
        read(sensors, kelvin)
    assert column(sensors, "temp", kelvin, transforms=[{"from": "s@2", "to": kelvin, "changes": {}}]) == [
        373.15,
        293.15,
    ]


COUNTED = {"s": {"id": "int64", "n": "*int32", "t": CELSIUS}}


@pytest.fixture
def counted(tmp_path):
    (folder := tmp_path / "counted").mkdir()
    write(folder / "1.ffs", COUNTED, {"id": 1, "n": None, "t": 20.0}, {"id": 2, "n": 7, "t": 30.0})
    return folder


@pytest.mark.more
@pytest.mark.parametrize("mode", ["append", "overwrite"])
def test_a_step_without_changes_keeps_units_and_integers(counted, warnings, mode):
    for more in ({}, {}, {"site": "a"}):
        cleaned = read(counted, "s@1").to_pandas().assign(hot=True, **more)
        pbio.write(cleaned, counted, mode=mode, transforms=step("s@1", {}))
        assert len(labels(counted)) == 2 + len(more)
        latest = read(counted).schema
        assert latest.names == list(cleaned)
        assert (latest.field("t").metadata[b"units"], latest.field("n").type) == (b"degC", pa.int32())
    with pytest.raises(pbio.PbioError, match=r"(?s)PBIO_REJECTED.*degC"):
        read(counted, {"s": {"t": {"type": "float64", "units": "K"}}})
    assert not warnings()


def list_units(folder):
    fields = pbio.scan(folder, readerFormat="s@2", onUnfilled="ignore").schema
    return {field.name: unit.decode() for field in fields if (unit := (field.metadata or {}).get(b"units"))}


@pytest.mark.more
@pytest.mark.parametrize(
    ("changes", "renames", "units"),
    [
        ({}, {}, {"t": "degC"}),
        ({"id": "key"}, {"id": "key"}, {"t": "degC"}),
        ({"id": "id - 100"}, {}, {"t": "degC"}),
        ({"t": "temp"}, {"t": "temp"}, {"temp": "degC"}),
        ({"t": "t - 273.15"}, {}, {}),
        ({"t": None}, {}, {}),
    ],
)
@pytest.mark.parametrize("to", ["s@1", "s"])
def test_a_step_keeps_the_units_of_what_it_copies(counted, warnings, changes, renames, units, to):
    cleaned = read(counted).to_pandas().rename(columns=renames).assign(hot=True)
    for _ in range(2):
        append(counted, cleaned, transforms=step(to, changes))
        assert (labels(counted), list_units(counted)) == (["s@1", "s@2"], units)
        assert read(counted, "s@2", columns=["n"]).schema.field("n").type == pa.int32()
    assert not warnings()


@pytest.mark.more
def test_an_extension_of_a_step_keeps_its_units(counted):
    cleaned = read(counted).to_pandas().rename(columns={"t": "temp"})
    append(counted, cleaned, transforms=step("s@1", {"t": "temp"}))
    for _ in range(2):
        append(counted, cleaned.assign(hot=True), transforms=step("s@1", {"t": "temp"}))
        assert (len(labels(counted)), read(counted).field("temp").metadata[b"units"]) == (3, b"degC")
    assert column(counted, "t") == [20] * 4 + [30] * 4


@pytest.mark.more
@pytest.mark.parametrize("days", [("n", "", "n"), ("age", "", "age"), ("", "n", "age", ""), ("n", "age", "", "n")])
def test_gaps_that_come_and_go_make_no_further_version(tmp_path, warnings, days):
    """pandas makes floats of integers with a gap, in structures too."""
    tables = [
        pa.table(
            {
                "id": [2 * day, 2 * day + 1],
                "n": [1, None if gap == "n" else 2],
                "fix": [{"age": 3}, {"age": None if gap == "age" else 4}],
            }
        )
        for day, gap in enumerate(("", *days))
    ]
    append(tmp_path, tables[0])
    for table in tables[1:]:
        append(tmp_path, table.to_pandas().rename(columns={"n": "lag"}), transforms=step("record@1", {"n": "lag"}))
    whole = pa.concat_tables(tables)
    for version, name in (("record@1", "n"), ("record@2", "lag"), ("latest", "lag")):
        assert read(tmp_path, version).sort_by("id").to_pylist() == whole.rename_columns({"n": name}).to_pylist()
    assert not warnings()


@pytest.mark.more
def test_a_step_does_not_repeat_after_a_gap(counted):
    for day, counts in ((3, [7, None]), (4, [8])):
        append(counted, pd.DataFrame({"id": day, "n": counts, "t": 2000.0}), transforms=step("s@1", {"t": "t / 1000"}))
    assert column(counted, "t") == [20, 30, 2, 2, 2]


def test_a_step_does_not_cast_cents_to_the_decimals_of_another_job(tmp_path):
    write(tmp_path / "1.ffs", EUROS, {"id": 1, "price": 1.5})
    append(tmp_path, {"id": [2], "price": [Decimal("2.50")]}, transforms=step("order@1", TO_EUROS))
    error = refusal(append, tmp_path, {"id": [3], "price": [350]}, transforms=step("order@1", TO_EUROS))
    assert (error.code, column(tmp_path, "price")) == ("PBIO_HISTORY_CHANGED", [1.5, 2.5])


def test_a_column_that_fills_two_units_gains_neither(tmp_path):
    write(tmp_path / "1.ffs", {"s": {"id": "int64", "c": CELSIUS, "f": FAHRENHEIT}}, {"id": 1, "c": 1.0, "f": 2.0})
    append(tmp_path, {"id": [2], "t": [5.0]}, transforms=step("s@1", {"c": "t", "f": "t"}))
    assert (column(tmp_path, "c"), column(tmp_path, "f"), list_units(tmp_path)) == ([1, 5], [2, 5], {})


def test_parts_of_columns_keep_their_units_through_a_rename(tmp_path):
    celsius = {"units": "degC"}
    probe = pa.struct([pa.field("t", pa.float64(), metadata=celsius)])
    schema = pa.schema([("id", pa.int64()), ("probe", probe), pa.field("ts", pa.list_(pa.float64()), metadata=celsius)])
    append(tmp_path, pa.table({"id": [1], "probe": [{"t": 1.0}], "ts": [[2.0]]}, schema), formatName="s")
    rows = {"id": [2], "inlet": [{"t": 3.0}], "outlet": [{"t": 4.0}], "ts": [[5.0]]}
    for _ in range(2):
        append(tmp_path, rows, transforms=step("s@1", {"probe": "inlet"}))
    latest = read(tmp_path).schema
    units = [(latest.field(name).type["t"].metadata or {}).get(b"units") for name in ("inlet", "outlet")]
    assert (labels(tmp_path), list_units(tmp_path), units) == (["s@1", "s@2"], {"ts": "degC"}, [b"degC", None])


@pytest.mark.more
@pytest.mark.parametrize("changes", [{}, {"n": "round(n) + 1"}])
def test_a_job_keeps_its_stored_version_without_units(counted, changes):
    bare = pbio.evolve(COUNTED, {"s": {"id": "int64", "n": "float64", "t": "float64", "hot": "bool"}}, changes=changes)
    cleaned = read(counted).to_pandas().assign(hot=True)
    write(counted / "2.ffs", bare, {"id": 3, "n": 1.0, "t": 40.0, "hot": True})
    append(counted, cleaned, transforms=step("s@1", changes))
    assert (labels(counted), column(counted, "t", "s@2")) == (["s@1", "s@2"], [20, 20, 30, 30, 40])


@pytest.mark.more
@pytest.mark.parametrize("at", [pa.array([2_000_000], pa.timestamp("us", "UTC")), ["2"]])
def test_a_column_of_another_sort_gains_no_unit(tmp_path, at):
    write(tmp_path / "1.ffs", {"s": {"id": "int64", "at": {"type": "int64", "units": "s"}}}, {"id": 1, "at": 1})
    append(tmp_path, {"id": [2], "at": at}, transforms=step("s@1", {}))
    assert column(tmp_path, "at") == [1, 2]
    assert b"units" not in read(tmp_path).schema.field("at").metadata


def test_a_frame_reaches_a_new_folder_by_a_file_of_its_version(counted, tmp_path):
    pbio.write(read(counted).to_pandas(), tmp_path / "new", writeFormat=counted / "1.ffs")
    assert read(tmp_path / "new").equals(read(counted), check_metadata=True)


def test_a_version_of_another_name_does_not_split_a_folder(orders, tmp_path):
    append(tmp_path / "table", read(orders, "order@2"))
    with pytest.raises(pbio.PbioError, match="PBIO_SEVERAL_FORMATS"):
        append(tmp_path / "table", read(orders, "order@2"), writeFormat="order@2")
    append(tmp_path / "table", read(orders, "order@2"), writeFormat="record@2")
    assert column(tmp_path / "table", "price") == [1.5, 1.5, 2.5, 2.5]


# The rows say


def test_a_computed_column_does_not_fall_back_to_an_older_version(tmp_path):
    rows = compute(read(make_orders(tmp_path, gear="int32"), "order@2").drop_columns("gear"), price=[150.0, 250.0])
    error = refusal(append, tmp_path, rows)
    assert (error.code, error.field) == ("PBIO_AMBIGUOUS_VERSION", "$.price")
    append(tmp_path, rows, **list_remedies(error)[1])
    assert column(tmp_path, "price") == [1.5, 1.5, 2.5, 2.5]


def test_jobs_go_on_after_the_record_is_renamed(tmp_path, warnings):
    (landing := tmp_path / "landing").mkdir()
    write(landing / "1.ffs", EUROS, {"id": 1, "price": 1.5})
    append(tmp_path / "table", read(landing), formatName="order")
    sale = pbio.evolve(EUROS, {"sale": {"id": "int64", "cents": "float64"}}, changes={"price": "cents / 100"})
    write(landing / "2.ffs", sale, {"id": 2, "cents": 250.0})
    append(tmp_path / "table", rows := read(landing / "2.ffs"))
    append(landing, rows)
    append(landing, {"id": [3], "price": [3.5]})
    assert (column(landing, "cents", "latest"), warnings()) == ([150, 250, 250, 350], [])
    assert column(tmp_path / "table", "price") == [1.5, 2.5]


@pytest.mark.more
@pytest.mark.parametrize("name", [None, "order", "copy"])
def test_a_daily_copy_follows_the_sender_only_as_a_scan(tmp_path, warnings, name):
    landing, table = make_orders(tmp_path / "landing", gear="int32"), tmp_path / "table"
    append(table, read(landing / "1.ffs"), formatName=name)
    assert refusal(append, table, read(landing / "2.ffs", "order@2"), formatName=name).code == "PBIO_TAG_CONFLICT"
    for number in (2, 1, 2):
        append(table, pbio.scan(landing / f"{number}.ffs", readerFormat=f"order@{number}"), formatName=name)
    assert column(table, "price") == [1.5, 1.5, 2.5, 2.5]
    assert (labels(table), warnings()) == ([f"{name or 'record'}@{n}" for n in (1, 2)], [])


@pytest.mark.parametrize(("remedy", "price"), [(0, 150.0), (1, 1.5)], ids=["as read", "converted"])
def test_a_table_of_another_meaning_than_the_stored_rows_names_its_version(orders, remedy, price):
    (orders / "1.ffs").unlink()
    rows = pa.Table.from_pylist([{"id": 1, "price": 1.5}], read(orders, "order@1").schema)
    error = refusal(append, orders, rows)
    assert (error.code, error.field) == ("PBIO_TAG_CONFLICT", "$.price")
    append(orders, pa.table(rows.to_pydict()) if remedy else rows, **list_remedies(error)[remedy])
    assert column(orders, "price", "order@2") == [price, 250]


def test_the_history_comes_from_a_channel(tmp_path):
    space = pbio.ChannelSpace.create(tmp_path / "space")
    space.create_channel("orders", pbio.evolve(EUROS, EUROS, changes=TO_EUROS)).submit({"id": 1, "price": 250.0})
    append(tmp_path / "table", read(space.root, "order@2", channel="orders"), writeFormat="order@2")
    assert column(tmp_path / "table", "price") == [2.5]


def test_the_history_passes_through_parquet(orders, tmp_path):
    pq.write_table(read(orders, "order@2"), tmp_path / "a.parquet")
    append(tmp_path / "table", pq.read_table(tmp_path / "a.parquet"))
    assert column(tmp_path / "table", "price") == [1.5, 2.5]


@pytest.mark.parametrize("fields", [{}, {"gear": "int32"}])
def test_a_history_gives_bare_copies_no_other_meaning(tmp_path, warnings, fields):
    rows, table = read(make_orders(tmp_path / "orders", **fields) / "2.ffs", "order@2"), tmp_path / "table"
    append(table, rows.to_pandas(), formatName="order")
    assert refusal(append, table, rows).code == "PBIO_HISTORY_CHANGED"
    assert refusal(append, table, rows, writeFormat="order@2").code == "PBIO_CANNOT_MERGE"
    append(table, rows.to_pandas())
    assert [column(table, "price", version) for version in (None, "latest", "oldest", "order@1")] == [[250] * 2] * 4
    assert not warnings()


def test_the_type_of_a_computed_column_does_not_say_which_meaning_it_has(tmp_path):
    orders = make_orders(tmp_path, price="int64")
    assert refusal(append, orders, compute(read(orders, "oldest"), price=[150, 250])).code == "PBIO_AMBIGUOUS_VERSION"


def test_a_computed_column_gains_no_unit_that_the_target_lacks(sensors, tmp_path, warnings):
    append(tmp_path / "kelvin", compute(read(sensors), temp=[373.15, 293.15]))
    assert b"units" not in read(tmp_path / "kelvin").field("temp").metadata
    assert not warnings()


@pytest.mark.more
def test_a_schema_does_not_grow_with_columns_times_versions(tmp_path, warnings):
    fields = {f"c{number}": "int8" for number in range(60)}
    form = pbio.Format.of({"wide": fields})
    for number in range(6):
        form = pbio.evolve(form, {"wide": (fields := fields | {f"new{number}": "int8"})}, changes={})
    write(tmp_path / "a.ffs", form, dict.fromkeys(fields, 1))
    rows = read(tmp_path / "a.ffs")
    sizes = [len(field.metadata[HISTORY_KEY]) for field in rows.schema if HISTORY_KEY in field.metadata]
    assert (len(sizes), sum(sizes) < MOST_CARRIED) == (3, True)
    append(tmp_path / "some", rows.select(["c1", "new1"]))
    assert (read(tmp_path / "some").to_pylist(), warnings()) == ([{"c1": 1, "new1": 1}], [])


@pytest.mark.parametrize("text", ["", "x", "-1:AAAA", "9" * 30 + ":AAAA", "5:KLUv/SAFKQAAaGVsbG8="])
def test_a_damaged_history_is_a_lost_one(orders, tmp_path, warnings, text):
    rows = read(orders, "order@2")
    damaged = pa.schema(field.with_metadata(field.metadata | {HISTORY_KEY: text}) for field in rows.schema)
    append(tmp_path / "table", pa.table(rows.columns, schema=damaged))
    assert (column(tmp_path / "table", "price"), warnings()) == ([150, 250], [])


@pytest.mark.more
@pytest.mark.parametrize("version", [None, "latest"])
def test_a_version_without_relatives_keeps_its_name_and_types(tmp_path, version):
    write(tmp_path / "1.ffs", SAMPLE, SAMPLE_ROW)
    pbio.write(read(tmp_path, version), tmp_path, mode="overwrite")
    assert pbio.read_formats(tmp_path) == [pbio.Format.of(SAMPLE)]


def test_a_plain_frame_gets_its_own_schema_back(tmp_path):
    append(tmp_path, rows := pa.table({"id": [1]}))
    assert pbio.read_arrow(tmp_path).equals(rows, check_metadata=True)


@pytest.mark.more
@pytest.mark.parametrize("change", [{"flags": -300}, {"tag": "longer"}, {"at": [1.0, None, 3.0]}])
def test_a_value_beyond_a_hidden_type_widens_it(tmp_path, change):
    write(tmp_path / "1.ffs", SAMPLE, SAMPLE_ROW)
    schema, row = read(tmp_path).schema, SAMPLE_ROW | {"id": 2} | change
    append(tmp_path, pa.Table.from_pylist([row], schema.set(3, schema[3].with_type(pa.list_(pa.float32())))))
    for version in (None, "latest"):
        assert read(tmp_path, version).sort_by("id").to_pylist() == [SAMPLE_ROW, row]


# The target says


def test_a_frame_gains_the_units_of_its_version(sensors, warnings):
    append(sensors, pd.DataFrame({"id": [3], "temp": [10]}))
    assert (column(sensors, "t"), labels(sensors), warnings()) == ([212, 68, 50], ["s@1", "s@2"], [])


def test_an_extension_takes_no_number_and_makes_no_branch(tmp_path, caplog):
    write(tmp_path / "1.ffs", EUROS, {"id": 1, "price": 1.5})
    append(tmp_path, {"id": [3], "price": [3.5], "shop": [7]})
    assert (column(tmp_path, "shop", "latest"), column(tmp_path, "price", "order@1")) == ([None, 7], [1.5, 3.5])
    make_orders(tmp_path, shop="int64")  # the same type as the extension
    assert column(tmp_path, "price", "order@2") == [150, 250, 350]
    assert not caplog.messages


def test_a_sender_may_evolve_from_the_type_of_an_extension(tmp_path):
    write(tmp_path / "1.ffs", EUROS, {"id": 1, "price": 1.5})
    append(tmp_path, {"id": [2], "price": [2.5], "shop": [7]})
    wider = {"order": EUROS["order"] | {"shop": "int64"}}
    cents = pbio.evolve(wider, wider, changes=TO_EUROS)
    write(tmp_path / "3.ffs", cents, {"id": 3, "price": 350.0, "shop": 8})
    assert column(tmp_path, "price", cents) == [150, 250, 350]


@pytest.mark.parametrize("fields", [{"price": "int64"}, {"currency": "int32"}])
def test_an_old_job_in_euros_adds_a_column(tmp_path, fields):
    options = {"transforms": step("order@1", {})} if "price" in fields else {}  # The names do not tell the version.
    append(make_orders(tmp_path, **fields), {"id": [3], "price": [3.5], "shop": ["a"]}, **options)
    assert column(tmp_path, "price") == [1.5, 2.5, 3.5]
    assert read(tmp_path, "order@2", onUnfilled="ignore").column_names == [*{"id": 0, "price": 0} | fields]


def test_the_first_version_is_written_after_its_files_have_expired(tmp_path):
    old, new = ({"s": {"id": "int64", "t": unit}} for unit in (FAHRENHEIT, CELSIUS))
    third = pbio.evolve(pbio.evolve(old, new, changes={}), {"s": new["s"] | {"n": "int8"}}, changes={})
    write(tmp_path / "3.ffs", third, {"id": 1, "t": 100.0, "n": 0})
    append(tmp_path, pbio.scan(tmp_path, readerFormat="oldest"))
    assert column(tmp_path, "t", third) == [100, 100]


def test_an_append_widens(tmp_path):
    append(tmp_path, {"id": pa.array([1], "int32")})
    append(tmp_path, {"id": [2**40]})
    assert column(tmp_path, "id", None) == column(tmp_path, "id", "latest") == [1, 2**40]


def test_a_frame_with_lists_of_structures_gains_columns(tmp_path):
    rows = [{"id": 1, "items": [{"n": 1}, None]}, {"id": 2, "items": [{"n": None, "m": 2}], "a": 1, "b": 2, "c": 3}]
    for row in rows:
        append(tmp_path, pa.Table.from_pylist([row]))
    assert column(tmp_path, "items", "latest") == [[{"n": 1, "m": None}, None], [{"n": None, "m": 2}]]
    assert column(tmp_path, "items", "oldest") == [[{"n": 1}, None], [{"n": None}]]


@pytest.mark.parametrize(("values", "type_"), [([5, None], "int32"), ([2**40, None], "int64"), ([0.5, None], "double")])
def test_only_gaps_of_pandas_are_narrowed(tmp_path, values, type_):
    append(tmp_path, {"id": [1], "n": pa.array([1], "int32"), "note": ["late"]})
    append(tmp_path, pd.DataFrame({"id": [2, 3], "n": values, "note": float("nan")}))
    assert read(tmp_path).sort_by("id").to_pydict() == {
        "id": [1, 2, 3],
        "n": [1, *values],
        "note": ["late", None, None],
    }
    assert read(tmp_path, None).field("n").type == type_


# Nobody says


@pytest.mark.parametrize("more", [{}, {"shop": ["a"]}])
@pytest.mark.parametrize(("remedy", "euros"), [(0, 350), (1, 3.5)])
def test_rows_of_two_meanings_are_refused_until_they_name_one(orders, more, remedy, euros):
    rows = {"id": [3], "price": [350.0]} | more
    error = refusal(append, orders, rows)
    assert (error.code, column(orders, "price")) == ("PBIO_AMBIGUOUS_VERSION", [1.5, 2.5])
    append(orders, rows, **list_remedies(error)[remedy])
    assert column(orders, "price") == [1.5, 2.5, euros]


def test_a_restarted_stream_whose_tags_name_a_new_meaning_goes_on_by_the_hint(orders, tmp_path):
    cents, table = frame(orders / "2.ffs", readerFormat="order@2"), tmp_path / "table"
    stage(table, 0, cents)()
    third = pbio.evolve(pbio.read_formats(orders / "2.ffs")[0], EUROS, changes=TO_EUROS)
    write(orders / "3.ffs", third, {"id": 3, "price": 0.0})
    retagged = pa.record_batch(cents.columns, schema=frame(orders / "3.ffs", readerFormat="order@3").schema)
    with pytest.raises(pbio.PbioError, match="PBIO_TAG_CONFLICT") as raised:
        stage(table, 1, retagged)
    untagged = pa.record_batch(cents.to_pydict())
    stage(table, 1, untagged, writeFormat=re.findall(r"writeFormat=(\w+)", raised.value.hint)[-1])()
    assert column(table, "price") == [2.5] * 2


def test_a_stream_of_two_meanings_is_refused_at_each_start(orders):
    for _ in range(2):
        with pytest.raises(pbio.PbioError, match="PBIO_AMBIGUOUS_VERSION"):
            stage(orders, 0, pa.record_batch({"id": [3], "price": [3.5]}))


@pytest.mark.parametrize("file", ["", "2.ffs"])
def test_an_overwrite_says_how_to_keep_the_history(sensors, file):
    rows = read(sensors).to_pandas()
    error = refusal(pbio.write, rows, sensors / file, mode="overwrite")
    assert error.code == "PBIO_HISTORY_LOST"
    pbio.write(rows, sensors / file, mode="overwrite", **list_remedies(error)[0])
    assert column(sensors / file, "t") == [212, 68]


def test_appends_may_each_add_another_column(tmp_path, warnings):
    for more in ({}, {"a": [1]}, {"b": [1]}):
        append(tmp_path, {"id": [1]} | more)
    assert (read(tmp_path, None).shape, warnings()) == ((3, 3), [])
    with pytest.raises(pbio.PbioError, match="PBIO_SEVERAL_FORMATS"):
        read(tmp_path)
    append(tmp_path, {"id": [1], "a": [1], "b": [1]})
    assert read(tmp_path).shape == (4, 3)


@pytest.mark.parametrize(("remedy", "value"), [(0, 2.0), (1, 2.5)])
def test_floats_that_could_round_the_stored_integers_are_refused(tmp_path, remedy, value):
    append(tmp_path, {"id": [1], "n": [1]})
    error = refusal(append, tmp_path, {"id": [2], "n": [value]})
    assert (error.code, error.field) == ("PBIO_HISTORY_CHANGED", "$.n")
    append(tmp_path, {"id": [2], "n": [value]}, **list_remedies(error)[remedy])
    assert column(tmp_path, "n", None) == [1, value]


# What is already stored


def store(folder, *types):
    for number, fields in enumerate(types, 10):
        write(folder / f"{number}.ffs", {"s": {"id": "int64", **fields}}, dict.fromkeys(fields, 10) | {"id": number})


def test_unlinked_types_are_ordered_by_extension(tmp_path):
    store(tmp_path, {"n": "int64", **dict.fromkeys("abcd", "int8")}, {"n": "uint8"}, {"n": "int32"})
    assert (read(tmp_path).shape, read(tmp_path, "oldest").field("n").type) == ((3, 6), pa.int16())


@pytest.mark.more
@pytest.mark.parametrize("fields", [{"temp": "float64"}, {"temp": CELSIUS, "site": "int8"}])
def test_a_history_goes_on_after_an_unlinked_type(sensors, fields):
    store(sensors, fields)
    assert read(sensors).column_names == ["id", *fields]
    assert (column(sensors, "temp", "latest"), column(sensors, "t")) == ([100, 20, 10], [212, 68, 50])
    append(sensors, {"id": [20], "tenths": [50.0], "site": [1]}, transforms=step("s@2", {"temp": "tenths / 10"}))
    assert (column(sensors, "tenths", "s@3"), column(sensors, "t")) == ([1000, 200, 100, 50], [212, 68, 50, 41])


@pytest.mark.parametrize(
    "types", [[{"a": "int8"}, {"b": "int8"}], [{"t": FAHRENHEIT}, {"t": CELSIUS}, {"t": "float64", "a": "int8"}]]
)
def test_real_branches_stay_an_error(tmp_path, types):
    store(tmp_path, *types)
    with pytest.raises(pbio.PbioError, match="PBIO_SEVERAL_FORMATS"):
        read(tmp_path)
