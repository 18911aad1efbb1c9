"""A program whose output nobody takes still computes its values, but stores only those that it reads itself."""

from __future__ import annotations

from dataclasses import replace

from ecode.passes.written_fields import field_path
from ecode.typed import (
    AddressOf,
    Assign,
    CompoundAssign,
    CopyRecord,
    Present,
    Read,
    Typed,
    TypedProgram,
    Unset,
    rewritten,
    walk,
)
from ecode.typed.walking import has_assignment, is_of_output


def drop_stores(program: TypedProgram) -> TypedProgram:
    """A checked transform without assignments to those outermost fields of its output that it does not use."""
    used: set[tuple[str, ...]] = set()
    for node in walk(program.body):
        if isinstance(node, Read | AddressOf | Present | CompoundAssign | CopyRecord | Unset):
            places = (node.place, node.source) if isinstance(node, CopyRecord) else (node.place,)
            used.update(field_path(place)[:1] for place in places if is_of_output(place))
        elif isinstance(node, Assign) and has_assignment(node.place):
            used.add(field_path(node.place)[:1])  # its index has an effect

    def drop(node: Typed) -> Typed:
        if not (isinstance(node, Assign) and is_of_output(node.place)) or () in used:
            return node
        is_used = field_path(node.place)[:1] in used or (node.resizes and used)
        return node if is_used else node.value

    return replace(program, body=rewritten(program.body, drop))
