"""Decides what becomes of the floats that no decimal holds: a bad record, unless the reader has ordered a default.

The inverse of a copy from a decimal to a float (see `stored_steps.read_upgrades`) knows only the default of the format:

    to.x = !(fabs(round(from.x * 100.0)) < 1e4) ? 500 : round(from.x * 100.0);      the format's default is 5
    to.x = !(fabs(round(from.x * 100.0)) < 1e4) ? 700 : round(from.x * 100.0);      for a reader's type with 7
    to.x = !(1e4 > fabs(round(from.x * 100.0))) ? 700 : round(from.x * 100.0);      for the option `defaults` with 7

`decimal_range` makes a trap of the first two tests, except that a default stands for NaN, which is no number. The
third is spelled otherwise so that it stays an order, even in a program that is generated again from its expressions.
"""

from __future__ import annotations

import re
from dataclasses import replace
from decimal import Decimal

import ecode
from ecode.defaults import stored_default
from ecode.types import Default, Field, Record
from morph.chains.record_route import NamedProgram, RecordRoute
from morph.comparison.convertible import DECIMAL
from morph.effects import parameter_type
from morph.shortform.recovered_fills import find_converted
from morph.shortform.writer import STEP_LIMITS
from morph.transforms import Route, Transform
from morph.units import Path, record_to_leaves

_MISFIT = r"!\(fabs\(round\(.*\)\) < 1e\d+\)"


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
