"""The type of a channel: as users give it, and as the format that the space stores."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from typing import Any, Protocol, TypeAlias, cast

from ecode.types import Field, Record
from pbio_spark.base.errors import PbioError
from pbio_spark.channels.log.state import ChannelInfo
from pbio_spark.formats import Format
from pbio_spark.formats.arrow.spark_json_to_arrow import spark_json_to_arrow
from pbio_spark.formats.body.opt_info import Nulls, nulls_in
from pbio_spark.formats.python_types import is_python_type
from pbio_spark.formats.spellings import RecordType, is_spelling, type_to_format
from pbio_spark.formats.store import FormatStore, stored_format
from pbio_spark.versioning.schema_names import EVENT_NAME, are_of_one_schema, name_as_channel


class SparkSchema(Protocol):
    """The part of `StructType` that is needed here, without importing Spark."""

    def jsonValue(self) -> dict[str, Any]:  # noqa: N802 - Spark's name
        """The schema as JSON values."""


AnyType: TypeAlias = "RecordType | SparkSchema"
"""What the type of events may be given as. In a space, a string may also be `name@version` or a format ID."""


def channel_format(info: ChannelInfo, formats: FormatStore) -> Format:
    """The format that describes a channel's type. Raises PBIO_UNKNOWN_FORMAT."""
    return stored_format(info.format, formats)


def event_format(type_: AnyType, nulls: Nulls = "mask") -> Format:
    """The format for a type of events. Channels of equal schemas share it, and so what is compiled for one of them.

    The format represents nulls, where the schema allows them, in hidden fields; other fields do not change.

    Raises what `type_to_format` raises; PBIO_BAD_OPTION for no type.
    """
    if not is_event_type(type_):
        hint = "a Record, such as record('stock', [Field('price', FLOAT64)]), a Format, a dataclass, an Arrow or "
        hint += 'Spark schema, or JSON: {"stock": {"price": "float64"}}'
        if isinstance(type_, str):
            hint = 'a record type is JSON, {"stock": {"price": "float64"}}; StructType.fromDDL(...) makes a schema'
        raise PbioError("PBIO_BAD_OPTION", f"not a type of events: {str(type_)[:80]!r}", hint=hint)
    spelling = type_ if is_spelling(type_) else spark_json_to_arrow(cast("SparkSchema", type_).jsonValue())
    return type_to_format(cast("RecordType", spelling), name=EVENT_NAME, nulls=nulls)


def successor_format(type_: AnyType, lineage: tuple[str, ...], formats: FormatStore) -> Format:
    """`event_format` for a later version of a channel's type."""
    form = event_format(type_)
    return form if form.id.hex() in lineage else name_as_channel(form, stored_format(lineage[-1], formats))


def is_event_type(value: object) -> bool:
    """Whether a value is of a kind that `event_format` takes."""
    return is_spelling(value) or (hasattr(value, "jsonValue") and not isinstance(value, type))


def is_format_of(type_: AnyType, stored: Format, *, is_of_first_release: bool) -> bool:
    """Whether a channel's format is the one that its release makes for a type; 0.1.0 made no masks for nulls."""
    made = event_format(type_, nulls_in(stored.record) if is_of_first_release else "mask")
    if isinstance(type_, Format | Record | Mapping | str) or is_python_type(type_):
        has_same_record = _with_unsigned_zeros(made.record) == _with_unsigned_zeros(stored.record)
        return has_same_record and (made.machine, made.transforms) == (stored.machine, stored.transforms)
    return are_of_one_schema(made, stored)


def _with_unsigned_zeros(record: Record) -> Record:
    """Return a record with 0.0 for each default of -0.0. A program may open a channel with either."""

    def unsign(field: Field) -> Field:
        is_zero = isinstance(field.notes.default, float) and field.notes.default == 0
        return replace(field, notes=replace(field.notes, default=0.0)) if is_zero else field

    structs = tuple(replace(struct, fields=tuple(map(unsign, struct.fields))) for struct in record.structs)
    return replace(record, structs=structs)
