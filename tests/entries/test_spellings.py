"""Wherever a type is asked for, every spelling of it works."""

from __future__ import annotations

import json
from dataclasses import dataclass

import numpy as np
import pyarrow as pa
import pytest

import pbio_spark as pbio


@dataclass
class TripInKm:
    id: int
    km: float


@dataclass
class TripInM:
    id: int
    m: float


V1, V2 = ({"trip": {"id": "int64", unit: "float64"}} for unit in ("km", "m"))
OLD = pbio.Format.of(pbio.parse_record(V1))
NEW = pbio.evolve(V1, V2, changes={"km": "m / 1000"})
IN_KM, IN_M = {"id": 7, "km": 2.5}, {"id": 7, "m": 2500.0}

WHOLE = {
    "dict": V1,
    "JSON": json.dumps(V1),
    "dataclass": TripInKm,
    "dtype": np.dtype([("id", "i8"), ("km", "f8")]),
    "schema": pa.schema([("id", pa.int64()), ("km", pa.float64())]),
    "Record": OLD.record,
    "Format": OLD,
    "Format of another machine": pbio.Format.of(OLD.record, "sparc"),
}
"""The old type in each spelling that needs nothing else."""

LABELS = {"version": "trip@1", "ID": OLD.id.hex()}


def spellings(*tables, without=()):
    cases = [pytest.param(type_, id=name) for table in tables for name, type_ in table.items() if name not in without]
    return pytest.mark.parametrize("type_", cases)


def write(path, type_, row):
    with pbio.open_writer(path, type_) as writer:
        writer.write(row)
    return path


@pytest.fixture
def space(tmp_path):
    """Its channel has one event of the new type."""
    space = pbio.ChannelSpace.create(tmp_path / "space")
    space.create_channel("trips", NEW).submit(IN_M)
    return space


@pytest.mark.more
@spellings(WHOLE, LABELS)
def test_reader_format(type_, tmp_path, space):
    assert list(pbio.read(write(tmp_path / "new.ffs", NEW, IN_M), readerFormat=type_)) == [IN_KM]
    assert list(pbio.read(space.root, channel="trips", readerFormat=[type_])) == [IN_KM]


@spellings(WHOLE)
def test_reader_format_that_no_file_has(type_, tmp_path):
    wider = write(tmp_path / "wider.ffs", {"trip": V1["trip"] | {"stops": "int32"}}, IN_KM | {"stops": 3})
    assert list(pbio.read(wider, readerFormat=type_)) == [IN_KM]


@spellings(WHOLE)
def test_the_ends_of_a_readers_transform(type_, tmp_path):
    transform = {"from": TripInM, "to": type_, "ecode": "{ old.id = new.id; old.km = new.m / 1000; }"}
    path = write(tmp_path / "new.ffs", V2, IN_M)
    assert list(pbio.read(path, readerFormat=type_, transforms=[transform])) == [IN_KM]


@spellings(WHOLE)
def test_write_format(type_, tmp_path):
    with pbio.open_writer(tmp_path / "old.ffs", WHOLE["schema"], writeFormat=type_) as writer:
        writer.write(IN_KM)
    assert list(pbio.read(tmp_path)) == [IN_KM]
    assert not isinstance(type_, pbio.Format) or pbio.read_formats(tmp_path) == [type_]


@spellings(WHOLE, LABELS, without=["dict"])  # which cannot be a key
def test_the_key_of_a_handler(type_, space):
    events = []
    space.channel("trips").subscribe({type_: events.append}, start="earliest").run()
    assert [event.values for event in events] == [IN_KM]


@pytest.mark.more
@spellings(WHOLE, LABELS)
def test_the_type_of_a_channel_and_of_events(type_, space):
    channel = space.create_channel("old", type_)
    assert space.create_channel("old", type_, exist_ok=True).id == channel.id
    channel.submit(IN_KM, format=type_)
    with channel.sender(format=type_) as sender:
        sender.send(IN_KM)
    assert [event.values for event in channel.subscribe(start="earliest").events()] == [IN_KM] * 2


@spellings(WHOLE)
def test_the_format_of_a_submission(type_, space):
    channel = space.create_channel("old", V1)
    space.publish([pbio.Submission("old", [IN_KM], type_)])
    assert [event.values for event in channel.subscribe(start="earliest").events()] == [IN_KM]


@spellings(WHOLE, LABELS)
def test_serialisers(type_):
    store = pbio.MemoryStore()
    record = pbio.PbioSerializer(NEW, store)(IN_M)
    assert pbio.PbioDeserializer(store, type_)(record) == IN_KM
    assert pbio.PbioDeserializer(store)(pbio.PbioSerializer(type_, store)(IN_KM)) == IN_KM


def test_a_readers_format_brings_its_transforms_along(tmp_path):
    """No writer has used the new version yet."""
    assert list(pbio.read(write(tmp_path / "old.ffs", V1, IN_KM), readerFormat=NEW)) == [IN_M]
    channel = pbio.ChannelSpace.create(tmp_path / "space").create_channel("trips", V1)
    channel.submit(IN_KM)
    assert [event.values for event in channel.subscribe({NEW: None}, start="earliest").events()] == [IN_M]
    assert list(pbio.read(tmp_path / "space", channel="trips", readerFormat=NEW)) == [IN_M]
    store = pbio.MemoryStore()
    assert pbio.PbioDeserializer(store, NEW)(pbio.PbioSerializer(V1, store)(IN_KM)) == IN_M


def test_from_pbio_takes_a_format_that_it_was_not_given(spark):
    frame = spark.createDataFrame(pa.table({"value": [pbio.encode(OLD, IN_KM)]}))
    schema = pbio.schema_of_pbio([OLD], {"readerFormat": NEW})
    [[trip]] = frame.select(pbio.from_pbio("value", schema, [OLD], {"readerFormat": NEW})).collect()
    assert trip.asDict() == IN_M


def test_the_names_of_two_dataclasses_need_not_agree(tmp_path):
    write(tmp_path / "1.ffs", TripInKm, IN_KM)
    write(tmp_path / "2.ffs", pbio.evolve(TripInKm, TripInM, changes={"km": "m / 1000"}), IN_M)
    assert list(pbio.read(tmp_path, readerFormat=TripInKm)) == [IN_KM] * 2
    assert list(pbio.read(tmp_path, readerFormat=TripInM)) == [IN_M] * 2
    assert pbio.read_arrow(tmp_path, formatName=["TripInKm", "TripInM"])["id"].to_pylist() == [7, 7]


def test_a_dataclass_takes_no_records_of_unrelated_names(tmp_path):
    write(tmp_path / "1.ffs", TripInKm, IN_KM)
    write(tmp_path / "2.ffs", {"run": V1["trip"]}, {"id": 8, "km": 42.2})
    assert list(pbio.read(tmp_path, readerFormat=TripInKm, onReject="drop")) == [IN_KM]
    with pytest.raises(pbio.PbioError, match="PBIO_SEVERAL_FORMATS"):
        pbio.read_arrow(tmp_path)


def test_a_version_that_is_not_there_is_named(space):
    for call in (
        lambda: space.create_channel("other", "trip@3"),
        lambda: space.channel("trips").submit(IN_M, format="trip@3"),
        lambda: space.channel("trips").subscribe({"trip@3": None}),
        lambda: pbio.PbioSerializer("trip@3", space.formats),
    ):
        with pytest.raises(pbio.PbioError, match=r"PBIO_UNKNOWN_FORMAT.*trip@3"):
            call()


@pytest.mark.parametrize("bodies", ["x", "00:00", f"{OLD.id.hex()}:{NEW.body.hex()}"])
def test_bodies_that_are_not_those_of_their_ids_are_refused(bodies, tmp_path):
    with pytest.raises(pbio.PbioError, match=r"PBIO_BAD_OPTION.*formatBodies"):
        pbio.read_arrow(write(tmp_path / "old.ffs", V1, IN_KM), formatBodies=bodies)


@spellings(WHOLE)
def test_the_format_for_a_machine(type_):
    form = pbio.Format.of(type_, "sparc")
    assert (form.byte_order, [field.name for field in form.record.fields]) == ("big", ["id", "km"])


@spellings(WHOLE)
def test_grid_events(type_):
    types = {"trip": type_}
    with pbio.GridProducer.open(types) as producer, pbio.GridConsumer.open(producer.address, types) as consumer:
        producer.publish("trip", IN_KM)
        assert consumer.query("trip").values == IN_KM
