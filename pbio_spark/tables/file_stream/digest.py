"""A digest of a file's records up to a place, by which the file is recognised.

The digest covers the bytes of all records, in order, and nothing else: neither index blocks, which an appending writer
overwrites, nor comments. It is a chain over blocks of at least 4 MB, cut where a record ends. So it does not depend on
the batches in which records were read, and hashing can resume at the last block but one.

The hash is XXH3, which costs a writer little. Releases up to 1.3.0 used SHA-256, and a file that they began keeps it.
"""

from __future__ import annotations

import hashlib
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from copy import copy
from dataclasses import dataclass
from itertools import pairwise
from typing import Annotated, BinaryIO

import msgspec
import numpy as np
import xxhash

from ecode.native.table import address_of
from pbio_spark.engine.reading.walking.chunks import Chunk
from pbio_spark.formats import Format
from pbio_spark.tables.file_stream.samples import (
    is_power,
    kept_to_samples,
    list_all,
    list_kept,
    sample_of,
    samples_to_text,
)
from pbio_spark.tables.files.chunking import chunker_of
from pbio_spark.tables.files.listing import ListedFile
from pbio_spark.wire.indexes.sidecar import StoredDigest

BLOCK = 4 << 20
DIGITS = 24
XXH3 = "x"
"""What precedes the digits of a digest, unless they are of SHA-256."""
HEAD_BYTES, HEAD_DIGITS = 4096, 8
"""How many bytes of the first record distinguish most files."""


class Base(msgspec.Struct, frozen=True, array_like=True):
    """Where hashing can resume: an item boundary, the number of records before it, and their digest."""

    offset: int
    ordinal: int
    chain: str


START = Base(0, 0, "")


class Mark(msgspec.Struct, frozen=True, array_like=True):
    """A place in a file up to which it has been read: the end of a record.

    Attributes:
        offset: of the byte after the record.
        ordinal: of the next record.
        digest: of all records before.
        base: of the block before the last one.
        samples: those that an offset keeps, as text; empty if a release up to 1.7.0 has made the mark.
    """

    offset: int
    ordinal: int
    digest: str
    base: Base = START
    samples: Annotated[str, msgspec.Meta(pattern="^([0-9a-f]{4}){0,16}$")] = ""

    def to_samples(self) -> dict[int, str]:
        return kept_to_samples(self.samples, self.ordinal)

    @property
    def is_sha256(self) -> bool:
        return bool(self.digest) and not self.digest.startswith(XXH3)


class Digest:
    """The digest of the records of a file, as they are read or written.

    Attributes:
        bases: of the block at which hashing began, and of all later ones.
        samples: of the records at powers of two, and of the last three.
    """

    def __init__(self, base: Base = START, head: str = "", *, is_sha256: bool = False) -> None:
        """
        Args:
            head: of the first record, if that is before the base.
        """
        self.head, self._is_sha256 = head, is_sha256
        self.bases: list[Base] = []
        self.samples: dict[int, str] = {}
        self.begin_block(base)

    def begin_block(self, base: Base) -> None:
        """Go on at the start of the next block."""
        self.bases.append(base)
        chain = bytes.fromhex(base.chain)
        self._hash = hashlib.sha256(chain) if self._is_sha256 else xxhash.xxh3_128(chain)
        self._size = 0

    def copy(self) -> Digest:
        twin = copy(self)
        twin.bases, twin._hash = self.bases.copy(), self._hash.copy()
        return twin

    def add(self, chunk: Chunk, start: int, stop: int) -> None:
        """Add records of a chunk, which follow those already added."""
        ends = chunk.ends - address_of(chunk.data)
        if chunk.ordinal + start == 0 and stop > start and chunk.refused is None:
            self.head = _head_of(chunk.data[chunk.positions[0] : ends[0]].data)
        if chunk.refused is None:
            data, positions = chunk.data.data, chunk.positions
            self._sample(chunk.ordinal, start, stop, lambda row: data[positions.item(row) : ends.item(row)])
        sizes = ends[start:stop] - chunk.positions[start:stop]
        if stop > start and (size := self._size + int(sizes.sum())) < BLOCK:  # Most small files end here.
            self._feed(chunk, ends, start, stop)
            self._size = size
            return
        begin, before, sizes = start, 0, np.cumsum(sizes)
        while begin < stop:
            end = min(start + int(np.searchsorted(sizes, before + BLOCK - self._size)) + 1, stop)
            self._feed(chunk, ends, begin, end)
            self._size += int(sizes[end - start - 1]) - before
            begin, before = end, int(sizes[end - start - 1])
            if self._size >= BLOCK:
                self.begin_block(Base(chunk.offset + int(ends[end - 1]), chunk.ordinal + end, self._hash.hexdigest()))

    def add_items(self, items: memoryview, bounds: np.ndarray, offset: int, ordinal: int) -> None:
        """Add the next records as an encoder has made them, without gaps.

        Args:
            bounds: where each of them begins in `items`, and where the last one ends.
            offset, ordinal: of the first of them in the file.
        """
        begin, count = 0, len(bounds) - 1
        if count and not ordinal:
            self.head = _head_of(items[: bounds[1]])
        self._sample(ordinal, 0, count, lambda row: items[bounds[row] : bounds[row + 1]])
        while begin < count:
            end = min(int(np.searchsorted(bounds, int(bounds[begin]) + BLOCK - self._size)), count)
            self._hash.update(items[bounds[begin] : bounds[end]])
            self._size += int(bounds[end] - bounds[begin])
            begin = end
            if self._size >= BLOCK:
                self.begin_block(Base(offset + int(bounds[end]), ordinal + end, self._hash.hexdigest()))

    def _sample(self, ordinal: int, start: int, stop: int, record_at: Callable[[int], memoryview]) -> None:
        """Sample some rows, of which row 0 has an ordinal. Copies of the digest share no change of the samples."""
        if stop > start:
            before, last = ordinal + start, ordinal + stop
            samples = {place: sample for place, sample in self.samples.items() if is_power(place) or place >= last - 2}
            powers = [1 << exponent for exponent in range(before.bit_length(), last.bit_length())]
            for place in (*powers, last - 2, last - 1, last):
                if place > before and place > 1:
                    samples[place] = sample_of(record_at(place - 1 - ordinal))
            self.samples = samples

    def _feed(self, chunk: Chunk, ends: np.ndarray, start: int, stop: int) -> None:
        """Hash records, contiguous ones together; for a record too large for memory, hash its size."""
        if chunk.refused is not None:
            self._hash.update(int(ends[0] - chunk.positions[0]).to_bytes(8))
            return
        gaps = np.flatnonzero(chunk.positions[start + 1 : stop] != ends[start : stop - 1]) + start + 1
        edges = [start, *gaps.tolist(), stop]
        for first, end in pairwise(edges):
            self._hash.update(chunk.data[chunk.positions[first] : ends[end - 1]].data)

    def mark(self, offset: int, ordinal: int) -> Mark:
        digits = self._hash.hexdigest()[:DIGITS]
        samples = samples_to_text(self.samples, list_kept(ordinal))
        return Mark(offset, ordinal, digits if self._is_sha256 else XXH3 + digits, self.bases[-2:][0], samples)

    def to_stored(self, offset: int, ordinal: int, stamp: str = "") -> StoredDigest:
        """The digest of a whole file, whose last record ends at a place, for its file index."""
        blocks = tuple((base.offset, base.ordinal, base.chain) for base in self.bases[1:])
        samples = samples_to_text(self.samples, list_all(ordinal))
        return StoredDigest(stamp, self.head, offset, ordinal, self.mark(offset, ordinal).digest, blocks, samples)


def _head_of(record: memoryview) -> str:
    return hashlib.sha256(record[:HEAD_BYTES]).hexdigest()[:HEAD_DIGITS]


class DigestMaker:
    """Makes the digest for a file index from the chunks of a walk over the whole file."""

    def __init__(self) -> None:
        self._digest, self._end = Digest(), (0, 0)

    def add(self, chunk: Chunk) -> None:
        if chunk.error is not None:
            return
        count = len(chunk.ends)
        self._digest.add(chunk, 0, count)
        self._end = chunk.offset + int(chunk.ends[-1]) - address_of(chunk.data), chunk.ordinal + count

    def made(self, stamp: str) -> StoredDigest:
        return self._digest.to_stored(*self._end, stamp)


@dataclass(frozen=True, slots=True)
class Marks:
    """The result of reading a file up to some places.

    Attributes:
        by_offset: the marks of the places that are ends of records.
        digest: the digest of everything read.
        formats: the formats known there.
    """

    by_offset: Mapping[int, Mark]
    digest: Digest
    formats: Mapping[bytes, Format]


def read_marks(
    source: BinaryIO,
    file: ListedFile,
    offsets: Sequence[int],
    base: Base = START,
    formats: Iterable[Format] = (),
    heads: frozenset[str] = frozenset(),
    *,
    is_sha256: bool = False,
) -> Marks:
    """The marks of a file at some places, ascending, after a base.

    Args:
        formats: known beforehand.
        heads: of the candidate files; if it is none of them, no mark is found. Empty, or after a base: any file.

    Raises PBIO_NOT_FFS, or what is wrong with a format body.
    """
    chunker = chunker_of(source, file, formats)
    digest = Digest(base, is_sha256=is_sha256)
    marks_by_offset: dict[int, Mark] = {}
    for chunk in chunker.chunks(base.offset, offsets[-1], base.ordinal):
        if chunk.error is not None:
            break
        ends = chunk.offset + chunk.ends - address_of(chunk.data)
        done = 0
        for offset in offsets:
            row = int(np.searchsorted(ends, offset))
            if row < len(ends) and int(ends[row]) == offset:
                digest.add(chunk, done, row + 1)
                done = row + 1
                marks_by_offset[offset] = digest.mark(offset, chunk.ordinal + done)
        digest.add(chunk, done, len(ends))
        if heads and not base.offset and digest.head not in heads:
            return Marks({}, digest, {})
    return Marks(marks_by_offset, digest, {form.id: form for form in chunker.formats})


def read_samples(source: BinaryIO, file: ListedFile, places: Collection[int]) -> tuple[str, dict[int, str]]:
    """The head of a file and its samples at some places, as far as it has records. Raises as `read_marks` does."""
    head, samples, last = "", {}, max(places, default=1)
    for chunk in chunker_of(source, file).chunks(0, file.size, 0):
        if chunk.error is not None:
            break
        ends = chunk.ends - address_of(chunk.data)
        for place in (1, *places) if chunk.refused is None else ():
            if 0 <= (row := place - 1 - chunk.ordinal) < len(ends):
                record = chunk.data[chunk.positions[row] : ends[row]].data
                if place == 1:
                    head = _head_of(record)
                else:
                    samples[place] = sample_of(record)
        if chunk.ordinal + len(ends) >= last:
            break
    return head, samples
