"""`Kinship`: the outcome for a file that matching has not found, among all files that a stream has read."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from functools import partial

from pbio_spark.tables.file_stream.advance import Advance
from pbio_spark.tables.file_stream.comparer import Comparer
from pbio_spark.tables.file_stream.likeness import (
    LONG_BEGINNING,
    MAJORITY,
    TELLING,
    ReadFile,
    agrees,
    find_overlap,
    has_beginning,
)
from pbio_spark.tables.file_stream.outcomes import FileOutcome, Overlap, Tie, decide
from pbio_spark.tables.file_stream.progress import FileProgress
from pbio_spark.tables.file_stream.sample_index import SampleIndex
from pbio_spark.tables.file_stream.samples import last_power
from pbio_spark.tables.file_stream.stat import FileStat
from pbio_spark.tables.file_stream.ties import BACKUP, Ties, has_same_time

NEAREST = 4
"""More candidates than these have a beginning in common."""
LENGTHS = 64
"""The same for candidates of more lengths than these."""


@dataclass(frozen=True, slots=True)
class Kin:
    """The read file that decides about an existing one, and all records of the existing one."""

    outcome: FileOutcome
    overlap: Overlap
    tie: Tie
    read: ReadFile
    whole: Advance


class Kinship:
    """The files that a stream has read, at one look.

    Attributes:
        resumed: the digests of the forgotten ones that have returned since.
    """

    def __init__(self, files: Iterable[ReadFile], comparer: Comparer, moves: Sequence[tuple[str, str]]) -> None:
        self._files: list[ReadFile] = []
        self.resumed: set[str] = set()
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
        return head in self._candidates or self.is_tied(stat)

    def list_at_place(self, stat: FileStat) -> list[ReadFile]:
        """The files that are gone, and were read at the place of an existing one."""
        files = (self._files[number] for number, tie in self._ties.find(stat).items() if tie is Tie.PLACE)
        return [file for file in files if file.stat is None]

    def is_tied(self, stat: FileStat) -> bool:
        return bool(self._ties.find(stat))

    def find(self, stat: FileStat, whole: Advance, later: Sequence[ReadFile] = ()) -> Kin | None:
        """The kin of a file of which nothing has been read; None if it is new.

        The latest file at a place is the most likely to be sent there again. A file that begins like it may have only
        boot records, so it waits for no earlier one.

        Args:
            later: the files that were read at that place after all of these.
        """
        tied = [(self._files[number], tie) for number, tie in self._ties.find(stat).items()]
        gone = [(read, tie) for read, tie in tied if read.stat is None]
        placed = [read for read, tie in gone if tie is Tie.PLACE]
        latest = max(placed or (read for read, _ in gone), key=_order_by_time, default=None)
        earlier = {id(read) for read in placed if later or read is not latest}
        others = [read.progress for read, _ in tied]
        overlap_with = partial(find_overlap, stat, whole, comparer=self._comparer, others=others)
        if any(agrees(whole, read.progress) for read in later or filter(None, [latest])):
            count = whole.to.ordinal
            tied = [pair for pair in tied if id(pair[0]) not in earlier or pair[0].progress.to.ordinal <= count]
        kin = [
            self._judge(whole, read, tie, overlap_with(read), is_last=id(read) not in earlier)
            for read, tie in tied
            if agrees(whole, read.progress) or read is latest or tie is Tie.UPLOAD
        ]
        if not any(one.outcome >= FileOutcome.WAITS for one in kin):
            kin += (
                self._judge(whole, read, _tie(stat, read, overlap), overlap)
                for read, overlap in self._search(stat, whole)
            )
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
        groups = [ends for ends in candidates.list_contained(whole, least) if len(ends) <= LENGTHS]
        after = 0 if origin is None else origin.to.offset
        groups = [{end: same for end, same in ends.items() if end[0] > after} for ends in groups] if after else groups
        for numbers in self._comparer.list_contained(stat, whole, groups)[:1] if groups else ():
            if not self._is_common_beginning(files[numbers[0]].progress, origin):
                yield files[numbers[0]], Overlap.ALL
        numbers = candidates.list_nearest(whole, TELLING)
        nearest = [files[number] for number in numbers[: NEAREST + 1] if files[number].progress is not origin]
        is_only = len(numbers) <= NEAREST and len({read.progress.key for read in nearest}) == 1
        if is_only and has_beginning(whole, nearest[-1], self._comparer):
            yield nearest[-1], Overlap.BEGINNING

    def _is_common_beginning(self, file: FileProgress, origin: FileProgress | None) -> bool:
        """Whether a third, longer file begins alike, so that a short one may have only boot records."""
        if file.to.ordinal >= MAJORITY:
            return False
        others = (self._files[number].progress for number in self._candidates.list_alike(file)[: NEAREST + 1])
        return any(
            other.to.ordinal > file.to.ordinal and other.key != file.key and other is not origin for other in others
        )

    def _judge(self, whole: Advance, read: ReadFile, tie: Tie, overlap: Overlap, *, is_last: bool = False) -> Kin:
        """`is_last` says that no later file was read at the place of the original."""
        mark = read.progress.to
        # Of a stranger that is gone, only the samples say how far the beginning is the same.
        is_checked = overlap is Overlap.ALL or read.stat is not None or tie is not Tie.NONE
        least = TELLING if is_checked else max(LONG_BEGINNING, last_power(mark.ordinal) // 2)
        is_telling = min(mark.ordinal, whole.to.ordinal) >= least
        if tie is Tie.PLACE and read.stat is not None and read.stat.path.endswith(BACKUP):
            is_telling = True
        elif mark.digest == whole.to.digest and tie is not Tie.NAME:
            is_telling = is_telling or not self._candidates.has_variants(whole.head)
        is_sequel = is_last and whole.to.ordinal > mark.ordinal and mark.digest not in self.resumed
        outcome = decide(read.original, tie, overlap, is_telling=is_telling, is_sequel=is_sequel)
        return Kin(outcome, overlap, tie, read, whole)


def choose_kin(kin: Iterable[Kin | None]) -> Kin | None:
    """The one with the greatest outcome. A file that has all of one original still waits for a longer one."""

    def rank(one: Kin) -> tuple[int, int]:
        return min(one.outcome, FileOutcome.WAITS), one.read.progress.to.ordinal

    best = max(filter(None, kin), key=rank, default=None)
    return None if best is None or best.outcome is FileOutcome.NEW else best


def _order_by_time(read: ReadFile) -> tuple[bool, int, float]:
    file = read.progress
    return not file.is_gone, file.gone_since, file.modified


def _tie(stat: FileStat, read: ReadFile, overlap: Overlap) -> Tie:
    """A move between file systems copies a file under its name, and then gives the copy its time.

    Equal files that arrive together are no such pair.
    """
    if read.stat is None or read.is_in_batch:
        return Tie.NONE
    if has_same_time(read.progress, stat):
        return Tie.TIME
    has_same_name = read.stat.path.rpartition("/")[2] == stat.path.rpartition("/")[2]
    return Tie.NAME if has_same_name and overlap is Overlap.BEGINNING else Tie.NONE
