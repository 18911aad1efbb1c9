"""A run of sound records of one format -> columns, through a window that stays in the processor's cache.

One compiled loop reads a window, calls the walk, tests bounds, and calls the decoder's kernels, which append to the
batch. It takes a record only if another like it follows, and leaves everything else to `Chunker`.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from functools import cache

import numpy as np
import pyarrow as pa

from ecode.native import Kernel, Table, compile_kernel, loads
from pbio_spark.columns import FIRST_PLACE, Decoder, Int64s
from pbio_spark.reading.null_check import unexpected_nulls
from pbio_spark.reading.walking.bounds import FieldBound
from pbio_spark.reading.walking.walk import OF_WALK, Walker

WINDOW = 256 << 10
LEAST_SWEPT = 8 << 20
"""The bytes of a query for which the loop is compiled."""

_ENTRIES = (
    "offset",
    "count",
    "rows",
    "end",
    "descriptor",
    "size",
    "walk",
    "of_walk",
    "number",
    "bounds",
    "tests",
    "calls",
    "kernels",
    "offsets",
    "afters",
    "kept",
    "row_starts",
    "row_ends",
)

SOURCE = f"""
def kernel(most, table):
{loads(_ENTRIES)}
{loads(OF_WALK).replace("table", "of_walk").replace("count =", "walked =")}
    while count < most:
        store_int64(of_walk + 8, read_at(descriptor, data, min(size, end - offset), offset))
        store_int64(of_walk + 16, 0)
        store_int64(of_walk + 24, 0)
        call_kernel(walk, min(most - count + 1, size // 16), of_walk)
        walked = load_int64(of_walk + 24)
        taken = 0
        while taken < walked and load_int32(of_format + 4 * taken) == number and load_uint8(rights + taken) != 0:
            taken += 1
        taken -= 1
        if taken <= 0:
            break
        for i in range(taken):
            store_int64(offsets + 8 * (count + i), offset + load_int64(positions + 8 * i))
            store_int64(afters + 8 * (count + i), offset + load_int64(ends + 8 * i) - data)
            store_int64(kept + 8 * (rows + i), count + i)
        stop = rows + taken
        for test in range(tests):
            bound = bounds + {8 * len(FieldBound._fields)} * test
{loads(FieldBound._fields).replace("table", "bound").replace("    ", " " * 12)}
            passed = rows
            for row in range(rows, stop):
                record = load_int64(kept + 8 * row)
                value = load_int64(load_int64(starts + 8 * (record - count)) + at) << shift >> shift & bits
                value ^= value >> 63 & flip
                store_int64(kept + 8 * passed, record)
                passed += as_int64((value >= low) & (value <= high) | (value < least) | (value > greatest))
            stop = passed
        for row in range(rows, stop):
            record = load_int64(kept + 8 * row) - count
            store_int64(row_starts + 8 * row, load_int64(starts + 8 * record))
            store_int64(row_ends + 8 * row, load_int64(ends + 8 * record))
        for k in range(kernels):
            of_kernel = load_int64(calls + 16 * k + 8)
            store_int64(of_kernel + {8 * FIRST_PLACE}, rows)
            call_kernel(load_int64(calls + 16 * k), stop, of_kernel)
        rows = stop
        count += taken
        offset += load_int64(positions + 8 * taken)
    store_int64(table, offset)
    store_int64(table + 8, count)
    return rows
"""


@cache
def sweep_kernel() -> Kernel:
    return compile_kernel(SOURCE)


@dataclass(frozen=True, slots=True)
class Swept:
    """
    Attributes:
        offsets, ends: in the file, of the items of all records.
        next: the offset of the record after them.
        kept: the number of the record of each row of `batch`.
    """

    offsets: Int64s
    ends: Int64s
    next: int
    batch: pa.RecordBatch
    kept: Int64s


class Sweeper:
    """For the records of one format, which a walker knows by a number."""

    def __init__(self, kernel: Kernel, number: int, decoder: Decoder, bounds: Sequence[FieldBound]) -> None:
        self._kernel, self._number, self._decoder = kernel, number, decoder
        self._bounds = np.array(bounds, np.int64)
        self._window = np.empty(WINDOW + 8, np.uint8)  # a bound loads a whole word

    def sweep(self, descriptor: int, span: range, walker: Walker, most: int) -> Swept | None:
        """Up to so many records from the start of some bytes of a file; None if one of them is bad."""
        offsets, afters, kept = np.empty((3, most), np.int64)
        of_walk = walker.prepare(self._window, 0, WINDOW // 16)
        source = span.start, 0, 0, span.stop, descriptor, WINDOW, walker.kernel.address, of_walk.address, self._number
        reached = [span.start, 0]

        def fill(calls: Int64s, starts: Int64s, ends: Int64s) -> int:
            work = self._bounds, len(self._bounds), calls, len(calls)
            rows = self._kernel(most, table := Table([*source, *work, offsets, afters, kept, starts, ends]))
            reached[:] = table[0], table[1]
            return rows

        batch = self._decoder.decode_in_steps(most, fill)
        offset, count = reached
        if batch is None or unexpected_nulls(batch):
            return None
        return Swept(offsets[:count], afters[:count], offset, batch, kept[: batch.num_rows])
