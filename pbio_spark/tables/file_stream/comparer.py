"""`Comparer`: reads existing files to compare them with what a stream has read, and caches what it finds."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import replace

from cachetools import FIFOCache, LRUCache

from pbio_spark.base.errors import PbioError, StillOpenError
from pbio_spark.formats import Format
from pbio_spark.tables.file_stream.advance import Advance
from pbio_spark.tables.file_stream.digest import START, Base, Mark, read_marks, read_samples
from pbio_spark.tables.file_stream.indexed import IndexedFile
from pbio_spark.tables.file_stream.progress import NOWHERE, FileProgress
from pbio_spark.tables.file_stream.sample_index import Ends
from pbio_spark.tables.file_stream.samples import EARLY, Samples
from pbio_spark.tables.file_stream.stat import FileStat, open_unchanged
from pbio_spark.tables.file_stream.walks import FileWalk
from pbio_spark.tables.files.splits import FILE_ERRORS

MEMORY = 1 << 17
"""How many results of each kind are cached."""


class Comparer:
    """A file that cannot be read has nothing in common with another; walking it reports why.

    Attributes:
        still_open: the paths of the files that could not be compared, since their senders have them open.
    """

    def __init__(
        self,
        formats_of: Callable[[Mark], Mapping[bytes, Format]] = lambda mark: {},
        indexed: Callable[[FileStat], IndexedFile | None] = lambda stat: None,
        *,
        begins_whole: bool = False,
    ) -> None:
        """
        Args:
            formats_of: the known formats of the records up to a mark.
            indexed: what the index of a file says of its records.
            begins_whole: whether the first comparison of a file that has grown covers all of it.
        """
        self._formats_of, self._indexed, self._begins_whole = formats_of, indexed, begins_whole
        self._digests: FIFOCache[tuple[str, str, Base, int, bool], str] = FIFOCache(MEMORY)
        """By the stamp of a settled file, a head, where hashing began, an offset and the hash: the digest there."""
        self._heads: FIFOCache[str, str] = FIFOCache(MEMORY)
        self._walked: LRUCache[str, tuple[FileStat, Advance]] = LRUCache(MEMORY)
        """By path, the last walk over a whole file."""
        self._continued: LRUCache[str, FileStat] = LRUCache(MEMORY)
        """By its ID, a large file as it was when it last had what was read."""
        self.still_open: set[str] = set()

    def is_same(self, stat: FileStat, file: FileProgress, mark: Mark, *, whole: bool) -> bool:
        """Whether a file has the records that were read of another, up to a mark.

        Args:
            whole: whether all of them are compared, or only the first samples and the last blocks.
        """
        if not mark.offset:
            return bool(stat.id) and stat.id == file.id
        end = mark.offset, mark.is_sha256
        found = self._find_digests(stat, file.head, [end], None if whole else mark)
        return bool(mark.digest) and found.get(end) == mark.digest

    def is_continued(self, stat: FileStat, file: FileProgress) -> bool:
        """The same for the file's own object. Following a log stays linear, since one that grows is not read whole."""
        if not self.is_same(stat, file, file.to, whole=False):
            return False
        if not file.to.base.offset:
            return True
        last = self._continued.get(stat.id)
        is_trusted = last is not None and (last.stamp == stat.stamp or last.file.size < stat.file.size)
        is_trusted = is_trusted or ((last is not None or not self._begins_whole) and self._has_gained(stat, file))
        if not (is_trusted or self.is_same(stat, file, file.to, whole=True)):
            return False
        self._continued[stat.id] = stat
        return True

    def list_contained(self, stat: FileStat, whole: Advance, groups: Iterable[Ends]) -> list[list[int]]:
        """The numbers of the candidates of which a file has all records, the longest first, and equal ones together."""
        groups, own = list(groups), (whole.to.offset, whole.to.is_sha256)
        reach = stat.file.size if whole.is_provisional else whole.to.offset
        ends = {end for group in groups for end in group if end[0] <= reach}
        digests = self._find_digests(stat, whole.head, ends - {own}) | {own: whole.to.digest}
        found = ((end, group.get(end, {}).get(digest)) for group in groups for end, digest in digests.items())
        return [numbers for _, numbers in sorted((pair for pair in found if pair[1]), reverse=True) if numbers]

    def read_head(self, stat: FileStat) -> str:
        """The digest of a file's first record; empty if it has none."""
        if (indexed := self._indexed(stat)) is not None:
            return indexed.head
        head = self._heads.get(stat.stamp, "")
        if stat.stamp not in self._heads:
            with self._tolerating(stat), open_unchanged(stat) as source:
                head, _ = read_samples(source, stat.file, ())
                if not stat.is_fresh:
                    self._heads[stat.stamp] = head
        return head

    def read_samples(self, stat: FileStat, places: Collection[int]) -> Samples:
        with self._tolerating(stat), open_unchanged(stat) as source:
            return read_samples(source, stat.file, places)[1]
        return {}

    def walk_whole(self, stat: FileStat) -> Advance | None:
        """All records of a file; None if it has none. Of one that has grown since, only the end is walked again."""
        before, step = self._walked.get(stat.path, (None, None))
        is_unchanged = before is not None and before.stamp == stat.stamp and not before.is_fresh
        if is_unchanged and step is not None and not step.is_provisional:
            return step
        with self._tolerating(stat):
            walk = FileWalk(stat, NOWHERE, stat.file.size, "", {}, ())
            has_grown = before is not None and before.id == stat.id and before.file.size <= stat.file.size
            rest = None
            if has_grown and step is not None and step.to.base.offset:
                rest = replace(walk, start=step.to, head=step.head, formats=step.formats).run(None)
                rest = rest and replace(rest, start=NOWHERE, samples={**step.samples, **rest.samples})
            if (step := rest or walk.run(None, self._indexed(stat))) is not None and step.to.digest:
                self._walked[stat.path] = stat, step
                return step
        return None

    def keep_walks(self, paths: Collection[str]) -> None:
        """Forget the walks over all other files."""
        for path in [path for path in self._walked if path not in paths]:
            del self._walked[path]

    def _has_gained(self, stat: FileStat, file: FileProgress) -> bool:
        if stat.file.size > file.to.offset:
            with self._tolerating(stat):
                step = FileWalk(stat, file.to, stat.file.size, file.head, self._formats_of(file.to), ()).run(1)
                return step is not None and step.to.offset > file.to.offset
        return False

    def _find_digests(
        self, stat: FileStat, head: str, ends: Iterable[tuple[int, bool]], resumed: Mark | None = None
    ) -> dict[tuple[int, bool], str]:
        """The digests of a file at some offsets, each by its hash; empty where it has none, or another head.

        Args:
            resumed: the only mark that is asked for, if hashing begins at its base.
        """
        base = START if resumed is None else resumed.base
        keys = {end: (stat.stamp, head, base, *end) for end in ends if end[0] <= stat.file.size}
        digests = {end: self._digests[key] for end, key in keys.items() if key in self._digests}
        for is_sha256 in (False, True):
            offsets = sorted(offset for offset, is_old in keys.keys() - digests.keys() if is_old == is_sha256)
            with self._tolerating(stat):
                found = self._read_digests(stat, head, offsets, resumed, is_sha256=is_sha256) if offsets else {}
                read = {(offset, is_sha256): found.get(offset, "") for offset in offsets}
                digests |= read
                if not stat.is_fresh:
                    self._digests.update((keys[end], digest) for end, digest in read.items())
        return digests

    def _read_digests(
        self, stat: FileStat, head: str, offsets: Sequence[int], resumed: Mark | None, *, is_sha256: bool
    ) -> dict[int, str]:
        digests: dict[int, str] = {}
        if (indexed := self._indexed(stat)) is not None:
            if indexed.head != head:
                return {}
            if not is_sha256:
                digests = {indexed.end.offset: indexed.end.digest}
            if not (offsets := [offset for offset in offsets if offset not in digests]):
                return digests
        base, formats = START, list[Format]()
        with open_unchanged(stat) as source:
            if resumed is not None and resumed.base.offset:
                early = {place: sample for place, sample in resumed.to_samples().items() if place <= EARLY[-1]}
                if read_samples(source, stat.file, early) != (head, early):
                    return {}
                base, formats = resumed.base, list(self._formats_of(resumed).values())
            marks = read_marks(source, stat.file, offsets, base, formats, frozenset([head]), is_sha256=is_sha256)
        return digests | {offset: mark.digest for offset, mark in marks.by_offset.items()}

    @contextmanager
    def _tolerating(self, stat: FileStat) -> Iterator[None]:
        try:
            yield
        except FileNotFoundError:
            pass
        except StillOpenError:
            self.still_open.add(stat.path)
        except PbioError as error:
            if error.code not in FILE_ERRORS:
                raise
