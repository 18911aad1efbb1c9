"""`improve_by_history`: asks the planner of reads whether the steps of a history do better than the paper's answer.

The paper follows only written transforms, and stops at a perfect match of names. So it would hand a percentage `load`
to a reader of the fraction `load`, and it finds no way from an old version to a newer one. A read handles both.
"""

from __future__ import annotations

import math
from collections.abc import Mapping
from dataclasses import replace

from morph.errors import Problem
from morph.history import History
from morph.planning.planner import Decision, FormatPlanner
from morph.planning.reader import ReaderSpec
from morph.policy import Criterion
from morph.resolution import Candidate, Rejection, Resolution
from morph.transforms import Transform
from morph.units import record_to_fields

_ALMOST_ALL = math.nextafter(1, 0)


def improve_by_history(
    answer: Resolution | Rejection, history: History, reader: ReaderSpec, unusable: Mapping[Transform, Problem]
) -> Resolution | Rejection:
    """Return the paper's answer, unless the steps of a history lead to the wanted type itself, or fill more of it."""
    if history.version_of(answer.incoming) not in history.linked:
        return answer
    policy = reader.policy
    if isinstance(answer, Resolution) and policy.mismatch_threshold:
        # A record that has passed the thresholds is not rejected for what the steps leave empty, unless none may be.
        policy = replace(policy, mismatch_threshold=max(policy.mismatch_threshold, _ALMOST_ALL))
    read = FormatPlanner(history, replace(reader, policy=policy, has_threshold=True)).plan(answer.incoming, unusable)
    assert read.answer is not None
    answer = replace(answer, problems=tuple(dict.fromkeys((*answer.problems, *read.problems))))
    takes_steps = read.plan.foreign and 0 < read.answer.considered[0].hops <= policy.max_hops
    if not takes_steps:
        return answer

    if isinstance(answer, Rejection):
        is_better = isinstance(read.answer, Resolution)
    else:
        is_better = _steps_do_better(read, read.answer.considered[0], answer, history, reader)
    if not is_better:
        return answer
    if isinstance(read.answer, Rejection):
        return read.answer
    # The caller runs the route as a whole, which a read need not do.
    route = history.graph.settle(read.answer.route) if unusable.keys().isdisjoint(read.answer.route) else ()
    return replace(read.answer, route=route, problems=answer.problems) if route else answer


def _steps_do_better(read: Decision, best: Candidate, paper: Resolution, history: History, reader: ReaderSpec) -> bool:
    """Compare the best candidate of a read with a route that the paper has accepted."""
    plan = read.plan
    nearest = read.binding.nearest
    if history.version_of(paper.reached) is nearest:
        return False
    reaches_wanted_type = history.find_version(dict(reader.types)[best.wanted]) is nearest
    if reaches_wanted_type and Criterion.DIFF in reader.policy.prefer:
        redefines_stored_field = not plan.foreign.keys().isdisjoint(record_to_fields(plan.record))
        return bool(plan.route) or redefines_stored_field
    fills_more = best.comparison.mismatch_ratio < paper.comparison.mismatch_ratio
    return fills_more and any(step.is_derived for step in plan.route)
