"""Gives each log of a stream its header, if `cHeader` has a list.

| the log | its header |
| --- | --- |
| has the records that were read of a log | the one that these were read with, which the offset knows by its size |
| has grown since, and its end fits another header | none: that is an error |
| fits one header | that one |
| is too short to tell | none yet: it reads as empty, until it has not grown for ten minutes |
| fits none or several | none: that is an error |
"""

from __future__ import annotations

import logging
from collections import defaultdict
from collections.abc import Mapping, Sequence
from dataclasses import replace

from pbio_spark.base.errors import PbioError
from pbio_spark.engine.reading.walking.raw import UNSEEN, RawLayout, refusal_to_error
from pbio_spark.engine.reading.walking.raw_repeats import MIN_RECORDS
from pbio_spark.tables.file_stream.advance import may_grow
from pbio_spark.tables.file_stream.comparer import Comparer
from pbio_spark.tables.file_stream.progress import FileProgress, Progress
from pbio_spark.tables.file_stream.stat import FileStat
from pbio_spark.tables.files.header_choice import HeaderChoice, check_kept_header, choose_headers
from pbio_spark.tables.options.raw_files import RawFiles, RawVersion

log = logging.getLogger("pbio_spark.source")


class KeptHeaders:
    """Chooses the headers of the logs that one run of a stream finds.

    Attributes:
        waiting: the paths of the logs of the last look that have no header, and read as empty.
        refusals: by path, the errors of the logs that will get none, or that cannot keep theirs.
    """

    def __init__(self, raw: RawFiles) -> None:
        self._raw = raw
        self.waiting: set[str] = set()
        self.refusals: dict[str, PbioError] = {}
        self._comparers: defaultdict[int, Comparer] = defaultdict(Comparer)
        """By the size of a record, since the digests that a comparer caches depend on it."""

    def apply(self, stats: Sequence[FileStat], progress: Progress) -> list[FileStat]:
        """Return the existing files with their layouts, given what has been read."""
        read = _ReadLogs(progress, self._comparers)
        were_waiting, self.waiting, self.refusals = self.waiting, set(), {}
        layouts: dict[str, RawLayout | None] = {}
        new: list[FileStat] = []
        for stat in stats:
            if not (candidates := self._raw.list_candidates(stat.path)):
                continue
            layouts[stat.path] = kept = read.find_layout(stat, candidates)
            if kept is None:
                new.append(stat)
            elif not read.is_unchanged(stat) and (reason := check_kept_header(stat.path, kept, candidates)):
                self.refusals[stat.path] = refusal_to_error(reason, stat.path)
        for stat, choice in zip(new, choose_headers([stat.file for stat in new], self._raw), strict=True):
            layouts[stat.path] = self._settle(stat, choice)
        for path in sorted(self.waiting - were_waiting - self.refusals.keys()):
            log.info("%s is read when it is long enough to choose its header", path)
        return [_with_layout(stat, layouts[stat.path]) if stat.path in layouts else stat for stat in stats]

    def _settle(self, stat: FileStat, choice: HeaderChoice) -> RawLayout | None:
        assert stat.file.raw is not None
        if choice.number is not None:
            return self._raw.list_candidates(stat.path)[choice.number].layout
        if choice.reason == UNSEEN:  # Its walk reports why.
            return stat.file.raw.refuse(UNSEEN)
        self.waiting.add(stat.path)
        if choice.is_final or not may_grow(stat.file):
            self.refusals[stat.path] = refusal_to_error(choice.reason, stat.path)
        return stat.file.raw.refuse("")


class _ReadLogs:
    """The logs of an offset, by what identifies them."""

    def __init__(self, progress: Progress, comparers: Mapping[int, Comparer]) -> None:
        self._formats, self._comparers = progress.formats, comparers
        logs = [file for file in progress.files if file.record_size]
        self._unchanged = {file.stamp: file.record_size for file in logs if not file.is_fresh}
        self._by_head: dict[int, dict[str, list[FileProgress]]] = {}
        """By the size of their records, and then by the digest of the first."""
        for file in logs:
            self._by_head.setdefault(file.record_size, {}).setdefault(file.head, []).append(file)

    def find_layout(self, stat: FileStat, candidates: Sequence[RawVersion]) -> RawLayout | None:
        """Return the layout with which the records of a log have been read; None for a new log."""
        layouts = [one.layout for one in candidates if one.layout and self._was_read_with(stat, one.layout)]
        if len(layouts) > 1:  # The list has gained a header of the same size.
            layouts = [layout for layout in layouts if layout.struct.format.id in self._formats]
        return layouts[0] if len(layouts) == 1 else None

    def is_unchanged(self, stat: FileStat) -> bool:
        return stat.stamp in self._unchanged

    def _was_read_with(self, stat: FileStat, layout: RawLayout) -> bool:
        (size,) = layout.possible_sizes
        if self.is_unchanged(stat):
            return self._unchanged[stat.stamp] == size
        if size not in self._by_head:
            return False
        stat, comparer = _with_layout(stat, layout), self._comparers[size]
        for file in self._by_head[size].get(comparer.read_head(stat), ()):
            # The logs of two firmwares may begin alike, as with a record of zeros.
            is_related = file.to.ordinal >= MIN_RECORDS or stat.key == file.key or stat.id == file.id
            marks = [mark for mark in (file.to, file.start) if is_related and mark is not None and mark.offset]
            if any(comparer.is_same(stat, file, mark, whole=False) for mark in marks):
                return True
        return False


def _with_layout(stat: FileStat, layout: RawLayout | None) -> FileStat:
    return replace(stat, file=replace(stat.file, raw=layout))
