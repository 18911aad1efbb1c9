"""Rewrites an expression into its value and its flag. An operation on a null gives null; `&&` and `||` follow SQL."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace
from typing import Any, NamedTuple

from ecode.typed import (
    AddressOf,
    Assign,
    Call,
    Character,
    Choice,
    Compare,
    CompoundAssign,
    Constant,
    Convert,
    CopyRecord,
    Element,
    Expression,
    FieldOf,
    Local,
    Logical,
    Not,
    Place,
    Present,
    Read,
    Sequence,
    Target,
    Unset,
    children,
    is_of_input,
    place_text,
    root,
)
from ecode.typed.walking import innermost_field, is_null_number, with_children
from ecode.types import CHAR, INT32, STRING, Basic, Pointer, Ref
from morph.chains.null_flags.nodes import after, any_of, assign, blank, branch, negate, number, read, to_bit
from morph.chains.null_flags.places import NullPlaces

_UNKNOWN = 2
"""The third value of a condition, beside 0 and 1."""


class Flagged[Node](NamedTuple):
    """An expression or a place. Its `steps` run first; `node` may only be evaluated where `flag` is not set."""

    steps: tuple[Expression, ...]
    flag: Expression | None
    node: Node


def or_else(value: Flagged[Expression], substitute: Expression | None = None) -> Expression:
    """Return one expression, which gives zero for a null unless it has a substitute."""
    steps, flag, node = value
    if flag is None:
        return after(steps, node)
    nothing = after([substitute] if substitute else [], blank(node.at, node.type))
    return after(steps, Choice(node.at, node.type, flag, nothing, node))


class FlagWriter:
    """Rewrites the expressions of one program."""

    def __init__(self, places: NullPlaces) -> None:
        self._places = places

    def split(self, node: Expression) -> Flagged[Expression]:
        match node:
            case Read() | AddressOf() | Present():
                return self._look(node)
            case Not():
                steps, flag, value = self.split_condition(node.value)
                return Flagged(steps, flag, replace(node, value=value))
            case Compare(left=Constant(value=None)) | Compare(right=Constant(value=None)):
                return self._combine(node, [self.split_condition(node.left), self.split_condition(node.right)])
            case Compare(op="==" | "!=") if self._is_null(node.left) or self._is_null(node.right):
                return self._test_null(node)
            case Constant() if self._is_null(node):
                return Flagged((), number(node.at, 1), node)
            case Logical():
                return self._join(node)
            case Choice():
                return self._choose(node)
            case Sequence():
                effects = tuple(map(self.evaluate, node.before))
                steps, flag, value = self.split(node.last)
                if flag is None and not steps:
                    return Flagged((), None, replace(node, before=effects, last=value))
                return Flagged((*effects, *steps), flag, value)
            case Assign() | CompoundAssign():
                return self._store(node, is_wanted=True)
            case CopyRecord():
                return Flagged((), None, self._copy(node))
            case Unset():
                steps, place = self.settle(node.place, is_repeated=False)
                assert isinstance(place, FieldOf | Element)
                return Flagged(steps, None, replace(node, place=place))
        return self._combine(node, [self.split(operand) for operand in _list_operands(node)])

    def _is_null(self, node: Expression) -> bool:
        return is_null_number(node, self._places.program.source)

    def _test_null(self, node: Compare) -> Flagged[Expression]:
        """`x == NULL` is the flag of `x`, which is still evaluated for its effects."""
        other = node.right if self._is_null(node.left) else node.left
        given = other.value if isinstance(other, Convert) else other
        if isinstance(given, Character) or (isinstance(given, Read) and _is_character(given.place)):
            operands = (node.left, node.right)
            return self._combine(
                node, [self.split(one) if one is other else Flagged((), None, one) for one in operands]
            )
        steps, flag, value = self.split(other)
        effects = [or_else(Flagged((), flag, value))] * self._places.has_effect(value)
        is_null = self._keep(Flagged((), None, to_bit(flag or number(node.at, 0))))
        test = is_null.node if node.op == "==" else negate(is_null.node)
        return Flagged((), None, after((*steps, *is_null.steps, *effects), test))

    def split_condition(self, node: Expression) -> Flagged[Expression]:
        """As a condition, a string asks whether it is there."""
        split = self.split(node)
        if node.type != STRING:
            return split
        return Flagged((), None, or_else(split))

    def evaluate(self, node: Expression) -> Expression:
        """Rewrite an expression whose value is not used."""
        if isinstance(node, Assign | CompoundAssign):
            return or_else(self._store(node, is_wanted=False))
        split = self.split(node)
        is_lost = split.flag is not None and isinstance(node, Call) and not node.function.is_pure
        return or_else(split, self._places.refuse(node, "a call") if is_lost else None)

    def decide(self, node: Expression, reached: str) -> Expression:
        """Rewrite a condition for which a null ends the record."""
        split = self.split_condition(node)
        return or_else(split, None if split.flag is None else self._places.refuse(node, reached))

    def ask(self, node: Expression, *, holds: bool = True) -> Expression:
        """Return whether a condition is known to hold, or known not to. This needs no third value."""
        match node:
            case Not():
                return self.ask(node.value, holds=not holds)
            case Logical() if not self._places.has_effect(node.right):
                op = node.op if holds else {"&&": "||", "||": "&&"}[node.op]
                left, right = (self.ask(operand, holds=holds) for operand in (node.left, node.right))
                return replace(node, op=op, left=left, right=right)
        steps, flag, value = self.split_condition(node)
        return or_else(Flagged(steps, flag, to_bit(value) if holds else negate(value)))

    # Operations

    def _combine(self, node: Expression, operands: list[Flagged[Expression]]) -> Flagged[Expression]:
        """The effects of operands happen once and in their order, whichever operand is null."""
        is_plain = all(operand.flag is None and not operand.steps for operand in operands)
        if not is_plain and any(map(self._places.has_effect, _list_operands(node))):
            operands = list(map(self._keep, operands))
        steps = tuple(step for operand in operands for step in operand.steps)
        values = (operand.node for operand in operands)
        rebuilt = with_children(node, lambda _: next(values))
        return Flagged(steps, any_of(operand.flag for operand in operands), rebuilt)

    def _keep(self, value: Flagged[Expression]) -> Flagged[Expression]:
        """Put a value and its flag into variables, unless no effect can change them."""
        steps, flag, node = value
        if (
            node.type is None
            or isinstance(node, Constant)
            or not (isinstance(node.type, Basic) or self._places.has_effect(node))
        ):
            return value
        if flag is not None:
            kept_flag = self._places.traps.declare(INT32)
            steps, flag = (*steps, assign(kept_flag, flag)), read(kept_flag)
        kept = self._places.traps.declare(node.type)
        return Flagged((*steps, assign(kept, or_else(Flagged((), flag, node)))), flag, read(kept))

    def _join(self, node: Logical) -> Flagged[Expression]:
        left, right = self.split_condition(node.left), self.split_condition(node.right)
        if left.flag is None and right.flag is None:
            return Flagged((), None, replace(node, left=or_else(left), right=or_else(right)))
        at, decisive = node.at, int(node.op == "||")
        first, second = (self._places.traps.declare(INT32) for _ in range(2))

        def equals(variable: Local, value: int) -> Expression:
            return Compare(at, INT32, "==", read(variable), number(at, value))

        def settle(variable: Local, operand: Flagged[Expression]) -> list[Expression]:
            truth = to_bit(operand.node)
            if operand.flag is not None:
                truth = Choice(at, INT32, operand.flag, number(at, _UNKNOWN), truth)
            return [*operand.steps, assign(variable, truth)]

        rest = [*settle(second, right), branch(equals(second, 1 - decisive), [], [assign(first, read(second))])]
        if left.flag is not None and self._places.has_effect(node.right):
            rest.insert(0, branch(equals(first, _UNKNOWN), [self._places.refuse(node.left, f"`{node.op}`")]))
        steps = (*settle(first, left), branch(equals(first, decisive), [], rest))
        return Flagged(steps, equals(first, _UNKNOWN), read(first))

    def _choose(self, node: Choice) -> Flagged[Expression]:
        """The result is null with the condition, or with the operand that it chooses."""
        if node.type is None or self._places.has_effect(node.then) or self._places.has_effect(node.otherwise):
            condition = Flagged((), None, self.decide(node.condition, "`?`"))
        else:
            condition = self.split_condition(node.condition)
        if node.type is None:
            first, second = self.evaluate(node.then), self.evaluate(node.otherwise)
            return Flagged((), None, replace(node, condition=condition.node, then=first, otherwise=second))
        then, otherwise = self.split(node.then), self.split(node.otherwise)
        if then.flag is None and otherwise.flag is None:
            chosen = replace(node, condition=condition.node, then=or_else(then), otherwise=or_else(otherwise))
            return Flagged(condition.steps, condition.flag, chosen)
        flag, result = self._places.traps.declare(INT32), self._places.traps.declare(node.type)

        def settle(operand: Flagged[Expression]) -> list[Expression]:
            taken = [assign(flag, number(node.at, 0)), assign(result, operand.node)]
            return [*operand.steps, *(taken if operand.flag is None else [branch(operand.flag, [], taken)])]

        choice: Expression = branch(condition.node, settle(then), settle(otherwise))
        choice = choice if condition.flag is None else branch(condition.flag, [], [choice])
        return Flagged((*condition.steps, assign(flag, number(node.at, 1)), choice), read(flag), read(result))

    # Places

    def _look(self, node: Read | AddressOf | Present) -> Flagged[Expression]:
        """The members of a structure have their own marks behind a pointer, so only other targets give it a flag."""
        is_asking = isinstance(node, Present) or (isinstance(node, AddressOf) and isinstance(node.type.target, Ref))
        is_flagged = not is_asking and self._places.find_flag(node.place) is not None
        may_be_hollow = isinstance(node, Read) and bool(self._places.list_hollow(node.place))
        steps, flag, place = self._locate(node.place, is_repeated=is_flagged or may_be_hollow)
        own = self._places.find_flag(place) if is_flagged else None
        value: Expression = replace(node, place=place)
        if may_be_hollow and (is_hollow := any_of(self._places.list_hollow(place))):
            refusal = self._places.refuse_for(f"the array of {place_text(place)} contradicts its count")
            value = after([branch(is_hollow, [refusal])], value)
        return Flagged(steps, any_of([flag, own]), value)

    def _locate(self, place: Place, *, is_repeated: bool) -> Flagged[Place]:
        """The flag is that of the indexes and pointers on the way. A repeated place must have no effect."""
        parts = [self.split(part) for part in _list_ways(place)]
        if self._places.has_effect(place) and (
            is_repeated or any(part.flag is not None or part.steps for part in parts)
        ):
            parts = list(map(self._keep, parts))
        steps = tuple(step for part in parts for step in part.steps)
        return Flagged(steps, any_of(part.flag for part in parts), _replace_ways(place, iter(p.node for p in parts)))

    def settle(self, place: Place, *, is_repeated: bool = True) -> tuple[tuple[Expression, ...], Place]:
        """Return a place that must be known, and the steps that find it. A null on the way ends the record."""
        steps, flag, settled = self._locate(place, is_repeated=is_repeated)
        if flag is not None:
            steps = (*steps, branch(flag, [self._places.refuse(place, "an index")]))
        return steps, settled

    def _make_null(self, node: Assign | CompoundAssign | CopyRecord, place: Place) -> list[Expression]:
        base = root(place)
        is_state = isinstance(base, Local) and base.variable.is_static
        reached = f"{place_text(place)}, which {'is state' if is_state else 'cannot be null'},"
        return self._places.make_null(place) or [self._places.refuse(node, reached)]

    def _store(self, node: Assign | CompoundAssign, *, is_wanted: bool) -> Flagged[Expression]:
        ends_text = self._is_null(node.value) and _is_character(node.place)
        value = Flagged((), None, node.value) if ends_text else self.split(node.value)
        is_update = isinstance(node, CompoundAssign) and self._places.find_flag(node.place) is not None
        is_flagged = is_update or value.flag is not None
        located, place = self.settle(node.place, is_repeated=is_flagged)
        if located and (self._places.has_effect(node.place) or self._places.has_effect(node.value)):
            value = self._keep(value)
        steps, stored = (*value.steps, *located), replace(node, place=place, value=value.node)
        flag = any_of([value.flag, self._places.find_flag(place) if is_update else None])
        clearing = self._places.make_present(place)
        if flag is None:
            return Flagged((*steps, *clearing), None, stored)
        if not is_wanted:
            return Flagged(steps, None, branch(flag, self._make_null(node, place), [stored, *clearing]))
        kept_flag, result = self._places.traps.declare(INT32), self._places.traps.declare(node.type)
        storing = branch(read(kept_flag), self._make_null(node, place), [assign(result, stored), *clearing])
        return Flagged((*steps, assign(kept_flag, flag), storing), read(kept_flag), read(result))

    def _copy(self, node: CopyRecord) -> Expression:
        """The copy has the marks of the members. A variable needs none of its own, since all members are null too."""
        is_flagged = not isinstance(node.place, Local) and self._places.find_flag(node.source) is not None
        steps, flag, source = self._locate(node.source, is_repeated=is_flagged)
        located, place = self.settle(node.place, is_repeated=is_flagged or flag is not None)
        copy = replace(node, place=place, source=source)
        if is_flagged:
            flag = any_of([flag, self._places.find_flag(source)])
        return after((*steps, *located), copy if flag is None else branch(flag, self._make_null(node, place), [copy]))


def _is_character(place: Place) -> bool:
    """Beside a character, `NULL` is the zero that ends a text."""
    is_byte = isinstance(place.type, Basic) and place.type != STRING and place.type.size == 1
    return place.type == CHAR or (is_byte and innermost_field(place) is None and not _is_behind_field(place))


def _is_behind_field(place: Place) -> bool:
    return isinstance(place, Target) and isinstance(place.pointer, Read) and bool(innermost_field(place.pointer.place))


def _list_operands(node: Expression) -> list[Expression]:
    operands: list[Any] = list(children(node))
    return operands


def _list_ways(place: Place) -> Iterator[Expression]:
    """List the indexes and pointers that lead to a place, in their order. A pointer of the input is part of it."""
    match place:
        case FieldOf():
            yield from _list_ways(place.record)
        case Element():
            yield from _list_ways(place.array)
            yield place.index
        case Target(pointer=Read(type=Pointer(), place=pointer)) if is_of_input(pointer):
            yield from _list_ways(pointer)
        case Target():
            yield place.pointer


def _replace_ways(place: Place, ways: Iterator[Expression]) -> Place:
    match place:
        case FieldOf():
            return replace(place, record=_replace_ways(place.record, ways))
        case Element():
            return replace(place, array=_replace_ways(place.array, ways), index=next(ways))
        case Target(pointer=Read(type=Pointer(), place=pointer) as value) if is_of_input(pointer):
            return replace(place, pointer=replace(value, place=_replace_ways(pointer, ways)))
        case Target():
            return replace(place, pointer=next(ways))
    return place
