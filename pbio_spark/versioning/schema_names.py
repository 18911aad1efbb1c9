"""Decides when a type called `event` and a type called `record` are the same Arrow schema.

A format needs a record name, and an Arrow schema has none. A channel, which is a named stream of events, stores a
schema under the name `event`. Folders store it as `record`, and so does `evolve`, which makes a later version of a
type. Both names are hashed into stored IDs, so neither can change.

The rule: an `event` and a `record` with the same fields are one type, and each is called the *alias* of the other.
Channels ask here when they are given a type that `evolve` has made, and readers when they look for the `latest` or
`oldest` version. No other module compares the two names.

>>> import pyarrow as pa
>>> schema = pa.schema({"load": pa.float64()})
>>> of_channel = type_to_format(schema, name=EVENT_NAME, nulls="mask")
>>> of_evolve = type_to_format(schema, name=DEFAULT_NAME, nulls="mask")
>>> of_channel.name, of_evolve.name, of_channel.id == of_evolve.id
('event', 'record', False)
>>> has_type(of_evolve, of_channel)
True

A *step* is a stored program that converts a format's records to an older format, its *parent*. The steps between
schemas come from `evolve`, so they attach to the `record`, and not to the `event`. A channel that adopts such a version
adds an `event` whose parent is that `record`.

`are_aliases` compares two formats exactly. `has_type` asks whether a channel can take a format for its own type, which
is not symmetric: a `record` also fits a channel of `event`s, even if their hidden fields differ.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from typing import Any

from ecode.types import Notes, Record
from morph.comparison.convertible import TypeShape, shape
from morph.shapes import record_to_shape
from morph.versions import Version
from pbio_spark.base.errors import PbioError
from pbio_spark.formats import Format
from pbio_spark.formats.arrow.metadata import NOTE_KEYS, notes_to_metadata
from pbio_spark.formats.arrow.schema import record_to_arrow
from pbio_spark.formats.history import prior_ids
from pbio_spark.formats.spellings import DEFAULT_NAME, type_to_format, with_name

EVENT_NAME = "event"


def are_one_name(first: str, second: str) -> bool:
    """Return True if two record names are equal, or if one is `event` and the other is `record`."""
    return first == second or {first, second} == {DEFAULT_NAME, EVENT_NAME}


def is_event(form: Format) -> bool:
    """Return True if `form` has the name that a channel gives a schema.

    The number of such a format, as in `event@1`, may not last: once a step links two schemas of the channel,
    the numbers count those.
    """
    return form.name == EVENT_NAME


def are_aliases(first: Format, second: Format) -> bool:
    """Return True if two formats have one type, once as `event` and once as `record`. Equal names do not count."""
    if first.name == second.name or not are_one_name(first.name, second.name):
        return False
    renamed = with_name(first.record, second.name)
    return record_to_shape(renamed) == record_to_shape(second.record)


def drop_aliases(ends: Sequence[Version], *, is_latest: bool) -> list[Version]:
    """Return the candidates for `latest` or `oldest` without each `event` that only repeats a `record`.

    For `latest`, such an `event` is dropped only if another candidate has evolved from its `record`.

    Steps attach to the `record`, so its alias can look like a further end of the history. If no candidate would be
    left, all are returned.

    Args:
        ends: The versions that the steps leave as candidates.
        is_latest: True if they are candidates for `latest`, and False for `oldest`.
    """
    if is_latest:
        kept = [end for end in ends if not _is_overtaken(end, ends)]
    else:
        kept = [end for end in ends if not any(_is_event_of(end, other) for other in ends)]
    return kept or list(ends)


def _is_overtaken(end: Version, ends: Sequence[Version]) -> bool:
    """Return True if `end` is the `event` of its parent, and another of the `ends` has evolved from that parent.

    An end with just the same parents does not count, since neither of two siblings is the later one.
    """
    records = [parent for parent in end.parents if _is_event_of(end, parent)]
    others = (other for other in ends if other.parents != end.parents)
    return any(not other.ancestors.isdisjoint(records) for other in others)


def _is_event_of(event: Version, record: Version) -> bool:
    """Return True if the first version is called `event`, the second `record`, and their types are otherwise equal."""
    if event.name != EVENT_NAME or record.name != DEFAULT_NAME:
        return False
    return record_to_shape(with_name(event.shape, DEFAULT_NAME)) == record.shape


def has_type(form: Format, channel_type: Format) -> bool:
    """Return True if `form` has the record type of a channel, or is the `record` of the channel's schema.

    The order matters: an `event` does not have the type of a channel whose type is called `record`.
    """
    if form.name == DEFAULT_NAME and channel_type.name != DEFAULT_NAME:
        return are_of_one_schema(_as_event(form), channel_type)
    return form.record == channel_type.record


def name_as_channel(form: Format, channel_type: Format) -> Format:
    """Return the format under which a channel adopts `form` as its next version.

    A channel of `event`s keeps that name. So a `record` that `evolve` has made becomes an `event` with the same fields,
    and with a step to `form` that changes nothing. Any other format is returned as it is.
    """
    from pbio_spark.formats.evolve import evolve

    if form.history and form.name == DEFAULT_NAME and channel_type.name == EVENT_NAME:
        return evolve(form, _as_event(form), changes={})
    return form


def make_alias(channel_type: Format) -> Format | None:
    """Return the `record` that `evolve` makes of the schema of a channel's first type.

    Return None if the type cannot be a plain schema: it has another name than `event`, a parent, or no Arrow form.
    """
    if channel_type.name != EVENT_NAME or prior_ids(channel_type):
        return None
    try:
        return type_to_format(record_to_arrow(channel_type.record), name=DEFAULT_NAME, nulls="mask")
    except PbioError:  # no schema has that type, such as a recursive one
        return None


def find_alias(channel_type: Format, successor: Format) -> Format:
    """Return the format that stands for a channel's type in the history of `successor`.

    The steps of a successor that was made of schemas lead to the `record`, and never reach the channel's `event`. If
    the history has the channel's type itself, or nothing that stands for it, that type is returned.
    """
    if channel_type.name != EVENT_NAME or channel_type in successor.history:
        return channel_type
    if parent_ids := prior_ids(channel_type):
        # `name_as_channel` has made this `event`, so its parent is the `record`.
        candidates = (form for form in successor.history if form.id in parent_ids)
    else:
        # This is a channel's first type, so its `record` begins a history.
        candidates = (form for form in successor.history if not prior_ids(form))
    return next((form for form in candidates if has_type(form, channel_type)), channel_type)


def are_of_one_schema(first: Format, second: Format) -> bool:
    """Return True if two formats have one name, and show the same fields to a reader.

    Their IDs may differ, since stored formats of one schema differ in their hidden fields, such as the marks of nulls.
    Notes, such as units, count only if both formats have some: releases up to 0.9.0 stored none for a schema.
    """
    with_notes = _has_notes(first.record) and _has_notes(second.record)
    have_same_fields = _list_visible(first.record, with_notes) == _list_visible(second.record, with_notes)
    return first.name == second.name and have_same_fields


def _as_event(form: Format) -> Format:
    """Return the format that a channel makes of the Arrow schema of `form`."""
    return type_to_format(record_to_arrow(form.record), name=EVENT_NAME, nulls="mask")


def _has_notes(record: Record) -> bool:
    """Return True if any field has a note that the metadata of a column can state, other than a comment."""
    fields = (field for struct in record.structs for field in struct.fields)
    return any(notes_to_metadata(replace(field.notes, comment=None)) for field in fields)


def _list_visible(record: Record, with_notes: bool) -> list[list[tuple[str, TypeShape, Notes]]]:
    """List the name, type and notes of the visible fields of each structure.

    Comments are left out. Unless `with_notes` is set, so are all notes that the metadata of a column can state.
    """
    cleared: dict[str, Any] = dict.fromkeys(("comment",) if with_notes else NOTE_KEYS)
    structs = []
    for struct in record.structs:
        visible = (field for field in struct.fields if not field.notes.hidden)
        structs.append([(field.name, shape(field.type), replace(field.notes, **cleared)) for field in visible])
    return structs
