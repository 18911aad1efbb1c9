"""Which version the rows of a write are, rule by rule."""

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
    return lambda: [record.getMessage() for record in caplog.records if record.name.endswith(".write")]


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


@pytest.mark.parametrize(("label", "euros"), [("order@1", 300), ("oldest", 300), ("order@2", 3), ("latest", 3)])
def test_columns_are_cast_to_the_named_version(orders, warnings, label, euros):
    append(orders, {"price": [300, None], "id": [3.0, 4.0]}, writeFormat=label)
    assert (column(orders, "price"), labels(orders)) == ([1.5, 2.5, euros, None], ["order@1", "order@2"])
    assert len(warnings()) == (label == "latest")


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
        append(orders, read(orders), writeFormat="order@1")
    old = read(sensors, "oldest")
    with pytest.raises(pbio.PbioError, match="PBIO_INCOMPATIBLE_TYPE"):
        append(sensors, old.rename_columns(["id", "temp"]), writeFormat="s@2")


@pytest.mark.parametrize("name", ["new", "new.ffs"])
def test_a_named_version_comes_from_the_store_or_the_rows(orders, tmp_path, name):
    (store := FolderStore(tmp_path / "store")).put(pbio.evolve(EUROS, EUROS, changes=TO_EUROS))
    rows = read(orders)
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
@pytest.mark.parametrize(("to", "name"), [("record@1", "price"), ("latest", "net")])
def test_a_job_that_gains_columns_applies_its_change_once(tmp_path, caplog, warnings, to, name):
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
            tmp_path, {"id": [2], name: [300.0], "tax": [30.0]} | more, transforms=step(to, {"price": f"{name} + tax"})
        )
    assert not warnings()
    caplog.clear()
    assert column(tmp_path, "price") == [110] + [330] * 6
    assert read(tmp_path, "record@2").column_names == ["id", name, "tax"]
    for version in (None, "latest"):
        assert sorted(filter(None, column(tmp_path, "shop", version))) == ["a", "b", "c"]
    assert "number" not in caplog.text


def test_a_step_to_latest_that_can_apply_again_does_so_with_a_warning(tmp_path, warnings):
    append(tmp_path, {"id": [1], "t": [1.0]})
    for rows in ({"id": [2], "t": [2e3], "a": [0]}, {"id": [3], "t": [3e6], "a": [0], "b": [0]}):
        assert not warnings()
        append(tmp_path, rows, transforms=step("latest", {"t": "t / 1000"}))
    assert column(tmp_path, "t") == [1, 2, 3]
    assert ['"to" be record@1' in warning for warning in warnings()] == [True]


def test_an_old_job_says_which_version_it_extends(orders, warnings):
    append(orders, {"id": [3], "price": [3.5], "shop": ["a"]}, transforms=step("order@1", {}))
    assert (column(orders, "price", "latest"), warnings()) == ([150, 250, 350], [])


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
    return {
        field.name: unit.decode() for field in read(folder).schema if (unit := (field.metadata or {}).get(b"units"))
    }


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
    for parent in (to, to, "latest" if changes else to):
        append(counted, cleaned, transforms=step(parent, changes))
        assert (labels(counted), list_units(counted)) == (["s@1", "s@2"], units)
        assert read(counted).schema.field("n").type == pa.int32()
    assert ['"latest" now means s@1' in warning for warning in warnings()] == [True] * bool(changes and "t" in cleaned)


@pytest.mark.more
@pytest.mark.parametrize("to", ["s@1", "latest"])
def test_an_extension_of_a_step_keeps_its_units(counted, to):
    cleaned = read(counted).to_pandas().rename(columns={"t": "temp"})
    append(counted, cleaned, transforms=step("s@1", {"t": "temp"}))
    for _ in range(2):
        append(counted, cleaned.assign(hot=True), transforms=step(to, {"t": "temp"}))
        assert (len(labels(counted)), list_units(counted)) == (3, {"temp": "degC"})
    assert column(counted, "t") == [20] * 4 + [30] * 4


@pytest.mark.more
@pytest.mark.parametrize("to", ["record@1", "latest"])
@pytest.mark.parametrize("days", [("n", "", "n"), ("age", "", "age"), ("", "n", "age", ""), ("n", "age", "", "n")])
def test_gaps_that_come_and_go_make_no_further_version(tmp_path, warnings, to, days):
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
        append(tmp_path, table.to_pandas().rename(columns={"n": "lag"}), transforms=step(to, {"n": "lag"}))
    whole = pa.concat_tables(tables)
    for version, name in (("record@1", "n"), ("record@2", "lag"), ("latest", "lag")):
        assert read(tmp_path, version).sort_by("id").to_pylist() == whole.rename_columns({"n": name}).to_pylist()
    assert not warnings()


@pytest.mark.more
@pytest.mark.parametrize(("to", "count", "repeats"), [("s@1", 8, False), ("latest", 8.0, False), ("latest", 8, True)])
def test_a_step_does_not_repeat_silently_after_a_gap(counted, warnings, to, count, repeats):
    for day, counts in ((3, [7, None]), (4, [count])):
        append(counted, pd.DataFrame({"id": day, "n": counts, "t": 2000.0}), transforms=step(to, {"t": "t / 1000"}))
    assert column(counted, "t") == [20, 30, 2, 2, 0.002 if repeats else 2]
    expected = [False, repeats] if to == "latest" else []  # `latest` is a doubt in any case
    assert ['let "to" be s@1 to apply them once' in warning for warning in warnings()] == expected


def test_a_step_does_not_cast_cents_to_the_decimals_of_another_job(tmp_path):
    write(tmp_path / "1.ffs", EUROS, {"id": 1, "price": 1.5})
    for number, price in ((2, Decimal("2.50")), (3, 350)):
        append(tmp_path, {"id": [number], "price": [price]}, transforms=step("order@1", TO_EUROS))
    assert column(tmp_path, "price") == [1.5, 2.5, 3.5]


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
@pytest.mark.parametrize("changes", [{}, {"n": "n + 1"}])
def test_a_job_keeps_its_stored_version_without_units(counted, changes):
    bare = pbio.evolve(COUNTED, {"s": {"id": "int64", "n": "float64", "t": "float64", "hot": "bool"}}, changes=changes)
    cleaned = read(counted).to_pandas().assign(hot=True)
    write(counted / "2.ffs", bare, {"id": 3, "n": 1.0, "t": 40.0, "hot": True})
    append(counted, cleaned, transforms=step("s@1", changes))
    assert (labels(counted), column(counted, "t", "latest")) == (["s@1", "s@2"], [20, 20, 30, 30, 40])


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
    append(tmp_path / "table", read(orders))
    with pytest.raises(pbio.PbioError, match="PBIO_SEVERAL_FORMATS"):
        append(tmp_path / "table", read(orders), writeFormat="order@2")
    append(tmp_path / "table", read(orders), writeFormat="record@2")
    assert column(tmp_path / "table", "price") == [1.5, 1.5, 2.5, 2.5]


# The rows say


def test_a_computed_column_does_not_fall_back_to_an_older_version_in_silence(tmp_path, warnings):
    rows = read(make_orders(tmp_path, gear="int32")).drop_columns("gear")
    append(tmp_path, compute(rows, price=[150.0, 250.0]))
    assert ["'price' has one meaning" in warning for warning in warnings()] == [True]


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
def test_a_daily_copy_follows_the_sender(tmp_path, warnings, name):
    landing = make_orders(tmp_path / "landing", gear="int32")
    for file in ("1.ffs", "2.ffs", "1.ffs", "2.ffs"):
        append(tmp_path / "table", read(landing / file), formatName=name)
    assert column(tmp_path / "table", "price", None) == [1.5, 1.5, 2.5, 2.5]
    assert labels(tmp_path / "table") == [f"{name or 'record'}@{n}" for n in (1, 2)]
    assert ["Its values are converted" in warning for warning in warnings()] == [True, True]


def test_the_history_comes_from_a_channel(tmp_path):
    space = pbio.ChannelSpace.create(tmp_path / "space")
    space.create_channel("orders", pbio.evolve(EUROS, EUROS, changes=TO_EUROS)).submit({"id": 1, "price": 250.0})
    append(tmp_path / "table", read(space.root, "order@2", channel="orders"), writeFormat="order@2")
    assert column(tmp_path / "table", "price") == [2.5]


def test_the_history_passes_through_parquet(orders, tmp_path):
    pq.write_table(read(orders), tmp_path / "a.parquet")
    append(tmp_path / "table", pq.read_table(tmp_path / "a.parquet"))
    assert column(tmp_path / "table", "price") == [1.5, 2.5]


@pytest.mark.parametrize("fields", [{}, {"gear": "int32"}])
def test_a_history_gives_bare_copies_no_other_meaning(tmp_path, warnings, fields):
    rows, table = read(make_orders(tmp_path / "orders", **fields) / "2.ffs"), tmp_path / "table"
    append(table, rows.to_pandas(), formatName="order")
    append(table, rows)
    with pytest.raises(pbio.PbioError, match="PBIO_CANNOT_MERGE"):
        append(table, rows, writeFormat="order@2")
    append(table, rows, transforms=step("latest", {}))
    assert [column(table, "price", version) for version in (None, "latest", "oldest", "order@1")] == [[250] * 3] * 4
    assert len(warnings()) == 1


def test_integer_cents_from_euros_are_the_second_version(tmp_path):
    orders = make_orders(tmp_path, price="int64")
    append(orders, compute(read(orders, "oldest"), price=[150, 250]))
    assert column(orders, "price") == [1.5, 1.5, 2.5, 2.5]


def test_a_computed_column_gains_no_unit_that_the_target_lacks(sensors, tmp_path, warnings):
    append(tmp_path / "kelvin", compute(read(sensors), temp=[373.15, 293.15]))
    assert b"units" not in read(tmp_path / "kelvin").field("temp").metadata
    assert ["degC" in warning for warning in warnings()] == [True]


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
    assert ["without the history" in warning for warning in warnings()] == [True]


@pytest.mark.parametrize("text", ["", "x", "-1:AAAA", "9" * 30 + ":AAAA", "5:KLUv/SAFKQAAaGVsbG8="])
def test_a_damaged_history_is_a_lost_one(orders, tmp_path, warnings, text):
    rows = read(orders)
    damaged = pa.schema(field.with_metadata(field.metadata | {HISTORY_KEY: text}) for field in rows.schema)
    append(tmp_path / "table", pa.table(rows.columns, schema=damaged))
    assert (column(tmp_path / "table", "price"), len(warnings())) == ([150, 250], 1)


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
    assert column(tmp_path, "price", "latest") == column(tmp_path, "price", "order@2") == [150, 250, 350]
    assert all("is null for" in message or "[PBIO_TWO_MEANINGS]" in message for message in caplog.messages)


def test_a_sender_may_evolve_from_the_type_of_an_extension(tmp_path):
    write(tmp_path / "1.ffs", EUROS, {"id": 1, "price": 1.5})
    append(tmp_path, {"id": [2], "price": [2.5], "shop": [7]})
    wider = {"order": EUROS["order"] | {"shop": "int64"}}
    write(tmp_path / "3.ffs", pbio.evolve(wider, wider, changes=TO_EUROS), {"id": 3, "price": 350.0, "shop": 8})
    assert column(tmp_path, "price", "latest") == [150, 250, 350]


@pytest.mark.parametrize("fields", [{"price": "int64"}, {"currency": "int32"}])
def test_an_old_job_in_euros_adds_a_column(tmp_path, fields):
    append(make_orders(tmp_path, **fields), {"id": [3], "price": [3.5], "shop": ["a"]})
    assert column(tmp_path, "price", None) == column(tmp_path, "price") == [1.5, 2.5, 3.5]
    assert read(tmp_path).column_names == [*{"id": 0, "price": 0} | fields]


def test_the_first_version_is_written_after_its_files_have_expired(tmp_path):
    old, new = ({"s": {"id": "int64", "t": unit}} for unit in (FAHRENHEIT, CELSIUS))
    third = pbio.evolve(pbio.evolve(old, new, changes={}), {"s": new["s"] | {"n": "int8"}}, changes={})
    write(tmp_path / "3.ffs", third, {"id": 1, "t": 100.0, "n": 0})
    append(tmp_path, read(tmp_path, "oldest"))
    assert column(tmp_path, "t", "latest") == [100, 100]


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
def test_two_meanings_get_one_warning_each_day(orders, warnings, more):
    for days in (1, 2):
        append(orders, {"id": [3], "price": [3.5]} | more)
        assert ["order@1 and another in order@2" in warning for warning in warnings()] == [True] * days
    assert column(orders, "price", None) == [1.5, 2.5, 3.5, 3.5]


def test_a_restarted_stream_keeps_its_version_while_its_columns_stay(orders, tmp_path, warnings):
    cents = frame(orders / "2.ffs")
    stage(tmp_path / "table", 0, cents)()
    third = pbio.evolve(pbio.read_formats(orders / "2.ffs")[0], EUROS, changes=TO_EUROS)
    write(orders / "3.ffs", third, {"id": 3, "price": 0.0})
    for number in (1, 2):
        stage(tmp_path / "table", number, pa.record_batch(cents.columns, schema=frame(orders / "3.ffs").schema))()
    assert (column(tmp_path / "table", "price"), len(warnings())) == ([2.5] * 3, 1)


def test_a_stream_warns_once(orders, warnings):
    for number in range(3):
        stage(orders, number, pa.record_batch({"id": [3], "price": [3.5]}))()
    assert len(warnings()) == 1


@pytest.mark.parametrize("file", ["", "2.ffs"])
def test_an_overwrite_says_how_to_keep_the_history(sensors, warnings, file):
    rows = read(sensors).to_pandas()
    pbio.write(rows, sensors / file, mode="overwrite", writeFormat="s@2")
    assert (column(sensors / file, "t"), warnings()) == ([212, 68], [])
    pbio.write(rows, sensors / file, mode="overwrite")
    assert ['writeFormat="s@2"' in warning for warning in warnings()] == [True]


def test_a_write_warns_if_latest_no_longer_resolves(tmp_path, warnings):
    for more in ({}, {"a": [1]}, {"b": [1]}):
        append(tmp_path, {"id": [1]} | more)
    assert ["latest no longer resolves" in warning for warning in warnings()] == [True]
    append(tmp_path, {"id": [1], "a": [1], "b": [1]})
    assert read(tmp_path).shape == (4, 3)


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
    append(sensors, {"id": [20], "tenths": [50.0], "site": [1]}, transforms=step("latest", {"temp": "tenths / 10"}))
    assert (column(sensors, "tenths", "s@3"), column(sensors, "t")) == ([1000, 200, 100, 50], [212, 68, 50, 41])


@pytest.mark.parametrize(
    "types", [[{"a": "int8"}, {"b": "int8"}], [{"t": FAHRENHEIT}, {"t": CELSIUS}, {"t": "float64", "a": "int8"}]]
)
def test_real_branches_stay_an_error(tmp_path, types):
    store(tmp_path, *types)
    with pytest.raises(pbio.PbioError, match="PBIO_SEVERAL_FORMATS"):
        read(tmp_path)
