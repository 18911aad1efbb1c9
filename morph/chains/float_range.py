"""Ends a record where a program would store a float that has overflowed, unless it has a cast.

An operation overflows if its operands are finite and its result is infinite, other than by a division by zero. That
matters only if the assigned value is not finite, so `fmin(x * 1e10, 5)` and `1 / (1 + exp(-x))` pass.
"""

from __future__ import annotations

import math
from collections.abc import Collection
from dataclasses import replace
from functools import partial, reduce
from typing import cast

from ecode.passes.written_fields import field_path
from ecode.typed import (
    Arithmetic,
    Assign,
    Call,
    Choice,
    Compare,
    CompoundAssign,
    Constant,
    Convert,
    Expression,
    Local,
    Logical,
    Negate,
    Not,
    Read,
    Sequence,
    Typed,
    TypedProgram,
    children,
    place_text,
    rewritten,
    root,
)
from ecode.typed.walking import has_effect, is_of_output, with_children
from ecode.types import FLOAT32, FLOAT64, INT32, Basic
from morph.chains.null_flags.nodes import after
from morph.chains.traps import Traps
from morph.linear import LARGEST
from morph.refusals import MISFIT
from morph.units import Path

_GROWING = frozenset({"exp", "exp2", "expm1", "cosh", "sinh", "pow", "hypot", "ldexp", "scalbn", "scalbln"})
"""The functions that can overflow. A variable may take their infinity, as the `e` of `1 / (1 + e)` does."""


def check_float_range(program: TypedProgram, unwanted: Collection[Path]) -> TypedProgram:
    """Add the check to each assignment that may overflow, except to some fields of the output."""
    traps = Traps(program)

    def check(written: Typed) -> Typed:
        node = _expand(written) if isinstance(written, CompoundAssign) and _is_float(written) else written
        if not (isinstance(node, Assign) and _is_float(node)):
            return written
        path = field_path(node.place)
        if is_of_output(node.place) and path in unwanted:
            return written
        is_variable = isinstance(base := root(node.place), Local) and not base.variable.is_static
        watcher = _Watcher(traps, frozenset() if is_variable else _GROWING)
        value = watcher.watch(node.value)
        if not watcher.overflows:
            return written
        at, before = traps.at, list[Expression]()
        kept = traps.keep(value, before)
        has_overflowed = reduce(partial(Arithmetic, at, INT32, "|"), watcher.overflows)
        is_right = Logical(at, INT32, "||", _is_finite(kept), Not(at, INT32, has_overflowed))
        trap = traps.add(path or (place_text(node.place),), f"({node.type}) {MISFIT}")
        return replace(node, value=after([*before, traps.require(is_right, trap)], kept))

    return traps.finish(rewritten(program.body, check))


class _Watcher:
    """Keeps the operands and the result of each operation that may overflow.

    Attributes:
        overflows: for each of them, whether it has.
    """

    def __init__(self, traps: Traps, functions: frozenset[str]) -> None:
        self._traps = traps
        self._functions = functions
        self.overflows: list[Expression] = []

    def watch[N: Typed](self, node: N) -> N:
        return cast(N, self._watch(node)) if _is_float(node) else node

    def _watch(self, node: Typed) -> Typed:
        match node:
            case Choice():
                return replace(node, then=self.watch(node.then), otherwise=self.watch(node.otherwise))
            case Sequence():
                return replace(node, last=self.watch(node.last))
            case Arithmetic(is_cast=False) | Convert(is_cast=False) if _find_largest(node) > LARGEST[node.type]:
                return self._note(node)
            case Call() if node.function.name in self._functions:
                return self._note(node)
            case Arithmetic(is_cast=False) | Convert(is_cast=False) | Negate(is_cast=False) | Call():
                return with_children(node, self.watch)
        return node

    def _note(self, node: Arithmetic | Convert | Call) -> Expression:
        at, operands = self._traps.at, list[Expression]()

        def keep(operand: Typed) -> Typed:
            if not _is_float(operand):
                return operand
            assigned, kept = self._keep(self.watch(cast(Expression, operand)))
            operands.append(kept)
            return assigned

        assigned, result = self._keep(with_children(node, keep))
        tests = [
            *map(_is_finite, operands),
            Not(at, INT32, _is_finite(result)),
            Compare(at, INT32, "==", result, result),
        ]
        if isinstance(node, Arithmetic) and node.op == "/":
            tests.append(_is_not_zero(operands[1]))
        elif isinstance(node, Call) and node.function.name == "pow":
            tests.append(_is_not_zero(operands[0]))
        self.overflows.append(reduce(partial(Arithmetic, at, INT32, "&"), tests))
        return assigned

    def _keep(self, value: Expression) -> tuple[Expression, Expression]:
        """Return what computes a value in its own place, and what reads it later."""
        before: list[Expression] = []
        kept = self._traps.keep(value, before)
        return (before[0] if before else value), replace(kept, at=self._traps.at)


def _is_float(node: Typed) -> bool:
    return getattr(node, "type", None) in (FLOAT32, FLOAT64)


def _expand(node: CompoundAssign) -> Assign | CompoundAssign:
    """Spell `old.sum += x` as `old.sum = old.sum + x`, unless the place or the old value can be had only once."""
    if node.is_old or has_effect(node.place) or not (isinstance(node.common, Basic) and isinstance(node.type, Basic)):
        return node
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
