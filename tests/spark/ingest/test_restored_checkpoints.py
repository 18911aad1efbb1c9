"""A sink that is ahead of its checkpoint would drop new rows. With the adapter, the job stops."""

import shutil
from dataclasses import dataclass, field
from itertools import count
from pathlib import Path

import pytest
from pyspark.sql import SparkSession

import pbio_spark as pbio
from pbio_spark.spark.adapter.guards import answer
from tests.adapter import setting
from tests.spark.ingest.job import Job, typed

NUMBER = typed(n="int64")
STATE = ("checkpoint", "table", "schema")


@dataclass
class Nightly:
    """The guide's job. Each night has one new record, with the next number."""

    spark: SparkSession
    root: Path
    sink: str = "parquet"
    sink_options: dict = field(default_factory=dict)
    table_name: str = ""

    def __post_init__(self):
        self.logs = Job(self.root / "in")
        self._numbers = count()

    def land(self):
        self.logs.land(NUMBER, {"n": next(self._numbers)})

    def load(self, **options):
        source = self.spark.readStream.format("pbio").option("pbio.schemaLocation", f"{self.root}/schema")
        return source.options(**options).load(f"{self.root}/in")

    def write(self, rows, **options):
        writer = rows.writeStream.format(self.sink).trigger(availableNow=True)
        writer = writer.options(checkpointLocation=f"{self.root}/checkpoint", **self.sink_options | options)
        query = writer.toTable(self.table_name) if self.table_name else writer.start(f"{self.root}/table")
        query.awaitTermination()

    def run(self, strict="all", **sink_options):
        self.write(self.load(strict=strict), **sink_options)

    def stored(self):
        reader = self.spark.read.format(self.sink).options(**self.sink_options)
        return sorted(row.n for row in reader.load(f"{self.root}/table").collect())

    def back_up(self, backup):
        for name in STATE:
            shutil.copytree(self.root / name, self.root / backup / name)

    def remove(self, *names):
        for name in names:
            shutil.rmtree(self.root / name)

    def restore(self, backup, *names):
        self.remove(*names)
        for name in names:
            shutil.copytree(self.root / backup / name, self.root / name)

    def lose_a_night(self):
        """Run two nights, and land a third record, which yesterday's checkpoint takes for part of the second."""
        for backup in ("yesterday", "today"):
            self.land()
            self.run()
            self.back_up(backup)
        self.restore("yesterday", "checkpoint")
        self.land()

    def forget_commit(self, batch):
        """Leave the checkpoint as after a crash that follows the sink's commit."""
        for path in (self.root / "checkpoint" / "commits").glob(f"*{batch}*"):
            path.unlink()


def stops(hint=""):
    return pytest.raises(Exception, match=rf"(?s)\[PBIO_OTHER_BATCH\].*{hint}")


@pytest.mark.spark
@pytest.mark.more
def test_an_older_checkpoint_stops_each_retry_and_each_remedy_gives_every_row_once(on, tmp_path):
    job = Nightly(on, tmp_path)
    job.lose_a_night()
    for _ in range(2):
        with stops("put back the checkpoint.*restore the checkpoint, the table and any stored schema"):
            job.run()
    job.restore("today", "checkpoint")
    job.run()
    assert job.stored() == [0, 1, 2]

    job.restore("yesterday", "table")
    with stops("put back the table.*restore the checkpoint, the table and any stored schema"):
        job.run()
    job.restore("yesterday", *STATE)
    job.run()
    assert job.stored() == [0, 1, 2]

    job.remove("checkpoint")
    with stops("a new checkpoint, a new table and, if the query has one, a new stored schema"):
        job.run()
    job.remove(*STATE)
    job.run()
    assert job.stored() == [0, 1, 2]


@pytest.mark.spark
@pytest.mark.more
@pytest.mark.parametrize("sink", ["json", "pbio"])
def test_a_batch_that_is_repeated_after_a_crash_is_no_doubt(on, tmp_path, sink):
    job = Nightly(on, tmp_path, sink)
    job.land()
    job.run()
    job.forget_commit(0)
    job.land()
    job.run()
    job.run()  # before Spark 4.2, the run after a crash only repeats its batch
    assert job.stored() == [0, 1]


@pytest.mark.spark
@pytest.mark.more
def test_any_strict_source_or_the_session_stops_a_new_checkpoint_and_other_jobs_go_on(on, tmp_path):
    job = Nightly(on, tmp_path)
    job.land()
    job.run()
    job.remove("checkpoint")
    with stops():
        job.write(job.load(strict="false").union(job.load(strict="ALL")))
    with setting(on, "spark.pbio.strict", "all"):
        with stops():
            job.write(job.load())
        job.run(strict="false")
    assert job.stored() == [0]


def test_a_file_sink_that_is_ahead_is_one_warning_if_no_source_is_strict(caplog):
    answer({"kind": "fileSink", "options": {}, "path": "table", "written": 3, "planned": 1, "strict": ["false"] * 2})
    assert [record.code for record in caplog.records] == ["PBIO_OTHER_BATCH"]


@pytest.mark.spark
@pytest.mark.more
@pytest.mark.parametrize("sink", ["pbio", pytest.param("parquet", marks=pytest.mark.release)])
def test_a_table_of_the_catalog_stops_an_older_checkpoint(on, tmp_path, sink):
    on.sql(f"CREATE TABLE restored (n BIGINT) USING {sink} LOCATION '{tmp_path}/table'")
    try:
        job = Nightly(on, tmp_path, sink, table_name="restored")
        job.lose_a_night()
        with stops("put back the checkpoint"):
            job.run()
    finally:
        on.sql("DROP TABLE restored")


@pytest.mark.spark
@pytest.mark.more
def test_a_folder_of_records_stops_an_older_checkpoint_although_the_batch_has_as_many_rows(on, tmp_path):
    job = Nightly(on, tmp_path, "pbio")
    job.lose_a_night()
    (tmp_path / "in" / "001.ffs").rename(tmp_path / "001.ffs")
    for _ in range(2):
        with stops():
            job.run()
    job.run(failOnDataLoss=False)
    assert job.stored() == [0, 1]

    (tmp_path / "001.ffs").rename(tmp_path / "in" / "001.ffs")
    job.restore("yesterday", *STATE)
    job.run()
    assert job.stored() == [0, 1, 2]


@pytest.mark.spark
@pytest.mark.more
def test_a_repeated_batch_with_more_rows_is_an_error_unless_the_sink_accepts_the_loss(on, tmp_path):
    job = Nightly(on, tmp_path, "pbio")
    job.land()
    job.land()
    job.write(job.load().where("n = 0"))
    job.forget_commit(0)
    with setting(on, "spark.pbio.strict", "false"), stops("run this batch with the query that wrote it"):
        job.run(strict="false")
    job.run(failOnDataLoss=False)
    assert job.stored() == [0]


@pytest.mark.spark
@pytest.mark.release
def test_a_channel_stops_an_older_checkpoint_until_it_is_restored_with_it(on, tmp_path):
    pbio.ChannelSpace.create(tmp_path / "table").create_channel("numbers", NUMBER)
    job = Nightly(on, tmp_path, "pbio", {"channel": "numbers"})
    job.lose_a_night()
    for strict in ("all", "false"):
        with stops("Restore the checkpoint, the space and any stored schema"):
            job.run(strict)
    job.restore("yesterday", *STATE)
    job.run()
    assert job.stored() == [0, 1, 2]
