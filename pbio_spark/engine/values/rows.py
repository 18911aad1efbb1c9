"""Rows as a program has them -> columns; values that do not fit are refused, where Arrow would truncate them."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace
from functools import lru_cache
from typing import Any, TypeAlias

import numpy as np
import pyarrow as pa

from ecode.support.suggest import did_you_mean
from ecode.types import Array, Pointer, Record, Ref, Struct, Type, references
from pbio_spark.base.errors import PbioError, step_to_text
from pbio_spark.base.row_errors import at_row
from pbio_spark.engine.values.leaves import has_decimals, list_leaves
from pbio_spark.engine.values.objects import as_mapping, of_ctypes
from pbio_spark.engine.values.rules import values_to_array
from pbio_spark.engine.values.units import record_to_mapper
from pbio_spark.formats import Format
from pbio_spark.formats.arrow.metadata import schema_key
from pbio_spark.formats.arrow.schema import record_to_arrow
from pbio_spark.formats.arrow.written import plain_column, plain_schema

Rows: TypeAlias = "pa.RecordBatch | pa.Table | Sequence[Mapping[str, Any]]"
"""Rows as mappings of names to values or as instances of Python types, or as columns."""


def rows_to_batch(given: Rows, form: Format | None, *, is_json: bool = False) -> pa.RecordBatch:
    """Rows as one batch.

    Args:
        form: the format of rows that are mappings; columns need none.
        is_json: see `values_to_array`.

    Raises:
        PbioError: PBIO_UNKNOWN_COLUMN and PBIO_BAD_VALUE for rows; PBIO_BAD_VALUE for what is neither rows nor columns;
            PBIO_NAME_COLLISION for columns of one name.
    """
    if isinstance(given, pa.Table):
        given = pa.concat_batches(given.to_batches() or [_empty_batch(given.schema)])
    if isinstance(given, pa.RecordBatch):
        return _plain(_distinct(given))
    check_rows(given)
    assert form is not None
    rows = list(map(record_to_mapper(form.record), given))
    try:
        return _mappings_to_batch(rows, form, is_json)
    except PbioError:
        for number, row in enumerate(rows):
            try:
                _mappings_to_batch([row], form, is_json)
            except PbioError as error:
                raise at_row(error, number).at(format=form.name) from None
        raise


def _empty_batch(schema: pa.Schema) -> pa.RecordBatch:
    """`from_pylist` would import pandas."""
    return pa.RecordBatch.from_arrays([pa.nulls(0, field.type) for field in schema], schema=schema)


def check_rows(given: Any) -> None:
    """Raise PBIO_BAD_VALUE for what is neither columns nor a list of rows, before it is taken apart as one."""
    hint = _row_hint(given)
    if hasattr(type(given), "columns"):  # which a lazy frame would compute
        hint = "collect a lazy frame first; write a Spark frame with df.write.format('pbio')"
    elif isinstance(given, Iterable) and not hint:
        return
    hint = hint or "give a dict, a list of dicts, or a pyarrow.Table"
    raise PbioError("PBIO_BAD_VALUE", f"expected rows or Arrow columns, not {type(given).__name__}", hint=hint)


def _row_hint(row: Any) -> str:
    """How to turn an object with fields into a dict; empty if unknown."""
    if isinstance(row, type):
        return ""
    if isinstance(row, tuple) and hasattr(row, "_asdict"):
        return "a named tuple becomes a dict by row._asdict()"
    if isinstance(row, str | bytes):
        return "a line of JSON becomes a dict by json.loads(line)"
    for method in ("to_dict", "asDict", "model_dump"):  # of pandas, Spark and pydantic
        if hasattr(row, method):
            return f"a {type(row).__name__} becomes a dict by row.{method}()"
    return ""


@lru_cache(256)
def _schema_of(form: Format) -> pa.Schema:
    return record_to_arrow(form.record)


@lru_cache(256)
def _is_plain(key: bytes) -> bool:
    """Whether columns of the schema with a `schema_key` need neither a cast nor a check."""
    schema = pa.ipc.read_schema(pa.py_buffer(key))
    return plain_schema(schema).equals(schema, check_metadata=True) and not any(map(has_decimals, schema.types))


def _plain(given: pa.RecordBatch) -> pa.RecordBatch:
    if given.num_columns and _is_plain(schema_key(given.schema)):
        return given
    schema = plain_schema(given.schema)
    columns = []
    for field, column in zip(schema, given.columns, strict=True):
        try:
            columns.append(plain_column(column))
        except pa.ArrowException as error:
            hint = ""
            if pa.types.is_timestamp(field.type):
                is_finer = getattr(column.type, "unit", "ns") == "ns"
                hint = "PBIO has microseconds: round the times" if is_finer else "correct the time, or make it null"
            reason = f"{column.type} to {field.type}: {error}"
            raise PbioError("PBIO_BAD_VALUE", reason, field="$" + step_to_text(field.name), hint=hint) from None
        if has_decimals(field.type):
            _check_digits(columns[-1], field.name)
    return columns_to_batch(columns, schema, given.num_rows)


def _check_digits(column: pa.Array, name: str) -> None:
    """Arrow's decimals can hold more digits than their type says, as DuckDB's HUGEINT does. No read would take them."""
    for leaf in list_leaves(column):
        try:
            leaf.validate(full=pa.types.is_decimal(leaf.type))
        except pa.ArrowInvalid as error:
            hint = "cast the column to text, or to a decimal that holds its values"
            raise PbioError("PBIO_BAD_VALUE", str(error), field="$" + step_to_text(name), hint=hint) from None


def columns_to_batch(columns: list[pa.Array], schema: pa.Schema, count: int) -> pa.RecordBatch:
    """Columns as a batch of so many rows, also if there is none, from which Arrow would take the number of rows."""
    if not columns:
        return pa.RecordBatch.from_struct_array(pa.Array.from_buffers(pa.struct([]), count, [None], children=[]))
    return pa.RecordBatch.from_arrays(columns, schema=schema)


def _mappings_to_batch(rows: list[Any], form: Format, is_json: bool) -> pa.RecordBatch:
    fields = _given_fields(_schema_of(form), form.record.structs[0], form.record, rows, "$")
    columns = []
    for field in fields:
        name = field.name
        try:
            columns.append(values_to_array([row.get(name) for row in rows], field.type, is_json=is_json))
        except PbioError as error:
            error.field = f"${step_to_text(name)}{error.field or ''}"
            raise
    return columns_to_batch(columns, pa.schema(fields), len(rows))


def _given_fields(
    fields: Iterable[pa.Field], struct: Struct, record: Record, rows: Sequence[Any], where: str
) -> list[pa.Field]:
    """The fields, without the counts of arrays that no row gives: the arrays say them.

    Raises PBIO_UNKNOWN_COLUMN for what is not among the fields, which Arrow would ignore in a structure.
    """
    fields = list(fields)
    names = [field.name for field in fields]
    given: set[Any] = set()
    for row in rows:
        if type(row) is not dict and not isinstance(row, Mapping):
            raise PbioError(
                "PBIO_BAD_VALUE",
                f"expected a mapping of fields to values, not {str(row)[:80]!r}",
                field=None if where == "$" else where,
                hint=_row_hint(row) or "give each row as a dict, such as {'x': 1}",
            )
        given.update(row)
    controls = struct.controls
    for name in sorted(given.difference(names), key=str):
        if name in controls:  # a hidden count, as `decode` gives it; the encoder compares it with its array
            fields.append(pa.field(name, pa.int64()))
            continue
        hint = did_you_mean(str(name), names)
        if not hint and where == "$":
            hint = f"the fields are {', '.join(names)}"[:200]
        raise PbioError(
            "PBIO_UNKNOWN_COLUMN", f"unknown field {name!r}", field=None if where == "$" else where, hint=hint
        )
    kept = []
    for field in fields:
        if field.name in given:
            known = struct.find(field.name) if pa.types.is_nested(field.type) else None
            if known is None or not any(references(known.type)):
                kept.append(field)
                continue
            values = [of_ctypes(row[field.name]) for row in rows if row.get(field.name) is not None]
            type_ = _given_type(field.type, known.type, record, values, where + step_to_text(field.name))
            kept.append(field.with_type(type_))
        elif field.name not in controls:
            kept.append(field)
    return kept


def _given_type(type_: pa.DataType, of: Type, record: Record, values: Sequence[Any], where: str) -> pa.DataType:
    if isinstance(of, Pointer):
        return _given_type(type_, of.target, record, values, where)
    if isinstance(of, Array) and of.dims and pa.types.is_list(type_):
        items = [
            one for value in values if isinstance(value, Sequence | np.ndarray) for one in value if one is not None
        ]
        item = _given_type(type_.value_type, replace(of, dims=of.dims[1:]), record, items, f"{where}[]")
        return pa.list_(type_.value_field.with_type(item))
    if isinstance(of, Array) and not of.dims:
        return _given_type(type_, of.element, record, values, where)
    if isinstance(of, Ref) and pa.types.is_struct(type_):
        return pa.struct(_given_fields(type_, record.struct(of.name), record, list(map(as_mapping, values)), where))
    return type_


def with_row(error: PbioError, given: Rows) -> PbioError:
    """An error of encoding rows; if they are mappings, one about a null names the row."""
    if error.code != "PBIO_CANNOT_BE_NULL" or error.field is None:
        return error
    hint = (
        "give it a value (no default fills a dict or a null), or a type that has nulls: a pointer, such as '*float64' "
        "in JSON or Pointer(FLOAT64), or that of an Arrow schema, which open_writer takes with nulls='mask'"
    )
    as_it_is = PbioError(error.code, error.reason, format=error.format, field=error.field, hint=hint)
    as_it_is._row = error._row
    if isinstance(given, pa.RecordBatch | pa.Table):
        return as_it_is
    name, given = error.field.removeprefix("$."), list(map(as_mapping, given))
    number = next((number for number, row in enumerate(given) if row.get(name) is None), None)
    if number is None or "." in name or "[" in name:  # in a structure or an array
        return as_it_is
    is_missing = name not in given[number]
    problem = f"has no {name!r}" if is_missing else f"{name!r} is None"
    return at_row(PbioError(error.code, problem, format=error.format, hint=hint), number, is_subject=is_missing)


def _distinct(given: pa.RecordBatch) -> pa.RecordBatch:
    names = given.schema.names
    if len(set(names)) < len(names):
        double = next(name for name in names if names.count(name) > 1)
        raise PbioError("PBIO_NAME_COLLISION", f"several columns are named {double!r}", hint="rename them")
    return given
