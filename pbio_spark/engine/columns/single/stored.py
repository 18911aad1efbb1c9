"""`StoredColumns`: the kernels of a plan with buffers for one record, and the expression of the row in these."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import numpy as np
import numpy.typing as npt

from ecode.native import Table, compile_kernel, loads
from ecode.native.table import TableEntry, address_of
from pbio_spark.engine.columns.decode.buffers import BATCH_ALLOWANCE, Key, size_of
from pbio_spark.engine.columns.decode.compiled import CompiledPlan
from pbio_spark.engine.columns.decode.decoded import Int64s
from pbio_spark.engine.columns.decode.generate import HEADER, KernelText
from pbio_spark.engine.columns.decode.plan import (
    Absent,
    Chars,
    Deref,
    Items,
    Masked,
    Node,
    Scalar,
    Structure,
    Text,
    codec_of_buffer,
    has_validity,
    stored_size,
)
from pbio_spark.engine.columns.single.text import Conditions, RowText, as_nested, unless_null
from pbio_spark.wire import EXPANSION_ROOM, VALUE_COST
from pbio_spark.wire.images import align

_STEPS = f"""
def kernel(count, table):
{loads(("steps", "status", "visited", "cost"))}
    store_int32(status, 0)
    store_int64(visited, cost)
    for i in range(count):
        step = steps + 32 * i
        places = load_int64(load_int64(step))
        if places > load_int64(step + 8):
            return 1
        if load_int64(step + 16) != 0:
            call_kernel(load_int64(step + 16), places, load_int64(step + 24))
    return as_int64(load_int32(status))
"""
"""A step has the address of a count, the room for it, and a kernel with its table or else zeros."""

_FIRST_ROOM = 64
_ONE = np.ones(1, np.int64)


class StoredColumns:
    """Decodes the record whose addresses are in `starts` and `ends`."""

    def __init__(self, compiled: CompiledPlan, starts: Int64s, ends: Int64s) -> None:
        self._compiled, self._starts, self._ends = compiled, starts, ends
        self._rooms: dict[int, int] = {}
        self._used: dict[int, Int64s] = {}
        self._blocks: dict[Key, npt.NDArray[np.uint8]] = {}
        self._tables: list[Table] = []

    def repeater(self) -> Callable[[], bool | None]:
        """A function that fills new buffers; it returns None if the record is bad, or needs more room."""
        plan, blocks, steps = self._compiled.plan, self._blocks, []
        if VALUE_COST * plan.parts > EXPANSION_ROOM:
            raise NotImplementedError("a record that may expand too far")
        status, visited, self._tables = np.zeros(1, np.int32), np.zeros(1, np.int64), []
        levels: dict[int | None, tuple[int, int]] = {None: (address_of(_ONE), 1)}
        for compiled in self._compiled.levels:
            parent = compiled.level.parent
            count, room = levels[parent]
            at, homes = (
                (self._starts, 0) if parent is None else (blocks[parent, "addresses"], blocks.get((parent, "homes"), 0))
            )
            header: list[TableEntry] = [
                at,
                homes,
                np.zeros(room, np.int32),
                self._starts,
                self._ends,
                status,
                visited,
                align(plan.size),
                0,
                0,
            ]
            for text, kernel in compiled.kernels:
                steps.append((count, room, kernel.address, self._add_table(header, text, room).address))
                for number in (node.number for node in text.nodes):
                    levels[number] = (
                        (address_of(self._used[number]), self._rooms[number]) if number in self._used else (count, room)
                    )
                    steps.append((*levels[number], 0, 0))
        self._tables.append(Table([np.array(steps, np.int64), status, visited, VALUE_COST * plan.parts]))
        call, has_failed = compile_kernel(_STEPS).bind(len(steps), self._tables[-1])
        return lambda: None if call() or has_failed else True

    def enlarge(self) -> bool:
        """Note the room that a `repeater` has lacked, which a new one then has; False if none."""
        counts = {number: int(used[0]) for number, used in self._used.items()}
        rooms = {
            number: 2 * count for number, count in counts.items() if self._rooms[number] < count < BATCH_ALLOWANCE // 32
        }
        self._rooms |= rooms
        return bool(rooms)

    def _add_table(self, header: list[TableEntry], text: KernelText, places: int) -> Table:
        nodes, entries, counts = {node.number: node for node in text.nodes}, header.copy(), dict[int, int]()
        for at, entry in enumerate(text.entries, len(HEADER)):
            if isinstance(entry, int):
                entries.append(entry)
                continue
            number, name = entry
            room = self._rooms.setdefault(number, _FIRST_ROOM)
            if name in ("capacity", "used", "lists"):
                entries.append(room)
                counts |= {number: at} if name == "used" else {}
            else:
                size, is_of_element = size_of(nodes[number], name)
                self._blocks[entry] = np.zeros(size * (room if is_of_element else places + 1), np.uint8)
                entries.append(self._blocks[entry])
        self._tables.append(table := Table(entries))
        self._used |= {number: table.array[at : at + 1] for number, at in counts.items()}
        return table

    def to_row(self, text: RowText) -> str:
        """The expression of the row in the buffers of the last `repeater`."""
        plan, values = self._compiled.plan, _Values(self._blocks, text)
        return text.structure(plan.schema, [values.value(node, "0", ()) for node in plan.nodes])


class _Values:
    def __init__(self, blocks: dict[Key, npt.NDArray[np.uint8]], text: RowText) -> None:
        self._blocks, self._text = blocks, text

    def value(self, node: Node, at: str, present: Conditions, block: Key | None = None) -> str:
        """`block` has the numbers of an array."""
        text = self._text
        if isinstance(node, Text | Chars | Items) and has_validity(node):
            present = (*present, self._read(node.number, "valid", at))
        match node:
            case Absent():
                return text.default(node.value, node.type)
            case Masked(flags, bit, inner):
                return self.value(inner, at, (*present, f"not {self._read(flags.number, 'values', at)} & {1 << bit}"))
            case Deref():
                return self.value(node.target, at, (*present, self._read(node.number, "addresses", at, np.int64)))
            case Structure():
                value = text.structure(node.type, [self.value(part, at, ()) for part in node.nodes])
            case Scalar():
                value = self._number(node, at, block or (node.number, "values"))
            case Text() | Chars():
                data = self._read(node.number, "data", ":".join(self._span(node, at)))
                value = text.string(data, node.type, codec_of_buffer(node))
            case Items():
                axes = range(len(node.extents) if len(node.extents) > 1 else 0)
                extents = [self._read(node.number, f"extents{axis}", at, np.int32) for axis in axes]
                value = as_nested(self._elements(node, at), extents)
        return unless_null(value, present)

    def _number(self, node: Scalar, at: str, block: Key) -> str:
        if node.spares_nulls:
            raise NotImplementedError("a number that only a batch checks")
        if stored_size(node) == 16:
            return self._text.wide_number(self._read(*block, f"16 * {at}:16 * {at} + 16"), node.conversion)
        return self._text.number(self._numbers(node, block), at, node.conversion, node.symbols)

    def _numbers(self, node: Scalar, block: Key) -> npt.NDArray[Any]:
        return self._blocks[block].view("uint64" if node.store == "binary" else node.store)

    def _elements(self, node: Items, at: str) -> str:
        (start, end), item, block = self._span(node, at), node.item, (node.number, "data")
        if isinstance(item, Scalar) and stored_size(item) < 16 and node.marks is None and not item.spares_nulls:
            return self._text.numbers(self._numbers(item, block), start, end, item.conversion, item.symbols)

        def element(index: str) -> str:
            if node.marks is None:
                return self.value(item, index, (), block)
            first, last = self._span(node.marks, at)
            mark = self._read(node.marks.number, "data", f"{first} + {index} - {start}")
            return self.value(item, index, (f"({last} - {first} != {end} - {start} or not {mark})",), block)

        return self._text.elements(node.type, len(node.extents), f"{start}, {end}", element)

    def _span(self, node: Text | Chars | Items, at: str) -> tuple[str, str]:
        return self._read(node.number, "offsets", at, np.int32), self._read(
            node.number, "offsets", f"{at} + 1", np.int32
        )

    def _read(self, number: int, name: str, at: str, kind: type[np.integer[Any]] = np.uint8) -> str:
        return f"{self._text.name(self._blocks[number, name].view(kind).data)}[{at}]"
