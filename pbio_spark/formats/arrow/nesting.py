"""The traversal of nested Arrow types. It asks Arrow for the children of a type, so it cannot skip a kind of container.

A list adds no name to a path, and a map has the parts `key` and `value`:

>>> orders = pa.field("orders", pa.list_(pa.map_(pa.string(), pa.struct({"n": pa.int32()}))))
>>> [".".join(path) for path, _ in nested_fields([orders])]
['orders', 'orders.key', 'orders.value', 'orders.value.n']
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator

import pyarrow as pa

from morph.units import Path


def find_element(type_: pa.DataType) -> pa.DataType:
    """Return the type inside any lists. It is a value, a structure or a map."""
    while type_.num_fields and not (pa.types.is_struct(type_) or pa.types.is_map(type_)):
        type_ = type_.field(0).type
    return type_


def list_parts(type_: pa.DataType) -> list[pa.Field]:
    """List the named fields directly below a type, or below its lists. A value has none."""
    element = find_element(type_)
    holder = element.field(0).type if pa.types.is_map(element) else element
    return [holder.field(number) for number in range(holder.num_fields)]


def nested_fields(fields: Iterable[pa.Field], above: Path = ()) -> Iterator[tuple[Path, pa.Field]]:
    """Give all columns and their parts, with their paths."""
    for field in fields:
        path = (*above, field.name)
        yield path, field
        if field.type.num_fields:
            yield from nested_fields(list_parts(field.type), path)


def with_parts(type_: pa.DataType, parts: Iterable[pa.Field]) -> pa.DataType:
    """Return a column's type with other fields in the place of those from `list_parts`."""
    if pa.types.is_struct(type_):
        return pa.struct(parts)
    if pa.types.is_map(type_):
        key, value = parts
        return pa.map_(key.with_nullable(False), value)
    return pa.list_(type_.value_field.with_type(with_parts(type_.value_type, parts))) if type_.num_fields else type_


def map_nested(field: pa.Field, change: Callable[[pa.Field], pa.Field]) -> pa.Field:
    """Apply a function to a column and to all its parts and elements, from the inside out."""
    type_ = field.type
    if pa.types.is_list(type_):
        type_ = pa.list_(map_nested(type_.value_field, change))
    elif parts := list_parts(type_):
        type_ = with_parts(type_, (map_nested(part, change) for part in parts))
    return change(field.with_type(type_))
