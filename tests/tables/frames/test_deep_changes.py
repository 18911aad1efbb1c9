"""`changes` reaches the fields of deeply nested columns, and its hints name paths that work."""

import re

import pyarrow as pa
import pytest

import pbio_spark as pbio
from morph import MorphError


def nest(value, levels, in_lists):
    for _ in range(levels):
        value = {"s": [value] if in_lists else value}
    return value


@pytest.mark.more
@pytest.mark.parametrize(
    ("levels", "in_lists"), [(24, False), pytest.param(58, False, marks=pytest.mark.release), (13, True)]
)
def test_a_rename_deep_in_a_column(tmp_path, levels, in_lists):
    path = "c." + "s." * levels
    old, new = nest({"a": 1}, levels, in_lists), nest({"b": 2}, levels, in_lists)
    pbio.write(pa.table({"n": [1], "c": [old]}), tmp_path, mode="append")
    step = [{"to": "record@1", "changes": {f"{path}a": f"{path}b"}}]
    pbio.write(pa.table({"n": [2], "c": [new]}), tmp_path, mode="append", transforms=step)
    rows = pbio.read_arrow(tmp_path, readerFormat="record@1").to_pylist()
    assert {row["n"]: row["c"] for row in rows} == {1: old, 2: nest({"a": 2}, levels, in_lists)}


def test_the_hint_for_a_map_inside_a_list_names_a_path_that_works(tmp_path):
    def write(name, **options):
        type_ = pa.list_(pa.map_(pa.string(), pa.struct([(name, pa.int64())])))
        pbio.write(pa.table({"l": pa.array([[[("k", {name: 1})]]], type_)}), tmp_path, mode="append", **options)

    write("a")
    with pytest.raises(MorphError) as caught:
        write("b", transforms=[{"to": "record@1", "changes": {"l.value.a": "l.value.b"}}])
    (path,) = re.findall("'(.*)'", caught.value.hint)
    write("b", transforms=[{"to": "record@1", "changes": {path: path[:-1] + "b"}}])
    assert pbio.read_arrow(tmp_path, readerFormat="record@1")["l"].to_pylist() == [[[("k", {"a": 1})]]] * 2
