"""How far one growing file can be read: to the end of its last complete record."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, field, replace

import numpy as np

from ecode.native.table import address_of
from pbio_spark.base.doubts import Doubt
from pbio_spark.base.errors import PbioError
from pbio_spark.engine.reading.walking.chunkers import StructChunker
from pbio_spark.engine.reading.walking.chunks import JUNK, UNKNOWN_FORMAT, Chunker
from pbio_spark.engine.reading.walking.raw import RawChunker
from pbio_spark.engine.reading.walking.raw_frames import FrameChunker
from pbio_spark.formats import Format
from pbio_spark.tables.file_stream.digest import Digest, Mark
from pbio_spark.tables.files.chunking import count_formats
from pbio_spark.tables.files.listing import ListedFile
from pbio_spark.wire import TruncatedError
from pbio_spark.wire.holes import find_hole

ChunkerMaker = Callable[[Iterable[Format]], Chunker | StructChunker]
"""Gives a new chunker of an open file, which knows some formats."""

ABANDONED = 600.0
"""How long, in seconds, a file may end inside a record before a warning."""


@dataclass(frozen=True, slots=True)
class Advance:
    """A part of a file that can be read.

    Attributes:
        head: of the digest; empty without a record.
        formats: known formats of the file up to `to`, by ID.
        used: the formats of its records.
        is_all: whether it has all complete records.
        damage: the damage after it, if any.
        cut: the incomplete last record of the file; None if the file ends properly.
        junk: the bytes of a framed log after it that are no record, and that none follows so far.
        hole: the zeros that `cut` takes for an unfinished tail, if they are damage.
        stale_count: the doubt about records after those that the file's header counts.
        samples: those of the digest, as far as this walk has passed them.
        record_size: of each record, if the file has structs of one size; otherwise 0.
        is_provisional: whether a later walk may get farther although the file has not changed.
    """

    start: Mark
    to: Mark
    head: str
    formats: Mapping[bytes, Format]
    used: tuple[Format, ...]
    is_all: bool
    damage: PbioError | None
    cut: TruncatedError | None
    junk: int = 0
    hole: range | None = None
    stale_count: Doubt | None = None
    samples: Mapping[int, str] = field(default_factory=dict)
    record_size: int = 0
    is_provisional: bool = False

    @property
    def is_empty(self) -> bool:
        """Whether nothing can be read after `start`."""
        return self.to.offset == self.start.offset and self.damage is None


def advance(
    open_chunker: ChunkerMaker,
    file: ListedFile,
    end: int,
    start: Mark,
    digest: Digest,
    known: Mapping[bytes, Format],
    room: int | None,
) -> Advance:
    """The next part of a file.

    Args:
        end: the size of the file.
        digest: the digest up to `start`, which is extended.
        known: the known formats of records before `start`.
        room: about how many bytes to read, but at least one record; None for all.

    Raises PBIO_NOT_FFS, or what is wrong with a format body.
    """
    before = digest.copy()
    chunker = open_chunker(known.values())
    doubts: list[Doubt] = []
    if isinstance(chunker, FrameChunker):
        chunker.report_count = doubts.append
        chunker.is_growing = time.time() - file.modified < ABANDONED
    step, used = _walk(chunker, end, start, digest, room)
    if UNKNOWN_FORMAT in used and start.offset:
        earlier = formats_before(open_chunker, start.offset)
        if not earlier.keys() <= known.keys():
            return advance(open_chunker, file, end, start, before, {**known, **earlier}, room)
    if isinstance(chunker, Chunker) and step.cut is not None and step.cut.offset:
        return replace(step, hole=find_hole(chunker.source, step.cut.offset))
    if isinstance(chunker, RawChunker):
        return replace(step, stale_count=chunker.doubt_count())
    return replace(step, stale_count=doubts[0]) if doubts else step


def _walk(
    chunker: Chunker | StructChunker, end: int, start: Mark, digest: Digest, room: int | None
) -> tuple[Advance, set[int]]:
    """Return the next part of a file, and the chunker's numbers for the formats of its records."""
    used, to = set[int](), start
    damage: PbioError | None = None
    cut: TruncatedError | None = None
    is_all, is_full, junk = True, False, 0
    for chunk in chunker.chunks(start.offset, end, start.ordinal):
        if isinstance(chunk.error, TruncatedError):
            cut = chunk.error
            break
        if chunk.error is not None:
            damage = chunk.error
            break
        # A part never ends with bytes between the records of a framed log: more of them may follow.
        ends = chunk.offset + chunk.ends - address_of(chunk.data)
        records = np.flatnonzero(chunk.formats != JUNK)
        if is_full and len(records):
            is_all = False
            break
        count = int(records[-1]) + 1 if len(records) else 0
        if count and room is not None and ends[count - 1] - start.offset >= room:
            last = int(np.searchsorted(ends[records], start.offset + room))
            # The limit may coincide with the last record: only the next chunk tells whether another follows.
            count, is_full, is_all = int(records[last]) + 1, True, last == len(records) - 1
        if count:
            used.update(count_formats(chunk.formats[:count]))
            digest.add(chunk, 0, count)
            to = digest.mark(int(ends[count - 1]), chunk.ordinal + count)
        if not is_all:
            break
        digest.add(chunk, count, len(ends))
        junk = int(ends[-1]) - to.offset
    formats = {form.id: form for form in chunker.formats}
    forms = tuple(form for number, form in enumerate(chunker.formats) if number in used)
    return Advance(start, to, digest.head, formats, forms, is_all, damage, cut, junk if is_all else 0), used


def formats_before(open_chunker: ChunkerMaker, end: int) -> dict[bytes, Format]:
    """The formats that a file describes before an offset."""
    chunker = open_chunker(())
    for _ in chunker.chunks(0, end, 0):
        pass
    return {form.id: form for form in chunker.formats}
