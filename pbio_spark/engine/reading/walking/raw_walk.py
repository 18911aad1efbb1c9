"""The compiled walk over a framed log: from the options `cSync`, `cLength` and `cTag` to the kernel that finds records.

A frame is *valid* if it passes `cSync` and gives a possible length. Right after a record, that is enough. After
corruption it could be chance, so a place must collect `SURE` points from the frames that follow each other from there:
one for passing `cSync`, one more if its tag is known, and another if `cLength` also agrees with that struct. The first
gets a point for the third and the fourth byte that `cSync` fixes, or two if that, the tag and the length fix four.

A checksum, or a fixed distance between records, needs no such guess: see `_BY_PROOF`.
"""

from __future__ import annotations

import re
from collections.abc import Mapping

from ecode.native import Kernel, compile_kernel, loads
from pbio_spark.engine.reading.walking.chunks import JUNK, OTHER_TAG
from pbio_spark.engine.reading.walking.raw import LONGEST, PIECE, Framing
from pbio_spark.engine.reading.walking.raw_checksums import RecordChecksum, checksum_to_function, checksum_to_tables
from pbio_spark.engine.reading.walking.raw_expressions import (
    Operands,
    asks_for_equality,
    expressions_to_functions,
    find_constant,
)
from pbio_spark.engine.reading.walking.raw_frames import (
    CARRIER,
    CERTAIN,
    CLEARED,
    LEAST,
    MOST,
    NUMBER,
    POINTS,
    SURE,
    TABLE,
    TABLES,
    FrameStop,
)
from pbio_spark.formats.c.header import CStruct

SPARE = 8
"""How many bytes, such as a checksum, may follow a struct whose length still counts as agreeing."""
ERASED = 8
"""With so many bytes of 0xFF at its end, a record before erased flash counts as half written."""

_COMMON = f"""
@within
def is_erased(at, size):
    if IS_ARRAY:
        return False
    for byte in range(size):
        if load_uint8(at + byte) != 255:
            return False
    return True


@within
def has_own_length(at, scratch):
    size = measure(at, scratch)
    return size > 0 and 0 <= load_int64(scratch + {MOST}) - size <= {SPARE}


@inline
def count_fixed(at, scratch, number):
    # How many bytes of a valid frame cannot change without failing cSync, or losing the struct of a number or
    # its length; up to 4.
    is_exact = number >= 0 and has_own_length(at, scratch)
    count = 0
    for place in range(at, at + FRAME):
        byte = load_uint8(place)
        store_uint8(place, byte ^ 0x81)
        is_same = is_synced(at, scratch)
        if is_same and number >= 0 and measure(at, scratch) > 0:
            is_same = load_int64(scratch + {NUMBER}) == number and (not is_exact or has_own_length(at, scratch))
        count += 0 if is_same else 1
        store_uint8(place, byte)
        if count == 4:
            break
    return count


"""

_BY_PROOF = f"""
@within
def judge(data, length, left, place, scratch):
    # The length of the sound record at a place. 0: none; -1: it would end after the file; -2: more data.
    size = measure(data + place, scratch) if place + FRAME <= length else FRAME
    end = place + size
    if end > left:
        return -1
    if min(end + FRAME, left) > length:
        return -2
    if size == 0 or is_erased(data + place, size):
        return 0
    if HAS_STEP and size >= {ERASED} and end + FRAME <= length and is_erased(data + end - {ERASED}, {ERASED} + FRAME):
        return 0
    if UNCHECKED > 0 and end + FRAME <= length and not is_synced(data + end, scratch):
        for lost in range(1, min(UNCHECKED + 1, size)):  # of the bytes after the checksum
            if is_synced(data + end - lost, scratch):
                return 0
    return size if is_sound(data + place, size, scratch) else 0


@inline
def prove(data, length, left, start, sure, scratch):
    # The same where records follow each other until `sure` bytes of checksums and constants have been right.
    place = start
    while sure > 0 and place < left:
        size = judge(data, length, left, place, scratch)
        if size <= 0:
            return size
        sure -= PROOF + count_fixed(data + place, scratch, load_int64(scratch + {NUMBER}))
        place += size
    return 1


def kernel(most, table):
{loads(TABLE)}
    why = {FrameStop.FULL:d}
    while count < most:
        if position >= stop:
            why = {FrameStop.END:d}
            break
        size = judge(data, length, left, position, scratch) if is_lost == 0 else 0
        number = load_int64(scratch + {NUMBER}) if size > 0 else {JUNK}
        end = position + size
        state = size
        if size == 0 or (size == -1 and is_growing == 0):
            # Where the length of a bad record leads, one sound record is enough.
            expected = position + measure(data + position, scratch) if size == 0 and is_lost == 0 else -1
            end = position + step * (1 - is_lost)
            while end < min(position + {PIECE}, stop if step > 1 else left):
                state = prove(data, length, left, end, 1 if end == expected else sure, scratch)
                if state > 0 or state == -2 or (state == -1 and is_growing != 0):
                    break
                end += step
            end = min(end, left)
        if state == -2 or (size == -1 and (is_growing != 0 or end == left)):
            why = {FrameStop.MORE:d} if state == -2 else {FrameStop.TORN:d}
            break
        is_lost = 1 if size <= 0 and end >= position + {PIECE} else 0
        if end > position:
            store_int64(positions + 8 * count, position)
            store_int64(ends + 8 * count, data + end)
            store_int32(formats + 4 * count, number)
            store_uint8(are_valid + count, 1 if number >= 0 and size >= load_int64(scratch + {LEAST}) else 0)
            count += 1
        position = end
    store_int64(table, position)
    store_int64(table + 8, is_lost)
    store_int64(table + 16, count)
    return why
"""

_BY_POINTS = f"""
@inline
def score_first(at, scratch):
    # The further points of a frame that has just been measured.
    number = load_int64(scratch + {NUMBER})
    return max(count_fixed(at, scratch, -1) - 2, count_fixed(at, scratch, number) // 4 * 2)


@inline
def find_covered(data, start, end, scratch):
    # The first place from which enough valid records lead exactly to `end`; or -1.
    while start + FRAME <= end:
        place = start
        points = 0
        while place + FRAME <= end:
            size = measure(data + place, scratch)
            if size == 0 or place + size > end:
                break
            points += load_int64(scratch + {POINTS})
            points += score_first(data + place, scratch) if place == start else 0
            place += size
        if points >= {SURE} and place == end:
            return start
        start = place if points >= {SURE} else start + 1
    return -1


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
            points += load_int64(scratch + {POINTS})
            if size == 0:
                break
            if place == start:
                points += score_first(data + place, scratch)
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
                number = load_int64(scratch + {NUMBER})
                is_whole = size >= load_int64(scratch + {LEAST})
                is_blank = is_erased(data + position, size)
                key = size * 61 + number
                cleared = scratch + {TABLES} + 8 * (key & {CLEARED - 1})
                if MAY_COVER and load_int64(cleared) != key:
                    is_too_long = number >= 0 and size > load_int64(scratch + {MOST})
                    covered = find_covered(data, position + max(load_int64(scratch + {LEAST}), FRAME), end, scratch)
                    if covered >= 0 and is_too_long:
                        after = covered
                    else:
                        store_int64(cleared, key)
                        if covered >= 0:
                            store_int64(scratch + {CARRIER}, position + 1)
                size = measure(data + end, scratch) if end + FRAME <= length else FRAME
                if is_blank:
                    size = 0
                elif size == 0 and HAS_SYNC and after == -1:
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
                is_doubted = HAS_SYNC and is_growing == 0 and load_int64(scratch + {POINTS}) < 3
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
    operands: Operands,
    frame_size: int,
    structs: Mapping[int, CStruct],
    tags: Mapping[int, int],
    expressions: Mapping[str, str],
    checksum: RecordChecksum | None,
    trailer: int,
) -> Framing:
    """The walk over records that begin with a frame. Raises PBIO_BAD_OPTION.

    Args:
        structs: those that the records may have, by their numbers.
        tags: the number of the struct of each tag.
        expressions: those of `cSync`, `cLength` and `cTag` that are given.
        trailer: the bytes that follow a struct without `cLength`.
    """
    functions = expressions_to_functions(operands, expressions) + _measure(structs, tags, expressions, trailer)
    has_length = "cLength" in expressions
    # A condition on the file's header alone holds at every byte, so it recognises no record.
    has_sync = "cSync" in expressions and not operands.reads_only_file(expressions["cSync"])
    sizes = {struct.size + trailer for struct in structs.values()}
    if has_length and operands.reads_only_file(expressions["cLength"]):
        sizes = {LONGEST}  # until `RawLayout.of_file` knows the one size of a file's records
    elif has_length:
        length = find_constant(operands, expressions["cLength"])
        sizes = set() if length is None else {min(max(length, 1), LONGEST)}
    record_size = min(sizes) if len(sizes) == 1 and LONGEST not in sizes else 0
    if checksum is not None:
        source = functions + checksum_to_function(checksum, TABLES) + _COMMON + _BY_PROOF
        proof = checksum.width // 8
        kernel = _compile(source, FRAME=frame_size, HAS_STEP=False, PROOF=proof, UNCHECKED=checksum.bytes_after)
        return Framing(frame_size, kernel, True, tables=checksum_to_tables(checksum), record_size=record_size)
    if has_sync and len(sizes) == 1 and not asks_for_equality(operands, expressions["cSync"]):
        source = f"{functions}@within\ndef is_sound(at, size, scratch):\n    return True\n\n{_COMMON}{_BY_PROOF}"
        kernel = _compile(source, FRAME=frame_size, HAS_STEP=True, PROOF=CERTAIN, UNCHECKED=0)
        return Framing(frame_size, kernel, True, min(sizes), record_size=record_size)
    source = functions + _COMMON + _BY_POINTS
    # Records that are only an array have no frame, and their numbers may well all be -1.
    is_array = "cSync" not in expressions and not any(struct.size for struct in structs.values())
    kernel = _compile(source, FRAME=frame_size, HAS_SYNC=has_sync, MAY_COVER=has_sync and has_length, IS_ARRAY=is_array)
    is_searchable = has_sync and not operands.file_may_decide(expressions["cSync"])
    return Framing(frame_size, kernel, is_searchable, record_size=record_size)


def _compile(source: str, **given: int) -> Kernel:
    constants = {"IS_ARRAY": False, **given}
    return compile_kernel(re.sub(rf"\b({'|'.join(constants)})\b", lambda name: str(constants[name[0]]), source))


def _measure(
    structs: Mapping[int, CStruct], tags: Mapping[int, int], expressions: Mapping[str, str], trailer: int
) -> str:
    """The function that gives the length of the record at a frame; 0 if the frame is not valid."""

    def choose(number: int) -> str:
        struct = structs[number]
        whole = struct.size + (struct.flexible.trailer if struct.flexible else trailer * ("cLength" not in expressions))
        least = whole if struct.short_records is None else f"FRAME + {struct.short_records.trailer}"
        most = LONGEST if struct.flexible else whole + max(SPARE, trailer)
        return f"number = {number}; least = {least}; whole = {whole}; most = {most}"

    is_synced = "cSync(at, scratch) and load_int64(scratch) != 0" if "cSync" in expressions else "True"
    lines = ["@within", "def is_synced(at, scratch):", f"    return {is_synced}", "", ""]
    lines += ["@within", "def measure(at, scratch):", f"    store_int64(scratch + {POINTS}, 0)"]
    lines += ["    if not is_synced(at, scratch):", "        return 0"]
    if "cTag" in expressions:
        lines += ["    if not cTag(at, scratch):", "        return 0", "    tag = load_int64(scratch)"]
        lines += [f"    number = {OTHER_TAG}; least = 0; whole = 0; most = 0"]
        lines += [f"    if tag == {tag}: {choose(number)}" for tag, number in tags.items()]
        lines += ["    points = 1 if number < 0 else 2"]
    else:
        lines += [f"    {choose(min(structs))}", "    points = 1"]
    if "cLength" in expressions:
        lines += ["    if not cLength(at, scratch):", "        return 0", "    size = load_int64(scratch)"]
        lines += ["    points += 1 if points == 2 and whole <= size <= most else 0"]
    else:
        lines += ["    size = least"]
    results = ((NUMBER, "number"), (POINTS, "points"), (LEAST, "least"), (MOST, "most"))
    lines += [f"    store_int64(scratch + {place}, {name})" for place, name in results]
    return "\n".join([*lines, f"    return size if FRAME <= size <= {LONGEST} else 0", "", ""])
