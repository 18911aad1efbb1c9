"""A framed log -> chunks of records. This feeds the compiled walk (`raw_walk`) with bytes.

Bytes between records are entries of their own, of the format `JUNK`, so that they cost no more than a bad record.
"""

from __future__ import annotations

import os
from collections.abc import Callable, Iterator
from dataclasses import replace
from enum import IntEnum
from functools import cached_property
from io import BytesIO
from threading import Lock
from typing import BinaryIO

import numpy as np
from cachetools import LRUCache, cached

from ecode.native import Table
from ecode.native.table import address_of
from ecode.support.remedies import Remedies, Remedy
from pbio_spark.base.doubt_kinds import DoubtKind
from pbio_spark.base.doubts import Doubt, report_doubt
from pbio_spark.base.errors import PbioError
from pbio_spark.base.forks import fork_safe
from pbio_spark.engine.reading.request import BatchLimits
from pbio_spark.engine.reading.walking.chunks import FIRST_WINDOW, JUNK, Chunk, read_into
from pbio_spark.engine.reading.walking.raw import (
    FILE_HEADER,
    SCRATCH,
    TAIL_HINT,
    Framing,
    RawLayout,
    check_raw,
    torn_chunk,
    unreadable_chunk,
)
from pbio_spark.engine.reading.walking.raw_unpacking import reject_overcounted
from pbio_spark.wire import TruncatedError
from pbio_spark.wire.container import truncated_frame

SURE, CERTAIN = 3, 12
"""The points (see `raw_walk`) of a place where reading resumes, and of one where a file is split."""
WINDOW = 4 << 20
_ZEROS_TRIED = 4096
"""By how many bytes a record of zeros may exceed its struct."""
NUMBER, POINTS, LEAST, MOST, CARRIER = (FILE_HEADER + 8 * place for place in range(1, 6))
"""Where in `scratch` the function `measure` leaves its other results, and the walk a record with others in it."""
TABLES, CLEARED = 2 * SCRATCH, 1024
"""The place there of a checksum's tables; without one, of so many lengths that covered no records."""

TABLE = (
    *("position", "is_lost", "count", "data", "length", "left", "stop", "sure", "is_growing", "step", "scratch"),
    *("positions", "ends", "formats", "are_valid"),
)
"""The entries of the walk. `data` has `length` of the `left` bytes that may be looked at; it ends at `stop`.
After corruption, a record may begin at each multiple of `step`."""


class FrameStop(IntEnum):
    """Why a walk stopped: at its end, for lack of room for entries, for more data, or inside the file's last record."""

    END = 1
    FULL = 2
    MORE = 3
    TORN = 4


class FrameChunker:
    """Reads chunks of one framed log, as a `Chunker` does of an FFS file.

    Attributes:
        is_split: whether another reader begins at the end of the part, which must then be the end of a record.
        is_growing: whether the rest of a last record may still be written, so that no records are looked for in it.
        report_count: gets the doubt about records after those that the file's header counts.
        report_carrier: gets the doubt about the first record whose length covers others; by default, it warns.
    """

    def __init__(self, source: BinaryIO, name: str, layout: RawLayout, limits: BatchLimits) -> None:
        self.formats = list(layout.formats)
        self.is_split = self.is_growing = self._has_warned = False
        self.report_count: Callable[[Doubt], None] = lambda doubt: None
        self.report_carrier: Callable[[Doubt], None] = self._warn
        self.source, self._name, self.layout, self._limits = source, name, layout, limits

    def _warn(self, doubt: Doubt) -> None:
        report_doubt(doubt, strict=False, place=self._name)

    @cached_property
    def file_layout(self) -> RawLayout:
        """The layout with what the header of the file says."""
        return self.layout.of_file(self.source, self._name)

    def chunks(self, start: int, end: int, ordinal: int | None, *, joins: bool = False) -> Iterator[Chunk]:
        """The entries from the start of a record, or 0, up to an offset; a torn last record is a chunk of damage.

        Raises what `check_raw` and `RawLayout.of_file` raise, and PBIO_BAD_INDEX.
        """
        source, name, is_counted, ordinal = self.source, self._name, ordinal is not None, ordinal or 0
        if start == 0:
            check_raw(source, name)
        size = source.seek(0, os.SEEK_END)
        layout, end = self.file_layout, min(end, size)
        if (unknown := layout.explain_tag(name)) is not None:
            yield unreadable_chunk(source, unknown, end)
            return
        start = max(start, layout.skip)
        most = None if layout.records is None else max(layout.records - ordinal, 0)
        for chunk in self._walk(start, end, size if self.is_split else end, most):
            reject_overcounted(layout.structs, chunk)
            yield replace(chunk, ordinal=ordinal, is_counted=is_counted)
            start, ordinal = chunk.offset + int(chunk.ends[-1]) - address_of(chunk.data), ordinal + len(chunk.ends)
        if self.is_split and start != end:
            reason, hint = (
                "the log was split inside a record",
                Remedy("raise {maxPartitionBytes} above the size of the file"),
            )
            raise PbioError("PBIO_BAD_INDEX", reason, file=name, offset=end, hint=hint)
        error = truncated_frame(source, name, min(start, end)) if end == size else None
        is_complete = layout.records is not None and ordinal >= layout.records
        if is_complete and end == size and (doubt := layout.doubt_count(source, start)):
            uncounted = self._walk(start, size, size, None)
            if any((chunk.formats >= 0).any() for chunk in uncounted):
                self.report_count(doubt)
        if end and not is_complete and (start != end or (layout.records is not None and end == size)):
            reason = f"the file ends inside a record, after {end - start} of its bytes"
            reason = reason if start < end else f"the file ends before record {ordinal}, which its header announces"
            error = error or TruncatedError("PBIO_TRUNCATED", reason, file=name, offset=min(start, end), hint=TAIL_HINT)
        if error is not None:
            yield replace(torn_chunk(source, error, ordinal, end), is_counted=is_counted)

    def find_boundary(self, offset: int, reach: int, size: int) -> int | None:
        """The end of a record some way after an offset, if the records there leave no doubt.

        A walk that begins among records which another one carries finds the outer ones at its end.
        """
        boundary, stop = None, min(offset + reach, size)
        junk = next(self._walk(offset, stop, size, 1, is_lost=True), None)
        if junk is not None and junk.formats[0] == JUNK:
            offset = junk.offset + int(junk.ends[0]) - address_of(junk.data)
        for chunk in self._walk(offset, stop, size, None):
            if len(records := np.flatnonzero(chunk.formats != JUNK)):
                boundary = chunk.offset + int(chunk.ends[records[-1]]) - address_of(chunk.data)
        return boundary

    def walk_sample(self, size: int, *, is_lost: bool) -> Iterator[Chunk]:
        """Yield the entries in the first bytes of the source, which are a sample of a log."""
        self.is_growing = self._has_warned = True  # the last record may be cut, and the file's task will warn
        return self._walk(0, size, size, self.file_layout.records, is_lost=is_lost)

    def find_lengths(self, size: int, *, is_lost: bool) -> set[tuple[int, int]]:
        """The numbers of the structs and the lengths of the valid records in the first bytes of the source."""
        found: set[tuple[int, int]] = set()
        for chunk in self.walk_sample(size, is_lost=is_lost):
            keys = ((chunk.ends - chunk.starts) * len(self.formats) + chunk.formats)[chunk.is_valid]
            found.update((key % len(self.formats), key // len(self.formats)) for key in np.unique(keys).tolist())
        return found

    def _walk(self, offset: int, stop: int, bound: int, most: int | None, *, is_lost: bool = False) -> Iterator[Chunk]:
        """At most so many entries that begin before `stop`, by the bytes before `bound`."""
        framing, limits = self.file_layout.framing, self._limits
        assert framing is not None
        sure = CERTAIN if is_lost else SURE
        scratch = np.frombuffer(bytearray(TABLES) + (framing.tables or bytes(8 * CLEARED)), np.int64)
        file_header = np.frombuffer(framing.file_header, np.uint8)
        if len(file_header):
            scratch[FILE_HEADER // 8] = address_of(file_header)
        step = framing.step or 1
        buffer = np.empty(max(min(WINDOW, limits.most_bytes, bound - offset), FIRST_WINDOW), np.uint8)
        position = length = 0
        why = FrameStop.MORE
        while most != 0 and why in (FrameStop.MORE, FrameStop.FULL) and offset + position < stop:
            if why is FrameStop.MORE:
                rest = buffer[position:length]
                if 2 * len(rest) > len(buffer):
                    buffer = np.empty(2 * len(buffer), np.uint8)
                buffer[: len(rest)] = rest
                offset, position = offset + position, 0
                self.source.seek(offset + len(rest))
                length = len(rest) + read_into(self.source, room := buffer[len(rest) : bound - offset])
                if length < len(rest) + len(room):
                    return  # the file has shrunk, which the caller finds out
            room_for = min(limits.most_records, most or limits.most_records, length // framing.size + 2)
            positions, ends = np.empty(room_for, np.int64), np.empty(room_for, np.int64)
            formats, are_valid = np.empty(room_for, np.int32), np.empty(room_for, np.bool_)
            window = (buffer, length, bound - offset, stop - offset, sure, int(self.is_growing), step, scratch)
            table = Table([position, int(is_lost), 0, *window, positions, ends, formats, are_valid])
            why = FrameStop(framing.kernel(room_for, table))
            position, is_lost, count = table[0], bool(table[1]), table[2]
            most = None if most is None else most - count
            if (carrier := int(scratch[CARRIER // 8])) and not self._has_warned:
                self._has_warned = True
                self.report_carrier(_doubt_carrier(offset + carrier - 1))
            if count:
                places = positions[:count], positions[:count] + address_of(buffer), ends[:count]
                yield Chunk(buffer[:length], offset, *places, formats[:count], are_valid[:count], 0)


def _doubt_carrier(offset: int) -> Doubt:
    reason = f"the record at offset {offset} covers sound ones; unless it carries them, its length is corrupt"
    hint = Remedies(
        Remedy("{cChecksum} can tell which"),
        Remedy("give {mode=DROPMALFORMED} to go on without the covered records"),
        by="; or ",
    )
    return Doubt(DoubtKind.COVERED_RECORDS, reason, hint)


_zero_sizes: LRUCache[Framing | None, int] = LRUCache(256)


@cached(_zero_sizes, key=lambda layout: layout.framing, lock=fork_safe(Lock()))
def measure_zero_record(layout: RawLayout) -> int:
    """The length of the valid record that zeros make in a framed log, as `of_file` gives it; 0 if they make none."""
    size = max(struct.size for struct in layout.structs) + layout.record_size + _ZEROS_TRIED
    chunker = FrameChunker(BytesIO(bytes(size)), "", replace(layout, records=1), BatchLimits())
    return max((length for _, length in chunker.find_lengths(size, is_lost=False)), default=0)


def sample_lengths(source: BinaryIO, layout: RawLayout, start: int, end: int | None, size: int) -> set[tuple[int, int]]:
    """The numbers of the structs and the lengths of the records in so many bytes at each end of a part of a file.

    Args:
        layout: as `RawLayout.of_file` gives it.
        start: the start of a record, or 0.
        end: None if only the start can be read quickly.
    """

    def sample(offset: int, size: int, *, is_lost: bool) -> set[tuple[int, int]]:
        source.seek(offset)
        data = source.read(size)
        return FrameChunker(BytesIO(data), "", layout, BatchLimits()).find_lengths(len(data), is_lost=is_lost)

    assert layout.framing is not None
    start = max(start, layout.skip)
    if end is not None and end - start <= 2 * size:
        return sample(start, max(end - start, 0), is_lost=False)
    found = sample(start, size, is_lost=False)
    if end is not None and layout.framing.has_sync and not layout.framing.step and layout.records is None:
        found |= sample(end - size, size, is_lost=True)
    return found
