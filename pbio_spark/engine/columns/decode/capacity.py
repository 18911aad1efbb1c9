"""Estimates how many elements the strings and arrays of a batch have, since only decoding finds out.

The first batch gets as many as its bytes could hold. Later ones get a quarter more per record than the last one had.
If that is too little, the kernel has counted the exact number, and the batch runs again with it.
"""

from __future__ import annotations

from math import prod

from pbio_spark.engine.columns.decode.buffers import Outputs
from pbio_spark.engine.columns.decode.plan import Chars, Items, Scalar, Text, is_latin, stored_size

MAX_ELEMENTS = 2**31 - 1
"""Arrow's offsets have 32 bits."""


GUESSED_BYTES = 32
"""A string or an array is assumed to have so many bytes, if nothing is known about the records."""


INSTANCE_BYTES = 20
"""An element that becomes an instance takes an address, a home and the index of its record."""

_MARGIN = 1.25


class RoomError(Exception):
    """A buffer was too small. Its estimate has been raised, so the batch can run again."""


class CapacityEstimate:
    """Estimates the elements of one node, and learns from each batch.

    Attributes:
        element_bytes: the output that one element takes.
        per_record: the average number of elements in a record of the last batch.
        required: the exact number in this batch if it is being retried, and otherwise 0.
    """

    def __init__(self, node: Text | Chars | Items) -> None:
        self.number = node.number
        self.per_record: float | None = None
        self.required = 0
        self._inline_length = _inline_length(node)
        self._utf8_factor = 2 if is_latin(node) else 1
        self._stride = node.stride if isinstance(node, Items) and isinstance(node.stride, int) else 1
        self.element_bytes = 1
        if isinstance(node, Items):
            self.element_bytes = stored_size(node.item) if isinstance(node.item, Scalar) else INSTANCE_BYTES

    @property
    def row_bytes(self) -> float:
        """A node of the root level reserves so many bytes for each record."""
        if self.per_record is None:
            elements = self._inline_length or GUESSED_BYTES / self._stride
        else:
            elements = self.per_record * _MARGIN
        return self.element_bytes * self._utf8_factor * elements

    def capacity(self, count: int, outputs: Outputs) -> int:
        """Return how many elements to allocate for `count` instances."""
        if self.per_record is not None:
            elements = int(self.per_record * outputs.records * _MARGIN) + 1024
        elif self._inline_length is not None:
            elements = count * self._inline_length
        else:
            elements = outputs.input_bytes() // self._stride + 1
        return max(min(self._utf8_factor * elements, MAX_ELEMENTS), self.required)


def _inline_length(node: Text | Chars | Items) -> int | None:
    """Return the number of elements of an inline array, or None if only the record says it."""
    if isinstance(node, Text) or not isinstance(node.place, int):
        return None
    constants = [extent for extent in node.extents if isinstance(extent, int)]
    return prod(constants) if constants and len(constants) == len(node.extents) else None
