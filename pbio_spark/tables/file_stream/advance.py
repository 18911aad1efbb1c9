"""How far one growing file can be read: to the end of its last complete record."""

from __future__ import annotations

import os
import time
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, field, replace

import numpy as np

from ecode.native.table import address_of
from pbio_spark.base.doubts import Doubt
from pbio_spark.base.errors import PbioError
from pbio_spark.engine.reading.walking.chunkers import StructChunker
from pbio_spark.engine.reading.walking.chunks import JUNK, UNKNOWN_FORMAT, Chunk, Chunker
from pbio_spark.engine.reading.walking.raw import RawChunker
from pbio_spark.engine.reading.walking.raw_frames import FrameChunker
from pbio_spark.formats import Format
from pbio_spark.tables.file_stream.digest import Digest, Mark
from pbio_spark.tables.file_stream.struct_watch import StructWatch
from pbio_spark.tables.file_stream.zero_tails import ZeroTail, find_tail
from pbio_spark.tables.files.chunking import count_formats
from pbio_spark.tables.files.listing import ListedFile
from pbio_spark.wire import TruncatedError
from pbio_spark.wire.checksums import read_sums
from pbio_spark.wire.container import GO_ON
from pbio_spark.wire.window import CHUNK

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
        stale_count: the doubt about records after those that the file's header counts.
        samples: those of the digest, as far as this walk has passed them.
        record_size: of each record, if the file has structs of one size; otherwise 0.
        is_provisional: whether a later walk may get farther although the file has not changed.
        holds_record: whether the walk has stopped before a record that is whole if its zeros are real.
        zero_run: where a long run of records of only zeros begins in it, if it has one.
        may_end_torn: whether the zeros with which its last record ends may be space that was never written.
        is_text: whether it is the start of a C log, and reads as text.
        other_size: at which the bytes of a C log repeat here, if its struct cannot explain that; otherwise 0.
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
    stale_count: Doubt | None = None
    samples: Mapping[int, str] = field(default_factory=dict)
    record_size: int = 0
    is_provisional: bool = False
    holds_record: bool = False
    zero_run: int | None = None
    may_end_torn: bool = False
    is_text: bool = False
    other_size: int = 0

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
    before, is_growing = digest.copy(), may_grow(file)
    chunker = open_chunker(known.values())

    def walk(tail: ZeroTail | None) -> tuple[Advance, set[int]]:
        return _walk_checking(
            open_chunker(known.values()), file, end, start, _rewind(digest, before.copy()), room, tail
        )

    # The end of a file on a disk is looked at first. That of others costs a download, or decompressing them.
    is_end_near = file.frames is None and "://" not in file.path
    tail = find_tail(chunker, start.offset, end, is_growing=is_growing) if is_end_near else None
    step, used = walk(tail)
    if not is_end_near and (step.cut or step.damage or step.junk or step.zero_run is not None):
        near = max(start.offset, step.to.offset - CHUNK) if step.zero_run is None else step.zero_run
        if (tail := find_tail(chunker, near, end, is_growing=is_growing)) is not None:
            step, used = walk(tail)
    if (
        tail is not None
        and tail.is_guessed
        and step.holds_record
        and tail.may_hide_data(_find_held_end(chunker, tail, step))
    ):
        step, used = walk(find_tail(chunker, tail.start, end, is_growing=True, is_thorough=True))
    if UNKNOWN_FORMAT in used and start.offset:
        earlier = formats_before(open_chunker, start.offset)
        if not earlier.keys() <= known.keys():
            return advance(open_chunker, file, end, start, _rewind(digest, before), {**known, **earlier}, room)
    return step


def may_grow(file: ListedFile) -> bool:
    """Whether a file may still grow, or its zeros be filled. A date in the future does not hold it until then."""
    now = time.time()
    changed = file.version.changed_ns / 1e9 if file.modified > now + ABANDONED else file.modified
    return abs(now - changed) < ABANDONED


def _find_held_end(chunker: Chunker | StructChunker, tail: ZeroTail, step: Advance) -> int | None:
    if not step.is_all or step.damage is not None:
        return None
    item = step.cut.offset if step.cut is not None and isinstance(chunker, Chunker) else None
    return tail.find_held_end(chunker, item or step.to.offset)


def _rewind(digest: Digest, earlier: Digest) -> Digest:
    """Take a digest back to an earlier copy, in place, since the caller of `advance` keeps it."""
    vars(digest).update(vars(earlier))
    return digest


def _walk_checking(
    chunker: Chunker | StructChunker,
    file: ListedFile,
    end: int,
    start: Mark,
    digest: Digest,
    room: int | None,
    tail: ZeroTail | None,
) -> tuple[Advance, set[int]]:
    """Return what `_walk` returns, with all that is doubtful about the part and about the bytes after it."""
    doubts: list[Doubt] = []
    if isinstance(chunker, FrameChunker):
        chunker.report_count, chunker.is_growing = doubts.append, time.time() - file.modified < ABANDONED
    elif isinstance(chunker, Chunker):
        chunker.is_growing = may_grow(file)
    chunks = chunker.chunks(start.offset, end, start.ordinal) if tail is None else tail.walk(chunker, start)
    watch = StructWatch(chunker, start) if isinstance(chunker, RawChunker | FrameChunker) else None
    step, used = _walk(chunker, chunks if watch is None else watch.watch(chunks), start, digest, room)
    has_records = step.to.offset > start.offset
    if tail is not None and step.to.offset < end:
        step = replace(
            step,
            is_provisional=step.is_all and tail.holds_back(step.to.offset),
            holds_record=_find_held_end(chunker, tail, step) is not None,
            may_end_torn=has_records and tail.may_tear(step.to.offset),
        )
    if step.cut is not None and isinstance(chunker, Chunker) and _is_complete(chunker, end):
        reason = f"the file is complete, since it ends with its checksums, but {step.cut.reason}"
        damage = PbioError("PBIO_BAD_ITEM", reason, file=file.path, offset=step.cut.offset, hint=GO_ON)
        step = replace(step, cut=None, damage=damage)
    if watch is not None and isinstance(chunker, RawChunker | FrameChunker):
        step = replace(
            step,
            stale_count=chunker.doubt_count() if isinstance(chunker, RawChunker) else next(iter(doubts), None),
            record_size=chunker.file_layout.record_size if has_records else 0,
            zero_run=watch.find_zeros(step.to),
            is_text=has_records and watch.is_text,
            other_size=watch.find_other_size(step.to),
        )
    return step, used


def _is_complete(chunker: Chunker, end: int) -> bool:
    """Whether a file has not grown beyond an end, and has its checksums there. Raises PBIO_CHECKSUM."""
    source = chunker.source
    return source.seek(0, os.SEEK_END) == end and bool(read_sums(source, chunker.name))


def _walk(
    chunker: Chunker | StructChunker, chunks: Iterable[Chunk], start: Mark, digest: Digest, room: int | None
) -> tuple[Advance, set[int]]:
    """Return the next part of a file, and the chunker's numbers for the formats of its records."""
    used, to = set[int](), start
    damage: PbioError | None = None
    cut: TruncatedError | None = None
    is_all, is_full, junk = True, False, 0
    for chunk in chunks:
        if isinstance(chunk.error, TruncatedError):
            cut = chunk.error
            break
        if chunk.error is not None:
            damage = chunk.error
            break
        # A part never ends with bytes between the records of a framed log: more of them may follow.
        ends = chunk.ends + (chunk.offset - address_of(chunk.data))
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
        if count < len(ends):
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
