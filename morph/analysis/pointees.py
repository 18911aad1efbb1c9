"""Variables that only hold what a pointer of the output leads to, as that field itself.

E-code has no `malloc`, so a transform fills a pointer by `v.x = ...; old.p = &v;`. For the analysis this becomes
`old.p.x = ...;` and a `Pointing`.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass, replace

from ecode.typed import (
    AddressOf,
    Assign,
    CompoundAssign,
    Constant,
    CopyRecord,
    Declare,
    Element,
    Evaluate,
    FieldOf,
    Local,
    Loop,
    Parameter,
    Place,
    Statement,
    Typed,
    Variable,
    place_text,
    pointed_variables,
    rewritten,
    root,
    walk,
)


@dataclass(frozen=True, slots=True)
class Pointing(Typed):
    """A statement: the pointer at a place is no longer null."""

    place: Place


def without_pointees(body: Statement) -> Statement:
    """A program in which such variables are replaced by the fields that point to them."""
    if not pointed_variables(body):
        return body
    pointers = _pointers(body)

    def change(node: Typed) -> Typed:
        match node:
            case Local(variable=variable) if variable in pointers:
                return replace(rewritten(pointers[variable], change), type=node.type)
            case Evaluate(expression=Assign(at=at, place=place)) if at in assignments:
                return Pointing(at, place)
        return node

    assignments = {node.at for node in walk(body) if _pointee(node) in pointers and isinstance(node, Assign)}
    return rewritten(body, change) if pointers else body


def _pointee(node: Typed) -> Variable | None:
    match node:
        case Assign(value=AddressOf(place=Local(variable=variable), is_decay=False)):
            return variable
    return None


def _outwards(place: Place) -> Iterator[Place]:
    """A place and those that contain it."""
    yield place
    if isinstance(place, FieldOf | Element):
        yield from _outwards(place.record if isinstance(place, FieldOf) else place.array)


def _pointers(body: Statement) -> dict[Variable, Place]:
    """The variables that are assigned, never read, and pointed to by one statement outside loops; and the pointers."""
    nodes = list(walk(body))
    uses = Counter(node.variable for node in nodes if isinstance(node, Local))
    bases = (root(node.place) for node in nodes if isinstance(node, Assign | CompoundAssign | CopyRecord))
    stores = Counter(base.variable for base in bases if isinstance(base, Local))
    repeated = {id(inner) for node in nodes if isinstance(node, Loop) for inner in walk(node)}
    initialised = {node.variable for node in nodes if isinstance(node, Declare) and node.values}
    copies = (node for node in nodes if isinstance(node, Assign | CopyRecord))
    filled = Counter(
        place_text(node.place) for node in copies if not isinstance(getattr(node, "value", None), Constant)
    )
    pointers: dict[Variable, Place] = {}
    for node in reversed(nodes):  # a variable is pointed to before the one that holds the pointer
        if not isinstance(node, Evaluate) or id(node) in repeated or not isinstance(node.expression, Assign):
            continue
        variable, base = _pointee(node.expression), root(node.expression.place)
        if variable is None or variable.is_static or variable in initialised:
            continue
        is_in_output = isinstance(base, Parameter) or (isinstance(base, Local) and base.variable in pointers)
        is_only = sum(filled[place_text(place)] for place in _outwards(node.expression.place)) == 1
        if is_in_output and is_only and 0 < stores[variable] == uses[variable] - 1:
            pointers[variable] = node.expression.place
    return pointers
