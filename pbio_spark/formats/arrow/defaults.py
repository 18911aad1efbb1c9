"""A default may be spelled as a written value is. This module gives the value of a column, and the note of a field.

A note has one spelling for each value, and if possible one that all releases read:

>>> from ecode.types import INT32, INT64, Notes
>>> default_to_note("1970-01-04", Field("day", INT32, Notes(logical="date")))
3
>>> [default_to_note(text, Field("fee", INT64, Notes(logical="decimal(10,2)"))) for text in ("5.00", "1.50")]
[5, 1.5]
"""

from __future__ import annotations

from dataclasses import replace
from decimal import Decimal
from typing import Any

import pyarrow as pa

from ecode.types import Default, Field, Pointer, Record, Struct, record, references
from morph.type_names import name_type
from morph.units import path_to_column, record_to_fields, struct_at
from pbio_spark.base.errors import PbioError
from pbio_spark.formats.arrow.metadata import metadata_to_notes
from pbio_spark.formats.arrow.nesting import nested_fields
from pbio_spark.formats.arrow.schema import record_to_arrow
from pbio_spark.formats.arrow.value_rules import find_rule, refuse_value
from pbio_spark.formats.body.opt_info import default_fits
from pbio_spark.formats.json_scalars import to_json_scalar


def default_to_value(default: Default, type_: pa.DataType) -> Any:
    """Return a default in the form that `pa.scalar` takes. Raises PBIO_BAD_VALUE if the type lacks it."""
    is_ = pa.types
    value: Any = default
    try:
        if is_.is_binary(type_) and isinstance(default, str):
            value = default.encode(errors="surrogateescape")
        elif isinstance(default, float) and (is_.is_integer(type_) or is_.is_decimal(type_)):
            value = Decimal(repr(default))
        is_stored_time = is_.is_temporal(type_) and isinstance(default, int | float)
        ruled = pa.decimal128(20, 0) if is_.is_unsigned_integer(type_) else type_
        if not is_stored_time and (rule := find_rule(ruled, is_json=False)):
            value = rule.take(value, ruled)
        pa.scalar(value, type_)
    except pa.ArrowException, OverflowError, ValueError:
        refuse_value(default, f"does not fit {type_}")
    return value


def default_to_note(default: Default, field: Field) -> Default:
    """Return a default as the notes on a field keep it. Raises PBIO_BAD_VALUE if the field cannot hold it."""
    if any(references(field.type)) or isinstance(field.type, Pointer):
        declared = name_type(field.type, field.notes, field.name)
        refuse_value(default, f"cannot be the default of {declared}", "leave the default out")
    note = default
    if not field.notes.symbols:
        (column,) = record_to_arrow(record("default", [replace(field, notes=replace(field.notes, hidden=False))]))
        value = default_to_value(default, column.type)
        if pa.types.is_temporal(column.type):
            note = pa.scalar(value, column.type).value
        else:
            note = int(value) if isinstance(value, Decimal) and value == int(value) else to_json_scalar(value)
        if pa.types.is_decimal(column.type) and field.notes.logical:
            return note
    if not default_fits(field.type, field.notes.symbols, note):
        refuse_value(default, "is not a value of the field", "give a value that a writer takes for it")
    return note


def with_column_defaults(of_columns: Record, schema: pa.Schema) -> Record:
    """The record type of a schema for a reader. It also has the defaults that `arrow_to_record` leaves out."""
    stated = {path: metadata_to_notes(column).default for path, column in nested_fields(schema)}
    if all(default is None for default in stated.values()):
        return of_columns
    structs = {struct.name: {field.name: field for field in struct.fields} for struct in of_columns.structs}
    for path, field in record_to_fields(of_columns).items():
        default = stated.get(path_to_column(of_columns, path))
        if default is not None and field.notes.default is None:
            structs[struct_at(of_columns, path[:-1]).name][field.name] = with_default(field, default)
    return Record(tuple(Struct(name, tuple(fields.values())) for name, fields in structs.items()))


def with_default(field: Field, default: Default) -> Field:
    """Return a field with a default in any spelling, or as it is if it cannot hold that."""
    try:
        return replace(field, notes=replace(field.notes, default=default_to_note(default, field)))
    except PbioError:
        return field
