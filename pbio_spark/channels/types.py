"""The type of a channel: as users give it, and as the format that the space stores."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from typing import Any, Protocol, TypeAlias

import pyarrow as pa

from ecode.types import Notes, Record
from morph import Policy
from morph.comparison.convertible import TypeShape, shape
from pbio_spark.channels.log.state import ChannelInfo
from pbio_spark.errors import PbioError
from pbio_spark.formats import Format
from pbio_spark.formats.arrow.metadata import NOTE_KEYS, notes_to_metadata
from pbio_spark.formats.arrow.spark_json_to_arrow import spark_json_to_arrow
from pbio_spark.formats.arrow.written import columns_to_record
from pbio_spark.formats.body.opt_info import Nulls, nulls_in
from pbio_spark.formats.layout import record_to_format
from pbio_spark.formats.python_types import is_python_type, python_to_format
from pbio_spark.formats.record_json import json_to_record
from pbio_spark.formats.store import FormatStore


class SparkSchema(Protocol):
    """The part of `StructType` that is needed here, without importing Spark."""

    def jsonValue(self) -> dict[str, Any]:  # noqa: N802 - Spark's name
        """The schema as JSON values."""


AnyType: TypeAlias = "Format | Record | pa.Schema | SparkSchema | str | Mapping[str, Any] | type"
"""What a channel's type may be given as; the last two are a record type as JSON."""


WHOLE = Policy(mismatch_threshold=0.0, same_name=False, unwritten_is_missing=False)
"""What a channel requires of an event: all fields of its type, directly or by the transforms of the event's format.
A transform may leave a field null, which is how a sender gives up a field."""


def channel_format(info: ChannelInfo, formats: FormatStore) -> Format:
    """The format that describes a channel's type. Raises PBIO_UNKNOWN_FORMAT."""
    return stored_format(info.format, formats)


def stored_format(format_id: str, formats: FormatStore) -> Format:
    """The format of an ID. Raises PBIO_UNKNOWN_FORMAT."""
    found = formats.get(bytes.fromhex(format_id))
    if found is None:
        raise PbioError(
            "PBIO_UNKNOWN_FORMAT",
            "the space has lost the body of this format",
            format=format_id,
            hint="restore it from a copy",
        )
    return found


def type_to_format(type_: AnyType, nulls: Nulls = "mask") -> Format:
    """The format for a channel's type. Channels of equal schemas share it, and so what is compiled for one of them.

    The format represents nulls, where the schema allows them, in hidden fields; other fields do not change.

    Raises what `record_to_format`, `columns_to_record` and `json_to_record` raise; PBIO_UNSUPPORTED_TYPE;
    PBIO_BAD_OPTION for no type.
    """
    if isinstance(type_, str) and not type_.lstrip().startswith("{"):
        raise PbioError(
            "PBIO_BAD_OPTION",
            f"not a type of events: {type_[:80]!r}",
            hint='a record type is JSON, {"stock": {"price": "float64"}}; StructType.fromDDL(...) makes a schema',
        )
    if isinstance(type_, str | Mapping):
        type_ = json_to_record(type_)
    if isinstance(type_, Format):
        return type_
    if isinstance(type_, Record):
        return record_to_format(type_)
    if is_python_type(type_):
        return python_to_format(type_, name="event")
    if isinstance(type_, pa.Schema):
        return record_to_format(columns_to_record(type_, "event", nulls))
    if isinstance(type_, type) or not hasattr(type_, "jsonValue"):
        raise PbioError(
            "PBIO_BAD_OPTION",
            f"not a type of events: {str(type_)[:80]!r}",
            hint="a Record, such as record('stock', [Field('price', FLOAT64)]), a Format, an Arrow or Spark schema, or "
            'JSON: {"stock": {"price": "float64"}}',
        )
    return record_to_format(columns_to_record(spark_json_to_arrow(type_.jsonValue()), "event", nulls))


def is_format_of(type_: AnyType, stored: Format, *, is_of_first_release: bool) -> bool:
    """Whether a channel's format is the one that its release makes for a type.

    Releases differ in the hidden fields that they give a schema (0.1.0 has none for nulls) and in stored names; up to
    0.9.0 they take no notes from its metadata.
    """
    made = type_to_format(type_, nulls_in(stored.record) if is_of_first_release else "mask")
    if isinstance(type_, Format | Record | Mapping | str) or is_python_type(type_):
        return (made.record, made.machine, made.transforms) == (stored.record, stored.machine, stored.transforms)
    is_noted = all(
        any(notes_to_metadata(replace(f.notes, comment=None)) for s in of.record.structs for f in s.fields)
        for of in (made, stored)
    )
    return made.name == stored.name and _shown(made.record, is_noted) == _shown(stored.record, is_noted)


def _shown(record: Record, is_noted: bool) -> list[list[tuple[str, TypeShape, Notes]]]:
    """The fields of each structure, without those that only serve others."""
    unsaid: dict[str, Any] = dict.fromkeys(("comment",) if is_noted else NOTE_KEYS)
    return [
        [(f.name, shape(f.type), replace(f.notes, **unsaid)) for f in s.fields if not f.notes.hidden]
        for s in record.structs
    ]
