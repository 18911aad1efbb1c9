"""CSV has a column for each member of a structure and each element of an array of a fixed size."""

import csv
import re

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


@pytest.mark.parametrize("text", ["=1+1", "+49 30", " @SUM(A1)", "\t1", "-1+1", "-1\n+1"])
def test_a_formula_is_refused_and_the_earlier_output_stays(pbio, tmp_path, text):
    path = put(tmp_path / "a.ffs", POINT, {"x": 1, "label": "-5"}, {"x": 2, "label": None}, {"x": 3, "label": text})
    (tmp_path / "out.csv").write_text("earlier")
    ran = pbio("convert", path, "-o", tmp_path / "out.csv")
    assert (ran.code, ran.err.split()[0]) == (1, "[PBIO_FORMULA]")
    assert f"at: {tmp_path}/out.csv, record 2, field label" in ran.err
    assert sorted(path.name for path in tmp_path.iterdir()) == ["a.ffs", "out.csv"]
    assert (tmp_path / "out.csv").read_text() == "earlier"


@pytest.mark.parametrize(
    ("folder", "type_", "value", "guarded"),
    [
        ("in", {"r": {"s": "string"}}, "+49 30", ["s", "'+49 30"]),
        ("in", {"r": {"s": "char[8]"}}, "=A1", ["s", "'=A1"]),
        ("in", {"r": {"@s": "int32"}}, -1, ["'@s", "-1"]),
        ("in/k=@A1", {"r": {"s": "float64"}}, -1.5, ["s,k", "-1.5,'@A1"]),
    ],
)
def test_each_flag_in_the_hint_decides_about_formulas(pbio, convert, tmp_path, folder, type_, value, guarded):
    (tmp_path / folder).mkdir(parents=True)
    put(tmp_path / folder / "a.ffs", type_, dict.fromkeys(type_["r"], value))
    arguments = tmp_path / "in", "--checksums", "true"
    guard, keep = re.findall(
        r"--[a-z-]+", pbio("convert", *arguments, "-o", tmp_path / "out.csv").err.split("hint:")[1]
    )
    assert not list(tmp_path.glob("out*"))
    assert convert(*arguments, guard) == guarded
    assert convert(*arguments, keep) == [line.replace("'", "") for line in guarded]


def test_numbers_and_other_text_need_no_decision(pbio, tmp_path):
    texts = ["a=b", "-5", "+1.5e-3", "-", ""]
    path = put(tmp_path / "a.ffs", POINT, *({"x": -1, "label": text} for text in texts))
    ran = pbio("convert", path, "-o", tmp_path / "out.csv")
    assert (ran.code, ran.err) == (0, "")
    assert list(csv.reader((tmp_path / "out.csv").read_text().splitlines()))[1:] == [["-1", text] for text in texts]
