"""The doubts that the files of a stream hold other structs than its C header declares."""

from __future__ import annotations

import time
from collections.abc import Mapping, Sequence

from pbio_spark.tables.file_stream.advance import ABANDONED, Advance
from pbio_spark.tables.file_stream.progress import FileProgress, Progress
from pbio_spark.tables.file_stream.stat import FileStat
from pbio_spark.tables.files.raw import check_finished
from pbio_spark.tables.options.options import Options


class StructDoubts:
    """Checks the C logs of one run of a stream."""

    def __init__(self, options: Options) -> None:
        self._options = options

    def check_files(self, start: Progress, stats: Sequence[FileStat], origins: Mapping[str, FileProgress]) -> None:
        """Check the existing files before they are walked. `origins` has, by path, what was read of them."""
        if not start.files:
            check_finished([stat.file for stat in stats if time.time() - stat.file.modified > ABANDONED], self._options)

    def check_batch(self, stats: Sequence[FileStat], taken: Mapping[str, Advance]) -> None:
        """Check the parts of files, by path, that the next batch is about to deliver."""

    def keep_size(self, stat: FileStat, origin: FileProgress) -> int:
        """The size of a record that the next offset keeps for a file of which nothing more is read."""
        return origin.record_size
