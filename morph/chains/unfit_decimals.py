"""Decides what becomes of the floats that no decimal holds: a bad record, unless the reader has ordered a default.

The inverse of a copy from a decimal to a float (see `stored_steps.read_upgrades`) knows only the default of the format:

    to.x = !(fabs(round(from.x * 100.0)) < 1e4) ? 500 : round(from.x * 100.0);      the format's default is 5
    to.x = !(fabs(round(from.x * 100.0)) < 1e4) ? 700 : round(from.x * 100.0);      for a reader's type with 7
    to.x = !(1e4 > fabs(round(from.x * 100.0))) ? 700 : round(from.x * 100.0);      for the option `defaults` with 7

`check_decimals` makes a trap of the first two tests, except that a default stands for NaN, which is no number. The
third is spelled otherwise so that it stays an order, even in a program that is generated again from its expressions.
"""

from __future__ import annotations

import re
from dataclasses import replace
from decimal import Decimal

import ecode
from ecode.defaults import stored_default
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
from ecode.types import INT32, Default, Field, Record
from morph.analysis.assignments import find_input_path
from morph.chains.record_route import NamedProgram, RecordRoute
from morph.chains.traps import Traps
from morph.comparison.convertible import DECIMAL
from morph.effects import parameter_type
from morph.refusals import DECIMAL_MISFIT
from morph.shortform.recovered_fills import find_converted
from morph.shortform.writer import STEP_LIMITS
from morph.transforms import Route, Transform
from morph.units import Path, record_to_leaves

_MISFIT = r"!\(fabs\(round\(.*\)\) < 1e\d+\)"


def check_decimals(program: TypedProgram) -> TypedProgram:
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


def default_unfit_decimals(route: RecordRoute, seen: Record, *, is_ordered: bool) -> RecordRoute:
    """Return the route with programs that use the defaults of the decimals in the type that a reader sees.

    Args:
        is_ordered: whether they also stand for floats that are too large.
    """
    if route.plan is None or not route.steps:
        return route
    programs = dict(route.steps)
    for path, field in record_to_leaves(seen).items():
        if field.notes.default is not None and (field.notes.logical or "").startswith(DECIMAL):
            _mend_steps(programs, route.plan.select([path]).steps, path, field, is_ordered)
    return replace(route, steps=programs, transforms=tuple(programs[step] for step in route.plan.route))


def _mend_steps(
    programs: dict[Transform, NamedProgram], steps: Route, path: Path, column: Field, is_ordered: bool
) -> None:
    """Follow a decimal back through the steps that copy it, and mend the one that makes it from a float."""
    for step in reversed(steps):
        name, program = programs[step]
        source, target = (parameter_type(program, mode) for mode in (ecode.Mode.IN, ecode.Mode.OUT))
        field = record_to_leaves(target).get(path)
        if field is None or field.notes.units != column.notes.units:
            return
        if (digits := _to_digits(column.notes.default, field)) is None:
            return
        if step.is_derived and (text := _replace_fallback(program.source, path, digits, is_ordered)) != program.source:
            programs[step] = NamedProgram(name, ecode.compile(text, program.params, None, limits=STEP_LIMITS))
            return
        if (origin := find_converted(program, path, source, target)) is None:
            return
        path = origin


def _to_digits(amount: Default, field: Field) -> int | None:
    """Return the integer that a field stores for an amount; None unless it is a decimal that holds it exactly."""
    decimal = re.fullmatch(r"decimal\((\d+),(\d+)\)", field.notes.logical or "")
    if decimal is None or stored_default(field, amount) is None:
        return None
    precision, scale = map(int, decimal.groups())
    digits = Decimal(str(amount)).scaleb(scale)
    return int(digits) if digits == int(digits) and abs(digits) < 10**precision else None


def _replace_fallback(source: str, path: Path, digits: int, is_ordered: bool) -> str:
    """Put some digits in the place of the number or the null that a program gives a field if its float does not fit."""
    target = r"[*(]*to" + "".join(rf"(?:\[\w+\]|\))*(?:\.|->){re.escape(name)}" for name in path) + r"\)*"
    if_it_fits = rf"if \(!\({_MISFIT}\)\)"
    pointed_to = rf"[^\n]*;\s+{target} = &"
    # The program has a default, marks a null, or leaves a pointer null.
    source = re.sub(rf"({target} = {_MISFIT} \? )-?\d+", rf"\g<1>{digits}", source)
    source = re.sub(rf"({if_it_fits} ({target}) = .*;\s+else )unset\(.*\);", rf"\1\2 = {digits};", source)
    source = re.sub(rf"if \(!\(({_MISFIT})\)\) (\{{\s+\S+ = )(?={pointed_to})", rf"\2\1 ? {digits} : ", source)
    if not is_ordered:
        return source
    tests = rf"{target} = {_MISFIT}|{if_it_fits} {target} =|{_MISFIT}(?={pointed_to})"
    return re.sub(tests, lambda test: re.sub(r"(fabs\(round\(.*\)\)) < (1e\d+)", r"\2 > \1", test[0]), source)
