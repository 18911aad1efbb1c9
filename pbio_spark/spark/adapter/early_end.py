"""Ends a scan when its task has enough rows, so that Spark can use the worker again.

The adapter then sets the first byte of the scan's own file, and reads on until the scan ends. `ScanFile.java` describes
that file.
"""

from __future__ import annotations

import os
from collections.abc import Iterator
from contextlib import contextmanager
from threading import Event, Thread
from typing import BinaryIO

_PATIENCE = 0.5
"""The seconds that a task with enough rows waits for the end of its scan, and at most twice as many."""


def has_enough(scan_file: BinaryIO) -> bool:
    """Return True if the task needs no more rows of this scan."""
    return os.pread(scan_file.fileno(), 1, 0) == b"E"


@contextmanager
def exiting_if_late(scan_file: BinaryIO) -> Iterator[None]:
    """End this worker, as Spark would, if its scan holds up a task that has enough rows.

    A scan notices that only between batches, and a rare condition or a slow store can delay the next one for minutes.
    Spark takes the end of a worker for an error, and never for the end of the data.
    """
    has_ended = Event()

    def watch() -> None:
        while not has_ended.wait(_PATIENCE):
            if has_enough(scan_file) and not has_ended.wait(_PATIENCE):
                os._exit(0)

    watcher = Thread(target=watch, name="pbio-early-end", daemon=True)
    watcher.start()
    try:
        yield
    finally:
        has_ended.set()
        watcher.join()
