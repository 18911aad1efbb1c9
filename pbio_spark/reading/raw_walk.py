"""The compiled walk over a framed log: from the options `cSync`, `cLength` and `cTag` to the kernel that finds records.

A frame is *valid* if it passes `cSync` and gives a possible length. Right after a record, that is enough. After
corruption it could be chance, so a place must collect `SURE` points from the frames that follow each other from there:
one for passing `cSync`, one more if its tag is known, and another if `cLength` also agrees with that struct. The first
gets a point for the third and the fourth byte that `cSync` fixes.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from ecode.native import compile_kernel, loads
from pbio_spark.formats.c.header import CStruct
from pbio_spark.reading.chunks import JUNK, OTHER_TAG
from pbio_spark.reading.raw import SCRATCH, Framing
from pbio_spark.reading.raw_expressions import expressions_to_functions
from pbio_spark.reading.raw_frames import LONGEST, PIECE, TABLE, FrameStop

SPARE = 8
"""How many bytes, such as a checksum, may follow a struct whose length still counts as agreeing."""
ERASED = 8
"""With so many bytes of 0xFF at its end, a record before erased flash counts as half written."""

_NUMBER, _POINTS, _LEAST = (SCRATCH + 8 * place for place in range(3))
"""Where in `scratch` the function `measure` leaves its other results."""

_WALK = f"""
@within
def is_erased(at, size):
    for byte in range(size):
        if load_uint8(at + byte) != 255:
            return False
    return True


@inline
def count_fixed(at, scratch):
    # How many bytes of a valid frame cannot change without failing cSync, up to 4.
    count = 0
    for place in range(at, at + FRAME):
        byte = load_uint8(place)
        store_uint8(place, byte ^ 0x81)
        count += 0 if is_synced(at, scratch) else 1
        store_uint8(place, byte)
        if count == 4:
            break
    return count


@inline
def search(data, length, left, start, stop, beyond, sure, scratch):
    # The first place before `stop` where enough valid records begin, which go past `beyond`. -1: none; -2: more data.
    while start < stop:
        place = start
        points = 0
        while points < sure or place <= beyond:
            if place + FRAME > length and length < left:
                return -2
            size = measure(data + place, scratch) if place + FRAME <= length else FRAME
            if place + size > left:
                points = sure if place > start else 0
                break
            points += load_int64(scratch + {_POINTS})
            if size == 0:
                break
            if place == start:
                fixed = count_fixed(data + place, scratch)
                points += fixed - 2 if fixed > 2 else 0
            place += size
        if points >= sure and place > start and place > beyond:
            return start
        start += 1
    return -1


def kernel(most, table):
{loads(TABLE)}
    count = 0
    why = {FrameStop.FULL:d}
    size = -1
    while count < most:
        if position >= stop:
            why = {FrameStop.END:d}
            break
        why = {FrameStop.MORE:d}
        after = -1
        number = {JUNK}
        if is_lost == 0:
            if position + FRAME > length and length < left:
                break
            if size < 0:
                size = measure(data + position, scratch) if position + FRAME <= length else FRAME
            end = position + size
            if 0 < size and end <= left:
                if min(end + FRAME, left) > length:
                    break
                number = load_int64(scratch + {_NUMBER})
                is_whole = size >= load_int64(scratch + {_LEAST})
                is_blank = is_erased(data + position, size)
                size = measure(data + end, scratch) if end + FRAME <= length else FRAME
                if is_blank:
                    size = 0
                elif size == 0 and HAS_SYNC:
                    # If sound records begin inside it, it is torn.
                    after = search(data, length, left, position + 1, end, end, sure, scratch)
                    if after == -2:
                        break
                is_half = end + FRAME <= length and end - position >= {ERASED}
                is_half = is_half and is_erased(data + end - {ERASED}, {ERASED} + FRAME)
                if after == -1 and not (is_blank or is_half):
                    store_int64(positions + 8 * count, position)
                    store_int64(ends + 8 * count, data + end)
                    store_int32(formats + 4 * count, number)
                    store_uint8(are_valid + count, 1 if is_whole and number >= 0 else 0)
                    count += 1
                    position = end
                    why = {FrameStop.FULL:d}
                    continue
            elif size > 0:
                if length < left:
                    break
                # The length may be corrupt, and hide records; or the record may carry others, and be half written.
                is_doubted = HAS_SYNC and is_growing == 0 and load_int64(scratch + {_POINTS}) < 3
                after = search(data, length, left, position + 1, left, 0, sure, scratch) if is_doubted else -1
                if after == -1:
                    why = {FrameStop.TORN:d}
                    break
        last = min(position + {PIECE}, left)
        if after == -1:
            if last > length:
                break
            if HAS_SYNC:
                after = search(data, length, left, position + 1 - is_lost, last, 0, sure, scratch)
                if after == -2:
                    break
        is_lost = 1 if after == -1 else 0
        end = last if after == -1 else after
        if end > position:
            store_int64(positions + 8 * count, position)
            store_int64(ends + 8 * count, data + end)
            store_int32(formats + 4 * count, {JUNK})
            store_uint8(are_valid + count, 0)
            count += 1
        position = end
        size = -1
        why = {FrameStop.FULL:d}
    store_int64(table, position)
    store_int64(table + 8, is_lost)
    store_int64(table + 16, count)
    return why
"""


def compile_framing(
    frame: CStruct, structs: Sequence[CStruct], tags: Mapping[int, int], expressions: Mapping[str, str]
) -> Framing:
    """The walk over records that begin with a frame. Raises PBIO_BAD_OPTION.

    Args:
        tags: the number of the struct of each tag.
        expressions: those of `cSync`, `cLength` and `cTag` that are given.
    """
    functions = expressions_to_functions(frame, expressions)
    source = functions + _measure(structs, tags, expressions) + _WALK
    source = source.replace("FRAME", str(frame.size)).replace("HAS_SYNC", str("cSync" in expressions))
    return Framing(frame.size, compile_kernel(source), "cSync" in expressions)


def _measure(structs: Sequence[CStruct], tags: Mapping[int, int], expressions: Mapping[str, str]) -> str:
    """The function that gives the length of the record at a frame; 0 if the frame is not valid."""

    def choose(number: int) -> str:
        struct = structs[number]
        return f"number = {number}; least = {struct.size}; most = {LONGEST if struct.flexible else struct.size + SPARE}"

    is_synced = "cSync(at, scratch) and load_int64(scratch) != 0" if "cSync" in expressions else "True"
    lines = ["@within", "def is_synced(at, scratch):", f"    return {is_synced}", "", ""]
    lines += ["@within", "def measure(at, scratch):", f"    store_int64(scratch + {_POINTS}, 0)"]
    lines += ["    if not is_synced(at, scratch):", "        return 0"]
    if "cTag" in expressions:
        lines += ["    if not cTag(at, scratch):", "        return 0", "    tag = load_int64(scratch)"]
        lines += [f"    number = {OTHER_TAG}; least = 0; most = 0"]
        lines += [f"    if tag == {tag}: {choose(number)}" for tag, number in tags.items()]
        lines += ["    points = 1 if number < 0 else 2"]
    else:
        lines += [f"    {choose(0)}", "    points = 1"]
    if "cLength" in expressions:
        lines += ["    if not cLength(at, scratch):", "        return 0", "    size = load_int64(scratch)"]
        lines += ["    points += 1 if points == 2 and least <= size <= most else 0"]
    else:
        lines += ["    size = least"]
    results = ((_NUMBER, "number"), (_POINTS, "points"), (_LEAST, "least"))
    lines += [f"    store_int64(scratch + {place}, {name})" for place, name in results]
    return "\n".join([*lines, f"    return size if FRAME <= size <= {LONGEST} else 0", "", ""])
