"""Rows in which the lists of integers and floats, at any depth, are read-only numpy arrays.

A list with a null stays a list, since an array has no place for one.

    >>> batch_to_numpy_rows(pa.record_batch({"samples": [[1.5, 2.5], [None], None]}))
    [{'samples': array([1.5, 2.5])}, {'samples': [None]}, {'samples': None}]
"""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from typing import Any, TypeAlias

import numpy as np
import pyarrow as pa

from pbio_spark.base.errors import PbioError
from pbio_spark.engine.values.python_rows import Show, batch_to_rows

ArrayMaker: TypeAlias = Callable[[Any], Any]


def batch_to_numpy_rows(batch: pa.RecordBatch, show: Show | None = None) -> list[dict[str, Any] | PbioError]:
    """Convert a batch as `batch_to_rows` does. The arrays at the top level are views of its memory."""
    views = {}
    for index, (name, column) in enumerate(zip(batch.schema.names, batch.columns, strict=True)):
        if _is_list_of_numbers(column.type) and not column.values.null_count:
            views[name] = [value.values.to_numpy() if value.is_valid else None for value in column]
            batch = batch.set_column(index, name, pa.nulls(len(batch)))
    make_arrays = find_array_maker(pa.struct(batch.schema))
    rows = batch_to_rows(batch, show)
    for index, row in enumerate(rows):
        if isinstance(row, dict):
            row.update((name, arrays[index]) for name, arrays in views.items())
            if make_arrays is not None:
                rows[index] = make_arrays(row)
    return rows


def find_array_maker(type_: pa.DataType) -> ArrayMaker | None:
    """Find the function that copies the lists of numbers in a value to arrays; None if its type has no such lists."""
    if _is_list_of_numbers(type_):
        return partial(_to_array, pa.array([], type_.value_type).to_numpy().dtype)
    if pa.types.is_struct(type_):
        makers = {field.name: make for field in type_ if (make := find_array_maker(field.type))}
        if makers:
            return lambda row: row and row | {name: make(row[name]) for name, make in makers.items()}
    elif pa.types.is_map(type_):
        make_key, make_item = find_array_maker(type_.key_type), find_array_maker(type_.item_type)
        if make_key or make_item:
            return partial(_convert_pairs, make_key or _keep, make_item or _keep)
    elif pa.types.is_list(type_) and (make_element := find_array_maker(type_.value_type)):
        return lambda elements: None if elements is None else list(map(make_element, elements))
    return None


def _is_list_of_numbers(type_: pa.DataType) -> bool:
    if not pa.types.is_list(type_):
        return False
    return bool(pa.types.is_integer(type_.value_type) or pa.types.is_floating(type_.value_type))


def _to_array(dtype: np.dtype[Any], numbers: Any) -> Any:
    if numbers is None or (isinstance(numbers, list) and None in numbers):
        return numbers
    array = np.array(numbers, dtype)
    array.setflags(write=False)
    return array


def _convert_pairs(make_key: ArrayMaker, make_item: ArrayMaker, pairs: list[tuple[Any, Any]] | None) -> Any:
    return pairs and [(make_key(key), make_item(item)) for key, item in pairs]


def _keep(value: Any) -> Any:
    return value
