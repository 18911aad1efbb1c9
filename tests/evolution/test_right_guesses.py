"""Results that are right on release 1.5.0, and that a stricter comparison of meanings could easily break."""

from decimal import Decimal

import pytest

import pbio_spark as pbio
from tests.evolution.refusals import refused
from tests.spark.channels.query import Query


def probe(type_="float64", **fields):
    return {"probe": {"id": "int32", "x": type_, **fields}}


def in_unit(unit, type_="float64", **fields):
    return probe({"type": type_, "units": unit}, **fields)


def make_history(first, *steps):
    """Each step is a type with its `changes`, and perhaps its `upgrade`."""
    formats = [pbio.Format.of(first)]
    for type_, changes, *upgrade in steps:
        formats.append(pbio.evolve(formats[-1], type_, changes=changes, upgrade=upgrade[0] if upgrade else None))
    return formats


def write(folder, *records):
    """Write a file for each pair of a format and a row, whose position is its ID."""
    folder.mkdir(exist_ok=True)
    for form, row in records:
        id_ = len(list(folder.glob("*.ffs")))
        with pbio.open_writer(folder / f"{id_}.ffs", form) as writer:
            writer.write({"id": id_, **row})
    return folder


def read(folder, reader=None, column="x", **options):
    options = {"readerFormat": reader, "columns": ["id", column], **options}
    return pbio.read_arrow(folder, **options).sort_by("id")[column].to_pylist()


@pytest.mark.parametrize(
    ("first", "second", "there", "back", "value"),
    [
        (in_unit("degF"), in_unit("degC"), "x * 1.8 + 32", "(x - 32) * 0.5556", 212.0),
        (in_unit("m"), in_unit("ft"), "x * 0.3048", "x * 3.28", 212.0),
        (in_unit("m", "int32"), in_unit("ft", "int32"), "round(x * 0.3048)", "round(x * 3.28)", 21200),
        (in_unit("ms", "int64"), in_unit("s", "int64"), "x * 1000", "x / 1000", 3499),
    ],
    ids=["degrees", "feet", "whole feet", "seconds"],
)
def test_a_value_survives_a_return_to_its_first_unit(tmp_path, first, second, there, back, value):
    v1, _, v3 = make_history(first, (second, {"x": there}), (first, {"x": back}))
    write(tmp_path, (v1, {"x": value}), (v3, {"x": value}))
    assert read(tmp_path, "probe@1", strict=True) == read(tmp_path, "probe@3", strict=True) == [value, value]


def test_a_value_survives_a_return_from_a_logarithmic_unit(tmp_path):
    steps = (in_unit("dBm"), {"x": "pow(10, x / 10)"}), (in_unit("mW"), {"x": "10 * log10(x)"})
    v1, _, v3 = make_history(in_unit("mW"), *steps)
    write(tmp_path, (v1, {"x": 212.0}), (v3, {"x": 212.0}))
    assert read(tmp_path, "probe@3", strict=True) == [212.0, 212.0]
    assert read(tmp_path, "probe@1", strict=True) == pytest.approx([212.0, 212.0], rel=1e-14)


@pytest.mark.parametrize("filling", [None, "0"])
def test_a_dropped_field_passes_by_name_after_a_rollback(tmp_path, filling):
    v1, _, v3 = make_history(probe(), ({"probe": {"id": "int32"}}, {"x": filling}), (probe(), {}))
    write(tmp_path, (v1, {"x": 1.5}), (v3, {"x": 2.5}))
    assert read(tmp_path, "probe@1") == read(tmp_path, "probe@3") == [1.5, 2.5]


def test_a_square_and_its_root_are_a_rollback_for_positive_values(tmp_path):
    v1, _, v3 = make_history(probe(), (probe(note="string"), {"x": "x * x"}), (probe(), {"x": "sqrt(x)", "note": None}))
    write(tmp_path, (v1, {"x": 9.0}), (v3, {"x": 16.0}))
    assert read(tmp_path, "probe@1", strict=True) == read(tmp_path, "probe@3", strict=True) == [9.0, 16.0]


def test_a_float_that_was_a_scaled_integer_for_one_version_keeps_its_digits(tmp_path):
    v1, _, v3 = make_history(probe(), (probe("int32"), {"x": "x / 100.0"}), (probe(), {"x": "round(x * 100)"}))
    write(tmp_path, (v1, {"x": 2.345}))
    assert read(tmp_path, v3) == [2.345]


def make_prices(step):
    return make_history(probe("decimal(10,2)"), (probe("decimal(12,4)"), {"x": step}))


def test_more_decimals_are_one_column(tmp_path):
    v1, v2 = make_prices("round(x / 100.0)")
    write(tmp_path, (v1, {"x": Decimal("1.23")}), (v2, {"x": Decimal("1.2367")}))
    assert read(tmp_path) == read(tmp_path, "probe@2") == [Decimal("1.23"), Decimal("1.2367")]
    assert read(tmp_path, "probe@1") == [Decimal("1.23"), Decimal("1.24")]


@pytest.mark.more
def test_more_decimals_pass_by_name_beside_a_field_that_changes_its_meaning(tmp_path):
    old, new = (probe(type_, price=type_) for type_ in ("decimal(10,2)", "decimal(12,4)"))
    changes = {"x": "(long) round((long) x / 100.0)", "price": "(long) round((long) price * 1.19 / 100)"}
    v1, v2 = make_history(old, (new, changes))
    assert read(write(tmp_path, (v1, {"x": Decimal("1.23"), "price": 1})), v2) == [Decimal("1.23")]


def test_a_forgotten_field_passes_by_name_beside_a_tiny_step(tmp_path):
    type_ = probe(farads="float64")
    v2 = pbio.evolve(type_, type_, "{ old.id = new.id; old.farads = new.farads - 2e-12; }")
    assert read(write(tmp_path, (v2, {"x": 1.5, "farads": 1.0})), "probe@1") == [1.5]


def test_a_stored_schema_gains_a_column_for_more_decimals(tmp_path):
    v1, v2 = make_prices("round(x / 100.0)")
    options = {"schemaLocation": str(tmp_path / "schema"), "strict": "true"}
    first = Query(write(tmp_path / "in", (v1, {"x": Decimal("1.23")})), **options)
    assert first.batch() == [{"id": 0, "x": Decimal("1.23")}]
    second = Query(write(tmp_path / "in", (v2, {"x": Decimal("1.2367")})), first.offset, **options)
    assert second.batch() == [{"id": 1, "x": Decimal("1.24"), "x_2": Decimal("1.2367")}]


@pytest.mark.parametrize("step", ["x", "x == ON ? ON : OFF"])
def test_a_renumbered_enumeration_keeps_its_names(tmp_path, step):
    old, new = (probe({"type": "enumeration", "symbols": {a: 0, b: 1}}) for a, b in (("OFF", "ON"), ("ON", "OFF")))
    v1, v2 = make_history(old, (new, {"x": step}))
    write(tmp_path, (v1, {"x": "ON"}), (v2, {"x": "OFF"}))
    assert read(tmp_path) == read(tmp_path, "probe@1") == read(tmp_path, "probe@2") == ["ON", "OFF"]


def test_files_that_all_have_net_prices_are_read_as_they_are(tmp_path):
    _, net = make_prices("round((long) x * 1.19 / 100)")
    assert read(write(tmp_path, (net, {"x": Decimal(100)})), net) == [Decimal(100)]


def test_a_saturating_step_runs_although_its_upgrade_copies(tmp_path):
    v1, v2 = make_history(probe("uint8"), (probe("int32"), {"x": "x > 255 ? 255 : x"}, {"x": "x"}))
    write(tmp_path, (v1, {"x": 7}), (v2, {"x": 300}))
    assert read(tmp_path, "probe@1") == [7, 255]
    assert read(tmp_path) == read(tmp_path, "probe@2") == [7, 300]


def test_a_value_passes_a_narrower_version_in_a_rollback(tmp_path):
    narrow = (probe("uint8"), {}), (probe("int32"), {"x": "x > 255 ? 255 : x < 0 ? 0 : x"}, {"x": "x"})
    *_, v3 = make_history(probe("int32"), *narrow)
    assert read(write(tmp_path, (v3, {"x": 300})), "probe@1") == [300]


def test_an_integer_division_has_no_inverse(tmp_path):
    v1, v2 = make_history(probe("int32"), (probe("int32"), {"x": "x / 10"}))
    write(tmp_path, (v1, {"x": 7}), (v2, {"x": 75}))
    assert read(tmp_path, "probe@1") == [7, 7]
    refused("PBIO_UNFILLED", tmp_path, readerFormat="probe@2")
    assert read(tmp_path, "probe@2", onUnfilled="ignore") == [None, 75]


def test_two_branches_that_add_one_name_share_it(tmp_path):
    root = {"probe": {"id": "int32"}}
    left, right = (pbio.evolve(root, probe(**{name: "int32"}), changes={}) for name in "ab")
    write(tmp_path, (left, {"x": 1.5, "a": 1}), (right, {"x": 2.5, "b": 1}))
    assert read(tmp_path, left) == read(tmp_path, right) == [1.5, 2.5]


@pytest.mark.more
def test_two_branches_with_the_same_computation_share_its_result(tmp_path):
    changes = {"x": "round((long) x * 1.19 / 100)"}
    root = probe("decimal(10,2)")
    left, right = (pbio.evolve(root, probe("decimal(12,4)", **{name: "int32"}), changes=changes) for name in "ab")
    write(tmp_path, (left, {"x": Decimal(1), "a": 1}), (right, {"x": Decimal(2), "b": 1}))
    assert read(tmp_path, left) == read(tmp_path, right) == [1, 2]


def test_an_unlinked_type_keeps_a_field_that_no_step_speaks_of(tmp_path):
    v1, v2 = make_history(probe(), (probe(), {"x": "x * x"}))
    write(tmp_path, (v1, {"x": 1.0}), (v2, {"x": 2.0}), (probe(extra="int32"), {"x": 3.0, "extra": 5}))
    assert read(tmp_path, column="extra") == [None, None, 5]


def test_a_field_that_short_entries_leave_alone_passes_by_name(tmp_path):
    write(tmp_path, (probe(a="int32"), {"x": 1.5, "a": 4}), (probe(b="int32"), {"x": 2.5, "b": 3}))
    entries = [{"changes": {"a": "b * b"}}]
    assert read(tmp_path, transforms=entries) == [1.5, 2.5]
    assert read(tmp_path, column="a", transforms=entries) == [4, 9]


def test_a_name_that_returns_without_a_rollback_is_another_field(tmp_path):
    v1, _, v3 = make_history(probe(), ({"probe": {"id": "int32"}}, {"x": None}), (probe(note="string"), {}))
    write(tmp_path, (v1, {"x": 1.5}), (v3, {"x": 2.5}))
    assert read(tmp_path, "probe@1", onUnfilled="ignore") == [1.5, None]


def test_two_programs_for_a_step_are_refused(tmp_path):
    scaled, copied = (pbio.evolve(probe(), probe(note="string"), changes={"x": step}) for step in ("x * 2", "x"))
    write(tmp_path, (scaled, {"x": 1.0}), (copied, {"x": 1.0}))
    refused("PBIO_TWO_PROGRAMS", tmp_path, readerFormat="probe@1")


def test_a_rollback_stays_one_for_the_fields_that_it_restores(tmp_path):
    first = in_unit("ms", "int64", count="int64")
    there = in_unit("s", "int64", count="int64"), {"count": "count * 10"}
    back = first, {"x": "x / 1000", "count": "count << 2"}
    v1, v2, _ = formats = make_history(first, there, back)
    write(tmp_path, (v1, {"x": 3499, "count": 1}), (formats[2], {"x": 1000, "count": 1}))
    assert read(tmp_path, v2) == [3, 1]
