"""Follows the values of a program through its variables, pointers, branches and loops, to the fields of its output.

A subclass says what is known of a value. Each place holds the writes that may have been its last, or that add up to
it. All elements of an array are one place, and the body of a loop is followed once.
"""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections import defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from ecode import Mode
from ecode.syntax import tree as syntax
from ecode.types import Field, Record
from morph.suspects.lines import Assignment, ProgramText, walk_syntax
from morph.suspects.unit_flow import node_to_place
from morph.units import Path, record_to_leaves


@dataclass(frozen=True, eq=False, slots=True)
class HeldValue[V]:
    """
    Attributes:
        part: if a whole structure is assigned, the path of this value inside it.
    """

    node: Assignment
    value: V
    part: Path = ()


type _State[V] = dict[Path, tuple[HeldValue[V], ...]]


class ProgramFlow[V](ABC):
    """A place begins with the name of a parameter or a variable.

    Attributes:
        inputs, outputs: the fields that hold values, by their places.
        loops: how many surround the current statement.
    """

    def __init__(self, text: ProgramText) -> None:
        self.text = text
        self.inputs, self.outputs = (self.list_fields(mode) for mode in (Mode.IN, Mode.OUT))
        self.loops = 0
        self._state: _State[V] | None = {}
        """None behind a jump."""
        self._jumps: defaultdict[object, list[_State[V] | None]] = defaultdict(list)
        self._pointers: dict[str, Path] = {}
        """The variables that are pointers, each with the place to which it has last been set."""

    def list_fields(self, mode: Mode) -> dict[Path, Field]:
        return {
            (param.name, *path): field
            for param in self.text.program.params
            if param.mode is mode and isinstance(param.type, Record)
            for path, field in record_to_leaves(param.type).items()
        }

    @abstractmethod
    def evaluate(self, node: syntax.Expression) -> V:
        """Return the value of an expression. Assignments in it go to `assign`."""

    @abstractmethod
    def read_input(self, place: Path, node: syntax.Expression) -> V:
        """Return the value of one of the `inputs`, which `node` reads by itself or as a part of a structure."""

    @abstractmethod
    def decide(self, condition: syntax.Expression) -> bool | None:
        """Return whether a condition holds; None if that is not known."""

    def store(self, node: Assignment, value: syntax.Expression) -> Sequence[HeldValue[V]]:
        """Return what a place holds after an assignment. `value` is its new value, also for `+=` and its like."""
        return [HeldValue(node, self.evaluate(value))]

    def run(self) -> Iterator[tuple[Path, Field, HeldValue[V]]]:
        """Follow the program, and give each write that may remain in a field of the output, with the field's path."""
        self._follow(self.text.body)
        self._arrive("return", None)
        for place, writes in (self._state or {}).items():
            if place in self.outputs:
                yield from ((place[1:], self.outputs[place], write) for write in writes)

    def find_place(self, node: syntax.Node) -> Path:
        """Return the place that an expression reads or points to; empty if it computes a value."""
        place = node_to_place(node)
        return (*self._pointers.get(place[0], place[:1]), *place[1:]) if place else ()

    def find_writes(self, place: Path) -> tuple[HeldValue[V], ...]:
        return (self._state or {}).get(place, ())

    def assign(self, node: Assignment) -> Sequence[HeldValue[V]]:
        """Follow an assignment or the first value of a variable, and return what the place then holds."""
        target = node.target if isinstance(node, syntax.Assign) else syntax.Name(node.at, 1, node.declarator.name)
        if self._state is None or node.value is None or isinstance(node.value, syntax.InitList):
            return ()
        value, place = node.value, self.find_place(target)
        if isinstance(node, syntax.Assign) and node.op:
            value = syntax.Binary(node.at, node.depth, node.op, target, value)
        if isinstance(target, syntax.Name) and target.name in self._pointers:
            moved = value.left if isinstance(value, syntax.Binary) else value
            self._pointers[target.name] = self.find_place(moved) or (target.name,)
            return ()
        if parts := self._copy_parts(node, value):
            self._state |= {(*place, *part): writes for part, writes in parts.items()}
            return ()
        is_address = isinstance(value, syntax.Unary) and value.op == "&"
        writes = (is_address and self.find_writes(self.find_place(value))) or tuple(self.store(node, value))
        is_element = any(isinstance(part, syntax.Index) and _has_number(part) for part in walk_syntax(target))
        if is_element and not self.reads(value, place):  # the other elements keep their values
            writes += tuple(write for write in self.find_writes(place) if not self._has_target(write, target))
        self._state[place] = writes
        return writes

    def reads(self, value: syntax.Expression, place: Path) -> bool:
        return any(self.find_place(part) == place for part in walk_syntax(value))

    def _has_target(self, write: HeldValue[V], target: syntax.Expression) -> bool:
        if not isinstance(write.node, syntax.Assign):
            return False
        return bool(write.part) or self.text.quote(write.node.target) == self.text.quote(target)

    def _copy_parts(self, node: Assignment, value: syntax.Expression) -> _State[V]:
        """Return the parts of a value that is a structure."""
        origin = self.find_place(value)
        if not origin or origin in self.inputs or self.find_writes(origin):
            return {}
        size = len(origin)
        parts: _State[V] = {key[size:]: writes for key, writes in (self._state or {}).items() if key[:size] == origin}
        for place in (place for place in self.inputs if place[:size] == origin):
            parts[place[size:]] = (HeldValue(node, self.read_input(place, value), place[size:]),)
        return parts

    def _follow(self, node: syntax.Node | None) -> None:
        match node:
            case syntax.Block():
                for item in node.items:
                    self._follow(item)
            case syntax.Label():
                self._arrive("goto", node.name)
                self._follow(node.statement)
            case _ if self._state is None:
                pass
            case syntax.Declaration():
                for variable in node.declarators:
                    self._declare(variable)
            case syntax.ExpressionStatement() if node.expression is not None:
                self.evaluate(node.expression)
            case syntax.If():
                self._branch([node], node.otherwise)
            case syntax.Ifs():
                self._branch(node.alternatives, node.otherwise)
            case syntax.Loop():
                self._loop(node)
            case syntax.Return():
                if node.value is not None:
                    self.decide(node.value)
                self._jump("return", None)
            case syntax.Goto():
                self._jump("goto", node.label)
            case syntax.Break() | syntax.Continue():
                self._jump("loop", self.loops)

    def _declare(self, node: syntax.InitDeclarator) -> None:
        name = node.declarator.name
        self._state = {place: writes for place, writes in (self._state or {}).items() if place[:1] != (name,)}
        self._pointers.pop(name, None)
        if node.declarator.pointers:
            self._pointers[name] = (name,)
        self.assign(node)

    def _branch(self, alternatives: Sequence[syntax.If], otherwise: syntax.Statement | None) -> None:
        ends = []
        for alternative in alternatives:
            if (holds := self.decide(alternative.condition)) is False:
                continue
            rest = None if holds else dict(self._state or {})
            self._follow(alternative.then)
            ends.append(self._state)
            self._state = rest
            if holds:
                break
        self._follow(otherwise)
        self._merge(ends)

    def _loop(self, node: syntax.Loop) -> None:
        """The body is taken to run, since it may be what corrects the elements that another loop has written."""
        if node.start is not None:
            self.evaluate(node.start)
        before = dict(self._state or {})
        self.loops += 1
        if node.condition is not None:
            self.decide(node.condition)
        self._follow(node.body)
        self._arrive("loop", self.loops)
        if node.step is not None:
            self.evaluate(node.step)
        self.loops -= 1
        self._state = before if self._state is None else self._state

    def _jump(self, *goal: object) -> None:
        self._jumps[goal].append(self._state)
        self._state = None

    def _arrive(self, *goal: object) -> None:
        self._merge(self._jumps.pop(goal, []))

    def _merge(self, others: Sequence[_State[V] | None]) -> None:
        for other in (other for other in others if other is not None):
            if self._state is None:
                self._state = other
                continue
            for place, writes in sorted(other.items() - self._state.items(), key=lambda item: item[0]):
                self._state[place] = tuple(dict.fromkeys((*writes, *self._state.get(place, ()))))


def _has_number(node: syntax.Index) -> bool:
    return not isinstance(node.index, syntax.StringLiteral)
