"""Compressed files as the plain files that they hold. All offsets of readers and writers are those of the plain bytes.

A reader can start at any frame. It keeps the bytes that it decompressed last, so that short steps back cost nothing.
"""

from __future__ import annotations

import os
import resource
from bisect import bisect_left, bisect_right
from collections import deque
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any, BinaryIO, cast

from ecode.support.remedies import Remedies, Remedy
from ecode.support.signals import deferring_signals
from pbio_spark.base.errors import LimitError, PbioError
from pbio_spark.storage.codecs import (
    CODECS,
    PIECE,
    SKIPPABLE,
    WINDOW,
    Codec,
    CorruptFrameError,
    WindowError,
    codec_of_frame,
    codec_of_name,
    states_checksum,
    zstd_at_once,
    zstd_by_head,
)
from pbio_spark.storage.views import ViewFile

FRAME = 4 << 20
"""The plain bytes after which a writer ends a frame."""
APART = 1 << 20
"""The least distance of the frames whose places a reader remembers."""
KEPT = 16 << 20
"""How many plain bytes a reader keeps, besides as many as its longest read."""
LARGEST_EXPANDED, EXPANSION, MEMORY_SHARE = 256 << 20, 64, 8


def largest_expanded(stored: int) -> int:
    """The most plain bytes that are held at once of a file of a stored size. A small one could claim any number."""
    memory = [os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE"), resource.getrlimit(resource.RLIMIT_AS)[0]]
    for name in ("memory.max", "memory/memory.limit_in_bytes"):  # of a container
        with suppress(OSError, ValueError):
            memory.append(int(Path("/sys/fs/cgroup", name).read_bytes()))
    return max(LARGEST_EXPANDED, EXPANSION * stored, min(limit for limit in memory if limit > 0) // MEMORY_SHARE)


@dataclass(frozen=True, slots=True)
class FrameIndex:
    """Where the plain bytes of a compressed file are.

    Attributes:
        size, stored: the number of plain bytes, and of those of the file.
        starts: of frames, their plain and their stored offsets, ascending from (0, 0); frames may be left out.
        is_truncated: whether the file ends inside a frame; `size` then counts what can be decompressed.
    """

    size: int
    stored: int
    starts: tuple[tuple[int, int], ...] = ((0, 0),)
    is_truncated: bool = False

    def stored_span(self, plain: range) -> range:
        """The stored bytes of the frames that hold some plain bytes.

        >>> FrameIndex(30, 9, ((0, 0), (10, 3), (20, 6))).stored_span(range(12, 20))
        range(3, 6)
        """
        first, after = bisect_left(self.starts, (plain.start + 1,)) - 1, bisect_left(self.starts, (plain.stop,))
        return range(self.starts[first][1], self.starts[after][1] if after < len(self.starts) else self.stored)


class Decompressed(ViewFile):
    """The plain bytes of a compressed file, in bounded memory. Without `frames`, asking for the size reads the file.

    Reading and seeking raise PBIO_BAD_COMPRESSION. A truncated file just ends: see `is_truncated`.

    Attributes:
        checks_ahead: whether, without `frames`, a frame is read to its checksum before any of its bytes is given.
    """

    def __init__(self, stored: BinaryIO, name: str, frames: FrameIndex | None = None) -> None:
        self.stored, self.name, self._frames = stored, name, frames
        self._starts = [(0, 0)] if frames is None else list(frames.starts)
        self._longest = self._checked = 0
        self.checks_ahead = False
        self._restart((0, 0))

    @property
    def frames(self) -> FrameIndex:
        while self._frames is None:
            self._advance()
        return self._frames

    def release(self) -> None:
        """Free the bytes that are kept, which a cycle of references would leave to the garbage collector."""
        self._restart((0, 0))

    def _size(self) -> int:
        return self.frames.size

    def size_beyond(self, offset: int) -> int:
        """See the function. Going far ahead drops the bytes that a reader needs next, so that happens only once."""
        while self._frames is None and self._end <= offset < self._end + KEPT // 2:
            self._advance()
        return self._end if self._frames is None and offset < self._end else self._size()

    @property
    def stored_size(self) -> int:
        position = self.stored.tell()
        size = self.stored.seek(0, os.SEEK_END)
        self.stored.seek(position)
        return size

    def stored_bytes(self, offset: int, length: int) -> bytes:
        """Bytes of the file as it is stored."""
        position = self.stored.tell()
        self.stored.seek(offset)
        data = self.stored.read(length)
        self.stored.seek(position)
        return data

    def frame_at(self, offset: int) -> tuple[int, int]:
        """The plain and the stored offset of the last known frame that starts at or before a plain offset."""
        return self._starts[bisect_right(self._starts, offset, key=lambda start: start[0]) - 1]

    def find_next_frame(self, offset: int) -> int | None:
        """The plain offset of the first frame known so far that starts at or after one."""
        number = bisect_left(self._starts, (offset, 0))
        return self._starts[number][0] if number < len(self._starts) else None

    def view_at(self, offset: int, most: int) -> memoryview:
        """Some bytes from an offset on, as far as they lie together in memory."""
        self._position = offset
        return next(self._pieces(most), memoryview(b""))

    def _views(self, size: int) -> Iterator[memoryview]:
        self._longest = max(self._longest, size)
        return self._pieces(size)

    def _pieces(self, size: int) -> Iterator[memoryview]:
        end = self._position + size
        while self._position < (end if self._frames is None else min(end, self._frames.size)):
            position = self._position
            if self.checks_ahead and self._frames is None and position >= self._checked:
                self._advance()
                continue
            if self._end <= position or position < self._start:
                frame = self.frame_at(position)
                if position < self._start or frame[0] > self._end:
                    self._restart(frame)
                self._advance()
                continue
            start, block = self._kept[bisect_right(self._kept, position, key=lambda kept: kept[0]) - 1]
            view = memoryview(block)[position - start : end - start]
            self._position += len(view)
            yield view

    def _restart(self, frame: tuple[int, int]) -> None:
        self._kept: deque[tuple[int, bytes | memoryview]] = deque()
        self._start = self._end = frame[0]
        self._blocks: Iterator[bytes | memoryview] | None = None
        self._from = frame

    def _advance(self) -> None:
        """Decompress one more block, or find the end."""
        self._blocks = self._blocks or self._blocks_from(*self._from)
        try:
            block = next(self._blocks, None)
        except BaseException:
            self._restart(self.frame_at(self._end))
            raise
        if block is None:
            assert self._frames is not None
            if self._end < self._frames.size:
                raise self._corrupt(f"it has {self._end} bytes of data instead of {self._frames.size}")
            return
        self._kept.append((self._end, block))
        self._end += len(block)
        # Whole frames are cheap to get again, and the memory of few stays in the processor's cache.
        kept = max(len(block), APART) if isinstance(block, memoryview) else KEPT
        while self._end - self._start - len(self._kept[0][1]) > kept + self._longest:
            self._start += len(self._kept.popleft()[1])

    def _blocks_from(self, plain: int, offset: int) -> Iterator[bytes | memoryview]:
        """The data from a frame on. The last block of a frame comes only after the codec has checked the frame."""
        stored, known, is_truncated = self.stored, self._frames, False
        end = stored.seek(0, os.SEEK_END) if known is None else known.stored
        # Without frames, a reader `checks_ahead`. With them, one of ours is held whole, until its codec has checked it.
        held = PIECE if known is None else 3 * FRAME
        while offset < end and not is_truncated:
            if known is None and plain >= self._starts[-1][0] + APART:
                self._starts.append((plain, offset))
            if (found := self._at_once(known, plain, offset)) is not None:
                plain, offset = plain + len(found[0]), found[1]
                self._checked = max(self._checked, plain)
                yield found[0]
                continue
            pieces: list[bytes] = []
            before = plain
            try:
                for piece in self._frame(offset, end):
                    if piece and plain - before >= held:
                        yield b"".join(pieces)
                        pieces, before = [], plain
                    pieces.append(piece)
                    plain += len(piece)
            except EOFError:
                is_truncated = True
            except WindowError:
                reason = f"the file was compressed with a window of more than {WINDOW >> 20} MB, which is the limit"
                hint = "decompress it, or compress it again with a smaller window, such as zstd --long=27"
                raise LimitError("PBIO_BAD_COMPRESSION", reason, file=self.name, hint=hint) from None
            except CorruptFrameError as error:
                raise self._corrupt(f"{error}, in the frame at byte {offset} of the file") from None
            offset, self._checked = stored.tell(), max(self._checked, plain)
            if plain > before:
                yield b"".join(pieces)
        self._frames = self._frames or FrameIndex(plain, end, tuple(self._starts), is_truncated)

    def _at_once(self, known: FrameIndex | None, plain: int, offset: int) -> tuple[memoryview, int] | None:
        """The data up to the next (known) frame, and its stored offset, if that is near and the codec is zstd."""
        if known is None:
            self.stored.seek(offset)
            data = zstd_by_head(self.stored, 2 * FRAME)
            return None if data is None else (data, self.stored.tell())
        number = bisect_right(known.starts, (plain, offset))
        until, end = known.starts[number] if number < len(known.starts) else (known.size, known.stored)
        if not (0 < until - plain <= 2 * FRAME and 0 < end - offset <= 2 * FRAME):
            return None
        self.stored.seek(offset)
        if self.stored.read(4) != CODECS["zstd"].magic:
            return None
        self.stored.seek(offset)
        data = zstd_at_once(self.stored.read(end - offset), until - plain)
        return None if data is None else (data, end)

    def _frame(self, offset: int, end: int) -> Iterator[bytes]:
        self.stored.seek(offset)
        head = self.stored.read(8)
        if (codec := codec_of_frame(head)) is not None:
            self.stored.seek(offset)
            yield from codec.pieces(self.stored)
        elif SKIPPABLE.match(head):
            if len(head) < 8 or self.stored.seek(int.from_bytes(head[4:], "little"), os.SEEK_CUR) > end:
                raise EOFError
        else:
            if any(head[:1]):
                raise CorruptFrameError("unknown kind of frame")
            while head and not any(head):  # padding, as on tapes and between the streams of xz
                head = self.stored.read(PIECE)
            self.stored.seek(-len(head.lstrip(b"\0")), os.SEEK_CUR)

    def _corrupt(self, why: str) -> PbioError:
        hint = Remedies(
            "restore the file from a copy", Remedy("{ignoreCorruptFiles}=true leaves out what cannot be read")
        )
        return PbioError("PBIO_BAD_COMPRESSION", f"cannot decompress the file: {why}", file=self.name, hint=hint)


def decompressed(stored: BinaryIO, name: str, frames: FrameIndex | None = None) -> BinaryIO:
    """The plain bytes of a file that is at its start: the file itself, unless it is compressed.

    The first bytes decide, not the suffix. But records may start with any bytes, so a file without the suffix of a
    codec is compressed only if its start can be decompressed.
    """
    if frames is None:
        head = stored.read(4)
        stored.seek(0)
        if not (codec_of_frame(head) or SKIPPABLE.match(head)):
            return stored
        if codec_of_name(name) is None and not _starts_well(stored, name):
            return stored
    return cast(BinaryIO, Decompressed(stored, name, frames))


def _starts_well(stored: BinaryIO, name: str) -> bool:
    """Whether a file decompresses to a first byte or, as a whole, to nothing. An upload, `a.gz.part`, may be cut."""
    is_upload = codec_of_name(name.rpartition(".")[0]) is not None
    try:
        plain = Decompressed(stored, name)
        return bool(plain.read(1)) or is_upload or not plain.frames.is_truncated
    except PbioError as error:
        return isinstance(error, LimitError)
    finally:
        stored.seek(0)


def frames_of(source: object) -> FrameIndex | None:
    """The frames of an open file; None unless it is compressed. Raises PBIO_BAD_COMPRESSION."""
    return source.frames if isinstance(source, Decompressed) else None


def has_checksums(source: object) -> bool:
    """Whether an open file is a compressed one whose frames have checksums, as far as their places are known."""
    if not isinstance(source, Decompressed):
        return False
    return all(states_checksum(source.stored_bytes(offset, 8)) for _, offset in source.frames.starts)


def size_beyond(source: BinaryIO, offset: int) -> int:
    """The size of an open file; of a compressed one, a smaller number may do if it exceeds an offset."""
    return source.size_beyond(offset) if isinstance(source, Decompressed) else source.seek(0, os.SEEK_END)


def is_truncated(source: object) -> bool:
    """Whether an open file is a compressed one that ends inside a frame."""
    return isinstance(source, Decompressed) and source.frames.is_truncated


class Compressing:
    """A file to write through a codec. A frame ends with `flush`, and with the `write` that brings it to `FRAME` bytes,
    so a writer of whole records gets frames of whole records.

    Args:
        step: makes the context in which a frame is written, which keeps signals from dividing that.
    """

    def __init__(
        self, stored: BinaryIO, codec: Codec, step: Callable[[], AbstractContextManager[None]] = deferring_signals
    ) -> None:
        self._step = step
        self._stored, self._codec, self._waiting = stored, codec, bytearray()
        self._ends = [(0, 0)]

    @property
    def frames(self) -> FrameIndex:
        """Those that were written."""
        return FrameIndex(*self._ends[-1], tuple(self._ends[:-1]))

    def write(self, data: Any) -> int:
        """Raises PBIO_RECORD_TOO_LARGE for a piece that `largest_expanded` would refuse."""
        if len(data) > LARGEST_EXPANDED:
            limit = largest_expanded(self._ends[-1][1])
            if len(data) > limit and len(data) > EXPANSION * len(self._codec.compress(data)):
                reason = f"a record of {len(data)} bytes; up to {limit} could be read from a compressed file here"
                raise LimitError("PBIO_RECORD_TOO_LARGE", reason, hint="write it uncompressed, or as several records")
        self._waiting += memoryview(data)
        if len(self._waiting) >= FRAME:
            self._end_frame()
        return len(data)

    def flush(self) -> None:
        self._end_frame()
        self._stored.flush()

    def close(self) -> None:
        try:
            self._end_frame()
        finally:
            self._stored.close()

    def _end_frame(self) -> None:
        with deferring_signals():
            if not self._waiting:
                return
            data, self._waiting = self._waiting, bytearray()
            frame = self._codec.compress(data)
            with self._step():
                self._stored.write(frame)
            self._ends.append((self._ends[-1][0] + len(data), self._ends[-1][1] + len(frame)))
