"""Columns that were read as a version claim it in their metadata, by the ID of one of its formats.

A few of them also carry the bodies of its history, for targets that do not have it.

>>> form = Format.of({"load": {"n": "int32"}})
>>> columns = with_claims(pa.schema([("n", pa.int32())]), {"n": form})
>>> find_claim(columns) == form.id, find_claim(columns.append(pa.field("m", pa.int32())))
(True, None)
>>> list_carried(columns) == [form]
True
"""

from __future__ import annotations

import json
from base64 import b64decode, b64encode
from collections.abc import Iterable, Mapping
from contextlib import suppress
from typing import Final

import msgspec
import pyarrow as pa

from ecode.types import Record
from morph.units import Path
from pbio_spark.errors import PbioError
from pbio_spark.formats.arrow.metadata import SPARK_KEY, metadata_to_notes
from pbio_spark.formats.arrow.schema import record_to_arrow
from pbio_spark.formats.arrow.written import plain_schema
from pbio_spark.formats.format import Format

CLAIM_KEY: Final = b"pbio.version"
"""It is no note, so no format stores it."""
EVOLVED_KEY: Final = b"pbio.evolved"
"""Marks each column of a history with steps, so that a write knows when it loses one."""
HISTORY_KEY: Final = b"pbio.history"
"""`SIZE:DATA`: the IDs and bodies of formats in MessagePack, compressed by zstd, in base64."""
STORED_KEY: Final = b"pbio.stored"
"""Marks the columns of a stream's stored schema. They are a type of their own, whichever version has their names."""
MOST_CARRIED = 48 << 10
"""The most bytes of histories in one schema, since schemas go into catalogs and Parquet files."""
_MOST_UNPACKED = 64 << 20


def with_claims(schema: pa.Schema, claimed: Mapping[str, Format], *, has_steps: bool = False) -> pa.Schema:
    """The history is in up to three columns, since a job may compute any of them anew."""
    metadata = {name: {CLAIM_KEY: claimed[name].id.hex()} for name in schema.names if name in claimed}
    if not (names := list(metadata)):
        return schema
    formats = [form for newest in dict.fromkeys(claimed.values()) for form in (newest, *newest.history)]
    for name in names if has_steps else ():
        metadata[name][EVOLVED_KEY] = "true"
    packed = msgspec.msgpack.encode({form.id: form.body for form in formats})
    history = f"{len(packed)}:{b64encode(pa.compress(packed, 'zstd', asbytes=True)).decode()}"
    for name in (names[0], names[-1], names[len(names) // 2])[: MOST_CARRIED // len(history)]:
        metadata[name][HISTORY_KEY] = history
    columns = (
        column.with_metadata((column.metadata or {}) | metadata[column.name]) if column.name in metadata else column
        for column in schema
    )
    return pa.schema(columns, schema.metadata)


def mark_as_stored(schema: pa.Schema) -> pa.Schema:
    return pa.schema(column.with_metadata((column.metadata or {}) | {STORED_KEY: "true"}) for column in schema)


def are_stored(columns: Iterable[pa.Field]) -> bool:
    return any(_read_metadata(column, STORED_KEY) for column in columns)


def had_steps(columns: Iterable[pa.Field]) -> bool:
    return any(_read_metadata(column, EVOLVED_KEY) for column in columns)


def list_carried(columns: Iterable[pa.Field]) -> list[Format]:
    """The formats that columns carry. A damaged history counts as none."""
    carried: list[Format] = []
    for history in dict.fromkeys(_read_metadata(column, HISTORY_KEY) for column in columns):
        with suppress(ValueError, OSError, OverflowError, msgspec.DecodeError, PbioError):
            size, data = history.split(":")
            packed = pa.decompress(b64decode(data), min(abs(int(size)), _MOST_UNPACKED), "zstd", asbytes=True)
            bodies = msgspec.msgpack.decode(packed, type=dict[bytes, bytes])
            formats = [Format.from_body(body, format_id) for format_id, body in bodies.items()]
            for form in formats:
                form.verify_id()
            carried += formats
    return carried


def list_claims(columns: Iterable[pa.Field]) -> list[tuple[Path, str]]:
    return [((column.name,), claim.hex()) for column in columns if (claim := _read_claim(column))]


def find_claim(columns: Iterable[pa.Field]) -> bytes | None:
    """The ID that all columns claim, if they agree."""
    claims = set(map(_read_claim, columns))
    return claims.pop() if len(claims) == 1 else None


def _read_claim(column: pa.Field) -> bytes | None:
    try:
        return bytes.fromhex(_read_metadata(column, CLAIM_KEY)) or None
    except ValueError:
        return None


def _read_metadata(column: pa.Field, key: bytes) -> str:
    metadata = column.metadata or {}
    try:
        return str(metadata.get(key, b"").decode() or json.loads(metadata[SPARK_KEY])[key.decode()])
    except (LookupError, TypeError, ValueError):
        return ""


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
