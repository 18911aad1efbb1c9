"""A read that would have to guess a version is an error, whatever `strict` says; following its hint settles it."""

import json
import re

import pyarrow as pa
import pytest

import pbio_spark as pbio
from tests.evolution.refusals import refused
from tests.evolution.test_rules import column, fill, typed, unit
from tests.spark.channels.query import Query, columns

KM = typed(x=unit("km"))
M = pbio.evolve(KM, typed(x=unit("m")), changes={})
LENGTHS = (KM, {"x": 2.0}), (M, {"x": 3000.0})
PLAIN = pa.schema([("id", pa.int32()), ("x", pa.float64())])

OLD, NEW = typed(rh="float64", a="int32", t="float64"), typed(percent="float64", b="int32", t="float64")
OTHERS = {"a": "b", "t": "t - 273.15"}
WRONG, RIGHT = (pbio.evolve(OLD, NEW, changes={"rh": f"percent / {by}", **OTHERS}) for by in ("10.0", "100.0"))
OLD_ROW, NEW_ROW = {"rh": 0.5, "a": 1, "t": 0.0}, {"percent": 75.0, "b": 2, "t": 273.15}
CORRECTION = [{"changes": {"rh": "percent / 100.0"}}]


def codes(caplog):
    """The codes of the warnings since the last call; a warning without one counts as itself."""
    found = [re.sub(r"^\[(\w+)\].*", r"\1", message, flags=re.DOTALL) for message in caplog.messages]
    caplog.clear()
    return found


def versions_in(hint):
    return re.findall(r'give readerFormat="?([\w@]+)', hint)


def entries_in(hint):
    return [json.JSONDecoder().raw_decode(rest)[0] for rest in hint.split("transforms=")[1:]]


@pytest.fixture(params=["folder", "channel"])
def place(request, tmp_path):
    """Stores pairs of a type and a row, and returns the options that read them."""

    def store(*pairs):
        if request.param == "folder":
            fill(tmp_path, *pairs)
            return {}
        space = pbio.ChannelSpace.create(tmp_path)
        space.create_channel("c", pairs[0][0])
        space.evolve_channel("c", pairs[1][0])
        for id_, (form, row) in enumerate(pairs[:2]):
            space.channel("c").submit({"id": id_, **row}, format=form)
        for id_, (form, row) in enumerate(pairs[2:], 2):  # A publisher of another program would be refused.
            with space.record(live := space.create_channel(f"live{id_}", form, live=True), "c"):
                live.submit({"id": id_, **row})
        return {"channel": "c"}

    return store


@pytest.mark.more
@pytest.mark.parametrize(
    "options", [{}, {"readerFormat": "latest"}, {"schema": PLAIN}, {"readerFormat": typed(x="float64")}]
)
def test_a_column_with_two_meanings_is_refused_until_the_read_names_one(tmp_path, caplog, place, options):
    where = place(*LENGTHS)
    error = refused("PBIO_TWO_MEANINGS", tmp_path, **where, **options)
    assert (error.field, versions_in(error.hint)) == ("$.x", ["m@1", "m@2"])
    assert f'for m, give readerFormat="m@2" or readerFormat="{M.id.hex()}"' in error.hint
    for name, values in (("m@1", [2, 3]), ("m@2", [2000, 3000]), (M.id.hex(), [2000, 3000])):
        assert column(tmp_path, "x", **where, **{**options, "readerFormat": name}) == values
    assert not codes(caplog)


@pytest.mark.more
@pytest.mark.parametrize(
    "options",
    [
        {"readerFormat": "oldest"},
        {"readerFormat": M.id.hex()},
        {"readerFormat": KM},
        {"schema": pa.schema([pa.field("x", pa.float64(), metadata={"units": "m"})])},
        {"columns": ["id"]},
        {"columns": ["id"], "readerFormat": "latest"},
    ],
)
def test_a_name_a_unit_or_other_columns_leave_no_doubt(tmp_path, caplog, place, options):
    assert len(pbio.read_arrow(tmp_path, **place(*LENGTHS), **options)) == 2
    assert not codes(caplog)


@pytest.mark.parametrize("test", [{"predicate": "x > 2"}, {"filter": "{ return input.x > 2; }"}])
def test_a_column_that_is_only_tested_is_refused(tmp_path, caplog, test):
    fill(tmp_path, *LENGTHS)
    refused("PBIO_TWO_MEANINGS", tmp_path, columns=["id"], **test)


def test_a_stated_unit_settles_nothing_if_both_meanings_have_it_but_the_very_type_is_the_first(tmp_path, caplog):
    fill(tmp_path, (KM, {"x": 1.0}), (pbio.evolve(KM, KM, changes={"x": "x + 5"}), {"x": 1.0}))
    refused("PBIO_TWO_MEANINGS", tmp_path, readerFormat={"m": {"x": unit("km")}})
    assert (column(tmp_path, "x", readerFormat=KM), codes(caplog)) == ([1, 6], [])


def test_the_hint_for_latest_offers_each_version_and_never_latest(tmp_path):
    fill(tmp_path, *LENGTHS, (pbio.evolve(M, typed(x=unit("mm")), changes={}), {"x": 1.0}))
    hint = refused("PBIO_TWO_MEANINGS", tmp_path, readerFormat="latest").hint
    assert (versions_in(hint), re.findall(r"for (\w+),", hint)) == (["m@1", "m@2", "m@3"], ["km", "m", "mm"])
    assert "latest" not in hint


def test_after_a_fork_the_hint_offers_the_branches_by_their_ids_alone(tmp_path):
    feet, cm = (pbio.evolve(M, typed(x=unit(name)), changes={}) for name in ("ft", "cm"))
    fill(tmp_path, (feet, {"x": 1.0}), (cm, {"x": 1.0}))
    assert {*versions_in(refused("PBIO_TWO_MEANINGS", tmp_path).hint)} == {"m@1", "m@2", feet.id.hex(), cm.id.hex()}
    refused("PBIO_UNSTABLE_NUMBER", tmp_path, readerFormat="m@3")


@pytest.mark.parametrize("order", [1, -1])
def test_only_steps_number_unlinked_types(tmp_path, caplog, order):
    old, new = typed(fee="float64"), typed(fare="float64")
    fill(tmp_path, *[(old, {"fee": 1.0}), (new, {"fare": 1.0})][::order])
    for name in ("m@1", "m@2"):
        hint = refused("PBIO_UNSTABLE_NUMBER", tmp_path, readerFormat=name).hint
        assert all(pbio.Format.of(type_).id.hex() in hint for type_ in (old, new))
    for entry in ({"changes": {"fee": "fare"}}, {"from": new, "to": old, "changes": {"fee": "fare"}}):
        assert column(tmp_path, "fee", readerFormat="m@1", transforms=[entry]) == [1, 1]
        assert column(tmp_path, "fare", readerFormat="m@2", transforms=[entry]) == [1, 1]
    assert not codes(caplog)


def test_a_checkpoint_settles_two_meanings(tmp_path, caplog):
    fill(tmp_path, LENGTHS[0])
    query = Query(tmp_path, readerFormat="latest", onNewFormat="ignore")
    query.batch()
    fill(tmp_path, LENGTHS[1])
    assert (query.batch(), codes(caplog)) == ([{"id": 1, "x": 3.0}], [])


def test_a_stream_refuses_another_unit_at_a_restart(tmp_path):
    fill(tmp_path, *LENGTHS)
    schema = columns(("id", pa.int32()), ("x", pa.float64()))
    query = Query(tmp_path, schema=schema)
    query.batches()
    fill(tmp_path, LENGTHS[1])
    with pytest.raises(pbio.PbioError, match="PBIO_MEANING_CHANGED") as caught:
        Query(tmp_path, query.offset, schema=schema, readerFormat="m@2").batch()
    (kept,) = versions_in(caught.value.hint)
    restarted = Query(tmp_path, query.offset, schema=schema, readerFormat=kept)
    assert restarted.batch() == [{"id": 2, "x": 3.0}]


def test_describe_never_refuses_over_a_meaning(tmp_path, caplog, place):
    place(*LENGTHS)
    assert "m@2" in str(pbio.describe(tmp_path))
    assert not codes(caplog)


@pytest.mark.parametrize(("name", "value"), [("m@2", 4000), ("oldest", 4)])
def test_a_number_over_a_cut_history_is_refused_and_its_id_outlasts_the_old_files(tmp_path, caplog, name, value):
    cut = pbio.evolve(typed(x=unit("m")), typed(x=unit("mm")), changes={})
    fill(tmp_path, *LENGTHS, (cut, {"x": 4e6}))
    stable = re.search("[0-9a-f]{24}", refused("PBIO_UNSTABLE_NUMBER", tmp_path, readerFormat=name).hint)[0]
    with pytest.raises(pbio.PbioError, match="PBIO_UNSTABLE_NUMBER"):
        Query(tmp_path, readerFormat=name).batch()
    (tmp_path / "0.ffs").unlink()
    assert column(tmp_path, "x", readerFormat=stable)[-1] == value


def test_a_store_with_the_root_settles_a_cut_history(tmp_path):
    folder, store = tmp_path / "data", pbio.FolderStore(tmp_path / "store")
    folder.mkdir()
    fill(folder, *LENGTHS, (typed(x=unit("m")), {"x": 4000.0}))
    for form in (*M.history, M):
        store.put(form)
    assert column(folder, "x", readerFormat="m@1", formatStore=str(tmp_path / "store")) == [2, 3, 4]


@pytest.mark.parametrize("name", ["record@1", "oldest"])
def test_a_copy_is_read_as_its_first_version(tmp_path, caplog, name):
    fill(tmp_path, *LENGTHS)
    pbio.write(pbio.read_arrow(tmp_path, readerFormat="m@2"), copy := tmp_path / "copy")
    assert (column(copy, "x", readerFormat=name), codes(caplog)) == ([2, 3], [])


READERS = {
    "m@1": [{"id": 0, **OLD_ROW}, {"id": 1, "rh": 0.75, "a": 2, "t": 0.0}],
    "m@2": [{"id": 0, "percent": 50.0, "b": 1, "t": 273.15}, {"id": 1, **NEW_ROW}],
}


@pytest.mark.more
@pytest.mark.parametrize("reader", READERS)
def test_an_entry_that_loses_to_a_stored_step_spells_out_the_one_that_wins(tmp_path, caplog, place, reader):
    options = {**place((OLD, OLD_ROW), (WRONG, NEW_ROW)), "readerFormat": reader}
    (entries,) = entries_in(refused("PBIO_UNUSED_TRANSFORM", tmp_path, transforms=CORRECTION, **options).hint)
    assert (entries[0]["from"], entries[0]["to"]) == ("m@2", "m@1")
    assert pbio.read_arrow(tmp_path, transforms=entries, **options).to_pylist() == READERS[reader]
    assert len(pbio.read_arrow(tmp_path, transforms=CORRECTION, columns=["t"], **options)) == 2


def test_an_entry_that_agrees_with_the_stored_step_is_no_doubt(tmp_path):
    fill(tmp_path, (OLD, OLD_ROW), (RIGHT, NEW_ROW))
    entries = [{"changes": {"rh": "0.01 * percent", "a": "b"}}]
    assert column(tmp_path, "rh", readerFormat="m@1", transforms=entries) == [0.5, 0.75]


@pytest.mark.more
@pytest.mark.parametrize("reader", READERS)
def test_two_programs_are_refused_in_both_directions_until_an_entry_chooses(tmp_path, caplog, place, reader):
    options = {**place((OLD, OLD_ROW), (WRONG, NEW_ROW), (RIGHT, NEW_ROW)), "readerFormat": reader}
    choices = entries_in(refused("PBIO_TWO_PROGRAMS", tmp_path, **options).hint)
    tables = [pbio.read_arrow(tmp_path, transforms=entries, **options) for entries in choices]
    assert [*READERS[reader], {**READERS[reader][1], "id": 2}] in [table.to_pylist() for table in tables]
    assert tables[0] != tables[1]
    assert len(pbio.read_arrow(tmp_path, columns=["t"], **options)) == 3


def test_a_stream_stops_before_the_records_of_a_second_program(tmp_path):
    fill(tmp_path, (WRONG, NEW_ROW))
    query = Query(tmp_path, readerFormat="m@1")
    query.batch()
    fill(tmp_path, (RIGHT, NEW_ROW))
    with pytest.raises(pbio.PbioError, match="PBIO_TWO_PROGRAMS") as caught:
        query.batch()
    (entries,) = (each for each in entries_in(caught.value.hint) if "100" in each[0]["changes"]["rh"])
    restarted = Query(tmp_path, query.offset, readerFormat="m@1", transforms=json.dumps(entries))
    assert [row["rh"] for row in restarted.batch()] == [0.75]
