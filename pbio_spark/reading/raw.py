"""Raw records: C structs as `fwrite` stores them, one after the other, without headers or formats.

Their places follow from their size. From there on they are records like any others, for the same kernels.
"""

from __future__ import annotations

import os
import re
from collections.abc import Iterator
from dataclasses import dataclass, replace
from typing import Any, BinaryIO, TypeAlias

import numpy as np
import numpy.typing as npt

from ecode.native.table import address_of
from pbio_spark.columns import Plan, beyond_to_text, explain
from pbio_spark.errors import PbioError
from pbio_spark.formats import Format
from pbio_spark.formats.c.unpacking import BitField, ByteCopy, Nested, Unpacking
from pbio_spark.formats.machine import ByteOrder
from pbio_spark.reading.chunks import DAMAGE, Chunk, read_into
from pbio_spark.reading.request import BatchLimits
from pbio_spark.wire import MAGIC, TruncatedError
from pbio_spark.wire.container import truncated_frame
from pbio_spark.wire.header import header_to_bytes

Bytes: TypeAlias = npt.NDArray[np.uint8]
Int64s: TypeAlias = npt.NDArray[np.int64]

SIZE_HINT = "check the packing of the struct (#pragma pack, packed), machine and skipBytes"
TAIL_HINT = "if only the last record is torn, truncatedTail=ignore leaves it out"
_HEAD = 264
_ARCHIVES = {
    "xz": re.compile(rb"\xfd7zXZ\0"),
    "7z": re.compile(rb"7z\xbc\xaf\x27\x1c"),
    "ZIP": re.compile(rb"PK\x03\x04[\x0a-\x3f]\0..[\0-\x63]\0", re.DOTALL),
    "tar": re.compile(rb".{257}ustar(\x000|  )", re.DOTALL),
}
"""Signatures that are too long for records to have by chance."""


@dataclass(frozen=True, slots=True)
class RawLayout:
    """What a file of raw records holds, or a binary value with one.

    Attributes:
        size: of a record, in bytes.
        skip: the bytes before the first record.
        unpacking: how the bytes of a record become those of the format; None if they are the same.
    """

    format: Format
    size: int
    skip: int = 0
    unpacking: Unpacking | None = None

    def count(self, length: int) -> int:
        """The whole records in so many bytes of a file."""
        return max(length - self.skip, 0) // self.size

    def offset(self, ordinal: int) -> int:
        """The place of a record in a file."""
        return self.skip + ordinal * self.size

    def misfit(self, length: int, file: str) -> TruncatedError | None:
        """The error of a file of a length that does not end with a record; None if it does, or is empty."""
        end = self.offset(self.count(length))
        if length in (0, end):
            return None
        reason = f"the file has {length} bytes, fewer than the {self.skip} of skipBytes"
        if length > self.skip:
            after = f", {length - self.skip} after skipBytes" if self.skip else ""
            reason = f"the file has {length} bytes{after}, which is no multiple of the record's {self.size} bytes"
            reason += f": {length - end} are left over"
        offset, hint = end if length > self.skip else 0, f"{SIZE_HINT}; {TAIL_HINT}"
        return TruncatedError("PBIO_TRUNCATED", reason, file=file, offset=offset, format=self.format.name, hint=hint)

    def explain(self, record: bytes, plan: Plan | None, status: int, encoding: str) -> PbioError:
        """The error of a bad record in a file or a binary value, without its place. See `explain` for the rest."""
        if not status:  # no kernel has seen it
            skipped = f" after the {self.skip} of skipBytes" if self.skip else ""
            reason = f"the value has {len(record)} bytes, but the record has {self.size}{skipped}"
            return PbioError("PBIO_BAD_RECORD", reason, format=self.format.name, hint=SIZE_HINT)
        data = np.frombuffer(record[-self.size :], np.uint8)
        image = self.unpacked(data, np.array([address_of(data)]))[0].tobytes()
        error = explain(header_to_bytes(self.format, len(image)) + image, self.format, plan, status, encoding, "", 0)
        error.file = error.offset = None
        if (error.reason, error.hint) == beyond_to_text(None, is_named=True):
            error.hint = "cEnumsAs=number reads the numbers"
        error.hint = f"{error.hint}; if the record should be valid, {SIZE_HINT}"
        return error

    def unpacked(self, data: Bytes, starts: Int64s) -> tuple[Bytes, Int64s]:
        """Memory with records of the format, and their addresses, for the ascending addresses of structs in `data`."""
        if self.unpacking is None:
            return data, starts
        places, count = starts - address_of(data), len(starts)
        if places[-1] - places[0] == (count - 1) * self.size:
            structs = data[places[0] : places[-1] + self.size].reshape(count, self.size)
        else:
            structs = np.lib.stride_tricks.sliding_window_view(data, self.size)[places]
        records = np.empty((count, self.unpacking.length), np.uint8)
        _unpack(self.unpacking, structs, records, self.format.byte_order)
        return records.reshape(-1), address_of(records) + self.unpacking.length * np.arange(count)


def check_raw(source: BinaryIO, name: str) -> None:
    """Raise PBIO_BAD_OPTION for an FFS file or an archive, whose bytes would pass for raw records."""
    source.seek(0)
    head = source.read(_HEAD)
    for kind, signature in _ARCHIVES.items():
        if signature.match(head):
            hint = "unpack it first; single files that zstd, lz4, gzip or bzip2 compressed need no unpacking"
            reason = f"this is an archive ({kind}), not a file of raw records"
            raise PbioError("PBIO_BAD_OPTION", reason, file=name, hint=hint)
    if head.startswith(MAGIC):
        hint = 'read it without cHeader; or, beside raw files, map its pattern to null: {"*.ffs": null, "*": header}'
        raise PbioError("PBIO_BAD_OPTION", "this is an FFS file, not one of raw records", file=name, hint=hint)


class RawChunker:
    """Reads chunks of one file of raw records, as a `Chunker` does of an FFS file."""

    def __init__(self, source: BinaryIO, name: str, layout: RawLayout, limits: BatchLimits) -> None:
        self.formats = [layout.format]
        self._source, self._name, self._layout = source, name, layout
        self._most = max(min(limits.most_records, limits.most_bytes // layout.size), 1)

    def chunks(self, start: int, end: int, ordinal: int | None, *, joins: bool = False) -> Iterator[Chunk]:
        """The records from one record boundary, or 0, up to an offset; a torn one at the end is a chunk of damage.

        Raises what `check_raw` raises.
        """
        layout, source = self._layout, self._source
        if start == 0:
            check_raw(source, self._name)
        end = min(end, source.seek(0, os.SEEK_END))
        first, stop = layout.count(start), layout.count(end)
        buffer = np.empty(max(min(self._most, stop - first), 1) * layout.size, np.uint8)
        whole = _chunk(buffer, np.arange(0, len(buffer) + 1, layout.size))
        source.seek(layout.offset(first))
        while first < stop:
            count = read_into(source, buffer[: (stop - first) * layout.size]) // layout.size
            if not count:
                return  # the file has shrunk, which the caller finds out
            chunk = whole if count == len(whole.ends) else _chunk(buffer, layout.size * np.arange(count + 1))
            yield replace(chunk, offset=layout.offset(first), ordinal=first)
            first += count
        if (error := self._misfit(end)) is not None:
            yield self._torn(error, stop, end)

    def check_length(self, end: int) -> None:
        """Raise PBIO_TRUNCATED for a part that does not end with a record, before any is read with a wrong layout."""
        if (error := self._misfit(end)) is not None:
            raise error

    def _misfit(self, end: int) -> TruncatedError | None:
        layout, length = self._layout, self._source.seek(0, os.SEEK_END)
        cut = truncated_frame(self._source, self._name, layout.offset(layout.count(length))) if end >= length else None
        return cut or layout.misfit(min(end, length), self._name)

    def _torn(self, error: TruncatedError, ordinal: int, end: int) -> Chunk:
        offset = min(error.offset or 0, end)
        self._source.seek(offset)
        rest = np.frombuffer(self._source.read(end - offset), np.uint8)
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


def _unpack(unpacking: Unpacking, structs: Bytes, records: Bytes, order: ByteOrder) -> None:
    """Fill records from structs; the last axis of both has their bytes."""
    for step in unpacking.steps:
        match step:
            case ByteCopy(source, target, size):
                _at(records, target, f"V{size}")[...] = _at(structs, source, f"V{size}")
            case BitField(target=target, size=size):
                value = _bits(structs, step, order)
                _at(records, target, f"{'<' if order == 'little' else '>'}{value.dtype.kind}{size}")[...] = value
            case Nested(source, target, count, inner):
                parts = structs[..., source : source + count * inner.size]
                room = records[..., target : target + count * inner.length]
                shape = (*structs.shape[:-1], count, -1)
                _unpack(inner, parts.reshape(shape), room.reshape(shape), order)


def _at(rows: Bytes, offset: int, dtype: str) -> npt.NDArray[Any]:
    """A view of one value in each row of bytes."""
    return rows[..., offset : offset + np.dtype(dtype).itemsize].view(dtype)[..., 0]


def _bits(structs: Bytes, field: BitField, order: ByteOrder) -> npt.NDArray[Any]:
    """The values of a bit field. In a packed struct it may touch one byte more than its type has."""
    value = np.zeros(structs.shape[:-1], f"u{field.size}")
    for byte in range(field.bit // 8, (field.bit + field.width + 7) // 8):
        shift = 8 * byte - field.bit if order == "little" else field.bit + field.width - 8 * byte - 8
        part = structs[..., byte].astype(value.dtype)
        value |= part << shift if shift >= 0 else part >> -shift
    spare = 8 * field.size - field.width
    value <<= spare
    value = value.view(f"i{field.size}") if field.is_signed else value
    value >>= spare
    return value
