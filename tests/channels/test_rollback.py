"""A channel returns to an earlier type, after evolutions that declared no step."""

from itertools import permutations

import pyarrow as pa
import pytest

import pbio_spark as pbio


def to_format(*names):
    return pbio.Format.of(to_dict(*names))


def read_column(handle, name):
    return [event.values[name] for event in handle.subscribe(start="earliest", on_unfilled="ignore").events()]


@pytest.mark.more
@pytest.mark.parametrize(("added", "kept"), [("b", 0), ("bc", 0), ("bc", 1), ("bcd", 1)])
@pytest.mark.parametrize(("changes", "factor"), [({}, 1), ({"a": "a / 1000"}, 1000)])
def test_an_earlier_type_becomes_a_new_version(tmp_path, added, kept, changes, factor):
    versions = [to_format("a", *added[:count]) for count in range(len(added) + 1)]
    last = pbio.evolve(versions[-1], versions[kept], changes=dict.fromkeys(added[kept:]) | changes)
    space = pbio.ChannelSpace.create(tmp_path / "space")
    space.create_channel("c", versions[0]).submit({"id": 1, "a": 1.0})
    small = space.derive_channel("small", "c", filter="{ return input.a < 3.5; }")
    for version in (*versions[1:], last, last):
        space.evolve_channel("c", version)
    assert pbio.ChannelSpace.open(space.root).channel("c").format == last
    first, wide, new = (space.create_channel("c", form, exist_ok=True) for form in (versions[0], versions[-1], last))
    wide.submit({"id": 2, "a": 2.0, **dict.fromkeys(added, 0.0)})
    new.submit({"id": 3, "a": 3.0 * factor, **dict.fromkeys(added[:kept], 0.0)})
    first.submit({"id": 4, "a": 4.0})
    assert read_column(first, "a") == read_column(wide, "a") == [1, 2, 3, 4]
    assert read_column(small, "id") == [2, 3]
    table = pbio.read_arrow(space.root, channel="c", readerFormat=last)
    assert read_column(new, "a") == table["a"].to_pylist() == [number * factor for number in (1, 2, 3, 4)]


def test_a_field_that_was_dropped_and_added_again_survives_the_return(tmp_path):
    first, again = to_format("a", "b"), to_format("a")
    versions = pbio.evolve(first, to_format(), changes={"a": None, "b": None}), again
    space = pbio.ChannelSpace.create(tmp_path / "space")
    space.create_channel("c", first)
    _, older, last = (space.evolve_channel("c", form) for form in (*versions, pbio.evolve(again, first, changes={})))
    older.submit({"id": 1, "a": 1.0})
    last.submit({"id": 2, "a": 2.0, "b": 0.0})
    assert read_column(older, "a") == read_column(last, "a") == [1, 2]


@pytest.mark.more
@pytest.mark.parametrize("added", ["b", "bc"])
def test_programs_of_the_returning_version_can_start_before_the_evolution(tmp_path, caplog, added):
    versions = [to_format("a", *added[:count]) for count in range(len(added) + 1)]
    last = pbio.evolve(versions[-1], versions[0], changes=dict.fromkeys(added) | {"a": "a / 1000"})
    space = pbio.ChannelSpace.create(tmp_path / "space")
    first = space.create_channel("c", versions[0])
    first.submit({"id": 1, "a": 1.0})
    *_, wide = (space.evolve_channel("c", version) for version in versions[1:])
    wide.submit({"id": 2, "a": 2.0, **dict.fromkeys(added, 0.0)})
    assert pbio.read_arrow(space.root, channel="c", readerFormat=last)["a"].to_pylist() == [1000, 2000]
    wide.submit({"id": 3, "a": 3000.0}, format=last)
    events = wide.subscribe({last: print}, start="earliest").events()
    assert [event.values["a"] for event in events] == [1000, 2000, 3000]
    assert read_column(first, "a") == read_column(wide, "a") == [1, 2, 3]
    assert "MORPH_TRANSFORMS_DISAGREE" not in caplog.text


def to_schema(*names):
    return pa.schema(
        [("id", pa.int64()), ("place", pa.struct({"x": pa.int32()})), *((name, pa.float64()) for name in names)]
    )


def to_dict(*names):
    return {"reading": {"id": "int64", **dict.fromkeys(names, "float64")}}


def check_scales(space, factors):
    """A program of each type publishes its number, and reads those of all in its own scale."""
    for number, (type_, factor) in enumerate(factors, 1):
        handle = pbio.ChannelSpace.open(space.root).create_channel("c", type_, exist_ok=True)
        handle.submit({"id": number, "a": number * factor})
    for type_, factor in factors:
        expected = [number * factor for number in range(1, len(factors) + 1)]
        handle = pbio.ChannelSpace.open(space.root).create_channel("c", type_, exist_ok=True)
        assert read_column(handle, "a") == expected
        assert pbio.read_arrow(space.root, channel="c", readerFormat=type_)["a"].to_pylist() == expected
    assert read_column(space.channel("c"), "a")[0] == max(factor for _, factor in factors)


@pytest.mark.more
@pytest.mark.parametrize("spell", [to_schema, to_dict])
@pytest.mark.parametrize("order", list(permutations(range(3))), ids=str)
def test_programs_that_differ_only_in_scale_start_in_any_order(tmp_path, spell, order):
    second = pbio.evolve(spell("a"), spell("a"), changes={"a": "a / 4"})
    third = pbio.evolve(second, spell("a"), changes={"a": "a / 8"})
    factors = (spell("a"), 1.0), (second, 4.0), (third, 32.0)
    check_scales(pbio.ChannelSpace.create(tmp_path / "space"), [factors[place] for place in order])


@pytest.mark.more
@pytest.mark.parametrize(("spell", "is_declared"), [(to_schema, False), (to_dict, False), (to_dict, True)])
def test_a_plain_type_means_the_first_version_after_a_return(tmp_path, spell, is_declared):
    wide = pbio.evolve(spell("a"), spell("a", "b"), changes={}) if is_declared else spell("a", "b")
    last = pbio.evolve(wide, spell("a"), changes={"a": "a / 4", "b": None})
    space = pbio.ChannelSpace.create(tmp_path / "space")
    space.create_channel("c", spell("a"))
    space.evolve_channel("c", wide)
    check_scales(space, [(spell("a"), 1.0), (last, 4.0)])


@pytest.mark.more
@pytest.mark.parametrize("starts_from_channel", [False, True])
def test_a_chain_of_schemas_drops_a_field(tmp_path, starts_from_channel):
    wide, changes = pbio.evolve(to_schema("a"), to_schema("a", "b"), changes={}), {"a": "a / 4", "b": None}
    space = pbio.ChannelSpace.create(tmp_path / "space")
    space.create_channel("c", to_schema("a"))
    channel = space.evolve_channel("c", wide)
    narrow = pbio.evolve(channel.format if starts_from_channel else wide, to_schema("a"), changes=changes)
    check_scales(space, [(to_schema("a"), 1.0), (narrow, 4.0)])


def test_a_step_from_the_format_of_a_channel_applies_before_the_evolution(tmp_path):
    space = pbio.ChannelSpace.create(tmp_path / "space")
    channel = space.create_channel("c", to_schema("a"))
    channel.submit({"id": 1, "a": 1.0})
    scaled = pbio.evolve(channel.format, to_schema("a"), changes={"a": "a / 4"})
    assert pbio.read_arrow(space.root, channel="c", readerFormat=scaled)["a"].to_pylist() == [4]
