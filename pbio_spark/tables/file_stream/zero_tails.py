"""A walk over a file that ends in zeros, which may be space that its writer has reserved and fills block by block.

The last block may end inside a record, whose rest then reads as zeros. But a record may also really end in zeros:

| the record in which the zeros begin | the walk |
| --- | --- |
| ends with the file, or has no boundary of a sector in its zeros | takes it |
| has such a boundary, and the file is growing | stops before it |
| has such a boundary, and the file is left alone | takes it, and the stream raises a doubt |

So a growing file is walked as if it ended at the first boundary in its zeros. A writer does not change the bytes
before that place during the walk.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass, replace
from typing import BinaryIO, cast

import numpy as np

from ecode.native.table import address_of
from pbio_spark.base.errors import PbioError
from pbio_spark.engine.reading.walking.chunkers import StructChunker
from pbio_spark.engine.reading.walking.chunks import JUNK, Chunk, Chunker
from pbio_spark.engine.reading.walking.raw_frames import FrameChunker, measure_zero_record
from pbio_spark.storage.views import ViewFile
from pbio_spark.tables.file_stream.digest import Mark
from pbio_spark.wire import Scanner, TruncatedError
from pbio_spark.wire.container import LONGEST_HEAD
from pbio_spark.wire.holes import SECTOR, find_zero_tail


@dataclass(frozen=True, slots=True)
class ZeroTail:
    """The zeros at the end of an FFS file or a framed log.

    Attributes:
        end: the size of the file.
        is_growing: whether the file has changed lately.
        is_counted: whether the header of the file counts its records, and so vouches for the last one.
        may_be_records: whether zeros pass the frame.
    """

    start: int
    end: int
    is_growing: bool
    is_counted: bool = False
    may_be_records: bool = False

    @property
    def boundary(self) -> int:
        """The first place in the zeros at which a writer's last block may have ended; the end if there is none."""
        return self.end if self.is_counted else min(self.start + -self.start % SECTOR, self.end)

    def may_tear(self, record_end: int) -> bool:
        """Whether the last bytes of a record may not have been written yet."""
        return self.boundary < record_end < self.end

    def holds_back(self, stop: int) -> bool:
        """Whether a walk that has stopped at an offset may get farther once the file is left alone."""
        return self.is_growing and (stop < self.start or self.may_be_records or self.start == 0)

    def walk(self, chunker: Chunker | StructChunker, start: Mark) -> Iterator[Chunk]:
        """The chunks before the zeros."""
        if isinstance(chunker, Chunker):
            return self._walk_items(chunker, start)
        assert isinstance(chunker, FrameChunker)
        return self._walk_frames(chunker, start)

    def _walk_items(self, chunker: Chunker, start: Mark) -> Iterator[Chunk]:
        # The chunker looks ahead in the file itself, where it would find half an item that is filled up with zeros.
        source, written = chunker.source, _FileStart(chunker.source, self.boundary)
        chunker.source = cast(BinaryIO, written)
        for chunk in chunker.chunks(start.offset, written.size, start.ordinal) if written.size else ():
            offset = chunk.offset + int(chunk.positions[0])
            if isinstance(chunk.error, TruncatedError) and (end := self._find_taken_end(source, offset)) is not None:
                written.size = end
                yield from chunker.chunks(offset, end, chunk.ordinal)
                return
            yield chunk

    def _find_taken_end(self, source: BinaryIO, offset: int) -> int | None:
        """The end of the FFS item that crosses the boundary; None if the walk stops before it."""
        try:
            item = next(Scanner(source, offset=offset, search=False).items(offset + 1))
        except (PbioError, StopIteration):
            return None
        has_whole_head = offset + LONGEST_HEAD <= self.boundary
        is_taken = item.end == self.end or (item.end < self.end and has_whole_head and not self.is_growing)
        return item.end if is_taken and offset < self.start else None

    def _walk_frames(self, chunker: FrameChunker, start: Mark) -> Iterator[Chunk]:
        limit = self.boundary if self.is_growing else self.end
        for chunk in chunker.chunks(start.offset, limit, start.ordinal) if self.start > start.offset else ():
            is_record = chunk.error is None and chunk.formats[-1] != JUNK
            if is_record and chunk.offset + int(chunk.positions[-1]) < self.start:
                yield chunk
                continue
            count = int(np.searchsorted(chunk.positions, self.start - chunk.offset))
            if not count:
                return
            if _end_of(chunk, count - 1) <= self.start and chunk.error is None:
                yield chunk.select(np.arange(count))
                if count < len(chunk.positions):
                    return
                continue
            if count > 1:
                yield chunk.select(np.arange(count - 1))
            yield from self._finish_frames(chunker, chunk, count - 1)
            return

    def _finish_frames(self, chunker: FrameChunker, chunk: Chunk, entry: int) -> Iterator[Chunk]:
        """What becomes of the entry in which the zeros begin."""
        offset, ordinal = chunk.offset + int(chunk.positions[entry]), chunk.ordinal + entry
        framing = chunker.file_layout.framing
        assert framing is not None
        has_space = self.boundary < self.end or self.end - self.start >= framing.size
        if chunk.formats[entry] == JUNK and has_space:
            # Without the zeros, it shows whether these bytes are corrupt or only the beginning of a record.
            yield from chunker.chunks(offset, self.start, ordinal)
            return
        if isinstance(chunk.error, TruncatedError) and self.is_growing:
            whole = next(chunker.chunks(offset, self.end, ordinal), None)
            if whole and whole.error is None and whole.formats[0] != JUNK and _end_of(whole, 0) == self.end:
                yield whole
                return
        yield replace(chunk.select(np.array([entry])), ordinal=ordinal)


def find_tail(chunker: Chunker | StructChunker, start: int, end: int, *, is_growing: bool) -> ZeroTail | None:
    """The zeros at the end of a part of a file; None if there are none, or if a walk has nothing to do about them."""
    if not isinstance(chunker, Chunker | FrameChunker) or (first := find_zero_tail(chunker.source, start, end)) is None:
        return None
    if isinstance(chunker, Chunker):
        tail = ZeroTail(first, end, is_growing)
        is_no_ffs_file = first == 0 and not is_growing
        return tail if tail.boundary < end and not is_no_ffs_file else None
    if first == 0 and is_growing:  # Even the header of the file is not there yet.
        return ZeroTail(first, end, is_growing)
    layout = chunker.file_layout
    is_counted = layout.records is not None
    if layout.unknown_tag is not None:
        return None
    # Zeros that pass the frame may be real records, so they cannot wait for ever.
    assert layout.framing is not None
    may_be_records = end - first >= layout.framing.size and measure_zero_record(layout) > 0
    if may_be_records and (is_counted or not is_growing):
        return None
    return ZeroTail(first, end, is_growing, is_counted, may_be_records)


def _end_of(chunk: Chunk, entry: int) -> int:
    return chunk.offset + int(chunk.ends[entry]) - address_of(chunk.data)


class _FileStart(ViewFile):
    """The first bytes of a file, as a file."""

    def __init__(self, source: BinaryIO, size: int) -> None:
        self._source, self.size = source, size

    def _size(self) -> int:
        return self.size

    def _views(self, size: int) -> Iterator[memoryview]:
        self._source.seek(self._position)
        data = self._source.read(max(min(size, self.size - self._position), 0))
        self._position += len(data)
        yield memoryview(data)
