"""A frame that is written comes back as it does from Parquet."""

from datetime import date
from decimal import Decimal

import duckdb
import pandas as pd
import polars as pl
import pyarrow as pa
import pyarrow.parquet as pq
import pytest

import pbio_spark as pb

FRAME = pd.DataFrame(
    {
        "fare": [1.5, None, 3.0, 4.0],
        "seats": pd.array([1, None, 3, 4], "Int16"),
        "zone": pd.Categorical(["a", None, "b", "a"]),
        "at": pd.to_datetime(["2020-01-01", None, "2021-01-01", "2022-01-01"], utc=True).tz_convert("Asia/Tokyo"),
        "on": [date(2020, 1, 1), None, None, date(1, 1, 1)],
        "tip": [Decimal("1.25"), None, None, Decimal(2)],
        "stops": [[1, None], None, [], []],
        "car": [{"id": None}, None, {"id": 1}, {"id": 2}],
        "note": [None] * 4,
    }
).drop(index=2)
TARGETS = ["trips", "trips.ffs", "trips.pbio.zst"]


def numbers(*values):
    return pa.table({"n": pa.array(values, pa.int64())})


def read(path):
    return sorted(pb.read_arrow(path)["n"].to_pylist(), key=str)


@pytest.mark.parametrize("target", TARGETS[:2])
@pytest.mark.parametrize("load", [lambda _: FRAME, pl.read_parquet, pq.read_table, duckdb.read_parquet])
def test_values_and_nulls_are_those_of_parquet(tmp_path, load, target):
    FRAME.to_parquet(parquet := str(tmp_path / "a.parquet"), index=False)
    pb.write(load(parquet), tmp_path / target)
    assert pb.read_arrow(tmp_path / target).to_pylist() == pq.read_table(parquet).to_pylist()
    assert (tmp_path / target).is_dir() == (target == "trips")


def test_a_writer_takes_a_filtered_frame_with_its_schema(tmp_path):
    with pb.open_writer(tmp_path / "a.ffs", pa.Schema.from_pandas(frame := FRAME[["zone"]])) as writer:
        writer.write(frame)
    assert list(pb.read(tmp_path)) == pa.table(frame).to_pylist()


@pytest.mark.parametrize("target", TARGETS)
def test_save_modes(tmp_path, target):
    pb.write(numbers(), path := tmp_path / target, mode="append")
    assert read(path) == []
    pb.write(numbers(1), path, mode="Overwrite")
    pb.write(numbers(2), path, mode="ignore")
    with pytest.raises(pb.PbioError, match="PBIO_PATH_EXISTS"):
        pb.write(numbers(3), path)
    assert read(path) == [1]
    if path.is_dir():
        pb.write(numbers(None), path, mode="append")
        assert read(path) == [1, None]
    else:
        with pytest.raises(pb.PbioError, match="PBIO_CANNOT_APPEND"):
            pb.write(numbers(4), path, mode="append")


@pytest.mark.parametrize("target", TARGETS)
def test_a_late_null_is_kept_or_else_nothing_is_written(tmp_path, target):
    rows, path = pa.concat_tables([numbers(1), numbers(None)]), tmp_path / target
    with pytest.raises(pb.PbioError, match="PBIO_CANNOT_BE_NULL"):
        pb.write(rows.to_reader(), path, nulls="refuse")
    assert list(tmp_path.iterdir()) == []
    pb.write(rows.to_reader(), path)
    with pytest.raises(pb.PbioError, match="PBIO_CANNOT_BE_NULL"):
        pb.write(rows.to_reader(), path, nulls="refuse", mode="overwrite")
    assert read(path) == [1, None]


@pytest.mark.parametrize(
    ("frame", "options", "message"),
    [
        (numbers(1), {"mode": "w"}, "'mode' cannot be"),
        (numbers(1), {"channel": "c"}, "submit"),
        (numbers(1), {"partitionColumns": "n"}, "single file"),
        ([{"n": 1}], {}, "not a table"),
        (pl.LazyFrame({"n": [1]}), {}, "collect"),
    ],
)
def test_mistakes(tmp_path, frame, options, message):
    with pytest.raises(pb.PbioError, match=message):
        pb.write(frame, tmp_path / "a.ffs", **options)


@pytest.fixture
def versions(tmp_path):
    old = {"trip": {"id": "uint8", "km": "float64"}}
    new = pb.evolve(old, {"trip": {"id": "uint8", "m": "float64"}}, changes={"km": "m / 1000"})
    for day, form, row in ((1, old, {"id": 1, "km": 2.0}), (2, new, {"id": 2, "m": 500.0})):
        (tmp_path / f"all/day={day}").mkdir(parents=True)
        with pb.open_writer(tmp_path / f"all/day={day}/a.ffs", form) as writer:
            writer.write(row)
    return tmp_path / "all"


def test_a_folder_is_rewritten_as_its_latest_version(versions, tmp_path, pbio):
    command = ("convert", versions, "--reader-format", "latest", "--to", "pbio", "-o", f"{tmp_path}/new/")
    assert pbio(*command).code == 0
    assert "PBIO_PATH_EXISTS" in pbio(*command).err
    pb.write(pb.scan(versions, readerFormat="latest"), versions, mode="overwrite")
    for folder in (versions, tmp_path / "new"):
        assert pb.read_arrow(folder).to_pydict() == {"id": [1, 2], "m": [2000, 500], "day": [1, 2]}
        assert pb.read_arrow(folder, readerFormat="trip@1")["km"].to_pylist() == [2, 0.5]


def test_columns_that_are_no_version_keep_the_name(versions, tmp_path, caplog):
    pb.write(pb.scan(versions, readerFormat="latest"), tmp_path / "trips", partitionColumns="id")
    assert [form.name for form in pb.read_formats(tmp_path / "trips")] == ["trip"]
    assert not caplog.text


def test_partition_columns_extend_the_version_in_one_file(versions, tmp_path):
    pb.write(pb.scan(versions, readerFormat="latest"), path := tmp_path / "trips.ffs")
    assert pb.read_arrow(path).to_pydict() == {"id": [1, 2], "m": [2000, 500], "day": [1, 2]}
    assert pb.read_arrow(path, readerFormat="trip@1")["km"].to_pylist() == [2, 0.5]


@pytest.mark.parametrize("target", TARGETS[:2])
def test_parquet_becomes_records(tmp_path, pbio, target):
    for rows in ({"n": [1], "day": [1]}, {"n": [2], "more": ["x"], "day": [2]}):
        pq.write_to_dataset(pa.table(rows), tmp_path / "in", ["day"])
    assert "2 rows" in pbio("convert", tmp_path / "in", "--to", "pbio", "-o", tmp_path / target).out
    assert pb.read_arrow(tmp_path / target).to_pydict() == {"n": [1, 2], "more": [None, "x"], "day": [1, 2]}
    (tmp_path / "bad.parquet").write_bytes(b"no")
    assert "cannot read Parquet" in pbio("convert", tmp_path / "bad.parquet", "-o", tmp_path / "bad.ffs").err
