"""The counts of a task, for Spark's metrics. The adapter names a file for them in a property of the task."""

from __future__ import annotations

import json
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import suppress
from pathlib import Path
from typing import Literal, TypeVar

from pyspark import TaskContext

from pbio_spark.reading.counters import COUNTERS

T = TypeVar("T")


def report_counts(side: Literal["read", "write"], counts: Mapping[str, int]) -> None:
    """Does nothing without the adapter."""
    context = TaskContext.get()
    if context is not None and (path := context.getLocalProperty(f"pbio.counts.{side}")):
        with suppress(OSError), Path(path).open("r+", encoding="utf-8") as file:  # it is gone if the task has ended
            json.dump(counts, file)


def with_counts(read: Callable[[], Iterable[T]]) -> Iterator[T]:
    """Pass on the batches of a task, and then report what it has read and left out."""
    before = COUNTERS.copy()
    yield from read()
    report_counts("read", COUNTERS - before)
