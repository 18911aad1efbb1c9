"""Runs drawn queries under several timings, and compares each answer with Parquet's.

    python -m tests.parity.timing_job 'local[4]' $(seq 0 499)

It stops at the first difference, and prints that query. A task that fails is not tried again in a local session.
"""

import faulthandler
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import numpy as np
import pyarrow as pa
import pyarrow.parquet as pq
from pyspark.sql import SparkSession

import pbio_spark as pbio
from tests.parity.drawn_queries import ROWS, QueryDrawer

PATIENCE = 180
"""The seconds after which a seed counts as hanging."""

FILES = {"large": 1, "parts": 3, "events": 2, "small": 1}


def create_views(spark, folder):
    """Store each table in both formats, as the views `NAME_pbio` and `NAME_parquet`."""
    for name, rows in ROWS.items():
        parts = [pa.table({"n": n, "k": n % 100}) for n in np.array_split(np.arange(rows), FILES[name])]
        pq.write_table(pa.concat_tables(parts), folder / f"{name}.parquet")
        spark.read.parquet(str(folder / f"{name}.parquet")).createTempView(f"{name}_parquet")
        options = {"recordsPerBatch": 2000, "maxPartitionBytes": "1g" if name == "large" else "2m"}
        if name == "events":
            options["channel"] = name
            channel = pbio.ChannelSpace.create(folder / name).create_channel(name, parts[0].schema)
            for part in parts:
                channel.submit(part)
        else:
            for part in parts:
                pbio.write(part, folder / name, mode="append")
        spark.read.load(str(folder / name), "pbio", **options).createTempView(f"{name}_pbio")


def to_frame(spark, query, source):
    return spark.sql(query.format_map({name: f"{name}_{source}" for name in ROWS}))


def summarize(spark, query, source):
    """Return a digest of all rows."""
    return tuple(to_frame(spark, query, source).selectExpr("count(*)", "sum(n)", "sum(hash(n, k))").first())


def take(spark, query, count):
    """Return how many rows `take` gives."""
    rows = to_frame(spark, query, "pbio").take(count)
    assert all(row.k == (1 if row.n == -1 else row.n % 100) for row in rows), rows
    return len(rows)


def cancel_a_job(spark, pool, query, delay):
    """Cancel a query beside a scan that would take minutes, and wait until none of its tasks is left."""
    context = spark.sparkContext
    slow = "SELECT * FROM {large} WHERE java_method('java.lang.Thread', 'sleep', 1L) != ''"

    def run():
        context.setJobGroup("cancelled", "", interruptOnCancel=delay > 0.2)
        try:
            return summarize(spark, f"({query}) UNION ALL ({slow})", "pbio")
        finally:
            context._jsc.clearJobGroup()

    def has_tasks():
        context._jsc.sc().listenerBus().waitUntilEmpty()
        return any(executor.numRunningTasks() for executor in context._jsc.sc().statusTracker().getExecutorInfos())

    job = pool.submit(run)
    while not (has_tasks() or job.done()):
        time.sleep(0.02)
    time.sleep(delay)
    while not job.done() or has_tasks():
        context.cancelJobGroup("cancelled")
        time.sleep(0.05)
    assert "cancelled" in str(job.exception()), job.exception()


def check(spark, pool, seed):
    """Run a query by itself, and then from two threads beside a `take`. Every fifth follows a cancelled job."""
    query = QueryDrawer(seed).draw()
    print(f"seed {seed}: {query}", flush=True)
    spark.conf.set("spark.pbio.adapter.columnar", seed % 4 != 3)
    spark.conf.set("spark.sql.adaptive.enabled", seed % 3 != 2)
    wanted = summarize(spark, query, "parquet")
    if seed % 5 == 1:
        cancel_a_job(spark, pool, query, delay=seed % 4 / 10)
    answers = [summarize(spark, query, "pbio")]
    count = (1, 7, 2500)[seed // 3 % 3]
    taken = pool.submit(take, spark, query, count)
    answers += pool.map(lambda _: summarize(spark, query, "pbio"), range(2))
    assert answers == [wanted] * 3, f"Parquet gives {wanted}, and PBIO {answers}"
    assert taken.result() == min(count, wanted[0])


def main(master, *seeds):
    settings = {
        "spark.ui.enabled": "false",
        "spark.ui.showConsoleProgress": "false",
        "spark.driver.host": "127.0.0.1",
        "spark.driver.memory": "2g",
        "spark.sql.shuffle.partitions": "2",
        "spark.task.maxFailures": "1",
        "spark.log.level": "OFF",
    }
    spark = pbio.spark_session(SparkSession.builder.master(master).config(map=settings))
    assert pbio.register(spark)
    with tempfile.TemporaryDirectory() as folder, ThreadPoolExecutor(3) as pool:
        create_views(spark, Path(folder))
        for seed in map(int, seeds):
            faulthandler.dump_traceback_later(PATIENCE, exit=True)
            check(spark, pool, seed)
    spark.stop()
    print(f"{len(seeds)} queries gave the answers of Parquet.")


if __name__ == "__main__":
    main(*sys.argv[1:])
