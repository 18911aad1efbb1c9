"""A file of a folder that is being written, and what its file index needs: split points, ranges and a digest."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING, BinaryIO, cast

import numpy as np

from ecode.native.lazy import AnyKernel
from pbio_spark.engine.columns import Encoded
from pbio_spark.engine.reading.ranges import RangeMaker, limited
from pbio_spark.formats import Format
from pbio_spark.storage.codecs import codec_of_name
from pbio_spark.storage.compressed import LARGEST_EXPANDED
from pbio_spark.storage.errors import translated
from pbio_spark.storage.files import abandon, make_folder, open_to_write
from pbio_spark.tables.file_stream.digest import Digest
from pbio_spark.tables.options.options import Options
from pbio_spark.wire import ITEM_HEAD
from pbio_spark.wire.indexes.sidecar import STEP, FileIndex, Sampler, SplitPoint
from pbio_spark.wire.writer import ItemWriter

if TYPE_CHECKING:
    from fsspec import AbstractFileSystem


class OutputFile:
    """A file of records of one format. The suffix of `path` says how it is compressed.

    With `index=ffs` it interleaves FFS's index. With `ranged`, the kernel for ranges of values, it gets a file index.
    It begins with the `comment`, if there is one.

    Attributes:
        path: relative to the folder that it is written to, and to the one that it will be moved to.
    """

    def __init__(
        self,
        fs: AbstractFileSystem,
        folder: str,
        path: str,
        form: Format,
        options: Options,
        *,
        ranged: AnyKernel | None = None,
        comment: bytes = b"",
    ) -> None:
        full = f"{folder}/{path}"
        with translated(full, fs):
            make_folder(fs, full.rpartition("/")[0])
        self.path, self.format = path, form
        self.records = self._size = 0
        self._points: list[SplitPoint] = []
        self._ranges = RangeMaker(form, ranged, with_texts=True) if ranged is not None else None
        self._digest = Digest() if ranged is not None else None
        self._file, codec = open_to_write(fs, full), codec_of_name(path)
        self._sampler = Sampler(self._file)
        stored = self._file if ranged is None else cast(BinaryIO, self._sampler)
        indexed = options.index == "ffs"
        self._items = ItemWriter(
            stored, codec.name if codec else None, indexed=indexed, collect=self._collect, checksums=options.checksums
        )
        if comment:
            self._items.comment(comment)
        self._items.describe(form)

    def add(self, encoded: Encoded) -> None:
        """Append data items."""
        items, start = memoryview(encoded.buffer), 0
        if self._items.is_indexed:
            self._items.add_items(self.format, items, encoded.offsets.data)
        else:
            rows = self._crossings(encoded, self._points[-1].offset if self._points else 0)
            self._look_at(encoded, rows)
            self._add_to_digest(items, encoded.offsets)
            for row, end in zip(rows, encoded.offsets[rows].tolist(), strict=True):
                self._items.add(self.format, items[start:end])
                self._points.append(SplitPoint(self._size, self.records + row))
                self._sampler.mark()
                start = end
            self._items.add(self.format, items[start:])
        self.records += len(encoded.offsets) - 1

    def _add_to_digest(self, items: memoryview, bounds: np.ndarray) -> None:
        """A file with a huge record gets no digest, since a stream may hash only the size of that record."""
        if len(items) > LARGEST_EXPANDED and np.diff(bounds).max() > LARGEST_EXPANDED:
            self._digest = None
        if self._digest is not None:
            self._digest.add_items(items, bounds, self._size, self.records)

    def _look_at(self, encoded: Encoded, crossings: Sequence[int]) -> None:
        """Collect the ranges of values, block by block."""
        if self._ranges is not None:
            starts = encoded.offsets[:-1] + (encoded.buffer.address + ITEM_HEAD + self.format.header_size)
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

    def _collect(self, piece: bytes | memoryview) -> None:
        self._size += len(piece)

    def close(self) -> FileIndex | None:
        """Finish the file. Returns its file index, without a time, if it gets one."""
        end = self._size
        self._items.close()
        if self._ranges is None:
            return None
        history, points = self.format.history, tuple(self._points)
        formats, counts = (self.format, *history), (self.records, *(0 for _ in history))
        ranges = limited([maker.made(len(points) + 1) for maker in (self._ranges, *map(RangeMaker, history))])
        samples = self._sampler.samples
        digest = None if self._digest is None else self._digest.to_stored(end, self.records)
        return FileIndex(self._size, 0, formats, counts, points, True, samples, (), ranges, self._items.frames, digest)

    @property
    def size(self) -> int:
        """The stored bytes of the closed file."""
        return self._size if self._items.frames is None else self._items.frames.stored

    def discard(self) -> None:
        """Abandon the file; it is removed with its folder."""
        abandon(self._file)
