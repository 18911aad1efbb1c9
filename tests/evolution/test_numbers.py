"""A number is a position in a history. Each entry refuses one that may have moved, and the write that would move it."""

import json
import re
from ast import literal_eval

import pandas as pd
import pyarrow as pa
import pytest

import pbio_spark as pbio
from tests.evolution.places import Channel, Folder
from tests.spark.channels.query import Query


def trip(unit):
    return pbio.Format.of({"trip": {"length": {"type": "float64", "units": unit}}})


KM = trip("km")
METRES, FEET = (pbio.evolve(KM, trip(unit), changes={}) for unit in ("m", "ft"))
LINKED_ARCHIVE = pbio.evolve(trip("mile"), KM, changes={})
FRACTION = pbio.Format.of({"node": {"load": "float64"}})
PERCENT = pbio.evolve(FRACTION, FRACTION, changes={"load": "load / 100.0"})


def expect_refusal(code, call):
    """The call, which takes `strict`, fails with one code whatever that is. Returns the error."""
    for strict in (False, True):
        with pytest.raises(pbio.PbioError) as refusal:
            call(strict)
        assert refusal.value.code == code
    return refusal.value


def store_unchecked(place, length, type_):
    """Store a version as a sender does that does not see the others."""
    if place.kind == "channel":
        place.space.formats.put(type_)
    place.send({"length": length}, type_)


def append(place, length, type_, strict=None):
    if place.kind == "channel":
        place.open(strict=strict).submit({"length": length}, format=type_)
    else:
        place.write(pd.DataFrame({"length": [length]}), writeFormat=type_, strict=strict)


def lengths(place, type_=KM):
    return sorted(row["length"] for row in place.read(type_))


@pytest.fixture
def folder(tmp_path):
    append(place := Folder(tmp_path / "folder"), 1.0, KM)
    append(place, 2000.0, METRES)
    return place


@pytest.fixture
def channel(tmp_path):
    append(place := Channel(tmp_path / "space", KM), 1.0, KM)
    place.open(METRES).submit({"length": 2000.0})
    return place


@pytest.fixture(params=["folder", "channel"])
def place(request):
    return request.getfixturevalue(request.param)


def test_numbers_of_a_history_that_only_grows_raise_no_doubt(place):
    append(place, 3.0, "trip@1")
    append(place, 4000.0, "trip@2")
    assert lengths(place) == [1, 2, 3, 4]


@pytest.mark.more
@pytest.mark.parametrize("type_", [FEET, LINKED_ARCHIVE], ids=["fork", "backfill"])
def test_a_write_that_moves_numbers_is_refused(place, type_):
    expect_refusal("PBIO_HISTORY_CHANGED", lambda strict: append(place, 10_000.0, type_, strict))
    assert lengths(place) == [1, 2]


def test_the_hint_for_a_fork_names_the_version_to_evolve_from(place):
    error = expect_refusal("PBIO_HISTORY_CHANGED", lambda strict: append(place, 10_000.0, FEET, strict))
    assert re.search(r"whose ID is (\w+)", error.hint)[1] == METRES.id.hex()
    append(place, 10_000.0, pbio.evolve(METRES, trip("ft"), changes={}))
    assert lengths(place) == pytest.approx([1, 2, 3.048])


@pytest.mark.more
@pytest.mark.parametrize(("type_", "kilometres"), [(FEET, 3.048), (LINKED_ARCHIVE, 10_000)], ids=["fork", "backfill"])
def test_a_version_that_has_moved_numbers_goes_on(place, type_, kilometres):
    store_unchecked(place, 10_000.0, type_)
    append(place, 10_000.0, type_)
    assert lengths(place) == pytest.approx([1, 2, kilometres, kilometres])


def test_masks_for_nulls_hide_no_backfill(folder):
    def write(type_, strict=None):
        folder.write(pd.DataFrame({"length": [1.0, None]}), writeFormat=type_, nulls="mask", strict=strict)

    write(KM)
    expect_refusal("PBIO_HISTORY_CHANGED", lambda strict: write(LINKED_ARCHIVE, strict))


@pytest.mark.parametrize("version", [FRACTION, PERCENT], ids=["first", "evolved"])
def test_the_id_of_a_version_names_it_in_a_folder_that_has_only_its_variant_with_masks(tmp_path, version):
    place = Folder(tmp_path / "folder")
    for name in (version, version.id.hex()):
        place.write(pd.DataFrame({"load": [1.0, None]}), writeFormat=name, nulls="mask")
    assert place.read(version.id.hex()) == [{"load": 1.0}, {"load": None}] * 2


def test_a_scan_that_is_written_as_an_id_brings_its_history_to_a_new_folder(place, tmp_path):
    copy = Folder(tmp_path / "copy")
    copy.write(place.scan(METRES.id.hex()), writeFormat=METRES.id.hex())
    assert lengths(copy, "oldest") == [1, 2]


@pytest.mark.more
def test_a_fork_is_found_in_any_file_of_a_large_folder(tmp_path):
    place = Folder(tmp_path / "folder")
    for number in range(100):
        place.send({"length": 1.0}, METRES if number == 41 else KM)
    expect_refusal("PBIO_HISTORY_CHANGED", lambda strict: append(place, 1.0, FEET, strict))


@pytest.mark.more
def test_the_evolution_that_forks_a_channel_is_refused_and_so_are_the_numbers_of_a_fork(channel, monkeypatch):
    expect_refusal("PBIO_HISTORY_CHANGED", lambda s: channel.open(strict=s).space.evolve_channel("readings", FEET))
    monkeypatch.setattr("pbio_spark.channels.upkeep.evolution.check_evolution", lambda *_: None)
    channel.evolve(FEET)  # Stored channels may have a fork.
    code = pbio.Modulator(filter="{ return input.length > 1; }")
    for call in (
        lambda strict: append(channel, 1.0, "trip@2", strict),
        lambda strict: channel.read("trip@2", strict=strict),
        lambda _: Query(channel.path, readerFormat="trip@2", **channel.options).batch(),
        lambda strict: channel.open("trip@2", strict),
        lambda strict: channel.open(strict=strict).sender(format="trip@2").close(),
        lambda strict: channel.open(strict=strict).subscribe({"trip@2": print}).close(),
        lambda strict: channel.open(strict=strict).subscribe({"trip@2": print}, modulator=code).close(),
        lambda strict: channel.save(pa.record_batch({"length": [1.0]}), writeFormat="trip@2", strict=str(strict)),
    ):
        hint = expect_refusal("PBIO_UNSTABLE_NUMBER", call).hint
        assert re.search(r"(\w+) \(trip@\d, length in m\)", hint)[1] == METRES.id.hex()


@pytest.mark.more
def test_a_number_is_refused_after_a_backfill(place):
    store_unchecked(place, 3.0, LINKED_ARCHIVE)
    expect_refusal("PBIO_UNSTABLE_NUMBER", lambda strict: append(place, 4.0, "trip@2", strict))
    with pytest.raises(pbio.PbioError, match="PBIO_UNSTABLE_NUMBER") as refusal:
        place.read("trip@1")
    assert lengths(place, re.search(r"(\w+) \(trip@2, length in km\)", refusal.value.hint)[1])[:3] == [1, 2, 3]


def test_an_unknown_number_is_not_corrected_to_another(folder):
    for name, suggested in [("trip@3", []), ("trips@3", []), ("trips@2", ["trip@2"])]:
        with pytest.raises(pbio.PbioError, match="PBIO_UNKNOWN_FORMAT") as refusal:
            folder.read(name)
        assert re.findall(r"trip@\d", refusal.value.hint) == suggested


@pytest.mark.parametrize("name", ["trip", "checked"])
def test_a_table_with_added_columns_is_one_version_of_its_parent(tmp_path, name):
    def write():
        frame = pd.DataFrame({"length": [3.0], "checked": [True]})
        table.write(frame, transforms=[{"to": KM, "changes": {}}], formatName=name)

    table = Folder(tmp_path / "table")
    write()
    write()
    assert (lengths(table), len(pbio.read_formats(table.path))) == ([3, 3], 2)


@pytest.mark.more
@pytest.mark.parametrize("version", ["trip@2", METRES.id.hex()])
def test_a_table_with_its_own_name_finds_its_parent_in_the_tags_of_its_rows(place, tmp_path, version):
    table, rows = Folder(tmp_path / "table"), place.load(version).append_column("checked", [True, False])
    for _ in range(2):
        table.save(rows, transforms=json.dumps([{"to": version, "changes": {}}]), formatName="checked")
    assert lengths(table) == [1, 1, 2, 2]
    assert lengths(table, "checked@1") == [1000, 1000, 2000, 2000]


@pytest.mark.more
def test_a_step_to_latest_is_refused_with_the_id_to_name(place):
    def save(strict, to="latest"):
        rows = pa.record_batch({"length": [3000.0], "checked": [True]})
        place.save(rows, transforms=json.dumps([{"to": to, "changes": {}}]), strict=str(strict))

    error = expect_refusal("PBIO_UNSTABLE_NUMBER", save)
    save(True, re.search(r'"to" be "(\w+)"', error.hint)[1])
    assert lengths(place) == [1, 2, 3]


def test_a_subscriber_gets_the_meaning_of_the_id_that_its_handle_names(channel):
    for version, expected in ((KM, [1, 2]), (METRES, [1000, 2000])):
        with channel.open(version.id.hex()).subscribe(start="earliest") as subscription:
            assert [event.values["length"] for event in subscription.events()] == expected


def test_a_write_of_one_file_does_not_replace_its_history(folder):
    path = folder.path / "one.ffs"
    pbio.write(pd.DataFrame({"length": [3000.0]}), path, writeFormat=METRES)
    with pytest.raises(pbio.PbioError, match="PBIO_HISTORY_LOST"):
        pbio.write(pd.DataFrame({"length": [4000.0]}), path, mode="overwrite")
    assert lengths(folder) == [1, 2, 3]


# Rows whose tags contradict their target


def list_options(hint):
    """The option for untouched rows, and that for converted ones."""
    return [{"writeFormat": value} for value in re.findall(r'writeFormat="?([\w@]+)', hint)]


@pytest.mark.more
@pytest.mark.parametrize("kind", ["folder", "channel"])
def test_both_remedies_work_for_rows_whose_tags_contradict_the_stored_ones(tmp_path, kind):
    source = Channel(tmp_path / "source", PERCENT)
    source.send({"load": 50.0}, PERCENT)
    target = Channel(tmp_path / "target", FRACTION) if kind == "channel" else Folder(tmp_path / "target")
    target.send({"load": 0.5}, FRACTION)
    if kind == "folder":
        pbio.open_writer(target.path / "history.ffs", FRACTION, beside=[PERCENT]).close()
    rows = source.load(PERCENT.id.hex())
    error = expect_refusal("PBIO_TAG_CONFLICT", lambda strict: target.save(rows, strict=str(strict)))
    untouched, converted = list_options(error.hint)
    target.save(rows, **untouched)
    target.save(pa.record_batch({"load": [0.5]}), **converted)
    assert target.read(FRACTION) == [{"load": 0.5}] * 3


@pytest.mark.more
def test_a_job_in_spark_that_has_converted_its_rows_is_refused(spark, tmp_path):
    source, target = Channel(tmp_path / "source", PERCENT), Channel(tmp_path / "target", FRACTION)
    source.send({"load": 50.0}, PERCENT)
    read = spark.read.format("pbio").load(str(source.path), readerFormat=PERCENT.id.hex(), **source.options)
    converted = spark.createDataFrame([(0.5,)], read.schema).coalesce(1)

    def save(frame, **options):
        frame.write.format("pbio").mode("append").save(str(target.path), **target.options, **options)

    with pytest.raises(Exception, match="PBIO_TAG_CONFLICT") as refusal:
        save(converted)
    as_read, as_converted = list_options(str(refusal.value))[:2]
    untagged = converted.withMetadata(*literal_eval(re.search(r"withMetadata(\(.*?\))", str(refusal.value))[1]))
    save(untagged, **as_converted)
    read.write.format("pbio").mode("append").save(str(tmp_path / "new"), **as_read)
    assert (
        target.read(FRACTION) == pbio.read_arrow(tmp_path / "new", readerFormat=FRACTION).to_pylist() == [{"load": 0.5}]
    )
