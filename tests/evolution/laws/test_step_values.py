"""The right values of the steps on which the laws only demand agreement."""

from decimal import Decimal
from math import inf, nan

import pyarrow as pa
import pytest

import pbio_spark as pbio
from pbio_spark.formats.arrow.arrow_to_record import arrow_to_record
from tests.evolution.laws.runs import BAD, Run, without_compiler
from tests.evolution.places import Folder


def typed(x, **others):
    return {"probe": {"id": "int32", "x": x, **others}}


def read_x(folder, reader, **options):
    return pbio.read_arrow(folder.path, readerFormat=reader, **options)["x"].to_pylist()


@pytest.fixture
def folder(tmp_path):
    return Folder(tmp_path / "data")


@pytest.mark.more
@pytest.mark.parametrize(
    ("change", "expected"),
    [
        ("uint16 to uint32 by (unsigned short) $", {"older: 201": "4464", "table: 201": "70000"}),
        ("uint8 to uint16", {"older: 201": "300"}),
        ("more states to states", {"newer: 102": "HOLD"}),
        ("int32 to float32", {"newer: 103": "16777216.0"}),
        ("int32 to int64 by $ and $ * 2", {"newer: 100": "6"}),
        ("float32 to float64", {"older: 204": BAD, "older: 205": "-inf", "table: 204": "1e+300"}),
        ("float32 to float64 by (float) $", {"older: 204": "inf"}),
        ("int64 from s to ms", {"older: 202": "2", "newer: 100": "3000"}),
    ],
)
def test_a_step_gives_the_values_that_the_manual_states(change, expected):
    results = Run(change).observe(strict=False)
    assert {key: results[key] for key in expected} == expected


@pytest.mark.more
@pytest.mark.parametrize(
    ("expression", "upgrade", "value"),
    [
        ("(int) (x + 0.5)", None, 30),
        ("(int) (0.5 + x * 10)", None, 3),
        ("floor(x * 10 + 0.5)", None, 3),
        ("ceil(x - 0.5)", None, 30),
        ("x * 2 + 10 + 0.5", None, 10),
        ("round(x + 0.5)", None, 29.5),
        ("(int) ((x + 0.5) * 10)", None, 2.5),
        ("(int) (x + 0.5)", {"x": "x - 0.5"}, 29.5),
    ],
)
def test_only_a_half_that_rounds_is_no_offset(folder, expression, upgrade, value):
    folder.send([{"id": 1, "x": 30}], typed("int32"))
    new = pbio.evolve(typed("int32"), typed("float64"), changes={"x": expression}, upgrade=upgrade, strict=False)
    assert read_x(folder, new) == [value]


def own_program(statement):
    return f"#include <math.h>\n{{ old.id = new.id; {statement} }}"


@pytest.mark.more
@pytest.mark.parametrize("is_own", [False, True])
@pytest.mark.parametrize(
    ("expression", "values"),
    [
        ("(int) ($ * 10 + 0.5) + 400", [0.3, -80.3]),
        ("400 - (int) (.5 + 10 * $)", [-0.3, 80.3]),
        ("(int) ($ * 0.1f + 0.5f) * 2 + 1", [2010, -2020]),
        ("ceil($ * 10 - 0.5) + 400", [0.3, -80.3]),
        ("(int) (0.5 - $ * 10)", [-40.3, 40.3]),
        ("$ < 0 ? (int) ($ * 10 - 0.5) : (int) ($ * 10 + 0.5)", [40.3, -40.3]),
        ("(int) ($ * 10 + ($ >= 0 ? 0.5 : -0.5)) + 400", [0.3, -80.3]),
        ("(int) ($ * 10 + copysign(0.5, $))", [40.3, -40.3]),
        # The halves below round only negative numbers, or none.
        ("(int) ($ * 10 - 0.5) + 400", [0.35, -80.3]),
        ("(int) (($ + 273.15) * 10)", [-232.85, -313.45]),
        ("(int) ($ * 10 + ($ < 0 ? 0.5 : -0.5))", [None, None]),
    ],
)
def test_a_half_that_rounds_is_no_offset_wherever_the_cast_stands(folder, expression, values, is_own):
    folder.send([{"id": 1, "x": x} for x in (403, -403)], typed("int32"))
    step = {"changes": {"x": expression.replace("$", "x")}}
    if is_own:
        step = {"ecode": own_program(f"old.x = {expression.replace('$', 'new.x')};")}
    assert read_x(folder, pbio.evolve(typed("int32"), typed("float64"), **step), onUnfilled="ignore") == pytest.approx(
        values
    )


@pytest.mark.parametrize(
    ("type_", "statement", "upgrade", "value"),
    [
        ("float64", "if (new.x < 0) old.x = new.x * 10 - 0.5; else old.x = new.x * 10 + 0.5;", None, 40.3),
        ("float64[1]", "old.x = (int) (new.x[0] * 10 + 0.5);", None, [40.3]),
        ("float64", "if (new.x > 7) old.x = floor(new.x * 10 + 0.5);", None, None),
        ("float64", "old.x = (int) (new.x * 10 + 0.5) + 400;", {"x": "(x - 400.5) / 10.0"}, 0.25),
        ("float64", "old.x = (int) (new.x * 10 + 0.5) + 400;", {"x": None}, None),
    ],
)
def test_a_program_that_always_rounds_is_inverted_unless_it_has_an_upgrade(folder, type_, statement, upgrade, value):
    folder.send([{"id": 1, "x": 403}], typed("int32"))
    new = pbio.evolve(typed("int32"), typed(type_), own_program(statement), upgrade=upgrade)
    assert read_x(folder, new, onUnfilled="ignore") == [value]


@pytest.mark.more
@pytest.mark.parametrize("name", ["x", "cents"])
@pytest.mark.parametrize(
    ("type_", "cast"),
    [("int8", "long"), ("uint16", "int"), ("*int32", "long"), ("int64", "long"), ("uint64", "long")],
)
def test_cents_that_a_cast_makes_a_decimal_keep_their_amount(folder, name, type_, cast):
    old = {"probe": {"id": "int32", name: type_}}
    new = pbio.evolve(old, typed("decimal(14,2)"), changes={name: f"({cast}) x"}, strict="all")
    folder.send([{"id": 1, name: 115}], old)
    folder.send([{"id": 2, "x": Decimal("1.15")}], new)
    assert read_x(folder, new, strict="all") == [Decimal("1.15")] * 2
    assert [row[name] for row in folder.read("probe@1")] == [115, 115]


@pytest.mark.parametrize(
    "step", [{"changes": {"x": "(long) x"}}, {"ecode": own_program("if (new.x < 1000) old.x = (long) new.x;")}]
)
def test_a_decimal_that_becomes_cents_keeps_its_amount(folder, step):
    folder.send([{"id": 1, "x": Decimal("1.15")}], typed("decimal(8,2)"))
    assert read_x(folder, pbio.evolve(typed("decimal(8,2)"), typed("int32"), **step, strict="all")) == [115]


def test_an_integer_keeps_its_amount_in_a_decimal_of_the_same_unit(folder):
    old, new = (typed({"type": type_, "units": "m"}) for type_ in ("int32", "decimal(12,2)"))
    folder.send([{"id": 1, "x": 115}], old)
    assert read_x(folder, pbio.evolve(old, new, changes={"x": "(long) x"}, strict=False)) == [115]


def rename_and_change(folder, value, old, new, **step):
    """Store a value as `w`, and return the version after a rename to `x` and a further step."""
    first = {"probe": {"id": "int32", "w": old}}
    folder.send([{"id": 1, "w": value}], first)
    return pbio.evolve(pbio.evolve(first, typed(old), changes={"w": "x"}), typed(new), **step)


STATES = {"type": "enumeration", "symbols": {"IDLE": 0, "RUN": 1}}
RENUMBERED = {"type": "enumeration", "symbols": {"RUN": 0, "IDLE": 1, "HOLD": 2}}
PRICE = Decimal("-9999999999.99")


@pytest.mark.more
@pytest.mark.parametrize(
    ("value", "old", "new", "statement"),
    [
        (PRICE, "decimal(12,2)", "decimal(14,4)", "old.x = round(new.x / 100.0);"),
        (PRICE, "decimal(12,2)", "decimal(18,4)", "old.x = (long) (new.x / 100.0 + 0.5);"),
        (PRICE, "decimal(12,2)", "decimal(14,4)", "long x = new.x; old.x = (x + (x < 0 ? -50 : 50)) / 100;"),
        (-7, "int32", "decimal(12,2)", "old.x = new.x / 100;"),
        (-7, "int32", "int64", "old.x = new.x + 0;"),
        ("RUN", STATES, RENUMBERED, "if (new.x == 0) old.x = 1; else old.x = 0;"),
    ],
)
def test_a_change_of_storage_keeps_old_values_between_renames(folder, value, old, new, statement):
    third = rename_and_change(folder, value, old, new, ecode=own_program(statement))
    fourth = pbio.evolve(third, {"probe": {"id": "int32", "y": new}}, changes={"x": "y"})
    assert read_x(folder, third, strict="all") == [value]
    assert folder.read(fourth) == [{"id": 1, "y": value}]


@pytest.mark.more
@pytest.mark.parametrize(
    ("new", "expression", "upgrade", "value"),
    [
        ("decimal(14,4)", "round(x / 100.0)", None, Decimal("1.25")),
        ("decimal(14,4)", "round(x / 100.0)", {"x": "(long) x * 200"}, Decimal("2.5")),
        ("decimal(14,4)", "round(x / 100.0)", {"x": None}, None),
        ("decimal(14,4)", "round((long) x * 1.19 / 100)", None, None),
        ("decimal(14,4)", "((long) x + 50) / 100", None, None),
        ("decimal(12,4)", "round(x / 100.0)", None, None),
    ],
)
def test_only_more_decimals_that_hold_each_old_value_get_an_inverse(folder, new, expression, upgrade, value):
    step = {"changes": {"x": expression}, "upgrade": upgrade, "strict": False}
    assert read_x(
        folder, rename_and_change(folder, Decimal("1.25"), "decimal(12,2)", new, **step), onUnfilled="ignore"
    ) == [value]


@pytest.mark.more
@pytest.mark.parametrize("expression", ["round($ / 100.0)", "($ + ($ < 0 ? -50 : 50)) / 100"])
def test_more_decimals_keep_the_values_and_nulls_of_a_renamed_list(folder, expression):
    def sale(name, precision, scale):
        return pa.schema({name: pa.list_(pa.struct({"price": pa.decimal128(precision, scale)}))})

    items = [{"price": Decimal("1.25")}, {"price": None}, None]
    folder.write(pa.table({"items": [items, None]}, schema=sale("items", 12, 2)))
    second = pbio.evolve(sale("items", 12, 2), sale("x", 12, 2), changes={"items": "x"})
    third = pbio.evolve(second, sale("x", 14, 4), changes={"x.price": expression.replace("$", "x.price")}, strict=False)
    folder.send([], third)
    assert read_x(folder, "latest") == [items, None]


def test_a_field_that_passes_by_name_keeps_its_digits_beside_an_added_inverse(folder):
    new = typed("decimal(12,4)")
    folder.send([{"id": 1, "x": Decimal("1.2346")}], new)
    for type_, expression in (("float64", "x"), ("decimal(8,2)", "x"), ("decimal(14,4)", "x / 100")):
        new = pbio.evolve(new, typed(type_), changes={"x": expression})
    assert read_x(folder, new) == [Decimal("1.2346")]


def test_a_decimal_that_is_split_into_two_fields_is_not_filled_from_one(folder):
    old = {"probe": {"id": "int32", "dollars": "int16", "cents": "int64"}}
    step = own_program("old.dollars = new.x / 100; old.cents = new.x % 100;")
    folder.send([{"id": 1, "dollars": 1, "cents": 15}], old)
    assert read_x(folder, pbio.evolve(old, typed("decimal(12,2)"), step)) == [None]


@pytest.mark.more
def test_a_float_becomes_the_nearest_decimal_or_a_bad_record(folder):
    new = pbio.evolve(typed("float64[]"), typed("decimal(4,2)[]"), changes={})
    folder.send([{"id": 1, "x": [19.99, -0.126]}], typed("float64[]"))
    assert read_x(folder, new) == [[Decimal("19.99"), Decimal("-0.13")]]
    folder.send([{"id": 2, "x": [x]} for x in (nan, 99.994, 99.996, -inf)], typed("float64[]"))
    assert read_x(folder, new, mode="DROPMALFORMED")[1:] == [[Decimal("99.99")]]


@pytest.mark.parametrize("expression", ["x", "x * 10", "x * id", "fabs(x)"])
def test_a_step_refuses_a_finite_number_beyond_float32(folder, expression):
    new = pbio.evolve(typed("float32"), typed("float64"), changes={"x": expression})
    folder.send([{"id": 1, "x": x} for x in (1e300, inf, 1e-300)], new)
    assert read_x(folder, "probe@1", mode="DROPMALFORMED") == [inf, 0]
    with pytest.raises(pbio.PbioError, match="PBIO_VALUE_BEYOND_TYPE"):
        read_x(folder, "probe@1")


def test_a_float_that_no_decimal_holds_gets_the_default(folder):
    new = pbio.evolve(typed("float64"), typed({"type": "decimal(4,2)", "default": 5}), changes={})
    folder.send([{"id": 1, "x": x} for x in (1.5, nan)], typed("float64"))
    assert read_x(folder, new) == [Decimal("1.50"), Decimal(5)]


@pytest.mark.parametrize(
    "types",
    [
        ["float64", "decimal(4,2)"],
        ["float64", {"type": "decimal(4,2)", "default": -5}],
        ["*float64", "*decimal(4,2)"],
        ["float32", "decimal(4,2)", "decimal(8,3)"],
    ],
    ids=str,
)
def test_a_float_that_no_decimal_holds_gets_the_default_of_the_read(folder, types):
    new = typed(types[0])
    folder.send([{"id": 1, "x": x} for x in (1.5, nan, 1e9)], new)
    for type_ in types[1:]:
        new = pbio.evolve(new, typed(type_), changes={})
    assert read_x(folder, new, defaults={"x": 7}) == [Decimal("1.5"), 7, 7]


def test_an_upgrade_keeps_the_half_of_a_rounding_if_it_names_the_old_record(folder):
    new = pbio.evolve(typed("int32"), typed("float64"), changes={"x": "floor(x + 0.5)"}, upgrade={"x": "old.x - 0.5"})
    folder.send([{"id": 1, "x": 3}], typed("int32"))
    assert read_x(folder, new) == [2.5]


def with_map(values, units=None, **others):
    field = pa.field("x", pa.map_(pa.string(), values), metadata=units and {"units": units})
    return pa.schema([("id", pa.int32()), field, *others.items()])


def test_the_unit_of_a_map_is_converted_beside_any_expression(folder):
    old, new = (with_map(pa.float64(), units, n=pa.int32()) for units in ("km", "m"))
    evolved = pbio.evolve(old, new, "{ old.id = new.id + 1; }", changes={"n": "present(n) ? n : -1"}, strict="all")
    folder.send([{"id": 1, "x": {"a": 2000.0, "b": None}, "n": None}], evolved)
    assert folder.read("record@1") == [{"id": 2, "x": [("a", 2.0), ("b", None)], "n": -1}]


def test_units_of_a_map_that_do_not_convert_are_a_doubt_of_evolve():
    old, new = (with_map(pa.float64(), units) for units in ("kg", "l"))
    pbio.evolve(old, new, changes={}, strict=False)
    with pytest.raises(pbio.PbioError, match="PBIO_UNIT_CONFLICT"):
        pbio.evolve(old, new, changes={}, strict="all")
    pbio.evolve(old, new, changes={"x.value": "x.value * 0.8"}, strict="all")


def test_an_unfilled_field_in_a_map_is_an_error(folder, caplog):
    folder.write(pa.table({"id": [1], "x": [{"a": {"count": 1}}]}, with_map(pa.struct({"count": pa.int32()}))))
    options = {"schema": with_map(pa.struct({"cuont": pa.int32()}))}
    assert read_x(folder, None, onUnfilled="warn", **options) == [[("a", {"cuont": None})]]
    assert "x.value.cuont" in caplog.text
    with pytest.raises(pbio.PbioError, match="PBIO_UNFILLED"):
        read_x(folder, None, **options)


@pytest.mark.more
@pytest.mark.parametrize("nulls", ["mask", "pointer"])
@pytest.mark.parametrize(
    "lacking", [pa.map_(pa.string(), pa.int32()), pa.list_(pa.struct({"n": pa.int32()}))], ids=["map", "structures"]
)
def test_a_container_that_a_step_lacks_inside_a_structure_is_null_and_not_empty(tmp_path, lacking, nulls):
    def format_of(name, **fields):
        with pbio.open_writer(tmp_path / name, pa.schema({"x": pa.struct(fields)}), nulls=nulls) as writer:
            return writer.format

    old = format_of("old", a=pa.int32(), more=lacking)
    new = pbio.evolve(old, format_of("unlinked", b=pa.int32()), changes={"x.a": "x.b", "x.more": None})
    with pbio.open_writer(tmp_path / "new", new) as writer:
        writer.write({"x": {"b": 1}})
    assert pbio.read_arrow(tmp_path / "new", readerFormat=old).to_pylist() == [{"x": {"a": 1, "more": None}}]


def test_a_float_that_became_an_integer_reaches_a_wider_integer_of_another_name(folder):
    new = pbio.evolve({"probe": {"id": "int32", "a": "float64"}}, typed("int32"), changes={"a": "x"})
    folder.send([{"id": 1, "a": 3.0}], {"probe": {"id": "int32", "a": "float64"}})
    new = pbio.evolve(new, {"probe": {"id": "int32", "y": "int32"}}, changes={"x": "y"})
    new = pbio.evolve(new, {"probe": {"id": "int32", "y": "int64"}}, changes={})
    assert folder.read(new) == [{"id": 1, "y": 3}]


def test_a_step_has_its_inverse_beside_a_map_with_a_unit(folder):
    lengths = pa.field("lengths", pa.map_(pa.string(), pa.float64()), metadata={"units": "m"})
    schema = pa.schema({"x": pa.struct([("heat", pa.float64()), lengths])})
    folder.write(pa.table({"x": [{"heat": 41.0, "lengths": {"a": 2.0}}, None]}, schema))
    new = pbio.evolve(schema, schema, changes={"x.heat": "x.heat * 1.8 + 32"})
    assert read_x(folder, new, strict="all") == [{"heat": 5.0, "lengths": [("a", 2.0)]}, None]


@pytest.mark.more
def test_a_table_has_a_null_field_beside_a_computed_one_in_a_renamed_list_of_a_map(folder):
    def stock(name, count, **others):
        entries = {"type": "entry[]", "logical": "map"}
        parts = {"entry": {"key": "string", "value": "shop"}, "shop": {name: "line[]"}, "line": {"n": count, **others}}
        return typed(entries) | parts

    old = stock("items", "int32")
    new = pbio.evolve(old, stock("lines", "int16", added="int32"), changes={"x.value.items": "x.value.lines"})
    folder.send([{"id": 1, "x": {"k": {"items": [{"n": 3}]}}}], old)
    folder.send([{"id": 2, "x": {}}], new)
    assert read_x(folder, None)[0] == [("k", {"items": [{"n": 3}], "lines": [{"n": 3, "added": None}]})]


@pytest.mark.more
@pytest.mark.parametrize("nulls", ["mask", "pointer"])
def test_renamed_maps_in_a_map_stay_null_where_one_is_computed(folder, nulls):
    def record_of(outer, **inner):
        maps = {name: pa.map_(pa.string(), pa.field("value", type_, False)) for name, type_ in inner.items()}
        field = pa.field(outer, pa.map_(pa.string(), pa.field("value", pa.struct(maps), False)), False)
        return arrow_to_record(pa.schema([field]), "record", nulls)

    first = record_of("w", a=pa.int32(), b=pa.float64())
    second = pbio.evolve(
        first, record_of("w", a=pa.int16(), b=pa.float64()), changes={"w.value.b.value": "w.value.b.value / 100.0"}
    )
    changes = {
        "w": "x",
        "w.value.a": "x.value.c",
        "w.value.a.value": "(short) x.value.c.value",
        "w.value.b": "x.value.d",
    }
    third = pbio.evolve(second, record_of("x", c=pa.int32(), d=pa.decimal128(10, 2)), changes=changes)
    folder.send([{"w": {"k": {"a": None, "b": {"n": 1.5}}, "l": {"a": {"n": 7}, "b": None}}}], first)
    with without_compiler():
        assert read_x(folder, third) == [[("k", {"c": None, "d": [("n", 150)]}), ("l", {"c": [("n", 7)], "d": None})]]
