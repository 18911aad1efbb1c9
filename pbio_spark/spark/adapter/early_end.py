"""Ends a scan when its task has enough rows, so that Spark can use the worker again.

The adapter then writes a space into the task's empty file of counts, and reads on until the scan ends.
"""

from __future__ import annotations

import os
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from threading import Event, Thread

_PATIENCE = 0.5
"""The seconds that a task with enough rows waits for the end of its scan, and at most twice as many."""


def has_enough(counts_file: Path) -> bool:
    """Whether the task needs no more rows."""
    try:
        return counts_file.read_bytes() == b" "
    except OSError:
        return False


@contextmanager
def exiting_if_late(counts_file: Path) -> Iterator[None]:
    """End this worker, as Spark would, if its scan holds up a task that has enough rows.

    A scan notices that only between batches, and a rare condition or a slow store can delay the next one for minutes.
    """
    has_ended = Event()

    def watch() -> None:
        while not has_ended.wait(_PATIENCE):
            if has_enough(counts_file) and not has_ended.wait(_PATIENCE):
                os._exit(0)

    watcher = Thread(target=watch, name="pbio-early-end", daemon=True)
    watcher.start()
    try:
        yield
    finally:
        has_ended.set()
        watcher.join()
