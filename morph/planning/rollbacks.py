"""Shortens the routes that pass a *rollback*: a version that has the type of an earlier one again.

Say that version 3 drops the field `note`, and version 4 returns to the type of version 2. The route 4, 3, 2, 1 would
lose `note` at version 3. Its part 4, 3, 2 is an *idle loop*: it ends at the type at which it began, and each field
either comes back unchanged or is lost. Without the loop, records of version 4 take only the step from 2 to 1.
"""

from __future__ import annotations

from collections.abc import Callable

from morph.equivalence import Equivalence, find_equivalences
from morph.history import History
from morph.planning.conflicts import find_carrier
from morph.transforms import WAYPOINT, Route, Transform


def crosses_rollback(history: History, route: Route) -> bool:
    """Whether a route has a step between a rollback and the version before it."""
    newer_ends = (key for key in map(find_carrier, route) if not key.startswith(WAYPOINT))
    return any(history.is_rollback(history.version_of(key)) for key in newer_ends)


def cut_idle_loops(history: History, route: Route, check: Callable[[Transform], None]) -> Route:
    """Remove the idle loops from a route, the longest first. `check` sees each step before its effects are used."""
    for start in range(len(route)):
        for end in range(len(route), start + 1, -1):
            if _is_idle_loop(history, route[start:end], check):
                return route[:start] + cut_idle_loops(history, route[end:], check)
    return route


def _is_idle_loop(history: History, steps: Route, check: Callable[[Transform], None]) -> bool:
    first = steps[0].source
    last = steps[-1].target
    if first.startswith(WAYPOINT) or last.startswith(WAYPOINT):  # An intermediate schema is no version.
        return False
    if history.version_of(last) not in history.equals_of(history.version_of(first)):
        return False
    for step in steps:
        check(step)
    return set(find_equivalences(history.graph, steps).values()) <= {Equivalence.SAME, Equivalence.INTERRUPTED}
