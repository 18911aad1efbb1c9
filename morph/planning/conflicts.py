"""Finds the places where formats disagree about what a step does.

Each format carries its own copy of the step to its parent. If one sender's version 2 says `m = cm / 100.0` and
another's says `m = cm / 10.0`, that is a conflict. `m = cm * 0.01` is none: steps are compared by their effects.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import fields
from typing import NamedTuple

from ecode.typed import Constant, Typed, Variable
from ecode.typed.walking import is_null_number
from morph.effects import Computed, Linear, effect_to_assignment
from morph.errors import MorphError, Problem
from morph.history import History
from morph.transforms import Key, Route, Transform, TransformGraph
from morph.units import Path, record_to_leaves

CIRCLE = "its transforms lead back to its own type with another meaning, and do not show which of the two came first"


class CircleConflict(Problem):
    """It arises if a format is evolved from a type without history, not from its parent."""


class CodeConflict(Problem):
    """A step has two programs, which may give different values."""


class _FieldSummary(NamedTuple):
    """What a route gives one field: the fields that it reads, and a linear function or else the words of its code."""

    sources: frozenset[Path]
    scale: str
    code: Sequence[str]


def find_carrier(step: Transform) -> Key:
    """Return the format that stores the code of a step, which is the newer of its two ends."""
    return step.target if step.is_derived else step.source


def find_circle_conflicts(history: History, key: Key) -> Iterator[CircleConflict]:
    """Report the routes that lead from a format back to its own type, and redefine a field on the way."""
    for circle in history.find_circles(key):
        with suppress(MorphError):  # a route that needs the program reports it
            if not history.meanings.seems_same(circle):
                yield CircleConflict("MORPH_TRANSFORMS_DISAGREE", CIRCLE, key)


def find_code_conflict(history: History, step: Transform) -> CodeConflict | None:
    """Report the formats whose code for the same step may give other values, if there are any."""
    others = [other for other in history.find_rivals(step) if find_differences(history.graph, (step,), (other,))]
    if not others:
        return None
    reason = (
        f"formats of one version carry different E-code; that of {find_carrier(step)} is used, "
        f"not that of {', '.join(map(find_carrier, others))}. To choose, name a format by its ID"
    )
    return CodeConflict("MORPH_TRANSFORMS_DISAGREE", reason, str(step))


def find_differences(graph: TransformGraph, route: Route, other: Route) -> list[Path]:
    """List the fields to which two routes between the same versions may give different values."""
    if [(step.ecode, step.upgrade) for step in route] == [(step.ecode, step.upgrade) for step in other]:
        return []
    # Only their code tells computations apart, but that for a nullable variant differs anyway.
    has_same_start = graph.type_of(route[0].source) == graph.type_of(other[0].source)
    with_code = has_same_start and graph.type_of(route[-1].target) == graph.type_of(other[-1].target)
    try:
        with_code = with_code and _list_trees(graph, route) != _list_trees(graph, other)
        ours = _summarise(graph, route, with_code)
        theirs = _summarise(graph, other, with_code)
    except MorphError:
        return list(record_to_leaves(graph.known(route[-1].target)))
    return [path for path in ours | theirs if ours.get(path) != theirs.get(path)]


def _summarise(graph: TransformGraph, route: Route, with_code: bool) -> dict[Path, _FieldSummary]:
    effects = graph.effects(route)
    inputs = record_to_leaves(graph.known(route[0].source))
    words = [word for step in route for word in graph.program(step).source.split()]
    summary: dict[Path, _FieldSummary] = {}
    for path in record_to_leaves(graph.known(route[-1].target)):
        effect = effect_to_assignment(effects[path]) or effects[path]
        scale = f"{effect.factor:.12g} {effect.offset:.12g}" if isinstance(effect, Linear) else ""
        code = words if isinstance(effect, Computed) and with_code else ()
        summary[path] = _FieldSummary(effect.sources & inputs.keys(), scale, code)
    return summary


def _list_trees(graph: TransformGraph, route: Route) -> list[object]:
    """List what is equal for programs that differ only in layout, or in a cast that does nothing, as `(long) 100`."""
    return [_strip(program.checked.body, program.source) for program in map(graph.program, route)]


def _strip(part: object, source: str) -> object:
    """Return a part of a typed tree without its offsets."""
    match part:
        case tuple():
            return tuple(_strip(one, source) for one in part)
        case Constant():
            return part.type, repr(part.value), part.given in (None, part.value), is_null_number(part, source)
        case Typed() | Variable():
            return type(part), *(_strip(getattr(part, one.name), source) for one in fields(part) if one.name != "at")
    return part
