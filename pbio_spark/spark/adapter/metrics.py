"""The counts of a task, for Spark's metrics. The adapter names a file for them in a property of the task."""

from __future__ import annotations

import json
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import suppress
from pathlib import Path
from typing import Literal, TypeVar

from pyspark import TaskContext

from pbio_spark.engine.reading.counters import COUNTERS

T = TypeVar("T")


def _report(side: Literal["read", "write"], counts: Mapping[str, int]) -> None:
    """Does nothing without the adapter."""
    context = TaskContext.get()
    if context is not None and (path := context.getLocalProperty(f"pbio.counts.{side}")):
        with suppress(OSError), Path(path).open("r+", encoding="utf-8") as file:  # it is gone if the task has ended
            json.dump(counts, file)


def report_written(records: Iterable[int], sizes: Iterable[int]) -> None:
    """Report the records and the bytes of the files that a task has written."""
    _report("write", {"recordsWritten": sum(records), "bytesWritten": sum(sizes)})


def with_counts(read: Callable[[], Iterable[T]]) -> Iterator[T]:
    """Pass on the batches of a task, and then report what it has read and left out."""
    before = COUNTERS.copy()
    yield from read()
    _report("read", COUNTERS - before)
