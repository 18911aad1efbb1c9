"""Files that were read <-> existing files, whatever their names.

A file that was read is the one that still has, from its start, exactly the records that were read of it, and for which
`outcomes` says so. The candidates are compared in this order:

  the same stamp                        it has not changed: nothing is read
  the same file object, here or there   it grew, was renamed or rewritten: see `Comparer.is_continued`
  the same path                         copied back, or rewritten: all that was read is compared
  any other file                        the same, if its name, its time or its samples suggest it

If the object of a missed file returns with other records (it was copied and truncated between checks), the file is no
longer missed.

A file that cannot be read until its sender closes it counts as one that is found nowhere else: the one that had its
path, or one that has just vanished.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field, replace
from itertools import product

from pbio_spark.tables.file_stream.comparer import Comparer
from pbio_spark.tables.file_stream.likeness import TELLING
from pbio_spark.tables.file_stream.outcomes import FileOutcome, Original, Overlap, Tie, decide
from pbio_spark.tables.file_stream.progress import FileProgress, read_to
from pbio_spark.tables.file_stream.sample_index import SampleIndex
from pbio_spark.tables.file_stream.samples import samples_agree
from pbio_spark.tables.file_stream.stat import FileStat
from pbio_spark.tables.file_stream.ties import Ties, has_same_time


@dataclass(frozen=True, slots=True)
class Matched:
    """
    Attributes:
        origins: by the path of an existing file, what has been read of it.
        gone: the progress of files that no longer exist.
        taken_back: by path, the whole progress of the files that only have the records before the last batch.
    """

    origins: dict[str, FileProgress]
    gone: list[FileProgress]
    taken_back: dict[str, FileProgress] = field(default_factory=dict)


def match(
    files: Sequence[FileProgress],
    stats: Sequence[FileStat],
    comparer: Comparer,
    is_missed: Callable[[FileProgress], bool],
    moves: Sequence[tuple[str, str]] = (),
) -> Matched:
    """Find the files of a stream among existing files, each at most once.

    A file that lacks the records of the last batch, but has those before, resumes before that batch.

    Args:
        is_missed: whether a file had been missed before.
        moves: as for `Ties`.
    """
    return _Matching(files, stats, comparer, is_missed).run(moves)


def prefer_longer(matched: Matched, stats: Sequence[FileStat], comparer: Comparer) -> None:
    """Correct a result where a cut upload that was read as a new file has become its original again."""
    by_place: dict[tuple[str, str], list[int]] = {}
    for number, file in enumerate(matched.gone):
        by_place.setdefault((file.key, file.head), []).append(number)
    found = set()
    for stat in stats if by_place else ():
        if (origin := matched.origins.get(stat.path)) is None or origin.stamp == stat.stamp:
            continue
        for number in by_place.get((stat.key, origin.head), ()):
            file = matched.gone[number]
            is_likely = origin.to.offset < file.to.offset and samples_agree(
                file.to.to_samples(), origin.to.to_samples()
            )
            if is_likely and comparer.is_same(stat, file, file.to, whole=True):
                found.add(number)
                matched.origins[stat.path] = origin = file
    matched.gone[:] = (file for number, file in enumerate(matched.gone) if number not in found)


class _Matching:
    def __init__(
        self,
        files: Sequence[FileProgress],
        stats: Sequence[FileStat],
        comparer: Comparer,
        is_missed: Callable[[FileProgress], bool],
    ) -> None:
        self._files = dict(enumerate(files))
        self._stats = {stat.path: stat for stat in stats}
        self._keys = {stat.key for stat in stats}
        self._comparer = comparer
        self._is_missed = is_missed
        self._back = {stat.id for stat in stats if stat.is_unique}
        """IDs of existing objects that no file had at the last check."""
        self._back -= {file.id for file in files if not is_missed(file)}
        self._origins: dict[str, FileProgress] = {}

    def run(self, moves: Sequence[tuple[str, str]]) -> Matched:
        self._comparer.still_open.clear()
        self._by_stamp()
        taken_back = {}
        if self._files and self._stats:
            is_continued = self._comparer.is_continued
            self._by_evidence(lambda n, s: self._is_here(n, s) and self._is_object(n, s), is_continued)
            self._by_evidence(self._is_unique_object, is_continued)
            self._by_evidence(self._is_here, self._has_all)
            self._by_content(moves)
            self._by_presumption()
            taken_back = self._take_back()
        return Matched(self._origins, list(self._files.values()), taken_back)

    def _take(self, number: int, stat: FileStat, file: FileProgress | None = None) -> None:
        del self._stats[stat.path]
        progress = self._files.pop(number)
        self._origins[stat.path] = file or progress

    def _by_stamp(self) -> None:
        stamps: dict[str, list[int]] = {}
        for number, file in self._files.items():
            if file.stamp:
                stamps.setdefault(file.stamp, []).append(number)
        for is_here in (True, False):  # two copies on a server can have one stamp
            for stat in list(self._stats.values()):
                for number in stamps.get(stat.stamp, ()):
                    if number not in self._files or (is_here and not self._is_here(number, stat)):
                        continue
                    file = self._files[number]
                    if not file.is_fresh or self._comparer.is_same(stat, file, file.to, whole=False):
                        self._take(number, stat)
                        break

    def _is_here(self, number: int, stat: FileStat) -> bool:
        return self._files[number].key == stat.key

    def _is_object(self, number: int, stat: FileStat) -> bool:
        """Whether it is evidently the same file object."""
        return bool(stat.id) and self._files[number].id == stat.id

    def _is_unique_object(self, number: int, stat: FileStat) -> bool:
        return stat.is_unique and self._is_object(number, stat)

    def _has_all(self, stat: FileStat, file: FileProgress) -> bool:
        return self._comparer.is_same(stat, file, file.to, whole=True)

    def _by_evidence(
        self, is_likely: Callable[[int, FileStat], bool], has_records: Callable[[FileStat, FileProgress], bool]
    ) -> None:
        for number, stat in self._pairs(is_likely):
            if has_records(stat, self._files[number]):
                self._take(number, stat)

    def _pairs(self, is_likely: Callable[[int, FileStat], bool]) -> Iterator[tuple[int, FileStat]]:
        """The unmatched pairs of a read file and an existing one that share a key or an ID."""
        by_name: dict[str, list[int]] = {}
        for number, file in self._files.items():
            for name in (file.key, file.id):
                by_name.setdefault(name, []).append(number)
        for stat in list(self._stats.values()):
            for number in dict.fromkeys((*by_name.get(stat.key, ()), *by_name.get(stat.id, ()))):
                if number in self._files and stat.path in self._stats and is_likely(number, stat):
                    yield number, stat

    def _by_content(self, moves: Sequence[tuple[str, str]]) -> None:
        """Only the first record is read of a file that no vanished one begins like."""
        ties, candidates, times = Ties(moves), SampleIndex(), set[tuple[int, int]]()
        for number, file in self._files.items() if self._stats else ():
            ties.add(number, file)
            candidates.add(number, file)
            times.update((file.to.offset, int(file.modified) + second) for second in (-1, 0, 1))
        has_vanished = any(self._locate(file) is Original.VANISHED for file in self._files.values())
        for stat in sorted(self._stats.values(), key=lambda stat: (stat.file.modified, stat.path)):
            tied = ties.find(stat)
            if not (self._files and (has_vanished or tied or (stat.file.size, int(stat.file.modified)) in times)):
                continue
            if self._comparer.read_head(stat) in candidates and (whole := self._comparer.walk_whole(stat)):
                for equal in self._comparer.list_contained(stat, whole, candidates.list_contained(whole)):
                    if (found := next((n for n in equal if self._may_be(n, stat, tied.get(n))), None)) is not None:
                        equal.remove(found)
                        self._take(found, stat)
                        break

    def _by_presumption(self) -> None:
        """Closing a file changes its stamp, so it is compared before any more of it is read."""
        still_open = [stat for stat in self._stats.values() if stat.path in self._comparer.still_open]
        for is_here in (True, False):
            for stat, (number, file) in product(still_open, list(self._files.items())):
                fits = file.to.offset <= stat.file.size
                is_likely = file.key == stat.key if is_here else fits and self._may_be(number, stat, None)
                if is_likely and number in self._files and stat.path in self._stats:
                    self._take(number, stat)

    def _locate(self, file: FileProgress) -> Original:
        return Original.MISSED if self._is_missed(file) and file.id not in self._back else Original.VANISHED

    def _may_be(self, number: int, stat: FileStat, tie: Tie | None) -> bool:
        """Whether an existing file is an unmatched one if it has all its records."""
        if (file := self._files.get(number)) is None:
            return False
        tie = tie or (Tie.TIME if has_same_time(file, stat) else Tie.NONE)
        # A rotation also puts another file in the place of the log.
        is_telling = file.to.ordinal >= TELLING or file.key in self._keys
        return decide(self._locate(file), tie, Overlap.ALL, is_telling=is_telling) is FileOutcome.SAME

    def _take_back(self) -> dict[str, FileProgress]:
        taken_back = {}
        for number, stat in self._pairs(lambda n, s: self._is_here(n, s) or self._is_unique_object(n, s)):
            file = self._files[number]
            if file.start is not None and self._comparer.is_same(stat, file, file.start, whole=True):
                taken_back[stat.path] = file
                self._take(number, stat, read_to(replace(file, is_gone=False), file.start))
        return taken_back
