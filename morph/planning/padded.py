"""Finds the arrays that get null elements from the steps of a route, since their columns must allow such nulls.

An array gets them where a step pads it (`morph.stored_steps.padding`), and passes them on to the arrays that later
steps fill from it.
"""

from __future__ import annotations

import re
from collections.abc import Collection
from contextlib import suppress

from ecode.types import Record
from morph.analysis.slots import list_prefixes
from morph.comparison.convertible import shape
from morph.effects import effect_at
from morph.errors import MorphError
from morph.history import History
from morph.planning.columns import fold, record_to_folded
from morph.transforms import Route, Transform, TransformGraph, list_hops
from morph.twins import list_fixed_arrays, with_marked_elements
from morph.units import Path, record_to_fields, record_to_leaves

_OWN_ELEMENT = re.compile(r"\[(?!i\d+_*\])|^\s*\{[^;]*$|(\] =|[?:]) NULL\b")
"""An index that is no generated counter, a list of elements in `upgrade`, or `NULL` as a value."""


def find_padded(graph: TransformGraph, route: Route) -> set[Path]:
    """Find these arrays at the end of a route. Raises what `TransformGraph.effects` raises."""
    from morph.stored_steps.padding import list_padded  # which loads the compiler, and most reads take no steps

    padded = set[Path]()
    for step in route:
        padded = _follow(graph, step, padded) | list_padded(graph.program(step))
    return padded


def _follow(graph: TransformGraph, step: Transform, padded: Collection[Path]) -> set[Path]:
    """Find the innermost array around each value that a step makes of the elements of some arrays."""
    if not padded:
        return set()
    target, effects = graph.known(step.target), graph.effects((step,))
    arrays = {path for path, field in record_to_fields(target).items() if shape(field.type).dims}
    following = set[Path]()
    for path in record_to_leaves(target):
        if any(outer in padded for source in effect_at(effects, path).sources for outer in list_prefixes(source)):
            following.update([outer for outer in list_prefixes(path) if outer in arrays][-1:])
    return following


def has_padding(history: History) -> bool:
    """Whether any step of a history pads an array."""
    return bool(_list_padding_steps(history))


def with_padded_nulls(wanted: Record, history: History) -> Record:
    """Allow null elements in the arrays of a reader's type that the records of any version may get padded."""
    graph = history.graph
    padded = set[tuple[Path, tuple[int | None, ...]]]()
    for step in _list_padding_steps(history):
        hops = list_hops(step)
        for route in history.find_routes(step.target).values():
            if all(hop.target != step.source for hop in route):
                fields = record_to_fields(graph.known((*hops, *route)[-1].target))
                with suppress(MorphError):  # a read that takes this route reports it
                    paths = find_padded(graph, (*hops, *route)) & fields.keys()
                    padded |= {(fold(path), shape(fields[path].type).dims) for path in paths}
    own = record_to_folded(wanted)
    names = {path for path, dims in padded if path in own and shape(own[path].type).dims in (dims, (None,))}
    return with_marked_elements(wanted, [path for path in record_to_fields(wanted) if fold(path) in names])


def _list_padding_steps(history: History) -> list[Transform]:
    graph = history.graph
    padding = []
    for step in (step for written in graph.transforms for step in (written, written.invert())):
        source, target = graph.record(step.source), graph.record(step.target)
        if source and target and _may_pad(step, source, target):
            with suppress(MorphError):  # a read that takes the step reports it
                padding += [step] * bool(find_padded(graph, list_hops(step)))
    return padding


def _may_pad(step: Transform, source: Record, target: Record) -> bool:
    """Most steps keep their fixed arrays and leave them to generated loops. They need not be compiled for this."""
    arrays = list_fixed_arrays(target).items()
    texts = (step.ecode, *(text or "" for _, text in step.upgrade))
    return bool(arrays) and (not arrays <= list_fixed_arrays(source).items() or any(map(_OWN_ELEMENT.search, texts)))
