"""Expressions give the value that was meant, or a bad record; and stay as they are where C gives that value."""

import math
import operator
from fractions import Fraction
from random import Random

import numpy as np
import pyarrow as pa
import pytest

import pbio_spark as pbio
from morph.compatibility import compatibility
from tests.evolution.changes import spell, states
from tests.formats.test_evolve_changes import read_as_old, run, typed
from tests.selection import LONG, sample

INTEGERS = [f"{sign}int{bits}" for sign in ("", "u") for bits in (8, 16, 32, 64)]
OPERATORS = {
    "+": operator.add, "-": operator.sub, "*": operator.mul, "&": operator.and_, "|": operator.or_, "^": operator.xor,
    "<": operator.lt, ">=": operator.ge, "<<": operator.lshift, ">>": operator.rshift,
    "/": lambda a, b: int(Fraction(a, b)), "%": lambda a, b: a - b * int(Fraction(a, b)),
}  # fmt: skip


def draw_expression(chance, depth):
    """Its text, and a function of the fields that lists the exact values of its parts, its own last."""
    if depth == 0 or chance.random() < 0.15:
        leaf = chance.choice([*"aabbc", 1, 255, 1000, -7, 2**31, 2**40])
        return f"({leaf})", lambda row: [row.get(leaf, leaf)]
    (a, first), (b, second), (c, third) = (draw_expression(chance, depth - 1) for _ in range(3))
    op = chance.choice([*OPERATORS, *"+-*??", "cast", "minus"])
    if op == "?":
        return (
            f"({a} > {b} ? {c} : {a})",
            lambda row: (x := first(row)) + (y := second(row)) + (third(row) if x[-1] > y[-1] else x),
        )
    if op in ("cast", "minus"):
        text, apply = (f"((unsigned short){a})", lambda x: x & 0xFFFF) if op == "cast" else (f"(-{a})", operator.neg)
        return text, lambda row: [*(x := first(row)), apply(x[-1])]
    if op in ("<<", ">>"):
        b, second = chance.choice([3, 16, 31, 40]), lambda row: [b]
    return f"({a} {op} {b})", lambda row: [*(x := first(row)), *(y := second(row)), int(OPERATORS[op](x[-1], y[-1]))]


@pytest.mark.more
@pytest.mark.parametrize("seed", sample(range(100 if LONG else 4), in_ci=2))
def test_integers_agree_with_python(seed):
    chance = Random(seed)
    for _ in range(100):
        types, target = {name: chance.choice(INTEGERS) for name in "abc"}, chance.choice([*INTEGERS, "int64", "bool"])
        text, evaluate = draw_expression(chance, chance.randint(1, 3))
        form = pbio.evolve(typed(x=target), typed(**types), changes={"x": text})
        for _ in range(15):
            ranges = {name: np.iinfo(type_) for name, type_ in types.items()}
            row = {
                name: chance.choice([r.min, r.max, chance.randint(r.min, r.max), *range(4), max(r.min, -1)])
                for name, r in ranges.items()
            }
            try:
                *parts, exact = evaluate(row)
            except ZeroDivisionError:
                continue
            fits = target == "bool" or np.iinfo(target).min <= exact <= np.iinfo(target).max
            allowed = [{"x": bool(exact) if target == "bool" else exact} if fits else "trap"]
            least = 0 if target == "uint64" and target in types.values() else -(2**63)  # of the 64 bits that it uses
            allowed += ["trap"] * any(not least <= part < 2**63 for part in (*parts, exact))
            assert run(form, **row) in allowed, (text, types, target, row)


@pytest.mark.parametrize(
    ("target", "source", "text", "values"),
    [
        ("int32", "float64", "a * 100", {19.99: 1999, -1.15: -115, 0.129: 12, math.nan: "trap", 1e8: "trap"}),
        ("uint8", "float64", "a * 100", {2.559: 255, 2.56: "trap", -0.009: 0, -0.01: "trap"}),
        ("int64", "float32", "a * 1000000", {1234.5: 1234500000, 0.29: 290000, math.inf: "trap"}),
        ("int64", "int64", "a * 1e3", {2**53 + 1: (2**53 + 1) * 1000, 2**62: "trap"}),
        ("int64", "float64", "lround(a)", {2.5: 3, math.nan: "trap"}),
        ("int64", "int64", "a < 0 ? NAN : a", {2**62 + 1: 2**62 + 1, -1: "trap"}),
        ("uint64", "uint64", "a - 1", {2**64 - 1: 2**64 - 2, 0: "trap"}),
        ("uint64", "uint32", "a << 32 | a", {2**32 - 1: 2**64 - 1}),
        ("float64", "uint32", "(a - 5) * 0.5", {1: -2.0}),
        ("uint32", "uint8", "~a", {1: 254}),
        ("int64", "uint16", "~(a | 2)", {1: 65532}),
        ("uint64", "uint64", "a & ~1", {2**64 - 1: 2**64 - 2}),
        ("int8", "int32", "(char)(a + 1)", {127: -128}),
        ("bool", "float64", "a * 1", {0.5: 1, 0.0: 0}),
        ("bool", "uint32", "a == -1", {2**32 - 1: 1}),
        ("int32", "*int32", "a == NULL ? -1 : a", {None: -1, 0: 0}),
        ("*int8", "int32", "(a < 0 ? NULL : a) * 2", {-999: None, 4: 8, 64: "trap"}),
        ("int64", "int64", " + ".join("a" * 40), {1: 40, 2**60: "trap"}),
    ],
    ids=str,
)
def test_values(target, source, text, values):
    form = pbio.evolve(typed(x=target), typed(a=source), changes={"x": text}, strict=False)
    assert [run(form, a=value) for value in values] == [x if x == "trap" else {"x": x} for x in values.values()]


@pytest.mark.more
@pytest.mark.parametrize(
    ("source", "text", "store"),
    [("float64", "a * 1e7", "{}e-7"), ("float32", "a * 100", "{}e-2"), ("float64", "(a - 273.15) / 0.01", None)],
)
def test_no_integer_is_missed_by_rounding(tmp_path, source, text, store):
    form = pbio.evolve(typed(x="int32"), typed(a=source), changes={"x": text}, strict=False)
    wanted = range(-9000, 9000)
    rows = [{"a": float(store.format(x)) if store else (27315 + x) / 100} for x in wanted]
    assert [row["x"] for row in read_as_old(tmp_path, form, rows)] == [*wanted]


@pytest.mark.parametrize(
    ("target", "source", "text"),
    [
        ("float64", "float64", "a*1.8+32"),
        ("int64", "uint32", "a*1000L"),
        ("int32", "int16", "a*a"),
        ("int64", "int64", "a/1000"),
        ("int32", "int32", "a/1000.0"),
        ("uint32", "uint16", "a<<16|a"),
        ("uint8", "int32", "a<0?0:a>255?255:a"),
        ("uint8", "uint64", "a*31&255"),
        ("uint8", "uint8", "~a"),
        ("int32", "float64", "(int)(a*100)"),
        ("int16", "uint8", "round(a*0.3)"),
        ("bool", "int32", "a>>3&1"),
        ("string", "int32", 'a?"x":NULL'),
    ],
)
def test_right_text_stays_so_that_format_ids_do(target, source, text):
    (down,) = pbio.evolve(typed(x=target), typed(a=source), changes={"x": text}, strict=False).transforms
    assert (down.ecode.splitlines()[-2], down.upgrade) == (f"    old.x = {text.replace('a', 'new.a')};", ())
    (up,) = pbio.evolve(
        typed(a=source), typed(x=target), changes={"a": None}, upgrade={"x": text}, strict=False
    ).transforms
    assert up.upgrade == (("x", text),)


@pytest.mark.parametrize(
    ("text", "warning"),
    [("a * 100", "cut off"), ("-1", "never fits uint32"), ("round(a) * 2", ""), ("floor(a)", ""), ("(int)a", "")],
)
def test_doubts_are_warned_of(caplog, text, warning):
    pbio.evolve(typed(x="uint32"), typed(a="float64"), changes={"x": text}, strict=False)
    assert [warning in message for message in caplog.messages] == [True] * bool(warning)


def test_a_whole_program_keeps_the_rules_of_c():
    assert run(pbio.evolve(typed(x="int64"), typed(a="uint32"), "old.x = new.a * 1000;"), a=5_000_000) == {
        "x": 705032704
    }


@pytest.mark.parametrize(
    ("b", "error"), [(0, "PBIO_TRAP.*division by zero"), (1, r"x \(int8\) cannot hold the result")]
)
def test_a_bad_record_says_why(tmp_path, b, error):
    with pytest.raises(pbio.PbioError, match=error):
        read_as_old(
            tmp_path, pbio.evolve(typed(x="int8"), typed(a="int", b="int"), changes={"x": "a / b"}), {"a": 999, "b": b}
        )


def test_a_field_that_is_split_is_not_made_of_one_part():
    changes = {"sec": "floor(t)", "ms": "round(fmod(t, 1) * 1000)"}
    assert pbio.evolve(typed(sec="int32", ms="int32"), typed(t="float64"), changes=changes).transforms[0].upgrade == ()


@pytest.mark.more
def test_nulls_of_alternatives_and_elements(tmp_path):
    rows = [{"a": 1, "b": None, "v": [None], "p": [{"q": 4}]}, {"a": None, "b": 2, "v": [3], "p": [{"q": None}]}]
    new, old = pa.Table.from_pylist([*rows, {}]), pa.schema(dict.fromkeys("xyz", pa.int64()))
    form = pbio.evolve(old, new.schema, changes={"x": "present(a) ? a : b", "y": "v[0]", "z": "p[0].q"})
    assert [[*row.values()] for row in read_as_old(tmp_path, form, new)] == [[1, None, 4], [2, 3, None], [None] * 3]


def test_a_new_name_needs_a_default_or_an_expression(tmp_path, caplog):
    old, new = spell(states("IDLE", "RUN")), spell(states("on hold", "RUN", "IDLE"))
    rows = [{"id": 1, "s": name} for name in ("on hold", "RUN", "IDLE")]
    form = pbio.evolve(old, new, changes={"s": 's == "on hold" ? RUN : s'})
    assert ([row["s"] for row in read_as_old(tmp_path, form, rows)], caplog.text) == (["RUN", "RUN", "IDLE"], "")
    with pytest.raises(pbio.PbioError, match="cannot hold the value"):
        read_as_old(tmp_path, pbio.evolve(old, new, changes={}), rows)
    assert "lacks the value 'on hold'" in caplog.text


@pytest.mark.more
@pytest.mark.parametrize(
    ("old", "new", "values"),
    [
        (pa.int8(), pa.string(), {"-7": -7, "07": 7, None: None, "128": ..., "1.5": ..., "x": ..., "": ...}),
        (pa.float64(), pa.string(), {"1e3": 1000.0, None: None, "12 V": ...}),
        (pa.string(), pa.int64(), {-(2**63): str(-(2**63)), None: None}),
        (pa.list_(pa.int8()), pa.list_(pa.string()), {("1", None): [1, None], None: None, ("x",): ...}),
        (pa.string(), pa.binary(), {b"ab": "ab", b"": "", None: None, b"a\0b": ...}),
        (pa.binary(), pa.string(), {"ab": b"ab", "": b"", None: None}),
        (pa.decimal128(9, 2), pa.decimal128(38, 0), {5: 5, None: None, 10**30: ...}),
        (pa.decimal128(38, 9), pa.int32(), {-5: -5, None: None}),
    ],
    ids=str,
)
def test_another_sort_of_value_arrives_or_is_a_bad_record(tmp_path, old, new, values):
    table = pa.table({"y": pa.array([*values], new)})
    form = pbio.evolve(pa.schema({"x": old}), table.schema, changes={"x": "y"})
    assert read_as_old(tmp_path, form, table, mode="DROPMALFORMED") == [
        {"x": x} for x in values.values() if x is not ...
    ]


def test_an_element_by_itself_is_a_copy():
    form = pbio.evolve(spell("x:float64@m n:int32@m"), spell("at:float64[2]@km"), changes={"x": "at[0]", "n": "at[1]"})
    assert run(form, at=[1.0, 0.0016]) == {"id": 0, "x": 1000.0, "n": 2}


@pytest.mark.more
def test_a_function_of_a_null_string_is_null(tmp_path):
    form = pbio.evolve(typed(x="*float64"), typed(s="string"), changes={"x": "atof(s)"})
    assert read_as_old(tmp_path, form, [{"s": "2"}, {"s": None}]) == [{"x": 2.0}, {"x": None}]


@pytest.mark.more
@pytest.mark.parametrize(
    ("old", "changes", "value"),
    [
        ({"a": "*double", "b": "*double"}, {"u.a": "u.n", "u.b": "u.n"}, 5.0),
        ({"b": "int"}, {"u.b": "round(u.n * 10)"}, 0.5),
    ],
)
def test_an_inverse_keeps_a_null_structure(tmp_path, old, changes, value):
    form = pbio.evolve(typed({"s": old}, u="*s"), typed({"t": {"n": "*double"}}, u="*t"), changes=changes)
    with pbio.open_writer(tmp_path / "a.ffs", form.history[0]) as writer:
        writer.write([{"u": None}, {"u": {"b": 5}}])
    assert pbio.read_arrow(tmp_path, readerFormat=form)["u"].to_pylist() == [None, {"n": value}]


@pytest.mark.parametrize("length", [2, 4])
def test_a_resized_array_is_not_called_lossless(length):
    form = pbio.evolve(typed(v="int[3]"), typed(v=f"int[{length}]"), changes={})
    (change,) = compatibility(
        form.history[0].id.hex(), form.id.hex(), pbio.formats_to_graph([form, *form.history])
    ).changes
    assert "cuts or pads" in change.loss
