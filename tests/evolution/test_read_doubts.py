"""Each doubt of a read is one warning, or an error under `strict`; and following its hint settles it."""

import json
import re

import pyarrow as pa
import pytest

import pbio_spark as pbio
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


def refusal(code, folder, caplog, **options):
    """The error of a strict read, which without `strict` is the only warning."""
    caplog.clear()
    pbio.read_arrow(folder, **options)
    assert codes(caplog) == [code]
    with pytest.raises(pbio.PbioError) as caught:
        pbio.read_batches(folder, strict=True, **options)
    assert caught.value.code == code
    return caught.value


def versions_in(hint):
    return re.findall(r'readerFormat="?([\w@]+)', hint)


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
        for id_, (form, row) in enumerate(pairs):
            space.channel("c").submit({"id": id_, **row}, format=form)
        return {"channel": "c"}

    return store


@pytest.mark.more
@pytest.mark.parametrize(
    "options", [{}, {"readerFormat": "latest"}, {"schema": PLAIN}, {"readerFormat": typed(x="float64")}]
)
def test_a_column_with_two_meanings_is_in_doubt_until_the_read_names_one(tmp_path, caplog, place, options):
    where = place(*LENGTHS)
    error = refusal("PBIO_TWO_MEANINGS", tmp_path, caplog, **where, **options)
    assert (error.field, versions_in(error.hint)) == ("$.x", ["m@1", "m@2"])
    for name, values in (("m@1", [2, 3]), ("m@2", [2000, 3000])):
        assert column(tmp_path, "x", strict=True, **where, **{**options, "readerFormat": name}) == values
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
    assert len(pbio.read_arrow(tmp_path, strict=True, **place(*LENGTHS), **options)) == 2
    assert not codes(caplog)


@pytest.mark.parametrize("test", [{"predicate": "x > 2"}, {"filter": "{ return input.x > 2; }"}])
def test_a_column_that_is_only_tested_is_in_doubt(tmp_path, caplog, test):
    fill(tmp_path, *LENGTHS)
    refusal("PBIO_TWO_MEANINGS", tmp_path, caplog, columns=["id"], **test)


def test_a_stated_unit_settles_nothing_if_both_meanings_have_it(tmp_path, caplog):
    fill(tmp_path, (KM, {"x": 1.0}), (pbio.evolve(KM, KM, changes={"x": "x + 5"}), {"x": 1.0}))
    refusal("PBIO_TWO_MEANINGS", tmp_path, caplog, readerFormat=KM)


def test_the_hint_for_latest_names_the_version_before_the_last_change(tmp_path, caplog):
    fill(tmp_path, *LENGTHS, (pbio.evolve(M, typed(x=unit("mm")), changes={}), {"x": 1.0}))
    error = refusal("PBIO_TWO_MEANINGS", tmp_path, caplog, readerFormat="latest")
    assert versions_in(error.hint) == ["m@2", "m@3"]


def test_a_checkpoint_settles_two_meanings(tmp_path, caplog):
    fill(tmp_path, LENGTHS[0])
    query = Query(tmp_path, readerFormat="latest", strict="true", onNewFormat="ignore")
    query.batch()
    fill(tmp_path, LENGTHS[1])
    assert (query.batch(), codes(caplog)) == ([{"id": 1, "x": 3.0}], [])


def test_a_strict_stream_refuses_another_unit_at_a_restart(tmp_path):
    fill(tmp_path, *LENGTHS)
    schema = columns(("id", pa.int32()), ("x", pa.float64()))
    query = Query(tmp_path, schema=schema, strict="true")
    query.batches()
    fill(tmp_path, LENGTHS[1])
    with pytest.raises(pbio.PbioError, match="PBIO_MEANING_CHANGED") as caught:
        Query(tmp_path, query.offset, schema=schema, readerFormat="m@2", strict="true").batch()
    (kept,) = versions_in(caught.value.hint)
    restarted = Query(tmp_path, query.offset, schema=schema, readerFormat=kept, strict="true")
    assert restarted.batch() == [{"id": 2, "x": 3.0}]


def test_the_option_overrides_the_variable(tmp_path, monkeypatch):
    fill(tmp_path, *LENGTHS)
    monkeypatch.setenv("PBIO_STRICT", "1")
    with pytest.raises(pbio.PbioError, match="PBIO_TWO_MEANINGS"):
        pbio.read_arrow(tmp_path)
    assert column(tmp_path, "x", strict=False) == [2, 3]


def test_reads_of_the_product_itself_meet_no_doubt(tmp_path, monkeypatch, caplog, place):
    monkeypatch.setenv("PBIO_STRICT", "1")
    place(*LENGTHS)
    assert "m@2" in str(pbio.describe(tmp_path))
    assert not codes(caplog)


@pytest.mark.parametrize(("name", "value"), [("m@2", 4000), ("oldest", 4)])
def test_a_number_over_a_cut_history_is_in_doubt_and_its_id_outlasts_the_old_files(tmp_path, caplog, name, value):
    cut = pbio.evolve(typed(x=unit("m")), typed(x=unit("mm")), changes={})
    fill(tmp_path, *LENGTHS, (cut, {"x": 4e6}))
    stable = re.search("[0-9a-f]{24}", refusal("PBIO_UNSTABLE_NUMBER", tmp_path, caplog, readerFormat=name).hint)[0]
    with pytest.raises(pbio.PbioError, match="PBIO_UNSTABLE_NUMBER"):
        Query(tmp_path, readerFormat=name, strict="true").batch()
    (tmp_path / "0.ffs").unlink()
    assert column(tmp_path, "x", readerFormat=stable, strict=True)[-1] == value


def test_a_store_with_the_root_settles_a_cut_history(tmp_path):
    folder, store = tmp_path / "data", pbio.FolderStore(tmp_path / "store")
    folder.mkdir()
    fill(folder, *LENGTHS, (typed(x=unit("m")), {"x": 4000.0}))
    for form in (*M.history, M):
        store.put(form)
    assert column(folder, "x", readerFormat="m@1", formatStore=str(tmp_path / "store"), strict=True) == [2, 3, 4]


@pytest.mark.parametrize("name", ["record@1", "oldest"])
def test_the_first_version_of_a_copy_is_in_doubt(tmp_path, caplog, name):
    fill(tmp_path, *LENGTHS)
    pbio.write(pbio.read_arrow(tmp_path, readerFormat="m@2"), copy := tmp_path / "copy")
    written, first = versions_in(refusal("PBIO_UNSTABLE_NUMBER", copy, caplog, readerFormat=name).hint)
    assert column(copy, "x", readerFormat=written, strict=True) == [2000, 3000]
    assert column(copy, "x", readerFormat=first, strict=True) == [2, 3]


def test_a_history_that_release_1_1_refuses_draws_no_warning_about_it(tmp_path, caplog):
    second = pbio.evolve(typed(x="float64"), typed(x="float64"), changes={"x": "x / 100.0"})
    fill(tmp_path, (pbio.evolve(second, typed(x="float64", y="int32"), changes={}), {"x": 50.0, "y": 0}))
    assert (column(tmp_path, "x", readerFormat="m@2"), codes(caplog)) == ([50], [])


READERS = {
    "m@1": [{"id": 0, **OLD_ROW}, {"id": 1, "rh": 0.75, "a": 2, "t": 0.0}],
    "m@2": [{"id": 0, "percent": 50.0, "b": 1, "t": 273.15}, {"id": 1, **NEW_ROW}],
}


@pytest.mark.more
@pytest.mark.parametrize("reader", READERS)
def test_an_entry_that_loses_to_a_stored_step_spells_out_the_one_that_wins(tmp_path, caplog, place, reader):
    options = {**place((OLD, OLD_ROW), (WRONG, NEW_ROW)), "readerFormat": reader}
    (entries,) = entries_in(refusal("PBIO_UNUSED_TRANSFORM", tmp_path, caplog, transforms=CORRECTION, **options).hint)
    assert (entries[0]["from"], entries[0]["to"]) == ("m@2", "m@1")
    assert pbio.read_arrow(tmp_path, transforms=entries, strict=True, **options).to_pylist() == READERS[reader]
    assert len(pbio.read_arrow(tmp_path, transforms=CORRECTION, strict=True, columns=["t"], **options)) == 2


def test_an_entry_that_agrees_with_the_stored_step_is_no_doubt(tmp_path):
    fill(tmp_path, (OLD, OLD_ROW), (RIGHT, NEW_ROW))
    entries = [{"changes": {"rh": "0.01 * percent", "a": "b"}}]
    assert column(tmp_path, "rh", readerFormat="m@1", transforms=entries, strict=True) == [0.5, 0.75]


@pytest.mark.more
@pytest.mark.parametrize("reader", READERS)
def test_two_programs_are_in_doubt_in_both_directions_until_an_entry_chooses(tmp_path, caplog, place, reader):
    options = {**place((OLD, OLD_ROW), (WRONG, NEW_ROW), (RIGHT, NEW_ROW)), "readerFormat": reader}
    choices = entries_in(refusal("PBIO_TWO_PROGRAMS", tmp_path, caplog, **options).hint)
    tables = [pbio.read_arrow(tmp_path, transforms=entries, strict=True, **options) for entries in choices]
    assert [*READERS[reader], {**READERS[reader][1], "id": 2}] in [table.to_pylist() for table in tables]
    assert tables[0] != tables[1]
    assert len(pbio.read_arrow(tmp_path, strict=True, columns=["t"], **options)) == 3


def test_a_strict_stream_stops_before_the_records_of_a_second_program(tmp_path):
    fill(tmp_path, (WRONG, NEW_ROW))
    query = Query(tmp_path, readerFormat="m@1", strict="true")
    query.batch()
    fill(tmp_path, (RIGHT, NEW_ROW))
    with pytest.raises(pbio.PbioError, match="PBIO_TWO_PROGRAMS") as caught:
        query.batch()
    (entries,) = (each for each in entries_in(caught.value.hint) if "100" in each[0]["changes"]["rh"])
    restarted = Query(tmp_path, query.offset, readerFormat="m@1", strict="true", transforms=json.dumps(entries))
    assert [row["rh"] for row in restarted.batch()] == [0.75]
