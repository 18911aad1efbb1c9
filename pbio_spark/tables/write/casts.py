"""Columns -> the types of the version that they are written as, without loss.

>>> rows = pa.record_batch({"n": [1.0, None], "note": [None, None]})
>>> cast_rows(rows, cast_schema(rows.schema, pa.schema([("n", pa.int8()), ("note", pa.string())]))).to_pydict()
{'n': [1, None], 'note': [None, None]}
"""

from __future__ import annotations

from collections.abc import Iterable

import pyarrow as pa

from ecode.support.remedies import Remedies, Remedy
from pbio_spark.base.errors import PbioError, path_to_text


def cast_schema(columns: Iterable[pa.Field], wanted: Iterable[pa.Field]) -> pa.Schema:
    """Numbers and untyped nulls, at any depth, take the types of their namesakes. The encoder judges other values."""
    types = {field.name: field.type for field in wanted}
    return pa.schema(field.with_type(_cast_type(field.type, types.get(field.name, field.type))) for field in columns)


def _cast_type(own: pa.DataType, wanted: pa.DataType) -> pa.DataType:
    is_ = pa.types
    if is_.is_struct(own) and is_.is_struct(wanted):
        return pa.struct(cast_schema(own, wanted))
    if is_.is_map(own) and is_.is_map(wanted):
        return pa.map_(*cast_schema((own.key_field, own.item_field), (wanted.key_field, wanted.item_field)))
    if is_.is_list(own) and is_.is_list(wanted):
        return pa.list_(own.value_field.with_type(_cast_type(own.value_type, wanted.value_type)))
    are_numbers = all(
        is_.is_integer(type_) or is_.is_floating(type_) or is_.is_decimal(type_) for type_ in (own, wanted)
    )
    return wanted if are_numbers or is_.is_null(own) else own


def cast_rows(rows: pa.RecordBatch, schema: pa.Schema) -> pa.RecordBatch:
    """Raises PBIO_BAD_VALUE for a value that its new type lacks."""
    if rows.schema.types == schema.types:
        return rows
    return pa.RecordBatch.from_arrays(list(map(cast_column, rows.columns, schema)), schema=schema)


def cast_column(column: pa.Array, field: pa.Field) -> pa.Array:
    """Raises PBIO_BAD_VALUE."""
    try:
        return _cast(column, field.type)
    except pa.ArrowException as error:
        reason = f"the version that is written has {field.type}: {error}"
        hint = Remedies(
            "round or cast the column", Remedy("write a new version with the option {transforms}"), by=", or "
        )
        raise PbioError("PBIO_BAD_VALUE", reason, field=path_to_text((field.name,)), hint=hint) from None


def _cast(values: pa.Array, type_: pa.DataType) -> pa.Array:
    """Arrow's own casts round floats and decimals, so each number must also come back."""
    import pyarrow.compute as pc

    if values.type == type_:
        return values
    if values.null_count == len(values):
        return pa.nulls(len(values), type_)
    if pa.types.is_struct(type_):
        parts = [_cast(part, field.type) for part, field in zip(values.flatten(), type_, strict=True)]
        mask = values.is_null() if values.null_count else None  # pyarrow 20 aborts if a map's entries have one
        return pa.StructArray.from_arrays(parts, fields=list(type_), mask=mask)
    if pa.types.is_nested(type_):
        values = pa.concat_arrays([values])  # without the elements around a slice
        elements = _cast(values.values, type_.field(0).type)
        return pa.Array.from_buffers(type_, len(values), values.buffers()[:2], children=[elements])
    is_whole_to_decimal = pa.types.is_integer(values.type) and pa.types.is_decimal(type_)
    cast = (values.cast(pa.decimal128(20, 0)) if is_whole_to_decimal else values).cast(type_)
    is_changed = pc.and_not(pc.not_equal(cast.cast(values.type, safe=False), values), pc.is_nan(values))
    if len(changed := values.filter(is_changed)):
        raise pa.ArrowInvalid(f"it cannot hold {changed[0]}")
    return cast
