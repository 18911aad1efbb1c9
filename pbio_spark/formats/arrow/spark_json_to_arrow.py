"""The JSON of a Spark schema -> an Arrow schema, made without Spark."""

from __future__ import annotations

import json
import re
from typing import Any

import pyarrow as pa

from ecode.support.remedies import recall_hint
from pbio_spark.base.errors import PbioError
from pbio_spark.formats.arrow.arrow_to_ddl import INTERVALS, SPARK_NAMES
from pbio_spark.formats.arrow.metadata import NOTE_KEYS, SPARK_KEY

_TYPES = {name: arrow for arrow, (_, name) in SPARK_NAMES.items()}
_TYPES |= {f"interval {parts}": pa.duration("us") for parts in INTERVALS}
_DECIMAL = re.compile(r"decimal\((\d+),(\d+)\)")
_INSTEAD = {
    "variant": "write to_json(column) and read it with parse_json",
    "interval ": "Spark passes no intervals of months to Python: cast the column to INT",
}


def spark_json_to_arrow(said: Any) -> pa.Schema:
    """The schema that `StructType.jsonValue` describes. Raises PBIO_UNSUPPORTED_TYPE.

    >>> spark_json_to_arrow({"type": "struct", "fields": [{"name": "n", "type": "long", "nullable": False}]})
    n: int64 not null
    """
    return pa.schema([_field(field) for field in said["fields"]])


def _field(said: Any) -> pa.Field:
    try:
        return _part(said["name"], said["type"], said["nullable"], said.get("metadata"))
    except PbioError as error:
        inner = (error.field or "$").removeprefix("$")
        raise PbioError(error.code, error.reason, field=f"$.{said['name']}{inner}", hint=recall_hint(error)) from None


def _part(name: str, said: Any, nullable: bool, of_spark: object = None) -> pa.Field:
    metadata = {SPARK_KEY: json.dumps(of_spark)} if of_spark else {}
    leaf = said
    while isinstance(leaf, dict) and leaf["type"] == "array":
        leaf = leaf["elementType"]
    if isinstance(leaf, str) and leaf.startswith("interval ") and leaf != "interval day to second":
        metadata[NOTE_KEYS["interval"].encode()] = json.dumps(leaf.removeprefix("interval "))
    return pa.field(name, _type(said), nullable or said == "void", metadata or None)


def _type(said: Any) -> pa.DataType:
    if isinstance(said, str):
        decimal = _DECIMAL.fullmatch(said)
        if decimal is not None:
            return pa.decimal128(int(decimal[1]), int(decimal[2]))
        if said in _TYPES:
            return _TYPES[said]
    elif said["type"] == "array":
        return pa.list_(_part("element", said["elementType"], said["containsNull"]).remove_metadata())
    elif said["type"] == "map":
        if said["keyType"] == "void":
            hint = "cast the column, as to MAP<STRING, STRING>"
            raise PbioError("PBIO_UNSUPPORTED_TYPE", "the keys of a map cannot be of Spark's type void", hint=hint)
        value = _part("value", said["valueType"], said["valueContainsNull"])
        return pa.map_(_part("key", said["keyType"], False), value)
    elif "sqlType" in said:
        return _type(said["sqlType"])
    elif said["type"] == "struct":
        return pa.struct([_field(field) for field in said["fields"]])
    name = said if isinstance(said, str) else said["type"]
    hint = next((hint for start, hint in _INSTEAD.items() if name.startswith(start)), "cast the column")
    raise PbioError("PBIO_UNSUPPORTED_TYPE", f"Spark's type {name} cannot be a field", hint=f"{hint}, or leave it out")
