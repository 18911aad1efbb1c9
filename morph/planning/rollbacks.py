"""Shortens the routes that pass a *rollback*: a version that has the type of an earlier one again.

Say that version 3 drops the field `note`, and version 4 returns to the type of version 2. The route 4, 3, 2, 1 would
lose `note` at version 3. Its part 4, 3, 2 is an *idle loop*: it ends at the type at which it began, and each field
seems to come back unchanged or to be lost. Without the loop, records of version 4 take only the step from 2 to 1.

Such a shortcut *jumps* from version 4 to version 2. A column takes it only if the table of meanings shows that the
fields which it needs are the same in both.
"""

from __future__ import annotations

from collections.abc import Callable

from morph.effects import effect_at
from morph.history import History
from morph.meanings.table import Equivalence
from morph.meanings.trials import TrialResult
from morph.planning.conflicts import find_carrier
from morph.transforms import WAYPOINT, Key, Route, Transform
from morph.units import Path, record_to_leaves


def crosses_rollback(history: History, route: Route) -> bool:
    """Whether a route has a step between a rollback and the version before it."""
    newer_ends = (key for key in map(find_carrier, route) if not key.startswith(WAYPOINT))
    return any(history.is_rollback(history.version_of(key)) for key in newer_ends)


def cut_idle_loops(history: History, route: Route, check: Callable[[Transform], object]) -> Route:
    """Remove the idle loops from a route, the longest first. `check` sees each step before its effects are used."""
    for start in range(len(route)):
        for end in range(len(route), start + 1, -1):
            if _is_idle_loop(history, route[start:end], check):
                return route[:start] + cut_idle_loops(history, route[end:], check)
    return route


def _is_idle_loop(history: History, steps: Route, check: Callable[[Transform], object]) -> bool:
    first = steps[0].source
    last = steps[-1].target
    if first.startswith(WAYPOINT) or last.startswith(WAYPOINT):  # An intermediate schema is no version.
        return False
    if history.version_of(last) not in history.equals_of(history.version_of(first)):
        return False
    for step in steps:
        check(step)
    return history.meanings.seems_idle(steps)


def judge_jumps(history: History, start: Key, shortcut: Route, end: Key, column: Path) -> TrialResult:
    """Check that the steps which a shortcut skips would change no value that a column needs.

    The empty path stands for all columns. Raises what `TransformGraph.effects` raises.
    """
    worst = TrialResult.HOLDS
    needed = {path for path in record_to_leaves(history.graph.known(end)) if path[: len(column)] == column}
    for step in reversed(shortcut):
        worst = max(worst, _judge_jump(history, step.target, end, needed))
        effects = history.graph.effects((step,))
        # A field that a step leaves empty may yet pass by name.
        needed = {source for path in needed for source in effect_at(effects, path).sources or [path]}
        end = step.source
    return max(worst, _judge_jump(history, start, end, needed))


def _judge_jump(history: History, start: Key, end: Key, needed: set[Path]) -> TrialResult:
    if start.startswith(WAYPOINT) or end.startswith(WAYPOINT) or history.version_of(start) is history.version_of(end):
        return TrialResult.HOLDS
    meanings = history.meanings.along(history.find_routes(start)[history.version_of(end)])
    worst = TrialResult.HOLDS
    for path in needed & meanings.start.keys() & meanings.end.keys():
        verdict = meanings.compare(path)
        if verdict.equivalence is Equivalence.REDEFINED:
            return TrialResult.FAILS
        if verdict.is_partial:
            worst = TrialResult.PARTIAL
        elif verdict.equivalence is Equivalence.SAME and meanings.limits(path):
            worst = max(worst, TrialResult.REPLACES)
    return worst
