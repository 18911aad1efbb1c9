"""Every writer stores a format's history: the newest records alone can be read as the oldest type."""

from __future__ import annotations

import json

import pyarrow as pa
import pytest

import pbio_spark as pbio
from pbio_spark.connectors.gateways.evpath import Stone
from tests.c.compilers import STRICT, needed, run
from tests.channels.live.conftest import runtime
from tests.connectors.gateways.evpath.streams import running

__all__ = ["runtime"]

V1, V2, V3 = ({"trip": {"id": "int64", unit: "float64"}} for unit in ("km", "m", "cm"))
SECOND = pbio.evolve(V1, V2, "{ old.id = new.id; old.km = new.m / 1000; }")
NEWEST = pbio.evolve(SECOND, V3, "{ old.id = new.id; old.m = new.cm / 100; }")
ROW, AS_OLDEST = {"id": 7, "cm": 250_000.0}, {"id": 7, "km": 2.5}
IDS = {form.id for form in (NEWEST, *NEWEST.history)}


def ids(formats):
    return {form.id for form in formats}


@pytest.fixture
def model(tmp_path):
    """A file of the newest format, from which other writers take it."""
    with pbio.open_writer(tmp_path / "model.ffs", NEWEST) as writer:
        writer.write(ROW)
    return tmp_path / "model.ffs"


def file_writer(path, model, request):
    with pbio.FileWriter(path, indexed=True) as writer:
        writer.data(NEWEST, ROW)


def appending(path, model, request):
    with pbio.FileWriter(path) as writer:
        writer.describe(pbio.Format.from_body(NEWEST.body))
    with pbio.open_writer(path, NEWEST, append=True) as writer:
        writer.write(ROW)


def read_formats(path, model, request):
    with pbio.open_writer(path, pbio.read_formats(model)[0]) as writer:
        writer.write(ROW)


def write_format_of_a_file(path, model, request):
    with pbio.open_writer(path, pa.Table.from_pylist([ROW]).schema, writeFormat=model) as writer:
        writer.write(ROW)


def write_format_of_a_store(path, model, request):
    store = pbio.FolderStore(path.parent / "store")
    store.put(NEWEST)
    schema = pa.Table.from_pylist([ROW]).schema
    with pbio.open_writer(path, schema, writeFormat=NEWEST.id.hex(), formatStore=store) as writer:
        writer.write(ROW)


def format_of_a_channel(path, model, request):
    pbio.ChannelSpace.create(path.parent / "space").create_channel("trips", NEWEST)
    with pbio.open_writer(path, pbio.ChannelSpace.open(path.parent / "space").channel("trips").format) as writer:
        writer.write(ROW)


def convert_like(path, model, request):
    path.with_suffix(".jsonl").write_text(json.dumps(ROW))
    assert request.getfixturevalue("pbio")("convert", path.with_suffix(".jsonl"), "-o", path, "--like", model).code == 0


def write_a_scan(path, model, request):
    pbio.write(pbio.scan(model, readerFormat="latest"), path)


def convert_records(path, model, request):
    assert request.getfixturevalue("pbio")("convert", model, "-o", path).code == 0


def generated_c(path, model, request):
    assert request.getfixturevalue("pbio")("generate", "c", model, "-o", path.parent / "trip.h").code == 0
    program = """#include "trip.h"
    int main(void) {
        struct pbio_writer writer;
        const struct trip record = {7, 250000.0};
        return pbio_open(&writer, pbio_to_file, stdout) || trip_write(&writer, &record);
    }\n"""
    path.write_bytes(run(needed("gcc", "-std=c99", *STRICT), program, path.parent))


@pytest.mark.more
@pytest.mark.parametrize(
    "write",
    [
        *(file_writer, appending, read_formats, write_format_of_a_file, write_format_of_a_store),
        *(format_of_a_channel, convert_like, generated_c, write_a_scan, convert_records),
    ],
)
def test_a_file_describes_the_history_of_its_format(write, model, tmp_path, request):
    write(path := tmp_path / "trips.ffs", model, request)
    assert pbio.read_arrow(path, readerFormat=V1).to_pylist() == [AS_OLDEST]
    assert pbio.read_arrow(path).to_pylist() == [ROW]
    assert pbio.read_formats(path) == [NEWEST, *NEWEST.history]


def test_spark_stores_the_history_in_each_file_and_in_the_store(spark, model, tmp_path):
    frame = spark.createDataFrame(pa.Table.from_pylist([ROW]))
    frame.write.format("pbio").mode("append").save(str(tmp_path / "files"), writeFormat=str(model))
    assert pbio.read_arrow(tmp_path / "files", readerFormat=V1).to_pylist() == [AS_OLDEST]
    pbio.to_pbio("trip", frame.schema, {"writeFormat": model, "formatStore": tmp_path / "store"})
    assert ids(pbio.FolderStore(tmp_path / "store")) == IDS


def submit(channel):
    channel.submit([ROW], format=NEWEST)


def submit_columns(channel):
    channel.submit(pa.Table.from_pylist([ROW]), format=NEWEST)


def send(channel):
    with channel.sender(format=NEWEST) as sender:
        sender.send(ROW)


@pytest.mark.parametrize("publish", [submit, submit_columns, send])
@pytest.mark.parametrize("live", [False, True])
def test_a_channel_gets_the_versions_between_the_events_and_its_type(publish, live, tmp_path):
    channel = pbio.ChannelSpace.create(tmp_path).create_channel("trips", V1, live=live)
    with pbio.ChannelSpace.open(tmp_path).channel("trips").subscribe() as subscription:
        publish(channel)
        assert [event.values for event in subscription.events()] == [AS_OLDEST]
    assert ids(pbio.FolderStore(tmp_path)) == IDS


def test_rejected_events_leave_no_format_in_the_space(tmp_path):
    channel = pbio.ChannelSpace.create(tmp_path).create_channel("trips", {"trip": {"driver": "string"}})
    with pytest.raises(pbio.PbioError, match="PBIO_REJECTED"):
        submit(channel)
    assert list(pbio.FolderStore(tmp_path)) == [channel.format]


def test_the_history_passes_from_a_thin_sender_through_a_gateway(tmp_path):
    channel = pbio.ChannelSpace.create(tmp_path / "here").create_channel("trips", NEWEST)
    channel.submit([ROW])
    there = pbio.ChannelSpace.create(tmp_path / "there")
    subscription = there.create_channel("trips", V1).subscribe()
    with running(there, pbio.ThinSettings(stones={3: Stone("trips")})) as gateway:
        pbio.ThinSender(channel, gateway.address, 3).run()
    assert [event.values for event in subscription.events()] == [AS_OLDEST]


def test_a_serialiser_stores_the_history(tmp_path):
    for store in (tmp_path, pbio.MemoryStore()):
        record = pbio.PbioSerializer(NEWEST, store)(ROW)
        assert pbio.PbioDeserializer(store, pbio.parse_record(V1))(record) == AS_OLDEST


@pytest.mark.more
def test_a_topic_stores_the_history(broker, topic):
    pbio.KafkaStore(f"kafka://{broker}/{topic}").put(NEWEST)
    assert ids(pbio.KafkaStore(f"kafka://{broker}/{topic}")) == IDS


def test_a_file_without_records_has_the_columns_of_its_own_format(tmp_path, request):
    pbio.open_writer(tmp_path / "empty.ffs", NEWEST).close()
    assert pbio.read_arrow(tmp_path).column_names == ["id", "cm"]
    assert request.getfixturevalue("pbio")("schema", tmp_path).out.split() == [
        *("trip", "{", "id:", "int64", "cm:", "float64", "}")
    ]


def test_versions_keep_their_numbers_when_old_files_expire(model):
    versions = {row["format_id"]: (row["version"], row["records"]) for row in pbio.describe(model).versions}
    assert [versions[form.id.hex()] for form in (NEWEST, *NEWEST.history)] == [
        ("trip@3", 1),
        ("trip@2", 0),
        ("trip@1", 0),
    ]
    assert pbio.read_arrow(model, readerFormat="trip@2").to_pylist() == [{"id": 7, "m": 2500.0}]


def test_a_history_does_not_decide_which_version_is_the_last(tmp_path):
    rows = [(NEWEST, ROW), (NEWEST.history[1], AS_OLDEST), (SECOND, {"id": 7, "m": 2500.0})]
    for number, (form, row) in enumerate(rows):
        with pbio.open_writer(tmp_path / f"{number}.ffs", form) as writer:
            writer.write(row)
    assert pbio.read_arrow(tmp_path, mergeSchema=False).column_names == ["id", "m"]
