"""Waypoints: record types that no record has, which only lie between the steps of a reader's entries.

They are made of fields by their paths, without what differs between layouts and changes no value.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace
from functools import partial
from itertools import count
from typing import TypeAlias

from ecode.types import INT32, Field, Notes, Record, Ref, Struct, references, referring_to
from morph.analysis.slots import list_prefixes
from morph.grafts import rename_counts
from morph.twins import with_null_bit
from morph.units import Path, record_to_fields, record_to_leaves

Fields: TypeAlias = Mapping[Path, Field]
"""These have no names, nor have their hidden counts and structures, except a structure that contains itself."""

STRUCTURE = Field("", Ref(""))


def record_to_bare_fields(record: Record) -> dict[Path, Field]:
    fields = {}
    for path, field in record_to_fields(record).items():
        type_ = field.type if path in record_to_leaves(record) else referring_to(field.type, "")
        own, bit = field.notes, None if field.notes.null_bit is None else 0
        notes = Notes(own.logical, own.symbols, own.units, null_bit=bit, bits=own.bits, constants=own.constants)
        notes = replace(notes, default=own.default) if own.symbols else notes  # which stands for unknown names
        fields[path] = Field("", rename_counts(type_, partial(_keep_count, record_to_fields(record), path)), notes)
    return fields


def _keep_count(fields: Fields, array: Path, name: str, spares: Iterable[str] = ()) -> str:
    """The name of an array's count if that is among some fields, or else a spare one."""
    return name if (*array[:-1], name) in fields else next(iter(spares), "")


def fields_to_record(name: str, fields: Fields, recursive: Sequence[Struct] = ()) -> Record:
    """Structures that have no parts are left out."""
    leaves = [path for path, field in fields.items() if "" not in references(field.type)]
    paths = sorted({prefix for path in leaves for prefix in list_prefixes(path)})
    members: dict[Path, list[Field]] = {(): []} | {path[:-1]: [] for path in paths}
    names = {path: f"waypoint_{number}" if path else name for number, path in enumerate(members)}
    for path in paths:
        field = fields.get(path, STRUCTURE)
        counts = (own for n in count() if (*path[:-1], own := f"{path[-1]}_count{n or ''}") not in fields)
        type_ = referring_to(field.type, names[path]) if path in names else field.type
        type_ = rename_counts(type_, partial(_keep_count, fields, path, spares=counts))
        member = Field(path[-1], type_, replace(field.notes, null_bit=None))
        controls = sorted(own for own in Struct("", (member,)).controls if (*path[:-1], own) not in fields)
        hidden = (Field(control, INT32, Notes(hidden=True)) for control in controls)
        members[path[:-1]] += (*hidden, member)
    record = Record((*(Struct(names[path], tuple(parts)) for path, parts in members.items()), *recursive))
    for path in (path for path in paths if fields.get(path, STRUCTURE).notes.null_bit is not None):
        record = with_null_bit(record, path)
    return record
