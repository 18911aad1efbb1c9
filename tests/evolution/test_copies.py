"""Rows keep their meaning when they are copied between folders and channels, or the copy is refused."""

import json
import re

import pyarrow as pa
import pyarrow.parquet as pq
import pytest

import pbio_spark as pbio
from pbio_spark.base.stored_formats import UPGRADE
from pbio_spark.cli.to_records import parquet_to_records

FRACTION = {"node": {"id": "int64", "load": "float64"}}
SCHEMA = pa.schema({"id": pa.int64(), "load": pa.float64()})
PERCENT = pbio.evolve(FRACTION, FRACTION, changes={"load": "load / 100.0"})
WITH_HOST = pbio.evolve(PERCENT, {"node": {"id": "int64", "load": "float64", "host": "int32"}}, changes={})


@pytest.fixture
def space(tmp_path):
    return pbio.ChannelSpace.create(tmp_path / "space")


def loads(path, **options):
    return pbio.read_arrow(path, **options).sort_by("id")["load"].to_pylist()


def codes(caplog):
    """Of the doubts of writes. A read that names no version has its own."""
    return [code for code in re.findall(r"\[(PBIO_\w+)\]", caplog.text) if code != "PBIO_TWO_MEANINGS"]


def refusal(call, *arguments, **options):
    with pytest.raises(pbio.PbioError) as raised:
        call(*arguments, **options)
    return raised.value


def put(path, type_, row):
    path.parent.mkdir(exist_ok=True)
    with pbio.open_writer(path, type_) as writer:
        writer.write(row)


def export(space, folder, day, **options):
    pbio.write(pbio.scan(space.root, channel="in", predicate=f"id = {day}"), folder, mode="append", **options)


@pytest.mark.more
@pytest.mark.parametrize("first", [FRACTION, SCHEMA], ids=["dict", "schema"])
def test_daily_exports_of_a_channel_join_its_later_versions(space, tmp_path, caplog, first):
    folder, version = tmp_path / "out", first
    space.create_channel("in", first).submit({"id": 1, "load": 0.5})
    export(space, folder, 1)
    for day, load in [(2, 50.0), (3, 5000.0)]:
        version = pbio.evolve(version, first, changes={"load": "load / 100.0"})
        space.evolve_channel("in", version).submit({"id": day, "load": load})
        export(space, folder, day, strict=True)
    export(space, folder, 3, strict=True)
    assert loads(folder, readerFormat="record@1") == loads(folder, readerFormat="oldest") == [0.5] * 4
    assert not codes(caplog)
    assert loads(folder, readerFormat="latest") == [5000.0] * 4


def test_an_origin_outlives_the_first_files(space, tmp_path):
    folder = tmp_path / "out"
    space.create_channel("in", FRACTION).submit({"id": 1, "load": 0.5})
    export(space, folder, 1)
    (first,) = folder.glob("*.ffs")
    space.evolve_channel("in", PERCENT).submit({"id": 2, "load": 50.0})
    export(space, folder, 2)
    first.unlink()
    space.evolve_channel("in", WITH_HOST).submit({"id": 3, "load": 25.0, "host": 7})
    export(space, folder, 3, strict=True)
    assert loads(folder, readerFormat="record@1") == [0.5, 0.25]


def test_some_columns_of_a_later_version_are_refused_with_a_hint_that_works(space, tmp_path):
    folder, wider = tmp_path / "out", {"node": {**FRACTION["node"], "temp": "float64"}}
    space.create_channel("in", wider).submit({"id": 1, "load": 0.5, "temp": 1.0})
    pbio.write(pbio.scan(space.root, channel="in", columns=["id", "load"]), folder)
    space.evolve_channel("in", pbio.evolve(wider, wider, changes={"load": "load / 100.0"}))
    error = refusal(pbio.write, pbio.scan(space.root, channel="in", columns=["id", "load"]), folder, mode="append")
    assert (error.code, error.field) == ("PBIO_TAG_CONFLICT", "$.load")
    version = re.search(r'readerFormat="(\w+@\d)"', error.hint)[1]
    pbio.write(pbio.scan(space.root, channel="in", columns=["id", "load"], readerFormat=version), folder, mode="append")
    assert loads(folder) == [0.5, 0.5]


def test_files_without_an_origin_draw_a_doubt_until_the_writer_confirms_their_meaning(space, tmp_path, caplog):
    folder = tmp_path / "out"
    pbio.write(pa.table({"id": [0], "load": [50.0]}), folder)
    space.create_channel("in", PERCENT).submit({"id": 1, "load": 50.0})
    assert refusal(export, space, folder, 1, strict=True).code == "PBIO_AMBIGUOUS_VERSION"
    export(space, folder, 1)
    assert codes(caplog) == ["PBIO_AMBIGUOUS_VERSION"]
    export(space, folder, 1, strict=True, writeFormat=re.search(r'writeFormat="(\S+)"', caplog.text)[1])
    export(space, folder, 1, strict=True)
    assert loads(folder) == [50.0] * 4


def test_a_scan_of_a_channel_takes_its_version_in_a_folder_with_that_history(space, tmp_path, caplog):
    folder = tmp_path / "out"
    put(folder / "0.ffs", PERCENT, {"id": 0, "load": 50.0})
    space.create_channel("in", PERCENT).submit({"id": 1, "load": 25.0})
    export(space, folder, 1, strict=True)
    assert loads(folder, readerFormat="node@1") == [0.5, 0.25]
    table = pbio.read_arrow(space.root, channel="in")
    assert refusal(pbio.write, table, folder, mode="append", strict=True).code == "PBIO_TAG_CONFLICT"


def test_a_job_that_names_its_version_can_move_on_to_the_next(tmp_path):
    put(tmp_path / "in/1.ffs", PERCENT, {"id": 1, "load": 50.0})
    put(tmp_path / "first.ffs", FRACTION, {"id": 0, "load": 0.5})
    for source, version in [("first.ffs", "node@1"), ("in", "node@2")]:
        rows = pbio.read_arrow(tmp_path / source, readerFormat=version)
        pbio.write(rows, tmp_path / "out", mode="append", writeFormat=version, strict=True)
    assert loads(tmp_path / "out", readerFormat="node@1") == [0.5, 0.5]


def test_an_origin_of_a_later_release_is_refused_by_writers_and_skipped_by_readers(space, tmp_path):
    folder = tmp_path / "out"
    space.create_channel("in", FRACTION).submit({"id": 1, "load": 0.5})
    export(space, folder, 1, index="none")
    (file,) = folder.glob("*.ffs")
    file.write_bytes(file.read_bytes().replace(b'{"version":1,', b'{"version":2,'))
    error = refusal(export, space, folder, 1)
    assert (error.code, error.hint, loads(folder)) == ("PBIO_BAD_INDEX", UPGRADE, [0.5])


@pytest.mark.parametrize("live", [False, True], ids=["durable", "live"])
def test_a_scan_is_converted_for_a_channel_of_an_earlier_version(space, caplog, live):
    space.create_channel("in", PERCENT).submit({"id": 1, "load": 50.0})
    space.evolve_channel("in", WITH_HOST)
    target = space.create_channel("out", FRACTION, live=live)
    with target.subscribe() as subscription:
        target.submit(pbio.scan(space.root, channel="in", onUnfilled="ignore"))
        target.submit(pbio.scan(space.root, channel="in", columns=["id", "load"]))
        assert [event.values for event in subscription.events()] == [{"id": 1, "load": 0.5}] * 2
    assert not codes(caplog)


def test_a_table_with_a_conflicting_tag_is_a_doubt_that_each_version_of_the_hint_settles(space, tmp_path, caplog):
    put(tmp_path / "in.ffs", PERCENT, {"id": 1, "load": 50.0})
    table = pbio.read_arrow(tmp_path / "in.ffs", readerFormat="node@2")
    space.create_channel("out", FRACTION)
    target = pbio.ChannelSpace.open(space.root, strict=True).channel("out")
    error = refusal(target.submit, table)
    assert (error.code, error.field, loads(space.root, channel="out")) == ("PBIO_TAG_CONFLICT", "$.load", [])
    for version in re.findall(r"node@\d", error.hint):
        target.submit(table, format=version)
    assert loads(space.root, channel="out") == [0.5, 50.0]
    for _ in range(2):
        space.channel("out").submit(table)
    assert codes(caplog) == ["PBIO_TAG_CONFLICT"]


def test_a_tag_decides_between_two_meanings_of_a_channel(space):
    space.create_channel("in", PERCENT).submit({"id": 1, "load": 50.0})
    space.create_channel("out", FRACTION)
    space.evolve_channel("out", PERCENT)
    pbio.ChannelSpace.open(space.root, strict=True).channel("out").submit(pbio.read_arrow(space.root, channel="in"))
    assert loads(space.root, channel="out", readerFormat="node@1") == [0.5]


def test_a_union_keeps_the_new_fields_of_a_channel_that_it_converts(space):
    for name in "ab":
        space.create_channel(name, FRACTION).submit({"id": 1, "load": 0.5})
    space.evolve_channel("b", WITH_HOST).submit({"id": 2, "load": 25.0, "host": 7})
    rows = pbio.read_arrow(space.root, channels="b,a", onUnfilled="ignore").to_pydict()
    assert (rows["load"], rows["host"]) == ([0.5, 0.5, 0.25], [None, None, 7])
    assert loads(space.root, channels="b,a", schema=SCHEMA) == [0.5, 0.5, 0.25]
    assert loads(space.root, channels="b,a", predicate="load < 0.3") == [0.25]
    error = refusal(loads, space.root, channels="b,a", filter="{ return input.load < 0.3; }")
    assert (error.code, 'readerFormat="node@1"' in error.hint) == ("PBIO_CANNOT_MERGE", True)


def test_parquet_files_of_two_meanings_are_refused_with_a_hint_that_works(space, tmp_path):
    space.create_channel("in", FRACTION).submit({"id": 1, "load": 0.5})
    files = [str(tmp_path / f"{day}.parquet") for day in (1, 2)]
    pq.write_table(pbio.read_arrow(space.root, channel="in"), files[0])
    space.evolve_channel("in", PERCENT)
    pq.write_table(pbio.read_arrow(space.root, channel="in"), files[1])
    error = refusal(parquet_to_records, files, str(tmp_path / "both.ffs"), None)
    assert (error.code, error.file, error.field) == ("PBIO_CANNOT_MERGE", files[1], "$.load")
    assert not (tmp_path / "both.ffs").exists()
    for file in files:
        pbio.write(pq.read_table(file), tmp_path / "both", mode="append")
    assert loads(tmp_path / "both", readerFormat="oldest") == [0.5, 0.5]


def test_a_given_format_takes_nulls_with_the_option_of_its_hint(tmp_path):
    rows = pa.table({"id": [1], "load": [50.0], "host": pa.array([None], pa.int32())})
    error = refusal(pbio.write, rows, tmp_path / "out", writeFormat=WITH_HOST)
    assert (error.code, 'nulls="mask"' in error.hint) == ("PBIO_CANNOT_BE_NULL", True)
    pbio.write(rows, tmp_path / "out", writeFormat=WITH_HOST, nulls="mask", strict=True)
    assert pbio.read_arrow(tmp_path / "out", readerFormat="node@3").to_pylist() == rows.to_pylist()
    assert loads(tmp_path / "out", readerFormat="node@1") == [0.5]


def test_a_named_version_is_partitioned_by_a_copy_of_its_field(tmp_path):
    put(tmp_path / "in.ffs", PERCENT, {"id": 1, "load": 50.0})
    rows = pbio.read_arrow(tmp_path / "in.ffs", readerFormat="node@2")
    error = refusal(pbio.write, rows, tmp_path / "out", writeFormat="node@2", partitionColumns="id")
    copy = re.search(r"such as (\w+)", error.hint)[1]
    pbio.write(rows.append_column(copy, rows["id"]), tmp_path / "out", writeFormat="node@2", partitionColumns=copy)
    assert loads(tmp_path / "out", readerFormat="node@1", strict=True) == [0.5]


def test_the_hint_for_an_added_column_keeps_the_history_in_a_new_folder(tmp_path):
    put(tmp_path / "in.ffs", PERCENT, {"id": 1, "load": 50.0})
    rows = pbio.read_arrow(tmp_path / "in.ffs", readerFormat="node@2").append_column("ok", pa.array([True]))
    error = refusal(pbio.write, rows, tmp_path / "out", writeFormat="node@2")
    steps = json.loads(re.search(r"transforms=(\[.*\])", error.hint)[1])
    for _ in range(2):
        pbio.write(rows, tmp_path / "out", mode="append", transforms=steps, strict=True)
    assert loads(tmp_path / "out", readerFormat="node@1", strict=True) == [0.5, 0.5]


def test_a_computed_column_among_those_of_a_later_version_is_a_doubt(space, tmp_path):
    put(tmp_path / "in.ffs", PERCENT, {"id": 1, "load": 50.0})
    rows = pbio.read_arrow(tmp_path / "in.ffs", readerFormat="node@2").set_column(1, "load", pa.array([25.0]))
    space.create_channel("out", FRACTION)
    target = pbio.ChannelSpace.open(space.root, strict=True).channel("out")
    assert refusal(target.submit, rows).code == "PBIO_TAG_CONFLICT"
    target.submit(rows, format="node@2")
    assert loads(space.root, channel="out") == [0.25]


def test_exports_of_latest_keep_one_meaning_although_a_channel_of_schemas_has_two_names(space, tmp_path):
    version = SCHEMA
    space.create_channel("in", SCHEMA)
    for day in range(3):
        space.evolve_channel("in", version).submit({"id": day, "load": 0.5 * 100**day}, format=version)
        rows = pbio.read_arrow(space.root, channel="in", readerFormat="latest", predicate=f"id = {day}")
        pbio.write(rows, tmp_path / "out", mode="append", strict=True)
        version = pbio.evolve(version, SCHEMA, changes={"load": "load / 100.0"})
    assert loads(tmp_path / "out", readerFormat="oldest") == [0.5] * 3


def test_latest_and_oldest_resolve_for_channels_of_schemas_with_units(space):
    km, metres, mm = (pa.schema([pa.field("way", pa.float64(), metadata={"units": u})]) for u in ("km", "m", "mm"))
    for name in "ab":
        space.create_channel(name, km).submit({"way": 2.0})
    second = pbio.evolve(km, metres, changes={})
    for version in (second, pbio.evolve(second, mm, changes={})):
        space.evolve_channel("b", version)
    assert pbio.read_arrow(space.root, channel="b", readerFormat="latest")["way"].to_pylist() == [2e6]
    assert pbio.read_arrow(space.root, channels="a,b", readerFormat="oldest")["way"].to_pylist() == [2.0, 2.0]


def test_events_with_further_columns_leave_the_numbers_of_a_channel_fixed(space):
    space.create_channel("in", FRACTION).submit(pa.table({"id": [1], "load": [0.5], "shop": [7]}))
    assert loads(space.root, channel="in", readerFormat="node@1", strict=True) == [0.5]
    space.evolve_channel("in", PERCENT)
    assert loads(space.root, channel="in", readerFormat="node@2", strict=True) == [50.0]


def test_appended_nulls_draw_no_notice_about_old_releases(tmp_path, caplog):
    wider = pbio.evolve(FRACTION, {"node": {**FRACTION["node"], "host": "int32"}}, changes={})
    rows = pa.table({"id": [1], "load": pa.array([None], pa.float64()), "host": pa.array([7], pa.int32())})
    pbio.write(rows, tmp_path, mode="append", writeFormat=wider, nulls="mask")
    assert loads(tmp_path, readerFormat="node@1") == [None]
    assert not caplog.text


def test_the_hint_for_a_column_beyond_a_given_format_works(tmp_path):
    rows = pa.table({"id": [1], "load": [50.0], "shop": [7]})
    error = refusal(pbio.write, rows, tmp_path / "out", writeFormat=PERCENT)
    assert (error.code, 'formatName="node_table"' in error.hint) == ("PBIO_UNKNOWN_COLUMN", True)
    pbio.write(rows, tmp_path / "out", formatName="node", transforms=[{"to": PERCENT, "changes": {}}], strict=True)
    assert loads(tmp_path / "out", readerFormat="node@1") == [0.5]


def test_a_number_that_a_step_between_schemas_moves_is_a_doubt(space):
    space.create_channel("in", SCHEMA).submit({"id": 1, "load": 0.5})
    assert loads(space.root, channel="in", readerFormat="event@1", strict=True) == [0.5]
    space.evolve_channel("in", pbio.evolve(SCHEMA, SCHEMA, changes={"load": "load / 100.0"}))
    error = refusal(loads, space.root, channel="in", readerFormat="event@1", strict=True)
    versions = re.findall(r'readerFormat="(\w+)"', error.hint)
    assert [loads(space.root, channel="in", readerFormat=key, strict=True) for key in versions] == [[0.5], [50.0]]


def test_a_scan_continues_a_history_whose_steps_rename_the_records(tmp_path):
    second = pbio.evolve(FRACTION, {"b": FRACTION["node"]}, changes={"load": "load / 100.0"})
    third = pbio.evolve(second, {"c": FRACTION["node"]}, changes={"load": "load / 100.0"})
    for day, (version, load) in enumerate([(second, 50.0), (third, 5000.0)]):
        put(tmp_path / f"in/{day}.ffs", version, {"id": day, "load": load})
        rows = pbio.scan(tmp_path / "in", readerFormat=version, predicate=f"id = {day}")
        pbio.write(rows, tmp_path / "out", mode="append", strict=True)
    assert loads(tmp_path / "out", readerFormat=second) == [50.0, 50.0]


def test_a_copy_of_a_corrected_read_is_a_doubt_until_it_gets_the_corrected_version(tmp_path):
    wrong = pbio.evolve(FRACTION, FRACTION, changes={"load": "load / 10.0"})
    put(tmp_path / "in.ffs", wrong, {"id": 1, "load": 50.0})
    correction = [{"from": "node@2", "to": "node@1", "changes": {"load": "load / 100.0"}}]
    rows = pbio.scan(tmp_path / "in.ffs", readerFormat="node@2", transforms=correction)
    assert refusal(pbio.write, rows, tmp_path / "out", strict=True).code == "PBIO_TWO_PROGRAMS"
    pbio.write(rows, tmp_path / "out", writeFormat=PERCENT, strict=True)
    assert loads(tmp_path / "out", readerFormat="node@1") == [0.5]


def test_a_write_that_would_change_the_meaning_of_stored_rows_is_refused_with_a_hint_that_works(tmp_path):
    def nested(unit):
        return SCHEMA.append(pa.field("gps", pa.struct([pa.field("h", pa.float64(), metadata={"units": unit})])))

    def copy(day, version, **options):
        rows = pbio.scan(tmp_path / "in", readerFormat=version, predicate=f"id = {day}")
        pbio.write(rows, tmp_path / "out", mode="append", **options)

    second = pbio.evolve(nested("km"), nested("m"), changes={})
    third = pbio.evolve(second, nested("m"), changes={"load": "load / 100.0"})
    for day, (version, load) in enumerate([(second, 0.5), (third, 50.0)]):
        put(tmp_path / f"in/{day}.ffs", version, {"id": day, "load": load, "gps": {"h": 1.0}})
    copy(0, second)
    assert refusal(copy, 1, third).code == "PBIO_HISTORY_CHANGED"
    copy(1, second, strict=True)
    assert loads(tmp_path / "out", readerFormat=second) == [0.5, 0.5]


def test_the_hint_for_an_added_column_works_in_a_folder_of_an_earlier_version(tmp_path):
    put(tmp_path / "first.ffs", FRACTION, {"id": 0, "load": 0.5})
    pbio.write(pbio.scan(tmp_path / "first.ffs"), tmp_path / "out", writeFormat="node@1")
    put(tmp_path / "in.ffs", PERCENT, {"id": 1, "load": 50.0})
    rows = pbio.read_arrow(tmp_path / "in.ffs", readerFormat="node@2").append_column("ok", pa.array([True]))
    pbio.write(rows, tmp_path / "out", mode="append", transforms=[{"to": "node@2", "changes": {}}], strict=True)
    assert loads(tmp_path / "out", readerFormat="node@1") == [0.5, 0.5]
