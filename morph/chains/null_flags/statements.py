"""Rewrites statements so that no null decides which of them run.

A null ends the record if it reaches the condition of an `if` or a loop. The exception is a loop over a null list: what
it would compute is null. A result that is null passes no record.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from dataclasses import replace
from functools import cached_property

from ecode.semantics.arithmetic import plain
from ecode.typed import (
    AddressOf,
    Assign,
    Block,
    Call,
    Compare,
    CompoundAssign,
    Constant,
    Convert,
    CopyRecord,
    Declare,
    Element,
    Evaluate,
    Expression,
    FieldOf,
    Goto,
    If,
    Label,
    Local,
    Logical,
    Loop,
    Not,
    Place,
    Present,
    Read,
    Return,
    Statement,
    Target,
    Typed,
    Unset,
    Variable,
    children,
    is_of_input,
    place_text,
    root,
    walk,
)
from ecode.typed.walking import has_effect
from ecode.types import CHAR, INT32, INT64, STRING, Array, Basic, Ref, item_type
from morph.analysis.place_slots import list_around, place_to_slot
from morph.chains.null_flags.expressions import FlagWriter, or_else
from morph.chains.null_flags.nodes import assign, number, read
from morph.chains.null_flags.places import NullPlaces


class StatementWriter:
    """Rewrites the statements of one program."""

    def __init__(self, places: NullPlaces) -> None:
        self._places, self._flags = places, FlagWriter(places)

    def rewrite(self, node: Statement) -> Statement:
        flags = self._flags
        match node:
            case Block():
                return replace(node, statements=tuple(map(self.rewrite, node.statements)))
            case Label():
                return replace(node, statement=self.rewrite(node.statement))
            case Evaluate():
                return _join(self._evaluate(node.at, node.expression))
            case Declare():
                return self._declare(node)
            case If():
                condition = flags.decide(node.condition, "the `if`")
                return If(node.at, condition, self.rewrite(node.then), node.otherwise and self.rewrite(node.otherwise))
            case Loop():
                return self._repeat(node)
            case Return(value=Logical() | Not() as value):
                return replace(node, value=flags.ask(value))
            case Return(value=value) if value is not None:
                return replace(node, value=or_else(flags.split(value)))
        return node

    def _evaluate(self, at: int, node: Expression) -> list[Statement]:
        if not isinstance(node, CopyRecord):
            return [Evaluate(at, self._flags.evaluate(node))]
        steps, source = self._flags.settle(node.source) if has_effect(node.source) else ((), node.source)
        copy = replace(node, source=source)
        return [
            *(Evaluate(at, step) for step in steps),
            *self._check_copy(copy),
            Evaluate(at, self._flags.evaluate(copy)),
        ]

    def _declare(self, node: Declare) -> Statement:
        assignments = [statement for value in node.values for statement in self._evaluate(node.at, value)]
        clearing = self._places.make_present(Local(node.at, node.variable.type, node.variable))
        if not clearing and assignments == [Evaluate(node.at, value) for value in node.values]:
            return node
        return _join([replace(node, values=()), *(Evaluate(node.at, step) for step in clearing), *assignments])

    # Loops

    def _repeat(self, loop: Loop) -> Statement:
        """A flag that no round changes is tested once, so that the number of rounds is still known in advance."""
        body = self.rewrite(loop.body)
        rewritten = replace(loop, body=body, step=loop.step and self._flags.evaluate(loop.step))
        if loop.condition is None:
            return rewritten
        steps, flag, condition = self._flags.split_condition(loop.condition)
        is_over_list = self._is_over_list(loop)
        if flag is None or steps or not loop.tests_first or not _is_steady(flag, rewritten, is_over_list=is_over_list):
            return replace(rewritten, condition=self._flags.decide(loop.condition, "the loop"))
        instead = (is_over_list and self._make_results_null(loop)) or [self._places.refuse(loop.condition, "the loop")]
        skipping = Block(loop.at, tuple(Evaluate(loop.at, step) for step in instead))
        return If(loop.at, flag, skipping, replace(rewritten, condition=condition))

    def _is_over_list(self, loop: Loop) -> bool:
        """Whether only the hidden counts of lists can make its condition null."""
        nodes = walk(loop.condition) if loop.condition else ()
        places = [node.place for node in nodes if isinstance(node, Read)]
        return all(self._places.list_counted(place) for place in places if self._places.find_flag(place) is not None)

    def _make_results_null(self, loop: Loop) -> list[Expression] | None:
        """Return the steps that make null whatever a loop writes; None if it may do more than that."""
        nodes = list(walk(loop))
        if any(isinstance(n, Return | Goto) or (isinstance(n, Call) and not n.function.is_pure) for n in nodes):
            return None
        loops = [node for node in nodes if isinstance(node, Loop) and node.condition]
        counters = {v for one in loops for v in _list_written(one) if v in _list_read(one.condition or one)}
        counters -= self._read_after_loops
        own = counters | {node.variable for node in nodes if isinstance(node, Declare)}
        changed = own | set(_list_written(loop))
        steps: list[Expression] = [number(loop.at, 0)]
        for place in (node.place for node in nodes if isinstance(node, Assign | CompoundAssign | CopyRecord | Unset)):
            if _find_variable(place) in own or self._places.is_added(place):
                continue
            elements = (part for part in list_around(place) if isinstance(part, Element))
            moving = (part.array for part in elements if not changed.isdisjoint(_list_read(part.index)))
            if (nulling := self._places.make_null(next(moving, place))) is None:
                return None
            steps += nulling
        return steps

    @cached_property
    def _read_after_loops(self) -> set[Variable]:
        """The variables that are read outside any loop which changes them."""
        found = set()
        waiting: list[tuple[Typed, frozenset[Variable]]] = [(self._places.program.body, frozenset())]
        for node, changed in waiting:  # grows while it is walked
            if isinstance(node, Read) and (variable := _find_variable(node.place)) and variable not in changed:
                found.add(variable)
            inner = changed.union(_list_written(node)) if isinstance(node, Loop) else changed
            waiting += [(child, inner) for child in children(node)]
        return found

    # Nulls that would get lost in a whole structure or behind a pointer

    def _check_copy(self, node: CopyRecord) -> list[Statement]:
        """End the record before a copy whose target has no place for a null of its source."""
        depth = len(list_around(node.source))

        def is_lost(part: Place) -> bool:
            target = node.place
            for inner in list_around(part)[depth:]:
                assert isinstance(inner, FieldOf | Element)
                target = replace(inner, record=target) if isinstance(inner, FieldOf) else replace(inner, array=target)
            is_state = isinstance(base := root(target), Local) and base.variable.is_static
            has_room = part.type == STRING or self._places.room.takes_null(target, place_to_slot(target))
            return part is not node.source and (is_state or not has_room)

        reached = f"{place_text(node.place)}, which has no place for it"
        return self._refuse_nulls(node.source, is_lost, reached)

    def check_pointers(self, record: Place) -> list[Statement]:
        """End the record if the program points into an array of numbers of which one is null."""
        nodes = (node for node in walk(self._places.program.body) if isinstance(node, AddressOf))
        arrays = (node.place.array if isinstance(node.place, Element) else node.place for node in nodes)
        pointed = {place_to_slot(array) for array in arrays if isinstance(array.type, Array) and is_of_input(array)}

        def is_lost(part: Place) -> bool:
            is_number = isinstance(part.type, Basic) and plain(part.type) is not None
            return is_number and isinstance(part, Element) and place_to_slot(part)[:-1] in pointed

        return self._refuse_nulls(record, is_lost, "a pointer") if pointed else []

    def _refuse_nulls(
        self, place: Place, is_lost: Callable[[Place], bool], reached: str, around: tuple[Ref, ...] = ()
    ) -> list[Statement]:
        """Return the statements that end the record for a null in some parts of a place."""
        at, type_, checks = place.at, place.type, list[Statement]()
        is_row = isinstance(place, Element) and isinstance(type_, Array)
        if not is_row and is_lost(place) and (flag := self._places.find_flag(place)) is not None:
            refusal = self._places.refuse_for(f"{place_text(place)} reaches {reached}")
            checks.append(If(at, flag, Evaluate(at, refusal), None))
        if isinstance(type_, Ref) and type_ not in around:
            for field in self._places.program.structs[type_.name].fields:
                member = FieldOf(at, field.type, place, type_.name, field.name)
                checks += [] if field.notes.hidden else self._refuse_nulls(member, is_lost, reached, (*around, type_))
        elif isinstance(type_, Array) and type_.element != CHAR:
            counter = self._places.traps.declare(INT64)
            item = Element(at, item_type(type_), place, read(counter))
            if inner := self._refuse_nulls(item, is_lost, reached, around):
                more = Compare(at, INT32, "<", read(counter), self._find_length(place, type_))
                step = CompoundAssign(at, INT64, counter, "+", INT64, Constant(at, INT64, 1), is_old=False)
                start = Evaluate(at, assign(counter, Constant(at, INT64, 0)))
                checks += [start, Loop(at, more, step, _join(inner), tests_first=True)]
        return checks

    def _find_length(self, array: Place, type_: Array) -> Expression:
        if isinstance(extent := type_.dims[0], int):
            return Constant(array.at, INT64, extent)
        member = next(part for part in reversed(list_around(array)) if isinstance(part, FieldOf))
        count = self._places.program.structs[member.struct].find(extent)
        assert count is not None
        assert isinstance(count.type, Basic)
        return Convert(array.at, INT64, Read(array.at, count.type, replace(member, type=count.type, name=extent)))


def _join(statements: list[Statement]) -> Statement:
    return statements[0] if len(statements) == 1 else Block(statements[0].at, tuple(statements))


def _find_variable(place: Place) -> Variable | None:
    return base.variable if isinstance(base := root(place), Local) else None


def _list_written(node: Typed) -> Iterator[Variable]:
    writes = (part for part in walk(node) if isinstance(part, Assign | CompoundAssign | CopyRecord))
    return filter(None, (_find_variable(write.place) for write in writes))


def _list_read(node: Typed) -> Iterator[Variable]:
    return (part.variable for part in walk(node) if isinstance(part, Local))


def _is_steady(flag: Expression, loop: Loop, *, is_over_list: bool) -> bool:
    """Whether no round of a loop can set a flag."""
    places = [node.place for node in walk(flag) if isinstance(node, Present | Read)]
    if any(isinstance(root(place), Target) and not is_of_input(place) for place in places):
        return False
    is_known = is_over_list or all(isinstance(place, Local) or is_of_input(place) for place in places)
    return is_known and set(_list_read(flag)).isdisjoint(_list_written(loop))
