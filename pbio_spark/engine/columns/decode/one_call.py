"""`OneCallDecoder`: the data items of a small message -> a record batch, with one call of machine code.

For a hundred records, `Decoder` spends far more time in Python than in its kernels. Here one kernel does that work:

1. It divides a block of memory among all buffers, and points the tables of the plan's kernels to them.
2. It runs the walk and these kernels over a *piece* of records at a time, which stays in the processor's cache.
3. It packs the bitmaps, and writes the head that makes the block a record batch of Arrow IPC (see `ipc_layout`).

The elements of each string or list column get the *share* of the message's bytes that they had in the last message, and
a quarter more. If that is too little, the kernel has noted the right shares, and runs again.
"""

from __future__ import annotations

import sys
from collections.abc import Callable, Sequence

import numpy as np
import pyarrow as pa

from ecode.native import Table, compile_kernel, loads
from pbio_spark.engine.columns.arrays import HAS_HIGH_BITS
from pbio_spark.engine.columns.decode.assemble import build_absent
from pbio_spark.engine.columns.decode.buffers import BATCH_ALLOWANCE, Key, size_of
from pbio_spark.engine.columns.decode.compiled import CompiledPlan, LevelKernel
from pbio_spark.engine.columns.decode.generate import HEADER
from pbio_spark.engine.columns.decode.ipc_layout import ARRAYS_AT, BODY_SIZE_AT, ROWS_AT, IpcLayout, locate_array
from pbio_spark.engine.columns.decode.plan import Absent, Filled
from pbio_spark.engine.columns.decode.steps import WalkCall
from pbio_spark.wire import EXPANSION_ROOM, VALUE_COST
from pbio_spark.wire.images import align

_PIECE = 128
"""How many records the walk finds at a time."""

_DONE, _NOT_ASCII, _SHORT, _BAD = range(4)

# A *cell* is the address of a table entry with a buffer's address or a count. A *place* is an offset in the head.
_LISTS = ("calls", "call_count", "buffers", "buffer_count", "bitmaps", "bitmap_count")
_KNOWN = ("head", "head_size", "array_count", "walk", "status", "visited", "cost")
_TABLE = ("data", "length", "block", "shares", *_KNOWN, *_LISTS)
_CALL = ("entry", "own")
_BUFFER = ("cell", "place", "per_record", "share", "capacity_cell", "used_cell", "item_size", "array_place", "is_text")
_BITMAP = ("target_cell", "nulls_place", "first_cell", "first_mask", "first_wanted", "cell", "mask", "wanted")


def _in_header(name: str) -> str:
    return f"own + {8 * HEADER.index(name)}"


_SOURCE = f"""{HAS_HIGH_BITS}
@inline
def place_buffer(row, block, body, at, count, length):
{loads(_BUFFER, "row")}
    size = per_record * (count + 1)
    if item_size != 0:
        size = (share * length >> 10) + 64
        store_int64(capacity_cell, size // item_size)
    store_int64(cell, at)
    if place != 0:
        store_int64(block + place, at - body)
        store_int64(block + place + 8, size)
    return at + ((size + 63) & -64)

@inline
def run_piece(row, done, stop, walk, status, visited):
{loads(_CALL, "row")}
{loads(("starts", "ends"), "walk", WalkCall._fields)}
    store_int64({_in_header("at")}, starts - 8 * done)
    store_int64({_in_header("starts")}, starts - 8 * done)
    store_int64({_in_header("ends")}, ends - 8 * done)
    store_int64({_in_header("status")}, status - 4 * done)
    store_int64({_in_header("visited")}, visited - 8 * done)
    store_int64({_in_header("first")}, done)
    return call_kernel(entry, stop, own)

@inline
def finish_elements(row, block, length):
{loads(_BUFFER, "row")}
    if item_size == 0:
        return {_DONE}
    used = load_int64(used_cell)
    store_int64(row + {8 * _BUFFER.index("share")}, used * item_size * 1280 // length + 1)
    if used > load_int64(capacity_cell):
        return {_SHORT}
    store_int64(block + place + 8, used * item_size)
    if array_place != 0:
        store_int64(block + array_place, used)
    if is_text != 0:
        return has_high_bits(load_int64(cell), used)
    return {_DONE}

@inline
def pack_bitmap(row, block, count):
{loads(_BITMAP, "row")}
    first, second, target = load_int64(first_cell), load_int64(cell), load_int64(target_cell)
    ones = 0
    for i in range(count):
        holds = (as_int64(load_uint8(first + i)) & first_mask) == first_wanted
        ones += as_int64(holds & ((as_int64(load_uint8(second + i)) & mask) == wanted))
    if nulls_place != 0:
        store_int64(block + nulls_place, count - ones)
        if ones == count:
            return 0
    zero(target, (count + 7) >> 3)
    for i in range(count):
        holds = (as_int64(load_uint8(first + i)) & first_mask) == first_wanted
        bit = as_int64(holds & ((as_int64(load_uint8(second + i)) & mask) == wanted))
        store_uint8(target + (i >> 3), as_int64(load_uint8(target + (i >> 3))) | bit << (i & 7))
    return 0

def kernel(count, table):
{loads(_TABLE)}
{loads(WalkCall._fields, "walk")}
    copy(block, head, head_size)
    store_int64(block + {ROWS_AT}, count)
    for i in range(array_count):
        store_int64(block + {ARRAYS_AT} + 16 * i, count)
    at = body = block + head_size
    for i in range(buffer_count):
        at = place_buffer(buffers + {8 * len(_BUFFER)} * i, block, body, at, count, length)
    store_int64(block + {BODY_SIZE_AT}, at - body)

    store_int64(data_at, data)
    store_int64(length_at, length)
    store_int64(position_at, 0)
    done = 0
    while done < count:
        found = min(count - done, {_PIECE})
        store_int64(count_at, 0)
        ignored = call_kernel(entry, found, of_call)
        bad = load_int64(count_at) - found
        for i in range(found):
            bad |= as_int64(load_uint8(rights + i)) ^ 1
            store_int32(status + 4 * i, 0)
            store_int64(visited + 8 * i, cost)
        if bad != 0:
            return {_BAD}
        for i in range(call_count):
            ignored = run_piece(calls + {8 * len(_CALL)} * i, done, done + found, walk, status, visited)
        for i in range(found):
            bad |= as_int64(load_int32(status + 4 * i))
        if bad != 0:
            return {_BAD}
        done += found
    if load_int64(position_at) != length:
        return {_BAD}

    outcome = shares = 0
    for i in range(buffer_count):
        row = buffers + {8 * len(_BUFFER)} * i
        outcome = max(outcome, finish_elements(row, block, length))
        shares += load_int64(row + {8 * _BUFFER.index("share")})
    store_int64(table + {8 * _TABLE.index("shares")}, shares)
    for i in range(bitmap_count):
        ignored = pack_bitmap(bitmaps + {8 * len(_BITMAP)} * i, block, count)
    return outcome
"""


class OneCallDecoder:
    """Decodes the records of one format, for one thread at a time."""

    def __init__(self, compiled: CompiledPlan, to_walk: Callable[[int], WalkCall], schema: pa.Schema) -> None:
        """Raises NotImplementedError for a plan that needs `Decoder`.

        Args:
            to_walk: the method `to_call` of a walker that knows only this format, and has no other work.
            schema: that of the batches.
        """
        plan, layout = compiled.plan, IpcLayout()
        cost = VALUE_COST * plan.parts
        if len(compiled.levels) != 1 or cost > EXPANSION_ROOM or sys.byteorder != "little":
            raise NotImplementedError
        self._schema = schema
        self._absent = [(at, node) for at, node in enumerate(plan.nodes) if isinstance(node, Absent)]
        stored = [at for at, node in enumerate(plan.nodes) if not isinstance(node, Absent)]
        self._stored_schema = pa.schema([schema.field(at) for at in stored])
        for at in stored:
            layout.add(plan.nodes[at])
        if not stored or plan.schema.types != schema.types or any(len(one.conditions) > 2 for one in layout.bitmaps):
            raise NotImplementedError

        self._to_walk = to_walk  # which keeps the memory of the walk alive
        self._cells: dict[Key, int] = {}
        self._tables: list[Table] = []
        calls = [self._add_call(kernel, align(plan.size)) for kernel in compiled.levels[0].kernels]
        nodes = {node.number: node for node in compiled.levels[0].level.nodes}
        buffers = [self._describe(nodes[key[0]], key, layout) for key in self._cells if key[1] not in _COUNTS]
        bitmaps = self._add_bitmaps(layout, buffers)
        head = np.frombuffer(layout.to_head(), np.uint8)
        self._record_bytes = sum(row[_BUFFER.index("per_record")] for row in buffers)
        self._least_bytes = len(head) + self._record_bytes + 128 * len(buffers)

        scratch = np.zeros(_PIECE, np.int32), np.zeros(_PIECE, np.int64)
        lists = [entry for rows in (calls, buffers, bitmaps) for entry in (np.array(rows or [0], np.int64), len(rows))]
        known = head, len(head), layout.array_count, np.array(to_walk(_PIECE), np.int64)
        self._table = Table([0, 0, 0, 0, *known, *scratch, cost, *lists])
        self._kernel = compile_kernel(_SOURCE).load()

    def _add_call(self, kernel: LevelKernel, min_slot: int) -> tuple[int, int]:
        """Make the table of one of the plan's kernels, and note its cells."""
        header = [min_slot if name == "minimum" else 0 for name in HEADER]
        table = Table([*header, *(entry if isinstance(entry, int) else 0 for entry in kernel.text.entries)])
        self._tables.append(table)
        for at, entry in enumerate(kernel.text.entries, len(HEADER)):
            if not isinstance(entry, int):
                self._cells[entry] = table.address + 8 * at
        return kernel.kernel.address, table.address

    def _describe(self, node: Filled, key: Key, layout: IpcLayout) -> Sequence[int]:
        """Return the row `_BUFFER` of a buffer that a kernel fills."""
        size, is_per_element = size_of(node, key[1])
        if not is_per_element:
            return self._cells[key], layout.locate_buffer(key), size, 0, 0, 0, 0, 0, 0
        counts = self._cells[node.number, "capacity"], self._cells[node.number, "used"]
        elements = layout.element_arrays.get(node.number)
        array_place = 0 if elements is None else locate_array(elements)
        is_text = pa.types.is_string(node.type)
        return self._cells[key], layout.locate_buffer(key), 0, 0, *counts, size, array_place, is_text

    def _add_bitmaps(self, layout: IpcLayout, buffers: list[Sequence[int]]) -> list[Sequence[int]]:
        """Add the buffers of the bitmaps to `buffers`, and return their rows `_BITMAP`."""
        self._tables.append(cells := Table([0] * len(layout.bitmaps)))
        rows: list[Sequence[int]] = []
        for number, (key, conditions, array) in enumerate(layout.bitmaps):
            cell = cells.address + 8 * number
            buffers.append((cell, layout.locate_buffer(key), 1, 0, 0, 0, 0, 0, 0))
            row = [cell, 0 if array is None else locate_array(array) + 8]
            for condition in (conditions[0], conditions[-1]):
                row += self._cells[condition.key], condition.mask, condition.wanted
            rows.append(row)
        return rows

    def decode(self, items: bytes | memoryview, count: int) -> pa.RecordBatch | None:
        """Return the batch of `count` data items, at least one; None if `Decoder` must say what is wrong with them."""
        numbers, length = self._table.numbers, len(items)
        for _ in range(2):
            size = self._least_bytes + self._record_bytes * count + (numbers[3] * length >> 10)
            if size > BATCH_ALLOWANCE:
                return None
            block = pa.allocate_buffer(size)
            numbers[0], numbers[1], numbers[2] = pa.py_buffer(items).address, length, block.address
            if (outcome := self._kernel(count, self._table.address)) != _SHORT:
                break
        if outcome > _NOT_ASCII:
            return None
        batch = pa.ipc.read_record_batch(block, self._stored_schema)
        if outcome == _NOT_ASCII and not _is_utf8(batch):
            return None
        if self._absent:
            columns = batch.columns
            for at, node in self._absent:
                columns.insert(at, build_absent(node, count))
            return pa.RecordBatch.from_arrays(columns, schema=self._schema)
        return batch


_COUNTS = ("capacity", "used", "lists")


def _is_utf8(batch: pa.RecordBatch) -> bool:
    try:
        batch.validate(full=True)
    except pa.ArrowInvalid:
        return False
    return True
