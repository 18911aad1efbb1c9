"""`find_indexes`: the values that each index of a program can have, whatever its input is.

The program runs on the integers of its own variables. Where the input decides, both ways are taken.

>>> import ecode
>>> tree = ecode.compile("{ int v[9], i = 1; while (i != 7) { v[i - 1] = 0; i += 2; } }", [], None).checked
>>> list(find_indexes(tree.body, 9).indexes.values())
[{0, 2, 4}]
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from itertools import count
from typing import NamedTuple

from ecode.passes.count_loops import writes
from ecode.semantics.arithmetic import compare, compute, wrap
from ecode.typed import (
    Arithmetic,
    Assign,
    Break,
    Choice,
    Compare,
    CompoundAssign,
    Constant,
    Continue,
    Convert,
    Declare,
    Element,
    Goto,
    If,
    Local,
    Logical,
    Loop,
    Negate,
    Not,
    Read,
    Return,
    Statement,
    Typed,
    Variable,
    children,
    place_text,
    pointed_variables,
    walk,
)
from ecode.types import Basic, Kind

type _Known = dict[Variable, int] | None
"""The variables whose values are known; None where the program does not arrive."""

_MOST_ROUNDS = 20_000


class Reach(NamedTuple):
    """
    Attributes:
        indexes: by the `id` of each `Element` that is reached. None stands for any value.
        undecided: the `id` of each condition at which both ways were taken.
    """

    indexes: Mapping[int, set[int | None]]
    undecided: set[int]


def find_indexes(body: Statement, longest: int, given: Mapping[str, int] | None = None) -> Reach:
    """
    Args:
        longest: a loop of more rounds is not followed.
        given: values for places of the input, by their `place_text`.
    """
    run = _Run(longest, pointed_variables(body), given or {})
    if not any(isinstance(node, Goto) for node in walk(body)):
        run.follow(body)
    return Reach(run.indexes, run.undecided)


def _join(*ways: _Known) -> _Known:
    taken = [way for way in ways if way is not None]
    return {key: own for key, own in taken[0].items() if all(way.get(key) == own for way in taken)} if taken else None


def _fit(value: int | None, type_: object) -> int | None:
    is_integer = isinstance(type_, Basic) and type_.kind in (Kind.INTEGER, Kind.UNSIGNED)
    return wrap(value, type_) if value is not None and is_integer and isinstance(type_, Basic) else None


def _compute(op: str, left: int | None, right: int | None, type_: object) -> int | None:
    left, right = _fit(left, type_), _fit(right, type_)
    if left is None or right is None or not isinstance(type_, Basic) or (op in ("/", "%") and not right):
        return None
    return int(compute(op, left, right, type_))


@dataclass
class _Run:
    longest: int
    pointed: set[Variable]
    given: Mapping[str, int]
    known: _Known = field(default_factory=dict)
    indexes: dict[int, set[int | None]] = field(default_factory=dict)
    broken: _Known = None
    continued: _Known = None
    undecided: set[int] = field(default_factory=set)
    rounds: int = 0

    def follow(self, node: Typed | None) -> int | None:
        """Run a statement or an expression. Returns its value, if that is a known integer."""
        if node is None or self.known is None:
            return None
        match node:
            case Constant(value=int(number)):
                return number
            case Read(place=Local(variable=variable)):
                return self.known.get(variable)
            case Read() if self.given and place_text(node.place) in self.given:
                return _fit(self.given[place_text(node.place)], node.type)
            case Convert():
                return _fit(self.follow(node.value), node.type)
            case Negate():
                return _compute("-", 0, self.follow(node.value), node.type)
            case Not():
                return None if (value := self.follow(node.value)) is None else int(not value)
            case Arithmetic():
                return _compute(node.op, self.follow(node.left), self.follow(node.right), node.type)
            case Compare():
                left, right = self.follow(node.left), self.follow(node.right)
                return None if left is None or right is None else compare(node.op, left, right)
            case Logical():
                return self._join_conditions(node)
            case If() | Choice():
                return self._choose(self._decide(node.condition), node.then, node.otherwise)
            case Assign(place=Local(variable=variable)):
                return self._store(variable, _fit(self.follow(node.value), node.type))
            case CompoundAssign(place=Local(variable=variable)):
                before = self.known.get(variable)
                after = _fit(_compute(node.op, before, self.follow(node.value), node.common), node.type)
                self._store(variable, after)
                return before if node.is_old else after
            case Element():
                self.follow(node.array)
                self.indexes.setdefault(id(node), set()).add(self.follow(node.index))
            case Loop():
                self._repeat(node)
            case Return():
                self.follow(node.value)
                self.known = None
            case Break():
                self.broken, self.known = _join(self.broken, self.known), None
            case Continue():
                self.continued, self.known = _join(self.continued, self.known), None
            case _:
                if isinstance(node, Declare):
                    self._store(node.variable, _fit(0, node.variable.type))
                for child in children(node):
                    self.follow(child)
        return None

    def _decide(self, condition: Typed) -> int | None:
        if (holds := self.follow(condition)) is None:
            self.undecided.add(id(condition))
        return holds

    def _store(self, variable: Variable, value: int | None) -> int | None:
        """Each state is a new dictionary, since branches share them."""
        if self.known is not None:
            self.known = {other: own for other, own in self.known.items() if other is not variable}
            if value is not None and not variable.is_static and variable not in self.pointed:
                self.known[variable] = value
        return value

    def _choose(self, condition: int | None, then: Typed | None, otherwise: Typed | None) -> int | None:
        if condition is not None:
            return self.follow(then if condition else otherwise)
        before = self.known
        first = self.follow(then)
        after, self.known = self.known, before
        second = self.follow(otherwise)
        self.known = _join(after, self.known)
        return first if first == second else None

    def _join_conditions(self, node: Logical) -> int | None:
        deciding = node.op == "||"
        left = self.follow(node.left)
        if left is not None and bool(left) == deciding:
            return int(deciding)
        before = self.known
        right = self.follow(node.right)
        if left is None:
            self.known = _join(before, self.known)
        return None if right is None or (left is None and bool(right) != deciding) else int(bool(right))

    def _repeat(self, loop: Loop) -> None:
        outer = self.broken, self.continued
        self.broken = None
        for number in count():
            self.rounds += 1
            is_last = number > self.longest or self.rounds > _MOST_ROUNDS
            if is_last and self.known:  # one round without what the loop changes stands for all further ones
                self.known = {variable: own for variable, own in self.known.items() if not writes([loop], variable)}
            if loop.tests_first:
                self._test(loop)
            self.continued = None
            self.follow(loop.body)
            self.known = _join(self.known, self.continued)
            self.follow(loop.step)
            if not loop.tests_first:
                self._test(loop)
            if is_last or self.known is None:
                break
        self.known = self.broken
        self.broken, self.continued = outer

    def _test(self, loop: Loop) -> None:
        holds = 1 if loop.condition is None else self._decide(loop.condition)
        if not holds:
            self.broken = _join(self.broken, self.known)
        if holds == 0:
            self.known = None
