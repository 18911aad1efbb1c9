"""The counts of a task, for Spark's metrics.

A scan writes them to a file of its own, which the adapter names in its partition.
A write has them in its commit message.
"""

from __future__ import annotations

import json
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import suppress
from typing import TYPE_CHECKING, BinaryIO

from pbio_spark.engine.reading.counters import COUNTERS
from pbio_spark.spark.adapter.early_end import exiting_if_late, has_enough

if TYPE_CHECKING:
    from pyspark.sql.datasource import InputPartition


def format_written(records: Iterable[int], sizes: Iterable[int]) -> str:
    """Return the last field of a commit message: the text that the adapter finds in its pickle."""
    return f"recordsWritten={sum(records)};bytesWritten={sum(sizes)};"


def with_counts[T](partition: InputPartition, read: Callable[[], Iterable[T]]) -> Iterator[T]:
    """Pass on the batches of a scan until its task has enough, and then report what it has read and left out."""
    scan_file = _open_scan_file(partition)
    if scan_file is None:
        yield from read()
        return
    before = COUNTERS.copy()
    with scan_file, exiting_if_late(scan_file):
        for batch in read():
            yield batch
            if has_enough(scan_file):
                # A sink may look at a batch that it has read whole before, and the counts of that run must stand.
                # If the cut cannot be reported, the error keeps it from looking like the end of the data.
                _report(scan_file, {"cut": True, "bytesRead": (COUNTERS - before)["bytesRead"]})
                return
        with suppress(OSError):  # no task fails for its metrics
            _report(scan_file, COUNTERS - before)


def _open_scan_file(partition: InputPartition) -> BinaryIO | None:
    """Return None without the adapter, and if this process does not see the JVM's temporary files."""
    path = getattr(partition, "scan_file", None)
    try:
        return None if path is None else open(path, "r+b", buffering=0)
    except OSError:
        return None


def _report(scan_file: BinaryIO, counts: Mapping[str, int]) -> None:
    report = json.dumps(counts).encode()
    scan_file.seek(1)
    while report:  # a full disk may take only a part, and refuses the rest
        report = report[scan_file.write(report) :]
