"""The checksums of a data file, which its commit has: `<end>:<the XXH3 of each block, big-endian, in base64>`.

The blocks divide the bytes from the magic to `end` equally, and leave out only the footer, which has its own digest.
A compaction moves these bytes as a whole, so the sums hold there too, and a reader has them without a request.
"""

from __future__ import annotations

import struct
from binascii import a2b_base64, b2a_base64
from collections.abc import Buffer, Iterable, Sequence
from typing import BinaryIO

from xxhash import xxh3_64, xxh3_64_intdigest

from ecode.support.remedies import Remedies, Remedy, store_hint
from pbio_spark.base.errors import PbioError
from pbio_spark.channels.commits.checked import COPY, bad
from pbio_spark.wire import MAGIC
from pbio_spark.wire.block_check import BlockCheck
from pbio_spark.wire.checksums import BlockSum

BLOCK = 64 << 10
"""The most bytes of a block, unless the file would have too many. A reader of one event compares a whole block."""
MOST_BLOCKS = 32
"""Of a file. Each takes room in the commit, which may have tens of thousands of files."""

type SummedBlock = tuple[int, int, int]
"""The offsets of a block's start and end, and its XXH3."""

_FIRST = len(MAGIC)


def sum_pieces(pieces: Iterable[Buffer], end: int) -> str:
    """The checksums of the pieces that follow a file's magic, up to the offset `end`."""
    length = end - _FIRST
    size = room = -(-length // min(-(-length // BLOCK), MOST_BLOCKS)) if length else 0
    digests, state = bytearray(), xxh3_64()
    for piece in pieces:
        view = memoryview(piece).cast("B")
        while len(view) > room:
            state.update(view[:room])
            digests += state.digest()
            state.reset()
            view, room = view[room:], size
        state.update(view)
        room -= len(view)
    return f"{end}:{b2a_base64(digests + state.digest(), newline=False).decode()}"


def find_blocks(sums: str, shift: int = 0, start: int = 0, stop: int = 1 << 62) -> list[SummedBlock]:
    """The blocks with the bytes from one offset to another; none if the file has no sums. Raises PBIO_BAD_LOG.

    Args:
        shift: of the committed file in the one that has it now, to which all offsets refer.
    """
    if not sums:
        return []
    covered, _, text = sums.partition(":")
    try:
        end, digests = int(covered) + shift, a2b_base64(text, strict_mode=True)
        values = struct.unpack(f">{len(digests) // 8 or 1}Q", digests)
    except ValueError, struct.error:
        bad("the checksums of a data file are damaged")
    first = _FIRST + shift
    if len(values) == 1:
        return [(first, end, values[0])] if first < end else []
    size = max(-((first - end) // len(values)), 1)
    starts = range(first + max(start - first, 0) // size * size, min(stop, end), size)
    return [(at, min(at + size, end), values[(at - first) // size]) for at in starts]


def compare_blocks(data: bytes, offset: int, blocks: Iterable[SummedBlock], name: str) -> None:
    """Raise PBIO_CHECKSUM unless the bytes of a file from an offset on have some blocks."""
    view = memoryview(data)
    for start, end, expected in blocks:
        if xxh3_64_intdigest(view[start - offset : end - offset]) != expected:
            raise _to_error(start, end, name)


def read_compared(source: BinaryIO, span: range, blocks: Sequence[SummedBlock], name: str) -> bytes:
    """Some bytes of a file, once the blocks that have them are compared. Raises PBIO_CHECKSUM."""
    whole = widen(span, blocks)
    source.seek(whole.start)
    compare_blocks(data := bytes(source.read(len(whole))), whole.start, blocks, name)
    return data[span.start - whole.start : span.stop - whole.start]


def widen(span: range, blocks: Sequence[SummedBlock]) -> range:
    """The bytes to read for a span and its blocks."""
    return range(min(span.start, blocks[0][0]), max(span.stop, blocks[-1][1])) if blocks else span


def _to_error(start: int, end: int, name: str) -> PbioError:
    reason = f"the bytes from offset {start} to {end} do not match their checksum in the log"
    return PbioError("PBIO_CHECKSUM", reason, file=name, offset=start, hint=COPY)


def offer_unchecked(error: PbioError, option: Remedy) -> None:
    """Give PBIO_CHECKSUM the hint of a reader that has an option to do without the checksums."""
    if error.code == "PBIO_CHECKSUM":
        store_hint(error, Remedies(COPY, Remedy("{} reads it as it is now, with any wrong values", option), by="; or "))


class EventCheck(BlockCheck):
    """Compares some blocks of a data file while it is read. Other bytes may lie between them."""

    def __init__(self, source: BinaryIO, name: str, blocks: Sequence[SummedBlock], *, may_share: bool) -> None:
        sums, self._gaps, before = list[BlockSum](), set[int](), 0
        for start, end, expected in blocks:
            if start > before:
                sums.append(BlockSum(start, 0))
                self._gaps.add(start)
            sums.append(BlockSum(before := end, expected))
        super().__init__(source, name, sums, blocks[0][0], may_share=may_share)

    def _is_excused(self, end: int) -> bool:
        return end in self._gaps

    def _to_error(self, end: int) -> PbioError:
        return _to_error(self.compared, end, self._name)
