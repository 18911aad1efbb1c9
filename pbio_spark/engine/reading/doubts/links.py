"""Finds the columns that an entry without `from` and `to` copies past a step that changes their meaning.

Suppose that the step from type 3 to type 2 divides `t` by 1000, and that types 1 and 4 have only links. Type 4
resembles 3, and 1 resembles 2, but their own link copies `t`. Nothing says whether that is right.
"""

from __future__ import annotations

import math
from collections.abc import Iterator, Sequence
from contextlib import suppress

from ecode.support.remedies import Remedies
from morph.effects import effect_at
from morph.errors import MorphError
from morph.planning.flaws import FlawedStepError
from morph.planning.routes import ComposedRoute, RouteFinder
from morph.transforms import Route, Transform, is_in_link
from morph.units import Path, record_to_leaves
from pbio_spark.base.errors import PbioError
from pbio_spark.base.refusal import refusal
from pbio_spark.engine.reading.doubts.query import ReadQuery
from pbio_spark.engine.reading.doubts.steps import find_reached
from pbio_spark.engine.reading.planning.entry_hints import suggest_links


def find_skipped_steps(query: ReadQuery) -> Iterator[PbioError]:
    if all(text.target for text in query.plan.wording.transforms):
        return
    for form in query.formats:
        finder = RouteFinder(query.planner.history, form.id.hex(), entry=(), named=(), flaws={}, max_cost=math.inf)
        for version, columns in query.list_bound(form).items():
            with suppress(MorphError, FlawedStepError):  # a route that needs the program reports it
                for head, tail in finder.list_skipped(version):
                    yield from _find_skipped(query, finder.to(version), (*head, *tail), columns)


def _find_skipped(query: ReadQuery, taken: ComposedRoute, other: Route, columns: Sequence[Path]) -> Iterator[PbioError]:
    """The errors about the declared steps that only the other route takes."""
    graph = query.planner.history.graph
    filled = [path for path in columns if effect_at(taken.effects, path).sources]
    for place, step in enumerate(other):
        if is_in_link(step) or step in taken.route:
            continue
        changed = query.planner.history.meanings.list_changed(step)
        if column := find_reached(graph, changed, other[place + 1 :], filled) or _find_reused(query, step, filled):
            source = next(filter(is_in_link, taken.route)).source
            labels = query.label(source), query.label(taken.route[-1].target)
            reason = (
                f"the option transforms links {labels[0]} to {labels[1]} without the step from "
                f"{query.label(step.source)} to {query.label(step.target)}, which changes the meaning of {column!r}"
            )
            sides = step.source, step.target
            links = suggest_links(source, sides, query.planner.history, query.label, query.request.ends)
            hint = Remedies(links, "keep the entries that the query has")
            yield refusal("PBIO_TWO_MEANINGS", reason, hint, column, labels)


def _find_reused(query: ReadQuery, step: Transform, columns: Sequence[Path]) -> str | None:
    """The first column that an entry replaces, and whose name a step gives to a new field."""
    written = step.invert() if step.is_derived else step
    new, old = (record_to_leaves(query.planner.history.graph.known(key)) for key in (written.source, written.target))
    replaced = {name for text in query.plan.wording.transforms if not text.target for name in text.changes or ()}
    added = (".".join(path) for path in columns if path in new and path not in old)
    return next((name for name in added if name in replaced), None)
