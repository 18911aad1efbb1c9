"""Follows the stated units of fields through expressions and assignments.

A value has a set of units: a sum or a choice has those of all its parts, and a product multiplies them. With `a` in m,
`b` in km and `t` in s, `(a + b) / t` has m/s and km/s, and each must be the unit of the field that gets it.

The unit is unknown, and never doubted, wherever the user may have converted: after an added constant, a factor other
than 1 or -1, a field without a unit, or a function that is not listed here. The order of branches and loops is not
followed: a variable has the units of all that the text has assigned to it so far.
"""

from __future__ import annotations

import math
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import fields, replace
from typing import TypeAlias

from ecode.syntax import tree as syntax
from ecode.types import Field, Record
from morph.comparison.convertible import DECIMAL
from morph.shortform.exact import ROUNDINGS
from morph.shortform.numbers import count_decimals
from morph.suspects.quantities import Quantity
from morph.units import Path, field_at, record_to_leaves

Value: TypeAlias = frozenset[Quantity] | float | None
"""The units of a value; or a constant, which is NaN if it is not computed here; or None if nothing is known."""

_ROOTS = {"sqrt": 1 / 2, "cbrt": 1 / 3}
_MAX_UNITS = 8


def field_to_quantity(field: Field | None) -> Quantity | None:
    """The stated unit of a number. Times have none here: `morph.shortform.scales` follows them."""
    if field is None or not field.notes.units or not (field.notes.logical or DECIMAL).startswith(DECIMAL):
        return None
    return Quantity.of(field.notes.units, count_decimals(field.notes))


def node_to_place(node: syntax.Node) -> Path:
    """The name and the fields by which an expression reaches a value, without indexes; empty if it computes one."""
    match node:
        case syntax.Name():
            return (node.name,)
        case syntax.Member() if outer := node_to_place(node.record):
            return (*outer, node.name)
        case syntax.Index(index=syntax.StringLiteral(value=name)) if outer := node_to_place(node.array):
            return (*outer, name.decode("utf-8", "surrogateescape"))
        case syntax.Index():
            return node_to_place(node.array)
        case syntax.Unary(op="*" | "&"):
            return node_to_place(node.operand)
    return ()


class UnitFlow:
    """
    Args:
        inputs: for each name that is read, a record type and the path in it that the name stands for.

    Attributes:
        assigned: for each place, what it has got.
        assignments: for each place, those that have given it that.
    """

    def __init__(self, inputs: Mapping[str, tuple[Record, Path]]) -> None:
        self._inputs = inputs
        self._copied: set[Path] = set()
        """The places that have been assigned only as parts of a structure."""
        self.assigned: dict[Path, Value] = {}
        self.assignments: dict[Path, list[syntax.Assign]] = {}

    def follow(self, node: syntax.Node) -> Value:
        """The units of an expression. The assignments in it, or in a statement, are noted."""
        if place := node_to_place(node):
            return self._read(place)
        match node:
            case syntax.NumberLiteral():
                return float(node.value)
            case syntax.Unary(op="-"):
                return _apply("*", -1.0, self.follow(node.operand))
            case syntax.Unary(op="+") | syntax.Cast():
                return self.follow(node.operand)
            case syntax.Binary():
                return _apply(node.op, self.follow(node.left), self.follow(node.right))
            case syntax.Operations():
                value = self.follow(node.first)
                for step in node.rest:
                    value = _apply(step.op, value, self.follow(step.operand))
                return value
            case syntax.Conditional():
                return _choose(map(self.follow, (node.then, node.otherwise)))
            case syntax.Conditionals():
                return _choose(map(self.follow, (*(result for _, result in node.alternatives), node.otherwise)))
            case syntax.Call(function=syntax.Name(name=name)) if node.arguments:
                return _call(name, list(map(self.follow, node.arguments)))
            case syntax.Assign():
                self._assign(node_to_place(node.target), node.op, node.value)
                self.assignments.setdefault(node_to_place(node.target), []).append(node)
            case syntax.InitDeclarator() if node.value is not None:
                self._assign((node.declarator.name,), "", node.value)
            case _:
                self._follow_children(node)
        return None

    def _follow_children(self, node: syntax.Node) -> None:
        for attribute in fields(node):
            held = getattr(node, attribute.name)
            for child in held if isinstance(held, tuple) else (held,):
                if isinstance(child, syntax.Node):
                    self.follow(child)

    def _read(self, place: Path) -> Value:
        if place[0] in self._inputs:
            record, path = self._inputs[place[0]]
            quantity = field_to_quantity(field_at(record, path + place[1:]))
            return None if quantity is None else frozenset([quantity])
        if place[0] in ("NULL", "NAN", "INFINITY"):
            return math.nan
        value = self.assigned.get(place)
        # A variable that has had several units may be in use for one thing after another.
        return value if isinstance(value, frozenset) and len({unit.powers for unit in value}) == 1 else None

    def _assign(self, place: Path, op: str, source: syntax.Node) -> None:
        if not place:
            return
        value = self.follow(source)
        if op in ("+", "-"):  # a running sum has the units of its terms, whatever it has started from
            value = _apply(op, value, value) if isinstance(value, frozenset) else None
        elif op:
            value = _apply(op, self._read(place), value)
        replaces = op not in ("", "+", "-") or place in self._copied or _mentions(source, place)
        if place in self.assigned and not replaces:
            value = _choose([self.assigned[place], value])
        self.assigned[place] = value
        self._copied.discard(place)
        if (origin := node_to_place(source)) and origin[0] in self._inputs:
            self._copy_parts(place, origin)

    def _copy_parts(self, place: Path, origin: Path) -> None:
        """Notes the fields of a structure that is assigned whole."""
        name, path = origin[0], origin[1:]
        leaves = record_to_leaves(self._inputs[name][0])
        for leaf in () if path in leaves else leaves:
            if leaf[: len(path)] == path:
                part = place + leaf[len(path) :]
                self.assigned[part] = self._read((name, *leaf))
                self._copied.add(part)


def _mentions(node: syntax.Node, place: Path) -> bool:
    """Whether an expression computes on with the value at a place, as that of `x = sqrt(x) / t` does."""
    match node:
        case syntax.Binary():
            return _mentions(node.left, place) or _mentions(node.right, place)
        case syntax.Call():
            return any(_mentions(argument, place) for argument in node.arguments)
        case syntax.Cast() | syntax.Unary():
            return _mentions(node.operand, place)
    return node_to_place(node) == place


def _choose(values: Iterable[Value]) -> Value:
    """The units of alternatives. A constant among them, such as -1 for a missing value, converts nothing."""
    units: set[Quantity] = set()
    for value in values:
        if value is None:
            return None
        if isinstance(value, frozenset):
            units |= value
    return frozenset(units) or math.nan


def _apply(op: str, left: Value, right: Value) -> Value:
    if isinstance(left, float) and isinstance(right, float):
        return left * right if op == "*" else math.nan
    if op == "/":
        return _apply("*", left, right if isinstance(right, float) else _raise(right, -1))
    if op == "*" and 1 in (left, right):
        return right if left == 1 else left
    if op == "*" and -1 in (left, right):
        return _raise(right if left == -1 else left, 1)
    if not (isinstance(left, frozenset) and isinstance(right, frozenset)) or len(left | right) > _MAX_UNITS:
        return None
    if op == "*":
        return frozenset(first.times(second) for first in left for second in right)
    return frozenset(replace(unit, is_copy=False) for unit in left | right) if op in ("+", "-", "%") else None


def _raise(value: Value, exponent: float) -> Value:
    return frozenset(unit.to_power(exponent) for unit in value) if isinstance(value, frozenset) else None


def _call(name: str, arguments: Sequence[Value]) -> Value:
    first, last = arguments[0], arguments[-1]
    if not isinstance(first, frozenset):
        return None
    if name in (*ROUNDINGS, "fabs", "copysign"):
        return first
    if name in ("hypot", "fmod", "remainder"):
        return _apply("+", first, last)
    if name in _ROOTS:
        return _raise(first, _ROOTS[name])
    if name == "pow" and isinstance(last, float):
        return _raise(first, last)
    if name in ("sin", "cos", "tan"):
        return frozenset([Quantity()])
    return frozenset([Quantity.of("rad")]) if name in ("asin", "acos", "atan", "atan2") else None
