"""Ends a record where the inverse of a step meets a float that its decimal cannot hold (see `unfit_decimals`)."""

from __future__ import annotations

from dataclasses import replace

from ecode.typed import (
    Assign,
    Call,
    Choice,
    Compare,
    Constant,
    Evaluate,
    Expression,
    If,
    Logical,
    Not,
    Read,
    Statement,
    Typed,
    TypedProgram,
    place_text,
    rewritten,
    walk,
)
from ecode.types import INT32
from morph.analysis.assignments import find_input_path
from morph.chains.traps import Traps
from morph.refusals import DECIMAL_MISFIT


def check_decimal_range(program: TypedProgram) -> TypedProgram:
    """End the record where a float is too large for its decimal, or where NaN would become null."""
    if "fabs(round(" not in program.source:
        return program
    traps = Traps(program)

    def refuse(misfit: Expression, digits: Expression, *, has_default: bool) -> Expression:
        read = (find_input_path(node.place) for node in walk(digits) if isinstance(node, Read))
        at, trap = traps.at, traps.add(next(filter(None, read), ("a float",)), DECIMAL_MISFIT)
        if has_default:
            trap = Logical(at, INT32, "||", Compare(at, INT32, "!=", digits, digits), trap)
        return Logical(at, INT32, "&&", misfit, trap)

    def check(node: Typed) -> Typed:
        match node:
            case Choice() if digits := _find_digits(node.condition):
                return replace(node, condition=refuse(node.condition, digits, has_default=True))
            case If(condition=Not(value=misfit) as fits) if digits := _find_digits(misfit):
                has_default = _fills_one_place(node.then, node.otherwise)
                return replace(node, condition=replace(fits, value=refuse(misfit, digits, has_default=has_default)))
        return node

    return traps.finish(rewritten(program.body, check))


def _find_digits(test: Expression) -> Expression | None:
    """Return the `x` of `!(fabs(round(x)) < limit)`."""
    match test:
        case Not(value=Compare(op="<", left=Call(arguments=(Call() as inner,)) as size, right=Constant())):
            if (size.function.name, inner.function.name) == ("fabs", "round"):
                return inner.arguments[0]
    return None


def _fills_one_place(*branches: Statement | None) -> bool:
    """Whether all branches assign the same field. One that makes it null assigns nothing, or a hidden field."""
    nodes = [branch.expression if isinstance(branch, Evaluate) else None for branch in branches]
    places = {place_text(node.place) if isinstance(node, Assign) else None for node in nodes}
    return len(places) == 1 and None not in places
