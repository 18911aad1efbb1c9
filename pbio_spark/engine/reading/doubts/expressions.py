"""Selects the doubts about steps that bear on a query: those about the code that its columns take.

The steps are stored ones, or entries of `transforms`. Records take no step to their own version, which always opens.

Say that an entry renames `rh`, and that the new type has one more member of the enumeration `state`. That member makes
a bad record on the way to the old type. So it is a doubt for a read as the old type, if it selects `state` and meets
new records. It is none for a read as the new type, which takes only the inverse of the step.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator

from morph.effects import effect_at
from morph.suspects.find import Concern
from morph.transforms import Route, Transform, TransformGraph
from morph.units import Path, overlaps
from pbio_spark.base.doubts import Doubt
from pbio_spark.engine.reading.doubts.query import ReadQuery
from pbio_spark.engine.reading.doubts.stored import find_stored_doubts


def find_expression_doubts(query: ReadQuery) -> Iterator[Doubt]:
    graph = query.planner.history.graph
    plans = (query.planner.plan(form.id.hex()).plan for form in query.formats)
    routes = dict.fromkeys(source.route for plan in plans for source in plan.sources.values() if source.route)
    steps = dict.fromkeys(step for route in routes for step in route if not step.is_own)
    doubts = [*query.request.step_doubts, *(doubt for step in steps for doubt in find_stored_doubts(query, step))]
    uses = _list_uses(query) if doubts else {}
    for step, concerns, doubt in doubts:
        if any(_is_used(graph, step, concern, uses) for concern in concerns or [None]):
            yield doubt


def _list_uses(query: ReadQuery) -> dict[Transform, set[Path]]:
    """For each step that the query takes, as it takes it, list the fields of its result that needed columns read."""
    uses: dict[Transform, set[Path]] = {}
    for form in query.formats:
        by_route: dict[Route, set[Path]] = {}
        for column, source in query.planner.plan(form.id.hex()).plan.sources.items():
            if source.route and query.needs_part(column):
                by_route.setdefault(source.route, set()).add(source.field or column)
        for route, needed in by_route.items():
            for step in reversed(route):
                uses.setdefault(step, set()).update(needed)
                needed = _list_inputs(query.planner.history.graph, step, needed)
    return uses


def _list_inputs(graph: TransformGraph, step: Transform, results: Collection[Path]) -> set[Path]:
    effects = graph.effects((step,))
    return {source for path in results for source in effect_at(effects, path).sources}


def _is_used(graph: TransformGraph, step: Transform, concern: Concern | None, uses: dict[Transform, set[Path]]) -> bool:
    old_fields = uses.get(step, set())
    new_fields = uses.get(step.invert(), set())
    if concern is None:
        return bool(old_fields or new_fields)
    if concern.is_upgrade:
        return overlaps(concern.field, new_fields)
    if concern.is_inherited and new_fields:
        old_fields = old_fields | _list_inputs(graph, step.invert(), new_fields)
    return overlaps(concern.field, old_fields)
