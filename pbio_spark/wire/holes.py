"""Tells a hole in a file, such as a zeroed sector, from zeros that a writer will still fill.

| the zeros                                                                     | are                    |
| ----------------------------------------------------------------------------- | ---------------------- |
| reach the end of the file                                                     | preallocated space     |
| are where the next index block is due, before no more items than it can name  | a reserved index block |
| any others                                                                    | a hole                 |
"""

from __future__ import annotations

import errno
import io
import os
from contextlib import suppress

from ecode.support.remedies import Remedies, Remedy
from pbio_spark.base.errors import PbioError
from pbio_spark.wire.container import GO_ON, INDEX_BLOCK, MOST_SEARCHED, ItemKind, Scanner, TruncatedError
from pbio_spark.wire.indexes.index import BLOCK_WORD, ENTRY_LIMIT, HEAD, MAX_FILE
from pbio_spark.wire.window import CHUNK, Source, Window

SECTOR = 512
"""The blocks in which files are written and lost are multiples of so many bytes."""
_MAX_ENTRIES = (ENTRY_LIMIT - HEAD.size) // 20
"""The most items that an index block names, since an entry has at least 20 bytes."""


def find_hole(source: Source, offset: int, *, is_thorough: bool = False) -> range | None:
    """Return the hole at an item boundary where a scanner has stopped, or None if the file is only unfinished."""
    end = skip_padding(source, offset, is_thorough=is_thorough)
    if end is None or end < offset + INDEX_BLOCK:
        return None
    is_block = end == offset + INDEX_BLOCK and _is_block_due(source, offset)
    if is_block and (last := _skip_announced_items(source, end)) is not None:
        hole = find_hole(source, last, is_thorough=is_thorough)
    else:
        hole = range(offset, end)
    # A writer may have filled the zeros, and gone on, while they were searched.
    return hole if hole and skip_padding(source, hole.start, is_thorough=is_thorough) == hole.stop else None


def skip_padding(source: Source, offset: int, padding: bytes = b"\0", *, is_thorough: bool = False) -> int | None:
    """Return the place of the first other byte than `padding` from an offset on, or None if there is none.

    A stream asks in each batch, so of a log that ends in padding only the next `MOST_SEARCHED` bytes are read,
    unless the search `is_thorough`.

    >>> skip_padding(b"a\\0\\0b\\0", 1), skip_padding(b"a\\0\\0b\\0", 4)
    (3, None)
    """
    window = Window(source)
    size, start = window.size(), offset
    while start < size:
        is_far = not is_thorough and start == offset + MOST_SEARCHED
        if is_far and not window.read(size - CHUNK, CHUNK).strip(padding):
            break
        data = window.read(start, CHUNK)
        if data != padding * len(data):
            return start + len(data) - len(data.lstrip(padding))
        start += CHUNK
        if is_thorough and padding == b"\0":
            start = _skip_unallocated(source, start, size)
    return None


def _skip_unallocated(source: Source, offset: int, size: int) -> int:
    """Return the first place from an offset on at which a sparse file may have data, or its size."""
    if isinstance(source, io.BufferedReader) and isinstance(source.raw, io.FileIO) and hasattr(os, "SEEK_DATA"):
        try:
            return max(source.seek(offset, os.SEEK_DATA), offset)
        except OSError as error:
            return size if error.errno == errno.ENXIO else offset
    return offset


def find_zeroed(source: Source, name: str, start: int, end: int, *, is_thorough: bool) -> PbioError | None:
    """The error of a record whose last values may be lost, since a hole or the zeros at the file's end begin in it."""
    if not _is_zeroed_with(source, start, end):
        return None
    after = skip_padding(source, end, is_thorough=is_thorough)
    is_like_block = (Window(source).size() if after is None else after) == end + INDEX_BLOCK
    if is_like_block and find_hole(source, end, is_thorough=is_thorough) is None:
        return None
    if after is None:
        reason = "the file ends in zeros that begin inside this record, so it may be half written"
        remedy = Remedy("{truncatedTail}=ignore reads up to here, and with {acceptDoubts}=zeros this record too")
        hint = Remedies("have the file sent again", remedy, by="; or ")
        return TruncatedError("PBIO_TRUNCATED", reason, file=name, offset=start, hint=hint)
    reason = f"zero bytes begin inside the record, and go on to offset {after}, before further data"
    return PbioError("PBIO_BAD_ITEM", reason, file=name, offset=start, hint=GO_ON)


def _is_zeroed_with(source: Source, start: int, end: int) -> bool:
    """Whether the end of an item lies in a sector of only zeros, which has then replaced its last bytes.

    >>> _is_zeroed_with(b"a" * 512 + bytes(512), 500, 520), _is_zeroed_with(b"a" * 513 + bytes(512), 500, 520)
    (True, False)
    """
    sector = end - end % SECTOR
    return start < sector < end and Window(source, chunk=1).read(sector, SECTOR) == bytes(SECTOR)


def find_zero_tail(source: Source, start: int, end: int, *, is_thorough: bool = False) -> int | None:
    """Return the place from which a part of a file has only zeros, or None if its last byte is another.

    It leaps over data, and reads no more zeros than `skip_padding`.

    >>> find_zero_tail(b"a\\0\\0b\\0", 0, 5), find_zero_tail(b"a\\0\\0b\\0", 0, 4)
    (4, None)
    """
    window = Window(source, chunk=1)
    near = max(start, end - SECTOR)
    if (last := near + len(window.read(near, end - near).rstrip(b"\0"))) > near or near == start:
        return last if last < end else None
    tail = start
    while (found := skip_padding(source, tail, is_thorough=is_thorough)) is not None and found < end:
        tail = _skip_data(window, found, end)
    return tail if tail < end else None


def _skip_data(window: Window, offset: int, end: int) -> int:
    """Return the end of some data from an offset on, after which there are only zeros for a while, or the end."""
    stride = CHUNK
    while stride >= CHUNK:
        probe = offset + stride
        if probe < end and window.read(probe, min(CHUNK, end - probe)).strip(b"\0"):
            offset, stride = probe, 2 * stride
        else:
            stride //= 2
    return offset + max(len(window.read(offset, min(CHUNK, end - offset)).rstrip(b"\0")), 1)


def _is_block_due(source: Source, offset: int) -> bool:
    """Whether only comments precede an offset, or an index block names it as the place of the next one."""
    first = next(
        (item for item in Scanner(source, search=False).items(offset) if item.kind is not ItemKind.COMMENT), None
    )
    if first is None or first.kind is not ItemKind.INDEX:
        return first is None
    # That block is near, whereas the chain from the first one leads through the whole file.
    head = BLOCK_WORD + (offset & MAX_FILE).to_bytes(4)
    window = Window(source)
    return any(head in window.read(start, CHUNK + len(head)) for start in reversed(range(0, offset, CHUNK)))


def _skip_announced_items(source: Source, offset: int) -> int | None:
    """Return the end of the whole items from an offset on, or None if one last index block cannot name them all."""
    scanner = Scanner(source, offset=offset, search=False)
    items = (item for item in scanner.items() if item.kind is not ItemKind.COMMENT)
    with suppress(PbioError):  # The last item may be incomplete.
        for number, item in enumerate(items):
            if item.kind is ItemKind.INDEX or number == _MAX_ENTRIES:
                return None
    return scanner.offset
