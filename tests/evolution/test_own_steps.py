"""Hand-written steps that write behind pointers, compute keys, count lists, or read a field that is gone."""

import pyarrow as pa
import pytest

import pbio_spark as pbio
from tests.hints.following import put, read

INT = pa.int32()
POINT = pa.struct({"x": INT, "y": INT})


@pytest.fixture(autouse=True)
def _in_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


@pytest.mark.parametrize(("name", "code"), [("s", "PBIO_UNFILLED"), ("t", "PBIO_TRAP")])
def test_a_write_through_a_pointer_that_is_never_set_is_an_error(name, code):
    step = pa.schema({"s": POINT}), pa.schema({name: POINT, "z": INT}), f"{{ old.s.x = new.{name}.x * 100; }}"
    with pytest.raises(pbio.PbioError, match=r'(?s)PBIO_DOUBTFUL_CODE.*changes=\{"s.x": \.\.\.\}'):
        pbio.evolve(*step)
    put(pbio.evolve(*step, strict=False), {name: {"x": 5, "y": 6}, "z": 1})
    with pytest.raises(pbio.PbioError, match=code):
        read(readerFormat="oldest")


def test_a_write_through_a_pointer_that_changes_have_set_counts():
    old, new = pa.schema({"a": INT, "s": POINT}), pa.schema({"a": INT, "s": POINT, "z": INT})
    put(pbio.evolve(old, new, "{ old.s.x = new.s.x * 100; }", changes={"s.y": "z"}), {"a": 1, "s": {"x": 5}, "z": 6})
    assert read(readerFormat="oldest")["s"] == [{"x": 500, "y": 6}]


@pytest.mark.parametrize("key", ["new.m[i].key / 10", "new.m[i].value", "1"])
def test_a_computed_key_that_repeats_makes_a_bad_record(key):
    old, new = pa.schema({"m": pa.map_(INT, INT)}), pa.schema({"m": pa.map_(INT, INT), "z": INT})
    loop = f"for (i = 0; i < new.m_count; i++) {{ old.m[i].key = {key}; old.m[i].value = new.m[i].value; }}"
    version = pbio.evolve(old, new, f"{{ int i; old.m_count = new.m_count; {loop} }}")
    put(version, {"m": [(10, 1), (11, 1)], "z": 1}, {"m": [(10, 1)], "z": 1})
    with pytest.raises(pbio.PbioError, match="has a key twice"):
        read(readerFormat="oldest")
    assert read(readerFormat="oldest", mode="DROPMALFORMED")["m"] == [[(1, 1)]]


@pytest.mark.parametrize(
    ("step", "expected"),
    [
        ({"ecode": "{ old.k = new.k; if (new.k) old.x = new.a; else old.x = new.b; }"}, [5, None]),
        ({"ecode": "{ old.k = new.k; old.x = new.k ? new.a : new.b; }"}, [5, None]),
        ({"changes": {"x": "k ? a : b"}}, [None, None]),
    ],
)
def test_a_dropped_field_empties_only_the_arm_that_reads_it(step, expected):
    kept = {"k": "int32", "a": "int32"}
    second = pbio.evolve({"r": {"x": "int32", "k": "int32"}}, {"r": kept | {"b": "int32"}}, **step)
    put(pbio.evolve(second, {"r": kept}, changes={"b": None}), {"k": 1, "a": 5}, {"k": 0, "a": 5})
    assert read(readerFormat="oldest")["x"] == expected


@pytest.mark.parametrize("step", [{"ecode": "{ old.n = new.v_count; }"}, {"changes": {"n": "v_count"}}])
def test_the_count_of_a_null_list_is_null(step):
    put(pbio.evolve(pa.schema({"n": INT}), pa.schema({"v": pa.list_(INT)}), **step), {"v": None}, {"v": []}, {"v": [7]})
    assert read(readerFormat="oldest")["n"] == [None, 0, 1]
