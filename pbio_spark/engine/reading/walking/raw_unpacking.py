"""C structs in memory -> records of their formats, where the two differ: bit fields, unions, a flexible array."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

import numpy as np
import numpy.typing as npt

from ecode.native.table import address_of
from ecode.support.remedies import Remedies, Remedy
from pbio_spark.base.errors import PbioError
from pbio_spark.engine.reading.walking.chunks import Chunk
from pbio_spark.engine.reading.walking.raw_short import Bytes, Int64s, fill_masks, pad_records
from pbio_spark.formats.c.header import CStruct
from pbio_spark.formats.c.unpacking import BitField, ByteCopy, ElementCount, Nested, Unpacking, WideText
from pbio_spark.formats.c.wide_text import unpack_wide_arrays, wide_to_utf8
from pbio_spark.formats.machine import ByteOrder


def unpack_structs(struct: CStruct, data: Bytes, starts: Int64s, ends: Int64s) -> tuple[Bytes, Int64s, Int64s]:
    """Memory with records of a struct's format, and where they start and end, for ascending addresses in `data`."""
    memory, firsts, lasts = _unpack_whole(struct, *pad_records(struct, data, starts, ends))
    if struct.short_records is not None and struct.short_records.masks:
        assert struct.unpacking is not None
        records = memory[: len(starts) * struct.unpacking.length].reshape(len(starts), -1)
        fill_masks(struct.short_records, records, ends - starts)
    return memory, firsts, lasts


def _unpack_whole(struct: CStruct, data: Bytes, starts: Int64s, ends: Int64s) -> tuple[Bytes, Int64s, Int64s]:
    unpacking, flexible, order = struct.unpacking, struct.flexible, struct.format.byte_order
    if struct.to_image is not None:
        spans = zip(starts - address_of(data), ends - address_of(data), strict=True)
        images = [struct.to_image(data[start:end].tobytes()) for start, end in spans]
        memory = np.frombuffer(b"".join(images), np.uint8)
        edges = address_of(memory) + np.cumsum([0, *map(len, images)])
        return memory, edges[:-1], edges[1:]
    if unpacking is None:
        return data, starts, ends
    places, fixed = starts - address_of(data), len(starts) * unpacking.length
    if flexible is None:
        memory = np.empty(fixed, np.uint8)
        _unpack_at(unpacking, data, places, memory, order)
        starts = address_of(memory) + np.arange(0, fixed, unpacking.length)
        return memory, starts, starts + unpacking.length
    # The elements of all arrays follow the other fields of all records.
    counts, firsts = (ends - starts - struct.size - flexible.trailer) // flexible.size, places + struct.size
    if flexible.counted_by is not None:
        counts = np.minimum(counts, read_counts(flexible.counted_by, data, places))
    if flexible.is_wide_text:
        arrays = (data[first : first + count * flexible.size] for first, count in zip(firsts, counts, strict=True))
        texts = [wide_to_utf8(array.tobytes(), flexible.size, order) for array in arrays]
        size, counts = 1, np.array(list(map(len, texts)), np.int64)
        memory, offsets = np.empty(fixed + int(counts.sum()), np.uint8), np.cumsum(counts) - counts
        memory[fixed:] = np.frombuffer(b"".join(texts), np.uint8)
    elif flexible.unpacking is None:
        size, rest = flexible.size, data[firsts[0] : ends[-1] - address_of(data)]
        memory, offsets = np.empty(fixed + len(rest), np.uint8), firsts - firsts[0]
        memory[fixed:] = rest
    else:
        size, before = flexible.unpacking.length, np.cumsum(counts) - counts
        memory, offsets = np.empty(fixed + int(counts.sum()) * size, np.uint8), before * size
        elements = np.repeat(firsts - before * flexible.size, counts) + flexible.size * np.arange(counts.sum())
        _unpack_at(flexible.unpacking, data, elements, memory[fixed:], order)
    records = _unpack_at(unpacking, data, places, memory[:fixed], order)
    own, sign = np.arange(0, fixed, unpacking.length), "<" if order == "little" else ">"
    _at(records, flexible.count, f"{sign}i4")[...] = counts
    _at(records, flexible.slot, f"{sign}u{struct.format.pointer_size}")[...] = np.where(
        counts, fixed + offsets - own, 0
    )
    return memory, address_of(memory) + own, address_of(memory) + fixed + offsets + counts * size


def read_counts(count: ElementCount, data: Bytes, places: Int64s) -> Int64s:
    """Return what `counted_by` says in the structs at some places. As in gcc, a negative count is 0."""
    structs = np.lib.stride_tricks.sliding_window_view(data, (count.bits.bit + count.bits.width + 7) // 8)[places]
    return np.asarray(_bits(structs, count.bits, count.order).clip(0, 2**63 - 1), np.int64)


def reject_overcounted(structs: Sequence[CStruct], chunk: Chunk) -> None:
    """Mark the records as invalid that have no room for the elements which `counted_by` announces.

    So are those that are only an array, and end inside an element: nothing else would show that `cLength` is wrong.
    """
    for number, struct in enumerate(structs):
        if struct.flexible is not None and not struct.size:
            rest = (chunk.ends - chunk.starts - struct.flexible.trailer) % struct.flexible.size
            chunk.is_valid[(chunk.formats == number) & (rest > 0)] = False
        if struct.flexible is None or struct.flexible.counted_by is None:
            continue
        entries = np.flatnonzero((chunk.formats == number) & chunk.is_valid)
        if len(entries):
            counts, room = _measure_array(struct, chunk.data, chunk.starts[entries], chunk.ends[entries])
            chunk.is_valid[entries] = counts <= room


def _measure_array(struct: CStruct, data: Bytes, starts: Int64s, ends: Int64s) -> tuple[Int64s, Int64s]:
    """Return how many elements `counted_by` announces in each record, and how many the record has room for."""
    flexible = struct.flexible
    assert flexible is not None
    assert flexible.counted_by is not None
    data, starts, ends = pad_records(struct, data, starts, ends)
    room = (ends - starts - struct.size - flexible.trailer) // flexible.size
    return read_counts(flexible.counted_by, data, starts - address_of(data)), room


def explain_count(struct: CStruct, record: bytes) -> PbioError | None:
    """Return the error of a record that `reject_overcounted` has marked, and None for any other."""
    flexible = struct.flexible
    if flexible is not None and not struct.size and max(len(record) - flexible.trailer, 0) % flexible.size:
        reason = f"cLength is {len(record)}, so the array ends inside an element of {flexible.size} bytes"
        advice = Remedy("give {cLength} in bytes, and any bytes after the array in {cTrailer}")
        return PbioError("PBIO_BAD_RECORD", reason, format=struct.format.name, hint=advice)
    if flexible is None or flexible.counted_by is None:
        return None
    if len(record) < flexible.trailer + (0 if struct.short_records else struct.size):
        return None
    data = np.frombuffer(record, np.uint8)
    edges = address_of(data) + np.array([0, len(data)])
    (count,), (room,) = _measure_array(struct, data, edges[:1], edges[1:])
    reason = f"{flexible.counted_by.path} is {count}, but the record's {len(record)} bytes hold only {room} elements"
    hint = Remedies(
        Remedy("check {cLength}, {cTrailer} and the member that counted_by names"),
        Remedy("{mode=DROPMALFORMED} leaves the record out"),
        by="; or ",
    )
    return PbioError("PBIO_BAD_RECORD", reason, format=struct.format.name, hint=hint) if count > room else None


def _unpack_at(unpacking: Unpacking, data: Bytes, places: Int64s, memory: Bytes, order: ByteOrder) -> Bytes:
    """Fill memory from the structs at ascending places; returns it with one row for each."""
    count, size = len(places), unpacking.size
    records = memory.reshape(count, unpacking.length)
    if not count:
        return records
    if places[-1] - places[0] == (count - 1) * size:
        structs = data[places[0] : places[-1] + size].reshape(count, size)
    else:
        structs = np.lib.stride_tricks.sliding_window_view(data, size)[places]
    _unpack(unpacking, structs, records, order)
    return records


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
            case WideText():
                unpack_wide_arrays(step, structs, records, order)


def _at(rows: Bytes, offset: int, dtype: str) -> npt.NDArray[Any]:
    """A view of one value in each row of bytes."""
    return rows[..., offset : offset + np.dtype(dtype).itemsize].view(dtype)[..., 0]


def _bits(structs: Bytes, field: BitField, order: ByteOrder) -> npt.NDArray[Any]:
    """The values of a bit field. In a packed struct it may touch one byte more than its type has."""
    value = np.zeros(structs.shape[:-1], f"u{field.size}")
    for byte in range(field.bit // 8, (field.bit + field.width + 7) // 8):
        shift = field.shift_of(byte, order)
        part = structs[..., byte].astype(value.dtype)
        value |= part << shift if shift >= 0 else part >> -shift
    spare = 8 * field.size - field.width
    value <<= spare
    value = value.view(f"i{field.size}") if field.is_signed else value
    value >>= spare
    return value
