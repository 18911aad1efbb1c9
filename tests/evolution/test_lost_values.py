"""A stored value arrives or is an error, whatever happens to its neighbours and to its name."""

from decimal import Decimal

import pyarrow as pa
import pytest

import pbio_spark as pbio
from pbio_spark.connectors.kafka.serializers import PbioDeserializer, PbioSerializer
from tests.hints.following import put, read


@pytest.fixture(autouse=True)
def _in_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


@pytest.mark.parametrize(
    ("fields", "code"),
    [
        ({"id": "int64"}, "old.id = new.id;"),
        ({"id": "int32", "added": "int32"}, "old.id = new.id;"),
        ({"key": "int32"}, "old.id = new.key;"),
        ({"key": "int32"}, "old.id = new.key * new.key;"),
    ],
)
def test_a_forgotten_field_arrives_beside_any_other_change(fields, code):
    old = {"r": {"id": "int32", "host": "string"}}
    put(pbio.evolve(old, {"r": {**fields, "host": "string"}}, code), {**dict.fromkeys(fields, 1), "host": "a"})
    assert read(readerFormat=old) == {"id": [1], "host": ["a"]}


def test_a_dropped_array_that_shares_a_count_is_null():
    old = {"r": {"n": "int32", "a": "int32[n]", "b": "int32[n]"}}
    put(pbio.evolve(old, {"r": {"n": "int32", "a": "int32[n]"}}, changes={"b": None}), {"a": [1, 2]})
    assert read(readerFormat=old) == {"n": [2], "a": [[1, 2]], "b": [None]}


def priced(name, scale):
    return pa.schema({"id": pa.int32(), name: pa.decimal128(9 + scale, scale)})


def timed(name, unit):
    return {"r": {"id": "int32", name: {"type": "int32", "units": unit}}}


@pytest.mark.parametrize(
    ("old", "new", "value", "rounded"),
    [
        (priced("p", 4), priced("q", 2), Decimal("1.2345"), Decimal("1.23")),
        (timed("p", "ms"), timed("q", "s"), 1400, 1),
    ],
)
def test_a_renamed_field_that_loses_digits_is_an_error_until_an_upgrade_rounds_it(old, new, value, rounded):
    version = pbio.evolve(old, new, changes={"p": "q"})
    put(version.history[0], {"id": 1, "p": value})
    put(version, {"id": 2, "q": rounded}, path="in/2.ffs")
    for options in ({"readerFormat": version}, {"columns": ["q"]}):
        with pytest.raises(pbio.PbioError, match=r"PBIO_UNFILLED.*'q'"):
            read(**options)
    assert read()["p"][0] == value
    assert read(readerFormat=version, onUnfilled="ignore")["q"] == [None, rounded]
    for text, expected in (("p", rounded), (None, None)):
        amended = pbio.evolve(version.history[0], version, upgrade={"q": text})
        assert read(readerFormat=amended)["q"] == [expected, rounded]


def test_a_table_rounds_a_decimal_only_to_the_scale_of_its_column():
    v2 = pbio.evolve(priced("p", 1), priced("p", 2), changes={})
    v4 = pbio.evolve(pbio.evolve(v2, priced("q", 2), changes={"p": "q"}), priced("q", 3), changes={})
    put(v2.history[0], {"id": 1, "p": Decimal("1.1")})
    put(v2, {"id": 2, "p": Decimal("1.25")}, path="in/2.ffs")
    put(v4, {"id": 4, "q": Decimal("1.556")}, path="in/4.ffs")
    assert read()["p"] == [Decimal("1.10"), Decimal("1.25"), Decimal("1.56")]


def test_a_deserializer_takes_the_nulls_that_its_schema_allows():
    schema = pa.schema({"a": pa.list_(pa.int32()), "m": pa.map_(pa.string(), pa.int32())})
    row = {"a": [1, None], "m": [("k", None)]}
    record = PbioSerializer(pbio.evolve(schema, schema, changes={}).history[0], "store")(row)
    assert PbioDeserializer("store", schema)(record) == row
    required = schema.set(0, pa.field("a", pa.list_(pa.field("item", pa.int32(), nullable=False))))
    with pytest.raises(pbio.PbioError, match="PBIO_UNEXPECTED_NULL"):
        PbioDeserializer("store", required)(record)


def listing(**fields):
    return {"r": {"items": "item[]"}, "item": fields}


def test_a_table_does_not_join_lists_that_a_step_has_filtered():
    code = "int i; for (i = 0; i < new.items_count; i++) if (new.items[i].y) {"
    code += " old.items_count++; old.items[old.items_count - 1].x = new.items[i].y; }"
    new = pbio.evolve(listing(x="int32"), listing(y="int32"), code)
    put(listing(x="int32"), {"items": []})
    put(new, {"items": [{"y": 1}]}, {"items": [{"y": 0}, {"y": 2}]}, path="in/2.ffs")
    with pytest.raises(pbio.PbioError, match=r"PBIO_CANNOT_MERGE.*differ in length"):
        read()
    assert read(mode="DROPMALFORMED")["items"] == [[], [{"x": 1, "y": 1}]]
    assert read(path="in/2.ffs", readerFormat="r@2")["items"][1] == [{"y": 0}, {"y": 2}]


@pytest.mark.parametrize(
    ("kind", "changes", "code", "value"),
    [
        ("int32", {"items.a": "items.x"}, None, 7),
        pytest.param("int32[2]", {"items.a": "{items.x, items.x}"}, None, [7, 7], marks=pytest.mark.more),
        ("int32", {}, "int i; for (i = 0; i < new.items_count; i++) old.items[i].a = new.items[i].x + i / 2;", 7),
    ],
)
def test_a_null_list_inside_a_list_stays_null_beside_any_field(kind, changes, code, value):
    old, new = listing(a=kind, n="int32", v="*(int32[n])"), listing(x="int32", n="int32", w="*(int32[n])")
    version = pbio.evolve(old, new, code, changes={**changes, "items.v": "items.w"})
    put(version, {"items": [{"x": 7, "w": None}, {"x": 7, "w": [1]}]})
    assert read(readerFormat=old)["items"] == [[{"a": value, "n": 0, "v": None}, {"a": value, "n": 1, "v": [1]}]]


def test_evolve_doubts_an_entry_of_changes_that_its_program_would_silence():
    old, new = listing(a="int32", v="int32"), listing(x="int32", w="int32")
    loop = "for (i = 0; i < new.items_count; i++) old.items[i].a = new.items[i].x;"
    with pytest.raises(pbio.PbioError, match=r"PBIO_DOUBTFUL_CODE.*items\.v.* is not used"):
        pbio.evolve(old, new, f"int i; old.items_count = new.items_count; {loop}", changes={"items.v": "items.w"})
    put(pbio.evolve(old, new, f"int i; {loop}", changes={"items.v": "items.w"}), {"items": [{"x": 1, "w": 2}]})
    assert read(readerFormat=old) == {"items": [[{"a": 1, "v": 2}]]}
