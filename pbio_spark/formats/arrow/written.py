"""From columns to the record type that is written."""

from __future__ import annotations

import re
from dataclasses import replace
from functools import partial

import pyarrow as pa

from ecode.types import Record
from pbio_spark.formats.arrow.arrow_to_record import arrow_to_record
from pbio_spark.formats.arrow.schema import shown
from pbio_spark.formats.body.opt_info import Nulls

_BYTE = re.compile(r"\\x([89a-f][0-9a-f])")


def columns_to_record(schema: pa.Schema, name: str, nulls: Nulls = "none") -> Record:
    """The record type to write columns in, as `arrow_to_record` makes it.

    A byte that is not UTF-8 becomes itself again where a name shows it as an escape.

    Raises what `arrow_to_record` raises.
    """
    record = arrow_to_record(plain_schema(schema), name, nulls)
    structs = [
        replace(
            struct,
            name=meant(name) if struct.name == name else struct.name,
            fields=tuple(f if f.notes.hidden else replace(f, name=meant(f.name)) for f in struct.fields),
        )
        for struct in record.structs
    ]
    return Record(tuple(structs))


def plain_schema(schema: pa.Schema) -> pa.Schema:
    """The schema with one Arrow type for each kind of value: other types of pandas, Polars and so on are cast to it.

    >>> plain_schema(pa.schema([("a", pa.dictionary(pa.int8(), pa.large_string())), ("t", pa.timestamp("ns"))]))
    a: string
    t: timestamp[us]
    """
    return pa.schema([field.with_type(plain_type(field.type)) for field in schema], schema.metadata)


def with_schema(batch: pa.RecordBatch, schema: pa.Schema) -> pa.RecordBatch:
    """The batch with the planned schema: Spark sends timestamps in the session's time zone."""
    if batch.schema.equals(schema, check_metadata=True):
        return batch
    # A cast to the same type refuses the nulls below a null structure in a field that is NOT NULL.
    pairs = zip(batch.columns, schema.types, strict=True)
    columns = [column if column.type == type_ else column.cast(type_) for column, type_ in pairs]
    return pa.RecordBatch.from_arrays(columns, schema=schema)


def plain_column(column: pa.Array) -> pa.Array:
    """A column with the type that `plain_schema` gives it. Raises what Arrow's `cast` raises."""
    for keeps_dictionaries in (True, False):  # Arrow cannot decode a dictionary of views, as Polars has them
        if column.type != (type_ := plain_type(column.type, keeps_dictionaries)):
            column = column.cast(type_)
    return column


def plain_type(type_: pa.DataType, keeps_dictionaries: bool = False) -> pa.DataType:
    """The type that `plain_schema` gives a column."""
    is_, plain = pa.types, partial(plain_type, keeps_dictionaries=keeps_dictionaries)
    if is_.is_dictionary(type_) and keeps_dictionaries:
        is_of_views = is_.is_string_view(type_.value_type) or is_.is_binary_view(type_.value_type)
        return pa.dictionary(type_.index_type, plain(type_.value_type)) if is_of_views else type_
    if is_.is_dictionary(type_) or is_.is_run_end_encoded(type_):
        return plain(type_.value_type)
    if is_.is_large_string(type_) or is_.is_string_view(type_):
        return pa.string()
    if is_.is_large_binary(type_) or is_.is_binary_view(type_) or is_.is_fixed_size_binary(type_):
        return pa.binary()
    if is_.is_float16(type_):
        return pa.float32()
    if is_.is_date64(type_):
        return pa.date32()
    if is_.is_timestamp(type_):
        return pa.timestamp("us", type_.tz)
    if is_.is_duration(type_):
        return pa.duration("us")
    if is_.is_decimal(type_) and type_.precision <= 38:
        return pa.decimal128(type_.precision, type_.scale)
    if is_.is_struct(type_):
        return pa.struct([field.with_type(plain(field.type)) for field in type_])
    if is_.is_map(type_):
        key, item = (field.with_type(plain(field.type)) for field in (type_.key_field, type_.item_field))
        return pa.map_(key.with_nullable(False), item)  # older versions of DuckDB call their keys nullable
    if is_.is_list(type_) or is_.is_large_list(type_) or is_.is_fixed_size_list(type_):
        return pa.list_(type_.value_field.with_type(plain(type_.value_type)))
    return type_


def meant(name: str) -> str:
    r"""The name that messages and columns show as this one (see `shown`).

    >>> meant(r"gr\xf6\xdfe"), meant(r"\x41\xc3\xb6")
    ('gr\udcf6\udcdfe', '\\x41\\xc3\\xb6')
    """
    raw = _BYTE.sub(lambda match: chr(0xDC00 + int(match[1], 16)), name)
    return raw if shown(raw) == name else name
