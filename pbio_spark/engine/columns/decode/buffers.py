"""Describes the buffers that kernels fill, and limits their size for a batch.

name       has an item for each   which is
values     instance               a number
offsets    instance, plus one     where its string or list starts, as in Arrow
valid      instance               a byte that is 0 for null
extentsN   instance               the length of dimension N, if there are several
data       element                a byte of text, or a number of an array
addresses  element or pointer     the address of an instance of the next level
homes      element or pointer     the home of that instance (see `plan`)
rows       element                the index of its record
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, NamedTuple, TypeAlias

import numpy as np
import numpy.typing as npt
import pyarrow as pa

from pbio_spark.engine.columns.decode.plan import Filled, Items, Scalar, is_contiguous, stored_size

Key: TypeAlias = tuple[int, str]
"""A buffer is identified by the number of its node and by its name."""


BATCH_ALLOWANCE = 128 << 20
"""The columns of any batch may take so many bytes."""


_MAX_BATCH_EXPANSION = 8
"""Beyond the allowance, columns may take so many times the bytes of their records. A larger batch is split."""


_MAX_RECORD_BYTES = 1 << 40
"""A single record cannot be split, so only its kernels' limit of expansion matters."""


class Outputs:
    """Holds what the kernels of a plan have written for one batch.

    Attributes:
        used: how many elements or bytes of text each node has. Its buffers may be longer.
        rows: for each node that has a level below it, the record of each instance of that level.
        byte_count: the approximate size of all this.
        records: the number of records in the batch.
        input_bytes: computes the size of these records, which few batches need.
    """

    def __init__(self, records: int, input_bytes: Callable[[], int]) -> None:
        self.buffers: dict[Key, pa.Buffer] = {}
        self.used: dict[int, int] = {}
        self.rows: dict[int, npt.NDArray[np.int32]] = {}
        self.byte_count = 0
        self.records = records
        self.input_bytes = input_bytes

    def array(self, key: Key, kind: npt.DTypeLike, count: int) -> npt.NDArray[Any]:
        """View the first `count` items of a buffer."""
        return np.frombuffer(self.buffers[key], kind, count)

    def charge(self, byte_count: int) -> None:
        """Add bytes to the size of the batch.

        Raises:
            OverflowError: the batch exceeds its size.
        """
        self.byte_count += byte_count
        if self.byte_count <= BATCH_ALLOWANCE:
            return
        limit = _MAX_BATCH_EXPANSION * self.input_bytes() if self.records > 1 else _MAX_RECORD_BYTES
        if self.byte_count > limit:
            raise OverflowError("these records exceed the size of a batch")


class ItemSize(NamedTuple):
    """A buffer takes `size` bytes for each element of its node, or else for each instance of the level."""

    size: int
    is_per_element: bool


def size_of(node: Filled, name: str) -> ItemSize:
    """Return the size of an item in one of a node's buffers."""
    has_elements = isinstance(node, Items) and not is_contiguous(node)
    match name:
        case "values":
            assert isinstance(node, Scalar)
            return ItemSize(stored_size(node), is_per_element=False)
        case "data":
            if isinstance(node, Items) and isinstance(node.item, Scalar):
                return ItemSize(stored_size(node.item), is_per_element=True)
            return ItemSize(1, is_per_element=True)
        case "addresses" | "homes":
            return ItemSize(8, is_per_element=has_elements)
        case "rows":
            return ItemSize(4, is_per_element=True)
        case "valid":
            return ItemSize(1, is_per_element=False)
    return ItemSize(4, is_per_element=False)  # offsets, extents
