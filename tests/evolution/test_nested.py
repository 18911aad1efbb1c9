"""Frames evolve at any depth, and a step gives the same for every twin of its two versions."""

import json
from decimal import Decimal

import pyarrow as pa
import pytest

import ecode
import pbio_spark as pbio
from pbio_spark.channels import ChannelSpace, Source
from pbio_spark.formats.arrow.metadata import SPARK_KEY
from tests.channels.spaces import values
from tests.selection import LONG

pytestmark = pytest.mark.more

I32, I64, F64 = pa.int32(), pa.int64(), pa.float64()


def measured(name, unit):
    return pa.field(name, F64, metadata={SPARK_KEY: json.dumps({"units": unit})})


OLD = pa.struct([("n", I32), ("gone", pa.string()), measured("way", "m"), ("tags", pa.list_(I32))])
NEW = pa.struct([measured("way", "km"), ("tags", pa.list_(I64)), ("amount", I64), ("added", F64)])
PLACES = {
    "list": ("c", pa.list_, list),
    "map": ("c.value", lambda item: pa.map_(I32, item), lambda items: list(enumerate(items))),
    "lists": ("c.item", lambda item: pa.list_(pa.list_(item)), lambda items: [items, []]),
    "deep": (
        "c.v.p",
        lambda item: pa.struct({"v": pa.list_(pa.struct({"p": item}))}),
        lambda items: {"v": [{"p": item} for item in items]},
    ),
}


def append(folder, type_, cells, step=None, **options):
    """Each cell is a write of its own, so that it gets the twin that its nulls need."""
    for cell in cells:
        frame = pa.table({"id": [len(list(folder.glob("*.ffs")))], "c": pa.array([cell], type_)})
        pbio.write(frame, folder, mode="append", transforms=step and [{"to": "record@1", **step}], **options)


def find_latest(folder):
    return pbio.scan(folder, readerFormat="latest").schema.field("c").metadata[b"pbio.version"].decode()


def read(folder, version, name="c", **options):
    table = pbio.read_arrow(folder, readerFormat=version, onUnfilled="ignore", **options)
    table.validate(full=True)
    return table.sort_by("id")[name].to_pylist()


@pytest.mark.parametrize("nulls", [None, "mask", "pointer"] if LONG else [None])
@pytest.mark.parametrize("place", PLACES if LONG else ["list", "map"])
def test_nullable_structures_add_drop_rename_reorder_widen_and_convert(tmp_path, place, nulls):
    path, nest, fill = PLACES[place]

    def cells(item):
        empty = dict.fromkeys(item)
        return [fill([item]), fill([empty, None, item | {"tags": [None, 2]}])]

    old, new = {"n": 1, "gone": None, "way": 500.0, "tags": [3]}, {"way": 0.5, "tags": [3], "amount": 1, "added": None}
    append(tmp_path, nest(OLD), [*cells(old), None], nulls=nulls)
    step = {"changes": {f"{path}.n": f"{path}.amount", f"{path}.gone": None}}
    append(tmp_path, nest(NEW), [*cells(new), None], step, nulls=nulls)
    assert read(tmp_path, "oldest") == [*cells(old), None] * 2
    assert read(tmp_path, "record@2") == [*cells(new), None] * 2
    with pytest.raises(pbio.PbioError, match="PBIO_TWO_MEANINGS"):
        read(tmp_path, None)


@pytest.mark.parametrize("order", [1, -1], ids=["plain", "masked"])
@pytest.mark.parametrize(
    ("changes", "results"), [({}, [3, None]), ({"c": "12 / c"}, [4, None]), ({"c": "present(c) ? c : -1"}, [3, -1])]
)
def test_each_element_keeps_its_null_whichever_twin_has_the_step(tmp_path, changes, results, order):
    append(tmp_path, pa.list_(I32), [[1]])
    append(tmp_path, pa.list_(I64), [[3], [3, None]][::order], {"changes": changes})
    assert read(tmp_path, "oldest") == [[1], *[results[:1], results][::order]]


@pytest.mark.parametrize("nulls", [None, "pointer"])
def test_the_elements_of_a_list_become_wide_decimals(tmp_path, nulls):
    cells = [[Decimal("-1.25")], [Decimal(3), None, Decimal(4)]]
    append(tmp_path, pa.list_(pa.decimal128(10, 2)), cells, nulls=nulls)
    append(tmp_path, pa.list_(pa.decimal128(30, 2)), cells, {"changes": {}}, nulls=nulls)
    assert read(tmp_path, "oldest") == read(tmp_path, "latest") == cells * 2


@pytest.mark.parametrize("order", [1, -1], ids=["plain", "masked"])
def test_a_fallback_gives_what_is_present(tmp_path, order):
    pairs, results = [(1, 2), (3, None), (None, 4), (None, None)][::order], [1, 3, 4, None][::order]
    step = {
        "changes": {"c.x": "present(c.a) ? c.a : c.b", "c.y": None},
        "upgrade": {"c.a": "present(c.x) ? c.x : c.y"},
    }
    append(tmp_path, pa.struct({"x": I32, "y": I32}), pairs)
    append(tmp_path, pa.struct({"a": I32, "b": I32}), pairs, step)
    assert [cell["x"] for cell in read(tmp_path, "oldest")[4:]] == results
    assert [cell["a"] for cell in read(tmp_path, "latest")[:4]] == results


def test_an_extension_of_the_elements_follows_a_later_step(tmp_path):
    append(tmp_path, pa.list_(pa.struct({"n": I32})), [[(1,), None]])
    append(tmp_path, pa.list_(pa.struct({"n": I32, "k": I32})), [[(2, 3)]])
    append(
        tmp_path,
        pa.list_(pa.struct({"m": I32, "k": I32})),
        [[(4, None)]],
        {"to": find_latest(tmp_path), "changes": {"c.n": "c.m"}},
    )
    assert read(tmp_path, "latest") == [[{"m": 1, "k": None}, None], [{"m": 2, "k": 3}], [{"m": 4, "k": None}]]
    assert read(tmp_path, "oldest") == [[{"n": 1}, None], [{"n": 2}], [{"n": 4}]]
    assert read(tmp_path, None, "id", filter="{ return input.c[0].m == 1 || input.c[0].n == 4; }") == [0, 2]


@pytest.mark.parametrize("services", [[], ["double size(double x)"]], ids=["kernel", "interpreter"])
def test_a_derived_channel_sees_null_elements(tmp_path, services):
    old, new = ({"m": {"c": "(*s)[]"}, "s": {name: "*int"}} for name in "nk")
    space = ChannelSpace.create(tmp_path, source=Source(services=[ecode.service("double size(double x)", abs)]))
    base, form = space.create_channel("base", old), pbio.evolve(old, new, changes={"c.n": "c.k * c.k"})
    value = f"present(input.c[0].n) ? {'size' * len(services)}(*input.c[0].n) : -1"
    text = f"{{ output.x = !input.c[0] ? -2 : {value}; return 1; }}"
    derived = space.derive_channel("derived", "base", transform=text, type={"m": {"x": "int"}}, services=services)
    base.submit([{"c": [item]} for item in ({"k": 3}, {"k": None}, None)], format=form)
    assert values(derived) == [{"x": 9}, {"x": -1}, {"x": -2}]
    assert b'{"version":3' in form.body
