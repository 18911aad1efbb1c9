"""Finds the size of a log's records in its bytes: bytes that lie one record apart are alike.

Say that the struct has 12 bytes. Each row is a distance at which the bytes of a log are plainly alike:

| distance | what that means |
| --- | --- |
| 12 | the struct is the right one |
| 24, but not 12 | records may alternate, as those of two sensors do, so the struct explains it |
| 2, between members of one type | the struct explains it, since such members often have like values |
| 32, far more than 24 and 36 | the records have 32 bytes, unless a signal runs through an array of the struct |
| 6, and a counter runs on at that distance | the records have 6 bytes, unless the halves of the struct are alike |

Noise and constant bytes are no more alike at one distance than at another, and a few records prove nothing.
"""

from __future__ import annotations

import math
from functools import cached_property, lru_cache
from typing import TypeAlias

import numpy as np
import numpy.typing as npt

from pbio_spark.engine.reading.walking.raw_short import Bytes
from pbio_spark.formats.c.spans import MemberSpan

Flags: TypeAlias = npt.NDArray[np.bool_]
Shares: TypeAlias = npt.NDArray[np.float64]

MIN_RECORDS = 8
"""A sample must hold so many records of a size to show that size."""
MIN_SAMPLE, MAX_SAMPLE, SAMPLED_RECORDS = 4 << 10, 256 << 10, 64
MAX_DISTANCE = 4096
"""No longer distance is searched for."""
MIN_GAIN = 0.05
"""A distance is plainly better than another if the share of equal bytes is greater by this, beyond chance."""
MIN_TICKS = 6
"""A byte that has gone forward so often, and hardly ever back, belongs to a counter or a clock."""
_LONGEST_TICK = 63
_STEADY, _NOISY = 0.9, 0.3
"""The shares of repeated bytes above which a column is surely steady, and below which it is surely not."""
_SEARCHED = 16 << 10
"""The bytes that are compared at every distance."""
_GLANCED, _DISTINCT_MEAN, _DISTINCT_SHARE = 32, 80, 0.6
"""So many records are looked at first. Two columns are distinct if their means or their shares of repeats so differ."""


def list_parts(size: int) -> list[int]:
    """List the smaller sizes that divide a size, from 1 upwards."""
    low = [part for part in range(1, math.isqrt(size) + 1) if size % part == 0]
    return sorted({*low, *(size // part for part in low)} - {size})


class StructBytes:
    """What a struct says of each byte of its records. The bytes after its last member count as an array."""

    def __init__(self, spans: tuple[MemberSpan, ...], struct_size: int, size: int) -> None:
        self.size = size
        self._spans = (*spans, MemberSpan(struct_size, 1, size - struct_size)) if size > struct_size else spans

    @cached_property
    def _roles(self) -> npt.NDArray[np.int64]:
        """A number for each byte, which is equal for the same byte of members of one type; 0 for padding."""
        roles = np.zeros(self.size, np.int64)
        for offset, size, count, is_float in self._spans:
            part = roles[offset : offset + size * count]
            part[:] = (2 * size + is_float << 32) + np.arange(len(part)) % size
        return roles

    @cached_property
    def _arrays(self) -> npt.NDArray[np.int64]:
        """For each byte, the number of its array, from 1; 0 outside arrays."""
        arrays = np.zeros(self.size, np.int64)
        for number, (offset, size, count, _) in enumerate(self._spans, 1):
            arrays[offset : offset + size * count] = number if count > 1 else 0
        return arrays

    def has_same_role(self, distance: int) -> Flags:
        """Flag each byte whose partner, a distance further on, is the same byte of a member of the same type."""
        flags: Flags = self._roles == np.roll(self._roles, -distance)
        return flags | self.has_same_array(distance)

    def has_same_place(self, distance: int) -> Flags:
        """Do as `has_same_role` does, but take the first bytes of a wider integer for those of a narrower one."""
        places = np.where(self._roles > 0, self._roles % (2 << 32), -1)
        flags: Flags = places == np.roll(places, -distance)
        return flags | self.has_same_role(distance)

    def has_same_array(self, distance: int) -> Flags:
        """Flag each byte whose partner, a distance further on, is in the same array of this or a later record."""
        flags: Flags = (self._arrays > 0) & (self._arrays == np.roll(self._arrays, -distance))
        return flags

    def has_array_of(self, size: int) -> bool:
        """Whether an array may hold whole records of a size, with their counters."""
        return any(span.elements > 1 and span.size % size == 0 for span in self._spans)

    @cached_property
    def parts(self) -> list[int]:
        return list_parts(self.size)

    @cached_property
    def turns(self) -> npt.NDArray[np.int64]:
        """The columns of a record, rotated by each of its largest parts, which every other part divides."""
        largest = [part for part in self.parts if not any(o > part and o % part == 0 for o in self.parts)]
        return (np.arange(self.size) + np.array(largest, np.int64)[:, None]) % self.size


make_struct_bytes = lru_cache(64)(StructBytes)


class Sample:
    """Bytes of a log from the start of a record, without the zeros or the erased flash at their end."""

    def __init__(self, data: bytes, size: int) -> None:
        """`size` is the greatest that the records are expected to have."""
        self._size = size
        self.data: Bytes = np.frombuffer(data.rstrip(b"\0").rstrip(b"\xff"), np.uint8)

    def __len__(self) -> int:
        return len(self.data)

    def fold(self, size: int) -> Bytes:
        """Return the whole records of a size as the rows of a table."""
        return self.data[: len(self) // size * size].reshape(-1, size)

    @cached_property
    def shares(self) -> Shares:
        """By distance, the share of the bytes that equal the byte so far on, as far as the sample can show a size."""
        last = min(len(self) // MIN_RECORDS, 4 * self._size + 256, MAX_DISTANCE)
        length = min(len(self) - last, _SEARCHED, max(MIN_SAMPLE // 2, MIN_RECORDS * last)) // 8 * 8
        counts = np.zeros(last + 1, np.int64)
        # The sum of up to 255 words of flags has the count of each place in a byte, and is faster than counting flags.
        for start in range(0, length, 255 * 8):
            width = min(255 * 8, length - start)
            shifted = np.ndarray((last + 1, width), np.uint8, self.data, start, (1, 1))
            words = (shifted == shifted[0]).view(np.uint64).sum(axis=1)
            counts += words.view(np.uint8).reshape(-1, 8).sum(axis=1, dtype=np.int64)
        return counts / max(length, 1)

    @cached_property
    def best_distance(self) -> int:
        """The distance at which most bytes are equal."""
        return 1 + int(self.shares[1:].argmax())

    def find_period(self, distance: int) -> int:
        """Return the least part of a distance at which like records follow each other, as records may alternate."""
        usual = float(np.median(self.shares[1:]))
        for part in list_parts(distance)[1:]:
            is_alike = self.shares[part] >= (usual + self.shares[distance]) / 2
            if (is_alike or self.find_clocks(part).any()) and self.may_alternate(part, distance):
                return part
        return distance

    def has_like_parts(self, part: int, size: int) -> bool:
        """Whether the parts of records of a size are steady and noisy in the same columns, as alternating ones are."""
        steady = self.find_steady(size, size).reshape(-1, part)
        return not ((steady.max(axis=0) >= _STEADY) & (steady.min(axis=0) <= _NOISY)).any()

    def has_lone_clock(self, part: int, size: int) -> bool:
        """Whether records of a size have counters, of which none is at the same place in all their parts."""
        clocks = self.find_clocks(size).reshape(-1, part)
        return bool(clocks.any() and not clocks.all(axis=0).any())

    def may_alternate(self, part: int, size: int) -> bool:
        """Whether what repeats at a size may be several records of a part of that size."""
        return self.has_like_parts(part, size) and not self.has_lone_clock(part, size)

    def find_steady(self, size: int, distance: int) -> Shares:
        """For each column of records of a size, give the share of its bytes that repeat or count on at a distance."""
        length = max(len(self) - 2 * distance, 0) // size * size
        steps = self.data[distance : 2 * distance + length] - self.data[: distance + length]
        flags = (steps[:length] == 0) | (steps[:length] == steps[distance:])
        shares: Shares = flags.reshape(-1, size).sum(axis=0) / max(length // size, 1)
        return shares

    def find_clocks(self, size: int) -> Flags:
        """Flag the columns of records of a size that go forward as a byte of a counter or a clock does."""
        rows = self.fold(size)
        steps = rows[1:] - rows[:-1]
        changes = (steps != 0).sum(axis=0)
        ticks = changes - (steps > _LONGEST_TICK).sum(axis=0)
        flags: Flags = (ticks >= MIN_TICKS) & (ticks >= 0.95 * changes)
        return flags


def measure_sample(size: int) -> int:
    """Return how many bytes of a log to look at, if its records may have a size."""
    return min(max(MIN_SAMPLE, SAMPLED_RECORDS * size), MAX_SAMPLE)


def find_other_size(data: bytes, struct: StructBytes) -> int:
    """Return the size at which the bytes of a log plainly repeat, if its struct cannot explain that; otherwise 0.

    >>> log = b"".join((1000 + n).to_bytes(4, "little") + b"north" + bytes([n % 7]) for n in range(200))
    >>> [find_other_size(log, StructBytes((MemberSpan(0, 4), MemberSpan(4, 4)), 8, size)) for size in (8, 10)]
    [10, 0]
    """
    return search_other_size(data, struct) if needs_search(data, struct) else 0


def needs_search(data: bytes, struct: StructBytes) -> bool:
    """Return False if a glance shows that the struct's size is right, as it mostly does, or that nothing can show.

    If the records had a size that is no multiple of the struct's, the columns would repeat within the struct: both the
    means of their bytes, and how often these stay the same from record to record.
    """
    count = min(len(data) // struct.size, _GLANCED)
    if count < MIN_RECORDS:
        return False
    rows = np.ndarray((count, struct.size), np.uint8, data)
    if _has_distinct_columns(rows, struct, _DISTINCT_MEAN):
        return False
    return not _has_distinct_columns(rows[1:] == rows[:-1], struct, _DISTINCT_SHARE)


def _has_distinct_columns(rows: Bytes | Flags, struct: StructBytes, margin: float) -> bool:
    sums = np.add.reduce(rows, axis=0, dtype=np.int16)
    gaps = np.maximum.reduce(sums - sums[struct.turns], axis=1).tolist()
    # The means of fewer records differ more by chance.
    return not gaps or bool(min(gaps) >= margin * math.sqrt(len(rows) * _GLANCED))


def search_other_size(data: bytes, struct: StructBytes) -> int:
    """Do as `find_other_size` does, without the glance. This takes about as long as reading two small logs."""
    sample = Sample(data, struct.size)
    if len(sample) < MIN_RECORDS * struct.size:
        return 0
    return find_better_size(sample, struct) or _find_counted_part(sample, struct) or _find_counted_size(sample, struct)


def find_better_size(sample: Sample, struct: StructBytes) -> int:
    """Return a size at which bytes are plainly more alike than at the nearest multiples of the struct's; or else 0.

    With the right struct, a byte resembles no other member of a later record more than its own member.
    """
    size, shares = struct.size, sample.shares
    distances = np.arange(size + 1, (len(shares) - 1) // size * size)
    below = distances // size * size
    gains = shares[distances] - np.maximum(shares[below], shares[below + size])
    if not len(gains) or gains.max() < MIN_GAIN:
        return 0
    distance = int(distances[np.argmax(gains >= max(0.8 * gains.max(), MIN_GAIN))])
    # A signal may run through an array from record to record, so only the other bytes count.
    counted = np.flatnonzero(np.resize(~struct.has_same_array(distance), len(sample) - 3 * distance))
    if not len(counted):
        return 0
    lower = distance // size * size
    own = sample.data[counted]

    def compare(step: int) -> float:
        return float(np.mean(own == sample.data[counted + step]))

    near = max(compare(lower), compare(lower + size))
    gain = compare(distance) - near
    if gain < MIN_GAIN + 1.5 / math.sqrt(len(counted)):
        return 0
    # A member that holds the previous record's value of another repeats only once.
    if min(compare(2 * distance), compare(3 * distance)) - near < gain / 2:
        return 0
    # Multiples of the struct's size were passed over, but the records may have one.
    common = math.lcm(distance, size)
    is_common_better = common < len(shares) and shares[common] >= shares[distance] + MIN_GAIN
    found = sample.find_period(common if is_common_better and not sample.may_alternate(distance, common) else distance)
    return 0 if _is_phase(sample, size, distance, found) else found


def _is_phase(sample: Sample, size: int, distance: int, found: int) -> bool:
    """Whether one member may follow another by a part of their common cycle, as the phases of a current do.

    The whole cycle is then a multiple of the struct's size near a multiple of the distance, and repeats better still.
    """

    def compare(step: int) -> float:
        return float(np.mean(sample.data[step:] == sample.data[:-step]))

    cycles = {(turns * distance // size + step) * size for turns in (2, 3, 4) for step in (-1, 0, 1)}
    return any(compare(cycle) > compare(distance) for cycle in cycles if cycle % found and cycle > distance)


def _find_counted_size(sample: Sample, struct: StructBytes) -> int:
    """Return a size that neither divides the struct's nor is a multiple, if a counter runs only at that one; or else 0.

    Records of 16 bytes pass for alternating ones of 24, since bytes repeat best at 48. But their counter does not.
    """
    size, shares = struct.size, sample.shares
    if len(shares) <= size or (struct.has_same_array(1).mean() > 0.5) or sample.find_clocks(size).any():
        return 0
    best = sample.best_distance
    for other in (*list_parts(best)[1:], best):
        is_alike = other < 2 * size and shares[other] >= (shares[size] + shares[best] + MIN_GAIN) / 2
        if is_alike and other % size and size % other and sample.find_clocks(other).any():
            return other
    return 0


def _find_counted_part(sample: Sample, struct: StructBytes) -> int:
    """Return a part of the struct's size at which all bytes repeat and a counter runs on; or else 0."""
    steady = sample.find_steady(struct.size, struct.size)
    for part in struct.parts[1:]:
        clocks = np.resize(sample.find_clocks(part), struct.size)
        if not clocks.any() or struct.has_same_role(part).mean() > 0.5:
            continue
        if (steady - sample.find_steady(struct.size, part)).max() < 0.25:
            return part
    return 0
