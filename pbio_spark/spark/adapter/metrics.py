"""The counts of a task, for Spark's metrics. The adapter names a file for them in a property of the task."""

from __future__ import annotations

import json
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import suppress
from pathlib import Path
from typing import Literal, TypeVar

from pyspark import TaskContext

from pbio_spark.engine.reading.counters import COUNTERS
from pbio_spark.spark.adapter.early_end import exiting_if_late, has_enough

T = TypeVar("T")


def _find_file(side: Literal["read", "write"]) -> Path | None:
    """There is none without the adapter."""
    context = TaskContext.get()
    path = None if context is None else context.getLocalProperty(f"pbio.counts.{side}")
    return Path(path) if path else None


def _report(path: Path, counts: Mapping[str, int]) -> None:
    with suppress(OSError), path.open("r+", encoding="utf-8") as file:  # it is gone if the task has ended
        json.dump(counts, file)


def report_written(records: Iterable[int], sizes: Iterable[int]) -> None:
    """Report the records and the bytes of the files that a task has written."""
    if path := _find_file("write"):
        _report(path, {"recordsWritten": sum(records), "bytesWritten": sum(sizes)})


def with_counts(read: Callable[[], Iterable[T]]) -> Iterator[T]:
    """Pass on the batches of a task until it has enough, and then report what it has read and left out."""
    path = _find_file("read")
    if path is None:
        yield from read()
        return
    before = COUNTERS.copy()
    with exiting_if_late(path):
        for batch in read():
            yield batch
            if has_enough(path):
                # A sink may look at a batch that it has read whole before, and the counts of that run must stand.
                _report(path, {"bytesRead": (COUNTERS - before)["bytesRead"]})
                return
    _report(path, COUNTERS - before)
