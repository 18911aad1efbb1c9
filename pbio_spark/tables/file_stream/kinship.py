"""`Kinship`: the outcome for a file that matching has not found, among all files that a stream has read."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass

from pbio_spark.tables.file_stream.advance import Advance
from pbio_spark.tables.file_stream.comparer import Comparer
from pbio_spark.tables.file_stream.likeness import (
    LONG_BEGINNING,
    TELLING,
    ReadFile,
    agrees,
    find_overlap,
    has_beginning,
)
from pbio_spark.tables.file_stream.outcomes import FileOutcome, Original, Overlap, Tie, decide
from pbio_spark.tables.file_stream.progress import FileProgress
from pbio_spark.tables.file_stream.sample_index import SampleIndex
from pbio_spark.tables.file_stream.samples import last_power
from pbio_spark.tables.file_stream.stat import FileStat
from pbio_spark.tables.file_stream.ties import BACKUP, Ties, has_same_time

NEAREST = 4
"""More candidates than these have a beginning in common."""


@dataclass(frozen=True, slots=True)
class Kin:
    """The read file that decides about an existing one, and all records of the existing one."""

    outcome: FileOutcome
    overlap: Overlap
    tie: Tie
    read: ReadFile
    whole: Advance


class Kinship:
    """The files that a stream has read, at one look."""

    def __init__(self, files: Iterable[ReadFile], comparer: Comparer, moves: Sequence[tuple[str, str]]) -> None:
        self._files: list[ReadFile] = []
        self._comparer, self._ties, self._candidates = comparer, Ties(moves), SampleIndex()
        for file in files:
            self.add(file)

    def add(self, file: ReadFile) -> None:
        if file.progress.to.digest:
            self._ties.add(len(self._files), file.progress, file.stat)
            self._candidates.add(len(self._files), file.progress)
            self._files.append(file)

    def may_have_kin(self, stat: FileStat, head: str) -> bool:
        """Whether all records of a file with that first one have to be known for `find`."""
        return head in self._candidates or bool(self._ties.find(stat))

    def find(self, stat: FileStat, whole: Advance) -> Kin | None:
        """The kin of a file of which nothing has been read; None if it is new."""
        tied = [(self._files[number], tie) for number, tie in self._ties.find(stat).items()]
        latest = max((read for read, _ in tied), key=lambda read: read.progress.modified, default=None)
        kin = [
            self._judge(whole, read, tie, find_overlap(stat, whole, read, self._comparer))
            for read, tie in tied
            if agrees(whole, read.progress) or (read is latest and _may_be_rewritten(whole, read))
        ]
        if not any(one.outcome is FileOutcome.WAITS for one in kin):
            kin += (self._judge(whole, read, _tie(stat, read), overlap) for read, overlap in self._search(stat, whole))
        return choose_kin(kin)

    def find_for_rest(self, stat: FileStat, step: Advance, origin: FileProgress) -> Kin | None:
        """The kin of a file that merely began like others when it was first read, and has grown."""
        return choose_kin(
            self._judge(step, read, Tie.NONE, overlap)
            for read, overlap in self._search(stat, step, origin)
            if read.progress.to.ordinal > step.start.ordinal
        )

    def _search(
        self, stat: FileStat, whole: Advance, origin: FileProgress | None = None
    ) -> Iterator[tuple[ReadFile, Overlap]]:
        """The files that have the same records as far as one of the two reaches, whatever their names."""
        candidates, files = self._candidates, self._files
        if (equal := candidates.find_equal(whole)) is not None:
            yield files[equal], Overlap.ALL
            return
        # A file that ends before the mark of `origin` was compared earlier.
        least = TELLING if origin is None else max(TELLING, last_power(origin.to.ordinal))
        groups = list(candidates.list_contained(whole, least))
        after = 0 if origin is None else origin.to.offset
        groups = [{end: same for end, same in ends.items() if end[0] > after} for ends in groups] if after else groups
        for numbers in self._comparer.list_contained(stat, whole, groups)[:1] if groups else ():
            yield files[numbers[0]], Overlap.ALL
        numbers = candidates.list_nearest(whole, TELLING)
        nearest = [files[number] for number in numbers[: NEAREST + 1] if files[number].progress is not origin]
        is_only = len(numbers) <= NEAREST and len({read.progress.key for read in nearest}) == 1
        if is_only and has_beginning(whole, nearest[-1], self._comparer):
            yield nearest[-1], Overlap.BEGINNING

    def _judge(self, whole: Advance, read: ReadFile, tie: Tie, overlap: Overlap) -> Kin:
        mark = read.progress.to
        # Of a stranger that is gone, only the samples say how far the beginning is the same.
        is_checked = overlap is Overlap.ALL or read.stat is not None or tie is not Tie.NONE
        least = TELLING if is_checked else max(LONG_BEGINNING, last_power(mark.ordinal) // 2)
        is_telling = min(mark.ordinal, whole.to.ordinal) >= least
        if tie is Tie.PLACE and read.stat is not None and read.stat.path.endswith(BACKUP):
            is_telling = True
        elif mark.digest == whole.to.digest:
            is_telling = is_telling or not self._candidates.has_variants(whole.head)
        outcome = decide(read.original, tie, overlap, is_telling=is_telling)
        # The file has changed since it was matched, so the next look finds it.
        return Kin(FileOutcome.WAITS if outcome is FileOutcome.SAME else outcome, overlap, tie, read, whole)


def choose_kin(kin: Iterable[Kin | None]) -> Kin | None:
    best = max(filter(None, kin), key=lambda one: (one.outcome, one.read.progress.to.ordinal), default=None)
    return None if best is None or best.outcome is FileOutcome.NEW else best


def _may_be_rewritten(whole: Advance, read: ReadFile) -> bool:
    return read.original is not Original.PRESENT or read.progress.head == whole.head


def _tie(stat: FileStat, read: ReadFile) -> Tie:
    """A move between file systems shows a file and its copy. Equal files that arrive together are no such pair."""
    if read.stat is None or read.is_in_batch:
        return Tie.NONE
    if has_same_time(read.progress, stat):
        return Tie.TIME
    has_same_name = read.stat.path.rpartition("/")[2] == stat.path.rpartition("/")[2]
    return Tie.NAME if has_same_name and read.stat.file.partition == stat.file.partition else Tie.NONE
