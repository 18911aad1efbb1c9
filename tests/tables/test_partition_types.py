"""A written partition reads back with its type and text. Others follow Spark, but two names are never one value."""

from datetime import date

import pyarrow as pa
import pytest

import pbio_spark as pbio
from tests.tables.frames.test_rewrite import add, land, read

COLUMNS = [
    *(pa.array([text, None]) for text in ("1.10", "02134", "2024-01-01", "7", "", "__HIVE_DEFAULT_PARTITION__")),
    *(pa.array([-3, None], type_) for type_ in (pa.int8(), pa.int16(), pa.int32(), pa.int64())),
    pa.array([date(2024, 1, 1), None]),
    pa.array([None, None], pa.int16()),
]


def days(path, **options):
    return pbio.read_arrow(path, **options).sort_by("n")["day"].combine_chunks()


@pytest.mark.parametrize("column", COLUMNS, ids=lambda column: f"{column.type}-{column[0]}")
def test_a_partition_reads_back_as_it_was_written(tmp_path, caplog, column):
    add(tmp_path, [1, 2], column, compression="zstd")
    assert days(tmp_path) == days(tmp_path / "day=*", basePath=str(tmp_path)) == column
    pbio.write(pbio.scan(tmp_path), tmp_path, mode="overwrite")
    assert (days(tmp_path), caplog.messages) == (column, [])


def test_a_part_of_a_table_has_the_types_of_its_own_folders(tmp_path):
    pbio.write(
        pa.table({"n": [1], "year": [2026], "day": ["07"]}), tmp_path, mode="append", partitionColumns="year,day"
    )
    assert days(tmp_path / "year=2026") == pa.array(["07"])


def test_a_predicate_compares_the_text(tmp_path):
    add(tmp_path, [1, 2], ["1.1", "1.10"])
    assert read(tmp_path, predicate="day = '1.10'") == read(tmp_path, columns=["n"], predicate="day = '1.10'") == [2]


def test_integers_of_several_widths_get_the_widest(tmp_path):
    add(tmp_path, [1], pa.array([1], pa.int8()))
    add(tmp_path, [2], pa.array([200], pa.uint8()))
    assert days(tmp_path) == pa.array([1, 200], pa.int16())


def test_a_renamed_folder_has_the_type_of_its_name(tmp_path):
    add(tmp_path, [1], [1])
    (tmp_path / "day=1").rename(tmp_path / "day=monday")
    assert days(tmp_path) == pa.array(["monday"])


def test_the_file_of_another_program_joins_a_column_of_text(tmp_path):
    add(tmp_path, [1], ["1.5"])
    land(tmp_path, "day=2.5", 2)
    assert days(tmp_path) == pa.array(["1.5", "2.5"])


def test_a_table_of_an_earlier_release_keeps_its_type_unless_that_would_change_a_text(tmp_path):
    add(tmp_path, [1], ["1"])
    (file,) = tmp_path.glob("*/*.ffs")
    file.rename(file.with_name(file.name.replace(".k1-s", "")))
    add(tmp_path, [2], ["2"])
    assert days(tmp_path) == pa.array([1, 2], pa.int32())
    add(tmp_path, [3], ["007"])
    assert days(tmp_path) == pa.array(["1", "2", "007"])


@pytest.mark.parametrize("names", [("1.1", "1.10"), ("03", "3"), ("0", "-0"), ("1000", "1e3")])
def test_two_names_of_one_number_stay_text(tmp_path, caplog, names):
    for number, name in enumerate(names):
        land(tmp_path, f"day={name}", number)
    assert (days(tmp_path), caplog.messages) == (pa.array(names), [])
    schema = pa.schema({"n": pa.int64(), "day": pa.float64()})
    if names != ("0", "-0"):
        with pytest.raises(pbio.PbioError, match="PBIO_BAD_PARTITIONS"):
            days(tmp_path, schema=schema)
    assert read(tmp_path, schema=schema.remove(1)) == [0, 1]


@pytest.mark.parametrize(
    ("text", "is_lost"),
    [("02134", True), ("1.10", True), ("12e3", True), ("03", False), ("10", False), ("0.5", False), ("2.0", False)],
)
def test_a_read_warns_if_a_number_loses_the_text_of_another_programs_folder(tmp_path, caplog, text, is_lost):
    land(tmp_path, f"day={text}", 1)
    assert days(tmp_path).to_pylist() == [float(text)]
    assert [f"day={text}" in message for message in caplog.messages] == [True] * is_lost


@pytest.mark.parametrize("texts", [["02134"], ["7", "12"]])
def test_a_write_to_the_path_of_one_partition_keeps_the_type_of_the_table(tmp_path, caplog, texts):
    add(tmp_path, list(range(len(texts))), texts)
    pbio.write(pbio.scan(first := tmp_path / f"day={texts[0]}"), first, mode="overwrite")
    pbio.write(pa.table({"n": [9]}), tmp_path / "day=9")
    assert (days(tmp_path).to_pylist(), caplog.messages) == ([*texts, "9"], [])


def test_a_partition_that_is_divided_by_its_relative_path_keeps_the_types_above_it(tmp_path, monkeypatch):
    add(tmp_path, [1], ["007"])
    pbio.write(pa.table({"n": [1], "hour": [3]}), tmp_path / "day=007", mode="overwrite", partitionColumns="hour")
    monkeypatch.chdir(tmp_path / "day=007")
    pbio.write(pa.table({"n": [1], "b": ["x"]}), "hour=3", mode="overwrite", partitionColumns="b")
    assert pbio.read_arrow(tmp_path).to_pylist() == [{"n": 1, "day": "007", "hour": 3, "b": "x"}]
