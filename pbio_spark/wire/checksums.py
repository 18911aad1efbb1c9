"""The checksums that a file carries itself, in its last item: a comment, which every reader of FFS files skips.

    pbio.sums/1 <end of a block><its XXH3> ... <XXH3 of the rest of this item> <size of the file>/1

All numbers are hexadecimal, of 12 or 16 digits. The blocks cover all bytes before the comment. Since the sums travel
with the file, they hold for any copy, and go when it is replaced. A file that was cut, or that another program has
appended to, has none.
"""

from __future__ import annotations

import os
from collections.abc import Sequence
from typing import Any, BinaryIO, NamedTuple

from xxhash import xxh3_64, xxh3_64_hexdigest

from ecode.support.remedies import Remedies, Remedy
from pbio_spark.base.errors import PbioError
from pbio_spark.base.stored_formats import CHECKSUMS
from pbio_spark.storage.compressed import FRAME, Decompressed
from pbio_spark.wire.container import ItemKind

BLOCK = FRAME
"""The least bytes of each block but the last. So blocks end where a written file's index splits it."""
START = b"pbio.sums/%d " % CHECKSUMS.version
_END = b" %%012x/%d\0" % CHECKSUMS.version
_WORD, _PLACE, _SUM = 4, 12, 16
_ENTRY = _PLACE + _SUM + 1
_FRAME = _WORD + len(START) + _SUM + len(_END % 0)
_MOST_BLOCKS = ((1 << 24) - _FRAME) // _ENTRY

MISMATCH_HINT = Remedies(
    "restore the file from a copy",
    Remedy("{checksums}=false reads it as it is now, with any wrong values"),
    by="; or ",
)


class BlockSum(NamedTuple):
    """The XXH3 of the bytes from the end of the previous block to an offset."""

    end: int
    sum: int


def find_sums_span(size: int) -> range:
    """The bytes of a file of a size in which its checksums lie, if it has any."""
    return range(max(size - _FRAME - _ENTRY * (size // BLOCK + 1), 0), size)


def may_be_sums(start: int, size: int) -> bool:
    """Whether the bytes from an offset to the end of a file are as many as its checksums may have."""
    return find_sums_span(size).start <= start < size - _FRAME and (size - start - _FRAME) % _ENTRY == 0


def sums_to_item(blocks: list[BlockSum]) -> bytes:
    """The item that follows some blocks."""
    length = _FRAME + _ENTRY * len(blocks)
    before = _make_head(length) + b"".join(b"%012x%016x " % block for block in blocks)
    after = _END % (blocks[-1].end + length)
    return before + xxh3_64_hexdigest(before + after).encode() + after


def _make_head(length: int) -> bytes:
    return (ItemKind.COMMENT << 24 | length - _WORD).to_bytes(_WORD) + START


def read_sums(source: BinaryIO, name: str, *, unpacks: bool = False) -> tuple[BlockSum, ...]:
    """The checksums with which a file ends.

    Args:
        unpacks: whether a compressed file is read to its end for them. Its frames have their own.

    Raises PBIO_CHECKSUM if they are damaged themselves, as the records before them then may be.
    """
    if isinstance(source, Decompressed) and not unpacks:
        return ()
    size = source.seek(0, os.SEEK_END)
    span = find_sums_span(size)
    source.seek(span.start)
    tail, end = source.read(len(span)), _END % size
    item = tail[max(tail.rfind(START) - _WORD, 0) :]
    has_head, has_end = item.startswith(_make_head(max(len(item), _FRAME))), tail.endswith(end)
    if not (has_head or has_end):
        return ()
    before, digest, after = item[: -len(end) - _SUM], item[-len(end) - _SUM : -len(end)], item[-len(end) :]
    is_intact = has_head and xxh3_64_hexdigest(before + after).encode() == digest
    if is_intact and not has_end:  # They are of another file, which the last record holds, or which was appended.
        return ()
    if not is_intact or not (blocks := _parse(before[_WORD + len(START) :], size - len(item))):
        reason = "the checksums at the end of the file are damaged"
        raise PbioError("PBIO_CHECKSUM", reason, file=name, offset=size - len(item), hint=MISMATCH_HINT)
    return blocks


def _parse(entries: bytes, end: int) -> tuple[BlockSum, ...]:
    """The blocks; none unless they ascend to an end."""
    try:
        blocks = tuple(BlockSum(int(entry[:_PLACE], 16), int(entry[_PLACE:], 16)) for entry in entries.split())
    except ValueError:
        return ()
    start = 0
    for block in blocks:
        if block.end <= start or block.sum >> 64:
            return ()
        start = block.end
    return blocks if start == end else ()


def mismatch_to_error(start: int, end: int, name: str) -> PbioError:
    reason = f"the bytes from offset {start} to {end} do not match their checksum"
    return PbioError("PBIO_CHECKSUM", reason, file=name, offset=start, hint=MISMATCH_HINT)


class SummingFile:
    """A file to write, which hashes what passes. A block ends with the piece that makes it full.

    Args:
        is_patched: its writer goes back to fill in an index block. What it has written counts once it has returned.
    """

    def __init__(self, file: BinaryIO, *, is_patched: bool = False) -> None:
        self._file = file
        self._blocks: list[BlockSum] = []
        self._hash = xxh3_64()
        self._start = self._hashed = 0
        self._open = bytearray() if is_patched else None
        """The bytes after those that are hashed."""
        self._patch_at: int | None = None
        self._unfinished = 0
        """How many writes an exception has ended, after which it is unknown what the file has."""

    def resume(self, stored: BinaryIO, blocks: Sequence[BlockSum], patched: int | None) -> None:
        """Go on at the end of a file, which begins with some full blocks.

        Args:
            stored: the file, to read.
            patched: the offset of the index block that the writer will fill in.
        """
        self._blocks = list(blocks)
        self._start = self._hashed = blocks[-1].end if blocks else 0
        stop = stored.seek(0, os.SEEK_END) if patched is None else patched
        stored.seek(self._start)
        while self._hashed < stop and (data := stored.read(min(BLOCK, stop - self._hashed))):
            self._add(data)
        if self._open is not None:
            self._open += stored.read()

    def write(self, data: Any) -> int:
        self._unfinished += 1
        written = self._file.write(data)
        if self._open is None:
            self._add(data)
        elif self._patch_at is None:
            self._open += data
        else:
            self._open[self._patch_at : self._patch_at + len(data)] = data
        self._unfinished -= 1
        return written

    def tell(self) -> int:
        return self._file.tell()

    def seek(self, offset: int) -> int:
        assert self._open is not None
        if offset < self._hashed + len(self._open):
            self._patch_at = offset - self._hashed
        else:
            self._add(self._open)
            self._open, self._patch_at = bytearray(), None
        return self._file.seek(offset)

    def flush(self) -> None:
        self._file.flush()

    def close(self) -> None:
        self._file.close()

    def measure_sums(self) -> int:
        """The bytes that `write_sums` will add."""
        blocks = len(self._blocks) + 1 + (bool(self._open) and self._is_full)
        return 0 if self._unfinished or blocks > _MOST_BLOCKS else _FRAME + _ENTRY * blocks

    def write_sums(self) -> bytes:
        """End the file with its checksums, and return their item."""
        if not self.measure_sums():
            return b""
        self._add(self._open or b"")
        item = sums_to_item([*self._blocks, BlockSum(self._hashed, self._hash.intdigest())])
        self._file.write(item)
        return item

    @property
    def _is_full(self) -> bool:
        return self._hashed - self._start >= BLOCK

    def _add(self, data: Any) -> None:
        if len(data) and self._is_full:
            self._blocks.append(BlockSum(self._hashed, self._hash.intdigest()))
            self._hash, self._start = xxh3_64(), self._hashed
        self._hash.update(data)
        self._hashed += len(data)
