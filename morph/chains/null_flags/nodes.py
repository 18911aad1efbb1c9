"""Builds the small expressions of which flags consist."""

from __future__ import annotations

from collections.abc import Iterable
from functools import partial, reduce

from ecode.semantics.arithmetic import is_floating
from ecode.typed import Assign, Choice, Constant, Expression, Local, Logical, Not, Read, Sequence, ValueType
from ecode.types import INT32, STRING, Basic


def number(at: int, value: int) -> Constant:
    return Constant(at, INT32, value)


def blank(at: int, type_: ValueType | None) -> Constant:
    """Return what stands in for a null of a type."""
    if type_ is None:
        return number(at, 0)
    if isinstance(type_, Basic) and type_ != STRING:
        return Constant(at, type_, 0.0 if is_floating(type_) else 0)
    return Constant(at, type_, None)


def negate(value: Expression) -> Expression:
    return Not(value.at, INT32, value)


def to_bit(value: Expression) -> Expression:
    """Return 1 for a value that is true, and else 0."""
    return value if isinstance(value, Not | Logical) else negate(negate(value))


def any_of(flags: Iterable[Expression | None]) -> Expression | None:
    """Join flags, of which None is never set."""
    given = [flag for flag in flags if flag is not None]
    return reduce(partial(Logical, given[0].at, INT32, "||"), given) if given else None


def read(variable: Local) -> Read:
    return Read(variable.at, variable.type, variable)


def assign(variable: Local, value: Expression) -> Assign:
    return Assign(variable.at, variable.type, variable, value)


def after(steps: Iterable[Expression], value: Expression) -> Expression:
    """Return a value that is computed after some steps."""
    steps = tuple(steps)
    return Sequence(value.at, value.type, steps, value) if steps else value


def branch(condition: Expression, then: Iterable[Expression], otherwise: Iterable[Expression] = ()) -> Choice:
    """Return an expression without a value, which takes one of two lists of steps."""
    at = condition.at
    first, second = (Sequence(at, None, tuple(steps), number(at, 0)) for steps in (then, otherwise))
    return Choice(at, None, condition, first, second)
