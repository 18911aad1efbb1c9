"""Events being published, or an existing file -> a footer."""

from __future__ import annotations

import io
from collections.abc import Iterable, Sequence
from dataclasses import replace
from typing import TYPE_CHECKING, BinaryIO

import numpy as np
import numpy.typing as npt

from pbio_spark.base.errors import PbioError
from pbio_spark.channels.commits.groups import Int64s
from pbio_spark.channels.datafiles.footer import DamagedFooterError, Footer, footer_to_bytes, read_footer
from pbio_spark.engine.columns import Encoded
from pbio_spark.engine.reading.ranges import RangeFinder, RangeMaker, limited
from pbio_spark.engine.reading.request import BatchLimits
from pbio_spark.engine.reading.walking.chunks import Chunker
from pbio_spark.formats import Format
from pbio_spark.wire import ITEM_HEAD, MAGIC

if TYPE_CHECKING:
    from ecode.native import Kernel

LEAST = 256 << 10
"""The bytes of the smallest file that gets a footer."""
BLOCK = 1 << 20
"""The approximate bytes of events in a block: several small groups, or part of a large one."""
MOST_FORMATS = 64
_OF_FORMAT = 64 << 10
"""The least bytes that a format's events need in a file to be covered."""


def placed_to_footer(
    placed: Sequence[tuple[Format, Encoded, int, npt.NDArray[np.void]]], size: int, kernel: Kernel | None = None
) -> bytes:
    """The footer of a data file; nothing if the file is too small for one.

    Args:
        placed: the events, in the order of the file: their format, themselves, the offset at which they are, and their
            groups, as rows, as if they were the file.
        size: of the file without it.
    """
    if size < LEAST:
        return b""
    sizes: dict[Format, int] = {}
    for form, encoded, _, _ in placed:
        sizes[form] = sizes.get(form, 0) + encoded.buffer.size
    large = sorted((form for form, own in sizes.items() if own >= _OF_FORMAT), key=lambda form: -sizes[form])
    if not large:
        return b""
    makers = {form: RangeMaker(form, kernel) for form in large[:MOST_FORMATS]}
    starts, ends = (np.concatenate([rows[name] + at for _, _, at, rows in placed]) for name in ("start", "end"))
    inner = [placed[0][2]]
    for _, encoded, at, rows in placed:
        for start, end in rows[["start", "end"]][rows["end"] - rows["start"] >= 2 * BLOCK].tolist():
            records = np.searchsorted(encoded.offsets, np.arange(start + BLOCK, end - BLOCK // 2, BLOCK))
            inner += (encoded.offsets[records] + at).tolist()
    offsets = np.array([*_points(starts, ends, inner, size), size], np.int64)
    ordinals = np.zeros(len(offsets), np.int64)
    for form, encoded, at, _ in placed:
        before = np.searchsorted(encoded.offsets[:-1], offsets - at)
        ordinals += before
        if (maker := makers.get(form)) is not None:
            base = encoded.buffer.address + ITEM_HEAD + form.header_size
            for block in np.flatnonzero(np.diff(before)).tolist():
                maker.add(block, encoded.offsets[before[block] : before[block + 1]], base)
    ranges = limited([maker.made(len(offsets) - 1) for maker in makers.values()])
    return footer_to_bytes(Footer(offsets, ordinals, tuple(form.id.hex() for form in makers), ranges))


def points_in(data: bytes) -> list[int]:
    """Where blocks begin in a data file, by its own footer."""
    try:
        footer = read_footer(lambda start, length: data[start : start + length], len(data))
    except DamagedFooterError, PbioError:
        return []
    return [] if footer is None else footer.offsets[:-1].tolist()


def merged_footer(data: bytearray, starts: Int64s, ends: Int64s, inner: Iterable[int]) -> bytes:
    """The footer of a file that was put together from others; nothing if it cannot have one.

    Args:
        data: the file.
        starts, ends: the offsets of the groups in it.
        inner: where blocks began in the others, in terms of this one.
    """
    if len(data) < LEAST:
        return b""
    footer = file_to_footer(io.BytesIO(data), "", len(data), _points(starts, ends, inner, len(data)))
    return b"" if footer is None else footer_to_bytes(without_rare(footer))


def _points(starts: Int64s, ends: Int64s, inner: Iterable[int], size: int) -> list[int]:
    """Where blocks begin: at small groups about BLOCK apart, around large groups, and at `inner`."""
    is_large = ends - starts >= 2 * BLOCK
    small = np.unique(starts[~is_large])
    chosen = small[np.diff(small // BLOCK, prepend=-1) > 0]
    points = {*chosen.tolist(), *starts[is_large].tolist(), *ends[is_large].tolist(), *inner}
    return sorted(point for point in points if point < size)


def file_to_footer(source: BinaryIO, name: str, size: int, points: Sequence[int]) -> Footer | None:
    """The footer of an existing file, with all ranges that can be known; None if some of its records are bad, or it has
    none.

    Args:
        size: where its events end.
        points: where the blocks begin: at item boundaries, ascending.
    """
    if not points or points[-1] >= size:
        return None
    finder = RangeFinder()
    chunker = Chunker(source, name, (), None, BatchLimits(1 << 20, 1 << 26))
    try:
        for chunk in chunker.chunks(len(MAGIC), size, 0):
            finder.add(chunk, chunker.formats, points[1:])
    except PbioError:
        return None
    formats = list(chunker.formats)
    found = finder.made(formats, len(points), is_limited=False)
    if not found:
        return None
    counts = np.sum([one.records for one in found], axis=0)
    return Footer(
        np.array([*points, size], np.int64),
        np.concatenate([[0], np.cumsum(counts)]),
        tuple(form.id.hex() for form in formats),
        found,
    )


def without_rare(footer: Footer) -> Footer:
    """A footer small enough for readers: without the rarest formats."""
    by_count = sorted(range(len(footer.formats)), key=lambda number: -int(footer.ranges[number].records.sum()))
    kept = by_count[:MOST_FORMATS]
    ranges = limited([footer.ranges[number] for number in kept])
    return replace(footer, formats=tuple(footer.formats[number] for number in kept), ranges=ranges)
