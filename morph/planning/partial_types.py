"""The part of a record type that transforms really fill."""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import replace

from ecode.types import Record, Struct, references, referring_to
from morph.units import Path


def without_fields(record: Record, paths: Collection[Path]) -> Record:
    """A record type without some fields, for comparison. Other uses of their structures keep them."""
    made: list[Struct] = []

    def copy(struct: Struct, name: str, above: Path) -> Struct:
        fields = []
        for field in struct.fields:
            path = (*above, field.name)
            if path in paths:
                continue
            if any(one[: len(path)] == path for one in paths):
                made.append(copy(record.struct(next(references(field.type))), f"{name}\0{field.name}", path))
                field = replace(field, type=referring_to(field.type, made[-1].name))
            fields.append(field)
        return Struct(name, tuple(fields))

    return Record((copy(record.structs[0], record.name, ()), *made, *record.structs[1:]))
