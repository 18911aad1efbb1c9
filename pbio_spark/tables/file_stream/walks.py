"""`FileWalk`: finds the next part of one file, by its index as far as it has one, and otherwise by reading it."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from dataclasses import dataclass, replace
from functools import partial

from pbio_spark.formats import Format
from pbio_spark.tables.file_stream.advance import Advance, ChunkerMaker, advance, formats_before
from pbio_spark.tables.file_stream.digest import Digest, Mark, read_marks, read_samples
from pbio_spark.tables.file_stream.indexed import IndexedFile
from pbio_spark.tables.file_stream.samples import EARLY, is_power
from pbio_spark.tables.file_stream.stat import FileStat, open_unchanged
from pbio_spark.tables.files.chunking import chunker_of
from pbio_spark.tables.files.indexing import HEAD


@dataclass(frozen=True, slots=True)
class FileWalk:
    """A file, and what has been read of it.

    Attributes:
        start: where reading resumes.
        end: the bytes of the file that count.
        head, formats: as far as they are known before `start`.
        topics: those that are wanted of a ULog file.
    """

    stat: FileStat
    start: Mark
    end: int
    head: str
    formats: Mapping[bytes, Format]
    topics: Collection[str]

    @property
    def size(self) -> int:
        return self.end - self.start.offset

    def run(self, room: int | None, indexed: IndexedFile | None = None) -> Advance | None:
        """The next part, of about `room` bytes; None if the file no longer has what was read.

        Raises FileNotFoundError, and what `advance` raises.
        """
        if indexed is None or not self.is_covered_by(indexed):
            return self._read(room)
        if room is None or indexed.end.offset - self.start.offset <= room:
            step = Advance(self.start, indexed.end, indexed.head, indexed.formats, indexed.used, True, None, None)
            return replace(step, samples=indexed.samples)
        return self._read_last_block(room, indexed)

    def is_covered_by(self, indexed: IndexedFile | None) -> bool:
        """Whether the index of the file says which formats the records after `start` have."""
        if indexed is None:
            return False
        is_known = indexed.is_uniform or not self.start.offset
        return is_known and self.start.offset <= indexed.end.offset <= self.end == self.stat.file.size

    def _read(self, room: int | None) -> Advance | None:
        file, mark, formats = self.stat.file, self.start, self.formats
        with open_unchanged(self.stat) as source:
            open_chunker = partial(chunker_of, source, file, topics=self.topics)
            if not mark.digest:
                return self._advance(open_chunker, mark, Digest(), {}, room)
            if mark.base.offset and not formats:
                formats = formats_before(open_chunker, min(mark.base.offset, HEAD))
            read = read_marks(source, file, [mark.offset], mark.base, formats.values(), is_sha256=mark.is_sha256)
            read.digest.head = read.digest.head or self.head
            reread = read.by_offset.get(mark.offset)
            if reread is None or reread.digest != mark.digest:
                return None  # overwritten since the check: the next check finds out
            earlier = mark.to_samples()
            if mark.base.offset and not earlier:  # An earlier release has made the mark.
                _, earlier = read_samples(source, file, [place for place in EARLY if place <= mark.ordinal])
            read.digest.samples = earlier | read.digest.samples
            return self._advance(open_chunker, mark, read.digest, {**formats, **read.formats}, room)

    def _advance(
        self, open_chunker: ChunkerMaker, start: Mark, digest: Digest, known: Mapping[bytes, Format], room: int | None
    ) -> Advance:
        step = advance(open_chunker, self.stat.file, self.end, start, digest, known, room)
        samples = {place: sample for place, sample in digest.samples.items() if is_power(place)} | step.to.to_samples()
        return replace(step, samples={place: sample for place, sample in samples.items() if place <= step.to.ordinal})

    def _read_last_block(self, room: int, indexed: IndexedFile) -> Advance | None:
        """A part that a limit ends inside the file: only the block in which it ends is read."""
        limit = self.start.offset + room
        *before, base = [base for base in indexed.bases if base.offset < limit]
        if not (indexed.is_uniform and before):
            return self._read(room)
        digest = Digest(before[-1], indexed.head)
        digest.begin_block(base)
        digest.samples = {place: sample for place, sample in indexed.samples.items() if place <= base.ordinal}
        with open_unchanged(self.stat) as source:
            open_chunker = partial(chunker_of, source, self.stat.file)
            mark = digest.mark(base.offset, base.ordinal)
            step = self._advance(open_chunker, mark, digest, indexed.formats, limit - base.offset)
        has_last_samples = step.to.ordinal - base.ordinal > 2
        return replace(step, start=self.start) if step.used and has_last_samples else self._read(room)
