"""The queries of one scan share their plan, and give what separate reads give."""

import pickle
from functools import partial

import polars as pl
import pyarrow as pa
import pytest

import pbio_spark as pbio
from morph.planning.planner import FormatPlanner

OLD = {"trip": {"id": "int64", "length": {"type": "float64", "units": "km"}}}
NEW = {"trip": {"id": "int64", "length": {"type": "float64", "units": "m"}}}


def write(path, version, **row):
    with pbio.open_writer(path, version) as writer:
        writer.write(row)


@pytest.fixture
def trips(tmp_path):
    write(tmp_path / "1.ffs", OLD, id=1, length=2.0)
    write(tmp_path / "2.ffs", pbio.evolve(OLD, NEW, changes={}), id=2, length=500.0)
    return tmp_path


def test_later_queries_with_other_columns_and_rows_match_no_format_again(trips, monkeypatch):
    scan = pbio.scan(trips, readerFormat="trip@1")
    assert scan.count() == 2
    monkeypatch.setattr(FormatPlanner, "__init__", lambda *_: pytest.fail("the scan has planned again"))
    short = scan.to_polars().filter(pl.col("length") < 1).select("id")
    assert short.collect()["id"].to_list() == [2]
    assert scan.to_arrow()["length"].to_pylist() == [2.0, 0.5]
    assert short.collect()["id"].to_list() == [2]


def test_two_meanings_stop_each_query_that_needs_its_column_and_no_other(trips):
    frame = pbio.scan(trips).to_polars()
    for _ in range(2):
        assert frame.select("id").collect()["id"].to_list() == [1, 2]
        with pytest.raises(Exception, match="PBIO_TWO_MEANINGS"):
            frame.select("length").collect()


@pytest.fixture
def chars(tmp_path):
    """Scans a log whose two plain chars need `machine`."""
    (tmp_path / "a.bin").write_bytes(b"\1\xf6\xf6")
    return partial(pbio.scan, tmp_path, cHeader="struct r { unsigned char id; char a : 7; char b : 7; };")


def test_each_query_gets_its_own_doubt_and_each_warning_comes_once(chars, caplog):
    frame = chars(strict=False).to_polars()
    for column, warnings in (("id", 0), ("a", 1), ("b", 2), ("a", 2), ("b", 2)):
        frame.select(column).collect()
        assert caplog.text.count("PBIO_AMBIGUOUS_MACHINE") == warnings


def test_a_query_that_has_warned_fails_once_the_process_is_strict(chars, monkeypatch):
    monkeypatch.setenv("PBIO_STRICT", "0")
    scan = chars()
    scan.to_arrow()
    monkeypatch.delenv("PBIO_STRICT")
    with pytest.raises(pbio.PbioError, match="PBIO_AMBIGUOUS_MACHINE"):
        scan.to_arrow()


def test_a_scan_with_a_schema_follows_the_files_as_they_come_and_go(trips):
    scan = pbio.scan(trips, schema=pa.schema([pa.field("length", pa.float64(), metadata={"units": "km"})]))
    assert scan.to_arrow()["length"].to_pylist() == [2.0, 0.5]
    write(trips / "3.ffs", OLD, id=3, length=4.0)
    assert scan.to_arrow()["length"].to_pylist() == [2.0, 0.5, 4.0]
    for name in "13":
        (trips / f"{name}.ffs").unlink()
    assert scan.to_arrow() == pbio.read_arrow(trips, schema=scan.schema)


def test_a_scan_pickles_after_a_query(trips):
    scan = pbio.scan(trips, readerFormat="trip@2")
    assert scan.to_arrow() == pickle.loads(pickle.dumps(scan)).to_arrow()
