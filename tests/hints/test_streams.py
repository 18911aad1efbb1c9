"""The hints of Spark's streams and writers, without a JVM."""

import os
from pathlib import Path

import pyarrow as pa
import pytest

import pbio_spark as pbio
from tests.hints.following import Hint, measured, put, read, to_options
from tests.spark import by_hand
from tests.spark.channels.query import Query, columns
from tests.spark.ingest.job import Job
from tests.spark.local import load

KM = measured("km")
METRES = pbio.evolve(KM, measured("m"), changes={})
LENGTHS = columns(("x", pa.float64()))
ONE, TWO = (pa.record_batch({"x": [value]}) for value in (1.0, 2.0))


def write_older_batch(text):
    by_hand.stage("in", 1, TWO, **to_options(text))()
    return read()["x"]


def create_channel():
    return pbio.ChannelSpace.create("in").create_channel("c", KM)


def publish(text, **options):
    by_hand.write("in", ONE, channel="c", **options | to_options(text))
    return read(channel="c")["x"]


def publish_in_mode(mode):
    writer = by_hand.writer("in", ONE.schema, mode != "append", channel="c")
    writer.commit([by_hand.run_task(writer, 0, ONE)])
    return read(channel="c")["x"]


HINTS = [
    Hint(write_older_batch, r"failOnDataLoss=\w+", [1], given=lambda: by_hand.stage("in", 3, ONE)()),
    Hint(publish, "(writeFormat=)name@N", [1], "writeFormat=1.ffs", r"\1r@1", create_channel),
    Hint(publish_in_mode, r'mode\("(\w+)"\)', [1], "overwrite", given=create_channel),
]


@pytest.mark.parametrize("hint", HINTS, ids=str)
def test_the_hint_of_a_writer_stores_the_right_rows(hint, caplog):
    assert hint.follow(caplog) == hint.expected


@pytest.mark.parametrize(
    ("first", "later", "pattern"),
    [
        ({"readerFormat": "latest"}, {}, r"keep the version with (\S+)"),
        ({"schema": LENGTHS}, {"readerFormat": METRES.id.hex()}, r"to keep the meaning, give (\w+=\w+)"),
    ],
)
def test_the_hint_at_a_restart_keeps_the_unit(caplog, first, later, pattern):
    put(KM, {"x": 1})
    query = Query(Path("in"), **first)
    query.batches()
    Path("in/1.ffs").unlink()
    put(METRES, {"x": 2000}, path="in/2.ffs")

    def restart(text):
        return Query(Path("in"), query.offset, **first | later | to_options(text)).batch()

    assert Hint(restart, pattern, None).follow(caplog) == [{"x": 2}]


def test_a_stream_whose_inferred_columns_name_another_version_keeps_its_scale(caplog):
    job, plain = Job(Path("in"), schemaInference=True), {"r": {"x": "float64"}}
    job.land(plain, {"x": 1})
    job.run()
    job.archive()
    job.land(pbio.evolve(plain, plain, changes={"x": "x / 100.0"}), {"x": 200})

    def restart(text):
        return job.run(**to_options(text))

    assert Hint(restart, r"give (\S+); or, if no file", None).follow(caplog) == [{"x": 2}]


def test_a_stream_of_latest_keeps_its_unit_with_the_hinted_schema_location(caplog):
    job = Job(Path("in"))
    job.land(KM, {"x": 1})
    job.run(readerFormat="latest")
    job.land(METRES, {"x": 2000})
    hint = Hint(
        lambda text: job.run(**to_options(text)), r"(\S+) in place of", [{"x": 2}], "readerFormat=latest", r"\1=schema"
    )
    assert hint.follow(caplog) == hint.expected


@pytest.mark.parametrize("pattern", ['as to (".*?")', 'or (".*?"), and'])
def test_a_stored_column_is_widened_as_hinted(caplog, pattern):
    job = Job(Path("in"), **{"pbio.schemaLocation": "schema"})
    job.land({"r": {"x": "int32"}}, {"x": 1})
    job.run()
    job.land({"r": {"x": "int64"}}, {"x": 2**40})

    def run_with(type_):
        last = max(Path("schema").glob("*.json"))
        last.write_text(last.read_text().replace('"integer"', type_))
        return job.run()

    assert Hint(run_with, pattern, None, '"integer"').follow(caplog) == [{"x": 2**40}]


@pytest.mark.parametrize("pattern", [r"startingOffsets=\S+", r"failOnDataLoss=\w+"])
@pytest.mark.parametrize("is_stream", [False, True])
def test_a_modulator_with_state_can_start_after_the_stored_events(caplog, pattern, is_stream):
    channel = create_channel()
    channel.submit({"x": 1})

    def read_new(text):
        options = {"channel": "c", "modulator": "{ static int n = 0; return ++n; }", "startingOffsets": "earliest"}
        options |= to_options(text)
        query = Query(Path("in"), subscriber="board", **options) if is_stream else load("in", **options)
        channel.submit({"x": 2})
        return query.batch() if is_stream else load("in", **options)

    assert Hint(read_new, pattern, None).follow(caplog) == [{"x": 2}]


def test_a_batch_with_a_modulator_can_end_after_the_commit_that_its_end_divides(caplog):
    def read_high(text):
        return load("in", channel="c", modulator="{ return input.x > 1; }", **to_options(text))

    channel = create_channel()
    read_high("")
    version = channel.submit([{"x": 1}, {"x": 2}, {"x": 3}]).version
    hint = Hint(read_high, r"endingOffsets=\S+", None, f"endingOffsets={version}.0.2")
    assert hint.follow(caplog) == [{"x": 2}, {"x": 3}]


def test_a_stream_without_a_schema_is_first_offered_the_stored_schema(caplog):
    job = Job(Path("in"))
    job.land(KM, {"x": 1})
    hint = Hint(lambda text: job.run(**to_options(text)), r"^give a folder as (\S+),", [{"x": 1}], "", r"\1=schema")
    assert hint.follow(caplog) == hint.expected


@pytest.mark.parametrize("option", ["includeExistingFiles", "cloudFiles.includeExistingFiles"])
def test_the_hinted_time_skips_the_existing_files(caplog, option):
    job = Job(Path("in"), strict="all", **{"pbio.schemaLocation": "schema"})
    os.utime(job.land(KM, {"x": 1}), (0, 0))
    job.land(KM, {"x": 2})
    hint = Hint(
        lambda text: job.run(**to_options(text)), r"give (\w+) the time", None, f"{option}=false", r"\1=2000-01-01"
    )
    assert hint.follow(caplog) == [{"x": 2}]
