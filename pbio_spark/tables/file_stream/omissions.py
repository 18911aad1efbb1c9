"""The whole records that a stream leaves out: in files older than `maxFileAge`, or beyond the count in a file's header.

The latter is a doubt for as long as its file stays as it is, so a strict query fails again after a restart.
"""

from __future__ import annotations

import logging
import math
import time
from collections.abc import Collection, Sequence

from pbio_spark.base.doubts import Doubt, report_doubt
from pbio_spark.tables.file_stream.advance import ABANDONED, Advance
from pbio_spark.tables.file_stream.progress import Progress
from pbio_spark.tables.file_stream.stat import FileStat
from pbio_spark.tables.options.options import Options

NAMED = 20
"""The most files that a warning names."""

log = logging.getLogger("pbio_spark.source")


class Omissions:
    """Finds and reports what one run of a stream leaves out.

    Attributes:
        late: the keys of the files that were too old at the last check.
    """

    def __init__(self, options: Options) -> None:
        self._options = options
        self.late: set[str] = set()
        self._rests: dict[str, tuple[Doubt, float]] = {}
        """By the stamp of a file, the doubt about what follows its readable part, and the time from which it counts."""
        self._reported: dict[str, set[Doubt]] = {}
        """By the key of such a file, the doubts of which this run has warned."""

    @property
    def keys(self) -> set[str]:
        """The keys of all files that have been reported, and are still left out as a whole or in part."""
        return self.late | self._reported.keys()

    def report_late(self, start: Progress, unread: Sequence[FileStat]) -> None:
        """Find the files that are older than a given `maxFileAge`. A warning names each once, also across restarts."""
        age = self._options.max_file_age
        oldest = -math.inf if age is None else min(start.watermark, time.time()) - age
        late = [stat for stat in unread if stat.file.modified < oldest]
        named = {*start.late, *self.late}
        self.late = {stat.key for stat in late}
        if new := [stat.path for stat in late if stat.key not in named]:
            message = "files older than maxFileAge are left out: %s. Raise it to read them"
            log.warning(message, name_some(new), extra={"code": "PBIO_LEFT_OUT"})

    def note_rest(self, stat: FileStat, step: Advance) -> None:
        """Note the records that a walk has not reached, since the file's header does not count them."""
        self._rests.pop(stat.stamp, None)
        if step.stale_count is not None:  # A running logger updates its count after it has written the records.
            self._rests[stat.stamp] = step.stale_count, stat.file.modified + ABANDONED

    def report_rests(self, stats: Collection[FileStat]) -> None:
        """Report what has been noted of the existing files, and forget the others."""
        stalled = [stat for stat in stats if stat.stamp in self._rests] if self._rests else []
        self._rests = {stat.stamp: self._rests[stat.stamp] for stat in stalled}
        earlier = self._reported
        self._reported = {}
        for stat in stalled:
            doubt, due = self._rests[stat.stamp]
            if time.time() >= due:
                reported = self._reported[stat.key] = earlier.get(stat.key, set())
                report_doubt(doubt, self._options.strict, place=stat.path, reported=reported)


def name_some(paths: Sequence[str]) -> str:
    return ", ".join(paths[:NAMED]) + f" and {len(paths) - NAMED} more" * (len(paths) > NAMED)
