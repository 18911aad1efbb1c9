"""Versions without a transform are one table if a name changes its case, or a truth value becomes a number."""

import pyarrow as pa
import pytest

import pbio_spark as pb
from tests.spark.channels.query import Query


def write(folder, *versions):
    folder.mkdir(exist_ok=True)
    for number, columns in enumerate(versions):
        pb.write(pa.table(columns), folder / f"{number}.ffs", formatName="r")


@pytest.mark.more
@pytest.mark.parametrize("changes", [None, {"a": "b"}, {"Volt": "volt"}])
def test_a_name_that_changes_its_case_is_one_column(tmp_path, changes):
    old = {"Volt": pa.array([1], pa.int32()), "At": [{"X": [1]}], "a": [1]}
    write(tmp_path, old, {"volt": [2, None], "at": [{"x": [2]}] * 2, "b": [2, 3]}, {"VOLT": [3], "b": [4]})
    options = {"transforms": [{"changes": changes}]} if changes else {}
    table = pb.read_arrow(tmp_path, **options).drop_columns(["a", "b"])
    assert table.to_pydict() == {"Volt": [1, 2, None, 3], "At": [{"X": [1]}, {"X": [2]}, {"X": [2]}, None]}
    assert pb.read_arrow(tmp_path, predicate="volt = 2", **options)["b"].to_pylist() == [2]


@pytest.mark.parametrize("number", [2, 2.5])
def test_a_truth_value_that_became_a_number(tmp_path, number):
    write(folder := tmp_path / "in", {"flaps": [True, False, None]}, {"flaps": [number]})
    assert pb.read_arrow(folder)["flaps"].to_pylist() == [1, 0, None, number]
    assert pb.read_arrow(folder, predicate="flaps > 0")["flaps"].to_pylist() == [1, number]
    rows = Query(folder, schemaLocation=str(tmp_path / "schema")).batch()
    assert [row["flaps"] for row in rows] == [1, 0, None, number]


def test_a_field_that_a_step_drops_does_not_hide_one_of_another_case(tmp_path):
    old = {"r": {"T": "double"}}
    for name, type_ in (("T", old), ("t", pb.evolve(old, {"r": {"t": "double"}}, changes={"T": None}))):
        with pb.open_writer(tmp_path / "a.ffs", type_, append=True) as writer:
            writer.write({name: 1.0})
    with pytest.raises(pb.PbioError, match="PBIO_NAME_COLLISION"):
        pb.read_arrow(tmp_path)


def test_files_in_subfolders(tmp_path):
    write(tmp_path / "day", {"a": [1]})
    with pytest.raises(pb.PbioError, match="recursiveFileLookup"):
        pb.read_arrow(tmp_path)
    with pytest.raises(pb.PbioError, match="recursiveFileLookup"):
        Query(tmp_path, schemaLocation=str(tmp_path / "_schema"))
