"""Each type of pandas, Polars, DuckDB and Parquet, alone and nested, is stored exactly, or its column is named."""

import json
import random
import uuid
from datetime import UTC, date, datetime, time, timedelta, timezone
from decimal import Decimal
from itertools import permutations, product
from zoneinfo import ZoneInfo

import duckdb
import numpy as np
import pandas as pd
import polars as pl
import pyarrow as pa
import pyarrow.parquet as pq
import pytest

import pbio_spark as pbio
from pbio_spark.cli.to_records import parquet_to_records
from tests.engine.values.intake import Intake, meaning_of
from tests.selection import LONG

NOON = datetime(2024, 5, 1, 12, 30, 15, 123456)
INSTANT = NOON.replace(tzinfo=UTC)
TOKYO = NOON.replace(tzinfo=ZoneInfo("Asia/Tokyo"))
LAST = datetime(9999, 12, 31, 23, 59, 59, 999999)
SEEDED = random.Random()


@pytest.fixture(params=range(8 if LONG else 1))
def seed(request):
    SEEDED.seed(request.param)


@pytest.fixture
def intake(tmp_path, caplog, seed):
    return Intake(tmp_path, caplog)


def nest(samples, wrappers):
    """Name each sample alone, and inside one or two wrappers that the seed picks."""
    choices = [*product(wrappers), *product(wrappers, repeat=2)]
    columns = {}
    for sample in samples:
        for chosen in [(), SEEDED.choice(choices)]:
            column = sample
            for wrap in chosen:
                column = wrap(column)
            columns[f"c{len(columns)}"] = column
    return columns


# Arrow's types, which reach a write through pyarrow, Parquet, Polars and pandas

ARROW_STORED = [
    pa.nulls(2),
    pa.array([True, False]),
    *(pa.array([np.iinfo(kind + size).min, np.iinfo(kind + size).max], kind_name + str(8 * int(size)))
      for kind, kind_name in (("i", "int"), ("u", "uint")) for size in "1248"),
    *(pa.array(np.array([np.finfo(dtype).max, -np.inf], dtype)) for dtype in ("f2", "f4", "f8")),
    pa.array([Decimal("-999.99"), Decimal("0.01")]),
    pa.array([Decimal("9" * 38), Decimal(0)]),
    pa.array(["grüße", ""]),
    pa.array(["grüße", ""], pa.large_string()),
    pa.array(["b", "a"]).dictionary_encode(),
    pa.array([b"\0\xff", b""]),
    pa.array([b"\0\xff", b"ab"], pa.binary(2)),
    pa.array([date.min, date.max]),
    *(pa.array([-1000, 2000], pa.timestamp(unit, zone)) for unit in ("ms", "us", "ns") for zone in (None, "Japan")),
    pa.array([INSTANT, LAST.replace(tzinfo=UTC)]),
    *(pa.array([-1000, 2000], pa.duration(unit)) for unit in ("ms", "us", "ns")),
]  # fmt: skip
ARROW_REFUSED = [
    pa.array([0, 1], pa.timestamp("ns")),
    pa.array([0, 1], pa.duration("ns")),
    pa.array([time(1), time(2)]),
    pa.array(["a\0b", ""]),
]
ARROW_ONLY = [
    pa.array([0, 86400000], pa.date64()),
    pa.array([-1, 2], pa.timestamp("s")),
    pa.array([Decimal("1.5"), None], pa.decimal32(3, 1)),
    pa.array([Decimal("1.5"), None], pa.decimal256(3, 1)),
    pa.array([Decimal("9" * 45), None]),
    pa.array([uuid.UUID(int=1).bytes, None], pa.uuid()),
]


def in_list(values):
    return pa.ListArray.from_arrays([0, len(values), len(values)], values)


def in_fixed_list(values):
    return pa.FixedSizeListArray.from_arrays(values, 1)


def in_struct(values):
    return pa.StructArray.from_arrays([values], ["a"])


def in_map(values):
    return pa.MapArray.from_arrays([0, 0, len(values)], pa.array(range(len(values))), values)


def make_table(samples, write):
    wrappers = [in_list, in_fixed_list, in_struct, in_map]
    if write is write_polars and not hasattr(pl, "Map"):  # it loses the nulls of maps, and aborts on a nested float16
        samples = [sample for sample in samples if sample.type != pa.float16()]
        wrappers.remove(in_map)
    if write is write_parquet and pa.__version__.startswith("20."):  # it misreads nulls and durations in the others
        wrappers = [in_list, in_struct]
        samples = [sample for sample in samples if not pa.types.is_decimal32(sample.type)]  # which it cannot write
    columns = nest(samples, wrappers)
    return pa.table({name: pa.concat_arrays([column, pa.nulls(1, column.type)]) for name, column in columns.items()})


def write_arrow(table, path):
    pbio.write(table, path)


def write_parquet(table, path):
    pq.write_table(table, source := path.with_suffix(".parquet"))
    parquet_to_records([str(source)], str(path), None)


def write_polars(table, path):
    pbio.write(pl.DataFrame(table), path)


def write_arrow_dtypes(table, path):
    pbio.write(table.to_pandas(types_mapper=pd.ArrowDtype), path)


@pytest.mark.more
@pytest.mark.parametrize("write", [write_arrow, write_parquet, write_polars, write_arrow_dtypes])
def test_the_types_of_arrow_are_stored_exactly_or_named(intake, write):
    def check(samples):
        table = make_table(samples, write)
        table = table.append_column("n", pa.array([1, 2, 3]))
        return table, intake.check(lambda names, path: write(table.select(names), path), table.to_pydict())

    assert check(ARROW_STORED)[1] == set()
    table, reported = check(ARROW_REFUSED)
    assert reported == set(table.column_names) - {"n"}
    if write is not write_polars:
        check(ARROW_ONLY)


@pytest.mark.more
@pytest.mark.parametrize(
    "load",
    [
        lambda scan: scan.to_pandas(),
        lambda scan: scan.to_pandas(maps_as_pydicts="strict"),
        lambda scan: scan.to_polars().collect(),
    ],
    ids=["pandas", "dicts", "polars"],
)
def test_a_frame_of_each_type_can_be_written_back(tmp_path, seed, load):
    pbio.write(make_table(ARROW_STORED, write_polars), tmp_path / "t")
    scan = pbio.scan(tmp_path / "t", readerFormat="record@1")
    before = scan.to_arrow()
    pbio.write(load(scan), tmp_path / "t", mode="overwrite", writeFormat="record@1")
    after = pbio.scan(tmp_path / "t").to_arrow()
    assert (after.schema.types, after.to_pydict()) == (before.schema.types, before.to_pydict())


@pytest.mark.more
@pytest.mark.parametrize("way", ["label", "file", "type", "append", "step", "writer", "submit"])
@pytest.mark.parametrize("rows", [slice(None), slice(1, None)], ids=["all", "empty"])
def test_maps_and_lists_of_instants_go_back_in_every_way(tmp_path, way, rows):
    texts = pa.array([[("a", "b")], []], pa.map_(pa.string(), pa.string()))
    numbers = pa.array([[(2**60 + 1, 0.5)], []], pa.map_(pa.int64(), pa.float64()))
    table = pa.table({"texts": texts, "numbers": numbers, "times": [[INSTANT], []]})
    pbio.write(table, folder := tmp_path / "t")
    (file,) = folder.glob("*.ffs")
    frame, wanted = pbio.scan(folder).to_pandas()[rows], table.to_pylist()[rows]
    if way == "submit":
        channel = pbio.ChannelSpace.create(tmp_path / "space").create_channel("c", table.schema)
        channel.submit(frame)
        found = pbio.scan(tmp_path / "space", channel="c", columns=table.column_names)
    elif way == "writer":
        with pbio.open_writer(tmp_path / "a.ffs", table.schema) as writer:
            writer.write(frame)
        found = pbio.scan(tmp_path / "a.ffs")
    elif way == "append":
        pbio.write(frame, folder, mode="append")
        file.unlink()
        found = pbio.scan(folder)
    elif way == "step":
        pbio.write(frame.assign(n=1), folder, mode="overwrite", transforms=[{"to": "record@1", "changes": {}}])
        found = pbio.scan(folder, readerFormat="record@1")
    else:
        named = {"label": "record@1", "file": str(file), "type": table.schema}[way]
        pbio.write(frame, folder, mode="overwrite", writeFormat=named)
        found = pbio.scan(folder)
    assert found.to_arrow().to_pylist() == wanted


# Columns of objects

KINDS = [
    [1, -(2**53), np.int8(3), 0.1, np.float32(0.1)],
    [2**63 - 1, np.int64(1)],
    [Decimal("1.50"), Decimal("-100.125")],
    [True, np.False_],
    ["grüße", np.str_("")],
    [b"\0\xff", bytearray(b"a")],
    [
        *(NOON.date(), NOON, LAST, datetime(2024, 5, 2), pd.Timestamp(NOON)),
        *(np.datetime64(NOON), np.datetime64(5, "s"), np.datetime64(5, "10ms"), np.datetime64(5, "D")),
    ],
    [INSTANT, TOKYO, NOON.replace(tzinfo=timezone(timedelta(hours=-3))), pd.Timestamp(TOKYO)],
    [timedelta(-1, 2, 3), pd.Timedelta(1000), pd.Timedelta(np.timedelta64(5, "s")), np.timedelta64(5, "10ms")],
    [[1, None], (2,), {3}, np.array([4]), np.array([0.5]), np.ma.array([1, 2], mask=[False, True])],
    [[NOON.date()], [NOON], np.array([5], "M8[10ms]"), np.array([5, "NaT"], "M8[us]")],
    [{"a": 1}, {"a": 0.5, "b": "x"}],
    [{1: "x"}, {2: None}],
    [[("a", 1)], [("b", 0.5)], []],
]
"""The values of one line can share a column."""
ODD = [
    *(2**64, 2**53 + 1, np.uint64(2**64 - 1), np.float16(0.1), Decimal("Infinity"), 1j, uuid.UUID(int=1), time(1)),
    *(pd.Timestamp(1), pd.Timestamp(1, tz="UTC"), pd.Timedelta(1), np.datetime64(1, "ns"), np.timedelta64(1, "ns")),
    *(pd.Timestamp(np.datetime64("20000-01-01")), timedelta.max, np.array([2**53 + 1]), np.array([1], "f4")),
    *({b"a": 1}, {"a": NOON}, {}, [[1]], np.array([[1]]), "\ud800", object()),
]
OBJECT_WRAPPERS = (
    lambda values: [values, None],
    lambda values: [[one] for one in values],
    lambda values: [{"a": one} for one in values],
    lambda values: [{7: one} for one in values],
)


def objects_to_pandas(columns):
    return pd.DataFrame({name: np.fromiter(values, object) for name, values in columns.items()}, dtype=object)


def objects_to_polars(columns):
    """Polars looks at the first value, and does not keep text or lists as objects."""
    return pl.DataFrame([pl.Series(name, [object(), *values], pl.Object)[1:] for name, values in columns.items()])


def check_objects(intake, to_frame, samples):
    columns = nest(map(list, samples), OBJECT_WRAPPERS) | {"n": [1, 2]}
    return intake.check(
        lambda names, path: pbio.write(to_frame({name: columns[name] for name in names}), path), columns
    )


@pytest.mark.more
@pytest.mark.parametrize("to_frame", [objects_to_pandas, objects_to_polars])
def test_objects_of_one_kind_are_stored_in_any_order(intake, to_frame):
    pairs = [pair for kind in KINDS for pair in permutations(kind, 2)]
    chosen = SEEDED.sample(pairs, 40)
    assert check_objects(intake, to_frame, [*chosen, (NOON.date(), NOON)]) == set()


@pytest.mark.more
@pytest.mark.parametrize("to_frame", [objects_to_pandas, objects_to_polars])
def test_any_two_objects_are_stored_exactly_or_named(intake, to_frame):
    values = [*(value for kind in KINDS for value in kind), *ODD]
    mixed = SEEDED.sample(list(permutations(values, 2)), 60)
    known = [(NOON, TOKYO), (TOKYO, NOON), (NOON, 5), (timedelta(1), 5), ("a", b"a")]
    check_objects(intake, to_frame, [*known, *mixed, *((value, None) for value in ODD)])


@pytest.mark.parametrize("entry", ["folder", "writer", "submit", "extra"])
@pytest.mark.parametrize(
    "frame",
    [
        objects_to_pandas({"x": [NOON, pd.Timestamp(1)]}),
        objects_to_pandas({"x": [NOON, TOKYO]}),
        objects_to_pandas({"x": [NOON, TOKYO]}).astype("category"),
        objects_to_pandas({"x": [NOON, pd.Timestamp(np.datetime64("20000-01-01"))]}),
        objects_to_polars({"x": [uuid.UUID(int=1)]}),
        np.array([(NOON,), (TOKYO,)], [("x", object)]),
    ],
)
def test_every_entry_refuses_objects_that_would_change(tmp_path, entry, frame):
    def write():
        schema = pa.schema([("y" if entry == "extra" else "x", pa.timestamp("us"))])
        if entry == "folder":
            pbio.write(frame, tmp_path / "t")
        elif entry == "writer":
            with pbio.open_writer(tmp_path / "a.ffs", schema) as writer:
                writer.write(frame)
        else:
            pbio.ChannelSpace.create(tmp_path / "space").create_channel("c", schema).submit(frame)

    with pytest.raises(pbio.PbioError) as raised:
        write()
    assert raised.value.field == "$.x"


def test_a_category_that_no_row_has_cannot_fail_a_write(tmp_path):
    days = pd.Categorical.from_codes([0, -1], pd.Index([NOON.date(), "never"], dtype=object))
    pbio.write(pd.DataFrame({"day": days}), tmp_path / "t")
    assert pbio.scan(tmp_path / "t").to_arrow()["day"].to_pylist() == [NOON.date(), None]


def test_a_lost_zone_warns_if_the_first_value_is_in_utc(tmp_path, caplog):
    pbio.write(objects_to_pandas({"at": [INSTANT, TOKYO]}), tmp_path / "t")
    assert "Asia/Tokyo" in caplog.text


# The own types of pandas, Polars and DuckDB


@pytest.mark.more
def test_the_dtypes_of_pandas_are_stored_exactly_or_named(intake):
    integers = [f"{kind}{bits}" for kind in ("int", "uint", "Int", "UInt") for bits in (8, 16, 32, 64)]
    stored = [pd.Series([np.iinfo(dtype.lower()).max, 0], dtype=dtype) for dtype in integers]
    stored += [pd.Series([0.1, None], dtype=dtype) for dtype in ("float16", "float32", "float64", "Float32", "Float64")]
    stored += [pd.Series(["ü", None], dtype=dtype) for dtype in (None, object, "string", "string[pyarrow]", "category")]
    stored += [pd.Series([True, False]), pd.Series([True, None], dtype="boolean")]
    stored += [
        pd.Series([NOON.date(), NOON], dtype=object).astype(pd.CategoricalDtype(pd.Index([NOON.date(), NOON], object)))
    ]
    for unit in ("s", "ms", "us", "ns"):
        times = pd.Series(np.array([-1000, "NaT"], f"M8[{unit}]"))
        stored += [times, times.dt.tz_localize("Asia/Tokyo"), pd.Series(np.array([-1000, "NaT"], f"m8[{unit}]"))]
    refused = [pd.to_datetime([0, 1]), pd.to_timedelta([0, 1]), pd.period_range("2024", periods=2), [1j, 2j]]
    refused += [pd.interval_range(0, 2), pd.cut([1, 2], 2), pd.arrays.SparseArray([0, 1])]
    frame = pd.DataFrame({f"c{number}": column for number, column in enumerate([*stored, *refused])})
    given = {name: column.tolist() for name, column in frame.items()}
    reported = intake.check(lambda names, path: pbio.write(frame[names], path), given, is_nan_null=True)
    assert reported == set(frame.columns[len(stored) :])


@pytest.mark.more
def test_the_types_that_only_polars_has_are_stored_exactly_or_named(intake):
    samples = [pl.Series(["b", None], dtype=dtype) for dtype in (pl.Categorical, pl.Enum(["a", "b"]))]
    samples += [
        pl.Series([2**100, None], dtype=getattr(pl, name)) for name in ("Int128", "UInt128") if hasattr(pl, name)
    ]
    wrappers = (lambda one: one.implode().extend_constant(None, 1), lambda one: one.to_frame("a").to_struct())
    frame = pl.DataFrame(nest(samples, wrappers))
    reported = intake.check(lambda names, path: pbio.write(frame[names], path), frame.to_dict(as_series=False))
    assert reported == {name for name, dtype in frame.schema.items() if "Int128" in str(dtype)}


DUCKDB_STORED = [
    *("true", "(-128)::tinyint", "32767::smallint", "2147483647::integer", "9223372036854775807::bigint"),
    *("255::utinyint", "65535::usmallint", "4294967295::uinteger", "18446744073709551615::ubigint"),
    *(f"'-{'9' * 38}'::hugeint", "1.5::decimal(4,1)", "1.5::decimal(38,20)"),
    *("0.1::float", "'nan'::double", "'grüße'", r"'\xFF'::blob", "'{}'::json", "'b'::enum('a', 'b')", "null::int"),
    *(f"'2024-05-01 12:30:15.123456'::{name}" for name in ("date", "timestamp_s", "timestamp_ms", "timestamp_ns")),
    "'9999-12-31 23:59:59.999999'::timestamp",
]
DUCKDB_REPORTED = [
    *(f"'{2**127 - 1}'::hugeint", f"'{-(10**38)}'::hugeint", f"'{2**128 - 1}'::uhugeint", f"'{10**38}'::uhugeint"),
    *("'101'::bit", "123::varint", "interval 1 month", "'01:00:00'::time", "'01:00:00+02'::timetz"),
    *("union_value(a := 1)", "'2024-05-01 12:30:15.000000001'::timestamp_ns"),
]
SQL_WRAPPERS = (
    "[{}, null]".format,
    "array_value({})".format,
    "{{'n': -1::hugeint, 'a': {}}}".format,
    "map{{1: {}}}".format,
)


@pytest.mark.more
def test_the_types_of_duckdb_are_stored_exactly_or_named(intake):
    def check(samples):
        columns = nest(samples, SQL_WRAPPERS) | {"n": "1"}

        def select(names):
            return duckdb.sql("select " + ", ".join(f"{columns[name]} as {name}" for name in names))

        given = {name: [value] for name, value in zip(columns, select(columns).fetchall()[0], strict=True)}
        return columns, intake.check(lambda names, path: pbio.write(select(names), path), given)

    unsigned = f"'{'9' * 38}'::uhugeint"
    is_decimal = pa.types.is_decimal(pa.table(duckdb.sql(f"select {unsigned}"))[0].type)  # not in DuckDB 1.2
    assert check(DUCKDB_STORED + [unsigned] * is_decimal)[1] == set()
    columns, reported = check(DUCKDB_REPORTED)
    assert reported == set(columns) - {"n"}


def test_the_instants_and_uuids_of_duckdb_are_stored(tmp_path):
    key = str(uuid.UUID(int=1))
    pbio.write(duckdb.sql(f"select '{TOKYO.isoformat()}'::timestamptz as t, '{key}'::uuid as key"), tmp_path / "t")
    assert pbio.scan(tmp_path / "t").to_arrow().to_pylist() == [{"t": TOKYO, "key": key}]


def test_a_channel_refuses_a_decimal_beyond_its_digits(tmp_path):
    channel = pbio.ChannelSpace.create(tmp_path / "space").create_channel("c", {"c": {"n": "decimal(38,0)"}})
    with pytest.raises(pbio.PbioError) as raised:
        channel.submit(duckdb.sql(f"select '{2**127 - 1}'::hugeint as n"))
    assert (raised.value.code, raised.value.field) == ("PBIO_BAD_VALUE", "$.n")


# Parquet

SPARK_VALUES = {
    "true": True,
    "-128Y": -128,
    "32767S": 32767,
    "7": 7,
    "9223372036854775807L": 2**63 - 1,
    "0.5F": 0.5,
    "0.1D": 0.1,
    "1.50": Decimal("1.5"),
    "9" * 38: Decimal("9" * 38),
    "'grüße'": "grüße",
    "X'00ff'": b"\0\xff",
    "date'0001-01-01'": date.min,
    f"timestamp_ntz'{LAST}'": LAST,
    f"timestamp'{TOKYO}'": TOKYO,
    f"timestamp'{LAST}Z'": LAST.replace(tzinfo=UTC),
    "timestamp'0001-01-01 00:00:00Z'": datetime(1, 1, 1, tzinfo=UTC),
    "interval '-1 02:03' day to minute": -timedelta(days=1, hours=2, minutes=3),
}
SPARK_WRAPPERS = (
    lambda one: (f"array({one[0]}, null)", [one[1], None]),
    lambda one: (f"named_struct('a', {one[0]})", {"a": one[1]}),
    lambda one: (f"map(1, {one[0]})", [(1, one[1])]),
)


@pytest.mark.more
@pytest.mark.spark
def test_the_parquet_of_spark_keeps_its_values_and_units(spark, tmp_path, caplog, seed):
    columns = nest(SPARK_VALUES.items(), SPARK_WRAPPERS)
    frame = spark.sql("select " + ", ".join(f"{sql} as {name}" for name, (sql, _) in columns.items()))
    frame = frame.selectExpr("*", "20.0D as temp", "interval 3 months as months", "'x' as site")
    frame.withMetadata("temp", {"units": "degC"}).write.partitionBy("site").parquet(str(tmp_path / "t.parquet"))
    parquet_to_records([str(tmp_path / "t.parquet")], str(tmp_path / "a.ffs"), None)
    table = pbio.scan(tmp_path / "a.ffs").to_arrow()
    (row,) = table.to_pylist()
    assert meaning_of({name: row[name] for name in columns}) == meaning_of({n: one[1] for n, one in columns.items()})
    assert (table.field("temp").metadata[b"units"], row["site"]) == (b"degC", "x")
    (warning,) = caplog.messages
    assert "'months'" in warning


def write_like_spark(path, values, type_, metadata=None, footer=None, *, store_schema=False):
    described = {"type": "struct", "fields": [{"name": "x", "type": type_, "nullable": True, "metadata": metadata}]}
    table = pa.table({"x": values})
    with pq.ParquetWriter(
        path, table.schema, use_deprecated_int96_timestamps=True, store_schema=store_schema
    ) as writer:
        writer.write(table)
        keys = {"sql.parquet.row.metadata": json.dumps(described), "version": "4.0.0", **(footer or {})}
        writer.add_key_value_metadata({f"org.apache.spark.{key}": value for key, value in keys.items()})
    return str(path)


def test_files_of_spark_in_two_units_are_refused(tmp_path):
    files = [write_like_spark(tmp_path / f"{unit}.parquet", [1.0], "double", {"units": unit}) for unit in ("m", "km")]
    with pytest.raises(pbio.PbioError) as raised:
        parquet_to_records(files, str(tmp_path / "a.ffs"), None)
    assert (raised.value.code, raised.value.field) == ("PBIO_CANNOT_MERGE", "$.x")


def test_a_footer_that_pyarrow_has_copied_is_ignored(tmp_path):
    file = write_like_spark(tmp_path / "a.parquet", [NOON], "timestamp", store_schema=True)
    parquet_to_records([file], str(tmp_path / "a.ffs"), None)
    assert pbio.scan(tmp_path / "a.ffs").to_arrow()["x"].to_pylist() == [NOON]


@pytest.mark.parametrize("footer", [{"legacyINT96": ""}, {"version": "2.4.8"}])
@pytest.mark.parametrize("year", [1500, 2024])
def test_old_times_in_the_legacy_calendar_warn(tmp_path, caplog, footer, year):
    file = write_like_spark(tmp_path / "a.parquet", [datetime(year, 1, 1)], "timestamp", footer=footer)
    parquet_to_records([file], str(tmp_path / "a.ffs"), None)
    assert ("'x'" in caplog.text) == (year == 1500)


@pytest.mark.parametrize("exact", [Decimal("0.1"), 2**53 + 1])
@pytest.mark.parametrize("wrap", [lambda values: values, in_list, in_struct, in_map])
def test_files_whose_common_type_would_round_are_refused(tmp_path, exact, wrap):
    files = [str(tmp_path / name) for name in ("a.parquet", "b.parquet")]
    for file, value in zip(files, (0.5, exact), strict=True):
        pq.write_table(pa.table({"x": wrap(pa.array([value]))}), file)
    with pytest.raises(pbio.PbioError) as raised:
        parquet_to_records(files, str(tmp_path / "a.ffs"), None)
    assert (raised.value.field[:3], raised.value.file) == ("$.x", files[1])


def test_a_partition_that_loses_its_zero_warns(tmp_path, caplog):
    pq.write_to_dataset(pa.table({"n": [1], "zip": ["02134"], "month": ["01"]}), tmp_path / "t", ["zip", "month"])
    parquet_to_records([str(tmp_path / "t")], str(tmp_path / "a.ffs"), None)
    assert "zip=02134" in caplog.text
    assert "month" not in caplog.text


def test_partitions_that_give_no_column_warn(tmp_path, caplog):
    pq.write_to_dataset(pa.table({"n": [1, 2], "site": ["a", "b"]}), tmp_path / "t", ["site"])
    parquet_to_records(list(map(str, tmp_path.glob("t/*/*.parquet"))), str(tmp_path / "a.ffs"), None)
    assert "the folders site=... give no column" in caplog.text
