"""What Spark's own metrics and logs show of a job."""

import os
import re
import subprocess
import sys
from collections import Counter
from functools import reduce

import pytest
from pyspark.sql import DataFrame

import pbio_spark as pbio
from tests.spark.ingest.job import Job, typed

pytestmark = pytest.mark.more

NUMBER = typed(n="int64")


def sum_metrics(spark, group):
    context, sums = spark.sparkContext, Counter()
    context._jsc.sc().listenerBus().waitUntilEmpty()
    for job in context.statusTracker().getJobIdsForGroup(group):
        for stage in context.statusTracker().getJobInfo(job).stageIds:
            data = context._jsc.sc().statusStore().lastStageAttempt(stage)
            sums.update(
                {
                    side + unit: getattr(data, side + unit)()
                    for side in ("input", "output")
                    for unit in ("Bytes", "Records")
                }
            )
    return sums


@pytest.mark.spark
def test_tasks_report_their_input_and_output(on, tmp_path):
    path = Job(tmp_path / "in").land(NUMBER, *({"n": n} for n in range(5)))
    on.sparkContext.setJobGroup(str(tmp_path), "copy")
    try:
        on.read.format("pbio").load(str(path)).write.format("pbio").mode("append").save(
            f"{tmp_path}/out", compression="zstd"
        )
    finally:
        on.sparkContext._jsc.clearJobGroup()
    pbio.ChannelSpace.create(tmp_path / "space").create_channel("numbers", NUMBER)
    writer = on.readStream.format("pbio").schema("n long").load(str(path)).writeStream.format("pbio")
    writer = writer.options(channel="numbers", checkpointLocation=f"{tmp_path}/state").trigger(availableNow=True)
    (query := writer.start(f"{tmp_path}/space")).awaitTermination()
    for group, target in ((str(tmp_path), "out/part-*"), (str(query.runId), "space/*data/*")):
        (written,) = tmp_path.glob(target)
        sizes = {"inputBytes": path.stat().st_size, "outputBytes": written.stat().st_size}
        assert sum_metrics(on, group) == {"inputRecords": 5, "outputRecords": 5, **sizes}


@pytest.mark.spark
@pytest.mark.parametrize("tasks", [1, 4])
def test_each_scan_and_each_task_has_its_own_counts(on, tmp_path, tasks):
    paths = [Job(tmp_path / str(rows)).land(NUMBER, *({"n": n} for n in range(rows))) for rows in (1, 10, 100, 1000)]
    frame = reduce(DataFrame.union, (on.read.load(str(path), "pbio") for path in paths)).coalesce(tasks)
    on.sparkContext.setJobGroup(str(tmp_path), "copy")
    try:
        frame.write.save(f"{tmp_path}/out", "pbio")
    finally:
        on.sparkContext._jsc.clearJobGroup()
    assert sum_metrics(on, str(tmp_path)) == {
        "inputRecords": 1111,
        "outputRecords": 1111,
        "inputBytes": sum(path.stat().st_size for path in paths),
        "outputBytes": sum(path.stat().st_size for path in tmp_path.glob("out/part-*")),
    }


@pytest.mark.spark
@pytest.mark.triggers
def test_a_run_counts_once_what_its_batches_leave_out(on, tmp_path):
    job = Job(tmp_path / "in")
    job.land(NUMBER, {"n": 1}, {"n": 2**40})
    cut = job.land(NUMBER, {"n": 2**41}, {"n": 2})
    os.truncate(cut, cut.stat().st_size - 1)
    os.utime(cut, (cut.stat().st_mtime - 3600,) * 2)
    rows = (
        on.readStream.format("pbio").schema("n int").load(str(job.folder), mode="DROPMALFORMED", maxFilesPerTrigger=1)
    )
    writer = rows.writeStream.foreachBatch(lambda batch, _: batch.collect() + batch.collect())
    (query := writer.trigger(availableNow=True).start()).awaitTermination()
    metrics = query.lastProgress.sources[0].metrics
    assert (metrics["malformedRecords"], metrics["truncatedFiles"]) == ("2", "1")


def test_a_warning_of_a_worker_has_a_time_and_a_level(tmp_path):
    Job(tmp_path).land(NUMBER, {"n": 1})
    (tmp_path / "bad.ffs").write_text("no records")
    code = f"from tests.spark.local import source; source({str(tmp_path)!r}, ignoreCorruptFiles=True).schema()"
    environment = os.environ | {"SPARK_PYTHON_RUNTIME": "PYTHON_WORKER"}
    worker = subprocess.run([sys.executable, "-c", code], env=environment, capture_output=True, text=True, check=True)
    assert re.search(r"(?m)^[\d/]+ [\d:]+ WARNING .*PBIO_NOT_FFS", worker.stderr)
