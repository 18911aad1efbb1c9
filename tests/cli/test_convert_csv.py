"""CSV has a column for each member of a structure and each element of an array of a fixed size."""

import csv

import pytest

from pbio_spark import evolve, open_writer

POINT = {"point": {"x": "int32", "label": "string"}}


def put(path, type_, *rows):
    with open_writer(path, type_) as writer:
        writer.write(list(rows))
    return path


@pytest.fixture
def convert(pbio, tmp_path):
    def run(*arguments):
        ran = pbio("convert", *arguments, "-o", tmp_path / "out.csv")
        assert ran.code == 0, ran.err
        return list(map(",".join, csv.reader((tmp_path / "out.csv").read_text().splitlines())))

    return run


@pytest.mark.more
def test_nested_arrays_and_null_structures_become_columns(convert, tmp_path):
    type_ = {"imu": {"grid": "int32[2][2]", "at": "*point", "ends": "point[1]"}, **POINT}
    row = {"grid": [[1, 2], [3, 4]], "at": {"x": 5, "label": "=1"}, "ends": [{"x": 6, "label": "b"}]}
    assert convert(put(tmp_path / "a.ffs", type_, row, row | {"at": None}), "--guard-formulas") == [
        "grid[0][0],grid[0][1],grid[1][0],grid[1][1],at.x,at.label,ends[0].x,ends[0].label",
        "1,2,3,4,5,'=1,6,b",
        "1,2,3,4,,,6,b",
    ]


def test_an_array_has_the_size_of_the_reader_or_else_of_the_longest_version(convert, tmp_path):
    short, long = ({"imu": {"v": f"int32[{size}]"}} for size in (2, 3))
    old = put(tmp_path / "a.ffs", short, {"v": [1, 2]})
    assert convert(old, put(tmp_path / "b.ffs", long, {"v": [3, 4, 5]})) == ["v[0],v[1],v[2]", "1,2,", "3,4,5"]
    new = put(tmp_path / "b.ffs", evolve(short, long, changes={}), {"v": [3, 4, 5]})
    assert convert(old, new, "--reader-format", "imu@1") == ["v[0],v[1]", "1,2", "3,4"]


@pytest.mark.more
@pytest.mark.parametrize("type_", [{"imu": {"at": "point", "at.x": "int32"}, **POINT}, {"imu": {"v": "int16[20000]"}}])
def test_a_taken_name_and_a_huge_array_are_refused(pbio, tmp_path, type_):
    ran = pbio("convert", put(tmp_path / "a.ffs", type_), "-o", tmp_path / "out.csv")
    assert ran.err.startswith("[PBIO_UNSUPPORTED_TYPE]")
    assert [path.name for path in tmp_path.iterdir()] == ["a.ffs"]
