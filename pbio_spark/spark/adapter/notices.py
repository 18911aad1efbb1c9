"""Warnings that the adapter is missing or outdated. Each is given once in a Spark application."""

from __future__ import annotations

import logging
from contextlib import suppress

from pbio_spark.spark.adapter.sources import source_hash
from pbio_spark.spark.overwrite_guard import find_local_folder

LARGE_SCAN = 128 << 20
"""From so many bytes on, a scan without the adapter keeps its user waiting."""

log = logging.getLogger("pbio_spark.source")


def suggest_adapter(size: int) -> None:
    """Say what switches the adapter on, if a scan without it reads so many bytes."""
    if size >= LARGE_SCAN:
        _warn_once(
            "missing",
            f"pbio-spark decodes all {size >> 20:,} MB of this scan, because the JVM adapter is off. With it, Spark "
            "pushes down columns and filters, and most queries run 5 to 30 times as fast. Call "
            "pbio_spark.register(spark), or run `pbio jar --install` once for all sessions of this environment. "
            "DataFrames from before register must be loaded again.",
        )


def check_build(build: str | None) -> None:
    """Warn of a jar that was compiled from other sources. That of 0.10.0 does not name them."""
    if build != source_hash():
        danger = "" if build else " This one can return wrong rows after a Python UDF, and empty a table it replaces."
        _warn_once(
            "outdated",
            f"The JVM adapter is of another release of pbio-spark.{danger} Run `pbio jar` or `pbio jar --install` "
            "again, and restart Spark.",
        )


def _warn_once(topic: str, message: str) -> None:
    """Spark plans in several processes, which share a folder that goes with the application."""
    if (local := find_local_folder()) is not None:
        with suppress(OSError):
            (local / f"pbio-adapter-{topic}").touch(exist_ok=False)
            log.warning("%s", message)
