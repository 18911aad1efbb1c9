"""Spells stored steps as the `changes` of an entry of `transforms`, for hints that say how to replace them.

A format stores only the program of a step. Renames and linear functions are written from its effects; another
expression is recovered from the program, if one plain statement has it.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from ecode import Program
from ecode.types import Field
from morph.effects import Copy, Effect, Linear, Unwritten, effect_to_assignment
from morph.errors import MorphError
from morph.evolution.complete import complete_transform
from morph.planning.conflicts import find_differences
from morph.shortform.recovery import count_writes, find_outermost
from morph.transforms import Route, Transform, TransformGraph
from morph.units import Path, record_to_fields, record_to_leaves, units_differ

UNKNOWN = "<its expression>"
"""It stands for an expression that the program does not show, and does not compile."""


def route_to_changes(graph: TransformGraph, route: Route) -> dict[str, str | None]:
    """The `changes` that do what some written steps do. Raises what `TransformGraph.effects` raises."""
    new, old = record_to_fields(graph.known(route[0].source)), graph.known(route[-1].target)
    effects = graph.effects(route)
    expressions = _find_plain_expressions(graph.program(route[0])) if len(route) == 1 else {}
    changes: dict[Path, str | None] = {}
    conversions: dict[Path, Effect] = {}
    for path, field in record_to_fields(old).items():
        effect = effects[path]
        has_parent_entry = any(path[:depth] in changes for depth in range(1, len(path)))
        is_whole = path in record_to_leaves(old) or isinstance(effect, Copy | Unwritten)
        if has_parent_entry or not is_whole:
            continue
        assigned = effect_to_assignment(effect)
        if isinstance(effect, Unwritten):
            changes[path] = None
        elif assigned is not None and assigned.source in new and _is_copied(assigned, new[assigned.source], field):
            if assigned.source != path:
                changes[path] = ".".join(assigned.source)
            if _is_converted(new[assigned.source], field):
                conversions[path] = assigned
        else:
            changes[path] = expressions.get(path) or _spell_line(assigned)
    # A step may convert with another factor than the units give. A copy would then not do what it does.
    for path in _find_deviations(graph, route, changes) if conversions else ():
        if path in conversions:
            changes[path] = _spell_line(conversions[path])
    return {".".join(path): text for path, text in changes.items()}


def _find_deviations(graph: TransformGraph, route: Route, changes: Mapping[Path, str | None]) -> Iterable[Path]:
    """The fields to which some `changes` give other values than the steps do; all if they make no program."""
    source, target = route[0].source, route[-1].target
    known = {".".join(path): None if text == UNKNOWN else text for path, text in changes.items()}
    try:
        program = complete_transform(graph.known(target), graph.known(source), known, None, None)
    except MorphError:
        return record_to_fields(graph.known(target))
    return find_differences(graph, route, (Transform(source, target, program.ecode, is_own=True),))


def _is_copied(effect: Effect, source: Field, target: Field) -> bool:
    """A copy converts units and scales by itself."""
    return isinstance(effect, Copy) or _is_converted(source, target)


def _is_converted(source: Field, target: Field) -> bool:
    return units_differ(source.notes.units, target.notes.units) or source.notes.logical != target.notes.logical


def _find_plain_expressions(program: Program) -> dict[Path, str]:
    """The expression of each field that one generated line writes, without a condition, a check or a variable."""
    writes = count_writes(program)
    expressions = {}
    for path, assignment in find_outermost(program, enters_blocks=True).items():
        is_plain = assignment.line == f"    old.{'.'.join(path)} = {assignment.spell()};" and "?" not in assignment.line
        if is_plain and writes[path] == 1 and not assignment.reads_variable:
            expressions[path] = assignment.spell_short()
    return expressions


def _spell_line(effect: Effect | None) -> str:
    if not isinstance(effect, Linear):
        return UNKNOWN
    text = ".".join(effect.source)
    for operation in effect.operations:
        if operation.op == "from":
            text = f"({operation.constant!r} - {text})"
        elif operation.op == "nearest":
            text = f"round({text} / {float(operation.constant)!r})"
        elif operation.op != "as":
            text = f"({text} {operation.op} {operation.constant!r})"
    return text[1:-1] if text.startswith("(") else text
