"""The files of a stream's paths at one moment, where folders may go and return."""

from __future__ import annotations

import logging
import math
import time
from collections.abc import Callable, Sequence
from dataclasses import replace
from functools import cached_property

from ecode.support.remedies import Remedies, Remedy
from pbio_spark.base.doubts import HeldDoubt
from pbio_spark.base.errors import PbioError
from pbio_spark.storage.globs import is_glob
from pbio_spark.storage.locations import for_reading, full_path, locate, real_path
from pbio_spark.tables.file_stream.kept_headers import KeptHeaders
from pbio_spark.tables.file_stream.progress import Progress
from pbio_spark.tables.file_stream.stat import FileStat, key_of, stat_files
from pbio_spark.tables.files.listing import ListedFile
from pbio_spark.tables.files.raw import list_by_paths
from pbio_spark.tables.files.subfolders import warning_once
from pbio_spark.tables.options.options import Options

EARLIER_ROOTS = 4
SLOW_LISTING = 0.2
RETURNS = Remedies(
    "put it back, and the query, started again, resumes where it left off",
    Remedy("with {ignoreMissingFiles}=true a stream waits for folders to return"),
)

log = logging.getLogger("pbio_spark.source")


class Folders:
    """The paths of a stream.

    Attributes:
        absent: those that were gone at the last look, and that the stream waits for.
        headers: chooses the header of each log; None unless `cHeader` has a list.
    """

    def __init__(self, paths: Sequence[str], options: Options) -> None:
        self._paths = paths
        self._options = options
        self.absent: frozenset[str] = frozenset()
        self._warned: set[HeldDoubt] = set()
        self._next_search = -math.inf
        raw = options.c_header
        self.headers = KeptHeaders(raw) if raw is not None and raw.has_list else None

    def keep_roots(self, earlier: Sequence[str]) -> tuple[str, ...]:
        """The paths for the next offset, by which files are known after their folder has moved."""
        roots = tuple(self._roots.values())
        return (*roots, *[root for root in earlier if root not in roots][:EARLIER_ROOTS]) if roots else ()

    def list_moves(self, earlier: Sequence[str]) -> list[tuple[str, str]]:
        """Pairs of a path of the stream, as its files begin, and one that it no longer has."""
        return [(new, old) for old in earlier if old not in self._roots.values() for new in self._roots]

    @cached_property
    def _roots(self) -> dict[str, str]:
        """By the spelling of a path, the real one. A stream of many paths names files, which have no folder to move."""
        paths = [for_reading(path) for path in self._paths if not is_glob(path)]
        few = paths if len(paths) <= EARLIER_ROOTS else ()
        return {str(full_path(*locate(path))).rstrip("/"): str(real_path(path)).rstrip("/") for path in few}

    def files_there(self) -> list[FileStat]:
        """The existing files, whatever is gone, without the headers of a list. Raises what `list_files` raises."""
        return stat_files(self._list_without_search(lambda path: True))

    def _list_without_search(self, may_be_gone: Callable[[str], bool]) -> list[ListedFile]:
        options = replace(self._options, recursive_file_lookup=bool(self._options.recursive_file_lookup))
        return list_by_paths(self._paths, options, may_be_gone)

    def _list(self, may_be_gone: Callable[[str], bool]) -> list[ListedFile]:
        """The existing files. If that takes long, the next listings do not search the subfolders."""
        if (began := time.monotonic()) < self._next_search:
            return self._list_without_search(may_be_gone)
        with warning_once(self._warned):
            files = list_by_paths(self._paths, self._options, may_be_gone)
        if (took := time.monotonic() - began) > SLOW_LISTING:
            self._next_search = began + min(100 * took, 600)
        return files

    def look(self, start: Progress) -> list[FileStat]:
        """The existing files, the oldest first.

        A file that the stream has read may be gone, as may all matches of a glob. With `ignoreMissingFiles`
        a folder may, too, once the stream has read anything; before that, its path may be misspelled.

        Raises what `list_files` raises.
        """
        keys = {file.key for file in start.files}
        absent: set[str] = set()

        def may_be_gone(path: str) -> bool:
            if not keys or is_glob(path) or key_of(full_path(*locate(for_reading(path)))) in keys:
                return bool(keys)
            if self._options.ignore_missing_files:
                absent.add(path)
            return path in absent

        try:
            stats = stat_files(self._list(may_be_gone))
        except PbioError as error:
            if error.code == "PBIO_PATH_NOT_FOUND" and keys:
                error.hint = RETURNS
            raise
        for path in sorted(absent - self.absent):
            log.warning("%s is gone: waiting for it to return", path, extra={"code": "PBIO_PATH_NOT_FOUND"})
        self.absent = frozenset(absent)
        if self.headers is not None:
            stats = self.headers.apply(stats, start)
        return sorted(stats, key=lambda stat: (stat.file.modified, stat.path))
