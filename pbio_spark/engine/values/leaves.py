"""The basic values inside a nested column.

>>> [leaf.to_pylist() for leaf in list_leaves(pa.array([[{"a": 1, "b": "x"}], None, [{"a": 2}]]))]
[[1, 2], ['x', None]]
"""

from __future__ import annotations

from collections.abc import Iterator

import pyarrow as pa


def list_leaves(column: pa.Array) -> Iterator[pa.Array]:
    """Give an array for each basic part of a column, without what lies below a null or outside a slice."""
    type_ = column.type
    if pa.types.is_struct(type_):
        for part in column.flatten():
            yield from list_leaves(part)
    elif pa.types.is_map(type_):  # pyarrow cannot flatten it
        yield from list_leaves(column.view(pa.list_(type_.field(0))))
    elif hasattr(type_, "value_field"):
        yield from list_leaves(column.flatten())
    else:
        yield column


def has_decimals(type_: pa.DataType) -> bool:
    """Whether a type is a decimal, or has one at any depth."""
    parts = (type_.field(number).type for number in range(type_.num_fields))
    return bool(pa.types.is_decimal(type_)) or any(map(has_decimals, parts))
