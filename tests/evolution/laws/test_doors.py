"""The law of doors: a value that a field refuses in a dict is noticed on each other way into that field."""

from datetime import UTC, date, datetime, timedelta
from decimal import Decimal

import pyarrow as pa
import pytest

import pbio_spark as pbio
from tests.evolution.laws.spelled import (
    PLACES,
    STATES,
    draw,
    outcome,
    receive,
    row_with,
    store,
    table_with,
    to_field,
    type_with,
)

MORE_STATES = to_field(STATES, symbols={"IDLE": 0, "RUN": 4, "HOLD": 7})
NO_TEXT = pa.array([b"gr\xf6\xdfe"])

# A type, one of its values, a value beyond it, and a type that has both.
RANGES = {
    "int8": ("int8", -128, 128, "int16"),
    "int16": ("int16", 3, 2**15, "uint16"),
    "int32": ("int32", 3, 2**31, "int64"),
    "int64": ("int64", 3, Decimal(2**63), "uint64"),
    "uint8": ("uint8", 255, 256, "uint16"),
    "uint16": ("uint16", 3, 2**16, "int32"),
    "uint32": ("uint32", 0, -5, "int32"),
    "uint64": ("uint64", 3, -5, "int64"),
    "float32": ("float32", 0.5, 1e300, "float64"),
    "char": ("char", 255, 256, None),
    "boolean": ("boolean", True, 2, "int32"),
    "code": ("enumeration8", 255, 256, "enumeration32"),
    "symbol": (STATES, "RUN", "HOLD", MORE_STATES),
    "unnamed number": (STATES, "RUN", 7, "enumeration32"),
    "unnamed digits": (STATES, "4", "7", None),
    "string": ("string", "größe", "a\0b", None),
    "bytes in a string": ("string", b"ok", b"\xff", None),
    "characters": ("char[4]", "abcd", "größ", "char[8]"),
    "string in characters": ("char[4]", "abcd", "abcde", "string"),
    "bytes in characters": ("char[2]", b"ok", b"o\xff", None),
    "binary": ("binary", b"\xff", 7, None),
    "decimal": ("decimal(4,2)", Decimal("1.25"), Decimal("100.25"), "decimal(10,2)"),
    "wide decimal": ("decimal(20,2)", Decimal("1.25"), Decimal(f"{10**19}.25"), "decimal(30,2)"),
    "date": ("date", date(2024, 1, 1), datetime(2024, 1, 1, 5), None),
    "timestamp": ("timestamp", datetime(2024, 1, 1, tzinfo=UTC), 7, None),
    "timestamp_ntz": ("timestamp_ntz", datetime(2024, 1, 1), datetime(2024, 1, 1, tzinfo=UTC), None),
    "interval": ({"type": "int64", "logical": "interval"}, timedelta(1), 7, None),
}
INTACT = ["uint8", "uint16", "uint32", "uint64", "code", "symbol"]
"""The column of such a field holds the value beyond it, so a reader gets that as it was sent."""
NARROWED = [name for name, (*_, wider) in RANGES.items() if wider and name not in ("unnamed number", *INTACT)]


def is_refused(job, *arguments, **options):
    return isinstance(outcome(job, *arguments, **options), str)


def send(channel, row):
    with channel.sender() as sender:
        sender.send(row)


def try_doors(folder, type_, row, table, strict):
    """Say for each door whether it refuses a value."""
    space = pbio.ChannelSpace.create(folder / "space", strict=strict)
    channel = space.create_channel("durable", type_)
    live = space.create_channel("live", type_, live=True)
    refused = {"table to a folder": is_refused(pbio.write, table, folder / "f", writeFormat=type_, strict=strict)}
    for name, rows in {"table": table, "dict": row}.items():
        if rows is not None:
            refused[f"{name} to a file"] = is_refused(store, folder / "a.ffs", type_, rows, strict=strict)
            refused[f"{name} to a channel"] = is_refused(channel.submit, rows)
            refused[f"{name} to a live channel"] = is_refused(live.submit, rows)
    if row is not None:
        refused["dict to a sender"] = is_refused(send, channel, row)
    return refused


@pytest.mark.more
@pytest.mark.parametrize(("name", "place"), draw(RANGES, PLACES, seed=1, count=7))
def test_all_doors_take_and_refuse_the_same_values(tmp_path, name, place):
    kind, fitting, beyond, _ = RANGES[name]
    for value in (fitting, beyond):
        rows = row_with(place, value), table_with(place, pa.array([value]))
        refused = try_doors(tmp_path / str(value is beyond), type_with(place, kind), *rows, "all")
        assert refused == dict.fromkeys(refused, value is beyond)


@pytest.mark.more
@pytest.mark.parametrize(
    ("kind", "column", "place"),
    [(STATES, pa.array([7]), "map"), ("char[5]", NO_TEXT, "list"), ("string", NO_TEXT.view(pa.string()), "pointer")],
)
def test_no_switch_stores_a_value_that_readers_would_refuse(tmp_path, kind, column, place):
    assert all(try_doors(tmp_path, type_with(place, kind), None, table_with(place, column), False).values())


@pytest.mark.more
def test_values_outside_a_slice_or_below_a_null_are_not_judged(tmp_path):
    texts = pa.array([b"\xff", "ö".encode(), b"\xff"]).view(pa.string())
    parts = pa.StructArray.from_arrays([pa.array([7, 4, 7]), texts], ["x", "s"], mask=pa.array([False, False, True]))
    type_ = {"r": {"at": "*part"}, "part": {"x": STATES, "s": "string"}}
    store(tmp_path / "a.ffs", type_, pa.record_batch({"at": parts}).slice(1), strict="all")
    assert list(pbio.read(tmp_path)) == [{"at": {"x": "RUN", "s": "ö"}}, {"at": None}]


@pytest.mark.more
@pytest.mark.parametrize("is_channel", [False, True])
def test_a_data_frame_is_judged_as_a_dict(spark, tmp_path, is_channel):
    type_ = type_with("list", STATES)
    channel = pbio.ChannelSpace.create(tmp_path / "space").create_channel("c", type_)
    model = store(tmp_path / "model.ffs", type_, [])
    target = str(tmp_path / ("space" if is_channel else "folder"))
    options = {"channel": "c"} if is_channel else {"writeFormat": f"{model}#r"}

    def write(number):
        spark.sql(f"SELECT 1L id, array({number}) at").write.format("pbio").mode("append").save(target, **options)

    spark.conf.set("spark.pbio.strict", "all")
    try:
        with pytest.raises(Exception, match="PBIO_BAD_VALUE"):
            write(7)
        write(4)
    finally:
        spark.conf.unset("spark.pbio.strict")
    assert (receive(channel) if is_channel else list(pbio.read(target))) == [row_with("list", "RUN")]


def narrow(folder, name, place, value, strict):
    """Evolve a channel that keeps a value to a narrower type."""
    kind, *_, wider = RANGES[name]
    space = pbio.ChannelSpace.create(folder, strict=strict)
    channel = space.create_channel("c", type_with(place, wider))
    channel.submit(row_with(place, value))
    space.evolve_channel("c", pbio.evolve(channel.format, type_with(place, kind), changes={}))
    return channel


@pytest.mark.more
@pytest.mark.parametrize(("name", "place"), draw(NARROWED, PLACES, seed=2, count=5))
def test_an_evolution_judges_kept_and_later_events_as_dicts(tmp_path, name, place):
    _, fitting, beyond, _ = RANGES[name]
    assert outcome(narrow, tmp_path / "beyond", name, place, beyond, "all") == "PBIO_CANNOT_EVOLVE"
    earlier = narrow(tmp_path / "fitting", name, place, fitting, "all")
    assert is_refused(earlier.submit, row_with(place, beyond))


@pytest.mark.parametrize(("name", "place"), [("uint32", "top"), ("symbol", "list"), ("code", "top")])
def test_a_value_that_its_column_holds_arrives_intact_after_an_evolution(tmp_path, name, place):
    beyond = RANGES[name][2]
    earlier = narrow(tmp_path, name, place, beyond, None)
    earlier.submit(row_with(place, beyond))
    assert receive(earlier, "r@1") == receive(earlier, "r@2") == [row_with(place, beyond)] * 2


def test_no_switch_lets_a_channel_evolve_to_floats_too_small_for_a_kept_value(tmp_path):
    assert outcome(narrow, tmp_path, "float32", "map", RANGES["float32"][2], False) == "PBIO_CANNOT_EVOLVE"


@pytest.mark.parametrize("live", [False, True])
def test_events_of_a_wider_type_are_judged_by_the_fields_of_their_channel(tmp_path, live):
    space = pbio.ChannelSpace.create(tmp_path, strict="all")
    channel = space.create_channel("c", type_with("top", "int8"), live=live)
    for value in (127, 128):
        table = table_with("top", pa.array([value])).append_column("more", [[1]])
        assert is_refused(channel.submit, table) == (value == 128)
        assert is_refused(channel.submit, row_with("top", value), format=type_with("top", "int16")) == (value == 128)


UNTOUCHED = [("symbol", "top"), ("uint64", "list"), ("char", "map"), ("code", "structures")]


@pytest.mark.more
@pytest.mark.parametrize(("name", "place"), dict.fromkeys([*UNTOUCHED, *draw(RANGES, PLACES, seed=3, count=3)]))
def test_a_write_with_a_step_keeps_the_other_columns(tmp_path, name, place):
    kind, value, *_ = RANGES[name]
    store(tmp_path / "1.ffs", type_with(place, kind), row_with(place, value))
    rows = pbio.read_arrow(tmp_path)
    renamed = rows.rename_columns({"id": "key"})
    for _ in range(3):
        pbio.write(renamed, tmp_path, mode="append", transforms=[{"to": "r@1", "changes": {"id": "key"}}])
    assert list(pbio.read(tmp_path, readerFormat="r@1")) == rows.to_pylist() * 4
    assert list(pbio.read(tmp_path, readerFormat="r@2")) == renamed.to_pylist() * 4
    assert outcome(pbio.read_arrow, tmp_path, readerFormat="r@3") == "PBIO_UNKNOWN_FORMAT"


@pytest.mark.more
def test_a_write_with_a_step_keeps_the_nulls_of_a_renamed_enumeration(tmp_path):
    store(tmp_path / "1.ffs", {"r": {"x": STATES, "v": "uint64[]"}}, {"x": "RUN", "v": [1]})
    rows = pa.table({"y": ["IDLE", None], "v": pa.array([[2, None], None], pa.list_(pa.decimal128(20, 0)))})
    pbio.write(rows, tmp_path, mode="append", transforms=[{"to": "r@1", "changes": {"x": "y"}}])
    assert list(pbio.read(tmp_path, readerFormat="r@1"))[1:] == rows.rename_columns(["x", "v"]).to_pylist()


def test_a_further_column_extends_a_version_that_has_kept_a_matrix(tmp_path):
    store(tmp_path / "1.ffs", type_with("top", "int32[2][1]"), row_with("top", [[1], [2]]))
    rows = pbio.read_arrow(tmp_path).rename_columns({"id": "key"})
    for table in (rows, rows.append_column("more", [[1]])):
        pbio.write(table, tmp_path, mode="append", transforms=[{"to": "r@1", "changes": {"id": "key"}}], strict="all")
    assert list(pbio.read(tmp_path, readerFormat="r@2")) == rows.to_pylist() * 3


def test_spark_publishes_untouched_columns_with_a_step(spark, tmp_path):
    channel = pbio.ChannelSpace.create(tmp_path).create_channel("c", type_with("top", STATES))
    writer = spark.sql("SELECT 1L key, 2L n, 'RUN' x").write.format("pbio").mode("append")
    writer.save(str(tmp_path), channel="c", transforms='[{"to": "r@1", "changes": {"id": "key"}}]')
    assert receive(channel) == [row_with("top", "RUN")]
