"""Follows the stated units of fields through expressions and assignments.

A value has a set of units: a sum or a choice has those of all its parts, and a product multiplies them. With `a` in m,
`b` in km and `t` in s, `(a + b) / t` has m/s and km/s, and each must be the unit of the field that gets it.

The unit is unknown, and never doubted, wherever the user may have converted: after an added constant, a factor other
than 1 or -1, a field without a unit, or a function that is not listed here. A mean keeps its unit: that
is a division by the length of an array, by a counter, or by the number of summands. The order of branches and loops
is not followed: a variable has the units of all that the text has assigned to it so far.
"""

from __future__ import annotations

import math
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace
from typing import TypeAlias

from ecode.syntax import tree as syntax
from ecode.types import Array, Field, Record
from morph.comparison.convertible import DECIMAL
from morph.shortform.exact import ROUNDINGS
from morph.shortform.numbers import count_decimals
from morph.suspects.lines import list_children
from morph.suspects.quantities import Quantity
from morph.units import Path, field_at, record_to_fields, record_to_leaves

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
        self._counters: set[Path] = set()
        self._lengths: set[int] = set()
        """Those of the fixed arrays that have been read."""
        self._summands: dict[Path, int] = {}
        """For each place, how many terms its last value has."""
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
                return self._compute(node.op, node.left, node.right)
            case syntax.Increment(op="+"):
                self._counters.add(node_to_place(node.operand))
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
                self._assign(node.target, node.op, node.value)
                self.assignments.setdefault(node_to_place(node.target), []).append(node)
            case syntax.InitDeclarator() if node.value is not None:
                self._assign(syntax.Name(node.at, 1, node.declarator.name), "", node.value)
            case _:
                for child in list_children(node):
                    self.follow(child)
        return None

    def _compute(self, op: str, left: syntax.Node, right: syntax.Node) -> Value:
        first, second = self.follow(left), self.follow(right)
        if isinstance(first, frozenset) and op == "/" and second is None and self._is_count(right):
            return _raise(first, 1)
        if isinstance(first, frozenset) and isinstance(second, float) and second > 0 and op in ("*", "/"):
            divisor, summands = second if op == "/" else 1 / second, self._count_summands(left)
            if divisor > 1 and (divisor == summands or divisor in self._lengths):
                # Unlike a sum, the mean of temperatures has their zero.
                is_copy = divisor == summands and len(first) == 1 and all(map(self._is_copy, _list_summands(left)))
                return frozenset(replace(unit, is_copy=is_copy, divisor=unit.divisor * divisor) for unit in first)
        return _apply(op, first, second)

    def _is_copy(self, node: syntax.Node) -> bool:
        return any(name in self._inputs for name in node_to_place(node)[:1])

    def _count_summands(self, node: syntax.Node) -> int:
        return sum(self._summands.get(node_to_place(part), 1) for part in _list_summands(node))

    def _is_count(self, node: syntax.Node) -> bool:
        """Whether an expression is a variable that counts, or the field that has the length of an array."""
        if isinstance(node, syntax.Cast):
            return self._is_count(node.operand)
        if not (place := node_to_place(node)) or place[0] not in self._inputs:
            return bool(place) and place in self._counters
        record, start = self._inputs[place[0]]
        path = start + place[1:]
        beside = (field.type for own, field in record_to_fields(record).items() if own[:-1] == path[:-1])
        return bool(path) and any(isinstance(type_, Array) and path[-1] in type_.dims for type_ in beside)

    def _read(self, place: Path) -> Value:
        if place[0] in self._inputs:
            record, path = self._inputs[place[0]]
            path += place[1:]
            quantity = field_to_quantity(field_at(record, path))
            for depth in range(len(path)) if quantity else ():
                if (field := field_at(record, path[: depth + 1])) and isinstance(field.type, Array):
                    self._lengths |= {dim for dim in field.type.dims if isinstance(dim, int)}
            return None if quantity is None else frozenset([quantity])
        if place[0] in ("NULL", "NAN", "INFINITY"):
            return math.nan
        value = self.assigned.get(place)
        # A variable that has had several units may be in use for one thing after another.
        return value if isinstance(value, frozenset) and len({unit.powers for unit in value}) == 1 else None

    def _assign(self, target: syntax.Node, op: str, source: syntax.Node) -> None:
        if not (place := node_to_place(target)):
            return
        value = self.follow(source) if op in ("", "+", "-") else self._compute(op, target, source)
        if (op == "+" and value == 1) or (not op and self._is_count(source)):
            self._counters.add(place)
        elif op or value != 0:
            self._counters.discard(place)
        self._summands[place] = 1 if op else self._count_summands(source)
        if op in ("+", "-"):  # a running sum has the units of its terms, whatever it has started from
            value = _apply(op, value, value) if isinstance(value, frozenset) else None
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


def _list_summands(node: syntax.Node) -> list[syntax.Node]:
    match node:
        case syntax.Binary(op="+"):
            return [*_list_summands(node.left), *_list_summands(node.right)]
        case syntax.Operations() if all(step.op == "+" for step in node.rest):
            return [node.first, *(step.operand for step in node.rest)]
        case syntax.Cast():
            return _list_summands(node.operand)
    return [node]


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
