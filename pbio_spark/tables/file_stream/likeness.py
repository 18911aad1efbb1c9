"""Which records an existing file shares with one that was read, by the samples of that one."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass
from functools import partial

from pbio_spark.tables.file_stream.advance import Advance
from pbio_spark.tables.file_stream.comparer import Comparer
from pbio_spark.tables.file_stream.moved_records import has_moved_records
from pbio_spark.tables.file_stream.outcomes import Original, Overlap
from pbio_spark.tables.file_stream.progress import FileProgress
from pbio_spark.tables.file_stream.samples import EARLY, Samples, is_power, last_power, samples_agree
from pbio_spark.tables.file_stream.stat import FileStat

TELLING = 4
"""Files that share fewer first records merely begin alike, even if one of them has no others."""
LONG_BEGINNING = 256
"""Files that are known to share so many first records do not merely begin alike, even if they then differ."""
MAJORITY, QUARTER = 16, 64
"""The same for so many, if they are more than half, or more than a quarter, of the original."""
COMPARED = 1 << 16
"""From so many records on, the samples suffice to take a file for the beginning of an existing one."""


@dataclass(frozen=True, slots=True)
class ReadFile:
    """A file that a stream has read from.

    Attributes:
        stat: the existing file that it is, if any.
        is_in_batch: whether only the batch that is being planned reads it that far.
    """

    progress: FileProgress
    original: Original
    stat: FileStat | None = None
    is_in_batch: bool = False


def agrees(whole: Advance, file: FileProgress) -> bool:
    """Whether a walk from the start has found no record that is known to differ from those of a read file."""
    return whole.head == file.head and samples_agree(file.to.to_samples(), whole.samples)


def has_beginning(whole: Advance, read: ReadFile, comparer: Comparer) -> bool:
    """Whether a walk has found fewer records than were read of a file, and none that is known to differ."""
    file, count = read.progress, whole.to.ordinal
    if count >= file.to.ordinal or not agrees(whole, file):
        return False
    if read.stat is not None and (count < COMPARED or EARLY[0] not in file.to.to_samples()):
        return comparer.is_same(read.stat, file, whole.to, whole=True)
    return True


def find_overlap(
    stat: FileStat, whole: Advance, read: ReadFile, comparer: Comparer, others: Iterable[FileProgress] = ()
) -> Overlap:
    """What a file, of which `whole` has all records, shares with one that it is tied to.

    Args:
        others: further read files, which may show how many records each log of this sender begins with.
    """
    file, is_alike = read.progress, whole.head == read.progress.head
    if agrees(whole, file) and file.to.offset <= whole.to.offset and comparer.is_same(stat, file, file.to, whole=True):
        return Overlap.ALL
    if has_beginning(whole, read, comparer):
        return Overlap.BEGINNING
    kept, own, count = file.to.to_samples(), whole.samples, file.to.ordinal
    if missing := [place for place in kept if place not in own and place <= whole.to.ordinal]:
        own = {**own, **comparer.read_samples(stat, missing)}
    rewritten = partial(
        is_rewritten, kept, count, own, has_same_head=is_alike, has_same_count=whole.to.ordinal == count
    )
    if rewritten() and rewritten(boot=_count_boot_records(file, others)):
        return Overlap.PART
    has_moved = read.stat is None and not is_alike and count >= TELLING and has_moved_records(stat, kept, count)
    return Overlap.PART if has_moved else Overlap.NONE


def _count_boot_records(file: FileProgress, others: Iterable[FileProgress]) -> int:
    """The last power of two up to which another log is known to be the same, if it differs at the next one."""
    kept, boot = file.to.to_samples(), 0
    for other in (other.to.to_samples() for other in others if other.head == file.head):
        first_other = min((place for place in kept if other.get(place, kept[place]) != kept[place]), default=0)
        boot = max(boot, first_other // 2 * is_power(first_other))
    return boot


def is_rewritten(
    kept: Samples, count: int, own: Samples, *, has_same_head: bool, has_same_count: bool, boot: int = 0
) -> bool:
    """Whether a file with its own samples has more of `count` records than a new log of the same sender would.

    Args:
        boot: with how many equal records the logs of that sender are known to begin.

    >>> kept, flags = {2: "b", 4: "d", 8: "h", 9: "i"}, {"has_same_head": True, "has_same_count": True}
    >>> [is_rewritten(kept, 10, kept | other, **flags) for other in ({}, {2: "x"}, {8: "x", 9: "y"})]
    [True, True, False]
    """
    agreeing = {place for place, sample in kept.items() if own.get(place) == sample}
    first_other = min((kept.keys() & own.keys()) - agreeing, default=count + 1) if has_same_head else 1
    shared = max((place for place in agreeing if place < first_other), default=0)
    power = last_power(count)
    is_most = shared >= min(max(count - 1, 2), max(power, MAJORITY), max(power // 2, QUARTER), LONG_BEGINNING)
    # A ring buffer that has wrapped around keeps only records in its middle.
    has_middle = any(place > max(first_other, MAJORITY) for place in agreeing)
    return (is_most and shared > boot) or {count - 2, count - 1} <= agreeing or (has_same_count and has_middle)
