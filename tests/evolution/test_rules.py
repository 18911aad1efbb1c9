"""The rules of versions where the model does not reach: warnings, errors, programs by hand, and unlinked types."""

import json

import pyarrow as pa
import pytest

import pbio_spark as pbio
from pbio_spark.channels import ChannelSpace
from tests.command import pbio as command
from tests.evolution.refusals import pinned, refused
from tests.evolution.test_tables import read, write
from tests.spark.channels.query import Query, columns

__all__ = ["command"]


def typed(**fields):
    return {"m": {"id": "int32", **fields}}


def unit(units, type_="float64"):
    return {"type": type_, "units": units}


def fill(folder, *pairs):
    """A file for each format and row."""
    for id_, (form, row) in enumerate(pairs, len(list(folder.glob("*.ffs")))):
        write(folder / f"{id_}.ffs", form, {"id": id_, **row})


def column(folder, name, **options):
    return pbio.read_arrow(folder, **options).sort_by("id")[name].to_pylist()


def passing(folder, condition, **options):
    return column(folder, "id", filter=f"{{ return {condition}; }}", **options)


METRES = pbio.Format.of(typed(x="float64", a="int32"))
CENTIMETRES = pbio.evolve(METRES, typed(x="float64", b="int32"), changes={"x": "x / 100", "a": "b"})
LENGTHS = (METRES, {"x": 1.0, "a": 0}), (CENTIMETRES, {"x": 200.0, "b": 0})


@pytest.mark.parametrize(
    "other", [typed(x="*float64", a="int32"), typed(x={"type": "float64", "comment": "long"}, a="int32")]
)
def test_no_twin_moves_a_number(tmp_path, caplog, other):
    fill(tmp_path, LENGTHS[0], (other, {"x": 3.0, "a": 0}), LENGTHS[1])
    assert column(tmp_path, "x", readerFormat="m@2", predicate="x > 0") == [100, 300, 200]
    assert not caplog.text
    assert f"its ID: {CENTIMETRES.id.hex()}" in refused("PBIO_UNSTABLE_NUMBER", tmp_path, readerFormat="m@3").hint


def test_no_unlinked_type_moves_a_number(tmp_path):
    fill(tmp_path, (typed(p="string", q="string"), {"p": "", "q": ""}), *LENGTHS)
    assert column(tmp_path, "x", readerFormat="m@1", onReject="drop") == [1, 2]


def test_a_cut_history_has_no_numbers(tmp_path):
    fill(tmp_path, (pbio.Format.from_body(CENTIMETRES.body), LENGTHS[1][1]))
    assert CENTIMETRES.id.hex() in refused("PBIO_UNSTABLE_NUMBER", tmp_path, readerFormat="m@1").hint
    assert column(tmp_path, "x", readerFormat=CENTIMETRES.id.hex()) == [200]


def test_a_direct_step_wins_and_shortens_no_number(tmp_path, caplog):
    third = pbio.evolve(CENTIMETRES, typed(x="float64", c="int32"), changes={"b": "c"})
    fill(tmp_path, (pbio.evolve(METRES, third, changes={"x": "x / 100", "a": "c + 1"}), {"x": 1.0, "c": 5}))
    assert [column(tmp_path, name, readerFormat=f"m@{n}") for n, name in enumerate("abc", 1)] == [[6], [5], [5]]
    assert not caplog.text


@pytest.mark.more
def test_records_take_any_number_of_steps(tmp_path):
    form = pbio.evolve(typed(x="int32"), typed(x="int32", f0="int32"), changes={"x": "x * f0"})
    for n in range(40):
        form = pbio.evolve(form, typed(x="int32", **{f"f{n + 1}": "int32"}), changes={f"f{n}": f"f{n + 1}"})
    fill(tmp_path, (typed(x="int32"), {"x": 1}), (form, {"x": 2, "f40": 3}))
    assert column(tmp_path, "x", **pinned(tmp_path)) == column(tmp_path, "x", readerFormat="oldest") == [1, 6]


def test_only_a_given_threshold_rejects_a_relative(tmp_path):
    wide = pbio.evolve(typed(), typed(p="int32", q="int32"), changes={})
    fill(tmp_path, (typed(), {}))
    assert column(tmp_path, "p", readerFormat=wide) == [None]
    with pytest.raises(pbio.PbioError, match="PBIO_REJECTED"):
        read(tmp_path, readerFormat=wide, mismatchThreshold=0.5)


def test_a_bare_parent_after_a_rollback_makes_no_branch(tmp_path):
    back = pbio.evolve(CENTIMETRES, METRES.record, changes={"x": "x * 100", "b": "a"})
    onward = pbio.evolve(METRES.record, typed(y="float64", a="int32"), changes={"x": "y"})
    fill(tmp_path, (back, {"x": 0.07, "a": 0}), (onward, {"y": 2.0, "a": 0}))
    assert column(tmp_path, "y", readerFormat="latest") == [0.07, 2]


def test_a_circle_of_bare_parents_has_no_latest_and_needs_an_id_if_it_changes_a_meaning(tmp_path, caplog):
    fill(tmp_path, LENGTHS[1], (pbio.evolve(CENTIMETRES.record, METRES, changes={"b": "a"}), {"x": 5.0, "a": 0}))
    hint = refused("PBIO_TWO_MEANINGS", tmp_path, readerFormat=CENTIMETRES.record).hint
    assert f'readerFormat="{CENTIMETRES.id.hex()}"' in hint
    assert (column(tmp_path, "x", readerFormat=CENTIMETRES.id.hex()), caplog.text) == ([200, 5], "")
    with pytest.raises(pbio.PbioError, match="PBIO_SEVERAL_FORMATS"):
        read(tmp_path, readerFormat="latest")


def test_the_step_of_a_rollback_fills_what_no_inverse_can(tmp_path):
    second = pbio.evolve(typed(s="int32"), typed(ms="int32"), changes={"s": "ms / 1000"})
    third = pbio.evolve(second, typed(s="int32"), changes={"ms": "s * 1000"})
    fill(tmp_path, (typed(s="int32"), {"s": 1}), (third, {"s": 2}))
    assert column(tmp_path, "ms", readerFormat=second) == [1000, 2000]


@pytest.mark.parametrize("factor", [2, 10, 1000])
def test_each_format_keeps_its_own_program(tmp_path, caplog, factor):
    mistaken = pbio.evolve(METRES, CENTIMETRES.record, changes={"x": f"x / {factor}", "a": "b"})
    fill(tmp_path, *LENGTHS, (mistaken, {"x": 3.0 * factor, "b": 0}))
    assert [column(tmp_path, "x", readerFormat=form)[0] for form in (CENTIMETRES, mistaken)] == [100, factor]
    assert not caplog.text
    error = refused("PBIO_TWO_PROGRAMS", tmp_path, readerFormat="oldest")
    assert all(form.id.hex() in error.hint for form in (CENTIMETRES, mistaken))


def test_another_spelling_of_a_program_is_no_dispute(tmp_path, caplog):
    respelled = pbio.evolve(METRES, CENTIMETRES.record, "old.x = 0.01 * new.x; old.a = new.b; old.id = new.id;")
    fill(tmp_path, *LENGTHS, (respelled, {"x": 300.0, "b": 0}))
    assert (column(tmp_path, "x", readerFormat="m@2"), caplog.text) == ([100, 200, 300], "")


def test_an_unlinked_type_joins_its_nearest_version(tmp_path):
    fill(tmp_path, (typed(x="float64", b="int16", more="string"), {"x": 300.0, "b": 7, "more": "!"}), *LENGTHS)
    for options in (pinned(tmp_path), {"readerFormat": METRES}):
        assert (column(tmp_path, "x", **options), column(tmp_path, "a", **options)) == ([3, 1, 2], [7, 0, 0])
    assert column(tmp_path, "more", columns=["id", "more"]) == ["!", None, None]


def test_a_type_that_changes_one_unit_without_a_step_keeps_its_other_fields(tmp_path, caplog):
    first = typed(soc="int32", current=unit("cA", "int32"))
    second = pbio.evolve(first, typed(charge="int32", current=unit("cA", "int32")), changes={"soc": "charge"})
    third = typed(charge="int32", current=unit("mA", "int32"))
    fill(tmp_path, (first, {"soc": 1, "current": 1}), (second, {"charge": 2, "current": 1}))
    fill(tmp_path, (third, {"charge": 3, "current": 10}))
    assert column(tmp_path, "soc", columns=["id", "soc"]) == [1, 2, 3]
    assert column(tmp_path, "soc", readerFormat=typed(soc="int32")) == [1, 2, 3]
    assert not caplog.text
    refused("PBIO_CANNOT_MERGE", tmp_path)
    refused("PBIO_REJECTED", tmp_path, readerFormat=first)


def test_a_type_between_two_meanings_is_refused_for_a_reader_and_for_a_sender(tmp_path):
    fill(tmp_path, *LENGTHS)
    refused("PBIO_TWO_MEANINGS", tmp_path, readerFormat=typed(x="float64"))
    fill(tmp_path, (typed(x="float64"), {"x": 5.0}))
    assert "fits both m@1 and m@2" in refused("PBIO_TWO_MEANINGS", tmp_path, readerFormat=CENTIMETRES).reason
    assert column(tmp_path, "id", readerFormat=CENTIMETRES, columns=["id"]) == [0, 1, 2]


def test_a_name_that_comes_back_is_another_field(tmp_path):
    without = pbio.evolve(typed(x="int32"), typed(), changes={"x": None})
    fill(tmp_path, (typed(x="int32"), {"x": 1}), (pbio.evolve(without, typed(x="int64"), changes={}), {"x": 2}))
    for options, values in (({}, [1, None]), ({"readerFormat": "latest"}, [None, 2])):
        assert refused("PBIO_UNFILLED", tmp_path, **options).field == "$.x"
        assert column(tmp_path, "x", onUnfilled="ignore", **options) == values


@pytest.mark.parametrize(("wide", "narrow", "value"), [("int64", "int16", 100_000), ("float64", "float32", 0.1)])
def test_a_copy_passes_through_no_narrower_type(tmp_path, wide, narrow, value):
    middle = pbio.evolve(typed(a=wide), typed(b=narrow), changes={"a": "b"})
    fill(tmp_path, (typed(a=wide), {"a": 1}), (pbio.evolve(middle, typed(c=wide), changes={"b": "c"}), {"c": value}))
    assert column(tmp_path, "a") == column(tmp_path, "a", readerFormat="oldest") == [1, value]
    assert passing(tmp_path, f"input.a == {value}") == [1]


@pytest.fixture
def ratios(tmp_path):
    old = typed(p="int32", q="int32")
    new = pbio.evolve(old, typed(a="int32", b="int32"), changes={"p": "a / b", "q": "b / a"})
    fill(tmp_path, (old, {"p": 1, "q": 1}))
    write(tmp_path / "1.ffs", new, {"id": 1, "a": 6, "b": 0}, {"id": 2, "a": 6, "b": 2}, {"id": 3, "a": 0, "b": 2})
    return tmp_path


def test_a_column_that_cannot_be_computed_fails_only_the_queries_that_use_it(ratios):
    with pytest.raises(pbio.PbioError, match="PBIO_TRAP"):
        read(ratios)
    with pytest.raises(pbio.PbioError, match="PBIO_TRAP"):
        read(ratios, columns=["id"], filter="{ return input.p == 3; }")
    assert column(ratios, "a", columns=["id", "a"]) == [None, 6, 6, 0]
    assert column(ratios, "p", mode="DROPMALFORMED") == [1, 3]


def test_a_column_that_was_asked_for_fails_where_it_cannot_be_computed(ratios):
    schema = pa.schema({"id": pa.int32(), "p": pa.int32(), "a": pa.int32()})
    with pytest.raises(pbio.PbioError, match="PBIO_TRAP"):
        read(ratios, schema=schema)
    assert column(ratios, "a", schema=schema, mode="DROPMALFORMED") == [None, 6, 0]


@pytest.mark.more
def test_a_filter_sees_columns_of_several_routes(tmp_path):
    second = pbio.evolve(typed(p="int32"), typed(p="int32", q="int32"), changes={"p": "p * q"})
    third = pbio.evolve(second, typed(p="int32", q="int32", r="*int32"), changes={"q": "q * r"})
    fill(tmp_path, (typed(p="int32"), {"p": 30}), (second, {"p": 2, "q": 15}))
    fill(tmp_path, (third, {"p": 2, "q": 3, "r": 5}), (third, {"p": 2, "q": 3, "r": None}))
    table = pinned(tmp_path)
    assert column(tmp_path, "p", **table) == [30, 30, 30, None]
    assert column(tmp_path, "q", **table) == [None, 15, 15, None]
    assert passing(tmp_path, "input.p == 30 && input.q == 15 && input.r == 5", **table) == [2]
    assert passing(tmp_path, "!present(input.p) && !present(input.q)", **table) == [3]


@pytest.mark.more
def test_the_parts_of_elements_take_their_own_routes(tmp_path):
    old = typed(items="item[]") | {"item": {"price": "int32"}}
    new = typed(items="item[]") | {"item": {"price": "int32", "tax": "int32"}}
    new = pbio.evolve(old, new, changes={"items.price": "items.price + items.tax"})
    fill(tmp_path, (old, {"items": [{"price": 3}]}))
    items = [{"price": 1, "tax": 2}, {"price": 4, "tax": 5}]
    write(tmp_path / "1.ffs", new, {"id": 1, "items": items}, {"id": 2, "items": items[1:]})
    gross = [{"price": 3, "tax": 2}, {"price": 9, "tax": 5}]
    table = pinned(tmp_path)
    assert column(tmp_path, "items", **table) == [[{"price": 3, "tax": None}], gross, gross[1:]]
    assert passing(tmp_path, "input.items_count && input.items[0].price == 3", **table) == [0, 1]
    assert passing(tmp_path, "input.items[0].tax == 5", **table) == [2]


@pytest.mark.more
def test_a_program_that_leaves_elements_out_also_redefines_their_count(tmp_path):
    old, new = typed(n="int32", v="int32[n]"), typed(n="int32", v="int32[n]", w="int32[n]")
    program = "{ int i; for (i = 0; i < new.n; i++) if (new.v[i] > 0) { old.n++; old.v[old.n - 1] = new.v[i]; } }"
    fill(
        tmp_path,
        (old, {"n": 0, "v": []}),
        (pbio.evolve(old, new, f"old.id = new.id; {program}"), {"n": 2, "v": [-1, 4], "w": [7, 8]}),
    )
    table = pinned(tmp_path)
    assert read(tmp_path, **table)[1] == {"id": 1, "n": 1, "v": [4], "w": [7, 8]}
    assert passing(tmp_path, "input.n == 1 && input.v[0] == 4", **table) == [1]


def test_a_default_fills_the_table_and_its_filter_unless_the_reader_has_another(tmp_path):
    new = pbio.evolve(typed(), typed(n={"type": "int32", "default": 7}), changes={})
    fill(tmp_path, (typed(), {}), (new, {"n": 1}))
    assert (column(tmp_path, "n"), passing(tmp_path, "input.n == 7")) == ([7, 1], [0])
    assert column(tmp_path, "n", readerFormat=typed(n={"type": "int32", "default": 8})) == [8, 1]
    assert column(tmp_path, "n", defaults={"n": 9}) == [9, 1]


def test_a_conflict_stops_only_reads_of_its_column(tmp_path):
    fill(tmp_path, (typed(kind="string"), {"kind": "cash"}), (typed(kind="int64"), {"kind": 2}))
    assert passing(tmp_path, "input.id < 5", columns=["id"]) == [0, 1]
    with pytest.raises(pbio.PbioError, match="PBIO_CANNOT_MERGE"):
        read(tmp_path, columns=["id"], predicate="kind = 2")


def test_a_schema_means_the_version_that_it_claims(tmp_path):
    fill(tmp_path, *LENGTHS)
    schema = pbio.read_arrow(tmp_path, readerFormat="m@2", columns=["id", "x"]).schema
    assert column(tmp_path, "x", schema=schema) == [100, 200]


def test_a_later_version_does_not_change_a_column_of_a_stream(tmp_path):
    schema, offset, values = columns(("id", pa.int32()), ("x", pa.float64()), ("b", pa.int32())), None, []
    for pair in (*LENGTHS, LENGTHS[1]):
        fill(tmp_path, pair)
        query = Query(tmp_path, offset, schema)
        values += [row["x"] for row in query.batch()]
        offset = query.offset
    assert values == [1, 2, 2]


def test_statistics_of_converted_integers_lose_no_row(tmp_path, request):
    old = typed(t=unit("s", "int64"))
    new = pbio.evolve(old, typed(t=unit("ms", "int64")), changes={})
    fill(tmp_path, (old, {"t": 2}), *((new, {"t": t}) for t in (1499, 1500, -1500, 2**63 - 1)))
    request.getfixturevalue("pbio")("index", tmp_path)
    assert column(tmp_path, "t", readerFormat="m@1") == [2, 1, 2, -2, 2**63 // 1000 + 1]
    assert [column(tmp_path, "id", predicate=f"t = {t}", readerFormat="m@1") for t in (1, 2, -2)] == [[1], [0, 2], [3]]
    assert column(tmp_path, "id", predicate="t BETWEEN 1500 AND 2000", readerFormat="m@2") == [0, 2]


@pytest.mark.parametrize(("old", "code"), [("int64", 0), ("int32", 1)])
def test_check_fails_a_conversion_that_can_refuse_a_record(tmp_path, request, old, code):
    new = pbio.evolve(typed(t=unit("s", old)), typed(t=unit("ms", "int64")), changes={})
    fill(tmp_path, (new.history[0], {"t": 1}), (new, {"t": 2**60}))
    assert request.getfixturevalue("pbio")("check", tmp_path / "0.ffs", tmp_path / "1.ffs").code == code
    assert len(read(tmp_path, readerFormat="oldest", mode="DROPMALFORMED")) == 2 - code


def test_an_unlinked_type_keeps_a_field_that_its_nearest_version_lacks(tmp_path):
    old, parts = typed(free="int64"), {"total": "int64", "used": "int64"}
    new, row = pbio.evolve(old, typed(**parts), changes={"free": "total - used"}), {"total": 9, "used": 2}
    fill(tmp_path, (old, {"free": 1}), (new, row), (typed(**parts, free="int64"), {**row, "free": 5}))
    assert column(tmp_path, "free") == column(tmp_path, "free", readerFormat=old) == [1, 7, 5]


@pytest.mark.more
@pytest.mark.parametrize(
    ("loop", "values", "shown"),
    [
        ("for (i = new.n - 1; i >= 0; i--) old.v[i] = new.v[i];", [1, 100000], [1, 100000]),
        ("if (new.id) return; for (i = 0; i < new.n; i++) old.v[i] = new.v[i];", [1, 2], [1, 2]),
        ("for (i = 0; i < new.n; i++) { int k = new.n - 1 - i; old.v[k] = new.v[i]; }", [1, 2], [2, 1]),
    ],
)
def test_a_copy_by_hand_keeps_its_meaning_unless_it_moves_elements(tmp_path, loop, values, shown):
    old = typed(n="int32", v="int16[n]")
    new = pbio.evolve(old, typed(n="int32", v="int64[n]"), f"{{ int i; old.id = new.id; old.n = new.n; {loop} }}")
    fill(tmp_path, (old, {"n": 0, "v": []}), (new, {"n": 2, "v": values}))
    assert column(tmp_path, "v", **({} if shown == values else pinned(tmp_path))) == [[], shown]


def test_a_renamed_decimal_is_not_rounded_on_its_way_to_a_wide_column(tmp_path):
    narrow = typed(p="decimal(8,2)")
    wide = pbio.evolve(narrow, typed(p="decimal(12,4)"), changes={})
    renamed = pbio.evolve(wide, typed(q="decimal(12,4)"), changes={"p": "q"})
    fill(tmp_path, (narrow, {"p": 1}), (wide, {"p": "1.2345"}), (renamed, {"q": "1.2345"}))
    assert list(map(str, column(tmp_path, "p"))) == ["1.0000", "1.2345", "1.2345"]


def test_another_spelling_passes_no_step_but_comes_from_an_unlinked_type(tmp_path):
    old = typed(Price="float64")
    new = pbio.evolve(old, typed(price="float64", tax="float64"), changes={"Price": "price + tax"})
    other = typed(price="float64", TAX="float64")
    fill(tmp_path, (old, {"Price": 12.0}), (new, {"price": 10.0, "tax": 2.0}), (other, {"price": 5.0, "TAX": 1.0}))
    refused("PBIO_UNFILLED", tmp_path, readerFormat=new)
    options = {"readerFormat": new, "onUnfilled": "ignore"}
    assert [column(tmp_path, name, **options) for name in ("price", "tax")] == [[None, 10, 5], [None, 2, 1]]


@pytest.mark.parametrize(
    ("old", "new"),
    [("char[4]", "string"), ("bool", "int8"), ("decimal(10,2)", "decimal(12,4)"), ("float64", "decimal(18,2)")],
)
def test_check_reports_what_a_conversion_loses(tmp_path, command, old, new):
    write(tmp_path / "new.ffs", pbio.evolve(typed(x=old), typed(y=new), changes={"x": "y"}))
    assert "LOSS    x" in command("check", json.dumps(typed(x=old)), tmp_path / "new.ffs").out


def test_an_offset_alone_gives_a_name_another_meaning(tmp_path):
    old = typed(year="int32")
    new = pbio.evolve(old, typed(year="int32", day="int32"), changes={"year": "year - 1900"})
    fill(tmp_path, (old, {"year": 99}), (new, {"year": 2001, "day": 1}))
    assert column(tmp_path, "year", **pinned(tmp_path)) == [99, 101]


def test_a_return_with_another_meaning_is_no_short_cut(tmp_path):
    gross = typed(price="float64")
    split = pbio.evolve(gross, typed(price="float64", tax="float64"), changes={"price": "price + tax"})
    noted = pbio.evolve(split, typed(price="float64", note="int32"), changes={"tax": None})
    returned = pbio.evolve(noted, gross, changes={"note": None})
    renamed = pbio.evolve(returned, typed(net="float64"), changes={"price": "net"})
    fill(tmp_path, (gross, {"price": 12.0}), (renamed, {"net": 10.0}))
    assert column(tmp_path, "net", readerFormat="latest", onUnfilled="ignore") == [None, 10]


def test_a_subscriber_stops_at_an_event_with_another_program_than_its_channel(tmp_path):
    other = pbio.evolve(METRES, typed(x="float64", b="int32"), changes={"x": "x / 10", "a": "b"})
    channel, events = ChannelSpace.create(str(tmp_path)).create_channel("c", CENTIMETRES), []
    live = channel.space.create_channel("live", METRES, live=True)
    with channel.space.record(live, channel):  # The channel would refuse a publisher with that program.
        for form in (CENTIMETRES, other):
            live.submit([{"id": 0, "x": 200.0, "b": 0}], format=form)
    with pytest.raises(pbio.PbioError, match="PBIO_TWO_PROGRAMS"):
        channel.subscribe({METRES.record: events.append}, start="earliest").run()
    assert [event.values["x"] for event in events] in ([], [2])


def test_a_computed_value_beyond_its_column_is_an_error(tmp_path):
    old = typed(sum="decimal(2,0)")
    new = pbio.evolve(old, typed(a="int32", b="int32"), "{ old.id = new.id; old.sum = new.a + new.b; }")
    fill(tmp_path, (old, {"sum": 1}), (new, {"a": 1, "b": 2}), (new, {"a": 99, "b": 2}))
    with pytest.raises(pbio.PbioError, match=r"(?s)PBIO_VALUE_BEYOND_TYPE.*decimal.*\$\.sum"):
        column(tmp_path, "sum")


@pytest.mark.parametrize(("expression", "price"), [("price + tax", 10), ("price * 2", 20)])
def test_an_offset_without_versions_keeps_what_its_release_gave(tmp_path, expression, price):
    net = pbio.evolve(typed(price="float64"), typed(price="float64", tax="float64"), changes={"price": expression})
    schema, sale = columns(("id", pa.int32()), ("price", pa.float64())), (net, {"price": 10.0, "tax": 2.0})
    fill(tmp_path, sale)
    query = Query(tmp_path, None, schema)
    query.batch()
    del query.offset["columnVersions"]
    fill(tmp_path, sale)
    assert [row["price"] for row in Query(tmp_path, query.offset, schema).batch()] == [price]


def test_a_scaled_field_that_leaves_a_nullable_structure_is_inverted(tmp_path):
    old = typed(gps="*fix") | {"fix": {"lat": "float64", "km": "float64"}}
    new = pbio.evolve(old, typed(gps="*fix", m="float64") | {"fix": {"lat": "float64"}}, changes={"gps.km": "m / 1000"})
    fill(tmp_path, (old, {"gps": {"lat": 1.0, "km": 2.0}}), (old, {"gps": None}))
    assert column(tmp_path, "m", readerFormat=new) == [2000, None]
