"""Many files without an index are walked at once: by executors if they are worth a job, and otherwise by threads."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from functools import partial
from itertools import chain

import pyarrow as pa

from pbio_spark.base.errors import PbioError
from pbio_spark.storage.pool import Threads
from pbio_spark.tables.base import Errand
from pbio_spark.tables.file_stream.advance import Advance
from pbio_spark.tables.file_stream.walks import FileWalk
from pbio_spark.tables.task_sizes import pack_in_order

LEAST_TASKS = 8
"""A backlog is worth the start of a job if its bytes would fill so many tasks."""
THREADED = 1 << 20
"""The least mean size of files on a disk that threads walk: with smaller ones they only wait for the interpreter."""
DOWNLOADS = 8
"""The least number of threads for files in a store."""


class FileBacklog:
    """The files that the next batch takes to their ends, and that have to be read for it."""

    def __init__(self, walks: Sequence[FileWalk]) -> None:
        self._walks = walks
        self._steps: Sequence[Advance | None] | None = None

    def to_errands(self, task_bytes: int) -> list[Errand]:
        """The walks as work for other machines; none if this one is done sooner."""
        if len(self._walks) < 2 or sum(walk.size for walk in self._walks) < LEAST_TASKS * task_bytes:
            return []
        return [partial(_try_walks, group) for group in pack_in_order(self._walks, lambda walk: walk.size, task_bytes)]

    def accept(self, results: Sequence[Sequence[Advance | None]]) -> None:
        """Take the results of all errands, in their order."""
        self._steps = list(chain.from_iterable(results))

    def walk(self) -> dict[str, Advance]:
        """By path, the unread parts of files. A file that is missing here is walked in its turn."""
        steps = self._walk_in_threads() if self._steps is None else self._steps
        return {walk.stat.path: step for walk, step in zip(self._walks, steps, strict=True) if step is not None}

    def _walk_in_threads(self) -> Sequence[Advance | None]:
        walks = self._walks
        is_remote = any("://" in walk.stat.path for walk in walks)
        if len(walks) < 2 or not (is_remote or sum(walk.size for walk in walks) >= THREADED * len(walks)):
            return [None] * len(walks)
        with Threads(max(pa.cpu_count(), DOWNLOADS if is_remote else 1), "pbio-walk") as pool:
            return list(pool.map(_try_walk, walks))


def _try_walks(walks: Sequence[FileWalk]) -> list[Advance | None]:
    return list(map(_try_walk, walks))


def _try_walk(walk: FileWalk) -> Advance | None:
    """A file that fails is walked again in its turn, where the options decide about its error."""
    with suppress(FileNotFoundError, PbioError):
        return walk.run(None)
    return None
