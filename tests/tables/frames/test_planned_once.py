"""The queries of one scan share their plan, and give what separate reads give."""

import pickle
from contextlib import nullcontext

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


def test_a_doubt_stops_each_query_that_needs_its_column_and_no_other(trips):
    frame = pbio.scan(trips, strict="all").to_polars()
    for _ in range(2):
        assert frame.select("id").collect()["id"].to_list() == [1, 2]
        with pytest.raises(Exception, match="PBIO_TWO_MEANINGS"):
            frame.select("length").collect()


@pytest.mark.parametrize(("strict", "warnings"), [(False, 2), (True, 1)])
def test_each_query_gets_its_own_doubt_and_each_warning_comes_once(tmp_path, caplog, strict, warnings):
    write(tmp_path / "1.ffs", OLD, id=10, length=2.0)
    write(tmp_path / "2.ffs", pbio.evolve(OLD, NEW, changes={"id": "id / 10 * 10"}), id=25, length=500.0)
    frame = pbio.scan(tmp_path, readerFormat="latest", strict=strict).to_polars()
    for _ in range(2):
        frame.select("id").collect()
        with pytest.raises(Exception, match="PBIO_TWO_MEANINGS") if strict else nullcontext():
            frame.select("length").collect()
    assert caplog.text.count("PBIO_TWO_MEANINGS") == warnings


def test_a_query_that_has_warned_fails_once_the_process_is_strict(trips, monkeypatch):
    scan = pbio.scan(trips)
    scan.to_arrow()
    monkeypatch.setenv("PBIO_STRICT", "1")
    with pytest.raises(pbio.PbioError, match="PBIO_TWO_MEANINGS"):
        scan.to_arrow()


def test_a_scan_with_a_schema_follows_the_files_as_they_come_and_go(trips):
    scan = pbio.scan(trips, schema=pa.schema([("length", pa.float64())]))
    assert scan.to_arrow()["length"].to_pylist() == [2.0, 0.5]
    write(trips / "3.ffs", OLD, id=3, length=4.0)
    assert scan.to_arrow()["length"].to_pylist() == [2.0, 0.5, 4.0]
    for name in "13":
        (trips / f"{name}.ffs").unlink()
    assert scan.to_arrow() == pbio.read_arrow(trips, schema=scan.schema)


def test_a_scan_pickles_after_a_query(trips):
    scan = pbio.scan(trips, readerFormat="trip@2")
    assert scan.to_arrow() == pickle.loads(pickle.dumps(scan)).to_arrow()
