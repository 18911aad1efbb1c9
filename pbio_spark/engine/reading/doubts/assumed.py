"""Finds the columns that pass by name, although the steps are not shown to keep all their values.

Say that the step of version 2 is `x > 100 ? 100 : x`. It has no inverse, so a reader of version 2 gets the `x` of an
old record as it is. That is right for 9, but no new record leads back to 212. Steps that keep all values for which they
are defined, such as a logarithm and its power, are no doubt.
"""

from __future__ import annotations

from collections.abc import Iterator

from ecode.support.remedies import Remedy
from morph.effects import Copy
from morph.meanings.trials import holds_where_defined
from pbio_spark.base.doubt_kinds import DoubtKind
from pbio_spark.base.doubts import Doubt
from pbio_spark.engine.reading.doubts.query import ReadQuery


def find_assumed(query: ReadQuery) -> Iterator[Doubt]:
    """One doubt for each such column, about the first format that it concerns."""
    doubted = set()
    for form in query.formats:
        plan, binding, *_ = query.planner.plan(form.id.hex())
        for path, source in plan.sources.items():
            if not source.is_assumed or path in doubted or not query.needs(path):
                continue
            version = binding.references.get(path, binding.nearest)
            route = query.planner.history.find_routes(form.id.hex()).get(version, ())
            graph, effect = query.planner.history.graph, source.effect
            if route and isinstance(effect, Copy) and holds_where_defined(graph, route, effect.source, path):
                continue
            doubted.add(path)
            column = ".".join(path)
            labels = query.label(form.id.hex()), query.label(version.key)
            reason = (
                f"records of {labels[0]} fill {column!r} of {labels[1]} as if some steps without an inverse kept every "
                "value, which is not shown"
            )
            hint = "give each step that computes the field an upgrade, which says what an old record has for it"
            if query.plan.wording.has_options:
                hint = Remedy("{}; a reader can do that with an entry of {transforms} that has an `upgrade`", hint)
            yield Doubt(DoubtKind.ASSUMED_INVERSE, reason, hint, column, labels)
