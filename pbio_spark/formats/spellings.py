"""`type_to_format`: a type of records in any spelling -> its format.

>>> import numpy as np
>>> type_to_format({"load": {"n": "int32"}}) == type_to_format(np.dtype([("n", "i4")]), name="load")
True
"""

from __future__ import annotations

import re
import sys
from collections.abc import Mapping
from dataclasses import replace
from typing import TYPE_CHECKING, Any, TypeAlias, TypeGuard

import numpy as np

from ecode.types import Record, references
from morph.units import record_to_fields
from pbio_spark.base.errors import PbioError
from pbio_spark.formats.body.opt_info import Nulls
from pbio_spark.formats.format import Format
from pbio_spark.formats.layout import record_to_format
from pbio_spark.formats.machine import Machine
from pbio_spark.formats.python_types import is_python_type, python_to_format, with_class_defaults
from pbio_spark.formats.record_json import json_to_record

if TYPE_CHECKING:
    import pyarrow as pa

RecordType: TypeAlias = "Format | Record | pa.Schema | Mapping[str, Any] | str | type | np.dtype[Any]"
"""How records may be described; a string or a mapping is the JSON of a record type."""

DEFAULT_NAME = "record"

ANY_NAME = "?"
"""Ends the name of a reader's type that also fits records of another name; see `settle_name`."""

OF_CLASS = 2 * ANY_NAME
"""Ends it instead if the type `has_class_defaults`, which its JSON would otherwise not show."""

SCHEMA_NAME = f"{DEFAULT_NAME}*{ANY_NAME}"
"""The name of a reader's schema whose pointers only say where its columns may have nulls; see `with_schema_nulls`."""

_LABEL = re.compile(r"[^{]+@\d+|(?:[0-9a-fA-F]{2}){8,12}")


def type_to_format(
    type_: RecordType, machine: str | Machine = "native", *, name: str = DEFAULT_NAME, nulls: Nulls = "none"
) -> Format:
    """The format of a `Record`, its JSON as text or dict, a dataclass, a structured dtype, a ctypes structure or a
    schema of Arrow or Spark. A format is returned as it is.

    Args:
        machine: on the native one, a dtype and a ctypes structure keep their own offsets and byte order.
        name: for a dtype or a schema, which has none.
        nulls: how the nullable columns of a schema are null.

    Raises PBIO_BAD_TYPE, PBIO_UNSUPPORTED_TYPE, PBIO_BAD_LAYOUT, PBIO_UNKNOWN_MACHINE.
    """
    if isinstance(type_, Format):
        return type_
    if is_python_type(type_):
        return python_to_format(type_, machine, name)
    if _is_schema(type_):
        from pbio_spark.formats.arrow.written import columns_to_record  # which imports Arrow

        type_ = columns_to_record(_to_arrow(type_), name, nulls)
    elif isinstance(type_, str | Mapping):
        type_ = json_to_record(type_)
    if not isinstance(type_, Record):
        hint = 'give a Record, a Format, an Arrow schema, a dataclass, or JSON such as {"Load": {"load": "float64"}}'
        if _is_schema(getattr(type_, "schema", None)):
            hint = "give its schema: table.schema"
        elif hasattr(type_, "columns"):
            hint = "give the schema that it gets in Arrow: pyarrow.Schema.from_pandas(frame)"
        raise PbioError("PBIO_BAD_TYPE", f"{str(type_)[:80]!r} is not a type of records", hint=hint)
    return record_to_format(type_, machine)


def type_to_reader_type(type_: RecordType, *, may_be_stored: bool = False) -> Record:
    """The record type for a reader. The name of a class is not chosen to match a sender's, so it need not agree.

    Args:
        may_be_stored: whether a format may be made of it, whose ID a further default would change.

    >>> type_to_reader_type(np.dtype([("n", "i4")])).name, type_to_reader_type({"load": {"n": "int32"}}).name
    ('record?', 'load')
    """
    if isinstance(type_, Record):
        return type_
    record = type_to_format(type_).record
    if not (is_python_type(type_) or _is_schema(type_)):
        return record
    if may_be_stored:
        return with_name(record, record.name + ANY_NAME)
    suffix = OF_CLASS if has_class_defaults(record, type_) else ANY_NAME
    return with_name(with_reader_defaults(record, type_), record.name + suffix)


def has_class_defaults(record: Record, type_: object) -> bool:
    """Whether a type is a dataclass that gives an enumeration a default, which its record type lacks."""
    structs = with_class_defaults(record, type_).structs if is_python_type(type_) else record.structs
    fields = (zip(own.fields, filled.fields, strict=True) for own, filled in zip(record.structs, structs, strict=True))
    return any(field.notes.symbols and field != filled for pairs in fields for field, filled in pairs)


def with_reader_defaults(record: Record, type_: object) -> Record:
    """Add to the record type of a dataclass or a schema those of its defaults that enter no format."""
    if _is_schema(type_):
        from pbio_spark.formats.arrow.defaults import with_column_defaults  # which imports Arrow

        return with_column_defaults(record, _to_arrow(type_))
    return with_class_defaults(record, type_) if is_python_type(type_) else record


def with_schema_nulls(record: Record, type_: object) -> Record:
    """Add to the reader type of a schema the nulls that the schema allows inside lists and maps.

    Nearly all schemas allow them, so they say nothing of the version. `settle_name` takes them out again.

    >>> import pyarrow as pa
    >>> schema = pa.schema({"v": pa.list_(pa.int32())})
    >>> print(with_schema_nulls(type_to_reader_type(schema), schema))
    record*? {
      v_count: int32
      v: (*int32)[v_count]
    }
    """
    if not _is_schema(type_):
        return record
    from morph.planning.null_room import find_inner_nulls, with_inner_nulls
    from pbio_spark.formats.arrow.written import columns_to_record  # which imports Arrow
    from pbio_spark.formats.merge import nulls_to_pointers

    allowed = find_inner_nulls(columns_to_record(_to_arrow(type_), DEFAULT_NAME, "mask"))
    fields = record_to_fields(record)
    # A pointer cannot have a default.
    allowed = allowed._replace(values=tuple(path for path in allowed.values if fields[path].notes.default is None))
    return with_name(nulls_to_pointers(with_inner_nulls(record, allowed)), SCHEMA_NAME) if any(allowed) else record


def with_name(record: Record, name: str) -> Record:
    """A record type under another name; unchanged if it refers to itself, or has a structure of that name."""
    top, *inner = record.structs
    used = {target for struct in record.structs for field in struct.fields for target in references(field.type)}
    return record if not used.isdisjoint((top.name, name)) else Record((replace(top, name=name), *inner))


def is_spelling(value: object) -> bool:
    """Whether a value is of a kind that `type_to_format` takes."""
    is_json = isinstance(value, Mapping) or (isinstance(value, str) and value.lstrip().startswith("{"))
    return is_json or isinstance(value, Format | Record) or is_python_type(value) or _is_schema(value)


def is_label(value: object) -> TypeGuard[str]:
    """Whether a value is `name@version` or a format ID, which mean a type only where formats are known."""
    return isinstance(value, str) and _LABEL.fullmatch(value) is not None


def is_nameless(type_: RecordType) -> bool:
    """Whether a spelling does not say what its records are called."""
    return isinstance(type_, np.dtype) or _is_schema(type_)


def _to_arrow(schema: Any) -> pa.Schema:
    from pbio_spark.formats.arrow.spark_json_to_arrow import spark_json_to_arrow

    return spark_json_to_arrow(schema.jsonValue()) if hasattr(schema, "jsonValue") else schema


def _is_schema(type_: object) -> bool:
    classes = {"pyarrow": "Schema", "pyspark.sql.types": "StructType"}
    return any(isinstance(type_, getattr(sys.modules.get(module), name, ())) for module, name in classes.items())
