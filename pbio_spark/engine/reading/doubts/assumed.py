"""Finds the columns that pass by name, although the steps are not shown to keep all their values.

Say that version 3 returns to the type of version 1, by the steps `sqrt(x)` and `x * x`. Neither has an inverse, so a
reader of version 3 gets the `x` of an old record as it is. That is right for 9, but no new record leads back to -9.
"""

from __future__ import annotations

from collections.abc import Iterator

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
            doubted.add(path)
            column = ".".join(path)
            labels = query.label(form.id.hex()), query.label(binding.references.get(path, binding.nearest).key)
            reason = (
                f"records of {labels[0]} fill {column!r} of {labels[1]} as if some steps without an inverse kept every "
                "value, which is not shown"
            )
            hint = "give each step that computes the field an upgrade, which says what an old record has for it"
            if query.plan.wording.has_options:
                hint += (
                    "; a reader can do that with an entry of transforms that has `from`, `to`, `changes` and `upgrade`"
                )
            yield Doubt(DoubtKind.ASSUMED_INVERSE, reason, hint, column, labels)
