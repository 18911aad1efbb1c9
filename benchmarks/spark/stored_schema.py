"""The time of a micro-batch with `schemaLocation` and with `.schema()`."""

from __future__ import annotations

import tempfile
from collections.abc import Iterator
from pathlib import Path
from statistics import median

from pyspark.sql import SparkSession

import pbio_spark as pbio
from benchmarks import Row
from benchmarks.spark.spark_scan import session

FILES, ROUNDS = 20, 4


def write_files(folder: Path) -> None:
    """Two versions in turn, with 10,000 records in each file."""
    old, new = ({"sensor": {"id": "int64", "temp": {"type": "float64", "units": unit}}} for unit in ("degF", "degC"))
    versions = pbio.Format.of(old), pbio.evolve(old, new, changes={})
    for number in range(FILES):
        with pbio.open_writer(folder / f"{number:02}.ffs", versions[number % 2]) as writer:
            writer.write([{"id": id_, "temp": number} for id_ in range(10_000)])


def time_batches(spark: SparkSession, folder: str, *, is_stored: bool) -> list[int]:
    """In milliseconds, without the first batch of each version."""
    with tempfile.TemporaryDirectory() as state:
        reader = spark.readStream.format("pbio").options(maxFilesPerTrigger=1, onNewFormat="ignore")
        reader = reader.option("schemaLocation", state) if is_stored else reader.schema("id long, temp double")
        writer = reader.load(folder).writeStream.format("noop").option("checkpointLocation", f"{state}/checkpoint")
        query = writer.trigger(availableNow=True).start()
        query.awaitTermination()
        return [progress.durationMs["triggerExecution"] for progress in query.recentProgress[2:FILES]]


def rows() -> Iterator[Row]:
    spark = session()
    pbio.register(spark)
    times: dict[bool, list[int]] = {False: [], True: []}
    with tempfile.TemporaryDirectory() as folder:
        write_files(Path(folder))
        time_batches(spark, folder, is_stored=False)  # warms the JVM
        for is_stored in (False, True, True, False) * (ROUNDS // 2):
            times[is_stored] += time_batches(spark, folder, is_stored=is_stored)
    spark.stop()
    yield Row("a file of 10,000 records", ".schema()", median(times[True]) / 1e3, median(times[False]) / 1e3, goal=0.91)
