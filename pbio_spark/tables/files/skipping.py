"""Skips blocks in which, by the file index of a file, no record passes the filter or the predicate; and counts.

Outlines are believed as far as docs/internals/decisions/statistics.md says: a task skips only what the driver planned,
and only if the file is still the one that the file index describes.
"""

from __future__ import annotations

import logging
import os
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from functools import cache, partial
from typing import TYPE_CHECKING, BinaryIO

import numpy as np
import numpy.typing as npt

from pbio_spark.engine.reading.plan import ReadPlan, plan_to_block_filter
from pbio_spark.engine.reading.walking.raw import RawLayout
from pbio_spark.formats import Format
from pbio_spark.storage.listing import find_file
from pbio_spark.storage.locations import locate
from pbio_spark.storage.pickling import pickled_as_call
from pbio_spark.storage.version import FileVersion
from pbio_spark.tables.files.listing import ListedFile
from pbio_spark.wire.indexes.ranges import Ranges, concatenated, runs_of
from pbio_spark.wire.indexes.sidecar import FileIndex, SplitPoint, sample_of
from pbio_spark.wire.resync import numbered

if TYPE_CHECKING:
    from pbio_spark.tables.files.planning import Split

log = logging.getLogger("pbio_spark.source")


@pickled_as_call
@dataclass(frozen=True, slots=True)
class Skip:
    """Consecutive blocks of a file that are skipped.

    Attributes:
        start, end: offsets of item boundaries.
        blocks, records: their numbers.
        next: the ordinal of the first record after them.
    """

    start: int
    end: int
    blocks: int
    records: int
    next: int


class Pruner:
    """Finds the blocks of files that yield no rows under a plan."""

    def __init__(self, plan: ReadPlan) -> None:
        self._selection = plan.selection
        self._excluding = cache(partial(plan_to_block_filter, plan))
        request = plan.selection.request
        self._selects = bool(plan.stored) or (request is not None and not request.context.ordered)

    def excluded_blocks(self, file_indexes: Sequence[FileIndex]) -> dict[int, list[bool]]:
        """The blocks that yield no rows, by the numbers of the file indexes that have any.

        Files of the same formats are tested together.
        """
        alike: defaultdict[object, list[int]] = defaultdict(list)
        for number, file_index in enumerate(file_indexes if self._selects else ()):
            if _is_trusted(file_index):
                fields = ((own.paths, own.text_paths, bool(own.nans)) for own in file_index.ranges)
                alike[(file_index.formats, *fields)].append(number)
        excluded = {}
        for numbers in alike.values():
            ranges = zip(*(file_indexes[number].ranges for number in numbers), strict=True)
            out, end = self._excluded(file_indexes[numbers[0]].formats, list(map(concatenated, ranges))).tolist(), 0
            for number in numbers:
                start, end = end, end + len(file_indexes[number].points) + 1
                if any(own := out[start:end]):
                    excluded[number] = own
        return excluded

    def _excluded(self, formats: Sequence[Format], of_formats: Sequence[Ranges]) -> npt.NDArray[np.bool_]:
        out = np.ones(of_formats[0].blocks, np.bool_)
        for form, ranges in zip(formats, of_formats, strict=True):
            has_some = ranges.records > 0
            if self._selection.only_name not in (None, form.name):
                out &= ~has_some  # the presence of such records is an error
            elif self._selection.has(form):
                excluding = self._excluding(form)
                out &= ~has_some if excluding is None else ~has_some | excluding.excluded(ranges)
        return out


def counted_rows(plan: ReadPlan, file_index: FileIndex, raw: RawLayout | None = None) -> int | None:
    """The number of rows that a file yields, if its index tells; one with checksums is to be compared."""
    is_whole = (
        raw is not None
        and raw.is_plain
        and file_index.is_whole
        and file_index.frames is None
        and not raw.misfit(file_index.size, "")
    )
    if not (is_whole or _is_trusted(file_index)) or file_index.sums:
        return None
    rows = 0
    for form, count in zip(file_index.formats, file_index.counts, strict=True):
        if count and plan.selection.only_name not in (None, form.name):
            return None
        if count and plan.selection.has(form):
            converter = plan.find_converter(form)
            if converter is None:
                return None
            rows += count
    return rows


def _is_trusted(file_index: FileIndex) -> bool:
    """Whether a file index covers all records, all of which are valid.

    If the file system does not tell when a file was modified, only checksums can confirm the file index.
    """
    is_known = file_index.is_whole and file_index.ranges and (file_index.modified or file_index.sums)
    return bool(is_known) and all(point.ordinal is not None for point in file_index.points)


def with_skips(splits: Iterable[Split], file_index: FileIndex, excluded: Sequence[bool]) -> Iterator[Split]:
    """The splits of one file, each of which skips its excluded blocks unless it is only counted."""
    places = (SplitPoint(0, 0), *file_index.points, SplitPoint(file_index.size, sum(file_index.counts)))
    starts = np.array([place.offset for place in places[:-1]])
    is_excluded = np.array(excluded)
    sample_at = file_index.sample_at
    for split in splits:
        is_skipped = is_excluded & (split.start <= starts) & (starts < split.end)
        skips = tuple(_skip(places[first], places[stop], stop - first) for first, stop in runs_of(is_skipped))
        if not skips or split.counted is not None:
            yield split
            continue
        edges = {0, file_index.size, *(edge for skip in skips for edge in (skip.start, skip.end))}
        samples = {*split.samples, *((edge, sample_at[edge]) for edge in edges)}
        yield replace(split, formats=file_index.formats, skips=skips, samples=tuple(sorted(samples)))


def _skip(start: SplitPoint, end: SplitPoint, blocks: int) -> Skip:
    assert start.ordinal is not None
    assert end.ordinal is not None
    return Skip(start.offset, end.offset, blocks, end.ordinal - start.ordinal, end.ordinal)


def joined(splits: Iterable[Split], most: int) -> Iterator[Split]:
    """Joins neighbouring splits of a file that skip, as long as at most `most` bytes are read."""
    waiting: Split | None = None
    for split in splits:
        if waiting is not None and _is_next(waiting, split, most):
            waiting = _with_next(waiting, split)
            continue
        if waiting is not None:
            yield waiting
        waiting = split
    if waiting is not None:
        yield waiting


def _is_next(split: Split, after: Split, most: int) -> bool:
    is_small = split.bytes + after.bytes <= most or 0 in (split.bytes, after.bytes)
    return is_small and split.file == after.file and split.end == after.start and bool(split.skips or after.skips)


def _with_next(split: Split, after: Split) -> Split:
    skips = [*split.skips, *after.skips]
    at = len(split.skips)
    if 0 < at < len(skips) and skips[at - 1].end == skips[at].start:
        earlier, other = skips[at - 1], skips.pop(at)
        skips[at - 1] = Skip(
            earlier.start, other.end, earlier.blocks + other.blocks, earlier.records + other.records, other.next
        )
    return replace(
        split,
        end=after.end,
        formats=after.formats,  # `split` may start with the file, and need none
        anchors=(*split.anchors, *after.anchors),
        blocks=(*split.blocks, *after.blocks),
        skips=tuple(skips),
        samples=tuple(sorted({*split.samples, *after.samples})),
    )


def is_as_listed(file: ListedFile, current: FileVersion | None = None) -> bool:
    """Whether a file has the size and the time that it had, or an object its ETag, which `current` may have."""
    listed = file.version
    if listed.changed_ns:
        try:
            status = os.stat(file.path)
        except OSError:  # which opening it reports
            return False
        return (status.st_size, status.st_mtime) == (listed.size, listed.modified)
    if current is None or not (current.identity and listed.identity):
        entry = find_file(*locate(file.path))
        current = None if entry is None else entry.version
    return current is not None and current.stamp == listed.stamp and current.size == listed.size


def is_as_planned(split: Split, source: BinaryIO, current: FileVersion) -> bool:
    """Whether a file is as listed, and has the file index's bytes where blocks are skipped."""
    size, samples = split.file.size, split.samples
    return is_as_listed(split.file, current) and all(sample_of(source, at, size) == sample for at, sample in samples)


def kept_parts(split: Split) -> Iterator[tuple[int, int, int | None]]:
    """The parts of a split to read: start, end and ordinal of the first record."""
    start, ordinal = split.start, split.ordinal
    for skip in split.skips:
        if start < skip.start:
            yield start, skip.start, ordinal
        start, ordinal = skip.end, skip.next
    if start < split.end or not split.skips:
        yield start, split.end, ordinal


def log_skips(splits: Iterable[Split]) -> None:
    """Log how much a query skips."""
    skips = [(split, skip) for split in splits for skip in split.skips]
    if skips:
        log.info(
            "the filter skips %s of %s with %s, %d bytes",
            numbered(sum(skip.blocks for _, skip in skips), "block"),
            numbered(len({split.file.path for split, _ in skips}), "file"),
            numbered(sum(skip.records for _, skip in skips), "record"),
            sum(skip.end - skip.start for _, skip in skips),
        )
