"""Files that were read <-> existing files, whatever their names.

A file that was read is the one that still has, from its start, exactly the records that were read of it. The evidence
of a check decides how many candidates are compared, and how much of them is read, the strongest evidence first:

  the same stamp                        it has not changed: nothing is read
  the same file object, here or there   it grew or was renamed: the last blocks of what was read are compared
  the same path                         copied back, or rewritten: all that was read is compared
  any other file                        the same, unless the file had been missed before

A file that was missed before can return under its path, as the same object, or with its size and time; a new file with
the same beginning is a new file. If its object returns with other records (it was copied and truncated between checks),
it is no longer missed, and any file can be it.

A file that cannot be read until its sender closes it counts as one that is found nowhere else: the one that had its
path, or one that has just vanished.
"""

from __future__ import annotations

import logging
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from itertools import product

from cachetools import FIFOCache

from pbio_spark.base.errors import PbioError, StillOpenError
from pbio_spark.formats import Format
from pbio_spark.tables.file_stream.digest import START, Mark, read_marks
from pbio_spark.tables.file_stream.indexed import IndexedFile
from pbio_spark.tables.file_stream.progress import FileProgress, read_to
from pbio_spark.tables.file_stream.stat import FileStat, open_unchanged
from pbio_spark.tables.files.splits import FILE_ERRORS

MEMORY = 1 << 17
"""How many comparisons are cached."""
SAME_TIME = 2e-6
"""The tolerance of times in seconds, since packed times are in microseconds."""

log = logging.getLogger("pbio_spark.source")


class Comparer:
    """Compares what was read with existing files, and caches results for settled files."""

    def __init__(
        self,
        formats_of: Callable[[Mark], Iterable[Format]] = lambda mark: (),
        indexed: Callable[[FileStat], IndexedFile | None] = lambda stat: None,
    ) -> None:
        """
        Args:
            formats_of: the known formats of the records up to a mark.
            indexed: what the index of a file says of its records.
        """
        self._formats_of, self._indexed = formats_of, indexed
        self._known: FIFOCache[tuple[str, int, str, bool], bool] = FIFOCache(MEMORY)
        self.still_open: set[str] = set()
        """The paths of the files that could not be compared, since their senders have them open."""

    def is_same(self, stat: FileStat, file: FileProgress, mark: Mark, *, whole: bool) -> bool:
        """Whether a file has the records that were read of another, up to a mark.

        Args:
            whole: whether all of them are compared, or only the last blocks.
        """
        if not mark.offset:
            return bool(stat.id) and stat.id == file.id
        return bool(self._compare(stat, [replace(file, to=mark)], whole=whole))

    def which(self, stat: FileStat, files: Sequence[FileProgress]) -> int | None:
        """The index of the read file that an existing file is; of several, the one read farthest."""
        same = self._compare(stat, files, whole=True)
        return max(same, key=lambda number: files[number].to.offset, default=None)

    def _compare(self, stat: FileStat, files: Sequence[FileProgress], *, whole: bool) -> list[int]:
        asked = {n: file for n, file in enumerate(files) if file.to.offset <= stat.file.size and file.to.digest}
        keys = {n: (stat.stamp, file.to.offset, file.to.digest, whole) for n, file in asked.items()}
        known = {n: self._known[key] for n, key in keys.items() if key in self._known}
        unknown = {n: file for n, file in asked.items() if n not in known}
        if unknown:
            try:
                digests = self._digests(stat, list(unknown.values()), whole=whole)
            except FileNotFoundError:
                return []
            except StillOpenError:
                self.still_open.add(stat.path)
                return []
            except PbioError as error:
                if error.code not in FILE_ERRORS:
                    raise
                digests = set()
            for n, file in unknown.items():
                known[n] = (file.to.offset, file.to.digest) in digests
                if not stat.is_fresh:
                    self._known[keys[n]] = known[n]
        return [n for n, is_same in known.items() if is_same]

    def _digests(self, stat: FileStat, files: Sequence[FileProgress], *, whole: bool) -> set[tuple[int, str]]:
        """The offsets and digests of a file at the places where read files ended, as far as it may be one of them."""
        digests: set[tuple[int, str]] = set()
        if (indexed := self._indexed(stat)) is not None:
            end = indexed.end
            digests.add((end.offset, end.digest))
            alike = (file for file in files if file.head == indexed.head)
            files = [file for file in alike if file.to.offset != end.offset or file.to.is_sha256]
        for is_sha256 in (False, True):
            if hashed_alike := [file for file in files if file.to.is_sha256 == is_sha256]:
                digests |= self._read_digests(stat, hashed_alike, whole=whole)
        return digests

    def _read_digests(self, stat: FileStat, files: Sequence[FileProgress], *, whole: bool) -> set[tuple[int, str]]:
        offsets = sorted({file.to.offset for file in files})
        base = START if whole else files[0].to.base
        formats = self._formats_of(files[0].to) if base.offset else ()
        with open_unchanged(stat) as source:
            heads = frozenset(file.head for file in files)
            marks = read_marks(source, stat.file, offsets, base, formats, heads, is_sha256=files[0].to.is_sha256)
        return {(offset, mark.digest) for offset, mark in marks.by_offset.items()}


@dataclass(frozen=True, slots=True)
class Matched:
    """
    Attributes:
        origins: by the path of an existing file, what has been read of it.
        gone: the progress of files that no longer exist.
    """

    origins: dict[str, FileProgress]
    gone: list[FileProgress]


def match(
    files: Sequence[FileProgress],
    stats: Sequence[FileStat],
    comparer: Comparer,
    is_missed: Callable[[FileProgress], bool],
) -> Matched:
    """Find the files of a stream among existing files, each at most once.

    A file that lacks the records of the last batch, but has those before, resumes before that batch.

    Args:
        is_missed: whether a file had been missed before, so that newer files are not it.
    """
    return _Matching(files, stats, comparer, is_missed).run()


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
        self._comparer = comparer
        self._is_missed = is_missed
        self._back = {stat.id for stat in stats if stat.is_unique}
        """IDs of existing objects that no file had at the last check."""
        self._back -= {file.id for file in files if not is_missed(file)}
        self._origins: dict[str, FileProgress] = {}

    def run(self) -> Matched:
        self._comparer.still_open.clear()
        self._by_stamp()
        if self._files and self._stats:
            self._by_evidence(lambda n, s: self._is_here(n, s) and self._is_object(n, s), whole=False)
            self._by_evidence(self._is_unique_object, whole=False)
            self._by_evidence(self._is_here, whole=True)
            self._by_content()
            self._by_presumption()
            self._take_back()
        return Matched(self._origins, list(self._files.values()))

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

    def _by_evidence(self, is_likely: Callable[[int, FileStat], bool], *, whole: bool) -> None:
        for number, stat in self._pairs(is_likely):
            file = self._files[number]
            if self._comparer.is_same(stat, file, file.to, whole=whole):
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

    def _by_content(self) -> None:
        for stat in sorted(self._stats.values(), key=lambda stat: (stat.file.modified, stat.path)):
            likely = [number for number, file in self._files.items() if self._may_be(file, stat)]
            same_content = self._comparer.which(stat, [self._files[number] for number in likely]) if likely else None
            if same_content is not None:
                self._take(likely[same_content], stat)

    def _by_presumption(self) -> None:
        """Closing a file changes its stamp, so it is compared before any more of it is read."""
        still_open = [stat for stat in self._stats.values() if stat.path in self._comparer.still_open]
        for is_here in (True, False):
            for stat, (number, file) in product(still_open, list(self._files.items())):
                is_likely = file.key == stat.key if is_here else self._may_be(file, stat)
                if is_likely and number in self._files and stat.path in self._stats:
                    self._take(number, stat)

    def _may_be(self, file: FileProgress, stat: FileStat) -> bool:
        if file.to.offset > stat.file.size:
            return False
        is_untouched = file.to.offset == stat.file.size and abs(file.modified - stat.file.modified) < SAME_TIME
        return is_untouched or file.id in self._back or not self._is_missed(file)

    def _take_back(self) -> None:
        for number, stat in self._pairs(lambda n, s: self._is_here(n, s) or self._is_unique_object(n, s)):
            file = self._files[number]
            if file.start is not None and self._comparer.is_same(stat, file, file.start, whole=True):
                log.warning(
                    "%s has been truncated or overwritten; reading continues at byte %d", stat.path, file.start.offset
                )
                self._take(number, stat, read_to(file, file.start))
