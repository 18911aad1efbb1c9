"""Lays out the buffers of a plan as one record batch of Arrow IPC, whose numbers a kernel can fill in.

Such a message is a *head* and a body. The head lists the length and the nulls of each array, and the place and the size
of each buffer in the body, both in the order in which a walk of the schema meets them. A column of numbers and one of
strings have two arrays and five buffers:

    array 0   validity, values
    array 1   validity, offsets, data
"""

from __future__ import annotations

import struct
from dataclasses import dataclass, field
from typing import NamedTuple

import pyarrow as pa

from pbio_spark.base.encodings import UTF_8
from pbio_spark.engine.columns.decode.buffers import Key
from pbio_spark.engine.columns.decode.plan import Chars, Items, Masked, Node, Scalar, Structure, Text, has_validity

BODY_SIZE_AT, ROWS_AT, ARRAYS_AT = 40, 72, 96
"""The head has the size of the body, the number of rows, and the first array at these offsets."""


class ByteTest(NamedTuple):
    """Holds for each record whose byte in a buffer has `wanted` in the bits of `mask`."""

    key: Key
    mask: int
    wanted: int


class Bitmap(NamedTuple):
    """A buffer with a bit for each record, which is set where all conditions hold.

    Attributes:
        array: the number of the array whose validity it is; None for the values of booleans.
    """

    key: Key
    conditions: tuple[ByteTest, ...]
    array: int | None


@dataclass(slots=True)
class IpcLayout:
    """Collects the arrays and buffers of nodes.

    Attributes:
        buffers: in the order of the head; None for the validity of an array without nulls.
        element_arrays: by the number of a node of lists, the number of the array of their elements.
    """

    array_count: int = 0
    buffers: list[Key | None] = field(default_factory=list)
    bitmaps: list[Bitmap] = field(default_factory=list)
    element_arrays: dict[int, int] = field(default_factory=dict)

    def add(self, node: Node, conditions: tuple[ByteTest, ...] = ()) -> None:
        """Add a node, which is null where a condition fails. Raises NotImplementedError if it needs `assemble`."""
        if isinstance(node, Text | Chars | Items) and has_validity(node):
            conditions = (*conditions, ByteTest((node.number, "valid"), 1, 1))
        match node:
            case Masked(flags, bit, inner):
                self.add(inner, (*conditions, ByteTest((flags.number, "values"), 1 << bit, 0)))
            case Structure(_, nodes):
                self._add_array(conditions)
                for child in nodes:
                    self.add(child, conditions)
            case Scalar(number) if node.is_as_stored:
                self._add_array(conditions, (number, "values"))
            case Scalar(number, type_) if pa.types.is_boolean(type_) and node.store == "bool" and not node.spares_nulls:
                self._add_array(conditions, (number, "bits"))
                self.bitmaps.append(Bitmap((number, "bits"), (ByteTest((number, "values"), 1, 1),), None))
            case Text(number, type_) | Chars(number, type_) if node.codec == UTF_8 and type_ in _TEXTS:
                self._add_array(conditions, (number, "offsets"), (number, "data"))
            case Items(number, type_, _, (_,), item=Scalar(is_as_stored=True), marks=None) if pa.types.is_list(type_):
                self._add_array(conditions, (number, "offsets"))
                self.element_arrays[number] = self.array_count
                self._add_array((), (number, "data"))
            case _:
                raise NotImplementedError

    def _add_array(self, conditions: tuple[ByteTest, ...], *buffers: Key) -> None:
        validity = (self.array_count, "validity") if conditions else None
        if validity is not None:
            self.bitmaps.append(Bitmap(validity, conditions, self.array_count))
        self.buffers += validity, *buffers
        self.array_count += 1

    def locate_buffer(self, key: Key) -> int:
        """Return where the head has the place and the size of a buffer; 0 if no array has the buffer."""
        return locate_array(self.array_count) + 8 + 16 * self.buffers.index(key) if key in self.buffers else 0

    def to_head(self) -> bytes:
        """Return the head, with zeros for all its numbers: the flatbuffers `Message` and `RecordBatch` of version 5."""
        arrays, buffers = self.array_count, len(self.buffers)
        message = struct.pack("<I6HiHBxI4xq", 16, 12, 24, 4, 6, 8, 16, 12, 4, 3, 32, 0)
        batch = struct.pack("<5H6xi4xqII", 10, 24, 8, 16, 20, 16, 0, 12, 16 + 16 * arrays)
        tables = message + batch + struct.pack(f"<4xI{16 * arrays}x4xI{16 * buffers}x", arrays, buffers)
        tables += bytes(-(8 + len(tables)) % 64)
        return struct.pack("<iI", -1, len(tables)) + tables


_TEXTS = (pa.string(), pa.binary())


def locate_array(number: int) -> int:
    """Return where the head has the length of an array; its nulls follow."""
    return ARRAYS_AT + 16 * number
