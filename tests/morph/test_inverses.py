"""Old records in newer types: the inverses of transforms, as readers meet them."""

import pyarrow as pa
import pytest

import pbio_spark as pbio
from morph import Policy, Transform, TransformGraph, lineage, resolve
from pbio_spark.formats.formats_to_graph import formats_to_graph
from pbio_spark.formats.spellings import type_to_format
from tests.formats.test_evolve_changes import V1, V2, symbols, typed, unit


def read_as_new(folder, new, rows, version=-1, **options):
    with pbio.open_writer(folder / "old.ffs", new.history[version], beside=[new, *new.history]) as writer:
        writer.write(rows)
    options = options or {"readerFormat": new.record, "mismatchThreshold": 1}
    return pbio.read_arrow(folder, onUnfilled="ignore", **options).to_pylist()


def answer_for(form, wanted, *others):
    graph = formats_to_graph([form, wanted, *form.history, *wanted.history, *others])
    return resolve(form.id.hex(), {"wanted": wanted.record}, graph, Policy(mismatch_threshold=1)), graph


def upgraded(new, **old):
    """The fields that the inverse writes."""
    graph = formats_to_graph([new, *new.history])
    (inverse,) = graph.inverses_from(new.history[0].id.hex())
    program = graph.program(inverse)
    outputs = program.run({"from": old}).outputs["to"]
    return {
        name: outputs[name] for name in outputs if any(p.split(".")[0] == name for p in program.analysis.writes["to"])
    }


def test_old_records_fill_the_newest_type_through_a_chain(tmp_path) -> None:
    v2 = pbio.evolve(V1, V2, changes={"rh": "humidity"})
    fields = {"key": "int64", "humidity": "float64", "t": unit("K"), "site": "string", "n": ["int32", 7], "odd": "int8"}
    v3 = pbio.evolve(v2, {"sensor": fields}, changes={"id": "key", "temp": "t"}, upgrade={"odd": "id % 2"})
    assert read_as_new(tmp_path, v3, {"id": 3, "rh": 0.5, "temp": 212.0}, readerFormat=v3.record) == [
        {"key": 3, "humidity": 0.5, "t": 373.15, "site": None, "n": 7, "odd": 1}
    ]
    answer, graph = answer_for(v3.history[-1], v3)
    assert [hop.is_derived for hop in answer.route] == [True, True]
    assert "(derived)" in answer.explain()
    assert [(type_.label, len(type_.older)) for type_ in lineage(graph).types] == [
        ("sensor@1", 0),
        ("sensor@2", 1),
        ("sensor@3", 1),
    ]


@pytest.mark.parametrize(
    ("old", "new", "code", "value", "wanted"),
    [
        ("int32", "int64", "old.a = new.b;", 5, 5),
        ("double", "double", "old.a = new.b * 9 / 5 + 32;", 212.0, 100.0),
        ("double", "double", "old.a = 10 - new.b;", 3.0, 7.0),
        ("int64", "double", "old.a = new.b / 1000;", 2, 2000.0),
        ("int64", "int64", "old.a = new.b / 1000;", 2, None),
        ("int64", "int64", "old.a = (short) new.b;", 2, None),
        ("boolean", "int32", "old.a = new.b;", 1, None),
        ("double", "double", "old.a = new.b * new.b;", 4.0, None),
        ("double", "double", "old.a = new.b * 0;", 0.0, None),
        ("double", "double", "if (new.b > 0) old.a = new.b;", 0.0, None),
        (unit("degC"), unit("K"), "old.a = new.b;", 1.0, None),
    ],
    ids=str,
)
def test_what_is_inverted_of_a_handwritten_program(old, new, code, value, wanted) -> None:
    assert upgraded(pbio.evolve(typed(a=old), typed(b=new), code, strict=False), a=value).get("b") == wanted


@pytest.mark.parametrize(
    ("old", "new", "value", "wanted"),
    [
        ("int16", "int64", -5, -5),
        ("int32", "double", 5, 5.0),
        (unit("s", "int32"), unit("ms", "int64"), 2, 2000),
        (unit("ms", "int64"), unit("s", "int64"), 1500, None),
        (unit("ms", "int64"), unit("s"), 1500, 1.5),
        (symbols(red=0, green=1), symbols(blue=0, green=5, red=6), 1, 5),
        ("decimal(10,2)", "decimal(12,4)", 125, 12500),
    ],
    ids=str,
)
def test_what_is_inverted_of_a_rename(old, new, value, wanted) -> None:
    assert upgraded(pbio.evolve(typed(a=old), typed(b=new), changes={"a": "b"}), a=value).get("b") == wanted


def test_a_namesake_is_copied_unless_the_transform_gives_it_another_meaning() -> None:
    old = typed(forgotten="int", sometimes="int", scaled="int", a="int")
    new = typed(forgotten="int", sometimes="int", scaled="int", b="int")
    code = "if (new.b) old.sometimes = new.sometimes; old.scaled = new.scaled / 1000; old.a = new.b;"
    row = {"forgotten": 1, "sometimes": 2, "scaled": 3, "a": 4}
    assert upgraded(pbio.evolve(old, new, code), **row) == {"forgotten": 1, "sometimes": 2, "b": 4}
    short = pbio.evolve(old, new, changes={"forgotten": None, "a": "b"}, upgrade={"scaled": None})
    assert upgraded(short, **row) == {"sometimes": 2, "b": 4}


def test_a_conversion_without_declared_units_is_not_bypassed(tmp_path) -> None:
    new = pbio.evolve(typed(t="float"), typed(t="double"), changes={"t": "t * 1.8 + 32"})
    assert read_as_new(tmp_path, new, {"t": 212.0}) == [{"t": 100.0}]


@pytest.mark.more
def test_arrays_structures_and_text(tmp_path) -> None:
    old = typed({"h": {"name": "char[4]", "up": unit("s")}}, n="short", v="int[n]", hosts="h[]", lat="double", p="*h")
    inner = {"h": {"label": "string", "up": unit("min")}, "at": {"y": "double"}}
    new = typed(inner, w="long[]", nodes="h[]", gps="at", p="*h")
    changes = {"v": "w", "hosts": "nodes", "hosts.name": "nodes.label", "lat": "gps.y", "p.name": "p.label"}
    host, node = {"name": "a", "up": 120.0}, {"label": "a", "up": 2.0}
    rows = [{"n": 1, "v": [3], "hosts": [host], "lat": 1.0, "p": p} for p in (host, None)]
    assert read_as_new(tmp_path, pbio.evolve(old, new, changes=changes), rows) == [
        {"w": [3], "nodes": [node], "gps": {"y": 1.0}, "p": p} for p in (node, None)
    ]


@pytest.mark.more
@pytest.mark.parametrize(("old_nulls", "new_nulls"), [("mask", "mask"), ("pointer", "pointer"), ("mask", "none")])
def test_nulls_stay_null(tmp_path, old_nulls, new_nulls) -> None:
    point = pa.struct([("x", pa.float64())])
    same = [("q", point), ("points", pa.list_(point))] * (old_nulls == new_nulls)
    old = pa.schema([*same, ("a", pa.int32()), ("t", pa.float64())])
    new = pa.schema([*same, ("b", pa.int64()), ("u", pa.float64())])
    forms = type_to_format(old, nulls=old_nulls), type_to_format(new, nulls=new_nulls)
    form = pbio.evolve(*forms, changes={"a": "b", "t": "u"})
    kept = [{"q": {"x": None}, "points": [None, {"x": 1.0}]}, {"q": None, "points": []}] if same else [{}, {}]
    rows = [{**kept[0], "a": 1, "t": None}, {**kept[1], "a": None, "t": 2.0}]
    assert read_as_new(tmp_path, form, rows, schema=new) == [
        {**kept[0], "b": 1, "u": None},
        {**kept[1], "b": None, "u": 2.0},
    ]


def test_nothing_is_computed_from_a_field_that_old_records_lack(tmp_path) -> None:
    v2 = pbio.evolve(typed(a="int"), typed(b="int", n="int"), changes={"a": "b"})
    v3 = pbio.evolve(v2, typed(b="int", n="int", sum="int"), changes={}, upgrade={"sum": "b + n"})
    assert read_as_new(tmp_path, v3, {"a": 1}) == [{"b": 1, "n": None, "sum": None}]
    columns = pa.schema([("a", pa.int32()), ("sum", pa.int32())])
    assert pbio.read_arrow(tmp_path, schema=columns, onUnfilled="ignore").to_pylist() == [{"a": 1, "sum": None}]


@pytest.mark.more
@pytest.mark.parametrize("nulls", ["mask", "pointer"])
def test_arrays_pass_a_chain_and_added_parts_stay_null(tmp_path, nulls) -> None:
    def version(array, *parts):
        element = pa.field("element", pa.struct([(part, pa.int32()) for part in parts]), nullable=False)
        return type_to_format(pa.schema([(array, pa.list_(pa.int32())), ("s", pa.list_(element))]), nulls=nulls)

    v2 = pbio.evolve(version("a", "x"), version("b", "x", "y"), changes={"a": "b"})
    v3 = pbio.evolve(v2, version("c", "x", "y"), changes={"b": "c"})
    rows = read_as_new(tmp_path, v3, {"a": [None, 5], "s": [{"x": 1}]}, readerFormat=v3.id.hex())
    assert rows == [{"c": [None, 5], "s": [{"x": 1, "y": None}]}]


def test_a_written_transform_wins() -> None:
    old, new = (pbio.parse_record(typed(**{name: "int"})) for name in "ab")
    up = Transform("old", "new", "old.b = new.a + 1;")
    graph = TransformGraph({"old": old, "new": new}, [Transform("new", "old", "old.a = new.b;"), up])
    assert resolve("old", {"wanted": new}, graph).route == (up,)


def test_an_inverse_that_only_copies_namesakes_is_not_run() -> None:
    new = pbio.evolve(typed(a="int"), typed(a="long", b="int"), changes={})
    assert answer_for(new.history[0], new)[0].route == ()


def test_a_route_goes_down_and_up_only_if_it_loses_nothing() -> None:
    v1 = typed(id="int", a="int")
    left = pbio.evolve(v1, typed(id="int", b="int", shared="int"), changes={"a": "b"})
    right = pbio.evolve(v1, typed(id="int", c="int", shared="int"), changes={"a": "c"})
    plain = pbio.evolve(v1, typed(id="int", d="int"), changes={"a": "d"})
    assert answer_for(left, right)[0].route == ()
    assert [hop.is_derived for hop in answer_for(left, plain)[0].route] == [False, True]


def test_a_schema_with_the_columns_of_both_versions_loses_none(tmp_path) -> None:
    new = pbio.evolve(typed(a="int"), typed(b="int", c="int", d="int"), changes={"a": "b"})
    rows = read_as_new(tmp_path, new, {"a": 1}, schema=pa.schema([(name, pa.int32()) for name in "abcd"]))
    assert rows[0]["a"] == 1


def test_the_matrix_shows_that_a_widened_field_may_not_fit_old_readers() -> None:
    new = pbio.evolve(typed(a="int16"), typed(b="int64"), changes={"a": "b"})
    readers = pbio.describe(pbio.MemoryStore([*new.history, new])).readers
    assert {(row["writer"], row["reader"]) for row in readers if row["outcome"] != "complete"} == {("r@2", "r@1")}


def test_the_matrix_of_readers_is_complete_for_renames_and_units(tmp_path) -> None:
    v2 = pbio.evolve(typed(a="int", t=unit("degF")), typed(b="int", t=unit("degC")), changes={"a": "b"})
    v3 = pbio.evolve(v2, typed(c="int", kelvin=unit("K")), changes={"b": "c", "t": "kelvin"})
    for number, form in enumerate((v3, *v3.history)):
        with pbio.open_writer(tmp_path / f"{number}.ffs", form) as writer:
            writer.write({field.name: 1 for field in form.record.fields})
    readers = pbio.describe(tmp_path).readers
    assert [row["outcome"] for row in readers] == ["complete"] * 9


@pytest.mark.parametrize("expression", ["x / 1000", "x * g", None])
def test_a_namesake_of_another_meaning_is_null_in_newer_types(tmp_path, expression) -> None:
    v2 = pbio.evolve(typed(id="int", x="int"), typed(id="int", x="int", g="int"), changes={"x": expression})
    assert read_as_new(tmp_path, v2, {"id": 1, "x": 5}, readerFormat=v2) == [{"id": 1, "x": None, "g": None}]


def test_a_namesake_does_not_pass_by_name_from_a_version_on_the_way(tmp_path) -> None:
    v2 = pbio.evolve(typed(id="int", a="int"), typed(id="int", x="int"), changes={"a": "x"})
    v3 = pbio.evolve(v2, typed(id="int", x="int", g="int"), changes={"x": "x / 1000"})
    assert read_as_new(tmp_path, v3, {"id": 1, "a": 5}, readerFormat=v3) == [{"id": 1, "x": None, "g": None}]


def test_a_perfect_match_by_name_gives_no_namesake_of_another_meaning(tmp_path) -> None:
    old, new, row = typed(id="int", x="int"), typed(id="int", x="long"), {"id": 1, "x": 5}
    form = pbio.evolve(old, new, changes={"x": "x / 1000"})
    assert read_as_new(tmp_path, form, row, readerFormat="r@2") == [{"id": 1, "x": None}]
    with pytest.raises(pbio.PbioError, match=r"(?s)PBIO_REJECTED.*another meaning.*writes x.*upgrade"):
        read_as_new(tmp_path, form, row, readerFormat="r@2", mismatchThreshold=0)
    filled = pbio.evolve(old, new, changes={"x": "x / 1000"}, upgrade={"x": "x * 1000L"})
    assert read_as_new(tmp_path, filled, row, readerFormat="r@2") == [{"id": 1, "x": 5000}]


def test_a_record_of_which_nothing_keeps_its_meaning_is_rejected(tmp_path) -> None:
    form = pbio.evolve(typed(x="int"), typed(x="long"), changes={"x": "x / 1000"})
    with pytest.raises(pbio.PbioError, match=r"(?s)PBIO_REJECTED.*another meaning"):
        read_as_new(tmp_path, form, {"x": 5}, readerFormat="latest")


def test_a_channel_says_which_fields_an_older_writer_leaves_empty(tmp_path) -> None:
    channel = pbio.ChannelSpace.create(tmp_path).create_channel("c", pbio.evolve(V1, V2, changes={"rh": "humidity"}))
    with pytest.raises(pbio.PbioError, match="only events that fill all its fields; nothing fills site\n") as caught:
        channel.submit({"id": 1, "rh": 0.5, "temp": 212.0}, format=type_to_format(V1))
    assert "evolve" not in str(caught.value)


@pytest.mark.parametrize(
    ("changes", "wanted"), [({"x": "x / 1000"}, {"x": 7, "both": 2}), ({}, {"x": 7000, "both": 2})], ids=str
)
def test_a_namesake_passes_between_branches_only_with_its_meaning(tmp_path, changes, wanted) -> None:
    root = typed(id="int", x="int")
    left = pbio.evolve(root, typed(id="int", x="long", both="int"), changes=changes)
    right = pbio.evolve(root, typed(id="int", x="int", both="int", own="int"), changes={})
    with pbio.open_writer(tmp_path / "left.ffs", left) as writer:
        writer.write({"id": 1, "x": 7000, "both": 2})
    rows = pbio.read_arrow(tmp_path, readerFormat=right, onUnfilled="ignore").to_pylist()
    assert rows == [{"id": 1, "own": None, **wanted}]
