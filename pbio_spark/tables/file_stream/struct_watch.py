"""Notices, during a walk over a C log, the bytes that pass for records and may be none: zeros, text, and the
records of another struct.

A few records of only zeros are ordinary. A run that could fill a sector is what reserved or lost space looks like.
It counts as a whole, also if the walk has only a part of it.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator

import numpy as np
import numpy.typing as npt

from pbio_spark.engine.reading.walking.chunks import Chunk
from pbio_spark.engine.reading.walking.raw import RawChunker
from pbio_spark.engine.reading.walking.raw_frames import FrameChunker, measure_zero_record
from pbio_spark.engine.reading.walking.raw_repeats import find_other_size, measure_sample
from pbio_spark.tables.file_stream.digest import Mark
from pbio_spark.wire.holes import SECTOR
from pbio_spark.wire.window import Window

MIN_RUN = 3
"""The least number of records in a long run, however large they are."""
TEXT_SAMPLE = 4096
_CONTROL = re.compile(rb"[\0-\x08\x0e-\x1f\x7f]")
_SEPARATOR = re.compile(rb"[ \n<{]")
MOST_REPEATED = 0.4
"""The share of the bytes of text that may equal the byte one record earlier. In steady numbers, half of them do."""


class StructWatch:
    """Watches the chunks of one walk.

    Attributes:
        is_text: whether the first records of the file read as text.
    """

    def __init__(self, chunker: RawChunker | FrameChunker, start: Mark) -> None:
        self._chunker, self._start = chunker, start
        self.is_text = False
        self._size = 0
        """Of a record of zeros; 0 if there can be none."""
        self._run = range(0)
        """The bytes of the first long run of zero records, or else of the run that ends the last chunk."""
        self._leading = 0
        """The bytes of the zero records with which the walk begins."""
        self._first: tuple[int, bytes] | None = None
        """The offset of the first record, and a sample of the bytes from there on."""

    def watch(self, chunks: Iterable[Chunk]) -> Iterator[Chunk]:
        """Pass the chunks on."""
        for chunk in chunks:
            if chunk.error is None:
                layout = self._chunker.file_layout
                if chunk.ordinal == 0 and layout.record_size:
                    self.is_text = _is_text(chunk.data[:TEXT_SAMPLE].tobytes(), layout.record_size)
                if self._first is None and layout.has_steps:
                    first = int(chunk.positions[0])
                    sample = chunk.data[first : first + measure_sample(layout.record_size)]
                    self._first = chunk.offset + first, sample.tobytes()
                self._size = layout.record_size or measure_zero_record(layout)
                if self._size and len(self._run) < self._long * self._size:
                    self._find_runs(chunk)
            yield chunk

    @property
    def _long(self) -> int:
        return count_long_run(self._size)

    def find_zeros(self, to: Mark) -> int | None:
        """Where a long run of zero records begins, or enters the walked part, which ends at a mark."""
        if to.offset == self._start.offset or not (self._run or self._leading):
            return None
        long = self._long * self._size
        for run in (range(self._start.offset, self._start.offset + self._leading), self._run):
            if run and run.start < to.offset and (len(run) >= long or self._measure(run, to, long) >= long):
                return run.start
        return None

    def find_other_size(self, to: Mark) -> int:
        """Return the size at which the part up to a mark repeats, if the struct cannot explain it; otherwise 0."""
        if self._first is None or to.offset == self._start.offset:
            return 0
        layout, (offset, data) = self._chunker.file_layout, self._first
        data, size = data[: to.offset - offset], layout.record_size
        # A log that grows by a few records at a time is looked at with those before them.
        earlier = min(measure_sample(size) - len(data), offset - layout.skip) // size * size
        if earlier > 0:
            data = Window(self._chunker.source, chunk=1).read(offset - earlier, earlier) + data
        return find_other_size(data, layout.struct_bytes)

    def _measure(self, run: range, to: Mark, reach: int) -> int:
        """The bytes of a run with those of its zero records that lie before and after the walked chunks."""
        layout, window = self._chunker.file_layout, Window(self._chunker.source, chunk=1)
        first = max(run.start - reach, layout.skip)
        before = window.read(first, run.start - first) if run.start == self._start.offset else b""
        if layout.records is not None:
            reach = min(reach, to.offset + (layout.records - to.ordinal) * self._size - run.stop)
        after = window.read(run.stop, max(reach, 0))
        zeros = len(before) - len(before.rstrip(b"\0")), len(after) - len(after.lstrip(b"\0"))
        return len(run) + sum(count - count % self._size for count in zeros)

    def _find_runs(self, chunk: Chunk) -> None:
        positions, earlier, self._run = chunk.positions, self._run, range(0)
        # Each long run, and each that touches an end of the chunk, has one of these records.
        sample = np.concatenate((positions[:: self._long], positions[-1:]))
        if not len(self._select_zeros(chunk, sample)):
            return
        layout = self._chunker.file_layout
        if layout.framing is not None and not measure_zero_record(layout):
            return
        zeros = chunk.offset + self._select_zeros(chunk, positions)
        lasts = np.flatnonzero(np.diff(zeros) != self._size)
        starts, stops = zeros[np.append(0, lasts + 1)], zeros[np.append(lasts, -1)] + self._size
        if earlier and earlier.stop == starts[0]:
            starts[0] = earlier.start
        if starts[0] == self._start.offset:
            self._leading = int(stops[0] - starts[0])
        is_long = stops - starts >= self._long * self._size
        if is_long.any() or zeros[-1] == chunk.offset + positions[-1]:
            number = int(is_long.argmax()) if is_long.any() else -1
            self._run = range(starts[number], stops[number])

    def _select_zeros(self, chunk: Chunk, positions: npt.NDArray[np.int64]) -> npt.NDArray[np.int64]:
        """Those of some ascending places in a chunk at which a record of zeros begins."""
        places = len(chunk.data) - self._size + 1
        if positions[-1] >= places:
            positions = positions[positions < places]
        # The first bytes rule out most records, and numpy compares them much faster than strings.
        for kind, zero in ((np.uint64 if self._size >= 8 else np.uint8, 0), (f"S{self._size}", b"")):
            if len(positions):
                positions = positions[np.ndarray(places, kind, chunk.data, strides=(1,))[positions] == zero]
        return positions


def count_long_run(size: int) -> int:
    """The number of records of a size in a long run: a sector has at least so many whole ones."""
    return max(SECTOR // size - 1, MIN_RUN)


def _is_text(data: bytes, record_size: int) -> bool:
    """
    >>> _is_text("<p>Größe</p>\\n".encode(), 4), _is_text(b"a \\0c", 4), _is_text(b"ff A" * 8, 4)
    (True, False, False)
    """
    if _CONTROL.search(data) or not _SEPARATOR.search(data):
        return False
    repeats = [byte == earlier for byte, earlier in zip(data[record_size:], data, strict=False)]
    if sum(repeats) > MOST_REPEATED * len(repeats):
        return False
    # A sample may end inside a character, and a page in Latin-1 has a few bytes that are no UTF-8.
    return data.decode(errors="replace").count("\ufffd") <= len(data) // 8
