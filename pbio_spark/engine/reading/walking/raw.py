"""Raw records: C structs as `fwrite` stores them, one after the other, without headers or formats.

Their places follow from their size, or from a frame at the start of each (`raw_frames`). From there on they are
records like any others, for the same kernels.
"""

from __future__ import annotations

import os
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from typing import BinaryIO

import numpy as np

from ecode.native import Kernel, Table
from ecode.native.table import address_of
from pbio_spark.base.doubts import Doubt
from pbio_spark.base.errors import PbioError
from pbio_spark.engine.columns import Plan, beyond_to_text, explain
from pbio_spark.engine.reading.request import BatchLimits
from pbio_spark.engine.reading.walking.chunks import DAMAGE, JUNK, Chunk, read_into
from pbio_spark.engine.reading.walking.raw_unpacking import Bytes, Int64s, explain_count, unpack_structs
from pbio_spark.formats import Format
from pbio_spark.formats.c.header import CStruct
from pbio_spark.storage.archives import UNPACK
from pbio_spark.wire import MAGIC, TruncatedError
from pbio_spark.wire.container import archive_of, truncated_frame
from pbio_spark.wire.header import header_to_bytes
from pbio_spark.wire.window import Window

_MANY_RECORDS = 16
"""Among fewer records, a trailer often divides evenly by chance."""

SIZE_HINT = "check the packing of the struct (#pragma pack, packed), machine and skipBytes"
SHAPE_HINT = "a file with a trailer needs recordCount, and one with several kinds of record cFrame"
JUNK_HINT = "check cSync, cLength, cTag, cChecksum and the frame's packing; mode=DROPMALFORMED passes over such bytes"
TAIL_HINT = "truncatedTail=ignore reads the whole records"
"""Only for files whose ends are known not to pass for records."""
SCRATCH = 64
"""The bytes of memory that compiled expressions work in."""


@dataclass(frozen=True, slots=True)
class FileHeader:
    """The struct at the start of each file, and the kernel that computes `skipBytes` and `recordCount` from it."""

    name: str
    size: int
    kernel: Kernel
    has_count: bool


@dataclass(frozen=True, slots=True)
class Framing:
    """The size of the frame with which each record begins, and the kernel of the walk.

    Attributes:
        has_sync: whether records can be recognised anywhere in a file.
        step: their size, if they lie at multiples of it also after corruption.
        tables: of a checksum.
        hint: for bytes that are no record.
    """

    size: int
    kernel: Kernel
    has_sync: bool
    step: int = 0
    tables: bytes = b""
    hint: str = JUNK_HINT


@dataclass(frozen=True, slots=True)
class RawLayout:
    """What a file of raw records holds, or a binary value with one.

    Attributes:
        structs: of the records; several only with `framing`. Chunks number formats by their places here.
        skip: the bytes before the first record.
        records: how many there are; None if they reach the end of the file.
        header: gives `skip` and `records` for each file; see `of_file`.
    """

    structs: Sequence[CStruct]
    skip: int = 0
    records: int | None = None
    header: FileHeader | None = None
    framing: Framing | None = None

    @property
    def formats(self) -> tuple[Format, ...]:
        return tuple(struct.format for struct in self.structs)

    @property
    def size(self) -> int:
        """Of a record without a frame, in bytes."""
        return self.structs[0].size

    @property
    def is_plain(self) -> bool:
        """Whether the length of a file says where its records are."""
        return self.header is None and self.framing is None

    def of_file(self, source: BinaryIO, name: str) -> RawLayout:
        """The layout that the header of a file gives. Raises PBIO_NOT_FFS."""
        if (header := self.header) is None:
            return self
        source.seek(0)
        data, results = np.empty(header.size, np.uint8), np.zeros(SCRATCH // 8, np.int64)
        if read_into(source, data) < header.size:
            return replace(self, header=None, skip=header.size, records=0 if not source.tell() else None)
        status = header.kernel(1, Table([data, results]))
        skip, records = results[:2].tolist()
        if status or skip < 0 or records < 0:
            reason = "has no value" if status else f"is {min(skip, records)}"
            reason = f"the file does not begin with a valid {header.name}: skipBytes or recordCount {reason}"
            raise PbioError("PBIO_NOT_FFS", reason, file=name, hint=SIZE_HINT)
        return replace(self, header=None, skip=skip, records=records if header.has_count else None)

    def count(self, length: int) -> int:
        """The whole records in so many bytes of a file."""
        count = max(length - self.skip, 0) // self.size
        return count if self.records is None else min(count, self.records)

    def offset(self, ordinal: int) -> int:
        """The place of a record in a file."""
        return self.skip + ordinal * self.size

    def misfit(self, length: int, file: str) -> TruncatedError | None:
        """The error of a file of a length that does not end with a record; None if it does, or is empty."""
        count = self.count(length)
        end, hint = self.offset(count), SIZE_HINT
        if length == 0 or (length == end if self.records is None else count == self.records):
            return None
        reason = f"the file has {length} bytes, fewer than the {self.skip} of skipBytes"
        if self.records is not None:
            reason = f"the file has {count} whole records of {self.size} bytes, but recordCount is {self.records}"
        elif length > self.skip:
            after = f", {length - self.skip} after skipBytes" if self.skip else ""
            reason = f"the file has {length} bytes{after}, which is no multiple of the record's {self.size} bytes"
            reason, hint = f"{reason}: {length - end} are left over", f"{SIZE_HINT}; {SHAPE_HINT}"
        offset, name = end if length > self.skip else 0, self.structs[0].format.name
        return TruncatedError("PBIO_TRUNCATED", reason, file=file, offset=offset, format=name, hint=hint)

    def doubt_size(self, length: int) -> Doubt | None:
        """What follows the counted records of a file is a trailer, unless it divides evenly among many of them."""
        if self.records is None or self.records < _MANY_RECORDS:
            return None
        missing, remainder = divmod(length - self.offset(self.records), self.records)
        if missing <= 0 or remainder:
            return None
        reason = (
            f"{self.structs[0].name} has {self.size} bytes, but the {self.records} records of recordCount would fill "
            f"the file if it had {self.size + missing}"
        )
        hint = (
            f"check the machine and the packing, or add the missing members, such as `unsigned char rest[{missing}];`; "
            "or, if the rest of the file is a trailer, read it without strict=all"
        )
        return Doubt("PBIO_DOUBTFUL_LAYOUT", reason, hint, is_new=True)

    def explain(self, number: int, record: bytes, plan: Plan | None, status: int, encoding: str) -> PbioError:
        """The error of a bad entry in a file or a binary value, without its place. See `explain` for the rest.

        Args:
            number: of its struct, or JUNK.
        """
        if number == JUNK:
            return junk_to_error(len(record), self.framing.hint if self.framing else JUNK_HINT)
        struct = self.structs[number]
        form = struct.format
        if not status and (overcounted := explain_count(struct, record)) is not None:
            return overcounted
        if not status:  # no kernel has seen it
            skipped = f" after the {self.skip} of skipBytes" if self.skip else ""
            reason = f"the value has {len(record)} bytes, but the record has {struct.size}{skipped}"
            if self.framing is not None:
                reason = f"the record has {len(record)} bytes by cLength, but its struct has {struct.size}"
                reason += (
                    f" and its trailer {trailer}" if (trailer := struct.flexible and struct.flexible.trailer) else ""
                )
            return PbioError("PBIO_BAD_RECORD", reason, format=form.name, hint=SIZE_HINT)
        data = np.frombuffer(record if self.framing else record[-struct.size :], np.uint8)
        edges = address_of(data) + np.array([0, len(data) if struct.flexible or struct.to_image else struct.size])
        memory, starts, ends = unpack_structs(struct, data, edges[:1], edges[1:])
        image = memory[: ends[0] - starts[0]].tobytes()
        error = explain(header_to_bytes(form, len(image)) + image, form, plan, status, encoding, "", 0)
        error.file = error.offset = None
        if (error.reason, error.hint) == beyond_to_text(None, is_named=True):
            error.hint = "cEnumsAs=number reads the numbers"
        error.hint = f"{error.hint}; if the record should be valid, {SIZE_HINT}"
        return error


def junk_to_error(size: int, hint: str = JUNK_HINT) -> PbioError:
    """The error of bytes between the records of a framed log."""
    reason = f"{size} bytes are no record: their frame is not valid, or the record is half written or corrupt"
    return PbioError("PBIO_BAD_ITEM", reason, hint=hint)


def check_raw(source: BinaryIO, name: str) -> None:
    """Raise PBIO_BAD_OPTION for an FFS file or an archive, whose bytes would pass for raw records."""
    window = Window(source, name, chunk=1)
    if (kind := archive_of(window)) is not None:
        reason = f"this is an archive ({kind}), not a file of raw records"
        raise PbioError("PBIO_BAD_OPTION", reason, file=name, hint=UNPACK)
    if window.read(0, len(MAGIC)) == MAGIC:
        hint = 'read it without cHeader; or, beside raw files, map its pattern to null: {"*.ffs": null, "*": header}'
        raise PbioError("PBIO_BAD_OPTION", "this is an FFS file, not one of raw records", file=name, hint=hint)


class RawChunker:
    """Reads chunks of one file of raw records, as a `Chunker` does of an FFS file."""

    def __init__(self, source: BinaryIO, name: str, layout: RawLayout, limits: BatchLimits) -> None:
        self.formats = list(layout.formats)
        self._source, self._name, self.layout = source, name, layout
        self._most = max(min(limits.most_records, limits.most_bytes // layout.size), 1)

    @cached_property
    def _layout(self) -> RawLayout:
        return self.layout.of_file(self._source, self._name)

    def chunks(self, start: int, end: int, ordinal: int | None, *, joins: bool = False) -> Iterator[Chunk]:
        """The records from one record boundary, or 0, up to an offset; a torn one at the end is a chunk of damage.

        Raises what `check_raw` and `RawLayout.of_file` raise.
        """
        source = self._source
        if start == 0:
            check_raw(source, self._name)
        layout = self._layout
        end = min(end, source.seek(0, os.SEEK_END))
        first, stop = layout.count(start), layout.count(end)
        buffer = np.empty(max(min(self._most, stop - first), 1) * layout.size, np.uint8)
        whole = _chunk(buffer, np.arange(0, len(buffer) + 1, layout.size))
        is_whole = start == 0 and stop <= self._most and self._misfit(end) is None
        source.seek(layout.offset(first))
        while first < stop:
            count = read_into(source, buffer[: (stop - first) * layout.size]) // layout.size
            if not count:
                return  # the file has shrunk, which the caller finds out
            chunk = whole if count == len(whole.ends) else _chunk(buffer, layout.size * np.arange(count + 1))
            yield replace(chunk, offset=layout.offset(first), ordinal=first, is_whole=is_whole and count == stop)
            first += count
        if not is_whole and (error := self._misfit(end)) is not None:
            yield torn_chunk(source, error, stop, end)

    def check_length(self, end: int) -> None:
        """Raise PBIO_TRUNCATED for a part that does not end with a record, before any is read with a wrong layout."""
        if (error := self._misfit(end)) is not None:
            raise error

    def doubt_size(self) -> Doubt | None:
        return self._layout.doubt_size(self._source.seek(0, os.SEEK_END))

    def _misfit(self, end: int) -> TruncatedError | None:
        layout, length = self._layout, self._source.seek(0, os.SEEK_END)
        cut = truncated_frame(self._source, self._name, layout.offset(layout.count(length))) if end >= length else None
        is_inside = end < length and end == layout.offset(layout.count(end))
        return cut or (None if is_inside else layout.misfit(min(end, length), self._name))


def torn_chunk(source: BinaryIO, error: TruncatedError, ordinal: int, end: int) -> Chunk:
    """The bytes from the place of an error up to an offset, as a chunk of damage."""
    offset = min(error.offset or 0, end)
    source.seek(offset)
    rest = np.frombuffer(source.read(end - offset), np.uint8)
    chunk = replace(_chunk(rest, np.array([0, len(rest)])), formats=np.array([DAMAGE], np.int32), error=error)
    return replace(chunk, offset=offset, ordinal=ordinal, is_valid=np.array([False]), left_out=(len(rest), None))


def values_to_chunk(data: Bytes, edges: Int64s, layout: RawLayout, ordinal: int) -> Chunk:
    """Binary values between edges in memory, each of which should be one raw record."""
    chunk, is_valid = _chunk(data, edges), np.diff(edges) == layout.skip + layout.size
    return replace(chunk, starts=chunk.starts + layout.skip, is_valid=is_valid, ordinal=ordinal)


def _chunk(data: Bytes, edges: Int64s) -> Chunk:
    addresses, count = address_of(data) + edges, len(edges) - 1
    formats, is_valid = np.zeros(count, np.int32), np.ones(count, np.bool_)
    return Chunk(data, 0, edges[:-1], addresses[:-1], addresses[1:], formats, is_valid, 0)
