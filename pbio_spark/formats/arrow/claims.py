"""Columns that were read as a version claim it in their metadata, by the ID of one of its formats.

>>> columns = with_claims(pa.schema([("n", pa.int32())]), {"n": "02ab"})
>>> find_claim(columns).hex(), find_claim(columns.append(pa.field("m", pa.int32())))
('02ab', None)
"""

from __future__ import annotations

import json
from collections.abc import Iterable, Mapping
from typing import Final

import pyarrow as pa

from ecode.types import Record
from morph.units import Path
from pbio_spark.errors import PbioError
from pbio_spark.formats.arrow.metadata import SPARK_KEY, metadata_to_notes
from pbio_spark.formats.arrow.schema import record_to_arrow
from pbio_spark.formats.arrow.written import plain_schema

CLAIM_KEY: Final = b"pbio.version"
"""It is no note, so no format stores it."""


def with_claims(schema: pa.Schema, keys: Mapping[str, str]) -> pa.Schema:
    columns = (
        column.with_metadata((column.metadata or {}) | {CLAIM_KEY: keys[column.name]})
        if column.name in keys
        else column
        for column in schema
    )
    return pa.schema(columns, schema.metadata)


def list_claims(columns: Iterable[pa.Field]) -> list[tuple[Path, str]]:
    return [((column.name,), claim.hex()) for column in columns if (claim := _read_claim(column))]


def find_claim(columns: Iterable[pa.Field]) -> bytes | None:
    """The ID that all columns claim, if they agree."""
    claims = set(map(_read_claim, columns))
    return claims.pop() if len(claims) == 1 else None


def _read_claim(column: pa.Field) -> bytes | None:
    metadata = column.metadata or {}
    try:
        text = metadata.get(CLAIM_KEY, b"").decode() or json.loads(metadata[SPARK_KEY])[CLAIM_KEY.decode()]
        return bytes.fromhex(text)
    except (LookupError, TypeError, ValueError):
        return None


def are_columns_of(schema: pa.Schema, record: Record) -> bool:
    """Whether columns have the names, types and units that a read of a record type gives, in any order."""
    try:
        return _describe_columns(plain_schema(schema)) == _describe_columns(plain_schema(record_to_arrow(record)))
    except PbioError:  # such as a recursive type, whose columns depend on options
        return False


def _describe_columns(columns: Iterable[pa.Field]) -> dict[str, object]:
    return {column.name: (_describe_type(column.type), metadata_to_notes(column).units) for column in columns}


def _describe_type(type_: pa.DataType) -> object:
    """A type without what may be null in it."""
    if pa.types.is_map(type_):
        return _describe_type(type_.key_type), _describe_type(type_.item_type)
    if pa.types.is_list(type_):
        return [_describe_type(type_.value_type)]
    return _describe_columns(type_) if pa.types.is_struct(type_) else type_
