"""One unchanged job, while senders evolve. It runs each day in the long form, and on every tenth in the short one."""

import os
from collections import Counter

import pytest

import pbio_spark as pbio
from pbio_spark.spark.compat import VERSION
from tests.adapter import adapter
from tests.spark.ingest.job import Job, typed
from tests.spark.local import RUNS_AFTER_A_CRASH

pytestmark = [pytest.mark.more, pytest.mark.spark]

FIRST = typed(id="int64", temp="float64 degF", load="int32")
ADDED = pbio.evolve(FIRST, typed(id="int64", temp="float64 degF", load="int32", rh="*float64"), changes={})
RENAMED = pbio.evolve(
    ADDED, typed(id="int64", temp="float64 degF", load="int32", wet="*float64"), changes={"rh": "wet"}
)
METRIC = pbio.evolve(RENAMED, typed(id="int64", temp="float64 degC", load="int32", wet="*float64"), changes={})
SPLIT = typed(id="int64", temp="float64 degC", user="int32", system="int32", wet="*float64")
SPLIT = pbio.evolve(METRIC, SPLIT, changes={"load": "user + system"})
BACK = pbio.evolve(SPLIT, METRIC.record, changes={"user": None, "system": None})
VERSIONS = FIRST, ADDED, RENAMED, METRIC, SPLIT, BACK
PAUSE = 1 if os.environ.get("PBIO_LONG") else 10
SINKS = [("delta", True)] if os.environ.get("PBIO_DEPLOYMENT") == "delta" else [("parquet", False), ("pbio", True)]


def measure(version, number):
    """A record, and its true row."""
    celsius, wet = 5.0 * number, None if number % 3 == 0 or version is FIRST else number / 4
    row = {"id": number, "temp": 9.0 * number + 32, "load": number + 7, "rh": wet, "user": None, "system": None}
    row |= {"user": number, "system": 7} if version is SPLIT else {}
    values = row | {"wet": wet} | ({"temp": celsius} if version in (METRIC, SPLIT, BACK) else {})
    return {field.name: values[field.name] for field in pbio.Format.of(version).record.fields}, row


def ingest(spark, top, sink):
    """Returns what the run has left out."""
    source = spark.readStream.format("pbio").option("pbio.schemaLocation", f"{top}/schema")
    rows = source.options(formatName="sensor", ignoreCorruptFiles=True, mode="DROPMALFORMED").load(f"{top}/landing")
    writer = rows.writeStream.format(sink).options(**{"mergeSchema": True} if sink == "delta" else {})
    query = writer.option("checkpointLocation", f"{top}/state").trigger(availableNow=True).start(f"{top}/table")
    query.awaitTermination()
    return Counter({name: int(count) for name, count in query.lastProgress.sources[0].metrics.items()})


def undo_commit(checkpoint):
    """As if the driver was killed after the sink had taken the last batch."""
    last = max((checkpoint / "commits").glob("[0-9]*"), key=lambda path: int(path.name))
    last.unlink()
    last.with_name(f".{last.name}.crc").unlink(missing_ok=True)


@pytest.mark.parametrize(("sink", "has_adapter"), SINKS)
def test_the_table_has_each_sound_record_once(spark, tmp_path, sink, has_adapter):
    job, truth, left_out = Job(tmp_path / "landing"), [], Counter()

    def send(version):
        record, row = measure(version, len(truth))
        truth.append(pytest.approx(row))
        return job.land(version, record)

    with adapter(spark, has_adapter):
        for day in range(1, 31):
            send(VERSIONS[(day - 1) // 5])
            if day % 7 == 0:
                send(FIRST)
            if day == 13:
                os.utime(send(ADDED), (1e9, 1e9))
            if day == 24:
                (job.folder / "corrupt.ffs").write_text("the upload has failed")
                job.land({"stranger": {"id": "int64"}}, {"id": 1}, {"id": 2})
                job.land(SPLIT, measure(SPLIT, 0)[0] | {"user": 2**31 - 1})
            if day % PAUSE == 0:
                for _ in range(RUNS_AFTER_A_CRASH if day - PAUSE in (5, 20) else 1):
                    left_out += ingest(spark, tmp_path, sink)
                undo_commit(tmp_path / "state") if day in (5, 20) else job.archive()
        table = spark.read.format(sink).option("mergeSchema", True).load(f"{tmp_path}/table")
        assert [row.asDict() for row in table.orderBy("id").collect()] == truth
    if has_adapter and VERSION >= (4, 2):
        assert left_out == {"corruptFiles": 1, "unselectedRecords": 2, "malformedRecords": 1}
