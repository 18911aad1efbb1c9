"""A file being written, and its description when finished."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from itertools import pairwise
from typing import TYPE_CHECKING, BinaryIO, cast
from zlib import crc32

import numpy as np

from ecode.native import Kernel
from pbio_spark.columns import Encoded
from pbio_spark.formats import Format
from pbio_spark.reading.ranges import RangeMaker
from pbio_spark.storage.codecs import codec_of_name
from pbio_spark.storage.compressed import Compressing, FrameIndex
from pbio_spark.storage.errors import translated
from pbio_spark.storage.files import abandon, make_folder, open_to_write
from pbio_spark.wire import ITEM_HEAD, MAGIC, FileWriter
from pbio_spark.wire.hints.ranges import Ranges
from pbio_spark.wire.hints.sidecar import STEP, Sampler, SplitPoint
from pbio_spark.wire.writer import format_to_item

if TYPE_CHECKING:
    from fsspec import AbstractFileSystem


@dataclass(frozen=True, slots=True)
class WrittenFile:
    """A finished file.

    Attributes:
        path: relative to the folder that it was written to, and to the one that it will be moved to.
        format: of its records.
        points, sums: places to split it, and checksums of the bytes between them (`wire.hints.sidecar`).
        ranges: the ranges of values there; None without a file index.
        frames: of a compressed file, in which each point starts one.
        samples: as in a file index; not of a file with FFS's index.
    """

    path: str
    format: Format
    size: int
    records: int
    points: tuple[SplitPoint, ...]
    sums: tuple[int, ...] = ()
    ranges: Ranges | None = None
    frames: FrameIndex | None = None
    samples: tuple[int, ...] = ()


class OutputFile:
    """A file of records of the first of some formats; it also describes the others.

    With `indexed` it takes bare records and interleaves FFS's index; otherwise it takes whole data items, with
    checksums (`summed`) and ranges of values (`ranged`) if requested. The suffix of `path` says how it is compressed.
    """

    def __init__(
        self,
        fs: AbstractFileSystem,
        folder: str,
        path: str,
        formats: Sequence[Format],
        *,
        indexed: bool,
        summed: bool,
        ranged: Kernel | None = None,
    ) -> None:
        full = f"{folder}/{path}"
        with translated(full, fs):
            make_folder(fs, full.rpartition("/")[0])
        self._file = open_to_write(fs, full)
        self._sampler = Sampler(self._file)
        codec = codec_of_name(path)
        self._compressing = None if codec is None else Compressing(cast(BinaryIO, self._sampler), codec)
        self.path = path
        self.records = 0
        self._format = formats[0]
        self._points: list[SplitPoint] = []
        self._indexed = FileWriter(self._file, indexed=True) if indexed else None
        self._size = 0
        self._summed, self._sums, self._sum = summed, list[int](), 0
        self._ranges = RangeMaker(formats[0], ranged, with_texts=True) if ranged is not None else None
        if self._indexed is None:
            self._write(MAGIC + b"".join(map(format_to_item, formats)))
        else:
            for form in formats:
                self._indexed.describe(form)

    def add(self, encoded: Encoded) -> None:
        """Append records."""
        count = len(encoded.offsets) - 1
        if self._indexed is not None:
            data = memoryview(encoded.buffer)
            for start, end in zip(encoded.offsets[:-1].tolist(), encoded.offsets[1:].tolist(), strict=True):
                self._indexed.data(self._format, bytes(data[start:end]))
        else:
            last = self._points[-1].offset if self._points else 0
            rows = self._crossings(encoded, last)
            self._look_at(encoded, rows)
            for row in rows:
                self._points.append(SplitPoint(self._size + int(encoded.offsets[row]), self.records + row))
            self._write(encoded.buffer, [int(encoded.offsets[row]) for row in rows])
        self.records += count

    def _look_at(self, encoded: Encoded, crossings: Sequence[int]) -> None:
        """Collect the ranges of values, block by block."""
        if self._ranges is not None:
            starts = encoded.offsets[:-1] + (encoded.buffer.address + ITEM_HEAD + self._format.header_size)
            ends = encoded.offsets[1:] + encoded.buffer.address
            blocks = zip(np.split(starts, crossings), np.split(ends, crossings), strict=True)
            for number, (own, own_ends) in enumerate(blocks, len(self._points)):
                self._ranges.add(number, own, ends=own_ends)

    def _crossings(self, encoded: Encoded, last: int) -> list[int]:
        """The rows that are the first at least `STEP` bytes after the previous point."""
        rows: list[int] = []
        while True:
            row = int(np.searchsorted(encoded.offsets, last + STEP - self._size))
            if row >= len(encoded.offsets) - 1:
                return rows
            rows.append(row)
            last = self._size + int(encoded.offsets[row])

    def _write(self, data: object, ends: Sequence[int] = ()) -> None:
        """Write bytes; blocks end at these offsets."""
        view = memoryview(data)  # type: ignore[arg-type]
        for number, (start, end) in enumerate(pairwise((0, *ends, len(view)))):
            if number:
                self._sampler.mark()
            (self._compressing or self._sampler).write(view[start:end])
        if self._summed:
            start = 0
            for end in ends:
                self._sums.append(crc32(view[start:end], self._sum))
                self._sum, start = 0, end
            self._sum = crc32(view[start:], self._sum)
        self._size += view.nbytes

    def close(self) -> WrittenFile:
        """Finish the file."""
        if self._indexed is not None:
            self._indexed.close()
            self._size = self._file.tell()
        (self._compressing or self._file).close()
        frames = None if self._compressing is None else self._compressing.frames
        sums = (*self._sums, self._sum) if self._summed else ()
        ranges = self._ranges.made(len(self._points) + 1) if self._ranges is not None else None
        points, samples = tuple(self._points), self._sampler.samples
        return WrittenFile(self.path, self._format, self._size, self.records, points, sums, ranges, frames, samples)

    def discard(self) -> None:
        """Abandon the file; it is removed with its folder."""
        abandon(self._file)
