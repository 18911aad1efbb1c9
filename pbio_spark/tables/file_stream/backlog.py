"""Many files without an index: they are walked at once, by the threads of this process."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress

import pyarrow as pa

from pbio_spark.errors import PbioError
from pbio_spark.storage.pool import Threads
from pbio_spark.tables.file_stream.advance import Advance
from pbio_spark.tables.file_stream.walks import FileWalk

THREADED = 1 << 20
"""The least mean size of files on a disk that threads walk: with smaller ones they only wait for the interpreter."""
DOWNLOADS = 8
"""The least number of threads for files in a store."""


def walk_in_threads(walks: Sequence[FileWalk]) -> dict[str, Advance]:
    """By path, the unread parts of files, as far as threads find them sooner than a loop would."""
    is_remote = any("://" in walk.stat.path for walk in walks)
    if len(walks) < 2 or not (is_remote or sum(walk.size for walk in walks) >= THREADED * len(walks)):
        return {}
    with Threads(max(pa.cpu_count(), DOWNLOADS if is_remote else 1), "pbio-walk") as pool:
        steps = list(pool.map(_try_walk, walks))
    return {walk.stat.path: step for walk, step in zip(walks, steps, strict=True) if step is not None}


def _try_walk(walk: FileWalk) -> Advance | None:
    """A file that fails is walked again in its turn, where the options decide about its error."""
    with suppress(FileNotFoundError, PbioError):
        return walk.run(None)
    return None
