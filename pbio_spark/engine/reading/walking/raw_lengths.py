"""Tries other readings of `cLength` on the start of a framed log whose walk has failed, or finds few records.

A reading takes the frame in its own byte order or in the other one, multiplies the value of `cLength` by 1, 2 or 4,
and adds a constant. It *fits* if it leads from frame to frame through many records. Say that the records have 13 bytes:

| the frame holds | `cLength` gives | the reading that fits |
| --- | --- | --- |
| 13 in the other byte order | 3,328 | the other order |
| 9, the bytes after a frame of 4 | 9 | the length + 4 |
| 13 | 13 | the given one, so nothing is suggested |

A reading is suggested only if no other one fits about as well. It is never applied.
"""

from __future__ import annotations

from functools import lru_cache
from io import BytesIO
from itertools import pairwise, product
from typing import NamedTuple

import numpy as np

from ecode.native import Table, loads
from ecode.native.plain import is_runnable, to_function
from ecode.native.table import address_of
from ecode.support.remedies import Remedies, Remedy
from pbio_spark.engine.reading.request import BatchLimits
from pbio_spark.engine.reading.walking.chunks import JUNK
from pbio_spark.engine.reading.walking.raw import FILE_HEADER, Framing, RawLayout
from pbio_spark.engine.reading.walking.raw_frames import LEAST, TABLES, FrameChunker

SAMPLE = 64 << 10
"""So many bytes from the first record on are looked at."""
_MIN_RECORDS, _MIN_SYNCED, _MAX_RECORDS = 16, 4, 48
"""A reading must pass so many records, or so many if `cSync` vouches for them; and it is followed through so many."""
_SCALES = (1, 2, 4)
_MAX_ADDED = 32
"""The constant is at most this, beside the size of the frame."""
_MAX_NOISE = 512
"""The first frame is searched for among so many bytes."""

_PROBE = f"""
def kernel(count, table):
{loads(["at", "scratch", "results"])}
    store_int64(scratch + {LEAST}, 0)
    measure(at, scratch)
    store_int64(results, 1 if is_synced(at, scratch) else 0)
    store_int64(results + 8, load_int64(scratch + {LEAST}))
    store_int64(results + 16, load_int64(scratch) if cLength(at, scratch) else 0)
    return 0
"""


class LengthReading(NamedTuple):
    """One way to get the length of a record from its frame."""

    is_swapped: bool = False
    scale: int = 1
    added: int = 0


class _Frame(NamedTuple):
    """What the options say of a frame. `least` is the size of the shortest valid record that has its tag."""

    is_synced: bool
    least: int
    length: int


class _Walk(NamedTuple):
    """The places of the records that a reading has passed, with the end of the last, and whether it fits."""

    places: list[int]
    fits: bool

    @property
    def is_even(self) -> bool:
        """Whether all these records have one length."""
        return len({end - start for start, end in pairwise(self.places)}) == 1

    @property
    def mean(self) -> float:
        """The mean length of these records."""
        return (self.places[-1] - self.places[0]) / (len(self.places) - 1)


def exceeds_far(length: int, size: int) -> bool:
    """Whether a record is many times as long as its struct. That is right if the struct has only its first members."""
    return length > 8 * size + 64


def suggest_reading(data: bytes, layout: RawLayout) -> str:
    """Return the hint that names another reading of `cLength`, if only that fits a sample; otherwise an empty text.

    Args:
        data: up to `SAMPLE` bytes of a log, from its first record on.
        layout: as `RawLayout.of_file` gives it.
    """
    framing = layout.framing
    if framing is None or not framing.length or _is_walk_sound(data, layout):
        return ""
    reading = _find_reading(data, framing)
    if reading is None:
        return ""
    length = framing.length if framing.length.isidentifier() else f"({framing.length})"
    length += f" * {reading.scale}" * (reading.scale > 1)
    length += f" {'+' if reading.added > 0 else '-'} {abs(reading.added)}" * (reading.added != 0)
    meaning = Remedy('{cLength}="{}"', length)
    if not reading.is_swapped:
        return Remedy("the lengths fit with {}", meaning)
    other = "x86-64" if layout.structs[0].format.byte_order == "big" else "ppc64"
    order = Remedy("the lengths fit in the other byte order: name the sender with {machine}, such as {}", other)
    hint = order if reading == LengthReading(is_swapped=True) else Remedies(order, meaning, by=", and give ")
    own = "__be16" if other == "ppc64" else "__le16"
    return Remedies(hint, f"if only the frame has that order, declare its members as {own} or the like", by="; or, ")


def _is_walk_sound(data: bytes, layout: RawLayout) -> bool:
    """Whether the given reading passes enough valid records, of about the size of their structs."""
    chunker = FrameChunker(BytesIO(data), "", layout, BatchLimits(_MAX_RECORDS, SAMPLE))
    chunk = next(chunker.walk_sample(len(data), is_lost=False), None)
    if chunk is None or not chunk.is_valid.any() or not chunk.is_valid[chunk.formats >= 0].all():
        return False
    records = chunk.formats != JUNK
    typical = int(np.median((chunk.ends - chunk.starts)[records]))
    is_mostly_records = 4 * np.count_nonzero(~records) <= len(records)
    # A length in the other byte order is a multiple of 256, as long as the right one fits into a byte.
    is_plausible = typical < 256 or not exceeds_far(typical, max(struct.size for struct in layout.structs))
    return bool(is_mostly_records) and is_plausible and len(records) >= _MIN_RECORDS


def _find_reading(data: bytes, framing: Framing) -> LengthReading | None:
    """Return the only reading that fits, unless that is the given one."""
    source = framing.kernel.source.partition("def kernel(")[0] + _PROBE
    if not is_runnable(source):
        return None
    walker = _Walker(data, framing, source)
    constants = sorted(range(-_MAX_ADDED, framing.size + _MAX_ADDED + 1), key=abs)
    readings = (
        LengthReading(order, scale, added) for scale, added, order in product(_SCALES, constants, (False, True))
    )
    walks = {reading: walker.follow(reading) for reading in readings}
    fitting = {reading: walk for reading, walk in walks.items() if walk.fits}
    if not fitting:
        return None
    shortest = min(walk.mean for walk in fitting.values())
    # A wrong reading may stray onto another member that is constant, but not with its first step.
    even = {reading: walk for reading, walk in fitting.items() if walk.is_even and walk.mean < 2 * shortest}
    fitting = even or fitting
    best = min(fitting, key=lambda reading: fitting[reading].mean)
    found, mean, given = set(fitting[best].places), fitting[best].mean, walks[LengthReading()]
    # The given reading may be right, and have met corruption.
    if (given.fits and given.mean < 4 * mean) or (len(given.places) > _MIN_SYNCED and given.mean <= mean):
        return None
    # After one long step, a wrong reading may have strayed into an array of small numbers, which pass for lengths.
    first, second, *_ = fitting[best].places
    if second - first > 4 * mean and len(given.places) > _MIN_SYNCED:
        return None
    # A reading that only passes over some of the best one's records is no rival.
    rivals = (walk for walk in fitting.values() if walk.mean < 2 * mean)
    return None if any(place not in found for walk in rivals for place in walk.places if place < max(found)) else best


class _Walker:
    """Follows readings through a sample. It runs the expressions as Python, since compiling them takes longer."""

    def __init__(self, data: bytes, framing: Framing, source: str) -> None:
        self._data, self._framing, self._run = data, framing, to_function(source)
        self._file_header = np.frombuffer(framing.file_header or b"\0", np.uint8)
        self._scratch, self._results = np.zeros(TABLES // 8, np.int64), np.zeros(3, np.int64)
        self._scratch[FILE_HEADER // 8] = address_of(self._file_header)
        self._frame = np.zeros(framing.size, np.uint8)
        self._table = Table([self._frame, self._scratch, self._results])
        self._run(1, self._table.address)
        self._zero_length = int(self._results[2])
        self._swapped = np.arange(framing.size)
        for offset, size, count, _ in framing.spans:
            if offset + size * count <= framing.size:
                numbers = self._swapped[offset : offset + size * count].reshape(-1, size)
                numbers[:] = numbers[:, ::-1].copy()
        self._read_frame = lru_cache(None)(self._evaluate)
        places = range(min(_MAX_NOISE, len(data) - framing.size) if framing.has_sync else 0)
        self._start = next((place for place in places if self._is_synced(place, is_swapped=True)), 0)

    def follow(self, reading: LengthReading) -> _Walk:
        """Go from frame to frame by a reading, until one is not valid or enough have been."""
        size, places, empty = self._framing.size, [self._start], 0
        while len(places) <= _MAX_RECORDS and places[-1] + size <= len(self._data):
            frame = self._read_frame(places[-1], reading.is_swapped)
            length = frame.length * reading.scale + reading.added
            if length < max(frame.least, size) or not self._is_synced(places[-1], is_swapped=reading.is_swapped):
                return _Walk(places, False)
            # Any constant leads through zeros, so those prove nothing.
            empty += frame.length == self._zero_length and not self._framing.has_sync
            if 4 * empty > len(places) + 2:
                return _Walk(places, False)
            places.append(places[-1] + length)
        is_exact = places[-1] == len(self._data) < SAMPLE
        least = _MIN_SYNCED if self._framing.has_sync else _MIN_RECORDS // 2 if is_exact else _MIN_RECORDS
        return _Walk(places, len(places) - 1 - (places[-1] > len(self._data)) >= least)

    def _is_synced(self, place: int, *, is_swapped: bool) -> bool:
        """The user may have written the constant of `cSync` as it comes out in the wrong order."""
        return any(self._read_frame(place, order).is_synced for order in (False, True)[: 1 + is_swapped])

    def _evaluate(self, place: int, is_swapped: bool) -> _Frame:
        frame = np.frombuffer(self._data, np.uint8, self._framing.size, place)
        self._frame[:] = frame[self._swapped] if is_swapped else frame
        self._run(1, self._table.address)
        is_synced, least, length = self._results.tolist()
        return _Frame(bool(is_synced), least, length)
