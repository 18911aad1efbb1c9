"""Gives the structures of a program the hidden marks for the nulls that it stores, copies or asks for.

Fields are chosen by their names alone, so structures that a program copies to each other stay equal.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable
from dataclasses import replace

from ecode import Mode, Param, Program
from ecode.program import replace_tree
from ecode.semantics.layout import StructTable
from ecode.typed import (
    Assign,
    CompoundAssign,
    Element,
    FieldOf,
    Local,
    Opaque,
    Parameter,
    Place,
    Structs,
    Typed,
    TypedProgram,
    ValueType,
    Variable,
    rewritten,
    root,
)
from ecode.typed.walking import innermost_field
from ecode.types import NULL_BITS, STRING, UINT8, Array, Field, Notes, Pointer, Record, Struct, references
from morph.analysis.slots import Slot, record_to_slots
from morph.twins import may_mark

_RECORDS = Mode.IN, Mode.OUT


def find_holder(place: Place) -> Variable | tuple[str, bool] | None:
    """Return the variable that a place is in, or else its field's name and whether it is an element of that field."""
    if field := innermost_field(place):
        return field.name, field is not place
    base = root(place)
    return base.variable if isinstance(base, Local) else None


def list_structs(types: Iterable[ValueType], structs: Structs) -> list[str]:
    """List the structures that values of some types consist of or lead to."""
    names = list(dict.fromkeys(name for type_ in types if not isinstance(type_, Opaque) for name in references(type_)))
    for name in names:  # grows while it is walked
        names += {inner for field in structs[name].fields for inner in references(field.type)}.difference(names)
    return names


class Room:
    """Says which places can have a mark.

    Args:
        fixed_output: the type of the output, if it is stored as it is declared.
    """

    def __init__(self, program: TypedProgram, fixed_output: Record | None) -> None:
        self._structs, self._fixed_output = program.structs, fixed_output
        types = program.param_types
        records = list_structs((types[param.name] for param in program.params if param.mode in _RECORDS), self._structs)
        given = (types[param.name] for param in program.params if param.mode not in _RECORDS)
        self._kept = list_structs((*given, *(variable.type for variable in program.statics)), self._structs)
        self._can_grow = set(self._kept).isdisjoint(records)
        """State and parameters are stored, so their structures must stay as they are."""

    def takes_null(self, place: Place, slot: Slot) -> bool:
        """Whether a field or an element can be null by a mark."""
        member = innermost_field(place)
        if member is None or (isinstance(place, Element) and place.array is not member):
            return False
        struct, base = self._structs[member.struct], root(place)
        field = struct.find(member.name)
        assert field is not None
        has_mark = (field.notes.null_bit if place is member else field.notes.null_items) is not None
        if isinstance(base, Parameter) and self._fixed_output is not None:
            return has_mark and record_to_slots(self._fixed_output).get(slot, False)
        is_kept = not self._can_grow or struct.name in self._kept
        return has_mark or (not is_kept and (_needs_bit(struct, field) if place is member else _needs_marks(field)))

    def add_marks(self, program: Program, tree: TypedProgram, holders: Collection[object]) -> Program:
        """Return a program that runs a tree, with marks for the fields and elements among some holders."""
        if not self._can_grow:
            return replace_tree(program, tree)
        own = tree.structs.items()
        structs = StructTable({name: struct if name in self._kept else _mark(struct, holders) for name, struct in own})

        def resize_marks(node: Typed) -> Typed:
            if not (isinstance(node, Assign | CompoundAssign) and node.resizes and isinstance(node.place, FieldOf)):
                return node
            arrays = (field for field in structs[node.place.struct].fields if field.name in node.resizes)
            marks = (field.notes.null_items for field in arrays if field.notes.null_items)
            return replace(node, resizes=tuple(dict.fromkeys((*node.resizes, *marks))))

        def mark_param(param: Param) -> Param:
            if param.mode not in _RECORDS or not isinstance(param.type, Record):
                return param
            return replace(param, type=Record(tuple(_mark(one, holders) for one in param.type.flattened().structs)))

        marked = replace_tree(program, replace(tree, structs=structs, body=rewritten(tree.body, resize_marks)))
        marked.params = tuple(map(mark_param, program.params))
        return marked


def _needs_bit(struct: Struct, field: Field) -> bool:
    is_own_null = field.type == STRING or isinstance(field.type, Pointer)
    return field.notes.null_bit is None and not (is_own_null or field.notes.hidden or field.name in struct.controls)


def _needs_marks(field: Field) -> bool:
    is_array = isinstance(field.type, Array) and may_mark(field.type, field.notes)
    return is_array and field.notes.null_items is None and not field.notes.hidden


def _mark(struct: Struct, holders: Collection[object]) -> Struct:
    """The marks that a structure has keep their places, since a program may name them."""
    bits = struct.null_bits
    count = first = 1 + max((field.notes.null_bit or 0 for field in struct.fields), default=0) if bits else 0
    fields, added = [], []
    for field in struct.fields:
        notes = field.notes
        if (field.name, False) in holders and _needs_bit(struct, field):
            notes, count = replace(notes, null_bit=count), count + 1
        if (field.name, True) in holders and isinstance(field.type, Array) and _needs_marks(field):
            notes = replace(notes, null_items=(name := _find_unused(struct, f"nulls of {field.name}")))
            added.append(Field(name, Array(UINT8, field.type.dims[:1]), Notes(hidden=True)))
        fields.append(replace(field, notes=notes))
    if count > first:
        name = bits.name if bits else _find_unused(struct, "null bits")
        fields = [field for field in fields if field.name != name]
        added.append(Field(name, Array(UINT8, (-(-count // 8),)), Notes(logical=NULL_BITS, hidden=True)))
    return Struct(struct.name, (*fields, *added)) if added else struct


def _find_unused(struct: Struct, name: str) -> str:
    while struct.find(name):
        name += "'"
    return name
