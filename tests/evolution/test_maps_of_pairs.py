"""A list of keys and values becomes a map, and a map such a list."""

import pyarrow as pa
import pytest

import pbio_spark as pbio
from tests.hints.following import put, read


@pytest.fixture(autouse=True)
def _in_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def as_list(key=None, names=("key", "value"), value=None):
    parts = dict(zip(names, (key or pa.string(), value or pa.int32()), strict=True))
    return pa.schema({"id": pa.int64(), "tags": pa.list_(pa.struct(parts))})


def as_map(key=None, value=None):
    return pa.schema({"id": pa.int64(), "tags": pa.map_(key or pa.string(), value or pa.int32())})


def entries(pairs, names=("key", "value")):
    return pairs and [pair and dict(zip(names, pair, strict=True)) for pair in pairs]


ROWS = [[("a", 1), ("b", None)], [], None, [("a", 2)]]


@pytest.mark.parametrize("names", [("key", "value"), pytest.param(("name", "n"), marks=pytest.mark.more)])
@pytest.mark.parametrize("is_list_first", [True, False])
def test_each_reader_gets_all_entries(is_list_first, names):
    listed, mapped = as_list(names=names), as_map()
    renames = {f"tags.{own}": f"tags.{name}" for own, name in zip(names, ("key", "value"), strict=True) if own != name}
    if is_list_first:
        mapped = pbio.evolve(listed, mapped, changes=renames)
        listed = mapped.history[0]
    else:
        listed = pbio.evolve(mapped, listed, changes={name: own for own, name in renames.items()})
        mapped = listed.history[0]
    put(listed, *({"id": 1, "tags": entries(row, names)} for row in ROWS))
    put(mapped, *({"id": 2, "tags": row} for row in ROWS), path="in/2.ffs")
    lists = [entries(row, names) for row in ROWS] * 2
    assert read(readerFormat=listed)["tags"] == lists
    assert read(readerFormat=mapped)["tags"] == ROWS * 2
    assert read()["tags"] == (lists if is_list_first else ROWS * 2)


@pytest.mark.parametrize("is_list_first", [True, False])
@pytest.mark.parametrize("fault", ["key is null", "null", "key twice"])
@pytest.mark.parametrize(
    ("key", "good"),
    [
        (pa.string(), "a"),
        pytest.param(pa.int32(), 7, marks=pytest.mark.more),
        pytest.param(pa.struct({"n": pa.int32()}), {"n": 7}, marks=pytest.mark.more),
    ],
)
def test_a_null_key_or_entry_and_a_repeated_key_make_a_bad_record(is_list_first, fault, key, good):
    entry = {"key is null": (None, 1), "null": None, "key twice": (good, 5)}[fault]
    types = as_list(key), as_map(key)
    new = pbio.evolve(*(types if is_list_first else reversed(types)), changes={})
    listed, mapped = (new.history[0], new) if is_list_first else (new, new.history[0])
    put(listed, {"id": 1, "tags": entries([(good, 1), entry])}, {"id": 2, "tags": entries([(good, 2)])})
    with pytest.raises(pbio.PbioError, match=fault.split()[-1]):
        read(readerFormat=mapped)
    assert read(readerFormat=mapped, mode="DROPMALFORMED") == {"id": [2], "tags": [[(good, 2)]]}
    assert read(readerFormat=listed)["tags"][0] == entries([(good, 1), entry])


def test_a_subscriber_gets_no_map_with_a_repeated_key():
    space = pbio.ChannelSpace.create("space")
    first = space.create_channel("c", as_list())
    second = space.evolve_channel("c", pbio.evolve(first.format, as_map(), changes={}))
    first.submit({"id": 1, "tags": entries([("a", 1), ("a", 2)])})
    with second.subscribe(start="earliest") as subscription, pytest.raises(pbio.PbioError, match="key twice"):
        list(subscription.events())


def test_a_stored_null_key_makes_a_bad_record(tmp_path):
    form = pbio.Format.of(as_map())
    put(form, {"id": 1, "tags": {"a": 1, "b": 1}})
    path = tmp_path / "in/1.ffs"
    good, bad = (
        pbio.encode(form, {"id": 1, "tags": entries([(key, 1) for key in keys])}) for keys in ("ab", (None, "bbb"))
    )
    assert good in path.read_bytes()
    path.write_bytes(path.read_bytes().replace(good, bad))
    with pytest.raises(pbio.PbioError, match=r"PBIO_UNEXPECTED_NULL.*key of the map"):
        read()


def test_a_table_does_not_leave_out_a_part_that_only_the_map_has():
    values = pa.struct({"n": pa.int32()}), pa.struct({"n": pa.int32(), "m": pa.int32()})
    new = pbio.evolve(as_list(value=values[0]), as_map(value=values[1]), changes={})
    put(new.history[0], {"id": 1, "tags": entries([("a", {"n": 1})])})
    put(new, {"id": 2, "tags": {"b": {"n": 2, "m": 3}}}, path="in/2.ffs")
    with pytest.raises(pbio.PbioError, match="PBIO_CANNOT_MERGE"):
        read()
    assert read(readerFormat="latest")["tags"] == [[("a", {"n": 1, "m": None})], [("b", {"n": 2, "m": 3})]]


@pytest.mark.parametrize("is_list_first", [True, False])
def test_a_channel_evolves_between_the_two(is_list_first):
    forms = [(as_list(), entries([("a", 1)])), (as_map(), [("a", 1)])]
    (old, before), (new, after) = forms if is_list_first else reversed(forms)
    space = pbio.ChannelSpace.create("space")
    first = space.create_channel("c", old)
    first.submit({"id": 1, "tags": before})
    second = space.evolve_channel("c", pbio.evolve(first.format, new, changes={}))
    second.submit({"id": 2, "tags": after})
    first.submit({"id": 3, "tags": before})
    for handle, expected in ((first, before), (second, after)):
        with handle.subscribe(start="earliest") as subscription:
            assert [event.values["tags"] for event in subscription.events()] == [expected] * 3
    assert pbio.read_arrow("space", channel="c")["tags"].to_pylist() == [after] * 3
