"""What users of pandas and Polars type first gets a hint, and the call in that hint does the job."""

import copy
import re
from collections.abc import Sized
from pathlib import Path

import pandas as pd
import pyarrow as pa
import pyarrow.parquet
import pytest

import pbio_spark as pbio
from tests.hints.following import measured, put

ROWS = {"x": [1, 5], "y": [2, 6]}


@pytest.fixture
def scan():
    pbio.write(pa.table(ROWS), "in")
    return pbio.scan("in")


def follow(call, kind, **names):
    """Evaluate the expression that the error of a call says to use."""
    with pytest.raises(kind) as caught:
        call()
    code = re.search("use (.*)", str(caught.value))[1]
    return eval(code, {"pbio": pbio, "pyarrow": pyarrow, "path": "in", "n": 1} | names)


def to_columns(result):
    return pa.table(result).to_pydict()


def find_hint(call, *arguments, **options):
    with pytest.raises(pbio.PbioError) as caught:
        call(*arguments, **options)
    return caught.value.hint


@pytest.mark.parametrize(
    ("name", "expected"), [("columns", ["x", "y"]), ("dtypes", [pa.int64()] * 2), ("shape", (2, 2))]
)
def test_an_attribute_of_frames_gets_the_expression_for_its_value(scan, name, expected):
    assert follow(lambda: getattr(scan, name), AttributeError, scan=scan) == expected
    assert not hasattr(scan, name)


@pytest.mark.parametrize(
    ("name", "expected"),
    [
        ("collect", ROWS),
        ("toPandas", ROWS),
        ("select", {"x": [1, 5]}),
        ("filter", {"x": [5], "y": [6]}),
        ("limit", {"x": [1], "y": [2]}),
    ],
)
def test_a_method_of_frames_gets_the_call_for_its_rows(scan, name, expected):
    assert to_columns(follow(lambda: getattr(scan, name), AttributeError, scan=scan)) == expected
    assert not hasattr(scan, name)


def test_the_call_for_show_prints_the_rows(scan, capsys):
    follow(lambda: scan.show(), AttributeError, scan=scan)
    assert capsys.readouterr().out.split() == ["x", "y", "0", "1", "2", "1", "5", "6"]


def test_the_call_for_to_parquet_keeps_types_and_nan():
    pbio.write(pa.table({"i": [2**53 + 1, None], "f": [float("nan"), None]}), "in")
    scan = pbio.scan("in")
    follow(lambda: scan.to_parquet("out.parquet"), AttributeError, scan=scan, file="out.parquet")
    table = pyarrow.parquet.read_table("out.parquet")
    assert table["i"].to_pylist() == [2**53 + 1, None]
    assert table["f"].is_nan().to_pylist() == [True, None]


def test_a_scan_has_no_length_and_is_true(scan):
    assert follow(lambda: scan.len(), AttributeError, scan=scan) == 2
    with pytest.raises(TypeError, match="has no len"):
        len(scan)
    assert not hasattr(scan, "__len__")
    assert not isinstance(scan, Sized)
    assert scan
    assert pbio.scan("in", predicate="x > 9")


def test_those_who_probe_for_attributes_still_take_a_scan(scan):
    import duckdb
    import polars as pl

    assert pl.DataFrame(scan).to_dict(as_series=False) == ROWS
    assert duckdb.sql("SELECT sum(x) FROM scan").fetchall() == [(6,)]
    assert to_columns(copy.copy(scan)) == ROWS
    with pbio.open_writer("copy.ffs", scan.schema) as writer:
        writer.write(scan)
    assert pbio.read_arrow("copy.ffs").to_pydict() == ROWS
    pbio.ChannelSpace.create("space").create_channel("c", scan.schema).submit(scan)
    assert pbio.read_arrow("space", channel="c").to_pydict() == ROWS


def test_any_other_method_leads_to_the_frames(scan):
    with pytest.raises(AttributeError, match=r"'groupby'; .* use scan\.to_pandas\(\) or scan\.to_polars\(\)"):
        scan.groupby("x")


@pytest.mark.usefixtures("scan")
@pytest.mark.parametrize("name", ["read_pandas", "read_polars", "read_table", "read_pbio"])
def test_a_function_that_other_libraries_have_gets_the_call_that_reads(name):
    assert to_columns(follow(lambda: getattr(pbio, name), AttributeError)) == ROWS
    assert not hasattr(pbio, name)


@pytest.mark.usefixtures("scan")
def test_the_keywords_for_a_limit_and_an_index_get_their_calls():
    assert follow(lambda: pbio.scan_pbio, AttributeError).collect().to_dict(as_series=False) == ROWS
    assert follow(lambda: pbio.scan("in", n_rows=1), pbio.PbioError).to_pydict() == {"x": [1], "y": [2]}
    assert follow(lambda: pbio.read_arrow("in", index="x"), pbio.PbioError, column="x").y.to_dict() == {1: 2, 5: 6}


@pytest.mark.usefixtures("scan")
def test_the_keywords_for_filters_and_paths_get_their_options():
    def read_as_hinted(**options):
        argument = re.search(r'\w+=".*"', find_hint(pbio.scan, "in", **options))[0]
        return eval(f'pbio.read_arrow("in", {argument})').to_pylist()

    assert read_as_hinted(filters=[("x", ">", 3)]) == [{"x": 5, "y": 6}]
    assert read_as_hinted(include_file_paths="origin")[0]["origin"]["file_path"].endswith(".ffs")


@pytest.mark.parametrize(("index", "expected"), [(False, {"x": [5]}), (True, {"key": [7], "x": [5]})])
def test_the_index_of_a_write_is_kept_or_dropped_by_the_hint(index, expected):
    frame = pd.DataFrame({"x": [5]}, index=pd.Index([7], name="key"))
    hint = find_hint(pbio.write, frame, "out", index=index)
    pbio.write(eval(hint.partition("write ")[2]), "out")
    assert pbio.read_arrow("out").to_pydict() == expected


@pytest.mark.usefixtures("scan")
@pytest.mark.parametrize("habit", [{"append": True}, {"append": False}, {"overwrite": False}, {"Mode": "append"}])
def test_the_hint_of_a_write_says_which_mode_adds_and_which_replaces(habit):
    hint = find_hint(pbio.write, pa.table(ROWS), "in", **habit)
    for effect, count in ("adds rows", 4), ("replaces them", 2):
        pbio.write(pa.table(ROWS), "in", mode=re.search(f'{effect} with mode="(.*?)"', hint)[1])
        assert pbio.scan("in").count() == count


@pytest.mark.parametrize("habit", [{"mode": "a"}, {"overwrite": False}, {"Append": True}])
def test_the_hint_of_a_writer_says_how_to_append(habit):
    put(measured("m"), {"x": 1}, path="one.ffs")
    keyword = find_hint(pbio.open_writer, "one.ffs", measured("m"), **habit).partition("give ")[2]
    with eval(f'pbio.open_writer("one.ffs", measured("m"), {keyword})') as writer:
        writer.write({"x": 2})
    assert pbio.read_arrow("one.ffs")["x"].to_pylist() == [1, 2]


def test_a_description_offers_no_option_of_reads_as_its_own():
    put(measured("m"), {"x": 1})
    Path("in/1.ffs").write_bytes(b"no records" * 9)
    assert "ignoreCorruptFiles" in find_hint(pbio.scan, "in")
    assert "ignoreCorruptFiles" not in find_hint(pbio.describe, "in")


@pytest.mark.parametrize("label", [2, "v2"])
def test_a_number_for_a_version_gets_the_known_versions(label):
    put(pbio.evolve(measured("km"), measured("m"), changes={}), {"x": 5000})
    labels = eval(find_hint(pbio.scan, "in", reader_format=label).partition("versions are ")[2])
    assert [pbio.read_arrow("in", reader_format=label)["x"].to_pylist() for label in labels] == [[5], [5000]]


@pytest.mark.usefixtures("scan")
@pytest.mark.parametrize("option", ["strict", "mode", "ignore_corrupt_files", "truncated_tail"])
def test_each_value_that_a_hint_lists_is_a_literal_that_the_call_accepts(option):
    values = eval(find_hint(pbio.scan, "in", **{option: "?"}).removeprefix("give ").replace(" or ", ", "))
    assert {pbio.scan("in", **{option: value}).count() for value in values} == {2}


@pytest.mark.usefixtures("scan")
@pytest.mark.parametrize(
    ("call", "keyword", "refused"),
    [
        (lambda **options: pbio.write(pa.table(ROWS), "out", **options), "chanel", "channel"),
        (lambda **options: pbio.open_writer("out.ffs", measured("m"), **options), "partition_cols", "partitionColumns"),
        (lambda **options: pbio.describe("in", **options), "predicat", "predicate"),
    ],
    ids=["write", "open_writer", "describe"],
)
def test_no_call_suggests_an_option_that_it_refuses(call, keyword, refused):
    assert refused not in find_hint(call, **{keyword: "x"})
    with pytest.raises(pbio.PbioError):
        call(**{refused: "x"})
