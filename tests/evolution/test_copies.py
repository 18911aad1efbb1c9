"""Rows keep their meaning when they are copied between folders and channels, or the copy is refused."""

import json
import re

import pyarrow as pa
import pyarrow.parquet as pq
import pytest

import pbio_spark as pbio
from pbio_spark.base.stored_formats import UPGRADE
from pbio_spark.cli.to_records import parquet_to_records
from pbio_spark.formats.arrow.tags import MOVING_KEY, PLAIN_KEY

FRACTION = {"node": {"id": "int64", "load": "float64"}}
SCHEMA = pa.schema({"id": pa.int64(), "load": pa.float64()})
PERCENT = pbio.evolve(FRACTION, FRACTION, changes={"load": "load / 100.0"})
IN_PERCENT = {"node": {"id": "int64", "load": "float64", "host": "int32"}}
"""This type alone tells its version, and a read of a channel that names it gives plain tags."""
WITH_HOST = pbio.evolve(PERCENT, IN_PERCENT, changes={})


@pytest.fixture
def space(tmp_path):
    return pbio.ChannelSpace.create(tmp_path / "space")


def loads(path, **options):
    return pbio.read_arrow(path, **options).sort_by("id")["load"].to_pylist()


def refusal(call, *arguments, **options):
    with pytest.raises(pbio.PbioError) as raised:
        call(*arguments, **options)
    return raised.value


def put(path, type_, row):
    path.parent.mkdir(exist_ok=True)
    with pbio.open_writer(path, type_) as writer:
        writer.write(row)


def export(space, folder, day, version=None, **options):
    rows = pbio.scan(space.root, channel="in", readerFormat=version, predicate=f"id = {day}")
    pbio.write(rows, folder, mode="append", **options)


def find_option(name, error):
    return re.search(rf'{name}="(.*?)"', error.hint)[1]


@pytest.mark.more
@pytest.mark.parametrize("first", [FRACTION, SCHEMA], ids=["dict", "schema"])
@pytest.mark.parametrize("strict", [None, False])
def test_a_copy_refuses_a_later_meaning_with_a_hint_that_works(space, tmp_path, first, strict):
    folder = tmp_path / "out"
    space.create_channel("in", first).submit({"id": 1, "load": 0.5})
    export(space, folder, 1)
    percent = pbio.evolve(first, first, changes={"load": "load / 100.0"})
    space.evolve_channel("in", percent).submit({"id": 2, "load": 50.0})
    rows = pbio.read_arrow(space.root, channel="in", readerFormat=percent, predicate="id = 2")
    error = refusal(pbio.write, rows, folder, mode="append", strict=strict)
    assert (error.code, error.field) == ("PBIO_TAG_CONFLICT", "$.load")
    export(space, folder, 2, find_option("readerFormat", error))
    assert loads(folder) == [0.5, 0.5]


def test_an_origin_outlives_the_first_files(space, tmp_path):
    folder = tmp_path / "out"
    space.create_channel("in", FRACTION).submit({"id": 1, "load": 0.5})
    export(space, folder, 1)
    (first,) = folder.glob("*.ffs")
    export(space, folder, 1)
    first.unlink()
    space.evolve_channel("in", WITH_HOST).submit({"id": 3, "load": 25.0, "host": 7})
    assert refusal(export, space, folder, 3, IN_PERCENT).code == "PBIO_TAG_CONFLICT"
    assert loads(folder) == [0.5]


@pytest.mark.more
def test_a_copy_that_counts_from_a_later_version_does_not_take_the_numbers_of_its_source(space, tmp_path):
    """Its `record@1` is `node@2`, and its `record@2` has the very step that `node@2` has."""
    folder = tmp_path / "out"
    space.create_channel("in", PERCENT).submit({"id": 1, "load": 50.0})
    rows = pbio.read_arrow(space.root, channel="in", readerFormat=PERCENT)
    marked = pa.schema(field.with_metadata(field.metadata | {PLAIN_KEY: b"true"}) for field in rows.schema)
    pbio.write(pa.table(rows.columns, marked), folder)
    step = [{"to": "record@1", "changes": {"load": "load / 100.0"}}]
    pbio.write(pa.table({"id": [2], "load": [5000.0]}), folder, mode="append", transforms=step)
    error = refusal(export, space, folder, 1, PERCENT)
    assert error.code == "PBIO_TAG_CONFLICT"
    pbio.write(rows.to_pandas(), folder, mode="append", writeFormat=find_option("writeFormat", error))
    assert loads(folder, readerFormat="record@1") == [50.0] * 3


def test_some_columns_of_a_later_version_are_refused_with_a_hint_that_works(space, tmp_path):
    folder, wider = tmp_path / "out", {"node": {**FRACTION["node"], "temp": "float64"}}
    space.create_channel("in", wider).submit({"id": 1, "load": 0.5, "temp": 1.0})
    pbio.write(pbio.scan(space.root, channel="in", columns=["id", "load"]), folder)
    space.evolve_channel("in", pbio.evolve(wider, wider, changes={"load": "load / 100.0"}))
    rows = pbio.scan(space.root, channel="in", columns=["id", "load"], readerFormat="node@2")
    error = refusal(pbio.write, rows, folder, mode="append")
    assert (error.code, error.field) == ("PBIO_TAG_CONFLICT", "$.load")
    version = re.search(r'readerFormat="(\w+@\d)"', error.hint)[1]
    pbio.write(pbio.scan(space.root, channel="in", columns=["id", "load"], readerFormat=version), folder, mode="append")
    assert loads(folder) == [0.5, 0.5]


def test_files_without_an_origin_refuse_an_export_until_the_writer_confirms_their_meaning(space, tmp_path):
    folder = tmp_path / "out"
    pbio.write(pa.table({"id": [0], "load": [50.0], "host": pa.array([7], pa.int32())}), folder)
    space.create_channel("in", WITH_HOST).submit({"id": 1, "load": 50.0, "host": 7})
    error = refusal(export, space, folder, 1, IN_PERCENT, strict=False)
    assert error.code == "PBIO_AMBIGUOUS_VERSION"
    export(space, folder, 1, IN_PERCENT, writeFormat=find_option("writeFormat", error))
    export(space, folder, 1, IN_PERCENT)
    assert loads(folder) == [50.0] * 3


def test_some_columns_in_percent_do_not_join_fractions_without_an_origin(tmp_path):
    put(tmp_path / "out/0.ffs", FRACTION, {"id": 0, "load": 0.5})
    put(tmp_path / "in.ffs", PERCENT, {"id": 1, "load": 50.0})
    rows = pbio.scan(tmp_path / "in.ffs", readerFormat=PERCENT, columns=["load"])
    error = refusal(pbio.write, rows, tmp_path / "out", mode="append")
    assert error.code == "PBIO_AMBIGUOUS_VERSION"
    rows = pbio.scan(tmp_path / "in.ffs", readerFormat=find_option("readerFormat", error), columns=["load"])
    pbio.write(rows, tmp_path / "out", mode="append")
    assert loads(tmp_path / "out") == [0.5, 0.5]


def test_only_a_scan_of_a_channel_is_converted_for_a_folder_of_another_meaning(space, tmp_path):
    folder = tmp_path / "out"
    put(folder / "0.ffs", FRACTION, {"id": 0, "load": 0.5})
    put(folder / "1.ffs", PERCENT, {"id": 0, "load": 50.0})
    space.create_channel("in", WITH_HOST).submit({"id": 1, "load": 25.0, "host": 7})
    table = pbio.read_arrow(space.root, channel="in", readerFormat=IN_PERCENT)
    error = refusal(pbio.write, table, folder, mode="append")
    assert error.code == "PBIO_TAG_CONFLICT"
    export(space, folder, 1, IN_PERCENT)
    pbio.write(table, folder, mode="append", writeFormat=find_option("writeFormat", error))
    assert loads(folder, readerFormat=FRACTION) == [0.5, 0.5, 0.25, 0.25]


@pytest.mark.parametrize(("choice", "fraction"), [(0, 0.5), (1, 50.0)])
def test_a_tag_that_a_restarted_stream_may_have_outdated_is_not_believed(tmp_path, choice, fraction):
    put(tmp_path / "in.ffs", PERCENT, {"id": 1, "load": 50.0})
    rows = pbio.read_arrow(tmp_path / "in.ffs", readerFormat=PERCENT)
    marked = pa.schema(field.with_metadata(field.metadata | {MOVING_KEY: b"true"}) for field in rows.schema)
    pq.write_table(pa.table(rows.columns, marked), file := tmp_path / "stored.parquet")
    assert refusal(parquet_to_records, [str(file)], str(tmp_path / "out"), None).code == "PBIO_AMBIGUOUS_VERSION"
    error = refusal(pbio.write, pq.read_table(file), tmp_path / "out")
    version = re.findall(r'writeFormat="(\w+)"', error.hint)[choice]
    pbio.write(pq.read_table(file), tmp_path / "out", writeFormat=version)
    assert loads(tmp_path / "out", readerFormat=FRACTION) == [fraction]


def test_percentages_do_not_get_the_id_of_fractions_in_a_new_folder(tmp_path):
    put(tmp_path / "in.ffs", PERCENT, {"id": 1, "load": 50.0})
    rows = pbio.read_arrow(tmp_path / "in.ffs", readerFormat=PERCENT).set_column(1, "load", pa.array([25.0]))
    error = refusal(pbio.write, rows, tmp_path / "out", formatName="node")
    assert (error.code, 'writeFormat="node@2"' in error.hint) == ("PBIO_AMBIGUOUS_VERSION", True)
    pbio.write(rows, tmp_path / "out", writeFormat="node@2")
    assert loads(tmp_path / "out", readerFormat=FRACTION) == [0.25]


def test_a_job_that_names_its_version_can_move_on_to_the_next(tmp_path):
    put(tmp_path / "in/1.ffs", PERCENT, {"id": 1, "load": 50.0})
    put(tmp_path / "first.ffs", FRACTION, {"id": 0, "load": 0.5})
    for source, version in [("first.ffs", "node@1"), ("in", "node@2")]:
        rows = pbio.read_arrow(tmp_path / source, readerFormat=version)
        pbio.write(rows, tmp_path / "out", mode="append", writeFormat=version)
    assert loads(tmp_path / "out", readerFormat="node@1") == [0.5, 0.5]


def test_an_origin_of_a_later_release_is_refused_by_writers_and_skipped_by_readers(space, tmp_path):
    folder = tmp_path / "out"
    space.create_channel("in", FRACTION).submit({"id": 1, "load": 0.5})
    export(space, folder, 1, index="none", checksums=False)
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
        target.submit(pbio.scan(space.root, channel="in", readerFormat=IN_PERCENT))
        target.submit(pbio.scan(space.root, channel="in", readerFormat=IN_PERCENT, columns=["id", "load"]))
        assert [event.values for event in subscription.events()] == [{"id": 1, "load": 0.5}] * 2
    assert not caplog.text


def test_a_table_with_a_conflicting_tag_is_refused_until_it_names_a_version_of_the_hint(space, tmp_path):
    put(tmp_path / "in.ffs", PERCENT, {"id": 1, "load": 50.0})
    table = pbio.read_arrow(tmp_path / "in.ffs", readerFormat="node@2")
    target = space.create_channel("out", FRACTION)
    error = refusal(target.submit, table)
    assert (error.code, error.field, loads(space.root, channel="out")) == ("PBIO_TAG_CONFLICT", "$.load", [])
    as_read, converted = re.findall(r"format=.(\w+).", error.hint)
    target.submit(table, format=as_read)
    target.submit(pa.table(table.to_pydict()), format=converted)
    assert loads(space.root, channel="out", readerFormat=FRACTION) == [0.5, 50.0]


def test_a_tag_decides_between_two_meanings_of_a_channel(space):
    space.create_channel("in", PERCENT).submit({"id": 1, "load": 50.0})
    space.create_channel("out", FRACTION)
    space.evolve_channel("out", PERCENT)
    rows = pbio.read_arrow(space.root, channel="in", readerFormat=PERCENT)
    pbio.ChannelSpace.open(space.root).channel("out").submit(rows)
    assert loads(space.root, channel="out", readerFormat="node@1") == [0.5]


def test_a_union_of_channels_of_two_meanings_is_read_as_one_version(space):
    for name in "ab":
        space.create_channel(name, FRACTION).submit({"id": 1, "load": 0.5})
    space.evolve_channel("b", WITH_HOST).submit({"id": 2, "load": 25.0, "host": 7})
    error = refusal(loads, space.root, channels="b,a")
    assert error.code == "PBIO_TWO_MEANINGS"
    version = find_option("readerFormat", error)
    assert loads(space.root, channels="b,a", readerFormat=version) == [0.5, 0.5, 0.25]
    assert loads(space.root, channels="b,a", readerFormat=version, predicate="load < 0.3") == [0.25]
    assert pbio.read_arrow(space.root, channels="b,a", columns=["host"])["host"].to_pylist() == [None, None, 7]


def test_parquet_files_of_two_meanings_are_refused_with_a_hint_that_works(space, tmp_path):
    space.create_channel("in", FRACTION).submit({"id": 1, "load": 0.5})
    files = [str(tmp_path / f"{day}.parquet") for day in (1, 2)]
    pq.write_table(pbio.read_arrow(space.root, channel="in"), files[0])
    space.evolve_channel("in", PERCENT)
    pq.write_table(pbio.read_arrow(space.root, channel="in", readerFormat=PERCENT), files[1])
    error = refusal(parquet_to_records, files, str(tmp_path / "both.ffs"), None)
    assert (error.code, error.file, error.field) == ("PBIO_CANNOT_MERGE", files[1], "$.load")
    assert not (tmp_path / "both.ffs").exists()
    for file, version in zip(files, (FRACTION, find_option("writeFormat", error)), strict=True):
        pbio.write(pq.read_table(file), tmp_path / "both", mode="append", writeFormat=version)
    assert loads(tmp_path / "both", readerFormat="oldest") == [0.5, 0.5]


def test_a_given_format_takes_nulls_with_the_option_of_its_hint(tmp_path):
    rows = pa.table({"id": [1], "load": [50.0], "host": pa.array([None], pa.int32())})
    error = refusal(pbio.write, rows, tmp_path / "out", writeFormat=WITH_HOST)
    assert (error.code, 'nulls="mask"' in error.hint) == ("PBIO_CANNOT_BE_NULL", True)
    pbio.write(rows, tmp_path / "out", writeFormat=WITH_HOST, nulls="mask")
    assert pbio.read_arrow(tmp_path / "out", readerFormat="node@3").to_pylist() == rows.to_pylist()
    assert loads(tmp_path / "out", readerFormat="node@1") == [0.5]


def test_a_named_version_is_partitioned_by_a_copy_of_its_field(tmp_path):
    put(tmp_path / "in.ffs", PERCENT, {"id": 1, "load": 50.0})
    rows = pbio.read_arrow(tmp_path / "in.ffs", readerFormat="node@2")
    error = refusal(pbio.write, rows, tmp_path / "out", writeFormat="node@2", partitionColumns="id")
    copy = re.search(r"such as (\w+)", error.hint)[1]
    pbio.write(rows.append_column(copy, rows["id"]), tmp_path / "out", writeFormat="node@2", partitionColumns=copy)
    assert loads(tmp_path / "out", readerFormat="node@1") == [0.5]


def test_the_hint_for_an_added_column_keeps_the_history_in_a_new_folder(tmp_path):
    put(tmp_path / "in.ffs", PERCENT, {"id": 1, "load": 50.0})
    rows = pbio.read_arrow(tmp_path / "in.ffs", readerFormat="node@2").append_column("ok", pa.array([True]))
    error = refusal(pbio.write, rows, tmp_path / "out", writeFormat="node@2")
    steps = json.loads(re.search(r"transforms=(\[.*\])", error.hint)[1])
    for _ in range(2):
        pbio.write(rows, tmp_path / "out", mode="append", transforms=steps)
    assert loads(tmp_path / "out", readerFormat="node@1") == [0.5, 0.5]


def test_a_computed_column_among_those_of_a_later_version_is_refused(space, tmp_path):
    put(tmp_path / "in.ffs", PERCENT, {"id": 1, "load": 50.0})
    rows = pbio.read_arrow(tmp_path / "in.ffs", readerFormat="node@2").set_column(1, "load", pa.array([25.0]))
    space.create_channel("out", FRACTION)
    target = pbio.ChannelSpace.open(space.root).channel("out")
    assert refusal(target.submit, rows).code == "PBIO_TAG_CONFLICT"
    target.submit(rows, format="node@2")
    assert loads(space.root, channel="out", readerFormat=FRACTION) == [0.25]


def test_latest_and_oldest_resolve_for_channels_of_schemas_with_units(space):
    km, metres, mm = (pa.schema([pa.field("way", pa.float64(), metadata={"units": u})]) for u in ("km", "m", "mm"))
    for name in "ab":
        space.create_channel(name, km).submit({"way": 2.0})
    second = pbio.evolve(km, metres, changes={})
    for version in (second, pbio.evolve(second, mm, changes={})):
        space.evolve_channel("b", version)
    assert pbio.read_arrow(space.root, channel="b", readerFormat="latest", schema=mm)["way"].to_pylist() == [2e6]
    assert pbio.read_arrow(space.root, channels="a,b", readerFormat="oldest")["way"].to_pylist() == [2.0, 2.0]


def test_events_with_further_columns_leave_the_numbers_of_a_channel_fixed(space):
    space.create_channel("in", FRACTION).submit(pa.table({"id": [1], "load": [0.5], "shop": [7]}))
    assert loads(space.root, channel="in", readerFormat="node@1") == [0.5]
    space.evolve_channel("in", PERCENT)
    assert loads(space.root, channel="in", readerFormat="node@2") == [50.0]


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
    pbio.write(rows, tmp_path / "out", formatName="node", transforms=[{"to": PERCENT, "changes": {}}])
    assert loads(tmp_path / "out", readerFormat="node@1") == [0.5]


def test_a_number_that_a_step_between_schemas_moves_is_a_doubt(space):
    space.create_channel("in", SCHEMA).submit({"id": 1, "load": 0.5})
    assert loads(space.root, channel="in", readerFormat="event@1") == [0.5]
    space.evolve_channel("in", pbio.evolve(SCHEMA, SCHEMA, changes={"load": "load / 100.0"}))
    error = refusal(loads, space.root, channel="in", readerFormat="event@1")
    versions = re.findall(r'readerFormat="(\w+)"', error.hint)
    assert [loads(space.root, channel="in", readerFormat=key) for key in versions] == [[0.5], [50.0]]


def test_a_scan_continues_a_history_whose_steps_rename_the_records(tmp_path):
    second = pbio.evolve(FRACTION, {"b": FRACTION["node"]}, changes={"load": "load / 100.0"})
    third = pbio.evolve(second, {"c": FRACTION["node"]}, changes={"load": "load / 100.0"})
    for day, (version, load) in enumerate([(second, 50.0), (third, 5000.0)]):
        put(tmp_path / f"in/{day}.ffs", version, {"id": day, "load": load})
        rows = pbio.scan(tmp_path / "in", readerFormat=version, predicate=f"id = {day}")
        pbio.write(rows, tmp_path / "out", mode="append")
    assert loads(tmp_path / "out", readerFormat=second) == [50.0, 50.0]


def test_a_copy_of_a_corrected_read_is_refused_until_it_gets_the_corrected_version(tmp_path):
    wrong = pbio.evolve(FRACTION, FRACTION, changes={"load": "load / 10.0"})
    put(tmp_path / "in.ffs", wrong, {"id": 1, "load": 50.0})
    correction = [{"from": "node@2", "to": "node@1", "changes": {"load": "load / 100.0"}}]
    rows = pbio.scan(tmp_path / "in.ffs", readerFormat="node@2", transforms=correction)
    assert refusal(pbio.write, rows, tmp_path / "out").code == "PBIO_TWO_PROGRAMS"
    pbio.write(rows, tmp_path / "out", writeFormat=PERCENT)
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
    copy(1, second)
    assert loads(tmp_path / "out", readerFormat=second) == [0.5, 0.5]


def test_the_hint_for_an_added_column_works_in_a_folder_of_an_earlier_version(tmp_path):
    put(tmp_path / "first.ffs", FRACTION, {"id": 0, "load": 0.5})
    pbio.write(pbio.scan(tmp_path / "first.ffs"), tmp_path / "out", writeFormat="node@1")
    put(tmp_path / "in.ffs", PERCENT, {"id": 1, "load": 50.0})
    rows = pbio.read_arrow(tmp_path / "in.ffs", readerFormat="node@2").append_column("ok", pa.array([True]))
    pbio.write(rows, tmp_path / "out", mode="append", transforms=[{"to": "node@2", "changes": {}}])
    assert loads(tmp_path / "out", readerFormat="node@1") == [0.5, 0.5]


@pytest.mark.parametrize("options", [{}, {"filter": "{ return input.n > 0; }"}])
def test_a_number_without_a_name_is_reported_with_its_field(tmp_path, options):
    state = {"type": "enumeration32", "symbols": {"IDLE": 0, "RUN": 0x12345678}}
    old = {"pack": {"state": state, "n": "int32"}}
    new = pbio.evolve(old, {"pack": {"state": state, "root": "int32"}}, changes={"n": "root * root"})
    for name, version, row in (("1.ffs", old, {"n": 1}), ("2.ffs", new, {"root": 2})):
        with pbio.open_writer(tmp_path / name, version, checksums=False) as writer:
            writer.write(row | {"state": "IDLE" if version is old else "RUN"})
    path = tmp_path / "2.ffs"
    path.write_bytes(path.read_bytes().replace(b"\x78\x56\x34\x12", b"\7\0\0\0"))
    with pytest.raises(pbio.PbioError, match="the number 7 of the enumeration 'state' has no name"):
        pbio.read_arrow(tmp_path, **options)
