"""What a stream passes over, it names."""

import os
import re

import pytest
from pyspark.sql.types import StructType

import pbio_spark as pbio
from tests.spark.ingest.job import Job, typed

IDS = StructType().add("id", "long")
BOTH = typed(id="int64", volts="float64")


@pytest.fixture
def job(tmp_path):
    job = Job(tmp_path / "landing")
    job.land(BOTH, {"id": 1, "volts": 1}, name="first.ffs")
    return job


def test_a_late_file_is_named_once(job, caplog):
    job.options = {"maxFileAge": "7d"}
    job.run(IDS)
    os.utime(job.land(BOTH, {"id": 2, "volts": 1}, name="late.ffs"), (1e9, 1e9))
    reader = job.load(IDS)
    assert job.run(IDS) == job.drain(reader) == []
    assert (caplog.text.count("late.ffs"), reader.reportLatestOffset()["leftOut"]) == (1, {"tooOldFiles": 1})


@pytest.mark.more
@pytest.mark.parametrize("name", ["first.ffs", "new.ffs"])
def test_rows_that_a_batch_has_missed_are_read_when_their_file_returns(job, tmp_path, name):
    job.run(IDS)
    with pbio.open_writer(path := job.folder / name, BOTH, append=True, checksums=False) as writer:
        writer.write({"id": 2, "volts": 1})
    job.plan(job.load(IDS))
    aside = path.rename(tmp_path / "aside")
    assert job.run(IDS, ignoreMissingFiles=True) == job.run(IDS) == []
    aside.rename(path)
    assert (job.run(IDS), job.run(IDS)) == ([{"id": 2}], [])


def test_a_renamed_record_stops_a_strict_stream_once(job, caplog):
    job.options = {"formatName": "sensor", "onNewFormat": "fail"}
    job.run(IDS)
    job.land(probe := pbio.evolve(BOTH, {"probe": BOTH["sensor"]}, changes={}), {"id": 2, "volts": 1})
    with pytest.raises(pbio.PbioError, match=r"(?s)PBIO_NEW_FORMAT.*probe"):
        job.run(IDS)
    assert job.run(IDS, formatName="sensor,probe") == [{"id": 2}]
    job.land(probe, {"id": 3, "volts": 1})
    assert (job.run(IDS), caplog.text.count("'probe'")) == ([], 1)


def test_the_other_half_of_a_split_record_stops_nothing(job):
    job.land(pbio.evolve(BOTH, typed(id="int64"), changes={"volts": None}), {"id": 2})
    job.run(IDS, formatName="sensor")
    job.land(pbio.evolve(BOTH, {"battery": {"volts": "float64"}}, changes={"id": None}), {"volts": 2})
    job.land({"stranger": {"id": "int64"}}, {"id": 3})
    assert job.run(IDS, formatName="sensor", onNewFormat="fail") == []


def test_a_restart_that_would_rescale_a_column_stops_and_goes_on_with_its_hint(job):
    job.run(readerFormat="sensor@1")
    second = pbio.evolve(BOTH, typed(key="int64", volts="int32"), changes={"id": "key", "volts": "volts / 1000.0"})
    job.land(second, {"key": 2, "volts": 1000})
    with pytest.raises(pbio.PbioError, match=r"PBIO_MEANING_CHANGED.*'volts'") as caught:
        job.run(readerFormat="sensor@2")
    assert job.run(readerFormat=re.search(r"readerFormat=(\w+)", caught.value.hint)[1]) == [{"id": 2, "volts": 1}]


def test_a_restart_stops_if_latest_has_come_to_mean_another_scale(job):
    job.run(readerFormat="latest")
    job.land(pbio.evolve(BOTH, BOTH, changes={"volts": "volts / 1000"}), {"id": 2, "volts": 2000})
    with pytest.raises(pbio.PbioError, match=r"PBIO_MEANING_CHANGED.*'volts' keeps the meaning") as caught:
        job.run(readerFormat="latest")
    assert job.run(readerFormat=re.search(r"readerFormat=(\w+)", caught.value.hint)[1]) == [{"id": 2, "volts": 2}]


def test_a_restart_names_the_column_that_a_channel_has_lost(tmp_path, caplog):
    space = pbio.ChannelSpace.create(tmp_path)
    space.create_channel("sensors", BOTH)
    (job := Job(tmp_path, channel="sensors")).run()
    space.evolve_channel("sensors", pbio.evolve(BOTH, typed(id="int64", u="float64"), changes={"volts": "u"}))
    job.run()
    assert "'volts'" in caplog.text


@pytest.mark.parametrize("size", ["1", "128m"])
def test_no_verdict_depends_on_the_tasks(job, size):
    job.land(typed(id="int64"), {"id": 2})
    job.options = {"onUnfilled": "fail", "maxPartitionBytes": size}
    with pytest.raises(pbio.PbioError, match="PBIO_UNFILLED"):
        job.run(StructType().add("amps", "double"))
    assert job.run(StructType().add("volts", "double")) == [{"volts": 1}, {"volts": None}]
