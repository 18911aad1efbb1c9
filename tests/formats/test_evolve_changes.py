"""The short form of `evolve`: what readers of the old type get of new records."""

import pickle
from dataclasses import dataclass
from decimal import ROUND_HALF_UP, Context, Decimal
from random import Random

import numpy as np
import pyarrow as pa
import pytest

import pbio_spark as pbio
from ecode import Trap
from morph import MorphError, compile_transform
from pbio_spark.formats.spellings import type_to_format

V1 = {"sensor": {"id": "int64", "rh": "float64", "temp": {"type": "float64", "units": "degF"}}}
V2 = {"sensor": {"id": "int64", "humidity": "float64", "temp": {"type": "float64", "units": "degC"}, "site": "string"}}


def typed(inner=None, **fields):
    return {"r": fields, **(inner or {})}


def unit(units, type_="float64"):
    return {"type": type_, "units": units}


def read_as_old(folder, form, rows, **options):
    """The rows that the stored program makes, in the columns of the old type."""
    with pbio.open_writer(folder / "new.ffs", form, beside=form.history) as writer:
        writer.write(rows)
    old = form.history[0]
    return pbio.read_arrow(folder, readerFormat=old.record, onUnfilled="ignore", **options).to_pylist()


def run(form, **new):
    program = compile_transform(form.transforms[0].ecode, form.record, form.history[0].record)
    try:
        return program.run({"new": new}).outputs["old"]
    except Trap:
        return "trap"


def test_a_rename_and_a_unit(tmp_path) -> None:
    v2 = pbio.evolve(V1, V2, changes={"rh": "humidity"})
    row = {"id": 1, "humidity": 0.5, "temp": 100.0, "site": "roof"}
    assert read_as_old(tmp_path, v2, row) == [{"id": 1, "rh": 0.5, "temp": 212.0}]


def test_history_is_transitive_pickled_and_no_part_of_the_format() -> None:
    v2 = pbio.evolve(V1, V2, changes={"rh": "humidity"})
    v3 = pbio.evolve(v2, {"sensor": {**V2["sensor"], "n": "int32"}}, changes={})
    assert v3.history == (v2, type_to_format(V1))
    copy, parsed = pickle.loads(pickle.dumps(v3)), pbio.Format.from_body(v3.body)
    assert (copy.history, copy.history[0].history, parsed.history) == (v3.history, v2.history, ())
    assert (parsed, hash(parsed)) == (v3, hash(v3))


@dataclass
class Before:
    a: int


@dataclass
class After:
    b: int


@pytest.mark.parametrize(
    ("old", "new", "names"),
    [
        (Before, After, ("Before", "After")),
        ('{"r": {"a": "long"}}', np.dtype([("b", "i8")]), ("r", "r")),
        (pa.schema([("a", pa.int64())]), pbio.parse_record(typed(b="long")), ("r", "r")),
        (np.dtype([("a", "i8")]), pa.schema([("b", pa.int64())]), ("record", "record")),
    ],
)
def test_every_spelling(old, new, names) -> None:
    form = pbio.evolve(old, new, changes={"a": "b"})
    assert ((form.history[0].name, form.name), run(form, b=7)) == (names, {"a": 7})


def symbols(**numbers):
    return {"type": "enumeration", "symbols": numbers}


@pytest.mark.more
@pytest.mark.parametrize(
    ("old", "new", "values"),
    [
        (unit("degC"), unit("degF"), {212.0: 100.0, -40.0: -40.0}),
        (unit("C"), unit("K"), {273.15: 0.0}),
        (unit("km/h"), unit("m/s"), {10.0: 36.0}),
        (unit("km h-1"), unit("m.s-1"), {10.0: 36.0}),
        (unit("kW/m2"), unit("W m-2"), {500.0: 0.5}),
        (unit("K"), unit("0.01 degree_C"), {0.0: 273.15}),
        (unit("kΩ"), unit("Ω"), {500.0: 0.5}),
        (unit("1e-7 deg", "int32"), unit("degrees_north"), {47.3977419: 473977419}),
        (unit("%"), unit("1"), {0.5: 50.0}),
        (unit("Pa"), unit("mb"), {1.0: 100.0}),
        (unit("bbl/d"), unit("bbl/h"), {1.0: 24.0}),
        (unit("g m-2 s-1"), unit("kg/m²·s"), {1.0: 1000.0}),
        (unit("s", "int32"), unit("ms", "int64"), {1499: 1, 1500: 2, -1500: -2, 2**50: "trap"}),
        (unit("ns", "int64"), unit("us", "int64"), {2**53 + 1: (2**53 + 1) * 1000, 2**62: "trap"}),
        (unit("ms", "int16"), unit("s"), {1.2346: 1235, 40.0: "trap", float("nan"): "trap"}),
        (unit("m"), "float64", {2.0: 2.0}),
        ("int16", "int64", {-32768: -32768, 100_000: "trap"}),
        ("uint64", "int8", {1: 1, -1: "trap"}),
        ("int64", "uint64", {2**63 - 1: 2**63 - 1, 2**63: "trap"}),
        ("int32", "float64", {2.0: 2, 2.5: "trap"}),
        ("boolean", "int32", {1: 1, 2: "trap"}),
        ("decimal(10,2)", "decimal(12,4)", {12_3456: 12_35}),
        (symbols(red=0, green=1), symbols(blue=0, green=5, red=6), {5: 1, 6: 0, 0: "trap"}),
        ("string", symbols(red=0), {0: b"red", 1: "trap"}),
    ],
    ids=str,
)
def test_a_renamed_value_keeps_its_meaning_or_ends_the_record(old, new, values) -> None:
    form = pbio.evolve(typed(a=old), typed(b=new), changes={"a": "b"})
    results = [run(form, b=value) for value in values]
    assert results == [wanted if wanted == "trap" else {"a": wanted} for wanted in values.values()]


@pytest.mark.more
def test_arrays_and_nested_structures(tmp_path) -> None:
    hosts = {"host": {"name": "string", "up": unit("s")}, "at": {"lat": "double", "lon": "double"}}
    nodes = {"host": {"label": "string", "up": unit("min"), "more": "int"}}
    same = {"m": "int[2][k]", "k": "int", "if": "*int", "t\u00a0C": "int"}
    old = typed(hosts, **same, n="short", v=unit("V", "double[n]"), hosts="host[]", gps="at", tag="char[4]", w="int[2]")
    new = typed(
        nodes, **same, v=unit("mV", "double[]"), nodes="host[]", y="double", x="double", tag="string", u="int[]"
    )
    changes = {"hosts": "nodes", "hosts.name": "nodes.label", "gps.lat": "y", "gps.lon": "fabs(x)", "w": "u + k"}
    kept = {"m": [[1], [2]], "k": 1, "if": None, "t\u00a0C": 3, "tag": "ab"}
    row = {**kept, "v": [1500.0], "nodes": [{"label": "a", "up": 2.0, "more": 0}], "y": 1.0, "x": -2.0, "u": [1, 2]}
    rows = [row, {**row, "tag": "too long"}, {**row, "u": [1, 2, 3]}, {**row, "u": [1]}]
    assert read_as_old(tmp_path, pbio.evolve(old, new, changes=changes), rows, mode="DROPMALFORMED") == [
        {**kept, "n": 1, "v": [1.5], "hosts": [{"name": "a", "up": 120.0}], "gps": {"lat": 1, "lon": 2}, "w": [2, 3]}
    ]


@pytest.mark.more
@pytest.mark.parametrize(
    ("old_nulls", "new_nulls", "has_points"),
    [
        ("mask", "mask", False),
        ("mask", "mask", True),
        ("mask", "pointer", False),
        ("pointer", "mask", False),
        ("pointer", "pointer", True),
    ],
)
def test_nulls_stay_null(tmp_path, old_nulls, new_nulls, has_points) -> None:
    point = pa.struct([("x", pa.float64())])
    same = {"s": (pa.string(), "x"), "v": (pa.list_(pa.int32()), [1, None]), "q": (point, {"x": None})}
    if old_nulls == new_nulls:
        same["big"] = (pa.decimal128(30, 2), Decimal("1.25"))
    if old_nulls == new_nulls and has_points:
        same["points"] = (pa.list_(point), [{"x": 1.0}, None, {"x": None}])
    shared, kept = [(name, type_) for name, (type_, _) in same.items()], {name: v for name, (_, v) in same.items()}
    old = pa.schema([*shared, ("a", pa.int32()), ("sum", pa.int64()), ("has", pa.int8()), ("p", point)])
    inner = pa.struct([("y", pa.float64()), ("z", pa.int8())])
    new = pa.schema([*shared, ("b", pa.int64()), ("c", pa.int64()), ("p", inner)])
    changes = {"a": "b", "sum": "b + c", "has": "present(b)", "p.x": "p.y"}
    form = pbio.evolve(type_to_format(old, nulls=old_nulls), type_to_format(new, nulls=new_nulls), changes=changes)
    nothing = {name: [] if old_nulls == "pointer" and isinstance(kept[name], list) else None for name in kept}
    rows = [{**kept, "b": 1, "c": 2, "p": {"y": 0.5}}, {**nothing, "c": 2, "p": {"z": 1}}, {**nothing, "b": 1}]
    with pbio.open_writer(tmp_path / "new.ffs", form, beside=form.history) as writer:
        writer.write(rows)
    assert pbio.read_arrow(tmp_path, schema=old).to_pylist() == [
        {**kept, "a": 1, "sum": 3, "has": 1, "p": {"x": 0.5}},
        {**nothing, "a": None, "sum": None, "has": 0, "p": {"x": None}},
        {**nothing, "a": 1, "sum": None, "has": 1, "p": None},
    ]


def test_pointers_behind_a_pointer(tmp_path) -> None:
    old = typed({"p": {"x": "*int", "y": "*int"}}, a="*p")
    new = typed({"p": {"x": "*int", "y": "int", "z": "int"}}, b="*p")
    rows = [{"b": {"x": 1, "y": 2, "z": 3}}, {"b": {"x": None, "y": 2, "z": 3}}, {"b": None}]
    assert read_as_old(tmp_path, pbio.evolve(old, new, changes={"a": "b"}), rows) == [
        {"a": {"x": 1, "y": 2}},
        {"a": {"x": None, "y": 2}},
        {"a": None},
    ]


@pytest.mark.parametrize(
    ("type_", "expression", "value"),
    [
        ("double", "n / 2.0", 1.5),
        ("double", "trunc((double)n / 2)", 1.0),
        ("double", "v[n / 2]", 0.5),
        ("double", "n / 2 == 1 ? 0.5 : 0", 0.5),
        ("int", "n / 2", 1),
    ],
)
def test_integers_may_be_divided_where_no_fraction_is_expected(type_, expression, value) -> None:
    form = pbio.evolve(typed(x=type_), typed(n="int", v="double[2]"), changes={"x": expression})
    assert run(form, n=3, v=[0.0, 0.5]) == {"x": value}


def test_ecode_stands_beside_changes() -> None:
    loop = "#include <math.h>\n{ int i; for (i = 0; i < new.n; i++) old.total += fabs(new.v[i]); } // the sum"
    old, new = typed(id="int", a="int", total="double", gone="int"), typed(id="int", b="int", n="int", v="double[n]")
    form = pbio.evolve(old, new, loop, changes={"a": "new.b", "gone": None})
    assert run(form, id=1, b=2, n=2, v=[1.0, -2.0]) == {"id": 1, "a": 2, "total": 3.0, "gone": 0}
    assert pbio.evolve(old, new, loop).transforms[0].ecode == loop


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        ({"changes": {}}, "nothing fills the old field 'rh'"),
        ({"changes": {"humidity": "rh"}}, "the old type has no field 'humidity'"),
        ({"changes": {"humidity": "rh"}}, 'not swapped, did you mean {"rh": "humidity"}'),
        ({"changes": {"humidity": "rh * 2"}}, "if the two types are not swapped"),
        ({"changes": {"rh": "id / 100"}}, "divides integers"),
        ({"changes": {"rh": "id / (id + 1) * 100.0"}}, "divides integers"),
        ({"changes": {"rh": "id > 0 ? -(id / 2) : 0.5"}}, "divides integers"),
        ({"changes": {"rh": None}, "upgrade": {"humidity": "id / 2"}}, "divides integers"),
        ({"changes": {"rh": "humidty"}}, "did you mean 'humidity'"),
        ({"changes": {"rh": "{1, 2}"}}, "a list fills only an array"),
        ({"changes": {"rh[0]": "id"}}, "list all elements"),
        ({"changes": {"rh": "id ? NULL : 1"}}, "the field cannot be null"),
        ({"changes": {"rh": "id +"}}, "does not compile"),
        ({"changes": {"rh": "1; old.id = 2"}}, "';' has no place"),
        ({"changes": {"rh": "1) + (2"}}, r"'\)' has no place"),
        ({"changes": {"rh": "1 /* "}}, "comment is not closed"),
        ({"changes": {"rh": 1}}, "must be strings"),
        ({"changes": ["rh"]}, "cannot be of type list"),
        ({"changes": {"rh": "site + 1"}}, "does not compile"),
        ({"changes": {"rh": None}, "upgrade": {"sight": "id"}}, "did you mean 'site'"),
        ({"changes": {"rh": None}, "upgrade": {"site": "id + 1"}}, "does not compile"),
    ],
    ids=str,
)
def test_mistakes_are_named(arguments, message) -> None:
    with pytest.raises(MorphError, match=message):
        pbio.evolve(V1, V2, **arguments)


@pytest.mark.parametrize(
    "units",
    [
        ("kg", "m"),
        ("rpm", "Hz"),
        ("dBm", "mW"),
        ("apples", "pears"),
        ("m", "km**9**9**9"),
        ("m", "0 m"),
        ("bbl", "m3"),
        ("kg/m²·s", "kg/m²·h"),
        ("J/kg K", "J/kg degF"),
    ],
)
def test_units_that_do_not_convert_ask_for_an_expression(units) -> None:
    old, new = (typed(a=unit(name)) for name in units)
    with pytest.raises(MorphError, match=r"'a' cannot be filled: the unit .* does not convert"):
        pbio.evolve(old, new, changes={})
    assert run(pbio.evolve(old, new, changes={"a": "a * 60"}), a=1.0) == {"a": 60.0}


def test_an_upgrade_is_in_the_body() -> None:
    form = pbio.evolve(V1, V2, changes={"rh": "humidity"}, upgrade={"site": '"roof"'})
    assert pbio.Format.from_body(form.body).transforms[0].upgrade == (("site", '"roof"'),)


@pytest.mark.parametrize(
    ("changes", "x", "y"), [({"x": "x * 100"}, 100, 2), ({"x": None}, None, 2), ({"x": "y", "y": "x"}, 2, 1)], ids=str
)
def test_changes_between_equal_types_apply(tmp_path, changes, x, y) -> None:
    form = pbio.evolve(typed(x="double", y="double"), typed(y="double", x="double"), changes=changes)
    assert read_as_old(tmp_path, form, {"x": 1.0, "y": 2.0}) == [{"x": x, "y": y}]


@pytest.mark.parametrize(
    ("old", "new", "changes", "value", "wanted"),
    [
        ("int32", "int64", {"x": "x / 1000"}, 7000, 7),
        ("float", "double", {"x": "x * 1.8 + 32"}, 100.0, 212.0),
        ("int32", "int64", {"x": None}, 7, None),
        ("decimal(10,2)", "decimal(14,4)", {}, Decimal("-2.3456"), Decimal("-2.35")),
    ],
    ids=str,
)
def test_a_perfect_match_by_name_does_not_bypass_the_changes(tmp_path, old, new, changes, value, wanted) -> None:
    form = pbio.evolve(typed(id="int", x=old), typed(id="int", x=new), changes=changes)
    assert read_as_old(tmp_path, form, {"id": 1, "x": value}) == [{"id": 1, "x": wanted}]


def test_old_readers_get_no_namesakes_of_many_removed_fields(tmp_path) -> None:
    old = typed(id="int", x="int", y="int")
    form = pbio.evolve(old, typed(**old["r"], z="int"), changes={"x": None, "y": None})
    assert read_as_old(tmp_path, form, {"id": 1, "x": 2, "y": 3, "z": 4}) == [{"id": 1, "x": None, "y": None}]


@pytest.mark.more
def test_filters_see_the_old_numbers_of_an_enumeration(tmp_path) -> None:
    old = typed(id="int", state=symbols(ok=0, bad=1))
    form = pbio.evolve(old, typed(id="int", state=symbols(bad=0, ok=1)), changes={})
    rows, is_ok = [{"id": 1, "state": "ok"}, {"id": 2, "state": "bad"}], "{ return input.state == 0; }"
    (tmp_path / "files").mkdir()
    assert read_as_old(tmp_path / "files", form, rows, filter=is_ok) == rows[:1]
    channel = pbio.ChannelSpace.create(tmp_path / "space").create_channel("all", old)
    derived = channel.space.derive_channel("ok", "all", filter=is_ok)
    channel.submit(rows, format=form)
    assert [event.values for event in derived.subscribe(start="earliest").events()] == rows[:1]


@pytest.mark.more
@pytest.mark.parametrize(
    ("old", "new", "value", "reason"),
    [
        ("int16", "int64", 100_000, r"x \(int16\) cannot hold the value"),
        ("*int16", "*int64", 100_000, r"x \(int16\) cannot hold the value"),
        ("int32[2]", "int32[]", [1, 2, 3], "x has 2 elements"),
    ],
    ids=str,
)
def test_a_value_that_does_not_fit_is_reported_with_its_field(tmp_path, old, new, value, reason) -> None:
    form = pbio.evolve(typed(x=old), typed(y=new), changes={"x": "y"})
    with pytest.raises(pbio.PbioError, match=f"PBIO_VALUE_BEYOND_TYPE.*{reason}"):
        read_as_old(tmp_path, form, {"y": value})


def test_a_division_by_zero_in_an_expression_stays_a_trap(tmp_path) -> None:
    form = pbio.evolve(typed(x="int"), typed(y="int"), changes={"x": "1 / y"})
    with pytest.raises(pbio.PbioError, match=r"PBIO_TRAP.*division by zero"):
        read_as_old(tmp_path, form, {"y": 0})


@pytest.mark.more
@pytest.mark.parametrize(
    ("old", "new"), [((10, 2), (38, 20)), ((38, 24), (18, 2)), ((20, 2), (22, 4)), ((38, 9), (38, 0))], ids=str
)
def test_wide_decimals_are_rescaled(tmp_path, old, new) -> None:
    chance, context = Random(1), Context(prec=80, rounding=ROUND_HALF_UP)
    numbers = [chance.randrange(10**digits) for digits in range(new[0] + 1)] + [5 * 10**n for n in range(new[0])]
    values = [Decimal(sign * number).scaleb(-new[1], context) for number in numbers for sign in (1, -1)]
    form = pbio.evolve(typed(x=f"decimal{old}"), typed(y=f"decimal{new}"), changes={"x": "y"})
    rounded = [value.quantize(Decimal(10) ** -old[1], context=context) for value in values]
    rows = read_as_old(tmp_path, form, [{"y": value} for value in values], mode="DROPMALFORMED")
    assert rows == [{"x": value} for value in rounded if value.copy_abs() < 10 ** (old[0] - old[1])]


def test_wide_decimals_are_copied(tmp_path) -> None:
    form = pbio.evolve(typed(x="decimal(20,4)"), typed(y="decimal(22,4)"), changes={"x": "y"})
    assert read_as_old(tmp_path, form, {"y": Decimal("-2.3456")}) == [{"x": Decimal("-2.3456")}]


@pytest.mark.parametrize(
    ("program", "hint"),
    [
        ("{ new.id = old.id; new.humidity = old.rh; }", "this program does the opposite"),
        ("{ old.humidity = new.rh; }", "fits the two types in the other order"),
        ("{ if (new.id = 1) old.id = 2; }", "to compare, write =="),
        ("{ old.wet = new.humidity; }", "its fields are"),
    ],
)
def test_a_program_in_the_wrong_direction_is_told_so(program, hint):
    with pytest.raises(MorphError, match="MORPH_BAD_TRANSFORM") as caught:
        pbio.evolve(V1, V2, program)
    assert hint in caught.value.hint
