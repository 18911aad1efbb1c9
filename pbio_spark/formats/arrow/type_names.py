"""`name_column_type`: how messages name the type of a column, which is as users declare it and not as Arrow does."""

from __future__ import annotations

import pyarrow as pa


def name_column_type(type_: pa.DataType) -> str:
    """Name the type of a single value. Other types keep Arrow's names.

    >>> [name_column_type(type_) for type_ in (pa.timestamp("us", "UTC"), pa.decimal128(10, 2), pa.float32())]
    ['timestamp', 'decimal(10,2)', 'float32']
    """
    if pa.types.is_timestamp(type_):
        return "timestamp" if type_.tz else "timestamp_ntz"
    if pa.types.is_date(type_):
        return "date"
    if pa.types.is_decimal(type_):
        return f"decimal({type_.precision},{type_.scale})"
    if pa.types.is_floating(type_):
        return f"float{type_.bit_width}"
    return "boolean" if pa.types.is_boolean(type_) else str(type_)
