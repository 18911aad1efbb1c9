"""The law of defaults: a record that lacks a field gives what a record gives that stores the field's default."""

import json
from dataclasses import make_dataclass
from datetime import UTC, date, datetime, timedelta
from decimal import Decimal
from enum import IntEnum, StrEnum
from math import inf

import pyarrow as pa
import pytest

import pbio_spark as pbio
from pbio_spark.formats.spellings import type_to_reader_type, with_name
from tests.evolution.laws.spelled import (
    MEMBER_PLACES,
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

INTERVAL = {"type": "int64", "logical": "interval"}
NUMBER = "$"
BYTES = "$[0] + 3 * $[1]"

# A type, a value as a writer takes it, a number that E-code makes of the field `$`, and the type in a later version.
VALUES = {
    "int8": ("int8", -3, NUMBER, "decimal(10,2)"),
    "int16": ("int16", True, NUMBER, "float32"),
    "int32": ("int32", 7.0, NUMBER, "string"),
    "int64": (to_field("int64", units="km"), 5, NUMBER, to_field("int64", units="m")),
    "uint8": ("uint8", 200, NUMBER, "int32"),
    "uint16": ("uint16", Decimal(300), NUMBER, "uint32"),
    "uint32": ("uint32", 2**32 - 1, NUMBER, "int64"),
    "uint64": ("uint64", str(2**64 - 1), NUMBER, "uint64"),
    "float32": ("float32", 0.1, NUMBER, "float32"),
    "float64": ("float64", "2.5", NUMBER, "float32"),
    "char": ("char", 200, NUMBER, "char"),
    "boolean": ("boolean32", True, NUMBER, "int32"),
    "code": ("enumeration8", 200, NUMBER, "enumeration8"),
    "symbol": (STATES, "RUN", NUMBER, to_field(STATES, symbols={"RUN": 1, "IDLE": 2})),
    "string": ("string", "größe".encode(), BYTES, "char[12]"),
    "characters": ("char[8]", "ab", BYTES, "string"),
    "binary": ("binary", b"\xff\x01\0", f"{BYTES} + $_count", "binary"),
    "whole decimal": ("decimal(10,2)", 5, NUMBER, "decimal(12,4)"),
    "decimal": ("decimal(10,2)", 1.25, NUMBER, "decimal(10,1)"),
    "decimal as text": ("decimal(18,2)", "1234567890123456.78", NUMBER, "decimal(30,4)"),
    "decimal that becomes a double": ("decimal(10,2)", Decimal("-1.5"), NUMBER, "float64"),
    "wide decimal": ("decimal(20,2)", -7, BYTES, "decimal(10,3)"),
    "wide decimal as text": ("decimal(38,6)", "1.5", BYTES, "decimal(38,8)"),
    "date": ("date", date(2024, 2, 29), NUMBER, "timestamp"),
    "date as text": ("date", "1969-01-01", NUMBER, "date"),
    "timestamp": ("timestamp", "2024-01-01T05:00:00+02:00", NUMBER, "date"),
    "timestamp_ntz": ("timestamp_ntz", datetime(2024, 1, 1, 5), NUMBER, "timestamp_ntz"),
    "interval": (INTERVAL, timedelta(1, 90.5), NUMBER, INTERVAL),
    "interval as text": (INTERVAL, "PT90S", NUMBER, INTERVAL),
}
IN_CODE = {
    "top": "x",
    "structure": "at.x",
    "pointer": "at->x",
    "structures": "at[0].x",
    "map of structures": "at[0].value.x",
    "lists of structures": "at[0].item[0].x",
}


def path_of(place):
    return IN_CODE[place].replace("[0]", "").replace("->", ".").replace(".item", "")


def read(path, **options):
    return pbio.scan(path, **options).to_arrow().to_pylist()


def store_both(folder, name, place):
    """Return a version with a default, a file that lacks the field, and a file that stores that value."""
    kind, value, *_ = VALUES[name]
    old = type_with(place, None)
    new = pbio.evolve(old, type_with(place, to_field(kind, default=value)), changes={})
    lacking = store(folder / "lacking.ffs", old, row_with(place, None))
    return new, lacking, store(folder / "stored.ffs", new, row_with(place, value))


def list_readers(version, name, place):
    """The options of each way to give a reader the default."""
    kind, value, *_ = VALUES[name]
    return [
        {"readerFormat": version},
        {"readerFormat": type_with(place, to_field(kind, default=value))},
        {"readerFormat": type_with(place, kind), "defaults": {path_of(place): value}},
    ]


@pytest.mark.more
@pytest.mark.parametrize(("name", "place"), draw(VALUES, MEMBER_PLACES, seed=1))
def test_readers_and_writers_take_a_default_as_a_value(tmp_path, name, place):
    version, lacking, stored = store_both(tmp_path, name, place)
    expected = read(stored)
    for options in list_readers(version, name, place):
        assert read(lacking, **options) == expected
    assert read(lacking, schema=pbio.read_arrow(stored).schema) == expected
    pbio.write(table_with(place, None), tmp_path / "written", writeFormat=version, strict="all")
    assert read(tmp_path / "written") == expected


@pytest.mark.more
@pytest.mark.parametrize(("name", "place"), draw(VALUES, MEMBER_PLACES, seed=2, count=5))
def test_programs_see_a_default_as_a_value(tmp_path, name, place):
    version, lacking, stored = store_both(tmp_path, name, place)
    number = VALUES[name][2].replace("$", f"input.{IN_CODE[place]}")
    program = {"transform": f"{{ output.seen = {number}; }}", "schema": pa.schema({"seen": pa.float64()})}
    (expected,) = read(stored, **program)
    for options in list_readers(version, name, place):
        assert read(lacking, **options, **program) == [expected]
    keep = f"{{ return {number} == {expected['seen']!r}; }}"
    assert read(lacking, readerFormat=version, filter=keep) == read(stored)


@pytest.mark.more
@pytest.mark.parametrize(("name", "place"), draw(VALUES, MEMBER_PLACES, seed=3, count=5))
def test_upgrades_see_a_default_as_a_value(tmp_path, name, place):
    version, lacking, stored = store_both(tmp_path, name, place)
    later = pbio.evolve(version, type_with(place, VALUES[name][3]), changes={})
    assert read(lacking, readerFormat=later, onUnfilled="ignore") == read(
        stored, readerFormat=later, onUnfilled="ignore"
    )


@pytest.mark.more
@pytest.mark.parametrize(("name", "place"), draw(VALUES, ["top"], seed=4, count=3))
def test_subscribers_and_expressions_see_a_default_as_a_value(tmp_path, name, place):
    kind, value, number, _ = VALUES[name]
    version, *_ = store_both(tmp_path, name, place)
    space = pbio.ChannelSpace.create(tmp_path / "space")
    space.create_channel("c", type_with(place, None)).submit(row_with(place, None))
    space.evolve_channel("c", version).submit(row_with(place, value))
    upgrade = {"seen": "x / 2.0" if number == NUMBER else "n"}
    later = pbio.evolve(version, type_with(place, kind, seen="float64"), changes={}, upgrade=upgrade)
    lacking, stored = receive(space.evolve_channel("c", later))
    assert lacking == stored


@pytest.mark.parametrize(
    ("kind", "default", "value"), [("decimal(10,2)", 5, 5), (STATES, "RUN", "RUN"), (STATES, 4, "RUN")]
)
def test_a_handwritten_copy_gets_the_stored_number_of_a_default(tmp_path, kind, default, value):
    first = type_with("top", "int64")
    second = pbio.evolve(first, type_with("top", to_field(kind, default=default)), "old.x = (long) new.x;", changes={})
    third = pbio.evolve(second, type_with("top", None), changes={"x": None})
    stored = store(tmp_path / "stored.ffs", second, row_with("top", value))
    lacking = store(tmp_path / "lacking.ffs", third, row_with("top", None))
    for reader in (first, second):
        assert read(lacking, readerFormat=reader) == read(stored, readerFormat=reader)


def test_a_filter_sees_the_option_that_replaces_the_default_of_a_version(tmp_path):
    old = type_with("top", None)
    version = pbio.evolve(old, {"r": {"key": "int64", "n": "int64", "x": ["decimal(10,2)", 5]}}, changes={"id": "key"})
    lacking = store(tmp_path / "lacking.ffs", old, row_with("top", None))
    stored = store(tmp_path / "stored.ffs", version, {"key": 1, "n": 2, "x": 7})
    keep = "{ return input.key && input.x == (long) 700; }"
    assert read(lacking, readerFormat=version, defaults={"x": 7}, filter=keep) == read(stored)


@pytest.mark.parametrize("default", ["RUN", 4])
@pytest.mark.parametrize("column", [pa.string(), pa.int64()])
def test_the_default_of_an_enumeration_fills_names_and_numbers(tmp_path, default, column):
    _, lacking, stored = store_both(tmp_path, "symbol", "top")
    options = {"readerFormat": type_with("top", to_field(STATES, default=default)), "schema": pa.schema({"x": column})}
    assert read(lacking, **options) == read(stored, **options)


def test_a_table_of_a_named_format_is_published_with_its_defaults(tmp_path):
    version, _, stored = store_both(tmp_path, "whole decimal", "top")
    channel = pbio.ChannelSpace.create(tmp_path / "space").create_channel("c", version)
    channel.submit(table_with("top", None), format=version)
    assert receive(channel) == read(stored)


def test_spark_sees_a_default_as_a_value(spark, tmp_path):
    version, _, stored = store_both(tmp_path, "decimal", "top")
    frame = spark.read.format("pbio").option("filter", "{ return input.x == (long) 125; }").load(str(tmp_path))
    assert [row.asDict() for row in frame.collect()] == read(stored) * 2
    writer = frame.drop("x").write.format("pbio").option("writeFormat", f"{stored}#{version.id.hex()}")
    writer.mode("append").save(str(tmp_path / "written"))
    assert read(tmp_path / "written") == read(stored) * 2


@pytest.mark.more
@pytest.mark.parametrize(
    ("kind", "value"),
    [
        ("decimal(10,2)", 1.005),
        ("decimal(4,2)", 500),
        ("decimal(20,2)", "much"),
        ("decimal(20,2)", "1e999999999"),
        ("date", "2024-01-01T05:00:00"),
        ("timestamp_ntz", "2024-01-01T05:00:00Z"),
        ("uint8", 300.0),
        ("string", b"\xff"),
        (STATES, "OFF"),
    ],
)
def test_what_is_no_value_is_no_default(tmp_path, kind, value):
    assert outcome(store, tmp_path / "a.ffs", type_with("top", kind), row_with("top", value)) == "PBIO_BAD_VALUE"
    type_ = type_with("top", to_field(kind, default=value))
    assert outcome(store, tmp_path / "b.ffs", type_, table_with("top", None)) in ("PBIO_BAD_OPT_INFO", "PBIO_BAD_VALUE")


def test_a_number_in_json_keeps_its_digits(tmp_path):
    _, lacking, stored = store_both(tmp_path, "decimal as text", "top")
    kind, digits, *_ = VALUES["decimal as text"]
    text = json.dumps(type_with("top", to_field(kind, default=digits, weight=0.5))).replace(f'"{digits}"', digits)
    assert read(lacking, readerFormat=text) == read(stored)
    assert read(lacking, readerFormat=type_with("top", kind), defaults=f'{{"x": {digits}}}') == read(stored)


@pytest.mark.parametrize(
    ("kind", "default", "version"),
    [
        ("decimal(10,2)", "5.00", 1),
        ("date", "2024-01-01", 1),
        ("decimal(20,2)", "1.5", 1),
        ("decimal(10,2)", 1.5, 4),
        ("decimal(20,2)", 0, 4),
    ],
)
def test_only_a_new_kind_of_default_raises_the_version_of_the_notes(kind, default, version):
    (notes,) = pbio.Format.of(type_with("top", to_field(kind, default=default))).structs[0].opt_info
    assert json.loads(notes.data).get("version", 1) == version


def test_the_defaults_of_a_dataclass_serve_its_readers_and_change_no_id(tmp_path):
    values = [IntEnum("State", ["IDLE", "RUN"]).RUN, StrEnum("Size", ["BIG"]).BIG, Decimal("1.5"), inf, b"\xff"]
    values += [date(2024, 1, 1), datetime(2024, 1, 1, tzinfo=UTC), timedelta(3)]
    fields = [(f"x{number}", type(value), value) for number, value in enumerate(values)]
    old = make_dataclass("Row", [("id", int)])
    new = make_dataclass("Row", [("id", int), *fields])
    assert pbio.Format.of(new) == pbio.Format.of(make_dataclass("Row", [("id", int), *(f[:2] for f in fields)]))
    version = pbio.evolve(old, new, changes={})
    store(tmp_path / "1.ffs", old, old(1))
    expected = read(store(tmp_path / "2.ffs", version, new(1)))
    assert read(tmp_path, readerFormat=new) == expected * 2
    space = pbio.ChannelSpace.create(tmp_path / "space")
    space.create_channel("c", old).submit(old(1))
    assert receive(space.evolve_channel("c", version), new) == expected


@pytest.mark.more
@pytest.mark.parametrize("is_nested", [False, True])
def test_only_a_stated_default_stands_for_names_of_all_later_versions(tmp_path, is_nested):
    def make_type(*names):
        state = IntEnum("State", names)
        part = make_dataclass("Part", [("id", int), ("x", state, state.UNKNOWN)])
        return make_dataclass("Row", [("parts", list[part])]) if is_nested else part

    def make_rows(*names):
        parts = [{"id": 1, "x": name} for name in names]
        return [{"parts": parts}] if is_nested else parts

    first = make_type("PAID", "UNKNOWN")
    second = pbio.evolve(first, make_type("UNKNOWN", "PAID", "SENT"), changes={})
    third = pbio.evolve(second, make_type("UNKNOWN", "PAID", "SENT", "LOST"), changes={})
    rows = make_rows("PAID", "SENT", "LOST")
    expected = make_rows("PAID", "UNKNOWN", "UNKNOWN")
    stated = with_name(type_to_reader_type(first), first.__name__)
    assert read(store(tmp_path / "3.ffs", third, rows), readerFormat=stated) == expected
    for reader in (first, pbio.Format.of(first)):
        assert outcome(read, tmp_path / "3.ffs", readerFormat=reader) == "PBIO_VALUE_BEYOND_TYPE"
    space = pbio.ChannelSpace.create(tmp_path / "space")
    space.create_channel("c", first)
    channel = space.evolve_channel("c", third)
    channel.submit(rows)
    assert receive(channel, stated) == expected
