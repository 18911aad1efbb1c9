"""`OneCallEncoder`: a small record batch -> its records, with one call of machine code.

For a hundred rows, `Encoder` spends far more time in Python than in its kernel. Here another kernel does that work. It
reads the batch through Arrow's C data interface, fills in the encoder's table as `parts` does, adds up the bytes that
the records may take, and calls the encoder's kernel.
"""

from __future__ import annotations

import array
import ctypes
from typing import NamedTuple

import numpy as np
import pyarrow as pa

from ecode.native import Table, compile_kernel, loads
from pbio_spark.engine.columns.arrays import HAS_HIGH_BITS
from pbio_spark.engine.columns.encode.encoder import Encoder
from pbio_spark.engine.columns.encode.parts import find_room_factors
from pbio_spark.engine.columns.encode.plan import EncodePlan, is_list, is_text, offset_size
from pbio_spark.engine.columns.encode.text import COLUMN, HEADER
from pbio_spark.wire.images import align

_FIXED, _STRUCT, _LIST, _TEXT = range(4)
_SHORT = -1

_TABLE = ("batch", "block", "block_size", "needed", "may_be_unreadable", "entry", "per_row", "columns", "column_count")
"""The encoder's own table follows these entries, and after that comes the scratch memory `_SPAN` of each column."""
_DESCRIPTION = ("parent", "child", "kind", "width", "per_element", "is_checked")
_SPAN = ("array", "shift", "start", "stop")
"""The `ArrowArray` of a column, the offset that its children inherit, and the indices of these that are in use."""
_ARROW_ARRAY = ("length", "null_count", "offset", "n_buffers", "n_children", "buffers", "children")

_SOURCE = f"""{HAS_HIGH_BITS}
@inline
def load_offset(offsets, width, index):
    return as_int64(load_int32(offsets + 4 * index)) if width == 4 else load_int64(offsets + 8 * index)

@inline
def add_column(description, spans, span, entries, table):
{loads(_DESCRIPTION, "description")}
    above = spans + {8 * len(_SPAN)} * parent
{loads(_SPAN, "above")}
    array = load_int64(load_int64(array + {8 * _ARROW_ARRAY.index("children")}) + 8 * child)
{loads(("null_count", "offset", "buffers"), "array", _ARROW_ARRAY)}
    shift += offset
    store_int64(entries, load_int64(buffers) if null_count != 0 else 0)
    store_int64(entries + 8, shift)
    room = 0
    if kind != {_STRUCT}:
        values = load_int64(buffers + 8) + width * shift
        store_int64(entries + 16, values)
        if kind != {_FIXED}:
            if start != stop:
                start, stop = load_offset(values, width, start), load_offset(values, width, stop)
            else:
                start = stop = 0
            shift = 0
            room = per_element * (stop - start)
        if kind == {_TEXT}:
            letters = load_int64(buffers + 16)
            store_int64(entries + 24, letters)
            if (is_checked != 0) and (has_high_bits(letters + start, stop - start) != 0):
                store_int64(table + {8 * _TABLE.index("may_be_unreadable")}, 1)
    store_int64(span, array)
    store_int64(span + 8, shift)
    store_int64(span + 16, start)
    store_int64(span + 24, stop)
    return room

def kernel(count, table):
{loads(_TABLE)}
    inner = table + {8 * len(_TABLE)}
    entries = inner + {8 * len(HEADER)}
    spans = entries + {8 * len(COLUMN)} * column_count
    store_int64(spans, batch)
    store_int64(spans + 8, load_int64(batch + {8 * _ARROW_ARRAY.index("offset")}))
    store_int64(spans + 16, 0)
    store_int64(spans + 24, count)
    room = per_row * count
    for i in range(column_count):
        description = columns + {8 * len(_DESCRIPTION)} * i
        span = spans + {8 * len(_SPAN)} * (i + 1)
        room += add_column(description, spans, span, entries + {8 * len(COLUMN)} * i, table)
    # The offsets of the records come first. Eight bytes follow the records, because padding is written as a whole word.
    needed = 8 * (count + 1) + room + 8
    store_int64(table + {8 * _TABLE.index("needed")}, needed)
    if needed > block_size:
        return {_SHORT}
    store_int64(block, 0)
    store_int64(inner + {8 * HEADER.index("ends")}, block + 8)
    store_int64(inner + {8 * HEADER.index("out")}, block + 8 * (count + 1))
    store_int64(inner + {8 * HEADER.index("limit")}, block + needed - 8)
    return call_kernel(entry, count, inner)
"""

_open_capsule = ctypes.PYFUNCTYPE(ctypes.c_void_p, ctypes.py_object, ctypes.c_char_p)(
    ("PyCapsule_GetPointer", ctypes.pythonapi)
)


class EncodedRows(NamedTuple):
    """Holds the records of a batch, as `Encoded` does, in types that cost less to make.

    Attributes:
        may_be_unreadable: whether `check_readable` has to look at the batch.
    """

    items: memoryview
    offsets: memoryview
    may_be_unreadable: bool


class OneCallEncoder:
    """Encodes batches of the schema of an encoder. Threads may share one."""

    def __init__(self, encoder: Encoder) -> None:
        """Raises NotImplementedError for columns that need `parts`."""
        plan = self.plan = encoder.plan
        per_row, per_element = find_room_factors(plan)
        per_row += 8 * encoder.wrap + plan.format.header_size + align(len(plan.blank))
        has_symbols = any(node is not None and node.notes.symbols for _, nodes in plan.checked for node in nodes)
        columns = np.array(_describe_columns(plan, per_element) or [(0,)], np.int64)
        constants = np.frombuffer(encoder.constants, np.uint8)
        own = 0, 0, 0, 0, int(has_symbols), encoder.kernel.address, per_row, columns, len(plan.columns)
        inner = [constants if name == "constants" else 0 for name in HEADER]
        rest = [0] * (len(COLUMN) * len(plan.columns) + len(_SPAN) * (len(plan.columns) + 1))
        self._table = Table([*own, *inner, *rest])
        self._kernel = compile_kernel(_SOURCE).load()
        self._row_bytes = 0
        """What a row of the last batch has needed."""

    def encode(self, batch: pa.RecordBatch) -> EncodedRows | None:
        """Return the records of a batch with rows; None if `Encoder` must say what is wrong with it."""
        count, capsule = batch.num_rows, batch.__arrow_c_array__()[1]
        numbers = array.array("q", self._table.numbers)  # a copy for each call, since the kernel releases the GIL
        numbers[0] = _open_capsule(capsule, b"arrow_array")
        numbers[3] = min(self._row_bytes * count * 9 // 8, _LARGEST_GUESS)
        outcome = _SHORT
        while outcome == _SHORT:
            block = pa.allocate_buffer(numbers[3])
            numbers[1], numbers[2] = block.address, numbers[3]
            outcome = self._kernel(count, numbers.buffer_info()[0])
        self._row_bytes = numbers[3] // count + 1
        if outcome:
            return None
        memory, start = memoryview(block).cast("B"), 8 * (count + 1)
        offsets = memory[:start].cast("q")
        return EncodedRows(memory[start : start + offsets[count]], offsets, bool(numbers[4]))


_LARGEST_GUESS = 1 << 16
"""A larger block is allocated only when its size is known: many small rows may follow one large one."""


def _describe_columns(plan: EncodePlan, per_element: list[int]) -> list[tuple[int, ...]]:
    """Return the rows `_DESCRIPTION`, in which the batch itself is parent 0. Raises NotImplementedError."""
    checked = {number for number, _ in plan.checked}
    types: list[pa.DataType] = [pa.struct(plan.schema)]
    are_checked = [False]
    rows: list[tuple[int, ...]] = []
    for column, factor in zip(plan.columns, per_element, strict=True):
        parent, child = 0 if column.parent is None else column.parent + 1, column.child or 0
        types.append(type_ := types[parent].field(child).type)
        are_checked.append(are_checked[parent] if parent else child in checked)
        if column.symbols or pa.types.is_null(type_) or pa.types.is_dictionary(type_):
            raise NotImplementedError
        if pa.types.is_struct(type_):
            kind, width = _STRUCT, 0
        elif is_list(type_) or is_text(type_):
            kind, width = _LIST if is_list(type_) else _TEXT, offset_size(type_)
        else:
            kind, width = _FIXED, type_.bit_width // 8  # none for booleans, which are bits like the validity
        rows.append((parent, child, kind, width, factor, are_checked[-1]))
    return rows
