"""Walking and rewriting a typed tree, and questions about its places."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator
from dataclasses import fields, replace
from typing import Any, cast

from ecode.environment import Mode
from ecode.typed.expressions import (
    AddressOf,
    Assign,
    Call,
    CompoundAssign,
    Constant,
    CopyRecord,
    Expression,
    Read,
    Unset,
)
from ecode.typed.places import Element, FieldOf, Local, Parameter, Place, Target, Typed, Variable

_PLAIN = frozenset({"at", "type", "op", "name", "struct", "param", "variable", "resizes"})
"""Frequent attributes that never hold nodes."""

_NULL = re.compile(r"NULL\b")

_BRANCHES: dict[type, tuple[str, ...]] = {}


def _list_branches(node: Typed) -> tuple[str, ...]:
    """The names of the attributes that may hold nodes."""
    if (names := _BRANCHES.get(type(node))) is None:
        names = _BRANCHES[type(node)] = tuple(field.name for field in fields(node) if field.name not in _PLAIN)
    return names


def children(node: Typed) -> Iterator[Typed]:
    """The direct children of a node, in order of evaluation."""
    return _typed_in(tuple(getattr(node, name) for name in _list_branches(node)))


def _typed_in(values: tuple[object, ...]) -> Iterator[Typed]:
    for value in values:
        if isinstance(value, Typed):
            yield value
        elif isinstance(value, tuple):
            yield from _typed_in(value)


def walk(node: Typed) -> Iterator[Typed]:
    """A node and everything below it, outside in."""
    waiting = [node]
    while waiting:
        node = waiting.pop()
        yield node
        for name in _list_branches(node)[::-1]:
            if isinstance(value := getattr(node, name), Typed):
                waiting.append(value)
            elif isinstance(value, tuple):
                waiting += reversed(list(_typed_in(value)))


def rewritten[N: Typed](node: N, change: Callable[[Typed], Typed]) -> N:
    """The tree with `change` applied to every node, from the inside out. `change` must keep the kind of a node (place,
    expression, statement)."""
    changes: dict[str, Any] = {}
    for name in _list_branches(node):
        value = getattr(node, name)
        new = _rewritten(value, change)
        if new is not value:
            changes[name] = new
    result = change(replace(node, **changes) if changes else node)
    return cast(N, result)


def with_children[N: Typed](node: N, change: Callable[[Typed], Typed]) -> N:
    """A node with `change` applied to its direct children, for a rewrite that goes from the outside in."""
    changes: dict[str, Any] = {}
    for name in _list_branches(node):
        value = getattr(node, name)
        if (new := _changed(value, change)) is not value:
            changes[name] = new
    return replace(node, **changes) if changes else node


def _changed(value: object, change: Callable[[Typed], Typed]) -> object:
    if isinstance(value, tuple):
        new = tuple(_changed(item, change) for item in value)
        return new if any(a is not b for a, b in zip(new, value, strict=True)) else value
    return change(value) if isinstance(value, Typed) else value


def _rewritten(value: object, change: Callable[[Typed], Typed]) -> object:
    if isinstance(value, Typed):
        return rewritten(value, change)
    if isinstance(value, tuple):
        new = tuple(_rewritten(item, change) for item in value)
        return new if any(a is not b for a, b in zip(new, value, strict=True)) else value
    return value


def is_of_input(place: Place) -> bool:
    """Whether a place is in a read-only parameter, directly or through the parameter's own pointers."""
    while not isinstance(place, Parameter):
        match place:
            case FieldOf():
                place = place.record
            case Element():
                place = place.array
            case Target(pointer=Read() as read):
                place = read.place
            case _:
                return False
    return place.param.mode is not Mode.OUT


def is_of_output(place: Place) -> bool:
    """Whether a place is in the output itself, and not behind one of its pointers."""
    return isinstance(base := root(place), Parameter) and base.param.mode is Mode.OUT


def has_assignment(node: Typed) -> bool:
    """Whether evaluating a node assigns something, so that it must not be evaluated twice."""
    return any(isinstance(part, Assign | CompoundAssign) for part in walk(node))


def has_effect(node: Typed) -> bool:
    """Whether evaluating a node changes anything, or calls a function that may."""
    return any(
        isinstance(part, Assign | CompoundAssign | CopyRecord | Unset)
        or (isinstance(part, Call) and not part.function.is_pure)
        for part in walk(node)
    )


def innermost_field(place: Place) -> FieldOf | None:
    """A place itself if it is a field, or the field that it is an element of."""
    while isinstance(place, Element):
        place = place.array
    return place if isinstance(place, FieldOf) else None


def root(place: Place) -> Place:
    """The variable, parameter or pointer target that contains a place."""
    while isinstance(place, FieldOf | Element):
        place = place.record if isinstance(place, FieldOf) else place.array
    return place


def static_path(place: Place) -> tuple[str, ...] | None:
    """Parameter and field names of a place outside arrays and pointers; None for any other place."""
    names: list[str] = []
    while isinstance(place, FieldOf):
        names.append(place.name)
        place = place.record
    return (place.param.name, *reversed(names)) if isinstance(place, Parameter) else None


def pointed_variables(node: Typed) -> set[Variable]:
    """The variables whose address is taken in a tree."""
    roots = (root(inner.place) for inner in walk(node) if isinstance(inner, AddressOf))
    return {place.variable for place in roots if isinstance(place, Local)}


def place_text(place: Place) -> str:
    """A place as the program writes it, without indices: `input.rows[].values`."""
    match place:
        case Local():
            return place.variable.name
        case Parameter():
            return place.param.name
        case FieldOf(record=Target() as target):
            return f"{value_text(target.pointer)}->{place.name}"
        case FieldOf():
            return f"{place_text(place.record)}.{place.name}"
        case Element():
            return f"{place_text(place.array)}[]"
        case Target():
            return f"*{value_text(place.pointer)}"


def value_text(value: Expression) -> str:
    """The place that a value was read from, or `...`."""
    return place_text(value.place) if isinstance(value, Read) else "..."


def is_null_number(node: Typed, source: str) -> bool:
    """Whether a node is the word `NULL` in the place of a number. It is zero in E-code, and a null for readers."""
    return isinstance(node, Constant) and node.value == 0 and _NULL.match(source, node.at) is not None
