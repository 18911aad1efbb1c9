"""PX4's ULog files -> chunks of records. They are framed logs that declare their own structs and tags.

One kernel finds the messages of all files; a table then gives the struct and the instance of each subscription.
"""

from __future__ import annotations

import logging
import os
import struct
from collections.abc import Collection, Iterator
from dataclasses import replace
from functools import cache
from itertools import pairwise
from typing import BinaryIO

import numpy as np

from pbio_spark.errors import PbioError
from pbio_spark.formats import Format
from pbio_spark.formats.c.header import CStruct
from pbio_spark.formats.ulog import INSTANCE, PAYLOAD, ULOG_MAGIC, topic_to_struct
from pbio_spark.reading.request import BatchLimits
from pbio_spark.reading.walking.chunks import JUNK, OTHER_TAG, Chunk
from pbio_spark.reading.walking.raw import Framing, RawLayout
from pbio_spark.reading.walking.raw_frames import LEAST, NUMBER, POINTS, FrameChunker
from pbio_spark.wire import MAGIC
from pbio_spark.wire.header import header_to_bytes
from pbio_spark.wire.writer import format_to_item, record_to_item

_HEADER, _FRAME, _PADDING = 16, 3, 8
_FLAGS = struct.Struct("<2xc8xQ3Q")
"""The first message: its letter, the incompatible flags, and the offsets of appended data."""
_DATA, _FORMAT, _SUBSCRIPTION = b"DFA"

_MEASURE = f"""
@within
def is_synced(at, scratch):
    return {ord("A")} <= load_uint8(at + 2) <= {ord("Z")}


@within
def measure(at, scratch):
    size = {_FRAME} + load_uint8(at) + 256 * load_uint8(at + 1)
    letter = load_uint8(at + 2)
    store_int64(scratch + {NUMBER}, letter)
    store_int64(scratch + {POINTS}, 1 if letter == {_DATA} else 0)
    store_int64(scratch + {LEAST}, 0)
    least = {PAYLOAD} if letter == {_DATA} else {PAYLOAD + 1} if letter == {_SUBSCRIPTION} else 0
    return size if is_synced(at, scratch) and size >= least else 0


"""

log = logging.getLogger("pbio_spark.source")


def is_ulog(source: BinaryIO) -> bool:
    """It leaves the file at its start."""
    source.seek(0)
    head = source.read(len(ULOG_MAGIC))
    source.seek(0)
    return head == ULOG_MAGIC


@cache
def _framing() -> Framing:
    from pbio_spark.reading.walking.raw_walk import compile_walk

    hint = "the log is corrupt; mode=DROPMALFORMED passes over such bytes"
    return Framing(_FRAME, compile_walk(_MEASURE, _FRAME, has_sync=True), True, hint=hint)


class ULogChunker:
    """Reads chunks of one log, as a `Chunker` does of an FFS file, but only from its start.

    Args:
        topics: those to read; none for all.

    Attributes:
        layout, formats: grow with the subscriptions to them.
        declared: the text of the fields of each type, by its name.
    """

    def __init__(self, source: BinaryIO, name: str, limits: BatchLimits, topics: Collection[str] = ()) -> None:
        self._source, self._name, self._limits, self._topics = source, name, limits, topics
        self._structs, self.formats, self.declared = list[CStruct](), list[Format](), dict[str, str]()
        self.layout = RawLayout(self._structs, _HEADER, framing=_framing())
        self._numbers, self._instances = np.full(1 << 16, JUNK, np.int32), np.zeros(1 << 16, np.uint8)

    def chunks(self, start: int, end: int, ordinal: int | None, *, joins: bool = False) -> Iterator[Chunk]:
        """Raises PBIO_NOT_FFS, and what `topic_to_struct` raises."""
        end = min(end, self._source.seek(0, os.SEEK_END))
        for first, stop in pairwise((_HEADER, *self._find_appended(end), end)):
            for chunk in self._walk(first, stop, self._limits):
                if chunk.error is None:
                    yield from (part for part in self._read_messages(chunk) if len(part.positions))
                elif stop == end:
                    yield chunk
                else:
                    log.warning("%s: a torn message before appended data is left out", self._name)

    def read_declarations(self, end: int) -> bool:
        """Fill `declared` from the messages before the first data; False if there is none. Raises PBIO_NOT_FFS."""
        self._find_appended(end)
        for chunk in self._walk(_HEADER, end, replace(self._limits, most_bytes=1 << 17)):
            self._declare(chunk)
            if _DATA in chunk.formats:
                return True
        return False

    def _walk(self, start: int, end: int, limits: BatchLimits) -> Iterator[Chunk]:
        frames = FrameChunker(self._source, self._name, self.layout, limits)
        frames.is_growing = True  # a letter is too little to tell that a torn message hides others
        return frames.chunks(start, end, None)

    def _declare(self, chunk: Chunk) -> None:
        texts = (str(body, "utf-8", "replace").partition(":") for _, body in _list_messages(chunk, _FORMAT))
        self.declared.update({name: fields for name, _, fields in texts})

    def _find_appended(self, end: int) -> list[int]:
        self._source.seek(_HEADER)
        letter, flags, *offsets = _FLAGS.unpack(self._source.read(_FLAGS.size).ljust(_FLAGS.size, b"\0"))
        if letter == b"B" and flags > 1:
            reason, hint = f"the ULog file has unknown incompatible flags, {flags:#x}", "upgrade pbio-spark"
            raise PbioError("PBIO_NOT_FFS", reason, file=self._name, offset=_HEADER, hint=hint)
        return sorted({offset for offset in offsets if _HEADER < offset < end}) if letter == b"B" and flags else []

    def _read_messages(self, chunk: Chunk) -> Iterator[Chunk]:
        self._declare(chunk)
        first = 0
        for entry, body in _list_messages(chunk, _SUBSCRIPTION):
            instance, tag = struct.unpack_from("<BH", body)
            if self._numbers[tag] != JUNK:  # it is used again
                yield self._to_records(chunk, slice(first, entry))
                first = entry
            topic = str(body[3:], "utf-8", "replace")
            self._numbers[tag], self._instances[tag] = self.find_number(topic), instance
        yield self._to_records(chunk, slice(first, None))

    def find_number(self, topic: str) -> int:
        """The place of a topic among the formats, to which it is added if it is wanted."""
        if self._topics and topic not in self._topics:
            return OTHER_TAG
        try:
            own = topic_to_struct(topic, self.declared)
        except PbioError as error:
            raise error.at(file=self._name) from None
        if own.format not in self.formats:
            self._structs.append(own)
            self.formats.append(own.format)
        return self.formats.index(own.format)

    def _to_records(self, chunk: Chunk, part: slice) -> Chunk:
        """The wanted messages of data, and junk: also data without a subscription, or of another size than it says."""
        letters, words = chunk.formats[part], np.ndarray(max(len(chunk.data) - 1, 0), "<u2", chunk.data, strides=(1,))
        entries = part.start + np.flatnonzero(letters == _DATA)
        tags = words[chunk.positions[entries] + _FRAME]
        are_wanted = np.flatnonzero(self._numbers.take(tags) != OTHER_TAG)
        entries, tags = entries[are_wanted], tags[are_wanted]
        numbers, sizes = self._numbers[tags], np.array([*(own.size for own in self._structs), 0])
        spare = chunk.ends[entries] - chunk.starts[entries] - sizes[np.maximum(numbers, -1)]
        kept = np.union1d(entries, junk) if len(junk := part.start + np.flatnonzero(letters == JUNK)) else entries
        chunk.formats[entries] = np.where((spare >= 0) & (spare < _PADDING), numbers, JUNK)
        chunk.data[chunk.positions[entries] + INSTANCE] = self._instances[tags]
        columns = {name: getattr(chunk, name)[kept] for name in ("positions", "starts", "ends", "formats")}
        return replace(chunk, **columns, is_valid=columns["formats"] >= 0)


def _list_messages(chunk: Chunk, letter: int) -> list[tuple[int, memoryview]]:
    """The place in the chunk and the body of each message of one kind."""
    entries, data = np.flatnonzero(chunk.formats == letter), chunk.data.data
    places = entries.tolist(), chunk.positions[entries].tolist(), (chunk.ends[entries] - chunk.starts[entries]).tolist()
    return [(entry, data[at + _FRAME : at + size]) for entry, at, size in zip(*places, strict=True)]


def ulog_to_items(source: BinaryIO, name: str) -> Iterator[bytes | PbioError]:
    """The records of a log as an FFS file, and the errors of what is left out."""
    chunker, headers = ULogChunker(source, name, BatchLimits()), dict[int, bytes]()
    yield MAGIC
    for chunk in chunker.chunks(0, source.seek(0, os.SEEK_END), None):
        entries = chunk.formats.tolist(), chunk.positions.tolist(), (chunk.ends - chunk.starts).tolist()
        for number, at, size in zip(*entries, strict=True):
            if number < 0:
                error = chunk.error or chunker.layout.explain(JUNK, bytes(size), None, 0, "")
                yield error.at(file=name, offset=chunk.offset + at)
                continue
            form = chunker.formats[number]
            if number not in headers:
                headers[number] = header_to_bytes(form, form.base_length)
                yield format_to_item(form)
            yield record_to_item(headers[number] + chunk.data[at : at + form.base_length].tobytes())
