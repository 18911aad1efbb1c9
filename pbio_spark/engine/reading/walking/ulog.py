"""PX4's ULog files -> chunks of records. They are framed logs that declare their own structs and tags.

Every message is an entry, whichever topics are read, so that a stream recognises a log by the same bytes.
"""

from __future__ import annotations

import logging
import os
import struct
import sys
from collections.abc import Collection, Generator, Iterator
from contextlib import suppress
from dataclasses import replace
from itertools import pairwise
from typing import BinaryIO

import numpy as np

from ecode.native import Table
from ecode.native.table import address_of
from ecode.support.remedies import Remedies, Remedy
from pbio_spark.base.errors import PbioError
from pbio_spark.engine.reading.request import BatchLimits
from pbio_spark.engine.reading.walking.chunks import JUNK, UNASKED, Chunk, read_into
from pbio_spark.engine.reading.walking.raw import TAIL_HINT, Framing, RawLayout, torn_chunk
from pbio_spark.engine.reading.walking.raw_frames import WINDOW, FrameStop
from pbio_spark.engine.reading.walking.ulog_walk import ANY_SIZE, DATA, FORMAT, REACH, ulog_kernel
from pbio_spark.formats import Format
from pbio_spark.formats.c.header import CStruct
from pbio_spark.formats.ulog import FRAME, INFO, PAYLOAD, info_struct, topic_to_struct
from pbio_spark.wire import MAGIC, TruncatedError
from pbio_spark.wire.container import truncated_frame
from pbio_spark.wire.header import header_to_bytes
from pbio_spark.wire.writer import format_to_item, record_to_item

EVERY_TOPIC = ("\0", INFO)
"""Asks for all topics and for the information; no topic can have the first name."""

_HEADER = 16
_FLAGS = struct.Struct("<2xc8xQ3Q")
"""The first message: its letter, the incompatible flags, and the offsets of appended data."""
_HINT = Remedies("the log is corrupt", Remedy("{mode=DROPMALFORMED} passes over such bytes"))

log = logging.getLogger("pbio_spark.source")


class ULogChunker:
    """Reads chunks of one log, as a `Chunker` does of an FFS file. It walks from the start, for the subscriptions.

    Args:
        topics: those to read; empty for all but the information, and None for none.

    Attributes:
        layout, formats: grow with the subscriptions to them.
        declared: the text of the fields of each type, by its name.
    """

    def __init__(self, source: BinaryIO, name: str, limits: BatchLimits, topics: Collection[str] | None) -> None:
        self._source, self._name, self._limits, self._topics = source, name, limits, topics or ()
        self.reads_all = topics is not None and (not topics or EVERY_TOPIC[0] in topics)
        self._structs, self.formats, self.declared = list[CStruct](), list[Format](), dict[str, str]()
        self._numbers: dict[bytes, int] = {}
        self.layout = RawLayout(self._structs, _HEADER, framing=Framing(FRAME, ulog_kernel(), True, hint=_HINT))
        self._subscriptions = np.zeros((1 << 16, 3), np.int32)
        self._info = self._add(info_struct()) if INFO in self._topics else UNASKED

    def chunks(self, start: int, end: int, ordinal: int | None, *, joins: bool = False) -> Iterator[Chunk]:
        """Raises PBIO_NOT_FFS, and what `topic_to_struct` raises."""
        source, name, ordinal = self._source, self._name, ordinal or 0
        reached = end = min(end, size := source.seek(0, os.SEEK_END))
        for first, stop in pairwise(sorted({0, min(start, end), *self._find_appended(end), end})):
            reached, ordinal = yield from self._walk(first, stop, ordinal, is_read=first >= start)
            if start <= reached < stop < end:
                log.warning(
                    "%s: a torn message before appended data is left out", name, extra={"code": "PBIO_TRUNCATED"}
                )
        error = truncated_frame(source, name, reached) if end == size else None
        if error is None and reached < end:
            reason = f"the file ends inside a record, after {end - reached} of its bytes"
            error = TruncatedError("PBIO_TRUNCATED", reason, file=name, offset=reached, hint=TAIL_HINT)
        if error is not None:
            yield replace(torn_chunk(source, error, ordinal, end), is_counted=False)

    def read_declarations(self, end: int) -> bool:
        """Fill `declared` from the messages before the first data; False if there is none. Raises PBIO_NOT_FFS."""
        self._find_appended(end)
        chunks = self._walk(0, end, 0, window=REACH // 2)
        return any(DATA in chunk.data[chunk.positions[chunk.formats != JUNK] + 2] for chunk in chunks)

    def _walk(
        self, offset: int, end: int, ordinal: int, *, is_read: bool = True, window: int = WINDOW
    ) -> Generator[Chunk, None, tuple[int, int]]:
        """Returns the offset after the last whole message, and the next ordinal."""
        buffer = np.empty(min(min(window, self._limits.most_bytes) + REACH, end - offset), np.uint8)
        position = length = stop = is_lost = 0
        is_torn = end < _HEADER
        while not is_torn and offset + position < end:
            if position >= stop:
                buffer[: (rest := length - position)] = buffer[position:length]
                offset, position = offset + position, 0
                self._source.seek(offset + rest)
                length = rest + read_into(self._source, buffer[rest : end - offset])
                if length < min(len(buffer), end - offset):
                    break  # the file has shrunk, which the caller finds out
                stop = length if offset + length == end else length - REACH
            most, count, address = min(self._limits.most_records, length), 0, address_of(buffer)
            positions, ends, formats = entries = [np.empty(most, type_) for type_ in ("i8", "i8", "i4")]
            if offset + position == 0:  # the time in the header tells flights apart
                positions[0], ends[0], formats[0], position, count = 0, address + _HEADER, UNASKED, _HEADER, 1
            table = Table(
                [position, is_lost, count, 0, buffer, length, stop, self._subscriptions, self._info, *entries]
            )
            while count < most and position < stop and not is_torn:
                is_torn = ulog_kernel()(most, table) == FrameStop.TORN
                position, is_lost, count, declared = table[0], table[1], table[2], table[3]
                for entry in range(count - declared, count):
                    if not self._declare(bytes(buffer.data[positions.item(entry) : ends.item(entry) - address])):
                        formats[entry] = JUNK
            if count and is_read:
                places = positions[:count], positions[:count] + address, ends[:count]
                yield Chunk(buffer, offset, *places, formats[:count], formats[:count] >= 0, ordinal, is_counted=False)
                ordinal += count
        return offset + position, ordinal

    def _declare(self, message: bytes) -> bool:
        """Learn a type or a subscription; False for a subscription to no declared type."""
        if message[2] == FORMAT:
            name, _, fields = message[FRAME:].decode(errors="replace").partition(":")
            self.declared[name] = fields
            return True
        if (topic := message[PAYLOAD + 1 :].decode(errors="replace")) not in self.declared:
            return False
        (instance, tag), size = struct.unpack_from("<BH", message, FRAME), ANY_SIZE
        with suppress(PbioError):  # only its own readers fail
            size = topic_to_struct(topic, self.declared).size
        number = self.find_number(topic) if self.reads_all or topic in self._topics else UNASKED
        self._subscriptions[tag] = size, number, instance
        return True

    def _find_appended(self, end: int) -> list[int]:
        self._source.seek(_HEADER)
        letter, flags, *offsets = _FLAGS.unpack(self._source.read(_FLAGS.size).ljust(_FLAGS.size, b"\0"))
        if letter == b"B" and flags > 1:
            reason, hint = f"the ULog file has unknown incompatible flags, {flags:#x}", "upgrade pbio-spark"
            raise PbioError("PBIO_NOT_FFS", reason, file=self._name, offset=_HEADER, hint=hint)
        return sorted({offset for offset in offsets if _HEADER < offset < end}) if letter == b"B" and flags else []

    def find_number(self, topic: str) -> int:
        """The place of a topic among the formats, to which it is added. Raises what `topic_to_struct` raises."""
        try:
            return self._add(topic_to_struct(topic, self.declared))
        except PbioError as error:
            raise error.at(file=self._name) from None

    def _add(self, own: CStruct) -> int:
        if (number := self._numbers.setdefault(own.format.id, len(self.formats))) == len(self.formats):
            self._structs.append(own)
            self.formats.append(own.format)
        return number


def ulog_to_items(chunker: ULogChunker, name: str) -> Iterator[bytes | PbioError]:
    """The records of a log as an FFS file, and the errors of what is left out."""
    headers = dict[int, bytes]()
    yield MAGIC
    for chunk in map(Chunk.select_asked, chunker.chunks(0, sys.maxsize, None)):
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
