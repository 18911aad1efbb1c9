"""A step leaves each null at its level: it becomes neither an empty collection nor a null structure around it."""

from decimal import Decimal

import pytest

import pbio_spark as pbio
from tests.evolution.laws.runs import without_compiler
from tests.evolution.laws.spelled import store, to_field

pytestmark = pytest.mark.more

MAP = {"type": "*(entry[])", "logical": "map"}


@pytest.fixture(autouse=True)
def _without_compiler():
    with without_compiler():
        yield


def time_in(unit, kind="int64"):
    return to_field(kind, units=unit)


def read_all_ways(folder, old, new, rows, name, **step):
    """Store some rows in both versions. Return a column for the older reader, the newer one, and `oldest`."""
    evolved = pbio.evolve(old, new, **{"changes": {}} | step)
    store(folder / "1.ffs", old, rows)
    store(folder / "2.ffs", evolved, rows)
    return [pbio.read_arrow(folder, readerFormat=reader)[name].to_pylist() for reader in (old, evolved, "oldest")]


@pytest.mark.parametrize("member", ["*stop", "*(stop[])", MAP], ids=["structure", "list", "map"])
def test_a_structure_stays_if_its_only_member_is_null(tmp_path, member):
    def order(unit):
        inner = {"entry": {"key": "string", "value": "stop"}, "stop": {"wait": time_in(unit)}}
        return {"order": {"id": "int64", "route": "*route"}, "route": {"last": member}, **inner}

    cells = [{"last": None}, None]
    rows = [{"id": 1, "route": cell} for cell in cells]
    assert read_all_ways(tmp_path, order("s"), order("ms"), rows, "route") == [cells * 2] * 3


def test_a_null_map_stays_null_beside_a_wide_decimal(tmp_path):
    def order(unit):
        door = {"load": "*decimal(38,8)", "opened": time_in(unit), "tags": "*(int32[])"}
        site = {"n": "int32", "doors": MAP}
        return {"order": {"site": "site"}, "site": site, "entry": {"key": "string", "value": "door"}, "door": door}

    doors = [[("a", {"load": None, "opened": 0, "tags": tags})] for tags in (None, [])]
    cells = [{"n": 1, "doors": cell} for cell in (None, [], *doors)]
    rows = [{"site": cell} for cell in cells]
    assert read_all_ways(tmp_path, order("s"), order("ms"), rows, "site") == [cells * 2] * 3


def test_a_null_list_stays_null_in_a_step_that_shares_pointers(tmp_path):
    def order(unit):
        top = {"waits": time_in(unit, "*(int64[])"), "stops": "stop[]"}
        return {"order": top, "stop": {"weight": "*float64", "wait": time_in(unit)}}

    rows = [{"waits": waits, "stops": []} for waits in (None, [], [0])]
    assert read_all_ways(tmp_path, order("s"), order("ms"), rows, "waits") == [[None, [], [0]] * 2] * 3


def test_a_null_list_in_a_list_stays_null_beside_a_column_that_replaces_nulls(tmp_path):
    def order(unit, name):
        top = {"stops": "stop[]", "other": "other"}
        return {"order": top, "stop": {"waits": time_in(unit, "*(int64[])")}, "other": {name: "*int32"}}

    step = {
        "changes": {"other.a": "present(other.b) ? other.b : 0"},
        "upgrade": {"other.b": "present(other.a) ? other.a : 0"},
    }
    stops = [{"waits": None}, {"waits": []}]
    columns = read_all_ways(
        tmp_path, order("s", "a"), order("ms", "b"), [{"stops": stops, "other": {}}], "stops", **step
    )
    assert columns == [[stops] * 2] * 3


def test_a_null_list_stays_null_beside_a_field_that_tests_for_null(tmp_path):
    def order(unit, name):
        site = {"stops": "stop[]", name: "*int32"}
        return {"order": {"site": "site"}, "site": site, "stop": {"waits": time_in(unit, "*(int64[])")}}

    step = {"changes": {"site.a": "site.b"}, "upgrade": {"site.b": "present(site.a) ? site.a : 0"}}
    evolved = pbio.evolve(order("s", "a"), order("ms", "b"), **step)
    store(tmp_path / "1.ffs", order("s", "a"), {"site": {"stops": [{"waits": None}]}})
    assert list(pbio.read(tmp_path, readerFormat=evolved)) == [{"site": {"stops": [{"waits": None}], "b": 0}}]


def test_the_table_of_all_versions_converts_a_decimal_in_a_nullable_map(tmp_path):
    def order(name, decimal):
        inner = {"entry": {"key": "string", "value": "basket"}, "basket": {"lines": "line[]"}}
        return {"order": {"shops": MAP}, **inner, "line": {"weight": "*float64", name: decimal}}

    old = order("cost", "decimal(12,2)")
    changes = {"shops.value.lines.cost": "shops.value.lines.price"}
    evolved = pbio.evolve(old, order("price", "decimal(14,4)"), changes=changes)
    line = {"weight": None, "cost": Decimal("1.25")}
    store(tmp_path / "1.ffs", old, [{"shops": {"a": {"lines": [line]}}}, {"shops": None}])
    store(tmp_path / "2.ffs", evolved, {"shops": {}})
    shops = pbio.read_arrow(tmp_path, strict="all")["shops"].to_pylist()
    assert shops == [[("a", {"lines": [line | {"price": Decimal("1.25")}]})], None, []]


def test_the_table_of_all_versions_keeps_a_null_map_in_a_map(tmp_path):
    def order(name):
        entries = {"outer": {"key": "string", "value": MAP}, "entry": {"key": "string", "value": "part"}}
        return {
            "order": {"shops": {"type": "outer[]", "logical": "map"}},
            **entries,
            "part": {"w": "*float64", name: "*int32"},
        }

    old_path, new_path = "shops.value.value.a", "shops.value.value.b"
    step = {"changes": {old_path: new_path}, "upgrade": {new_path: f"present({old_path}) ? {old_path} : 0"}}
    store(tmp_path / "1.ffs", order("a"), {"shops": {"null": None, "empty": {}}})
    store(tmp_path / "2.ffs", pbio.evolve(order("a"), order("b"), **step), {"shops": {}})
    assert pbio.read_arrow(tmp_path)["shops"].to_pylist() == [[("null", None), ("empty", [])], []]
