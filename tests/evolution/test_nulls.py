"""A field is null if it is computed from a null, or from a dropped field, that its program could not expect."""

import pyarrow as pa
import pytest

import ecode
import pbio_spark as pbio
from pbio_spark.channels import ChannelSpace, Source
from tests.channels.spaces import values
from tests.evolution.refusals import to_lasting
from tests.evolution.test_tables import read, write
from tests.evolution.test_twins import write_schema

INT = pa.int32()


def typed(structs=None, **fields):
    return {"m": fields, **(structs or {})}


def with_default(default, type_="int"):
    return {"type": type_, "default": default}


def history(oldest, *steps):
    """Each step is a type, and its changes or its program."""
    for type_, how in steps:
        oldest = pbio.evolve(oldest, type_, how) if isinstance(how, str) else pbio.evolve(oldest, type_, changes=how)
    return oldest


def as_oldest(folder, **options):
    return read(folder, readerFormat=to_lasting(folder, "oldest"), onUnfilled="ignore", **options)


def write_twin(folder, old, columns, how, rows, nulls):
    """The first row goes into a format without nulls that has the transform, the others into its twin."""
    schema = pa.schema(columns)
    plain = write_schema(folder / "1.ffs", schema, rows[0])
    write(folder / "1.ffs", history(old, (plain, how)), rows[0])
    write_schema(folder / "2.ffs", schema, *rows[1:], nulls=nulls)


def list_of(**parts):
    return pa.list_(pa.field("item", pa.struct(parts), nullable=False))


@pytest.fixture(params=["mask", "pointer"])
def nulls(request):
    return request.param


@pytest.mark.parametrize(
    ("b", "how", "x"),
    [
        ("int", {"x": "a / b"}, None),
        ("*int", {"x": "a / b"}, None),
        ("string", {"x": "a + strlen(b)"}, None),
        ("int", "int t = new.a / new.b; if (t > 1) old.x = 1;", None),
        ("int", "old.x = present(new.b) ? new.b : -1;", -1),
        ("*int", {"x": "present(b) ? b : -1"}, -1),
        ("*int", "old.x = new.a + *new.b;", None),
        ("string", "old.x = new.b ? 1 : 2;", 2),
        (with_default(2), {"x": "a / b"}, 3),
        (with_default(2), {"x": "b * 5"}, 10),
        (with_default("abc", "string"), {"x": "strlen(b)"}, 3),
    ],
)
def test_a_dropped_input(tmp_path, b, how, x):
    form = history(typed(x="int"), (typed(a="int", b=b), how), (typed(a="int"), {"b": None}))
    write(tmp_path / "1.ffs", form, {"a": 6})
    assert as_oldest(tmp_path, mismatchThreshold=1) == [{"x": x}]


def test_the_earliest_default_reaches_a_computation(tmp_path):
    form = history(
        typed(x="int"),
        (typed(a="int", b=with_default(1)), {"x": "a / b"}),
        (typed(a="int", b=with_default(3), c="int"), {}),
        (typed(a="int", b="int", c="int", d="int"), {}),
        (typed(a="int", c="int", d="int"), {"b": None}),
    )
    write(tmp_path / "1.ffs", form, {"a": 6, "c": 0, "d": 0})
    assert as_oldest(tmp_path) == [{"x": 2}]


@pytest.mark.more
@pytest.mark.parametrize("shape", ["{}", "*{}", "{}[]"])
def test_a_dropped_part_empties_no_other(tmp_path, shape):
    def version(name, *parts):
        return typed({name: dict.fromkeys(parts, "int")}, p=shape.format(name))

    def row(**parts):
        return {"p": [parts] if "[" in shape else parts}

    changes = {"p.x": "p.a / p.b", "p.y": "p.a * p.a"}
    form = history(version("s", "x", "y"), (version("t", "a", "b"), changes), (version("u", "a"), {"p.b": None}))
    write(tmp_path / "1.ffs", form, row(a=3))
    assert as_oldest(tmp_path) == [row(x=None, y=9)]


def test_a_null_in_a_nullable_structure(tmp_path, nulls):
    old = pa.schema([("p", pa.struct({"x": INT, "y": INT}))])
    old = write_schema(tmp_path / "1.ffs", old, {"p": {"x": 0, "y": 0}})
    rows = [{"p": p} for p in ({"a": 6, "b": 2}, {"a": 3, "b": None}, None)]
    changes = {"p.x": "p.a / p.b", "p.y": "p.a * p.a"}
    write_twin(tmp_path, old, {"p": pa.struct({"a": INT, "b": INT})}, changes, rows, nulls)
    assert [row["p"] for row in as_oldest(tmp_path)] == [{"x": 3, "y": 36}, {"x": None, "y": 9}, None]


def test_a_program_that_keeps_pointers_does_not_divide_by_a_null(tmp_path, nulls):
    rows = {"a": 6, "b": 2}, {"a": 6, "b": None}, {"a": None, "b": 1}, {"a": 6, "b": 3}
    text = "int *at = &new.b; old.x = new.a / *at; old.y = *at * *at;"
    write_twin(tmp_path, typed(x="int", y="int"), {"a": INT, "b": INT}, text, rows, nulls)
    assert [(row["x"], row["y"]) for row in as_oldest(tmp_path)] == [(3, 4), (None, None), (None, 1), (2, 9)]


def test_twins_may_number_their_bits_differently(tmp_path):
    def columns(nullable):
        return pa.schema(pa.field(name, INT, nullable=name in nullable) for name in "ab")

    masked = write_schema(tmp_path / "1.ffs", columns("b"), {"a": 1, "b": None}, nulls="mask")
    changes = {"x": "present(b) ? b : -1", "y": "a * b"}
    write(tmp_path / "1.ffs", history(typed(x="int", y="int"), (masked, changes)), {"a": 1, "b": None})
    write_schema(tmp_path / "2.ffs", columns("ab"), {"a": None, "b": 2}, {"a": 3, "b": 2}, nulls="mask")
    assert [(row["x"], row["y"]) for row in as_oldest(tmp_path)] == [(-1, None), (2, None), (2, 6)]


@pytest.mark.more
def test_a_null_empties_what_it_flows_into_in_arrays(tmp_path, nulls):
    old = typed({"s": {"x": "int", "y": "int"}}, ps="s[]")
    rows = [{"k": k, "ps": [{"y": 6}, {"y": 12}]} for k in (2, None, 3)]
    write_twin(tmp_path, old, {"k": INT, "ps": list_of(y=INT)}, {"ps.x": "ps.y / k"}, rows, nulls)
    quotients = (3, 6), (None, None), (2, 4)
    assert as_oldest(tmp_path) == [{"ps": [{"x": x, "y": 6}, {"x": next_x, "y": 12}]} for x, next_x in quotients]


@pytest.mark.more
def test_a_null_element_is_never_a_zero(tmp_path, nulls):
    text = """int i; old.w_count = new.v_count;
        for (i = 0; i < new.v_count; i++) { old.sum += 6 / new.v[i]; old.w[i] = new.v[i] * new.v[i]; }"""
    rows = [{"v": v} for v in ([1, 2], [1, None], None, [3])]
    write_twin(tmp_path, typed(sum="int", w="int[]"), {"v": pa.list_(INT)}, text, rows, nulls)
    assert [row["sum"] for row in as_oldest(tmp_path, columns=["sum"])] == [9, None, None, 2]
    assert [row["w"] for row in as_oldest(tmp_path, mode="DROPMALFORMED")] == [[1, 4], None, [9]]
    with pytest.raises(pbio.PbioError, match="PBIO_UNEXPECTED_NULL"):
        as_oldest(tmp_path)


@pytest.mark.more
def test_a_wide_type_passes_many_conversions(tmp_path):
    others = {f"other{number}": "int" for number in range(300)}
    steps = [(typed(**others, **{f"b{n + 1}": "int"}), f"old.b{n} = new.b{n + 1} % 99 + 1;") for n in range(40)]
    write(tmp_path / "1.ffs", history(typed(b0="int"), *steps), {**dict.fromkeys(others, 0), "b40": 2})
    assert as_oldest(tmp_path) == [{"b0": 42}]


@pytest.mark.parametrize(("added", "result"), [("int", "int"), ("*int", "int"), ("*int", "*int")])
def test_an_upgrade_makes_nothing_of_a_field_that_old_records_lack(tmp_path, added, result):
    second = history(typed(a="int"), (typed(a="int", b=added), {}))
    third = pbio.evolve(second, typed(a="int", b=added, x=result), changes={}, upgrade={"x": "a / b"})
    write(tmp_path / "1.ffs", typed(a="int"), {"a": 6})
    assert read(tmp_path, readerFormat=third, onUnfilled="ignore") == [{"a": 6, "b": None, "x": None}]


def far_null():
    """A null passes two types that have no place for it, and a default."""
    return (
        typed(x="int"),
        (typed(a="int", b=with_default(1)), {"x": "a / b"}),
        (typed(a="int", c="int"), {"b": "c * c"}),
        (typed(a="int", d="*int"), {"c": "d"}),
    )


def test_a_null_passes_any_steps_to_a_filter(tmp_path):
    write(tmp_path / "1.ffs", history(*far_null()), {"a": 8, "d": 2}, {"a": 8, "d": None})
    assert as_oldest(tmp_path) == [{"x": 2}, {"x": None}]
    assert as_oldest(tmp_path, filter="{ return !present(input.x) || input.x == 0; }") == [{"x": None}]


@pytest.mark.more
@pytest.mark.parametrize("services", [[], ["double size(double x)"]], ids=["kernel", "interpreter"])
def test_a_derived_channel_sees_the_nulls(tmp_path, services):
    space = ChannelSpace.create(
        tmp_path / "space", source=Source(services=[ecode.service("double size(double x)", abs)])
    )
    base = space.create_channel("base", far_null()[0])
    transform = f"{{ output.x = present(input.x) ? {'size' * len(services)}(input.x) : -1; return 1; }}"
    derived = space.derive_channel("derived", "base", transform=transform, type=typed(x="int"), services=services)
    base.submit([{"a": 8, "d": 2}, {"a": 8, "d": None}], format=history(*far_null()))
    assert values(derived) == [{"x": 2}, {"x": -1}]


@pytest.mark.more
@pytest.mark.parametrize("renames", [False, True])
def test_a_computed_field_behind_two_hundred_steps(tmp_path, renames):
    names = [f"b{number * renames}" for number in range(201)]
    steps = [(typed(a="int", b0="int", c0="int"), {"x": "a / b0"})]
    for number, name in enumerate(names[1:]):
        type_ = typed(a="int", **{name: "*int" if number == 199 else "int", f"c{number + 1}": "int"})
        steps.append((type_, {names[number]: name, f"c{number}": f"c{number + 1}"}))
    write(tmp_path / "1.ffs", history(typed(x="int"), *steps), *({"a": 6, name: b, "c200": 0} for b in (2, None)))
    assert as_oldest(tmp_path) == [{"x": 3}, {"x": None}]
