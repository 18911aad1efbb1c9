"""Spark's columns keep their tags, so no write from a channel changes the meaning of rows unasked."""

import re

import pytest

import pbio_spark as pbio
from tests.evolution.test_copies import FRACTION, PERCENT, loads
from tests.spark.channels.query import Query
from tests.spark.channels.streams.published import EARLIEST
from tests.spark.local import source


def read(reader, space, **options):
    return reader.format("pbio").options(channel="in", **options).load(space.root)


def publish(rows, space, **options):
    rows.write.format("pbio").mode("append").options(channel="out", **options).save(space.root)


def run(rows, path, checkpoint, **options):
    writer = rows.writeStream.format("pbio").options(checkpointLocation=str(checkpoint), **options)
    query = writer.start(str(path))
    try:
        query.processAllAvailable()
    finally:
        query.stop()


@pytest.fixture
def percentages(space):
    space.create_channel("in", PERCENT).submit({"id": 1, "load": 50.0})
    space.create_channel("out", FRACTION)
    return space


@pytest.mark.more
def test_a_stream_of_a_later_version_names_it_for_its_output(spark, percentages, tmp_path):
    rows = read(spark.readStream, percentages, readerFormat="node@2", **EARLIEST)
    with pytest.raises(Exception, match="PBIO_TAG_CONFLICT") as refusal:
        run(rows, percentages.root, tmp_path / "checkpoint", channel="out")
    as_read = re.search(r"writeFormat=(\w+)", str(refusal.value))[1]
    run(rows, percentages.root, tmp_path / "checkpoint", channel="out", writeFormat=as_read)
    assert loads(percentages.root, channel="out", readerFormat="node@1") == [0.5]


def test_a_computed_column_has_the_meaning_of_write_format(spark, percentages):
    rows = read(spark.read, percentages, readerFormat="node@2")
    fractions = rows.withColumn("load", rows.load / 100)
    with pytest.raises(Exception, match="PBIO_TAG_CONFLICT"):
        publish(fractions, percentages)
    publish(fractions, percentages, writeFormat="node@1")
    publish(rows.withColumn("load", rows.load / 2), percentages, writeFormat="node@2")
    assert loads(percentages.root, channel="out", readerFormat="node@1") == [0.5, 0.25]


@pytest.mark.more
def test_a_tag_that_contradicts_write_format_must_be_dropped(spark, percentages):
    rows = read(spark.read, percentages, readerFormat="node@2")
    with pytest.raises(Exception, match="PBIO_TAG_CONFLICT") as refusal:
        publish(rows, percentages, writeFormat="node@1", strict=False)
    dropping, version = re.search(r"(withMetadata\(.*\)) and writeFormat=(\w+)", str(refusal.value)).groups()
    publish(eval(f"rows.{dropping}"), percentages, writeFormat=version)
    assert loads(percentages.root, channel="out", readerFormat="node@1") == [50.0]


@pytest.mark.more
def test_a_running_stream_goes_on_with_its_tags_when_its_output_evolves(spark, space, tmp_path):
    source = space.create_channel("in", FRACTION)
    space.create_channel("out", FRACTION)
    writer = read(spark.readStream, space, readerFormat="node@1", **EARLIEST).writeStream.format("pbio")
    query = writer.options(checkpointLocation=str(tmp_path / "checkpoint"), channel="out").start(space.root)
    try:
        for load in (0.5, 0.25):
            source.submit({"id": 1, "load": load})
            query.processAllAvailable()
            space.evolve_channel("out", PERCENT)
    finally:
        query.stop()
    assert loads(space.root, channel="out", readerFormat="node@2") == [50, 25]


def test_a_restart_is_refused_if_latest_has_moved_to_another_meaning(space):
    space.create_channel("in", FRACTION).submit({"id": 1, "load": 0.5})
    options = {"channel": "in", **EARLIEST}
    query = Query(space, readerFormat="latest", **options)
    query.batch()
    space.evolve_channel("in", PERCENT).submit({"id": 2, "load": 25.0})
    with pytest.raises(pbio.PbioError, match=r"(?s)PBIO_TAG_CONFLICT.*readerFormat=node@1"):
        Query(space, query.offset, readerFormat="latest", strict=False, **options).batch()
    assert Query(space, query.offset, readerFormat="node@1", **options).batch() == [{"id": 2, "load": 0.25}]


def test_a_stream_of_a_pattern_keeps_its_meaning_when_channels_of_other_versions_join(space):
    space.create_channel("site-a", PERCENT).submit({"id": 1, "load": 50.0})
    options = {"channelPattern": "site-.*", **EARLIEST}
    query, columns = Query(space, **options), source(space.root, **options).schema()
    assert query.batch() == [{"id": 1, "load": 50.0}]
    space.create_channel("site-b", FRACTION).submit({"id": 2, "load": 0.25})
    assert query.batch() == [{"id": 2, "load": 25.0}]
    space.channel("site-b").submit({"id": 3, "load": 0.75})
    with pytest.raises(pbio.PbioError, match="PBIO_CANNOT_MERGE"):
        Query(space, query.offset, **options).batch()
    assert Query(space, query.offset, columns, **options).batch() == [{"id": 3, "load": 75.0}]
