"""`pbio convert` of INT96 times, and reading what different releases made of Spark's times."""

import ast
import json
import re
import shlex
from datetime import UTC, datetime, timedelta

import pyarrow as pa
import pyarrow.parquet as pq
import pytest

import pbio_spark as pb

LAST = datetime(9999, 12, 31, 23, 59, 59, 999999)
SHAPES = {
    "at": lambda values: values,
    "in list": lambda values: pa.ListArray.from_arrays(range(len(values) + 1), values),
    "struct": lambda values: pa.StructArray.from_arrays([values], ["new"]),
    "map": lambda values: pa.MapArray.from_arrays(range(len(values) + 1), ["k"] * len(values), values),
}


def nest(values):
    return pa.table({name: shape(values) for name, shape in SHAPES.items()})


def convert(pbio, table, output, **options):
    pq.write_table(table, source := output.with_name("_in.parquet"), **options)
    return pbio("convert", source, "-o", output)


@pytest.mark.parametrize("store_schema", [False, True])
@pytest.mark.parametrize("times", [[LAST, None, datetime(1, 1, 1)], [datetime(1969, 7, 20, 20, 17)]])
def test_int96_keeps_times_of_any_year(pbio, tmp_path, times, store_schema):
    table = nest(pa.array(times))
    ran = convert(pbio, table, tmp_path / "a.ffs", use_deprecated_int96_timestamps=True, store_schema=store_schema)
    assert (ran.code, ran.err) == (0, "")
    assert pb.read_arrow(tmp_path / "a.ffs").to_pylist() == table.to_pylist()


@pytest.mark.parametrize("store_schema", [False, True])
def test_int96_before_1970_beside_a_distant_year_is_kept_or_refused(pbio, tmp_path, store_schema):
    """pyarrow 20 writes a negative time of day before 1970. It can then read only one of the two times in each unit."""
    table = nest(pa.array([datetime(1969, 7, 20, 20, 17), LAST]))
    ran = convert(pbio, table, tmp_path / "a.ffs", use_deprecated_int96_timestamps=True, store_schema=store_schema)
    if pq.read_table(tmp_path / "_in.parquet", coerce_int96_timestamp_unit="us").to_pylist() == table.to_pylist():
        assert (ran.code, ran.err) == (0, "")
        assert pb.read_arrow(tmp_path / "a.ffs").to_pylist() == table.to_pylist()
    else:
        assert "PBIO_BAD_VALUE" in ran.err
        assert not (tmp_path / "a.ffs").exists()


@pytest.mark.parametrize("nanoseconds", [1, 616, -1])
@pytest.mark.parametrize("name", SHAPES)
def test_int96_with_nanoseconds_is_refused(pbio, tmp_path, name, nanoseconds):
    table = nest(pa.array([0, nanoseconds], pa.timestamp("ns"))).select([name])
    ran = convert(pbio, table, tmp_path / "a.ffs", use_deprecated_int96_timestamps=True, row_group_size=1)
    assert re.search(f"(?s)PBIO_BAD_VALUE.*{name}", ran.err)
    assert not (tmp_path / "a.ffs").exists()


def make_day(day, traits, *, is_old):
    """Return a day's rows in the types that release 1.3.0 gave Spark's columns, or in today's."""
    moment, wait = (
        (None, None) if "nulls" in traits else (LAST.replace(tzinfo=UTC), timedelta(days=400000, microseconds=1))
    )
    moments, waits = pa.array([moment], pa.timestamp("us", "UTC")), pa.array([wait], pa.duration("us"))
    table = nest(moments.cast(pa.timestamp("us")) if is_old else moments)
    table = table.append_column("wait", waits.cast(pa.int64()) if is_old else waits).append_column("day", [[day]])
    return table.append_column("more", [["x"]]) if "more" in traits else table


@pytest.mark.more
@pytest.mark.parametrize(
    "days",
    [["old", "new"], ["old", "old nulls", "new"], ["old", "old more", "new"], ["old", "new nulls", "new more", "new"]],
    ids=",".join,
)
def test_the_hint_reads_the_times_of_both_releases(pbio, tmp_path, caplog, days):
    for day, traits in enumerate(days):
        assert not convert(pbio, make_day(day, traits, is_old="old" in traits), tmp_path / f"{day}.ffs").code
    with pytest.raises(pb.PbioError, match="PBIO_CANNOT_MERGE") as raised:
        pb.read_arrow(tmp_path)
    found = re.search("transforms=(?P<transforms>.*) and readerFormat=(?P<readerFormat>.*)", str(raised.value))
    expected = [make_day(day, traits, is_old=False) for day, traits in enumerate(days)]
    options = {name: ast.literal_eval(text) for name, text in found.groupdict().items()}
    table = pb.read_arrow(tmp_path, strict="all", **options)
    assert table.sort_by("day").to_pylist() == pa.concat_tables(expected, promote_options="default").to_pylist()
    assert all("'more' is null" in message for message in caplog.messages)
    assert json.dumps(options["transforms"]) in pbio("convert", tmp_path, "--all", "-o", tmp_path / "_out").err
    command = "convert", tmp_path, "-o", tmp_path / "_out.parquet"
    transforms, _, reader_format = shlex.split(pbio(*command).err.partition(" give ")[2])
    assert not pbio(*command, transforms, reader_format).code
    assert pq.read_table(command[-1]).to_pylist() == table.to_pylist()
