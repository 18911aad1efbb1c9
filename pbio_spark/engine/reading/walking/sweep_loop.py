"""The compiled loop of a sweep, and the tables with which `sweep` calls it.

The loop reads a file window by window. `hash_window` adds each to the file's `BlockCheck`, and these steps follow:

1. `sort_records` checks each header by the walk's rules, and appends the record to the *list* of its lane. A list has
   the start, the end and the number of each record, in three arrays that are `APART` bytes apart.
2. `apply_bounds` drops the records from a list that certainly do not meet the predicate.
3. `make_calls` runs the lane's programs and kernels over the rest. They append to their columns.
4. `order_rows` notes which record each new row is of, if the rows of lanes must be merged or need their places.

The loop takes a record only if another one that it can take, or the end of the part, follows. Otherwise the record may
be torn, which `Chunker` decides.
"""

from __future__ import annotations

from collections.abc import Sequence
from functools import cache
from textwrap import indent

from ecode.native import Kernel, compile_kernel, loads
from pbio_spark.engine.columns import KernelCall
from pbio_spark.engine.reading.walking.bounds import FieldBound
from pbio_spark.engine.reading.walking.walk import (
    CHECK_HEADER,
    FIND_FORMAT,
    LOAD_FORMAT,
    LOAD_HEAD,
    LOOKUP,
    MEASURE_OTHER_ITEM,
    PREFETCH,
    RECORD_HEAD,
)
from pbio_spark.wire.block_check import OF_CHECK

LARGEST_WINDOW = 256 << 10
APART = LARGEST_WINDOW // 2 + 320
"""An array has 8 bytes for each record of a window, whose item has at least 16. The rest keeps the arrays in different
sets of the cache."""
LANE_BITS = 4
_RUN = 8
"""After so many records of one format, the loop expects more of them."""

OF_CALL = ("offset", "count", "fed", "rows", "windows", "last_window", "end", "pause", "limits", "last_limit")
"""These entries come first in the table, and the loop updates the first five.

offset, end, pause   in the file: the next item, the end of the part, and where the call ends at the latest
count, fed, rows     the records that it has taken, those of them that bounds have let pass, and the ordered rows
windows, last_window where it notes the offset of each window, and the number of records before it
limits, last_limit   the `Steps.limits` of all lanes
"""
OF_OUTPUT = ("order", "kept", "offsets", "afters", "numbers", "counts")
"""These arrays follow. Only the last is never 0.

order, kept                for each row in the order of the file: its index among those of all lanes, and its record
offsets, afters, numbers   `ItemPlaces`
counts                     the records of each format
"""
OF_SWEEP = ("descriptor", "check", "size", "data", "scratch", "lanes", "last_lane", "lane_of", *LOOKUP)
"""These entries come last, and stay the same for all calls.

descriptor, check     `SweptFile`
size, data, scratch   the window, and two arrays that each step may use
lanes, last_lane      the rows of `OF_LANE`. The last lane has the records that are not selected, and gives no rows.
lane_of               the address of the lane of each format, or 0. The entry before the first is 0, for unknown IDs.
"""
OF_LANE = ("lane_rows", "cursor", "listed", "bound", "last_bound", "call", "last_call")
"""A lane has its number of rows so far, the end and the start of its list, its `FieldBound`s and its `KernelCall`s."""

_TABLE = (*OF_CALL, *OF_OUTPUT, *OF_SWEEP)
_LANE_BYTES = 8 * len(OF_LANE)
_CURSOR = 8 * OF_LANE.index("cursor")


def _load(names: Sequence[str], address: str, depth: int, layout: Sequence[str] = ()) -> str:
    return _indent(loads(names, address, layout), depth - 1)


def _indent(text: str, depth: int) -> str:
    return indent(text, "    " * depth)


def _entry(name: str) -> str:
    return f"table + {8 * _TABLE.index(name)}"


def _move(source: str, target: str, depth: int) -> str:
    """Write the statements that move a record within the list of a lane."""
    arrays = (f"listed + {number * APART}" for number in range(3))
    lines = (f"store_int64({array} + 8 * {target}, load_int64({array} + 8 * {source}))" for array in arrays)
    return _indent("\n".join(lines), depth)


_APPEND = f"""\
store_int64(cursor, record + header)
store_int64(cursor + {APART}, record + extent)
store_int64(cursor + {2 * APART}, taken)"""

_SORT = f"""
@early
def take_run(item, stop, form, cursor, taken, room):
    first = load_int64(form)
    last_word = load_int64(form + 8) - {4 << 32}  # No word equals it unless the ID has 12 bytes.
{_indent(LOAD_FORMAT, 1)}
    while taken <= room:
        extent = {LOAD_HEAD} - {RECORD_HEAD}
        record = item + 8
        if load_int64(record) ^ first | load_uint32(record + 8) ^ last_word != 0:
            break
{_indent(CHECK_HEADER, 2)}
        if (stated != body) | (record + extent > stop):
            break
{_indent(PREFETCH, 2)}
{_indent(_APPEND, 2)}
        item = record + extent
        cursor += 8
        taken += 1
    return cursor


@early
def sort_records(stop, room, table):
{_load(("offset", "count", "end", "data", "lane_of", *LOOKUP), "table", 1, _TABLE)}
{_load(("offsets", "afters", "numbers", "counts"), "table", 1, _TABLE)}
    item = last_item = data
    taken = streak = 0
    last = -1
    while (taken <= room) & (stop - item >= 8):
        head = {LOAD_HEAD}
        extent = head - {RECORD_HEAD}
        if extent >> 48 != 0:
{_indent(MEASURE_OTHER_ITEM, 3)}
            if (size == 0) | (size > stop - item):
                break
            item += size
            continue
        record = item + 8
        if extent > stop - record:
            break
{_indent(PREFETCH, 2)}
{_indent(FIND_FORMAT, 2)}
        lane = load_int64(lane_of + 8 * which)
{_indent(CHECK_HEADER, 2)}
        if (lane == 0) | (stated != body):
            break
        cursor = load_int64(lane + {_CURSOR})
{_indent(_APPEND, 2)}
        after = cursor + 8
        streak = (streak + 1) * as_int64(which == last)
        last, last_item, item = which, item, record + extent
        if offsets != 0:
            store_int64(offsets + 8 * (count + taken), offset + last_item - data)
            store_int64(afters + 8 * (count + taken), offset + item - data)
            store_int32(numbers + 4 * (count + taken), which)
        elif streak >= {_RUN}:
            after = take_run(item, stop, form, after, taken + 1, room)
            last_item = load_int64(after - 8) - header - 8
            item = load_int64(after - 8 + {APART})
        store_int64(lane + {_CURSOR}, after)
        store_int64(counts + 8 * which, load_int64(counts + 8 * which) + (after - cursor >> 3))
        taken += after - cursor >> 3
    if (taken > 0) & ((taken > room) | (offset + item - data < end)):
        lane = load_int64(lane_of + 8 * last)
        store_int64(lane + {_CURSOR}, load_int64(lane + {_CURSOR}) - 8)
        store_int64(counts + 8 * last, load_int64(counts + 8 * last) - 1)
        item = last_item
        taken -= 1
    return taken, item - data
"""

_BOUND = f"""
@early
def apply_bounds(lane, scratch):
{_load(("cursor", "listed", "bound", "last_bound"), "lane", 1, OF_LANE)}
    left = cursor - listed >> 3
    words = scratch + {APART}
    while bound < last_bound:
{_load(FieldBound._fields, "bound", 2)}
        tested, left = left, 0
        for i in range(tested):
            store_int64(words + 8 * i, load_int64(load_int64(listed + 8 * i) + at))
        for i in range(tested):  # By itself, this loop is vectorised.
            value = load_int64(words + 8 * i) << shift >> shift & bits
            value ^= value >> 63 & flip
            is_kept = (value >= low) & (value <= high) | (value < least) | (value > greatest)
            store_int64(words + 8 * i, as_int64(is_kept))
        for i in range(tested):
            store_int64(scratch + 8 * left, i)
            left += load_int64(words + 8 * i)
        for i in range(left):
            chosen = load_int64(scratch + 8 * i)
{_move("chosen", "i", 3)}
        bound += {8 * len(FieldBound._fields)}
    return left
"""

_CALL = f"""
@early
def make_calls(lane, left, scratch):
{_load(("listed", "call", "last_call"), "lane", 1, OF_LANE)}
    while call < last_call:
{_load(KernelCall._fields, "call", 2)}
        # A kernel numbers records from the start of the batch, and looks only at those of this window.
        first = load_int64(first_at)
        store_int64(starts_at, listed - 8 * first)
        store_int64(ends_at, listed + {APART} - 8 * first)
        checked = left * as_int64(status_at != 0)
        if status_at != 0:
            store_int64(status_at, scratch - 4 * first)
            store_int64(visited_at, scratch + {APART} - 8 * first)
        if base_cost >= 0:
            zero(scratch, 4 * checked)
            for i in range(checked):
                store_int64(scratch + {APART} + 8 * i, base_cost)
        failure = call_kernel(entry, first + left, of_call)
        for i in range(checked):
            failure |= load_uint32(scratch + 4 * i)
        if failure != 0:
            return -1
        store_int64(first_at, first + left)
        if passed != 0:
            tested, left = left, 0
            for i in range(tested):
{_move("i", "left", 4)}
                left += load_uint8(passed + first + i)
        call += {8 * len(KernelCall._fields)}
    return left
"""

# Until the call ends, `order` has the index of a row in its lane, and in the low bits the number of the lane plus one.
_ORDER = f"""
@early
def order_rows(taken, table):
{_load(("count", "rows", "order", "kept", "scratch", "lanes", "last_lane"), "table", 1, _TABLE)}
    zero(scratch, 8 * taken)
    for number in range((last_lane - lanes) // {_LANE_BYTES}):
{_load(("lane_rows", "cursor", "listed"), f"lanes + {_LANE_BYTES} * number", 2, OF_LANE)}
        left = cursor - listed >> 3
        for i in range(left):
            row = lane_rows - left + i << {LANE_BITS} | number + 1
            store_int64(scratch + 8 * load_int64(listed + {2 * APART} + 8 * i), row)
    for i in range(taken):
        row = load_int64(scratch + 8 * i)
        store_int64(order + 8 * rows, row)
        store_int64(kept + 8 * rows, count + i)
        rows += as_int64(row != 0)
    store_int64({_entry("rows")}, rows)
    return 0


@early
def finish_order(table):
{_load(("rows", "order", "scratch", "lanes", "last_lane"), "table", 1, _TABLE)}
    before = 0
    for number in range((last_lane - lanes) // {_LANE_BYTES}):
        store_int64(scratch + 8 * number + 8, before)
        before += load_int64(lanes + {_LANE_BYTES} * number)
    for i in range(rows):
        row = load_int64(order + 8 * i)
        store_int64(order + 8 * i, (row >> {LANE_BITS}) + load_int64(scratch + 8 * (row & {(1 << LANE_BITS) - 1})))
    return 0
"""

# At a block that does not match it stays, so that the check raises the error.
_HASH = f"""
@early
def hash_window(check, offset, data, after):
{_load(OF_CHECK, "check", 1)}
    while (block < blocks) & (offset <= position) & (position < after):
        block_end = load_int64(sums + 16 * block)
        stop = min(block_end, after)
        call_c(update, state, data + position - offset, stop - position)
        position = stop
        if stop == block_end:
            if call_c(digest, state, 0, 0) != load_int64(sums + 16 * block + 8):
                break
            call_c(reset, state, 0, 0)
            block += 1
    store_int64(check, position)
    store_int64(check + 8, block)
    return 0
"""

SOURCE = f"""{_HASH}
{_SORT}
{_BOUND}
{_CALL}
{_ORDER}

def kernel(most, table):
{_load(_TABLE[: _TABLE.index("lane_of")], "table", 1, _TABLE)}
    room = most
    while (room > 0) & (offset < pause):
        for lane in range(lanes, last_lane + 1, {_LANE_BYTES}):
            store_int64(lane + {_CURSOR}, load_int64(lane + {8 * OF_LANE.index("listed")}))
        filled = read_at(descriptor, data, min(size, end - offset), offset)
        if check != 0:
            hash_window(check, offset, data, offset + filled)
        taken, used = sort_records(data + filled, room, table)
        if taken == 0:
            break
        store_int64(windows, offset)
        store_int64(windows + 8, count)
        windows += 16
        offset += used
        store_int64({_entry("offset")}, offset)
        for lane in range(lanes, last_lane, {_LANE_BYTES}):
            left = apply_bounds(lane, scratch)
            fed += left
            left = make_calls(lane, left, scratch)
            if left < 0:
                return 1
            store_int64(lane, load_int64(lane) + left)
            store_int64(lane + {_CURSOR}, load_int64(lane + {8 * OF_LANE.index("listed")}) + 8 * left)
        if order != 0:
            order_rows(taken, table)
        count += taken
        store_int64({_entry("count")}, count)
        # A window that has used up the room ends the call: the next would be read for few records.
        room = 0 if taken == room else most - (count if offsets != 0 else fed)
        for limit in range(limits, last_limit, 16):
            if load_int64(load_int64(limit)) > load_int64(limit + 8):
                room = 0
        if windows == last_window:
            break
    finish_order(table)
    store_int64({_entry("fed")}, fed)
    store_int64({_entry("windows")}, windows)
    return 0
"""


@cache
def sweep_kernel() -> Kernel:
    """Compile the loop. Its count limits the records that reach the calls, and it returns 1 if a call has failed."""
    return compile_kernel(SOURCE)
