"""A number is a position in a history. Each entry reports one that may have moved, and so does the write that moves it.

These doubts came after release 1.4.0, so they stop a job only under `strict=all`.
"""

import json
import logging
import re
from ast import literal_eval

import pandas as pd
import pyarrow as pa
import pytest

import pbio_spark as pbio
from tests.evolution.places import Channel, Folder, collect_warnings, list_doubts


def trip(unit):
    return pbio.Format.of({"trip": {"length": {"type": "float64", "units": unit}}})


KM = trip("km")
METRES, FEET = (pbio.evolve(KM, trip(unit), changes={}) for unit in ("m", "ft"))
LINKED_ARCHIVE = pbio.evolve(trip("mile"), KM, changes={})
FRACTION = pbio.Format.of({"node": {"load": "float64"}})
PERCENT = pbio.evolve(FRACTION, FRACTION, changes={"load": "load / 100.0"})


def expect_new_doubt(code, call):
    """The call fails with `strict=all`, and succeeds with one warning with `strict=true`. Returns the error."""
    with pytest.raises(pbio.PbioError) as refusal:
        call("all")
    with collect_warnings() as warnings:
        call(True)
    assert [refusal.value.code] == [doubt[1:].partition("]")[0] for doubt in list_doubts(warnings)] == [code]
    return refusal.value


def append(place, length, type_, strict=False):
    if place.kind == "channel":
        place.open(strict=strict).submit({"length": length}, format=type_)
    else:
        place.write(pd.DataFrame({"length": [length]}), writeFormat=type_, strict=strict)


def lengths(place, type_=KM):
    return sorted(row["length"] for row in place.read(type_))


@pytest.fixture
def folder(tmp_path):
    append(place := Folder(tmp_path / "folder"), 1.0, KM)
    append(place, 2000.0, METRES, "all")
    return place


@pytest.fixture
def channel(tmp_path):
    append(place := Channel(tmp_path / "space", KM), 1.0, KM)
    place.open(METRES, "all").submit({"length": 2000.0})
    return place


@pytest.fixture(params=["folder", "channel"])
def place(request):
    return request.getfixturevalue(request.param)


def test_numbers_of_a_history_that_only_grows_raise_no_doubt(place):
    append(place, 3.0, "trip@1", "all")
    append(place, 4000.0, "trip@2", "all")
    assert lengths(place) == [1, 2, 3, 4]


@pytest.mark.more
@pytest.mark.parametrize(("type_", "kilometres"), [(FEET, 3.048), (LINKED_ARCHIVE, 10_000)], ids=["fork", "backfill"])
def test_only_the_write_that_moves_numbers_is_a_doubt(place, type_, kilometres):
    expect_new_doubt("PBIO_HISTORY_CHANGED", lambda strict: append(place, 10_000.0, type_, strict))
    append(place, 10_000.0, type_, "all")
    assert lengths(place) == pytest.approx([1, 2, kilometres, kilometres])


def test_masks_for_nulls_hide_no_backfill(folder):
    def write(type_, strict):
        folder.write(pd.DataFrame({"length": [1.0, None]}), writeFormat=type_, nulls="mask", strict=strict)

    write(KM, "all")
    expect_new_doubt("PBIO_HISTORY_CHANGED", lambda strict: write(LINKED_ARCHIVE, strict))


@pytest.mark.parametrize("version", [FRACTION, PERCENT], ids=["first", "evolved"])
def test_the_id_of_a_version_names_it_in_a_folder_that_has_only_its_variant_with_masks(tmp_path, version):
    place = Folder(tmp_path / "folder")
    for name in (version, version.id.hex()):
        place.write(pd.DataFrame({"load": [1.0, None]}), writeFormat=name, nulls="mask", strict="all")
    assert place.read(version.id.hex(), strict="all") == [{"load": 1.0}, {"load": None}] * 2


def test_a_scan_that_is_written_as_an_id_brings_its_history_to_a_new_folder(place, tmp_path):
    copy = Folder(tmp_path / "copy")
    copy.write(place.scan(METRES.id.hex()), writeFormat=METRES.id.hex(), strict="all")
    assert lengths(copy, "oldest") == [1, 2]


@pytest.mark.more
def test_a_fork_is_found_in_any_file_of_a_large_folder(tmp_path):
    place = Folder(tmp_path / "folder")
    for number in range(100):
        place.send({"length": 1.0}, METRES if number == 41 else KM)
    expect_new_doubt("PBIO_HISTORY_CHANGED", lambda strict: append(place, 1.0, FEET, strict))


@pytest.mark.more
def test_the_evolution_that_forks_a_channel_is_a_doubt_and_so_are_its_numbers_at_each_entry(channel):
    expect_new_doubt("PBIO_HISTORY_CHANGED", lambda s: channel.open(strict=s).space.evolve_channel("readings", FEET))
    code = pbio.Modulator(filter="{ return input.length > 1; }")
    for call in (
        lambda strict: append(channel, 1.0, "trip@2", strict),
        lambda strict: channel.open("trip@2", strict),
        lambda strict: channel.open(strict=strict).sender(format="trip@2").close(),
        lambda strict: channel.open(strict=strict).subscribe({"trip@2": print}).close(),
        lambda strict: channel.open(strict=strict).subscribe({"trip@2": print}, modulator=code).close(),
        lambda strict: channel.save(pa.record_batch({"length": [1.0]}), writeFormat="trip@2", strict=str(strict)),
    ):
        hint = expect_new_doubt("PBIO_UNSTABLE_NUMBER", call).hint
        assert re.search(r"(\w+) \(trip@\d, length in m\)", hint)[1] == METRES.id.hex()


@pytest.mark.more
def test_a_number_is_a_doubt_after_a_backfill(place):
    append(place, 3.0, LINKED_ARCHIVE)
    expect_new_doubt("PBIO_UNSTABLE_NUMBER", lambda strict: append(place, 4.0, "trip@2", strict))
    with pytest.raises(pbio.PbioError, match="PBIO_UNSTABLE_NUMBER") as refusal:
        place.read("trip@1", strict="all")
    assert lengths(place, re.search(r"(\w+) \(trip@2, length in km\)", refusal.value.hint)[1])[:3] == [1, 2, 3]


def test_an_unknown_number_is_not_corrected_to_another(folder):
    for name, suggested in [("trip@3", []), ("trips@3", []), ("trips@2", ["trip@2"])]:
        with pytest.raises(pbio.PbioError, match="PBIO_UNKNOWN_FORMAT") as refusal:
            folder.read(name)
        assert re.findall(r"trip@\d", refusal.value.hint) == suggested


def test_a_table_with_added_columns_takes_no_number_under_the_name_of_the_hint(tmp_path):
    def write(table, name, strict, parent=KM):
        frame = pd.DataFrame({"length": [3.0], "checked": [True]})
        table.write(frame, transforms=[{"to": parent, "changes": {}}], formatName=name, strict=strict)

    shared, own = Folder(tmp_path / "shared"), Folder(tmp_path / "own")
    error = expect_new_doubt("PBIO_UNSTABLE_NUMBER", lambda strict: write(shared, "trip", strict))
    name = error.hint.partition("formatName=")[2]
    write(own, name, "all")
    write(own, name, "all")
    assert lengths(own, METRES) == [3000, 3000]
    with pytest.raises(pbio.PbioError, match="PBIO_HISTORY_CHANGED") as refusal:
        write(own, name, "all", METRES)
    assert "transforms" not in refusal.value.hint


@pytest.mark.more
@pytest.mark.parametrize("version", ["trip@2", METRES.id.hex()])
def test_a_table_with_its_own_name_finds_its_parent_in_the_tags_of_its_rows(place, tmp_path, version):
    table, rows = Folder(tmp_path / "table"), place.load(version).append_column("checked", [True, False])
    for _ in range(2):
        table.save(rows, transforms=json.dumps([{"to": version, "changes": {}}]), formatName="checked", strict="all")
    assert lengths(table) == [1, 1, 2, 2]
    assert lengths(table, "checked@1") == [1000, 1000, 2000, 2000]


@pytest.mark.more
def test_a_step_to_latest_is_a_doubt_for_a_column_that_states_no_unit(place):
    rows, step = pa.record_batch({"length": [3000.0], "checked": [True]}), [{"to": "latest", "changes": {}}]
    expect_new_doubt("PBIO_UNSTABLE_NUMBER", lambda s: place.save(rows, transforms=json.dumps(step), strict=str(s)))
    assert lengths(place) == [1, 2, 3]


def test_a_subscriber_without_a_version_hears_of_two_meanings(channel):
    received = []

    def subscribe(strict, type_=None):
        with channel.open(type_, strict).subscribe(start="earliest") as subscription:
            received.append([event.values["length"] for event in subscription.events()])

    error = expect_new_doubt("PBIO_TWO_MEANINGS", subscribe)
    for id_ in re.findall("[0-9a-f]{24}", error.hint):
        subscribe("all", id_)
    assert received == [[1000, 2000], [1, 2], [1000, 2000]]


@pytest.mark.parametrize("is_modulator", [False, True])
def test_code_from_the_handle_of_an_old_version_is_a_doubt(tmp_path, is_modulator):
    def derive(strict):
        space = pbio.ChannelSpace.create(tmp_path / str(strict), strict=strict)
        old = space.create_channel("trips", KM)
        space.evolve_channel("trips", METRES)
        code = pbio.Modulator(filter="{ return input.length < 5; }")
        return old.subscribe(modulator=code, name="a").close() if is_modulator else space.derive_channel("a", old, code)

    assert expect_new_doubt("PBIO_TWO_MEANINGS", derive).field == "$.length"


def test_only_the_warning_says_how_a_column_is_read(folder):
    with collect_warnings() as warnings:
        folder.read("latest")
    with pytest.raises(pbio.PbioError, match="PBIO_TWO_MEANINGS") as refusal:
        folder.read("latest", strict=True)
    assert ["It is read as" in text for text in (*warnings, str(refusal.value))] == [True, False]


def test_the_notice_about_release_1_1_is_logged_at_info(tmp_path, caplog):
    place = Folder(tmp_path / "folder")
    centimetres = pbio.evolve(METRES, trip("cm"), changes={})
    place.send({"length": 1.0}, centimetres)
    place.send({"length": 1.0}, pbio.evolve(centimetres, trip("m"), changes={}))
    with caplog.at_level(logging.INFO, "pbio_spark"):
        assert [row["length"] for row in place.read("trip@2", strict="all")] == [0.01, 1]
    assert {record.levelname for record in caplog.records if "1.1.0" in record.message} == {"INFO"}


def test_the_environment_can_opt_in_to_all_doubts(folder, monkeypatch):
    monkeypatch.setenv("PBIO_STRICT", "all")
    with pytest.raises(pbio.PbioError, match="PBIO_HISTORY_CHANGED"):
        append(folder, 1.0, FEET, strict=None)


def test_a_write_of_one_file_takes_strict(folder):
    path = folder.path / "one.ffs"
    pbio.write(pd.DataFrame({"length": [3000.0]}), path, writeFormat=METRES, strict="all")
    with pytest.raises(pbio.PbioError, match="PBIO_HISTORY_LOST"):
        pbio.write(pd.DataFrame({"length": [4000.0]}), path, mode="overwrite", strict=True)
    assert lengths(folder) == [1, 2, 3]


# Rows that their tags convert


def list_options(hint):
    """The option for untouched rows, and that for converted ones."""
    return [{name: value} for name, value in re.findall(r'(\w+Format)="?([\w@]+)', hint)]


@pytest.mark.more
@pytest.mark.parametrize("kind", ["export", "folder", "channel"])
@pytest.mark.parametrize("is_repeated", [False, True])
def test_both_remedies_work_for_rows_that_only_their_tags_convert(tmp_path, kind, is_repeated):
    source = Channel(tmp_path / "source", FRACTION)
    source.send({"load": 0.5}, FRACTION)
    target = Channel(tmp_path / "target", FRACTION) if kind == "channel" else Folder(tmp_path / "target")
    write = target.write if kind == "export" else target.save
    target.write(source.scan().to_arrow()) if kind == "export" else target.send({"load": 0.5}, FRACTION)
    source.evolve(PERCENT)
    if kind == "folder":
        target.send({"load": 50.0}, PERCENT)
    if is_repeated:
        expect_new_doubt("PBIO_TAG_CONFLICT", lambda strict: write(source.load(), strict=str(strict)))
    with pytest.raises(pbio.PbioError, match="PBIO_TAG_CONFLICT") as refusal:
        write(source.load(), strict="all")
    before = len(target.read("oldest"))

    untouched, converted = list_options(refusal.value.hint)
    write(source.load(untouched.pop("readerFormat", None)), strict="all", **untouched)
    write(pa.record_batch({"load": [0.5]}), strict="all", **converted)
    assert target.read("oldest") == [{"load": 0.5}] * (before + 2)


@pytest.mark.more
def test_a_session_that_is_strict_about_all_stops_a_job_that_has_converted_its_rows(spark, tmp_path):
    source, target = Channel(tmp_path / "source", PERCENT), Channel(tmp_path / "target", FRACTION)
    source.send({"load": 50.0}, PERCENT)
    read = spark.read.format("pbio").load(str(source.path), readerFormat=PERCENT.id.hex(), **source.options)
    converted = spark.createDataFrame([(0.5,)], read.schema).coalesce(1)

    def save(frame, **options):
        frame.write.format("pbio").mode("append").save(str(target.path), **target.options, **options)

    spark.conf.set("spark.pbio.strict", "all")
    try:
        with pytest.raises(Exception, match="PBIO_TAG_CONFLICT") as refusal:
            save(converted)
        as_read, as_converted = list_options(str(refusal.value))[:2]
        untagged = converted.withMetadata(*literal_eval(re.search(r"withMetadata(\(.*?\))", str(refusal.value))[1]))
        save(untagged, **as_converted)
        read.write.format("pbio").mode("append").save(str(tmp_path / "new"), **as_read)
    finally:
        spark.conf.unset("spark.pbio.strict")
    assert (
        target.read(FRACTION) == pbio.read_arrow(tmp_path / "new", readerFormat=FRACTION).to_pylist() == [{"load": 0.5}]
    )
