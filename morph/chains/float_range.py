"""Ends a record where a program would store a float that has overflowed, unless it has a cast.

An operation overflows if its operands are finite and its result is infinite, other than by a division by zero. That
matters only if the assigned value is not finite, so `fmin(x * 1e10, 5)` and `1 / (1 + exp(-x))` pass. A variable
only remembers the overflow in a flag, for the values that are made of it. So does a field that the program may still
limit, until the program ends.
"""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Collection, Iterator, Mapping
from dataclasses import replace
from functools import partial, reduce
from typing import cast

from ecode.passes.written_fields import field_path
from ecode.typed import (
    AddressOf,
    Arithmetic,
    Assign,
    Block,
    Call,
    Choice,
    Compare,
    CompoundAssign,
    Constant,
    Convert,
    CopyRecord,
    Evaluate,
    Expression,
    Local,
    Logical,
    Negate,
    Not,
    Place,
    Read,
    Return,
    Sequence,
    Typed,
    TypedProgram,
    Unset,
    ValueType,
    Variable,
    children,
    place_text,
    rewritten,
    root,
    static_path,
    walk,
)
from ecode.typed.walking import is_of_output, with_children
from ecode.types import FLOAT32, FLOAT64, INT32, Basic
from morph.chains.null_flags.nodes import after, assign, negate, number, read
from morph.chains.traps import Traps
from morph.linear import LARGEST
from morph.refusals import MISFIT
from morph.units import Path

_GROWING = frozenset({"exp", "exp2", "expm1", "cosh", "sinh", "tgamma", "pow", "hypot", "ldexp", "scalbn", "scalbln"})
"""The functions that can overflow."""

type _Holder = Variable | Path
"""A variable or a field of the output, which may hold an overflow for a while."""


def check_float_range(program: TypedProgram, unwanted: Collection[Path]) -> TypedProgram:
    """Add the check to each assignment that may overflow, except to some fields of the output."""
    flagged = set[_Holder]()
    while True:
        checker = _Checker(program, unwanted, flagged)
        body = rewritten(program.body, checker.check)
        if checker.flags.keys() == flagged:
            break
        flagged = set(checker.flags)
    last = tuple(checker.check_fields())

    def check_return(node: Typed) -> Typed:
        return Block(node.at, (*last, node)) if isinstance(node, Return) else node

    return checker.traps.finish(rewritten(body, check_return) if last else body, *last)


class _Checker:
    """`flagged` are the holders that are known to get overflows. `flags` has these, and those that are found."""

    def __init__(self, program: TypedProgram, unwanted: Collection[Path], flagged: set[_Holder]) -> None:
        self.traps = Traps(program)
        self._unwanted = unwanted
        self._waiting = _list_waiting(program)
        self.flags = {holder: self.traps.declare(INT32) for holder in self._waiting if holder in flagged}

    def check(self, written: Typed) -> Typed:
        if not (isinstance(written, Assign | CompoundAssign) and _is_float(written)):
            return written
        if isinstance(written, Assign):
            return self._check_assignment(written, written.place) or written
        if written.is_old:  # `x++` cannot overflow
            return written
        before = list[Expression]()
        fixed = self.traps.fix_update(written, before, lambda part: part)
        steps = [cast(Assign, step) for step in (*before, _expand(fixed))]
        checked = [self._check_assignment(step, written.place) if _is_float(step) else None for step in steps]
        *first, last = (new or old for new, old in zip(checked, steps, strict=True))
        return after(first, last) if any(checked) else written

    def _check_assignment(self, node: Assign, named: Place) -> Assign | None:
        """Return None if it needs no check. A message names the place `named`."""
        path, holder = field_path(node.place), _find_holder(node.place)
        if is_of_output(node.place) and path in self._unwanted and holder not in self._waiting:
            return None
        watcher = _Watcher(self.traps, self.flags)
        value = watcher.watch(node.value)
        if not watcher.overflows and holder not in self.flags:
            return None
        at, before = self.traps.at, list[Expression]()
        kept = self.traps.keep(value, before)
        name, reason = field_path(named) or (place_text(named),), f"({node.type}) {MISFIT}"
        before += (self.traps.require(negate(is_lost), self.traps.add(name, reason)) for is_lost in watcher.losses)
        has_overflowed = reduce(partial(Arithmetic, at, INT32, "|"), watcher.overflows or [number(at, 0)])
        is_wrong = Logical(at, INT32, "&&", negate(_is_finite(replace(kept, at=at))), has_overflowed)
        if holder is not None and holder in self._waiting:
            flag = self.flags.get(holder) or self.flags.setdefault(holder, self.traps.declare(INT32))
            if isinstance(holder, Variable) and not isinstance(node.place, Local):  # other parts keep their values
                is_wrong = Logical(at, INT32, "||", is_wrong, read(flag))
            return replace(node, value=after([*before, assign(flag, is_wrong)], kept))
        trap = self.traps.add(name, reason)
        return replace(node, value=after([*before, self.traps.require(negate(is_wrong), trap)], kept))

    def check_fields(self) -> Iterator[Evaluate]:
        """Give the checks of the fields that have waited for the end."""
        for holder, flag in self.flags.items():
            if not isinstance(holder, Variable) and holder not in self._unwanted:
                trap = self.traps.add(holder, f"({self._waiting[holder]}) {MISFIT}")
                yield Evaluate(trap.at, self.traps.require(negate(read(flag)), trap))


def _find_holder(place: Place) -> _Holder | None:
    if isinstance(base := root(place), Local):
        return None if base.variable.is_static else base.variable
    return field_path(place) if is_of_output(place) and static_path(place) is not None else None


def _list_waiting(program: TypedProgram) -> dict[_Holder, ValueType]:
    """List the holders whose check can wait: variables, and fields that are compared and assigned again.

    No pointer or copy of a structure may take their values unseen.
    """
    nodes = list(walk(program.body))
    stored = [node.place for node in nodes if isinstance(node, Assign | CompoundAssign) and _is_float(node)]
    counts = Counter(map(_find_holder, stored))
    tests = (part for node in nodes if isinstance(node, Compare) for part in walk(node))
    compared = {_find_holder(part.place) for part in tests if isinstance(part, Read)}
    taken = [node.place for node in nodes if isinstance(node, AddressOf | Unset | CopyRecord)]
    taken += [node.source for node in nodes if isinstance(node, CopyRecord)]
    if any(map(is_of_output, taken)):
        compared.clear()
    pointed = set(map(_find_holder, taken))
    return {
        holder: place.type
        for place in stored
        if (holder := _find_holder(place)) and holder not in pointed
        if isinstance(holder, Variable) or (holder in compared and counts[holder] > 1)
    }


class _Watcher:
    """Keeps the operands and the result of each operation that may overflow.

    Attributes:
        overflows: for each of them, and for each flagged holder that is read, whether it has.
        losses: for each divisor that may overflow, whether it has made a large dividend zero, as in `x / sqrt(x * x)`.
    """

    def __init__(self, traps: Traps, flags: Mapping[_Holder, Local]) -> None:
        self._traps = traps
        self._flags = flags
        self.overflows: list[Expression] = []
        self.losses: list[Expression] = []

    def watch[N: Typed](self, node: N) -> N:
        return cast(N, self._watch(node)) if _is_float(node) else node

    def _watch(self, node: Typed) -> Typed:
        match node:
            case _ if getattr(node, "is_cast", False):
                pass
            case Read() | Assign() | CompoundAssign() if (holder := _find_holder(node.place)) and holder in self._flags:
                self.overflows.append(read(self._flags[holder]))
            case Choice():
                return replace(node, then=self.watch(node.then), otherwise=self.watch(node.otherwise))
            case Sequence():
                return replace(node, last=self.watch(node.last))
            case Arithmetic() | Convert() if _find_largest(node) > LARGEST[node.type]:
                return self._note(node)
            case Call() if node.function.name in _GROWING:
                return self._note(node)
            case Arithmetic() | Convert() | Negate() | Call():
                return with_children(node, self.watch)
        return node

    def _note(self, node: Arithmetic | Convert | Call) -> Expression:
        at, operands, starts = self._traps.at, list[Expression](), list[int]()

        def keep(operand: Typed) -> Typed:
            if not _is_float(operand):
                return operand
            starts.append(len(self.overflows))
            assigned, kept = self._keep(self.watch(cast(Expression, operand)))
            operands.append(kept)
            return assigned

        assigned, result = self._keep(with_children(node, keep))
        tests: list[Expression] = [
            *map(_is_finite, operands),
            Not(at, INT32, _is_finite(result)),
            Compare(at, INT32, "==", result, result),
        ]
        if isinstance(node, Arithmetic) and node.op == "/":
            tests.append(_is_not_zero(operands[1]))
            if in_divisor := self.overflows[starts[1] :]:
                self._note_loss(operands[0], operands[1], in_divisor)
        elif isinstance(node, Call) and node.function.name in ("pow", "tgamma"):
            tests.append(_is_not_zero(operands[0]))
        self.overflows.append(reduce(partial(Arithmetic, at, INT32, "&"), tests))
        return assigned

    def _note_loss(self, dividend: Expression, divisor: Expression, overflows: list[Expression]) -> None:
        assert isinstance(dividend.type, Basic)
        at, type_ = self._traps.at, dividend.type
        square = Arithmetic(at, type_, "*", dividend, dividend)
        is_large = Compare(at, INT32, ">=", square, Constant(at, type_, LARGEST[FLOAT32]))
        is_cause = Arithmetic(at, INT32, "&", is_large, reduce(partial(Arithmetic, at, INT32, "|"), overflows))
        self.losses.append(Logical(at, INT32, "&&", negate(_is_finite(divisor)), is_cause))

    def _keep(self, value: Expression) -> tuple[Expression, Expression]:
        """Return what computes a value in its own place, and what reads it later."""
        before: list[Expression] = []
        kept = self._traps.keep(value, before)
        return (before[0] if before else value), replace(kept, at=self._traps.at)


def _is_float(node: Typed) -> bool:
    return getattr(node, "type", None) in (FLOAT32, FLOAT64)


def _expand(node: CompoundAssign) -> Assign:
    """Spell `old.sum += x` as `old.sum = old.sum + x`."""
    assert isinstance(node.type, Basic)
    assert isinstance(node.common, Basic)
    at, type_, old = node.at, node.type, Read(node.at, node.type, node.place)
    if node.common == type_:
        return Assign(at, type_, node.place, Arithmetic(at, type_, node.op, old, node.value))
    result = Arithmetic(at, node.common, node.op, Convert(at, node.common, old), node.value)
    return Assign(at, type_, node.place, Convert(at, type_, result))


def _find_largest(value: Expression) -> float:
    """Return a bound of the amount that a number would have in a float without limits, given finite operands."""
    if isinstance(value, Constant) and isinstance(value.value, int | float):
        return abs(value.value)
    if not _is_float(value):
        return 2.0**64
    assert isinstance(value.type, Basic)
    if not isinstance(value, Arithmetic | Convert | Negate):
        return LARGEST[value.type]
    parts = (cast(Expression, part) for part in children(value))
    first, *rest = (min(_find_largest(part), LARGEST.get(cast(Basic, part.type), math.inf)) for part in parts)
    match value:
        case Arithmetic(op="/", right=Constant()):
            return first / rest[0] if rest[0] else 0.0
        case Arithmetic(op="/", right=divisor):
            return first if isinstance(divisor, Convert) and not _is_float(divisor.value) else math.inf
        case Arithmetic(op="*"):
            return first * rest[0]
    return first + sum(rest)


def _is_finite(value: Expression) -> Compare:
    assert isinstance(value.type, Basic)
    zero = Constant(value.at, value.type, 0.0)
    return Compare(value.at, INT32, "==", Arithmetic(value.at, value.type, "*", value, zero), zero)


def _is_not_zero(value: Expression) -> Compare:
    assert isinstance(value.type, Basic)
    return Compare(value.at, INT32, "!=", value, Constant(value.at, value.type, 0.0))
