"""`graft`: a record type with fields of others.

>>> from ecode.types import FLOAT64, INT32, record
>>> old, new = record("r", [Field("rh", FLOAT64)]), record("r", [Field("id", INT32)])
>>> print(graft(new, {("rh",): Donor(old, ("rh",))}))
r {
  id: int32
  rh: float64
}
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Mapping
from dataclasses import replace
from typing import NamedTuple

from ecode.types import INT64, Array, Basic, Field, Notes, Pointer, Record, Ref, Struct, Type, references, referring_to
from morph.units import Path, struct_at


class Donor(NamedTuple):
    """A field of a record type; `number` replaces the type of its numbers."""

    record: Record
    path: Path
    number: Basic | None = None


def graft(record: Record, donors: Mapping[Path, Donor]) -> Record:
    """A record type with fields of others, in place of its own of the same path or after the others.

    A field brings its structures, and gets hidden counts of its own. It loses its bit in a mask of nulls, which belongs
    to the donor. Structures on the way that `record` lacks are the first donor's, with no other fields.

    Args:
        donors: by the place in the result; a nested field has the same depth in both.
    """
    grafter = _Grafter(record, (donor.record for donor in donors.values()))
    top = grafter.graft_struct(record.structs[0], donors, 0)
    return Record((top, *grafter.structs.values())).subrecord(top.name)


class _Grafter:
    def __init__(self, record: Record, donors: Iterable[Record]) -> None:
        self.structs = {struct.name: struct for struct in record.structs[1:]}
        self._record = record
        self._taken = {struct.name for type_ in (record, *donors) for struct in type_.structs}
        self._adopted: dict[tuple[Record, str], str] = {}

    def graft_struct(self, struct: Struct, donors: Mapping[Path, Donor], depth: int) -> Struct:
        struct = _free_counts(struct, {path[depth] for path in donors})
        fields = {field.name: [field] for field in struct.fields}
        by_name: dict[str, dict[Path, Donor]] = {}
        for path, donor in donors.items():
            by_name.setdefault(path[depth], {})[path] = donor
        for name, below in by_name.items():
            donor = next(iter(below.values()))
            holder = struct_at(donor.record, donor.path[:depth])
            given, own, has_parts = holder.find(donor.path[depth]), struct.find(name), len(donor.path) > depth + 1
            assert given is not None
            *hidden, field = [own] if has_parts and own is not None else _with_own_counts(given, holder, name)
            core: Type | None = donor.number
            if has_parts:
                inner = Struct("", ()) if own is None else self._record.struct(next(references(own.type)))
                core = Ref(self._new_name(name))
                self.structs[core.name] = Struct(core.name, self.graft_struct(inner, below, depth + 1).fields)
            elif (of_donor := next(references(given.type), None)) is not None:
                core = Ref(self._adopt(donor.record, of_donor))
            fields[name] = [*hidden, field if core is None else replace(field, type=_with_core(field.type, core))]
        return Struct(struct.name, tuple(field for group in fields.values() for field in group))

    def _adopt(self, donor: Record, name: str) -> str:
        """Copy a structure of a donor, and those that it uses; returns its new name."""
        if (donor, name) not in self._adopted:
            new_name = self._adopted[donor, name] = self._new_name(name)
            fields = [
                field if inner is None else replace(field, type=referring_to(field.type, self._adopt(donor, inner)))
                for field in donor.struct(name).fields
                for inner in [next(references(field.type), None)]
            ]
            self.structs[new_name] = Struct(new_name, tuple(fields))
        return self._adopted[donor, name]

    def _new_name(self, like: str) -> str:
        """An identifier, since a program may have to declare the structure."""
        name = "of_" + re.sub(r"[^A-Za-z0-9_]", "_", like)
        while name in self._taken:
            name += "_"
        self._taken.add(name)
        return name


def _free_counts(struct: Struct, names: set[str]) -> Struct:
    """A structure whose arrays have hidden counts in place of the fields that are about to be replaced."""
    hidden = {name: f"stored {name}" for name in sorted(struct.controls & names)}
    fields = (replace(f, type=rename_counts(f.type, lambda count: hidden.get(count, count))) for f in struct.fields)
    counts = (Field(name, INT64, Notes(hidden=True)) for name in hidden.values())
    return Struct(struct.name, (*counts, *fields)) if hidden else struct


def rename_counts(type_: Type, rename: Callable[[str], str]) -> Type:
    if isinstance(type_, Array):
        dims = tuple(rename(dim) if isinstance(dim, str) else dim for dim in type_.dims)
        return Array(rename_counts(type_.element, rename), dims)
    return Pointer(rename_counts(type_.target, rename)) if isinstance(type_, Pointer) else type_


def _with_core(type_: Type, core: Type) -> Type:
    if isinstance(type_, Array):
        return Array(_with_core(type_.element, core), type_.dims)
    return Pointer(_with_core(type_.target, core)) if isinstance(type_, Pointer) else core


def _with_own_counts(field: Field, holder: Struct, name: str) -> list[Field]:
    """A field under a name, after the hidden fields that it needs."""
    if isinstance(field.type, Basic) and field.name == name and field.notes.null_bit is None:
        return [field]
    counts: dict[str, str] = {}

    def recount(type_: Type) -> Type:
        return rename_counts(type_, lambda count: counts.setdefault(count, f"{count} of {name}"))

    marks = holder.find(field.notes.null_items or "")
    own_marks = [] if marks is None else [Field(f"nulls of {name}", recount(marks.type), marks.notes)]
    notes = replace(field.notes, null_bit=None, null_items=own_marks[0].name if own_marks else None)
    renamed = Field(name, recount(field.type), notes)
    return [*(Field(count, INT64, Notes(hidden=True)) for count in counts.values()), *own_marks, renamed]
