"""A schema has no record name. A channel calls its type `event`, while folders and `evolve` call it `record`.

Both names are hashed into stored IDs, so neither can change. This module links them, and no other compares them.

>>> import pyarrow as pa
>>> schema = pa.schema({"load": pa.float64()})
>>> of_channel, of_evolve = (type_to_format(schema, name=name, nulls="mask") for name in (EVENT_NAME, DEFAULT_NAME))
>>> has_type(of_evolve, of_channel)
True
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from typing import Any

from ecode.types import Notes, Record
from morph.comparison.convertible import TypeShape, shape
from morph.versions import Version, record_to_shape
from pbio_spark.base.errors import PbioError
from pbio_spark.formats import Format
from pbio_spark.formats.arrow.metadata import NOTE_KEYS, notes_to_metadata
from pbio_spark.formats.arrow.schema import record_to_arrow
from pbio_spark.formats.history import prior_ids
from pbio_spark.formats.spellings import DEFAULT_NAME, type_to_format, with_name

EVENT_NAME = "event"


def are_one_name(first: str, second: str) -> bool:
    return first == second or {first, second} == {DEFAULT_NAME, EVENT_NAME}


def is_event(form: Format) -> bool:
    """Whether a format has the name that a channel gives a schema. A step between schemas would take its number."""
    return form.name == EVENT_NAME


def are_aliases(first: Format, second: Format) -> bool:
    """Whether two formats are one type under the two names of a schema."""
    if first.name == second.name or not are_one_name(first.name, second.name):
        return False
    return record_to_shape(with_name(first.record, second.name)) == record_to_shape(second.record)


def drop_aliases(ends: Sequence[Version], *, is_latest: bool) -> list[Version]:
    """The ends of a history without those that only give a schema its other name.

    A later version of the `record` overtakes its `event`. Of the two roots of one schema, the `record` has the steps.
    """

    def is_alias(end: Version, other: Version) -> bool:
        if (end.name, other.name) != (EVENT_NAME, DEFAULT_NAME):
            return False
        return record_to_shape(with_name(end.shape, DEFAULT_NAME)) == other.shape

    def is_overtaken(end: Version) -> bool:
        if not is_latest:
            return any(is_alias(end, other) for other in ends)
        parents = [parent for parent in end.parents if is_alias(end, parent)]
        return any(not other.ancestors.isdisjoint(parents) for other in ends if other.parents != end.parents)

    return [end for end in ends if not is_overtaken(end)] or list(ends)


def has_type(form: Format, channel_type: Format) -> bool:
    """Whether a format has the record type of a channel, or both were made from one schema."""
    if form.name == DEFAULT_NAME != channel_type.name:
        return are_of_one_schema(_as_event(form), channel_type)
    return form.record == channel_type.record


def name_as_channel(form: Format, channel_type: Format) -> Format:
    """A later version of a channel's type. If `evolve` has made it of schemas, an idle step returns to `event`."""
    from pbio_spark.formats.evolve import evolve

    if form.history and (form.name, channel_type.name) == (DEFAULT_NAME, EVENT_NAME):
        return evolve(form, _as_event(form), changes={})
    return form


def make_alias(channel_type: Format) -> Format | None:
    """The type that `evolve` makes of the schema of a channel's first type; None if that is not made of a schema."""
    if channel_type.name != EVENT_NAME or prior_ids(channel_type):
        return None
    try:
        return type_to_format(record_to_arrow(channel_type.record), name=DEFAULT_NAME, nulls="mask")
    except PbioError:  # no schema has that type, such as a recursive one
        return None


def find_alias(channel_type: Format, successor: Format) -> Format:
    """The format that stands for a channel's type in the history of a later one; by default the type itself."""
    if channel_type.name != EVENT_NAME or channel_type in successor.history:
        return channel_type
    priors = prior_ids(channel_type)
    aliases = (form for form in successor.history if (form.id in priors if priors else not prior_ids(form)))
    return next((form for form in aliases if has_type(form, channel_type)), channel_type)


def are_of_one_schema(first: Format, second: Format) -> bool:
    """Whether two formats have one name and show the same fields.

    Releases differ in the hidden fields that they give a schema. Up to 0.9.0 they take no notes from its metadata, so
    notes count only if both formats have some.
    """
    with_notes = _has_notes(first.record) and _has_notes(second.record)
    have_same_fields = _list_shown(first.record, with_notes) == _list_shown(second.record, with_notes)
    return first.name == second.name and have_same_fields


def _as_event(form: Format) -> Format:
    return type_to_format(record_to_arrow(form.record), name=EVENT_NAME, nulls="mask")


def _has_notes(record: Record) -> bool:
    fields = (field for struct in record.structs for field in struct.fields)
    return any(notes_to_metadata(replace(field.notes, comment=None)) for field in fields)


def _list_shown(record: Record, with_notes: bool) -> list[list[tuple[str, TypeShape, Notes]]]:
    """The fields of each structure, without those that only serve others."""
    ignored: dict[str, Any] = dict.fromkeys(("comment",) if with_notes else NOTE_KEYS)
    return [
        [(f.name, shape(f.type), replace(f.notes, **ignored)) for f in struct.fields if not f.notes.hidden]
        for struct in record.structs
    ]
