"""The output of kernels -> Arrow arrays of exactly the wanted types."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING, TypeAlias

import numpy as np
import numpy.typing as npt
import pyarrow as pa

from pbio_spark.columns.arrays import Mask, build_symbols, build_text, intersect
from pbio_spark.columns.decode.fill import has_validity
from pbio_spark.columns.decode.plan import (
    Absent,
    Chars,
    Deref,
    Filled,
    Items,
    Masked,
    Node,
    Plan,
    Scalar,
    Structure,
    Text,
    is_contiguous,
)
from pbio_spark.values.lists import bitmap, nest, shape_lengths

if TYPE_CHECKING:
    from pbio_spark.columns.decode.runner import Outputs

Rows: TypeAlias = npt.NDArray[np.int32]


def assemble(
    plan: Plan, type_: pa.StructType, count: int, outputs: Outputs, status: npt.NDArray[np.int32]
) -> pa.RecordBatch:
    """The record batch of a plan's outputs. Marks records whose text is not UTF-8 in `status`.

    Args:
        type_: of the plan's schema: its columns with their nullability.
    """
    assembler = _Assembler(outputs, status)
    arrays = [assembler.build(node, count, None, None) for node in plan.nodes]
    # Not from_arrays(names=...): the batch must carry the schema's nullability, and have rows without columns.
    return pa.RecordBatch.from_struct_array(pa.Array.from_buffers(type_, count, [None], children=arrays))


class _Assembler:
    def __init__(self, outputs: Outputs, status: npt.NDArray[np.int32]) -> None:
        self.outputs = outputs
        self.status = status

    def build(self, node: Node, count: int, present: Mask | None, rows: Rows | None) -> pa.Array:
        """The array of a node.

        Args:
            count: the number of places of its level.
            present: which places are not empty; None: all.
            rows: the record that each place belongs to; None at the root.
        """
        outputs = self.outputs
        match node:
            case Scalar():
                return self._numbers(node, count, outputs.blocks[node.number, "values"], present, rows)
            case Text() | Chars():
                return self._text(node, count, self._valid(node, count, present), rows)
            case Items():
                return self._lists(node, count, self._valid(node, count, present), rows)
            case Structure(type=type_, nodes=nodes):
                children = [self.build(child, count, present, rows) for child in nodes]
                return pa.Array.from_buffers(type_, count, [bitmap(present)], children=children)
            case Masked(flags=flags, bit=bit, node=inner):
                is_set = outputs.array((flags.number, "values"), np.uint8, count) >> bit & 1
                return self.build(inner, count, intersect(is_set == 0, present), rows)
            case Deref():
                there = intersect(outputs.array((node.number, "addresses"), np.int64, count) != 0, present)
                return self.build(node.target, count, there, outputs.rows[node.number])
            case Absent(type=type_, value=None):
                return pa.nulls(count, type_)
            case Absent(type=type_, value=value):
                return pa.repeat(pa.scalar(value, type_), count)

    def _valid(self, node: Text | Chars | Items, count: int, present: Mask | None) -> Mask | None:
        if not has_validity(node):
            return present
        return intersect(self.outputs.array((node.number, "valid"), np.bool_, count), present)

    def _text(self, node: Text | Chars, count: int, valid: Mask | None, rows: Rows | None) -> pa.Array:
        blocks, used = self.outputs.blocks, self.outputs.used[node.number]
        data = blocks[node.number, "data"].slice(0, used)
        array, bad = build_text([bitmap(valid), blocks[node.number, "offsets"], data], count, node.type)
        self._mark(node, bad, rows)
        return array

    def _lists(self, node: Items, count: int, valid: Mask | None, rows: Rows | None) -> pa.Array:
        outputs, number = self.outputs, node.number
        used, offsets = outputs.used[number], outputs.blocks[number, "offsets"]
        marked = None if node.marks is None else self._marked(node.marks, used, offsets, count)
        if is_contiguous(node):
            assert isinstance(node.item, Scalar)
            owners = None
            if node.item.symbols or node.item.conversion.is_checked:
                lengths = np.diff(np.frombuffer(offsets, np.int32, count + 1)).astype(np.int64)
                owners = np.repeat(np.arange(count, dtype=np.int32) if rows is None else rows, lengths)
            items = self._numbers(node.item, used, outputs.blocks[number, "data"], marked, owners)
        else:
            items = self.build(node.item, used, marked, outputs.rows[number])
        if len(node.extents) > 1:
            extents = [outputs.array((number, f"extents{d}"), np.int32, count) for d in range(len(node.extents))]
            return nest(items, shape_lengths(extents), node.type, valid)
        return pa.Array.from_buffers(node.type, count, [bitmap(valid), offsets], children=[items])

    def _marked(self, marks: Items, used: int, offsets: pa.Buffer, count: int) -> Mask | None:
        """Which elements of all arrays are not null; without marks, all."""
        outputs, number = self.outputs, marks.number
        if not outputs.used[number]:
            return None
        lengths, marked = (
            np.diff(np.frombuffer(buffer, np.int32, count + 1)).astype(np.int64)
            for buffer in (offsets, outputs.blocks[number, "offsets"])
        )
        is_marked = marked == lengths
        said = outputs.array((number, "data"), np.uint8, outputs.used[number])[np.repeat(is_marked, marked)]
        there = np.ones(used, np.bool_)
        there[np.repeat(is_marked, lengths)] = said == 0
        return there

    def _numbers(
        self,
        node: Scalar,
        count: int,
        values: pa.Buffer,
        present: Mask | None,
        rows: Rows | None,
    ) -> pa.Array:
        validity = bitmap(present)
        if node.is_as_stored:
            return pa.Array.from_buffers(node.type, count, [validity, values])
        if node.symbols:
            array, unknown = build_symbols(np.frombuffer(values, np.int64, count), node.symbols, node.type, present)
            self._mark(node, unknown, rows)
            return array
        if pa.types.is_boolean(node.type):
            bits = np.packbits(np.frombuffer(values, np.bool_, count), bitorder="little")
            return pa.Array.from_buffers(node.type, count, [validity, pa.py_buffer(bits)])
        if node.store == "binary":
            offsets = np.arange(0, 8 * count + 1, 8, dtype=np.int32)
            return pa.Array.from_buffers(node.type, count, [validity, pa.py_buffer(offsets), values])
        array, bad = node.conversion.stored_to_array(values, count, validity)
        if bad is not None:
            self._mark(node, np.flatnonzero(bad if present is None else bad & present), rows)
        return array

    def _mark(self, node: Filled, places: Sequence[int] | npt.NDArray[np.int64], rows: Rows | None) -> None:
        """Mark the records that own these places as bad."""
        if len(places):
            self.status[places if rows is None else rows[places]] = node.number + 1
