"""Wraps the buffers that kernels have filled as Arrow arrays, mostly without copying.

It walks the plan from the top, and hands down which values are null. It also makes the checks that are faster on whole
arrays than in a kernel: that text can be decoded, that a number fits its column, and that an enumeration's value has a
name.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from typing import TYPE_CHECKING, TypeAlias

import numpy as np
import numpy.typing as npt
import pyarrow as pa

from pbio_spark.engine.columns.arrays import Mask, build_symbols, build_text, intersect, without_null_keys
from pbio_spark.engine.columns.decode.decoded import NULL_KEY
from pbio_spark.engine.columns.decode.plan import (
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
    codec_of_buffer,
    has_validity,
    is_contiguous,
)
from pbio_spark.engine.values.lists import bitmap, nest, shape_lengths

if TYPE_CHECKING:
    from pbio_spark.engine.columns.decode.buffers import Outputs

Rows: TypeAlias = npt.NDArray[np.int32]


def assemble(
    plan: Plan, type_: pa.StructType, count: int, outputs: Outputs, status: npt.NDArray[np.int32]
) -> pa.RecordBatch:
    """Build a batch of `count` rows, and mark in `status` the records that fail a check.

    Args:
        type_: the plan's schema as a struct type.
    """
    assembler = _Assembler(outputs, status)
    arrays = [assembler.build(node, count, None, None) for node in plan.nodes]
    # Not from_arrays(names=...): the batch must carry the schema's nullability, and have rows without columns.
    return pa.RecordBatch.from_struct_array(pa.Array.from_buffers(type_, count, [None], children=arrays))


def build_absent(node: Absent, count: int) -> pa.Array:
    """Build the array of a column that the format lacks."""
    return pa.nulls(count, node.type) if node.value is None else pa.repeat(pa.scalar(node.value, node.type), count)


class _Assembler:
    def __init__(self, outputs: Outputs, status: npt.NDArray[np.int32]) -> None:
        self.outputs = outputs
        self.status = status

    def build(self, node: Node, count: int, present: Mask | None, rows: Rows | None) -> pa.Array:
        """Build the array of a node.

        Args:
            count: the number of instances of its level.
            present: which instances are not null; None if all.
            rows: the record that each instance belongs to; None at the root.
        """
        outputs = self.outputs
        match node:
            case Scalar():
                return self._numbers(node, count, outputs.buffers[node.number, "values"], present, rows)
            case Text() | Chars():
                return self._text(node, count, self._valid(node, count, present), rows)
            case Items():
                return self._lists(node, count, self._valid(node, count, present), rows)
            case Structure(type=type_, nodes=nodes):
                children = [self.build(child, count, present, rows) for child in nodes]
                return pa.Array.from_buffers(type_, count, [bitmap(present)], children=children)
            case Masked(flags=flags, bit=bit, node=inner):
                null_bit = outputs.array((flags.number, "values"), np.uint8, count) >> bit & 1
                return self.build(inner, count, intersect(null_bit == 0, present), rows)
            case Deref():
                is_present = intersect(outputs.array((node.number, "addresses"), np.int64, count) != 0, present)
                return self.build(node.target, count, is_present, outputs.rows[node.number])
            case Absent():
                return build_absent(node, count)

    def _valid(self, node: Text | Chars | Items, count: int, present: Mask | None) -> Mask | None:
        if not has_validity(node):
            return present
        return intersect(self.outputs.array((node.number, "valid"), np.bool_, count), present)

    def _text(self, node: Text | Chars, count: int, valid: Mask | None, rows: Rows | None) -> pa.Array:
        buffers = self.outputs.buffers
        used = self.outputs.used[node.number]
        data = buffers[node.number, "data"].slice(0, used)
        offsets = buffers[node.number, "offsets"]
        array, bad = build_text([bitmap(valid), offsets, data], count, node.type, codec_of_buffer(node))
        self._mark_bad(node, bad, rows)
        return array

    def _lists(self, node: Items, count: int, valid: Mask | None, rows: Rows | None) -> pa.Array:
        outputs = self.outputs
        number = node.number
        used = outputs.used[number]
        offsets = outputs.buffers[number, "offsets"]
        present = None if node.marks is None else self._present_elements(node.marks, used, offsets, count)
        if is_contiguous(node):
            assert isinstance(node.item, Scalar)
            element_rows = None
            # The record of each element is needed only if an element can be bad.
            if node.item.symbols or node.item.conversion.is_checked:
                lengths = np.diff(np.frombuffer(offsets, np.int32, count + 1)).astype(np.int64)
                element_rows = np.repeat(np.arange(count, dtype=np.int32) if rows is None else rows, lengths)
            items = self._numbers(node.item, used, outputs.buffers[number, "data"], present, element_rows)
        else:
            items = self.build(node.item, used, present, outputs.rows[number])
        if pa.types.is_map(node.type):
            items, keyless = without_null_keys(items)
            self.status[outputs.rows[number][keyless]] = NULL_KEY | (number + 1)
        if len(node.extents) > 1:
            extents = [outputs.array((number, f"extents{axis}"), np.int32, count) for axis in range(len(node.extents))]
            return nest(items, shape_lengths(extents), node.type, valid)
        return pa.Array.from_buffers(node.type, count, [bitmap(valid), offsets], children=[items])

    def _present_elements(self, marks: Items, used: int, offsets: pa.Buffer, count: int) -> Mask | None:
        """Say which of the `used` elements of `count` arrays are not null, or return None if all."""
        outputs = self.outputs
        number = marks.number
        if not outputs.used[number]:
            return None
        lengths = np.diff(np.frombuffer(offsets, np.int32, count + 1)).astype(np.int64)
        mark_offsets = outputs.buffers[number, "offsets"]
        mark_counts = np.diff(np.frombuffer(mark_offsets, np.int32, count + 1)).astype(np.int64)
        # Marks count only for an array that has one for each element.
        is_marked = mark_counts == lengths
        null_marks = outputs.array((number, "data"), np.uint8, outputs.used[number])[np.repeat(is_marked, mark_counts)]
        is_present = np.ones(used, np.bool_)
        is_present[np.repeat(is_marked, lengths)] = null_marks == 0
        return is_present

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
        if node.spares_nulls:
            misfits = ~self.outputs.array((node.number, "valid"), np.bool_, count)
            self._mark_bad(node, np.flatnonzero(misfits if present is None else misfits & present), rows)
            return self._numbers(replace(node, spares_nulls=False), count, values, present, rows)
        if node.symbols:
            array, unknown = build_symbols(np.frombuffer(values, np.int64, count), node.symbols, node.type, present)
            self._mark_bad(node, unknown, rows)
            return array
        if pa.types.is_boolean(node.type):
            bits = np.packbits(np.frombuffer(values, np.bool_, count), bitorder="little")
            return pa.Array.from_buffers(node.type, count, [validity, pa.py_buffer(bits)])
        if node.store == "binary":
            offsets = np.arange(0, 8 * count + 1, 8, dtype=np.int32)
            return pa.Array.from_buffers(node.type, count, [validity, pa.py_buffer(offsets), values])
        array, bad = node.conversion.stored_to_array(values, count, validity)
        if bad is not None:
            self._mark_bad(node, np.flatnonzero(bad if present is None else bad & present), rows)
        return array

    def _mark_bad(self, node: Filled, instances: Sequence[int] | npt.NDArray[np.int64], rows: Rows | None) -> None:
        """Blame the node in the status of the records that contain these instances."""
        if len(instances):
            self.status[instances if rows is None else rows[instances]] = node.number + 1
