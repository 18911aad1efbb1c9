"""A walk over a file that ends in zeros, which may be space that its writer has reserved and fills block by block.

The last block may end inside a record, whose rest then reads as zeros. But a record may also really end in zeros:

| the record in which the zeros begin | the walk |
| --- | --- |
| ends with the file, or has no boundary of a sector in its zeros | takes it |
| has such a boundary, and the file is growing | stops before it |
| has such a boundary, and the file is left alone | takes it, and the stream raises a doubt |

Zeros that pass the frame wait likewise, unless they are a short run of records that ends with the file.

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
from pbio_spark.tables.file_stream.struct_watch import count_long_run
from pbio_spark.wire import Scanner, TruncatedError
from pbio_spark.wire.container import LONGEST_HEAD, MOST_SEARCHED, Item, ItemKind
from pbio_spark.wire.holes import SECTOR, find_zero_tail


@dataclass(frozen=True, slots=True)
class ZeroTail:
    """The zeros at the end of an FFS file or a framed log.

    Attributes:
        end: the size of the file.
        is_growing: whether the file has changed lately.
        is_counted: whether the header of the file counts its records, and so vouches for the last one.
        zero_size: of the record that zeros make, if they pass the frame; otherwise 0.
        is_guessed: whether only the first `MOST_SEARCHED` bytes and the last ones are known to be zeros.
    """

    start: int
    end: int
    is_growing: bool
    is_counted: bool = False
    zero_size: int = 0
    is_guessed: bool = False

    @property
    def boundary(self) -> int:
        """The first place in the zeros at which a writer's last block may have ended; the end if there is none."""
        return self.end if self.is_counted else min(self.start + -self.start % SECTOR, self.end)

    def may_tear(self, record_end: int) -> bool:
        """Whether the last bytes of a record may not have been written yet."""
        return self.boundary < record_end < self.end

    def holds_back(self, stop: int) -> bool:
        """Whether a walk that has stopped at an offset may get farther once the file is left alone."""
        may_go_on = stop < self.start or self.start == 0 or self.zero_size > 0 or self.is_counted or self.is_guessed
        return self.is_growing and may_go_on

    def find_held_end(self, chunker: Chunker | StructChunker, offset: int) -> int | None:
        """The end of the record at which a walk has stopped, if it is whole with its zeros and waits for time."""
        if not self.is_growing or self.is_counted or not (offset < self.start or self.zero_size):
            return None
        if isinstance(chunker, Chunker):
            source = chunker.source
            item = _scan_item(source.whole if isinstance(source, _FileStart) else source, offset)
            return item.end if item is not None and item.kind is ItemKind.DATA and item.end <= self.end else None
        chunk = next(chunker.chunks(offset, self.end, 0), None)
        if chunk is None or chunk.error is not None:
            return None
        records = np.flatnonzero(chunk.formats != JUNK)
        return _end_of(chunk, int(records[0])) if len(records) else None

    def may_hide_data(self, held_end: int | None) -> bool:
        """Whether the searched zeros lie so much inside one record that they say little about what follows it."""
        return self.is_guessed and held_end is not None and held_end - self.start > MOST_SEARCHED // 2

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
                break
            yield chunk
        if 0 < (stop := written.size) < self.end:  # The last item ends where the walk does, and zeros follow.
            written.size = self.end
            rest = next(chunker.chunks(stop, self.end, 0), None)
            if rest is not None and isinstance(rest.error, TruncatedError):
                yield rest

    def _find_taken_end(self, source: BinaryIO, offset: int) -> int | None:
        """The end of the FFS item that crosses the boundary; None if the walk stops before it."""
        if (item := _scan_item(source, offset)) is None:
            return None
        has_whole_head = offset + LONGEST_HEAD <= self.boundary
        is_taken = item.end == self.end or (item.end < self.end and has_whole_head and not self.is_growing)
        return item.end if is_taken and offset < self.start else None

    def _walk_frames(self, chunker: FrameChunker, start: Mark) -> Iterator[Chunk]:
        limit = self.boundary if self.is_growing else self.end
        offset, ordinal, last = start.offset, start.ordinal, None
        for chunk in chunker.chunks(offset, limit, ordinal) if self.start > offset else ():
            begun = int(np.searchsorted(chunk.positions, self.start - chunk.offset))
            is_crossed = begun > 0 and (chunk.error is not None or _end_of(chunk, begun - 1) > self.start)
            count = begun - is_crossed
            if count:
                yield chunk if count == len(chunk.positions) else chunk.select(np.arange(count))
                offset, ordinal = _end_of(chunk, count - 1), chunk.ordinal + count
            if is_crossed:
                last = replace(chunk.select(np.array([count])), ordinal=ordinal)
            if count < len(chunk.positions):
                break
        may_be_whole = self.zero_size or (last is not None and (last.error is not None or last.formats[0] == JUNK))
        if self.is_growing and may_be_whole and self._ends_with_records(chunker, offset, ordinal):
            yield from chunker.chunks(offset, self.end, ordinal)
        elif last is not None and last.error is None and last.formats[0] == JUNK and self._has_space(chunker, offset):
            # Without the zeros, it shows whether these bytes are corrupt or only the beginning of a record.
            yield from chunker.chunks(offset, self.start, ordinal)
        elif last is not None:
            yield last

    def _ends_with_records(self, chunker: FrameChunker, offset: int, ordinal: int) -> bool:
        """Whether all zeros lie in records, by a walk from an offset, and no long run of them has only zeros."""
        room = count_long_run(self.zero_size) - 1 if self.zero_size else 0
        for chunk in chunker.chunks(offset, self.end, ordinal):
            room -= int(np.count_nonzero(chunk.positions >= self.start - chunk.offset))
            junk = np.flatnonzero(chunk.formats == JUNK)
            if chunk.error is not None or room < 0 or (len(junk) and _end_of(chunk, int(junk[-1])) >= self.start):
                return False
        return True

    def _has_space(self, chunker: FrameChunker, offset: int) -> bool:
        """Whether the zeros may be more than the end of a corrupt last record, which begins at an offset."""
        layout = chunker.file_layout
        assert layout.framing is not None
        longest = max(struct.size for struct in layout.structs) + layout.framing.size
        is_last = self.end - offset == layout.record_size if layout.record_size else self.end - offset <= longest
        is_long = self.boundary < self.end or self.end - self.start >= layout.framing.size
        return is_long and (self.is_growing or not is_last)


def find_tail(
    chunker: Chunker | StructChunker, start: int, end: int, *, is_growing: bool, is_thorough: bool = False
) -> ZeroTail | None:
    """The zeros at the end of a part of a file; None if there are none, or if a walk has nothing to do about them.

    The search is always thorough in a file that is left alone.
    """
    if not isinstance(chunker, Chunker | FrameChunker):
        return None
    is_thorough = is_thorough or not is_growing
    if (first := find_zero_tail(chunker.source, start, end, is_thorough=is_thorough)) is None:
        return None
    tail = ZeroTail(first, end, is_growing, is_guessed=not is_thorough and end - first > MOST_SEARCHED)
    if isinstance(chunker, Chunker):
        is_no_ffs_file = first == 0 and not is_growing
        return tail if tail.boundary < end and not is_no_ffs_file else None
    if first == 0 and is_growing and chunker.layout.header is not None:  # Even the header is not there yet.
        return tail
    layout = chunker.file_layout
    assert layout.framing is not None
    if layout.unknown_tag is not None:
        return None
    zero_size = measure_zero_record(layout) if end - first >= layout.framing.size else 0
    is_counted = layout.records is not None
    # Zeros that pass the frame, or that the header counts, are no reserved space for ever.
    is_settled = (zero_size or is_counted) and not is_growing
    return (
        None if is_settled or (zero_size and is_counted) else replace(tail, is_counted=is_counted, zero_size=zero_size)
    )


def _scan_item(source: BinaryIO, offset: int) -> Item | None:
    try:
        return next(Scanner(source, offset=offset, search=False).items(offset + 1), None)
    except PbioError:
        return None


def _end_of(chunk: Chunk, entry: int) -> int:
    return chunk.offset + int(chunk.ends[entry]) - address_of(chunk.data)


class _FileStart(ViewFile):
    """The first bytes of a file, as a file."""

    def __init__(self, source: BinaryIO, size: int) -> None:
        self.whole, self.size = source, size

    def _size(self) -> int:
        return self.size

    def _views(self, size: int) -> Iterator[memoryview]:
        self.whole.seek(self._position)
        data = self.whole.read(max(min(size, self.size - self._position), 0))
        self._position += len(data)
        yield memoryview(data)
