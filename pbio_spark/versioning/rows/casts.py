"""Gives the columns of a write the types of the version that they are written as, without changing any value.

`cast_schema` chooses the types once: numbers and untyped nulls take the type of the field with their name. `cast_rows`
then casts each batch, and refuses a value that the new type cannot hold exactly, such as 1.5 for an integer:

>>> rows = pa.record_batch({"n": [1.0, None], "note": [None, None]})
>>> cast_rows(rows, cast_schema(rows.schema, pa.schema([("n", pa.int8()), ("note", pa.string())]))).to_pydict()
{'n': [1, None], 'note': [None, None]}

`close_gaps` undoes a cast by pandas, which turns a column of integers into floats if it has a null.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress

import pyarrow as pa

from ecode.support.remedies import Remedies, Remedy
from ecode.types import Record
from pbio_spark.base.errors import PbioError, path_to_text
from pbio_spark.formats.arrow.schema import record_to_arrow
from pbio_spark.versioning.rows.evidence import read_as


def cast_schema(columns: Iterable[pa.Field], wanted: Iterable[pa.Field]) -> pa.Schema:
    """Give numbers and untyped nulls the types of their namesakes, also inside structures, maps and plain lists.

    Other columns keep their types.
    """
    types = {field.name: field.type for field in wanted}
    return pa.schema(field.with_type(_cast_type(field.type, types.get(field.name, field.type))) for field in columns)


def _cast_type(own: pa.DataType, wanted: pa.DataType) -> pa.DataType:
    if pa.types.is_struct(own) and pa.types.is_struct(wanted):
        return pa.struct(cast_schema(own, wanted))
    if pa.types.is_map(own) and pa.types.is_map(wanted):
        return pa.map_(*cast_schema((own.key_field, own.item_field), (wanted.key_field, wanted.item_field)))
    if pa.types.is_list(own) and pa.types.is_list(wanted):
        return pa.list_(own.value_field.with_type(_cast_type(own.value_type, wanted.value_type)))
    are_numbers = _is_number(own) and _is_number(wanted)
    return wanted if are_numbers or pa.types.is_null(own) else own


def _is_number(type_: pa.DataType) -> bool:
    return bool(pa.types.is_integer(type_) or pa.types.is_floating(type_) or pa.types.is_decimal(type_))


def close_gaps(schema: pa.Schema, gaps: Mapping[str, pa.Array], records: Iterable[Record]) -> pa.Schema:
    """Restore the types of the columns that pandas has made floats only because they have a *gap*, a null.

    Args:
        gaps: the values of the columns to which that may have happened.
        records: the types whose fields the columns may be. `_restore_type` chooses among the fields of one name.
    """
    if not gaps:
        return schema
    # `read_as` drops the types whose columns depend on the options of a read, such as recursive ones.
    fields = [field for record in filter(read_as, records) for field in record_to_arrow(record) if field.name in gaps]
    columns = []
    for column in schema:
        types = [field.type for field in fields if field.name == column.name]
        columns.append(_restore_type(column, gaps[column.name], types) if types else column)
    return pa.schema(columns)


def _restore_type(column: pa.Field, values: pa.Array, types: Sequence[pa.DataType]) -> pa.Field:
    """Return a column of floats in the type that it had, given the types of the fields that it may be.

    If any of them is a float, the column stays. Otherwise a column of nulls alone takes the first. If all are integers,
    it takes the first that holds its values, or else int64 if that does: 300 for an int8 field gives int64. In all
    other cases it stays.
    """
    if any(map(pa.types.is_floating, types)):
        return column
    if values.null_count == len(values):
        return column.with_type(types[0])
    if all(map(pa.types.is_integer, types)):
        for type_ in (*types, pa.int64()):
            with suppress(PbioError):  # A value is a fraction, or too large.
                return column.with_type(_cast_column(values, column.with_type(type_)).type)
    return column


def cast_rows(rows: pa.RecordBatch, schema: pa.Schema) -> pa.RecordBatch:
    """Cast a batch to the types of a schema. Raises PBIO_BAD_VALUE for a value that its new type lacks."""
    if rows.schema.types == schema.types:
        return rows
    return pa.RecordBatch.from_arrays(list(map(_cast_column, rows.columns, schema)), schema=schema)


def _cast_column(column: pa.Array, field: pa.Field) -> pa.Array:
    """Cast one column. Raises PBIO_BAD_VALUE."""
    try:
        return _cast(column, field.type)
    except pa.ArrowException as error:
        reason = f"the version that is written has {field.type}: {error}"
        hint = Remedies(
            "round or cast the column", Remedy("write a new version with the option {transforms}"), by=", or "
        )
        raise PbioError("PBIO_BAD_VALUE", reason, field=path_to_text((field.name,)), hint=hint) from None


def _cast(values: pa.Array, type_: pa.DataType) -> pa.Array:
    """Cast values at any depth, and raise Arrow's error if one would change."""
    import pyarrow.compute as pc

    if values.type == type_:
        return values
    if values.null_count == len(values):
        return pa.nulls(len(values), type_)
    if pa.types.is_struct(type_):
        parts = [_cast(part, field.type) for part, field in zip(values.flatten(), type_, strict=True)]
        mask = values.is_null() if values.null_count else None  # pyarrow 20 aborts if map entries have a mask
        return pa.StructArray.from_arrays(parts, fields=list(type_), mask=mask)
    if pa.types.is_nested(type_):
        values = pa.concat_arrays([values])  # without the elements around a slice
        elements = _cast(values.values, type_.field(0).type)
        return pa.Array.from_buffers(type_, len(values), values.buffers()[:2], children=[elements])
    # Arrow casts integers only to a decimal with room for all values of their type, so they go through such a one.
    is_whole_to_decimal = pa.types.is_integer(values.type) and pa.types.is_decimal(type_)
    cast = (values.cast(pa.decimal128(20, 0)) if is_whole_to_decimal else values).cast(type_)
    # Arrow's own casts round floats and decimals, so each number must also come back.
    is_changed = pc.and_not(pc.not_equal(cast.cast(values.type, safe=False), values), pc.is_nan(values))
    if len(changed := values.filter(is_changed)):
        raise pa.ArrowInvalid(f"it cannot hold {changed[0]}")
    return cast
