"""Records that are shorter than their struct (`cShortRecords`) -> whole structs, and the masks of their nulls.

With a struct of 4 bytes and a trailer of 2, the record `01 02 03 AA BB` becomes `01 02 03 00`.
"""

from __future__ import annotations

from typing import TypeAlias

import numpy as np
import numpy.typing as npt

from ecode.native.table import address_of
from pbio_spark.formats.c.header import CStruct
from pbio_spark.formats.c.unpacking import ShortRecords

Bytes: TypeAlias = npt.NDArray[np.uint8]
Int64s: TypeAlias = npt.NDArray[np.int64]


def pad_records(struct: CStruct, data: Bytes, starts: Int64s, ends: Int64s) -> tuple[Bytes, Int64s, Int64s]:
    """Return memory in which zeros fill up each record to its struct, and where the records start and end there.

    Args:
        starts, ends: ascending addresses in `data`. They are returned as they are if no record lacks anything.
    """
    short, flexible = struct.short_records, struct.flexible
    if short is None:
        return data, starts, ends
    kept = ends - starts - short.trailer
    if flexible is None:
        kept = np.minimum(kept, struct.size)
    padded = np.maximum(kept, struct.size)
    if flexible is not None and not short.masks:  # the dropped zeros may have been a part of the last element
        padded += (struct.size - padded) % flexible.size
    if np.array_equal(kept, padded):
        return data, starts, ends
    if flexible is not None:
        padded += flexible.trailer
    span = data[starts[0] - address_of(data) : ends[-1] - address_of(data)]
    memory = np.zeros(int(padded.sum()), np.uint8)
    memory[_mark_first(kept, padded)] = span[_mark_first(kept, np.diff(starts, append=ends[-1]))]
    padded_ends = address_of(memory) + np.cumsum(padded)
    return memory, padded_ends - padded, padded_ends


def fill_masks(short: ShortRecords, records: Bytes, lengths: Int64s) -> None:
    """Set the bits of the members that records of some lengths lack. `records` has a row for each, in its format."""
    for mask in short.masks:
        are_null = lengths[:, None] < np.array(mask.min_lengths) + short.trailer
        bits = np.packbits(are_null, axis=1, bitorder="little")
        records[:, mask.offset : mask.offset + bits.shape[1]] = bits


def _mark_first(marked: Int64s, lengths: Int64s) -> npt.NDArray[np.bool_]:
    """A flag for each byte of consecutive runs of some lengths, which is set for so many at the start of each run."""
    counts = np.column_stack((marked, lengths - marked)).ravel()
    return np.repeat(np.tile([True, False], len(lengths)), counts)
