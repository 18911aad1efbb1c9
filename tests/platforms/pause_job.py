"""A job whose sessions of Connect share one pause on a standalone cluster. Each has workers of its own."""

import faulthandler
import os
import time
from contextlib import suppress

import psutil
import pyarrow as pa
from pyspark.sql import SparkSession

import pbio_spark as pbio
from tests.spark.workers import OF_TASKS, find_workers

TABLE, SPACE = os.path.abspath("table"), os.path.abspath("space")


def main():
    faulthandler.dump_traceback_later(540, exit=True)  # The test's own timeout would not show where this job hangs.
    server = SparkSession.builder.remote("local-cluster[1,1,1024]").getOrCreate()
    try:
        kept = pause(f"sc://{server.client._builder.endpoint}")
    finally:
        server.stop()
    wait_for_end(kept)


def pause(address):
    pbio.write(pa.table({"n": [1]}), TABLE)
    space = pbio.ChannelSpace.create(SPACE)
    source, sink = (space.create_channel(name, {"r": {"n": "long"}}) for name in ("in", "out"))
    source.submit({"n": 1})
    usual, brief, switched_off, closed = (open_session(address, keep) for keep in (None, "1s", "0", None))

    events = brief.readStream.load(SPACE, "pbio", channel="in", startingOffsets="earliest")
    assert events.columns == ["n"]  # which starts the worker that is not the stream's
    relay = events.writeStream.trigger(processingTime="1 second").options(
        channel="out", checkpointLocation=f"{SPACE}-1"
    )
    kept = started_by(lambda: relay.start(SPACE, "pbio").processAllAvailable()) | started_by(lambda: read(usual))
    paused_at = time.monotonic()
    ended = started_by(lambda: read(closed)) | started_by(lambda: read(switched_off))
    closed.client.release_session()
    spent = cpu_seconds(kept)
    wait_for_end(ended)
    time.sleep(max(0, paused_at + 75 - time.monotonic()))
    assert kept <= (before := find_workers())
    assert cpu_seconds(kept) - spent < 0.5

    pbio.write(pa.table({"n": [2]}), TABLE, mode="append")
    assert read(usual) == [1, 2]
    source.submit({"n": 2})
    (stream,) = brief.streams.active
    stream.processAllAvailable()
    assert [event.values["n"] for event in sink.subscribe(start="earliest").events()] == [1, 2]
    assert find_workers() <= before
    stream.stop()
    return kept


def open_session(address, keep):
    spark = SparkSession.builder.remote(address).create()
    spark.client.set_retry_policies([])  # At its exit, a client would call the stopped server for minutes.
    if keep is not None:
        spark.conf.set("spark.pbio.adapter.keepWorkers", keep)
    assert pbio.register(spark)
    return spark


def read(spark):
    return sorted(row.n for row in spark.read.load(TABLE, "pbio").collect())


def started_by(job):
    before = find_workers()
    job()
    started = find_workers() - before
    assert started & find_workers(OF_TASKS)
    return started


def wait_for_end(workers):
    deadline = time.monotonic() + 120
    while left := [worker for worker in workers if is_alive(worker)]:
        assert time.monotonic() < deadline, [worker.cmdline() for worker in left]
        time.sleep(0.5)


def is_alive(process):
    with suppress(psutil.NoSuchProcess):
        return process.status() != psutil.STATUS_ZOMBIE
    return False


def cpu_seconds(workers):
    return sum(worker.cpu_times().user + worker.cpu_times().system for worker in workers)
