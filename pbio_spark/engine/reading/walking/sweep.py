"""A run of sound records -> columns, through a window that stays in the processor's cache.

One compiled loop reads a window and calls the walk. For each decoder, it then picks the records of its formats, tests
bounds, and calls its programs and kernels, which append to the batch. It takes a record only if another sound one or
the end of the part follows, and leaves everything else to `Chunker`.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import cache
from textwrap import indent
from typing import NamedTuple

import numpy as np
import numpy.typing as npt
import pyarrow as pa
import pyarrow.compute as pc

from ecode.native import Kernel, Table, compile_kernel, loads
from ecode.native.table import TableEntry
from pbio_spark.engine.columns import AnyDecoder, Int64s, KernelCall, RoomError, Steps
from pbio_spark.engine.reading.null_check import forbids_nulls, unexpected_nulls
from pbio_spark.engine.reading.request import BatchLimits
from pbio_spark.engine.reading.walking.bounds import FieldBound
from pbio_spark.engine.reading.walking.walk import OF_WALK, Walker

WINDOW = 256 << 10
LEAST_SWEPT = 8 << 20
"""The bytes of a query for which the loop is compiled."""
MOST_SWEPT = 64 << 20
"""The most bytes that one call of the loop reads, or makes room for."""
MOST_LANES, MOST_TRIES = 8, 3
NARROW = 4
"""Up to so many batches are made at once, if together they take that fraction of the bytes that one may."""
WIDEST = 16
"""The most room for rows, as a multiple of the bytes that are read. Few large records among others would need more."""

_UNSERVED, _SKIPPED = -1, -2
"""In place of the lane of a format: the loop stops at its records, or passes over them."""

_OF_SWEEP = ("offset", "count", "served", "end", "lanes", "limits", "last_limit", "offsets", "afters", "numbers")
_OF_RUN = (
    "descriptor",
    "size",
    "walk",
    "of_walk",
    "lane_of",
    "has_unserved",
    "lane_count",
    "kept_step",
    "row_starts",
    "row_ends",
)
_OF_LANE = ("rows", "kept", "bound", "last_bound", "call", "last_call")


def _load_from(table: str, names: Sequence[str], depth: int) -> str:
    return indent(loads(names).replace("table", table), "    " * (depth - 1))


def _of_walk(name: str) -> str:
    return f"of_walk + {8 * OF_WALK.index(name)}"


_KEEP = """\
store_int64(row_starts + 8 * left, load_int64(row_starts + 8 * i))
store_int64(row_ends + 8 * left, load_int64(row_ends + 8 * i))
store_int64(kept + 8 * left, load_int64(kept + 8 * i))"""

SOURCE = f"""
def kernel(most, table):
{loads((*_OF_SWEEP, *_OF_RUN))}
    data = load_int64({_of_walk("data")})
{_load_from(_of_walk("positions"), OF_WALK[OF_WALK.index("positions") :], 1)}
    while count < most:
        store_int64({_of_walk("length")}, read_at(descriptor, data, min(size, end - offset), offset))
        zero({_of_walk("position")}, 16)
        call_kernel(walk, min(most - count + 1, size // 16), of_walk)
        walked = load_int64({_of_walk("count")})
        taken = find_zero(rights, walked)
        for i in range(taken * has_unserved):
            if load_int8(lane_of + load_int32(of_format + 4 * i)) == {_UNSERVED}:
                taken = i
                break
        used = load_int64({_of_walk("position")})
        if (taken < walked) | (offset + used < end) | (taken > most - count):
            taken -= 1
            used = load_int64(positions + 8 * max(taken, 0))
        if taken <= 0:
            break
        if offsets != 0:
            copy(numbers + 4 * count, of_format, 4 * taken)
            for i in range(taken):
                store_int64(offsets + 8 * (count + i), offset + load_int64(positions + 8 * i))
                store_int64(afters + 8 * (count + i), offset + load_int64(ends + 8 * i) - data)
        offset += used
        store_int64(table, offset)
        for number in range(lane_count):
            lane = lanes + {8 * len(_OF_LANE)} * number
{_load_from("lane", _OF_LANE, 3)}
            kept += kept_step * rows
            left = 0
            for i in range(taken):
                store_int64(row_starts + 8 * left, load_int64(starts + 8 * i))
                store_int64(row_ends + 8 * left, load_int64(ends + 8 * i))
                store_int64(kept + 8 * left, count + i)
                left += as_int64(load_int8(lane_of + load_int32(of_format + 4 * i)) == number)
            served += left
            while bound < last_bound:
{_load_from("bound", FieldBound._fields, 4)}
                tested, left = left, 0
                for i in range(tested):
                    value = load_int64(load_int64(row_starts + 8 * i) + at) << shift >> shift & bits
                    value ^= value >> 63 & flip
{indent(_KEEP, " " * 20)}
                    left += as_int64((value >= low) & (value <= high) | (value < least) | (value > greatest))
                bound += {8 * len(FieldBound._fields)}
            while call < last_call:
{_load_from("call", KernelCall._fields, 4)}
                # A kernel numbers records from the start of the batch, and looks only at those of this window.
                first = load_int64(first_at)
                store_int64(starts_at, row_starts - 8 * first)
                store_int64(ends_at, row_ends - 8 * first)
                if call_kernel(entry, first + left, of_call) != 0:
                    return 1
                store_int64(first_at, first + left)
                if passed != 0:
                    tested, left = left, 0
                    for i in range(tested):
{indent(_KEEP, " " * 24)}
                        left += load_uint8(passed + first + i)
                call += {8 * len(KernelCall._fields)}
            store_int64(lane, rows + left)
        count += taken
        limit = limits
        while limit < last_limit:
            if load_int64(load_int64(limit)) > load_int64(limit + 8):
                most = count
            limit += 16
    store_int64(table + 8, count)
    store_int64(table + 16, served)
    return 0
"""


@cache
def sweep_kernel() -> Kernel:
    return compile_kernel(SOURCE)


class Lane(NamedTuple):
    """What the loop does with the records of some formats."""

    decoder: AnyDecoder
    bounds: tuple[FieldBound, ...]


class ItemPlaces(NamedTuple):
    """For each record, the offsets in the file at which its item begins and ends, and the number of its format."""

    offsets: Int64s
    ends: Int64s
    formats: npt.NDArray[np.int32]


@dataclass(frozen=True, slots=True)
class Swept:
    """
    Attributes:
        batch: the rows of `records` records, of which `skipped` are not selected. It may have those of several batches.
        kept: the number of the record of each row.
        places: like `kept`, they are all -1 unless the reader has asked for them.
    """

    batch: pa.RecordBatch
    records: int
    skipped: int
    kept: Int64s
    places: ItemPlaces


_NOWHERE = np.broadcast_to(np.int64(-1), MOST_SWEPT)
_UNKNOWN = ItemPlaces(_NOWHERE, _NOWHERE, np.broadcast_to(np.int32(-1), MOST_SWEPT))


@dataclass(slots=True)
class Sweeper:
    """For the records of some formats, which a walker knows by numbers.

    Attributes:
        schema: of the reader's rows.
        lanes: each with its formats.
        skipped: the formats that are not selected.
        offset: in the file, after the records that `sweep` has yielded.
        wasted: the bytes after these that it has read in vain, since a record is bad or a program lacks room.
    """

    kernel: Kernel
    schema: pa.Schema
    limits: BatchLimits
    lanes: Mapping[Lane, Sequence[int]]
    skipped: Collection[int]
    needs_places: bool
    offset: int = 0
    wasted: int = 0

    def sweep(self, descriptor: int, span: range, walker: Walker, size: int) -> Iterator[Swept]:
        """The records from the start of some bytes of a file, which have about `size` bytes each."""
        self.offset = span.start
        lane_of = np.full(len(walker.formats), _UNSERVED, np.int8)
        for number, formats in (*enumerate(self.lanes.values()), (_SKIPPED, self.skipped)):
            lane_of[list(formats)] = number
        of_walk = walker.prepare(_allocate(WINDOW + 8).view(np.uint8), 0, WINDOW // 16)  # a bound loads a whole word
        walk = descriptor, WINDOW, walker.kernel.address, of_walk.address
        in_window = [pa.allocate_buffer(WINDOW // 2) for _ in range(2)]
        of_run = Table([*walk, lane_of, _UNSERVED in lane_of, len(self.lanes), 8 * self._numbers_rows, *in_window])
        is_strict, tries = forbids_nulls(self.schema), 0
        while self.offset < span.stop and tries < MOST_TRIES:
            steppers = [stepper for lane in self.lanes if (stepper := lane.decoder.find_stepper())]
            most = self._count_records(sum(stepper.row_bytes for stepper in steppers), size, span.stop - self.offset)
            if not most:
                return
            try:
                swept, length = self._run(of_run, [stepper.begin(most) for stepper in steppers], most, span.stop)
            except RoomError:
                tries += 1
                continue
            if swept is None or (is_strict and unexpected_nulls(swept.batch)):
                self.wasted = length
                return
            self.offset, size, tries = self.offset + length, length // swept.records, 0
            yield swept

    @property
    def _numbers_rows(self) -> bool:
        """Whether it matters which record a row is of."""
        return self.needs_places or len(self.lanes) > 1

    def _count_records(self, row_bytes: float, size: int, rest: int) -> int:
        """How many records the next call of the loop may take, by what they put out; 0 if it would gain nothing."""
        batch, room = self.limits.most_records, min(self.limits.most_bytes, MOST_SWEPT)
        row_bytes = max(row_bytes + 8 * len(self.lanes) * self._numbers_rows, 8 * len(self.schema), 8)
        fitting = int(room / row_bytes)
        filling = fitting * max(len(self.lanes), 1)  # each lane has room for all records, and gets only its own
        batches = 1 if self.needs_places else max(1, min(filling // NARROW // batch, NARROW))
        most = min(batches * batch, fitting, MOST_SWEPT // size)
        if not 4 * size <= WINDOW <= min(most * size, room) or row_bytes > WIDEST * size:
            return 0
        return min(most, (rest + rest // 16) // size + 16)

    def _run(self, of_run: Table, steps: Sequence[Steps], most: int, end: int) -> tuple[Swept | None, int]:
        """One call of the loop, and the bytes that it has passed."""
        kept = [_allocate(8 * most if self._numbers_rows else WINDOW // 2) for _ in steps]
        entries: list[TableEntry] = []
        for lane, own, numbers in zip(self.lanes, steps, kept, strict=True):
            entries += 0, numbers, *_pack(lane.bounds), *_pack(own.calls)
        lanes, limits = Table(entries), _pack([limit for own in steps for limit in own.limits])
        places = _UNKNOWN
        if self.needs_places:
            places = ItemPlaces(_allocate(8 * most), _allocate(8 * most), np.empty(most, np.int32))
        outputs = places if self.needs_places else (0, 0, 0)
        table = Table([self.offset, 0, 0, end, lanes.address, *limits, *outputs, *of_run.array.tolist()])
        lacks_room = self.kernel(most, table)
        offset, records, served = table.array[:3].tolist()
        if lacks_room or not records:
            return None, offset - self.offset
        rows = lanes.array[:: len(_OF_LANE)].tolist()
        batches = [own.finish(count) for own, count in zip(steps, rows, strict=True)]
        if any(batch is None for batch in batches):
            return None, offset - self.offset
        batch, numbers = self._merge(batches, kept, records, most)
        places = ItemPlaces(places.offsets[:records], places.ends[:records], places.formats[:records])
        return Swept(batch, records, records - served, numbers, places), offset - self.offset

    def _merge(
        self, batches: Sequence[pa.RecordBatch], kept: Sequence[Int64s], records: int, most: int
    ) -> tuple[pa.RecordBatch, Int64s]:
        """The rows of all lanes in the order of the file, and `Swept.kept`."""
        filled = [(batch, numbers[: len(batch)]) for batch, numbers in zip(batches, kept, strict=True) if len(batch)]
        unknown = _NOWHERE[: sum(map(len, batches))]
        if not filled:
            return pa.record_batch([]), unknown
        if len(filled) == 1:
            ((batch, numbers),) = filled
            is_sparse = 8 * len(batch) < 7 * most  # a copy frees the room that is left
            return pa.concat_batches([batch]) if is_sparse else batch, numbers if self.needs_places else unknown
        row_of, rows = np.empty(records, np.int32), 0
        if len(unknown) < records:
            row_of.fill(-1)
        for _, numbers in filled:
            row_of[numbers] = np.arange(rows, rows := rows + len(numbers), dtype=np.int32)
        numbers = np.flatnonzero(row_of >= 0) if self.needs_places or rows < records else unknown
        batch = pa.concat_batches([batch for batch, _ in filled])
        if batch.num_columns:
            batch = pc.take(batch, row_of if rows == records else row_of[numbers], boundscheck=False)
        return batch, numbers if self.needs_places else unknown


def _allocate(size: int) -> Int64s:
    """Bytes from Arrow's pool, which recycles them for each thread; new pages would cost more than their use."""
    return np.frombuffer(pa.allocate_buffer(size), np.int64)


def _pack(rows: Sequence[tuple[int, ...]]) -> tuple[TableEntry, int]:
    """Rows of numbers in memory, and the address after them."""
    memory = pa.py_buffer(np.array(rows, np.int64))
    return memory, memory.address + memory.size
