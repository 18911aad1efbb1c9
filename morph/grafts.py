"""`graft`: a record type with a field of another record type.

>>> from ecode.types import FLOAT64, INT32, record
>>> old, new = record("r", [Field("rh", FLOAT64)]), record("r", [Field("id", INT32)])
>>> print(graft(new, old, {("rh",): ("rh",)}))
r {
  id: int32
  rh: float64
}
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from dataclasses import replace

from ecode.types import INT64, Array, Field, Notes, Pointer, Record, Struct, Type, references, referring_to
from morph.units import Path


def graft(record: Record, donor: Record, paths: Mapping[Path, Path]) -> Record:
    """A record type with some fields of a donor, in place of its own of the same path or after the others.

    A field brings its structures, and gets hidden counts of its own. It loses its bit in a mask of nulls, which belongs
    to the donor. Structures on the way that `record` lacks are the donor's, with no other fields.

    Args:
        paths: for each place in the result, the donor's field; a nested one has the same depth in both.
    """
    grafter = _Grafter(record, donor)
    top = grafter.graft_struct(record.structs[0], donor.structs[0], paths)
    return Record((top, *grafter.structs.values())).subrecord(top.name)


class _Grafter:
    def __init__(self, record: Record, donor: Record) -> None:
        self.structs = {struct.name: struct for struct in record.structs[1:]}
        self._record, self._donor = record, donor
        self._taken = {struct.name for struct in (*record.structs, *donor.structs)}
        self._adopted: dict[str, str] = {}

    def graft_struct(self, struct: Struct, donor: Struct, paths: Mapping[Path, Path]) -> Struct:
        fields = {field.name: [field] for field in struct.fields}
        for name, origin in dict.fromkeys((path[0], source[0]) for path, source in paths.items()):
            given = donor.find(origin)
            assert given is not None
            below = {path[1:]: source[1:] for path, source in paths.items() if path[0] == name and len(path) > 1}
            own = struct.find(name)
            if below:
                inner = Struct("", ()) if own is None else self._record.struct(next(references(own.type)))
                grafted = self.graft_struct(inner, self._donor.struct(next(references(given.type))), below)
                type_name = self._new_name(name)
                self.structs[type_name] = Struct(type_name, grafted.fields)
            elif (of_donor := next(references(given.type), None)) is not None:
                type_name = self._adopt(of_donor)
            *hidden, field = [own] if below and own is not None else _with_own_counts(given, donor, name)
            if any(references(field.type)):
                field = replace(field, type=referring_to(field.type, type_name))
            fields[name] = [*hidden, field]
        return Struct(struct.name, tuple(field for group in fields.values() for field in group))

    def _adopt(self, name: str) -> str:
        """Copy a structure of the donor, and those that it uses; returns its new name."""
        if name not in self._adopted:
            new_name = self._adopted[name] = self._new_name(name)
            fields = [
                field if inner is None else replace(field, type=referring_to(field.type, self._adopt(inner)))
                for field in self._donor.struct(name).fields
                for inner in [next(references(field.type), None)]
            ]
            self.structs[new_name] = Struct(new_name, tuple(fields))
        return self._adopted[name]

    def _new_name(self, like: str) -> str:
        """An identifier, since a program may have to declare the structure."""
        name = "of_" + re.sub(r"[^A-Za-z0-9_]", "_", like)
        while name in self._taken:
            name += "_"
        self._taken.add(name)
        return name


def _with_own_counts(field: Field, holder: Struct, name: str) -> list[Field]:
    """A field under a name, after the hidden fields that it needs."""
    counts: dict[str, str] = {}

    def recount(type_: Type) -> Type:
        if isinstance(type_, Pointer):
            return Pointer(recount(type_.target))
        if not isinstance(type_, Array):
            return type_
        dims = (counts.setdefault(dim, f"{dim} of {name}") if isinstance(dim, str) else dim for dim in type_.dims)
        return Array(recount(type_.element), tuple(dims))

    marks = holder.find(field.notes.null_items or "")
    own_marks = [] if marks is None else [Field(f"nulls of {name}", recount(marks.type), marks.notes)]
    notes = replace(field.notes, null_bit=None, null_items=own_marks[0].name if own_marks else None)
    renamed = Field(name, recount(field.type), notes)
    return [*(Field(count, INT64, Notes(hidden=True)) for count in counts.values()), *own_marks, renamed]
