"""The start: the README's examples in a new process, against the same steps on Parquet.

The times run from the start of the process, with Spark's default settings, and are medians.
"""

from __future__ import annotations

import os
import re
import subprocess
import sys
import time
from collections.abc import Iterator
from pathlib import Path
from statistics import median
from tempfile import TemporaryDirectory

from benchmarks import Row

REPEATS = 3
GOALS = {"empty": (0.7, 0.55), "full": (0.8, 0.7)}
"""By the state of the kernel cache: for the first answer, and for the first commit."""

PARQUET = """
import pyarrow as pa, pyarrow.parquet as pq
from pyspark.sql import SparkSession

for n in (1, 2):
    pq.write_table(pa.table({"id": [n], "rh": [0.5], "temp": [212.0]}), f"sensor-{n}.parquet")
spark = SparkSession.builder.getOrCreate()
spark.read.parquet("sensor-*.parquet").sort("id").show()
spark.read.parquet("sensor-*.parquet").selectExpr("id", "rh humidity", "(temp - 32) / 1.8 temp").sort("id").show()
stream = spark.readStream.schema("id long, rh double, temp double").parquet("sensor-*.parquet")
stream.writeStream.trigger(availableNow=True).start("events", checkpointLocation="checkpoint").awaitTermination()
"""


def rows() -> Iterator[Row]:
    readme = (Path(__file__).parents[2] / "README.md").read_text(encoding="utf-8")
    ours = "".join(re.findall(r"```python\n(.*?)```", readme, re.DOTALL)[:2])
    jobs = {"empty": ours, "Parquet": PARQUET, "full": ours}
    times: dict[str, list[tuple[float, float]]] = {name: [] for name in jobs}
    for turn in range(1, REPEATS + 1):
        with TemporaryDirectory() as cache:
            for name, job in jobs.items():
                times[name].append(run(job, cache))
                print(f"  turn {turn} of {REPEATS}, {name}: {times[name][-1][1]:.1f} s", file=sys.stderr, flush=True)
    for state, goals in GOALS.items():
        for step, what in enumerate(("the first answer", "the first commit")):
            own, peer = (median(turn[step] for turn in times[name]) for name in (state, "Parquet"))
            yield Row(f"{what}, {state} cache", "Parquet", own, peer, goal=goals[step])


def run(job: str, cache: str) -> tuple[float, float]:
    """Return the seconds until a job has shown its first table, and until its stream has ended."""
    for call in (".show()", ".awaitTermination()"):
        job = job.replace(call, f"{call}; import time; print('reached at', time.time())", 1)
    environment = {name: value for name, value in os.environ.items() if name != "SPARK_CONF_DIR"}
    environment |= {"ECODE_CACHE_DIR": cache, "SPARK_LOCAL_IP": "127.0.0.1"}
    with TemporaryDirectory() as folder:
        began = time.time()
        command = [sys.executable, "-c", job]
        ran = subprocess.run(command, cwd=folder, env=environment, capture_output=True, text=True, check=False)
    if ran.returncode:
        raise RuntimeError(ran.stderr)
    answer, commit = (float(moment) - began for moment in re.findall(r"reached at (.*)", ran.stdout))
    return answer, commit
