"""An array that shares its count gets its values or null, and no zeros, where a program only resizes it."""

import pytest

import pbio_spark as pbio
from tests.evolution.refusals import refused
from tests.evolution.test_right_guesses import read, write

OLD = {"trace": {"id": "int32", "n": "int32", "volts": "float64[n]", "flags": "int16[n]"}}
NEW = {"trace": {"id": "int32", "n": "int32", "millivolts": "float64[n]", "flags": "int16[n]"}}
OLD_ROW = {"volts": [3.0], "flags": [7]}
NEW_ROW = {"millivolts": [1000.0, 2000.0], "flags": [5, 6]}


def make_loop(count="new.n"):
    return f"{{ int i; old.n = {count}; for (i = 0; i < {count}; i++) old.volts[i] = new.millivolts[i] / 1000; }}"


@pytest.mark.more
def test_changes_copy_the_array_that_a_program_only_resizes(tmp_path):
    v2 = pbio.evolve(OLD, NEW, make_loop(), changes={})
    assert "flags" not in v2.transforms[0].ecode  # as on release 1.5.0, so that the ID stays
    write(tmp_path, (OLD, OLD_ROW), (v2, NEW_ROW))
    assert read(tmp_path, "trace@1", "volts") == [[3.0], [1.0, 2.0]]
    for reader in ("trace@1", "trace@2", None):
        assert read(tmp_path, reader, "flags", strict=False) == [[7], [5, 6]]


@pytest.mark.more
def test_an_entry_of_transforms_copies_it_too(tmp_path):
    write(tmp_path, (NEW, NEW_ROW))
    entry = {"from": NEW, "to": OLD, "ecode": make_loop(), "changes": {}}
    assert read(tmp_path, OLD, "flags", transforms=[entry]) == [[5, 6]]


@pytest.mark.more
def test_the_copy_converts_units(tmp_path):
    old, new = (
        {"trace": {**type_["trace"], "flags": {"type": "int32[n]", "units": unit}}}
        for type_, unit in ((OLD, "ms"), (NEW, "s"))
    )
    write(tmp_path, (pbio.evolve(old, new, make_loop(), changes={}), NEW_ROW))
    assert read(tmp_path, "trace@1", "flags") == [[5000, 6000]]


@pytest.mark.more
def test_a_subscriber_gets_the_copy(tmp_path):
    channel = pbio.ChannelSpace.create(tmp_path).create_channel("traces", OLD)
    channel.submit({"id": 1, **NEW_ROW}, format=pbio.evolve(OLD, NEW, make_loop(), changes={}))
    with channel.subscribe(start="earliest") as subscription:
        assert [list(event.values["flags"]) for event in subscription.events()] == [[5, 6]]


@pytest.mark.more
@pytest.mark.parametrize(
    ("count", "changes"), [("new.n / 2", {}), ("new.n", {"flags": None})], ids=["other count", "given up"]
)
def test_an_array_that_cannot_be_copied_is_refused_or_null(tmp_path, count, changes):
    write(tmp_path, (OLD, OLD_ROW), (pbio.evolve(OLD, NEW, make_loop(count), changes=changes), NEW_ROW))
    for reader, flags in (("trace@1", [[7], None]), ("trace@2", [None, [5, 6]])):
        assert refused("PBIO_UNFILLED", tmp_path, readerFormat=reader, columns=["flags"]).field == "$.flags"
        assert read(tmp_path, reader, "flags", columns=["id", "flags"], onUnfilled="ignore") == flags


def test_a_count_of_zero_gives_empty_arrays(tmp_path):
    write(tmp_path, (pbio.evolve(OLD, NEW, "{ old.n = 0; }", changes={}), NEW_ROW))
    assert read(tmp_path, "trace@1", "flags") == [[]]


@pytest.mark.more
def test_an_array_that_the_newer_type_lacks_is_null(tmp_path):
    new = {"trace": {"id": "int32", "n": "int32", "millivolts": "float64[n]"}}
    write(tmp_path, (pbio.evolve(OLD, new, make_loop(), changes={}), {"millivolts": [1.0, 2.0]}))
    assert read(tmp_path, "trace@1", "flags") == [None]


def test_a_program_without_changes_gets_the_copy_too(tmp_path):
    write(tmp_path, (pbio.evolve(OLD, NEW, make_loop().replace("int i;", "int i; old.id = new.id;")), NEW_ROW))
    assert read(tmp_path, "trace@1", "flags") == [[5, 6]]


def test_a_newer_reader_gets_null_for_the_arrays_that_no_inverse_fills(tmp_path):
    new = {"trace": {**OLD["trace"], "added": "int16[n]"}}
    v2 = pbio.evolve(OLD, new, changes={"volts": "volts * volts"})
    write(tmp_path, (OLD, OLD_ROW))
    assert list(pbio.read(tmp_path, readerFormat=v2, onUnfilled="ignore")) == [
        {"id": 0, "n": 1, "volts": None, "flags": [7], "added": None}
    ]


@pytest.mark.more
def test_a_dropped_array_passes_by_name_after_a_rollback(tmp_path):
    without = {"trace": {"id": "int32", "n": "int32", "flags": "int16[n]"}}
    v3 = pbio.evolve(pbio.evolve(OLD, without, changes={"volts": None}), OLD, changes={})
    write(tmp_path, (OLD, OLD_ROW), (v3, {"volts": [4.0], "flags": [1]}))
    assert read(tmp_path, "trace@1", "volts") == read(tmp_path, "trace@3", "volts") == [[3.0], [4.0]]
