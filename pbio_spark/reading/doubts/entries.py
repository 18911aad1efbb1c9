"""Spells stored steps as the `changes` of an entry of `transforms`, for hints that say how to replace them.

A format stores only the program of a step. Renames and linear functions are written from its effects; another
expression is taken from the text, if one plain statement has it.
"""

from __future__ import annotations

import re

from ecode.types import Field
from morph.effects import Copy, Effect, Linear, Unwritten, effect_to_assignment
from morph.transforms import Route, TransformGraph
from morph.units import Path, record_to_fields, record_to_leaves, units_differ

UNKNOWN = "<its expression>"
"""It stands for an expression that the program does not show, and does not compile."""


def route_to_changes(graph: TransformGraph, route: Route) -> dict[str, str | None]:
    """The `changes` that do what some written steps do. Raises what `TransformGraph.effects` raises."""
    new, old = record_to_fields(graph.known(route[0].source)), graph.known(route[-1].target)
    effects = graph.effects(route)
    changes: dict[Path, str | None] = {}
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
        else:
            program = route[0].ecode if len(route) == 1 else ""
            changes[path] = _find_statement(program, path) or _spell_line(assigned)
    return {".".join(path): text for path, text in changes.items()}


def _is_copied(effect: Effect, source: Field, target: Field) -> bool:
    """A copy converts units and scales by itself."""
    is_converted = units_differ(source.notes.units, target.notes.units) or source.notes.logical != target.notes.logical
    return isinstance(effect, Copy) or is_converted


def _find_statement(program: str, path: Path) -> str | None:
    """The expression of the only statement that writes a field, if that is unconditional and needs no variable."""
    target = re.escape(".".join(("old", *path)))
    statement = re.search(rf"^    {target} = ([^;?]+);$", program, re.MULTILINE)
    if statement is None or len(re.findall(rf"{target}\b", program)) > 1 or re.search(r"\bv\d+\b", statement[1]):
        return None
    return re.sub(r"\bnew\.", "", statement[1])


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
