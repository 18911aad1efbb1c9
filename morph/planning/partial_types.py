"""Cuts a record type down to the fields that a route fills, so that MaxMatch counts the others as missing."""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import replace

from ecode.types import Record, Struct, references, referring_to
from morph.units import Path


def without_fields(record: Record, paths: Collection[Path]) -> Record:
    """A record type without some fields, for comparison. Other uses of their structures keep them."""
    copies: list[Struct] = []

    def copy(struct: Struct, name: str, parent: Path) -> Struct:
        fields = []
        for field in struct.fields:
            path = (*parent, field.name)
            if path in paths:
                continue
            if any(removed[: len(path)] == path for removed in paths):
                copies.append(copy(record.struct(next(references(field.type))), f"{name}\0{field.name}", path))
                field = replace(field, type=referring_to(field.type, copies[-1].name))
            fields.append(field)
        return Struct(name, tuple(fields))

    return Record((copy(record.structs[0], record.name, ()), *copies, *record.structs[1:]))
