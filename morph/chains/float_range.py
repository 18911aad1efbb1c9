"""Ends a record where a step would store a finite number as an infinite float of 32 bits.

The value is computed again in 64 bits if it is infinite in 32. A written `(float)` keeps C's result.
"""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import replace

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
    Logical,
    Negate,
    Read,
    Typed,
    TypedProgram,
    place_text,
    rewritten,
    walk,
)
from ecode.typed.walking import has_effect, is_of_output
from ecode.types import FLOAT32, FLOAT64, INT32, Basic
from morph.chains.traps import Traps
from morph.refusals import MISFIT
from morph.units import Path


def check_float_range(program: TypedProgram, unwanted: Collection[Path]) -> TypedProgram:
    """Add the check to each assignment that may overflow, except to some fields of the output."""
    traps = Traps(program)

    def check(written: Typed) -> Typed:
        node = _expand(written) if isinstance(written, CompoundAssign) and written.type == FLOAT32 else written
        if not isinstance(node, Assign):
            return written
        path = field_path(node.place)
        if node.type != FLOAT32 or not _may_overflow(node.value) or (is_of_output(node.place) and path in unwanted):
            return written
        at, trap = traps.at, traps.add(path or (place_text(node.place),), f"(float32) {MISFIT}")
        narrow, wide = node.value, _widen(node.value)
        overflows = Logical(at, INT32, "&&", _times_zero(Convert(at, FLOAT64, narrow), "!="), _times_zero(wide, "=="))
        checked = Choice(at, FLOAT32, overflows, Convert(at, FLOAT32, trap), node.value)
        return replace(node, value=checked)

    return traps.finish(rewritten(program.body, check))


def _expand(node: CompoundAssign) -> Assign | CompoundAssign:
    """Spell `old.sum += x` as `old.sum = old.sum + x`, unless the place or the old value can be had only once."""
    if node.is_old or has_effect(node.place) or not isinstance(node.common, Basic):
        return node
    at, old = node.at, Read(node.at, FLOAT32, node.place)
    if node.common == FLOAT32:
        return Assign(at, FLOAT32, node.place, Arithmetic(at, FLOAT32, node.op, old, node.value))
    result = Arithmetic(at, node.common, node.op, Convert(at, node.common, old), node.value)
    return Assign(at, FLOAT32, node.place, Convert(at, FLOAT32, result))


def _may_overflow(value: Expression) -> bool:
    """An expression with side effects cannot be computed twice, and stays unchecked."""
    nodes = list(walk(value))
    if any(
        isinstance(node, Assign | CompoundAssign) or (isinstance(node, Call) and not node.function.is_pure)
        for node in nodes
    ):
        return False
    narrows = any(isinstance(node, Convert) and node.value.type == FLOAT64 for node in nodes)
    return narrows or any(isinstance(node, Arithmetic) and node.type == FLOAT32 for node in nodes)


def _widen(value: Expression) -> Expression:
    """Return an expression of 32 bits as one that computes in 64."""
    match value:
        case Convert(is_cast=False) if value.value.type == FLOAT64:
            return value.value
        case Arithmetic():
            return replace(value, type=FLOAT64, left=_widen(value.left), right=_widen(value.right))
        case Negate():
            return replace(value, type=FLOAT64, value=_widen(value.value))
        case Choice():
            return replace(value, type=FLOAT64, then=_widen(value.then), otherwise=_widen(value.otherwise))
    return Convert(value.at, FLOAT64, value)


def _times_zero(value: Expression, comparison: str) -> Compare:
    """Compare `value * 0` with zero. They are equal only for a finite value."""
    zero = Constant(value.at, FLOAT64, 0.0)
    return Compare(value.at, INT32, comparison, Arithmetic(value.at, FLOAT64, "*", value, zero), zero)
