"""A version tag is the metadata of a column that names the version it was read as, by the ID of one of its formats.

A few columns also carry the bodies of its history, for targets that do not have it.

>>> form = Format.of({"load": {"n": "int32"}})
>>> columns = with_tags(pa.schema([("n", pa.int32())]), {"n": form})
>>> find_common_tag(columns) == form.id, find_common_tag(columns.append(pa.field("m", pa.int32())))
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
from pbio_spark.base.errors import PbioError
from pbio_spark.formats.arrow.metadata import NOTE_KEYS, SPARK_KEY, metadata_to_notes, notes_to_metadata
from pbio_spark.formats.arrow.schema import record_to_arrow
from pbio_spark.formats.arrow.written import plain_schema
from pbio_spark.formats.format import Format

TAG_KEY: Final = b"pbio.version"
"""It is no note, so no format stores it."""
EVOLVED_KEY: Final = b"pbio.evolved"
"""Marks each column of a history with steps, whose versions a write must seek in all files of its target."""
HISTORY_KEY: Final = b"pbio.history"
"""`SIZE:DATA`: the IDs and bodies of formats in MessagePack, compressed by zstd, in base64."""
STORED_KEY: Final = b"pbio.stored"
"""Marks the columns of a stream's stored schema. They are a type of their own, whichever version has their names."""
FIELD_KEY: Final = b"pbio.field"
"""The name under which a column was read, since a tag outlives a rename."""
PLAIN_KEY: Final = b"pbio.plain"
"""Marks a tag that does not decide how a copy is stored: that of a channel that was read without a number or ID."""
MOVING_KEY: Final = b"pbio.moving"
"""Occurs only in stored schemas, and marks a tag that may name a later version than its rows have."""
CORRECTED_KEY: Final = b"pbio.corrected"
"""Marks a tag whose reader has replaced a stored step by an entry of `transforms`, which its history lacks."""
_UNTOUCHED_KEY: Final = b"pbio.untouched"
"""Set inside a write, on the columns of a `scan`."""
MOST_CARRIED = 48 << 10
"""The most bytes of histories in one schema, since schemas go into catalogs and Parquet files."""
_MOST_UNPACKED = 64 << 20
_OF_NOTES = frozenset(key.encode() for key in NOTE_KEYS.values())


def with_tags(
    schema: pa.Schema,
    tagged: Mapping[str, Format],
    *,
    has_steps: bool = False,
    is_plain: bool = False,
    is_corrected: bool = False,
) -> pa.Schema:
    """The history is in up to three columns, since a job may compute any of them anew."""
    marks = {EVOLVED_KEY: has_steps, PLAIN_KEY: is_plain, CORRECTED_KEY: is_corrected}
    shared = {key: "true" for key, is_set in marks.items() if is_set}
    names = [name for name in schema.names if name in tagged]
    if not names:
        return schema
    metadata = {name: {TAG_KEY: tagged[name].id.hex(), FIELD_KEY: name, **shared} for name in names}
    history = pack_formats(form for newest in dict.fromkeys(tagged.values()) for form in (newest, *newest.history))
    for name in (names[0], names[-1], names[len(names) // 2])[: MOST_CARRIED // len(history)]:
        metadata[name][HISTORY_KEY] = history
    return pa.schema((_with_metadata(column, metadata.get(column.name, {})) for column in schema), schema.metadata)


def _with_metadata(column: pa.Field, metadata: Mapping[bytes, str]) -> pa.Field:
    return column.with_metadata({**(column.metadata or {}), **metadata}) if metadata else column


def mark_as_untouched(schema: pa.Schema) -> pa.Schema:
    """For the write of a `scan`, whose values no job can have changed."""
    marked = (_with_metadata(column, {_UNTOUCHED_KEY: "true"}) if _read_tag(column) else column for column in schema)
    return pa.schema(marked, schema.metadata)


def is_untouched(column: pa.Field) -> bool:
    return bool(_read_metadata(column, _UNTOUCHED_KEY))


def has_own_name(column: pa.Field) -> bool:
    """Whether a tagged column has the name that it was read with. The tags of release 1.3.0 do not say."""
    return _read_metadata(column, FIELD_KEY) in ("", column.name)


def has_plain_tag(column: pa.Field) -> bool:
    return bool(_read_metadata(column, PLAIN_KEY))


def has_moving_tag(column: pa.Field) -> bool:
    return bool(_read_metadata(column, MOVING_KEY))


def without_plain_tags(schema: pa.Schema) -> pa.Schema:
    """The columns with only those tags that decide how they are stored. Their notes stay."""

    def strip(column: pa.Field) -> pa.Field:
        return column.with_metadata(notes_to_metadata(metadata_to_notes(column)) or {})

    columns = (strip(column) if has_plain_tag(column) else column for column in schema)
    return pa.schema(columns, schema.metadata)


def without_tags(schema: pa.Schema) -> pa.Schema:
    """Inferred columns with their notes alone."""
    columns = []
    for column in schema:
        notes = {key: value for key, value in (column.metadata or {}).items() if key in _OF_NOTES}
        columns.append(column.with_metadata(notes) if notes else column.remove_metadata())
    return pa.schema(columns, schema.metadata)


def with_tags_of(schema: pa.Schema, inferred: pa.Schema) -> pa.Schema:
    """Columns with the tags that `without_tags` took from the inferred columns of their names."""
    tags = {
        column.name: {key: value for key, value in (column.metadata or {}).items() if key not in _OF_NOTES}
        for column in inferred
    }
    return pa.schema((_with_metadata(column, tags.get(column.name, {})) for column in schema), schema.metadata)


def mark_as_stored(schema: pa.Schema) -> pa.Schema:
    return pa.schema(_with_metadata(column, {STORED_KEY: "true"}) for column in schema)


def are_stored(columns: Iterable[pa.Field]) -> bool:
    return any(_read_metadata(column, STORED_KEY) for column in columns)


def were_corrected(columns: Iterable[pa.Field]) -> bool:
    return any(_read_metadata(column, CORRECTED_KEY) for column in columns)


def had_steps(columns: Iterable[pa.Field]) -> bool:
    return any(_read_metadata(column, EVOLVED_KEY) for column in columns)


def list_carried(columns: Iterable[pa.Field]) -> list[Format]:
    """The formats that columns carry."""
    histories = dict.fromkeys(_read_metadata(column, HISTORY_KEY) for column in columns)
    return [form for history in histories for form in unpack_formats(history)]


def pack_formats(formats: Iterable[Format]) -> str:
    """The text of `HISTORY_KEY`."""
    packed = msgspec.msgpack.encode({form.id: form.body for form in formats})
    return f"{len(packed)}:{b64encode(pa.compress(packed, 'zstd', asbytes=True)).decode()}"


def unpack_formats(history: str) -> list[Format]:
    """A damaged history counts as none."""
    with suppress(ValueError, OSError, OverflowError, msgspec.DecodeError, PbioError):
        size, data = history.split(":")
        packed = pa.decompress(b64decode(data), min(abs(int(size)), _MOST_UNPACKED), "zstd", asbytes=True)
        bodies = msgspec.msgpack.decode(packed, type=dict[bytes, bytes])
        formats = [Format.from_body(body, format_id) for format_id, body in bodies.items()]
        for form in formats:
            form.verify_id()
        return formats
    return []


def list_tags(columns: Iterable[pa.Field]) -> list[tuple[Path, str]]:
    return [((column.name,), claim.hex()) for column in columns if (claim := _read_tag(column))]


def find_common_tag(columns: Iterable[pa.Field]) -> bytes | None:
    """The ID in the tags of all columns, if they agree."""
    tags = set(map(_read_tag, columns))
    return tags.pop() if len(tags) == 1 else None


def _read_tag(column: pa.Field) -> bytes | None:
    try:
        return bytes.fromhex(_read_metadata(column, TAG_KEY)) or None
    except ValueError:
        return None


def _read_metadata(column: pa.Field, key: bytes) -> str:
    metadata = column.metadata or {}
    try:
        return str(metadata.get(key, b"").decode() or json.loads(metadata[SPARK_KEY])[key.decode()])
    except LookupError, TypeError, ValueError:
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
