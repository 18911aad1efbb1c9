"""Spark reads and writes a channel whose type evolves."""

import json

import pyarrow as pa
import pytest
from pyspark.sql.types import StructType

import pbio_spark as pbio
from tests.channels.sensors import PLAIN_V2, V1, V2, C, row
from tests.channels.spaces import values
from tests.channels.test_rollback import to_format
from tests.spark.by_hand import run_task, write, writer
from tests.spark.channels.query import Query
from tests.spark.channels.streams.published import EARLIEST
from tests.spark.local import load, source


@pytest.fixture
def sensors(space):
    return space.create_channel("sensors", V1)


def batch(version, n):
    return pa.RecordBatch.from_pylist([row(version, n)])


def test_a_stream_keeps_its_columns_until_it_is_loaded_again(space, sensors):
    options = {"channel": "sensors", "startingOffsets": "earliest", "filter": "{ return input.temp > 200; }"}
    running, loaded = Query(space, **options), source(space.root, **options)
    schema, start = loaded.schema(), running.offset
    sensors.submit(row(1, 1))
    assert running.batch() == [row(1, 1)]
    space.evolve_channel(sensors, V2).submit(row(2, 2))
    assert running.batch() == [row(1, 2)]
    running.planner, running.offset = loaded.streamReader(schema), start
    assert running.batch() == [row(1, 1), row(1, 2)]
    assert Query(space, channel="sensors", **EARLIEST).batch() == [row(2, 1, None), row(2, 2)]
    assert Query(space, start, readerFormat=V1.id.hex(), **options).batch() == [row(1, 1), row(1, 2)]
    assert load(space.root, channel="sensors", readerFormat="sensor@2") == [row(2, 1, None), row(2, 2)]


@pytest.mark.more
def test_a_stream_with_code_returns_to_it(space, sensors):
    options = {"channel": "sensors", "modulator": json.dumps({"filter": "{ return input.rh > 1; }"})}
    query = Query(space, **options)
    space.evolve_channel(sensors, V2).submit([row(2, 2), row(2, 4)])
    assert Query(space, query.offset, **options).batch() == query.batch() == [row(1, 4)]


@pytest.mark.more
def test_writers_of_both_versions(space, sensors):
    old = sensors.subscribe()
    write(space, batch(1, 1), channel="sensors", txnAppId="job", txnVersion=0)
    space.evolve_channel(sensors, V2)
    for number, version in enumerate((1, 1, 2)):  # the first is a retry
        write(space, batch(version, number + 1), channel="sensors", txnAppId="job", txnVersion=number)
    write(space, batch(2, 4), channel="sensors", byteOrder="big")
    write(space, batch(1, 5).append_column("to", pa.array(["sensors"])), channelColumn="to")
    assert [event.values for event in old.events()] == [row(1, n) for n in range(1, 6)]
    assert [event["site"] for event in values(space.channel(sensors))] == [None, None, "roof", "roof", None]


def test_units_name_the_version_of_columns_that_fit_two(space, sensors):
    space.evolve_channel(sensors, pbio.evolve(V1, {"sensor": {"n": "int64", "rh": "float64", "temp": C}}, changes={}))
    with pytest.raises(pbio.PbioError, match="different meanings"):
        write(space, batch(1, 1), channel="sensors")
    write(space, batch(1, 1), channel="sensors", writeFormat="sensor@1")
    noted = StructType().add("n", "long").add("rh", "double").add("temp", "double", metadata={"units": "degF"})
    made = source(space.root, channel="sensors").writer(noted, False)
    made.commit([run_task(made, 0, batch(1, 1))])
    assert [event["temp"] for event in values(space.channel(sensors))] == [100.0, 100.0]


def test_tasks_that_wrote_before_the_evolution_are_checked_at_the_commit(space, sensors):
    good, bad = (writer(space, batch(1, 0).schema, channel="sensors") for _ in range(2))
    messages = run_task(good, 0, batch(1, 10)), run_task(bad, 0, batch(1, 0))
    dividing = pbio.evolve(V1, PLAIN_V2, changes={"rh": "humidity"}, upgrade={"site": '10 / n > 1 ? "a" : "b"'})
    space.evolve_channel(sensors, dividing)
    good.commit([messages[0]])
    with pytest.raises(pbio.PbioError, match="PBIO_TRAP"):
        bad.commit([messages[1]])
    assert values(space.channel(sensors)) == [row(2, 10, "b")]


@pytest.mark.more
def test_a_query_from_channel_to_channel_runs_while_both_evolve(spark, space, sensors, tmp_path):
    copies = space.create_channel("copies", V1)
    read = spark.readStream.format("pbio").options(channel="sensors", startingOffsets="earliest").load(space.root)
    query = read.writeStream.format("pbio").options(channel="copies", checkpointLocation=str(tmp_path / "checkpoint"))
    sensors.submit(row(1, 1))
    running = query.start(space.root)
    try:
        running.processAllAvailable()
        for channel in (sensors, copies):
            space.evolve_channel(channel, V2)
        sensors.submit(row(2, 2))
        running.processAllAvailable()
    finally:
        running.stop()
    sensors.submit(row(2, 3))
    query.trigger(availableNow=True).start(space.root).awaitTermination()
    assert values(space.channel(copies)) == [row(2, n, None) for n in (1, 2, 3)]


def test_a_return_to_the_first_type_holds_after_a_restart_and_a_cut(space):
    first, wide = to_format("a"), to_format("a", "b")
    last = pbio.evolve(wide, first, changes={"b": None, "a": "a / 1000"})
    old_writer = pbio.ChannelSpace.open(space.root).create_channel("c", first, keep="subscribed")
    running = Query(space, channel="c", **EARLIEST)
    old_writer.submit({"id": 1, "a": 1.0})
    space.evolve_channel("c", wide).submit({"id": 2, "a": 2.0, "b": 0.0})
    new_writer = space.evolve_channel("c", last)
    assert [event["a"] for event in running.batch()] == [1, 2]
    offset = running.offset
    new_writer.subscribe(name="late").close()
    space.vacuum(grace=0, linger=0, cut=True)
    old_writer.submit({"id": 3, "a": 3.0})
    new_writer.submit({"id": 4, "a": 4000.0})
    restarted = Query(space, offset, channel="c", readerFormat=first.id.hex())
    assert running.batch() == restarted.batch() == [{"id": 3, "a": 3}, {"id": 4, "a": 4}]
    assert load(space.root, channel="c", readerFormat=last.id.hex()) == [{"id": 3, "a": 3000}, {"id": 4, "a": 4000}]
