"""An Arrow table -> a pandas frame, as pyarrow converts it, except that no integer is rounded."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

import pandas as pd
import pyarrow as pa
import pyarrow.compute as pc

_EXACT = 2**53
"""A float holds every integer up to this one."""
_NULLABLE = {pa.int64(): pd.Int64Dtype(), pa.uint64(): pd.UInt64Dtype()}


def table_to_pandas(table: pa.Table, options: Mapping[str, Any]) -> pd.DataFrame:
    """`options` are those of `pyarrow.Table.to_pandas`; a dtype that they choose stays."""
    at_risk = {field.name: table.select([n]) for n, field in enumerate(table.schema) if _would_round(table[n])}
    frame = table.to_pandas(**options)
    for name, column in at_risk.items():
        if name not in frame.columns:  # pandas' metadata in a given schema made it the index
            continue
        if frame[name].dtype == "float64":
            frame[name] = column[0].to_pandas(types_mapper=_NULLABLE.get).array
        elif frame[name].dtype == object:
            frame[name] = column.to_pandas(**{**options, "integer_object_nulls": True})[name].array
    return frame


def _would_round(column: pa.ChunkedArray) -> bool:
    """pyarrow makes floats of integers among which is a null, at any depth."""
    type_ = column.type
    if pa.types.is_struct(type_):
        return any(map(_would_round, column.flatten()))
    if type_.num_fields:  # a list or a map
        return _would_round(pa.chunked_array([chunk.values for chunk in column.chunks], type_.field(0).type))
    if type_ not in _NULLABLE or column.null_count in (0, len(column)):
        return False
    return any(abs(bound) > _EXACT for bound in pc.min_max(column).as_py().values())
