"""A strict job ingests a fleet's month. Each run stops with a hint that works, or the table equals what was sent."""

import json
import os
import random
import re
import time
from itertools import count

import pyarrow as pa
import pyarrow.parquet as pq
import pytest
from pyspark.errors import PySparkException

import pbio_spark as pbio
from pbio_spark.formats.record_json import record_to_json
from pbio_spark.wire import ItemKind, Scanner
from tests.selection import LONG, marked, sample
from tests.spark.by_hand import write_stream
from tests.spark.ingest.fleet import FIRST, draw_month, measure
from tests.spark.ingest.job import Job
from tests.spark.local import RUNS_AFTER_A_CRASH
from tests.spark.schemas import convert_to_arrow

READERS = ("stored", "readerFormat")
SINKS = ("parquet", "channel")
MAX_STOPS = 6


class Ingest:
    """The job, by the calls that Spark makes."""

    def __init__(self, top, reader, sink):
        self.top, self.sink, self._batches = top, sink, count()
        columns = {"readerFormat": record_to_json(FIRST.format.record)}
        if reader == "stored":
            columns = {"pbio.schemaLocation": str(top / "schema")}
        self.job = Job(top / "landing", strict="all", **columns)
        self.target = top / "target"
        if sink == "channel":
            pbio.ChannelSpace.create(self.target).create_channel("trucks", {"event": {"id": "*int64"}})

    def run(self):
        if rows := self.job.run():
            batch = pa.RecordBatch.from_pylist(rows, convert_to_arrow(self.job.schema))
            if self.sink == "channel":
                write_stream(self.target, next(self._batches), batch, channel="trucks", strict="all")
            else:
                pq.write_to_dataset(pa.table(batch), self.target)

    def read(self):
        if self.sink == "channel":
            columns = convert_to_arrow(self.job.schema)
            return pbio.read_arrow(self.target, channel="trucks", schema=columns).to_pylist()
        return [row for path in self.target.glob("*.parquet") for row in pq.ParquetFile(path).read().to_pylist()]


class SparkIngest(Ingest):
    def __init__(self, spark, *arguments):
        super().__init__(*arguments)
        self.spark = spark

    def run(self):
        for _ in range(RUNS_AFTER_A_CRASH):
            rows = self.spark.readStream.format("pbio").options(**self.job.options).load(str(self.job.folder))
            self.job.schema = rows.schema
            writer = rows.writeStream.option("checkpointLocation", str(self.top / "state")).trigger(availableNow=True)
            if self.sink == "channel":
                writer = writer.format("pbio").options(channel="trucks", strict="all")
            writer.start(str(self.target)).awaitTermination()


class Operator:
    """Follows each hint as it is printed. Of a firmware, an operator knows only whether it has replaced a field."""

    def __init__(self, ingest, seed):
        self.ingest, self.chance = ingest, random.Random(seed)
        self.uploads = []
        self.spoiled = {}
        """By its path, the fault and the right bytes of each upload that must be sent again."""

    def receive(self, upload):
        path = self.ingest.job.land(
            upload.firmware.format, *map(upload.firmware.to_record, upload.ids), name=upload.name
        )
        self.uploads.append(upload)
        if upload.fault == "late":
            os.utime(path, (time.time() - 12 * 86400,) * 2)
        elif upload.fault:
            self.spoiled[path] = upload.fault, path.read_bytes()
            path.write_bytes(self._spoil(*self.spoiled[path]))

    def _spoil(self, fault, data):
        if fault == "cut":
            return data[: self.chance.randrange(len(data))]
        if fault == "error page":
            return b"<html><body>502 Bad Gateway</body></html>\n"
        # Whole records are zeroed, since only checksums show changed bytes inside one.
        offsets = [item.offset for item in Scanner(data).items() if item.kind is ItemKind.DATA]
        start, end = sorted(self.chance.sample(offsets, 2))
        return data[:start] + bytes(end - start) + data[end:]

    def send_again(self, path):
        path.write_bytes(self.spoiled.pop(path)[1])

    def run(self):
        """Run the job until it succeeds, which it may not do while damage hides records."""
        errors = []
        while len(errors) < MAX_STOPS:
            try:
                self.ingest.run()
            except (pbio.PbioError, PySparkException) as error:
                errors.append(str(error))
                self._follow(str(error))
            else:
                assert all(fault == "cut" for fault, _ in self.spoiled.values())
                return
        pytest.fail("\n".join(errors))

    def _follow(self, error):
        """Each stop must have its cause among the uploads, so none can happen in a sound month."""
        hint, options = re.search("hint: (.*)", error)[1], self.ingest.job.options
        if choices := [json.loads(text) for text in re.findall(r"transforms=(\[.*?\}\])", hint)]:
            undeclared = [upload.firmware for upload in self.uploads if not upload.firmware.is_declared]
            assert undeclared, error
            replacing = {firmware.format.id.hex() for firmware in undeclared if firmware.change == "replace"}
            differing = {entry["from"] for entry in choices[0] if entry not in choices[-1]}
            entries = choices[-1] if differing & replacing else choices[0]
            options["transforms"] = json.dumps([*json.loads(options.get("transforms", "[]")), *entries])
        else:
            damaged = [path for path, (fault, _) in self.spoiled.items() if path.name in error and fault != "cut"]
            assert damaged, error
            assert "again" in hint, error
            self.send_again(damaged[0])


def list_true_rows(uploads, reader):
    """Each quantity stays in the column, unit and scale that it had first."""
    columns = dict(FIRST.fields)
    for upload in uploads if reader == "stored" else ():
        columns = upload.firmware.fields | columns
    for upload in uploads:
        for number in upload.ids:
            sent = columns.keys() & upload.firmware.fields.keys()
            yield {"id": number} | {name: columns[name].to_number(measure(name, number)) for name in sent}


def check_month(ingest, seed, reader):
    operator = Operator(ingest, seed)
    for uploads in filter(None, draw_month(seed, is_sound=seed % 5 == 0)):
        for upload in uploads:
            operator.receive(upload)
        operator.run()
        if operator.spoiled:
            for path in list(operator.spoiled):
                operator.send_again(path)
            operator.run()
        if seed % 3 == 0:
            ingest.job.archive()
    stored = sorted(ingest.read(), key=lambda row: row["id"])
    for row, true_row in zip(stored, list_true_rows(operator.uploads, reader), strict=True):
        assert {name: value for name, value in row.items() if value is not None} == pytest.approx(true_row)


@pytest.mark.more
@pytest.mark.parametrize(
    "seed", range(200) if LONG else [*sample((0, 3, 1, 2), in_ci=2), *marked(pytest.mark.more, (7, 44))]
)
def test_the_table_equals_what_was_sent_once_each_hint_is_followed(tmp_path, seed):
    reader = READERS[seed // 2 % 2]
    check_month(Ingest(tmp_path, reader, SINKS[seed % 2]), seed, reader)


@pytest.mark.release
@pytest.mark.spark
@pytest.mark.parametrize(("reader", "sink"), list(zip(READERS, SINKS, strict=True)))
def test_the_hints_that_spark_prints_lead_to_the_same_table(spark, tmp_path, reader, sink):
    check_month(SparkIngest(spark, tmp_path, reader, sink), 1, reader)
