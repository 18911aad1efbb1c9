"""All calls read the names and the values of their options in the same way."""

from __future__ import annotations

import json
import re
from dataclasses import fields

import fsspec
import pyarrow as pa
import pytest
from fsspec.implementations.memory import MemoryFileSystem

import pbio_spark as pbio
from pbio_spark.connectors.bp5.table.options import Bp5Options
from pbio_spark.tables.options.from_python import options_to_strings
from pbio_spark.tables.options.options import OLDER_NAMES, Options, option_name

LOAD = {"Load": {"load": "float64"}}
ROWS = [{"load": 0.5}]


@pytest.fixture
def folder(tmp_path):
    pbio.write(pa.Table.from_pylist(ROWS), tmp_path / "loads", format_name="Load")
    return tmp_path / "loads"


@pytest.fixture
def channel(tmp_path):
    channel = pbio.ChannelSpace.create(tmp_path / "space", existOk=True).create_channel("loads", LOAD)
    channel.submit(ROWS, delivery="SYNC", syncTimeout=5)
    return channel


def error_of(call, *arguments, **options):
    with pytest.raises(pbio.PbioError) as caught:
        call(*arguments, **options)
    return caught.value


@pytest.mark.parametrize("table", [Options, Bp5Options])
def test_every_option_has_a_name_in_snake_case(table):
    names = [entry.name for entry in fields(table) if entry.name not in OLDER_NAMES]
    assert list(options_to_strings(dict.fromkeys(names, "x"), table)) == list(map(option_name, names))


@pytest.mark.parametrize("name", ["readerFormat", "reader_format", "readerformat"])
def test_reads_take_a_format_under_each_spelling(tmp_path, name):
    with pbio.open_writer(tmp_path / "a.ffs", LOAD, null_value=0.5) as writer:
        writer.write({"load": None})
    options = {name: pbio.evolve(LOAD, {"Load": {"percent": "float64"}}, changes={"load": "percent / 100"})}
    assert list(pbio.read(tmp_path, **options)) == [{"percent": 50.0}]
    for read in (pbio.scan, pbio.read_arrow, pbio.read_batches):
        assert pa.table(read(tmp_path, **options)).to_pylist() == [{"percent": 50.0}]


def test_options_within_options_take_snake_case(tmp_path):
    (tmp_path / "a.bin").write_bytes(b"\1\2")
    header = {"*.bin": {"c_header": "struct s { unsigned char n; };", "skip_bytes": 1}}
    assert list(pbio.read(tmp_path, c_header=header)) == [{"n": 2}]


def test_a_subscription_takes_the_spellings_of_a_read(channel):
    with channel.subscribe(start="EARLIEST", onReject="DROP", mode="failfast", skipBlocks="false") as subscription:
        assert [event.values for event in subscription.events()] == ROWS


def test_an_option_under_two_spellings_is_an_error(folder, channel):
    errors = [
        error_of(pbio.scan, folder, readerFormat="latest", reader_format="oldest"),
        error_of(pbio.describe, folder, formatName="Load", format_name="Load"),
        error_of(channel.subscribe, onReject="drop", on_reject="fail"),
        error_of(channel.space.derive_channel, "busy", channel, maxCost=5, max_cost=6),
        error_of(pbio.scan, folder, storage_options={"key": "hidden"}, **{"storage.key": "hidden"}),
        error_of(pbio.ChannelSpace.open, "memory://space", storage_options={"key": "hidden"}, key="hidden"),
    ]
    for error in errors:
        assert (error.code, "one option" in error.reason, "hidden" in str(error)) == ("PBIO_BAD_OPTION", True, False)


@pytest.mark.more
@pytest.mark.parametrize(("given", "meant"), [("false", False), (0, False), (1, True), ("True", True), ("ALL", True)])
def test_strict_means_the_same_everywhere(folder, channel, given, meant):
    assert pbio.ChannelSpace.open(channel.space.root, strict=given).strict == meant
    assert pbio.scan(folder, strict=given).count() == 1
    old, new = {"r": {"t": "int64"}}, {"r": {"n": "int64", "price": "decimal(10,2)"}}

    def is_refused(expression):
        try:
            pbio.evolve(old, new, changes={"t": expression}, strict=given)
        except pbio.PbioError:
            return True
        return False

    assert is_refused("price + 1") == is_refused("n * 10^3") == meant


def test_evolve_keeps_the_texts_of_strict_that_were_right_in_1_6():
    old, new = {"r": {"t": "int64"}}, {"r": {"price": "decimal(10,2)"}}
    assert pbio.evolve(old, new, changes={"t": "price + 1"}, strict="").name == "r"
    assert error_of(pbio.evolve, old, new, changes={"t": "price + 1"}, strict="yes").code == "PBIO_DOUBTFUL_SCALE"


def test_a_flag_that_is_given_as_text_means_what_it_says(tmp_path):
    for append, rows in ("false", ROWS), ("TRUE", ROWS * 2), ("Yes", ROWS * 3), ("False", ROWS), ("", ROWS):
        with pbio.open_writer(tmp_path / "a.ffs", LOAD, append=append) as writer:
            writer.write(ROWS)
        assert list(pbio.read(tmp_path / "a.ffs")) == rows
    space = pbio.ChannelSpace.create(tmp_path / "space")
    space.create_channel("loads", LOAD, live="false").submit(ROWS)
    assert list(pbio.read(space.root, channel="loads")) == ROWS
    for truth in "true", "1", "on":
        assert space.create_channel("loads", LOAD, existOk=truth).name == "loads"
    assert error_of(space.create_channel, "loads", LOAD, exist_ok="false").code == "PBIO_CHANNEL_EXISTS"
    assert error_of(space.create_channel, "loads", LOAD, exist_ok="no").code == "PBIO_BAD_OPTION"
    assert error_of(pbio.open_writer, tmp_path / "a.ffs", LOAD, append="no").code == "PBIO_BAD_OPTION"


def test_a_bad_value_is_the_same_error_everywhere(tmp_path):
    errors = [
        error_of(pbio.scan, tmp_path, strict="maybe"),
        error_of(pbio.write, pa.Table.from_pylist(ROWS), tmp_path / "copy", strict="maybe"),
        error_of(pbio.evolve, LOAD, LOAD, changes={}, strict="maybe"),
        error_of(pbio.ChannelSpace.create, tmp_path / "space", strict="maybe"),
    ]
    assert ({error.code for error in errors}, len(set(map(str, errors)))) == ({"PBIO_BAD_OPTION"}, 1)
    assert not list(tmp_path.iterdir())


def test_storage_options_reach_the_file_system_unchanged(tmp_path, monkeypatch):
    given = {"storage_options": {"myCredential": object(), "use_ssl": "false"}}
    root = f"memory://{tmp_path.name}"
    fsspec.filesystem("memory").pipe_file(f"{root}/a.h", b"struct s { int n; };")
    initialize = MemoryFileSystem.__init__

    def check(self, **arguments):
        assert given["storage_options"].items() <= arguments.items()
        initialize(self, **arguments)

    monkeypatch.setattr(MemoryFileSystem, "cachable", False)
    monkeypatch.setattr(MemoryFileSystem, "__init__", check)
    pbio.write(pa.Table.from_pylist(ROWS), f"{root}/loads", **given)
    assert list(pbio.read(f"{root}/loads", **given)) == ROWS
    assert [version["records"] for version in pbio.describe(f"{root}/loads", **given).versions] == [1]
    with pbio.open_writer(f"{root}/a.ffs", LOAD, **given) as writer:
        writer.write(ROWS)
    assert pbio.read_formats(f"{root}/a.ffs", **given) == [writer.format]
    record = pbio.PbioSerializer(LOAD, f"{root}/store", **given)(ROWS[0])
    assert pbio.PbioDeserializer(f"{root}/store", **given)(record) == ROWS[0]
    assert list(pbio.FolderStore(f"{root}/store", **given)) == [writer.format]
    pbio.ChannelSpace.create(f"{root}/space", **given).create_channel("loads", LOAD).submit(ROWS)
    assert pbio.scan(f"{root}/space", channel="loads", **given).to_arrow().to_pylist() == ROWS
    assert pbio.Format.from_c(f"{root}/a.h", **given).name == "s"


def follow(hint, start, **names):
    """The value of the expression in a hint that begins with `start`."""
    return eval(re.search(f"`({re.escape(start)}.*?)`", hint)[1], {"pbio": pbio, "json": json, **names})


def test_the_hint_for_a_printed_type_works(folder):
    record, form = pbio.parse_record(LOAD), pbio.read_formats(folder)[0]
    for value, start in ((record, "pbio."), (form, "form."), ([form], "json.")):
        hint = error_of(pbio.scan, folder, readerFormat=str(value)).hint
        assert list(pbio.read(folder, readerFormat=follow(hint, start, value=value, form=value))) == ROWS


@pytest.mark.spark
def test_spark_takes_dicts_and_lists_and_says_how_to_give_a_format(spark, folder):
    def read(**options):
        return [row.asDict() for row in spark.read.format("pbio").options(**options).load(str(folder)).collect()]

    wider = {"Load": {"load": "float64", "up": "boolean"}}
    assert read(readerFormat=wider, defaults={"up": True}, formatName=["Load"]) == [{"load": 0.5, "up": True}]
    old = pbio.read_formats(folder)[0]
    form = pbio.evolve(old, {"Load": {"percent": "float64"}}, changes={"load": "percent / 100"})
    with pytest.raises(Exception, match="PBIO_BAD_OPTION") as caught:
        read(readerFormat=form)
    name, bodies = (follow(str(caught.value), start, form=form) for start in ("form.", '",".join'))
    assert read(readerFormat=name, formatBodies=bodies) == [{"percent": 50.0}]


@pytest.mark.more
@pytest.mark.spark
def test_files_may_be_archived_as_the_hint_for_clean_source_says(spark, folder, tmp_path):
    for name in ("cleanSource", "sourceArchiveDir"):
        assert "availableNow=True" in error_of(pbio.scan, folder, **{name: "archive"}).hint

    def run():
        sink = spark.readStream.format("pbio").schema("load double").load(str(folder)).writeStream
        sink = sink.option("checkpointLocation", str(tmp_path / "checkpoint")).trigger(availableNow=True)
        sink.start(str(tmp_path / "copy"), "parquet").awaitTermination()

    run()
    (file,) = folder.glob("*.ffs")
    file.rename(tmp_path / file.name)
    pbio.write(pa.table({"load": [2.0]}), folder / "later.ffs", formatName="Load")
    run()
    assert sorted(row.load for row in spark.read.parquet(str(tmp_path / "copy")).collect()) == [0.5, 2.0]
