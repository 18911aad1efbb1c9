"""Runs the manual's ingest into Delta in a folder, and is killed with its JVM while it stores the first batch."""

import os
import signal
import sys
import time
from pathlib import Path

from pyspark.sql import SparkSession

import pbio_spark as pbio
from tests.lakehouse import page

if __name__ == "__main__":
    os.setsid()  # the kill reaches only this job's processes
    folder = Path(sys.argv[1])
    builder = SparkSession.builder.master("local[1]").config("spark.ui.enabled", False)
    builder = builder.config("spark.driver.host", "127.0.0.1").config("spark.local.dir", f"{folder}/scratch")
    _, ingest = page.define_job(pbio.spark_session(builder.config(map=page.read_settings(folder))), folder)
    query = ingest("delta", "units").start(f"{folder}/table")
    while query.isActive:
        if any(folder.glob("table/*.parquet")):
            os.killpg(os.getpid(), signal.SIGKILL)
        time.sleep(0.01)
