"""`make demo`: three generations of a monitor on three kinds of machine, read by Spark as one table.

    python demo/monitor.py

The records are real: samples of the machine that this runs on. They stay in build/demo for a closer look.
"""

from __future__ import annotations

import argparse
import os
import shutil
import sys
import time
from collections.abc import Callable, Iterator
from pathlib import Path

ROOT = Path(__file__).parents[1]
sys.path.insert(0, str(ROOT))
os.environ.setdefault("PYSPARK_PYTHON", sys.executable)
os.environ.setdefault("SPARK_CONF_DIR", str(ROOT / "conf"))

from pyspark.sql import DataFrame, SparkSession  # noqa: E402

import pbio_spark as pbio  # noqa: E402
from demo.sample import take_sample  # noqa: E402
from demo.senders import SENDERS  # noqa: E402
from pbio_spark.base.text import table  # noqa: E402

DATA = Path("build/demo")
SAMPLES = 3
FILE = "regexp_extract(_pbio.file_path, '[^/]*$', 0) AS file"


def main() -> None:
    """Write, read, show."""
    list(write_files())
    show(start_spark).stop()


def show(start: Callable[[], SparkSession]) -> SparkSession:
    """Print one screen of at most 30 lines and 100 columns, and return the session that it started."""
    found = pbio.describe(DATA)
    title("Three generations of a sender have written what this machine is doing")
    sent = [
        (row["found_in"][0], sender.machine, row["version"], sender.description)
        for sender, row in zip(SENDERS, found.versions, strict=True)
    ]
    print(table(("file", "machine", "version", "what changed"), sent), end="\n\n")
    title(f'spark.read.format("pbio").load("{DATA}"): every version in one DataFrame')
    spark = start()
    source = spark.read.format("pbio").option("metadataColumn", "_pbio")
    measurements(source.load(str(DATA))).show()
    title('.option("readerFormat", "MonitoringMsg@1"): a reader of 1998 still gets every version')
    rows = source.option("readerFormat", "MonitoringMsg@1").load(str(DATA))
    routes = {row["writer"]: row["route"] for row in found.readers if row["reader"] == sent[0][2]}
    got = [
        (row.file, str(row.seconds), f"{row.load:.2f}", str(row.free_kb), " -> ".join(routes[version]) or "none")
        for row, version in zip(first_of_each(rows).collect(), routes, strict=True)
    ]
    print(table(("file", "seconds", "load", "free_kb", "transforms"), got, right="seconds load free_kb"))
    print(f"\nLook closer: .venv/bin/pbio report {DATA} -o build/report.html")
    return spark


def write_files() -> Iterator[pbio.Format]:
    """Write one file per generation, each with a new sample of the machine; return the format of each."""
    shutil.rmtree(DATA, ignore_errors=True)
    DATA.mkdir(parents=True)
    made: pbio.Format | None = None
    for sender in SENDERS:
        before, made = made, pbio.Format.of(sender.record, sender.machine)
        if before is not None and sender.back is not None:
            made = pbio.evolve(before, made, sender.back)
        path = DATA / f"monitor-{sender.year}.ffs"
        with pbio.FileWriter(path) as writer:
            for _ in range(SAMPLES):
                writer.data(made, sender.values(take_sample()))
                time.sleep(0.2)
        yield made


def start_spark() -> SparkSession:
    """A session whose JVM says what it has to say in build/spark.log instead of between our tables."""
    log, error = os.open("build/spark.log", os.O_CREAT | os.O_TRUNC | os.O_WRONLY), os.dup(2)
    wait = "Spark starts, which takes some seconds ..." if sys.stdout.isatty() else ""
    print(wait, end="", flush=True)
    os.dup2(log, 2)
    try:
        return pbio.spark_session(SparkSession.builder.appName("pbio demo"))
    finally:
        os.dup2(error, 2)
        print(wait and "\r\033[K", end="", flush=True)


def measurements(rows: DataFrame) -> DataFrame:
    """What was measured; what a generation did not send is null."""
    return rows.selectExpr(
        FILE,
        "date_format(coalesce(at, timestamp_seconds(seconds)), 'HH:mm:ss.S') AS time",
        "round(load, 2) AS load",
        "free_kb div 1024 AS free_mb",
        "left(host, 12) AS host",
        "total_kb div 1024 AS total_mb",
        "round(load_15, 2) AS load_15",
        "size(busy_seconds) AS cpus",
    ).orderBy("file", "_pbio.ordinal")


def first_of_each(rows: DataFrame) -> DataFrame:
    return rows.where("_pbio.ordinal = 0").selectExpr(FILE, "seconds", "load", "free_kb").orderBy("file")


def title(text: str) -> None:
    bold, plain = ("\033[1m", "\033[0m") if sys.stdout.isatty() else ("", "")
    print(f"{bold}{text}{plain}", flush=True)


if __name__ == "__main__":
    argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter).parse_args()
    main()
