"""With the adapter, a Spark job walks a large backlog of files without an index."""

import json
import os

import pytest

from tests.adapter import adapter
from tests.spark.samples import MIDDLE, write_readings

pytestmark = [pytest.mark.more, pytest.mark.triggers]


def ingest(spark, folder, checkpoint):
    """The numbers that a run delivers, and how many jobs it takes."""
    numbers, context = [], spark.sparkContext
    options = {"maxPartitionBytes": "4k", "ignoreCorruptFiles": "true"}
    rows = spark.readStream.format("pbio").schema("n long").load(str(folder), **options)
    writer = rows.writeStream.foreachBatch(lambda batch, _: numbers.extend(row.n for row in batch.collect()))
    query = writer.option("checkpointLocation", str(checkpoint)).trigger(availableNow=True).start()
    query.awaitTermination()
    return sorted(numbers), len(context.statusTracker().getJobIdsForGroup(str(query.runId)))


def read_marks(checkpoint):
    offset = json.loads((checkpoint / "offsets/0").read_text().splitlines()[-1])
    return {path: (file["to"], file["head"]) for path, file in offset["files"].items()}


def test_executors_find_what_the_driver_finds(spark, tmp_path):
    (folder := tmp_path / "in").mkdir()
    for number in range(3):
        write_readings(folder / f"log{number}", MIDDLE, range(300 * number, 300 * number + 300))
    whole = (folder / "log2").read_bytes()
    os.truncate(folder / "log2", len(whole) - 3)
    (folder / "other").write_text("This is no file of records.")
    with adapter(spark, False):
        numbers, jobs = ingest(spark, folder, tmp_path / "alone")
    assert numbers == list(range(899))
    with adapter(spark, True):
        assert ingest(spark, folder, tmp_path / "shared") == (numbers, jobs + 1)
        assert read_marks(tmp_path / "shared") == read_marks(tmp_path / "alone")
        (folder / "log0").rename(folder / "rotated")
        (folder / "log2").write_bytes(whole)
        assert ingest(spark, folder, tmp_path / "shared") == ([899], jobs)
