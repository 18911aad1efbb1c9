"""Finds the routes from one format to its related versions, and composes the effects of their steps.

If the step from version 3 to 2 says `cm = mm / 10`, and that from 2 to 1 says `m = cm / 100`, then the composed route
from 3 to 1 says `m = 0.001 * mm`. Routes are composed on demand and kept as a tree, so those that begin alike share
the work. A step is compiled when a route first takes it; if it is flawed, the planner starts again without it.

The *carrier* of a step is the format that stores its code. A *rollback* is a version that has the type of an earlier
one again, and versions of one type are *equals*.
"""

from __future__ import annotations

import math
from collections.abc import Collection, Iterator, Mapping
from dataclasses import dataclass, field, replace
from functools import cached_property

from ecode.types import Record
from morph.effects import Effects, compose_effects, programs_to_effects
from morph.equivalence import Equivalence, find_equivalences
from morph.errors import MorphError, Problem
from morph.history import History
from morph.planning.conflicts import (
    find_carrier,
    find_circle_conflicts,
    find_code_conflict,
)
from morph.transforms import WAYPOINT, Key, Route, Transform, nominal_cost
from morph.versions import Version


@dataclass(slots=True)
class ComposedRoute:
    """A route with the record type at its end, and its effects; an empty route has none.

    Attributes:
        is_detour: whether it goes both down and up in the history, crosses a rollback, or starts at an unlinked type.
        can_run: whether its programs can run. If not, only its copies and linear functions count.
        extensions: the routes that are one step longer, by the identity of that step.
    """

    route: Route
    record: Record
    effects: Effects
    is_detour: bool = False
    can_run: bool = True
    extensions: dict[int, ComposedRoute] = field(default_factory=dict, repr=False)


@dataclass(slots=True)
class FlawedStepError(Exception):
    """A route has met a transform that must be avoided. One that `is_wrong` does not even say what its fields mean."""

    transform: Transform
    problem: Problem
    is_wrong: bool


class RouteFinder:
    """Composes the routes that start at one format.

    Args:
        entry: the step from a format of an unlinked type to its nearest version.
        named: the formats that the reader names, with those that they evolved from.
        flaws: the steps that have turned out to be flawed so far.

    Attributes:
        routes: the route to each related version.
        direct: the empty route, which ends at the format's own type.
    """

    def __init__(
        self,
        history: History,
        key: Key,
        entry: Route,
        named: Collection[Key],
        flaws: Mapping[Transform, FlawedStepError],
        max_cost: float,
    ) -> None:
        self._history = history
        self._graph = history.graph
        self.entry = entry
        self._named = named
        self._flaws = flaws
        self._max_cost = max_cost
        self._start = entry[-1].target if entry else key
        self.routes = history.find_routes(self._start, flaws, named)
        if flaws:  # where there is no way around it, a step that cannot run still says what its fields mean
            wrong = [transform for transform, flaw in flaws.items() if flaw.is_wrong]
            self.routes = history.find_routes(self._start, wrong, named) | self.routes
        self.direct = ComposedRoute((), self._graph.known(key), {}, is_detour=bool(entry))
        self._by_version: dict[Version, ComposedRoute] = {}

    def to(self, version: Version) -> ComposedRoute:
        """Return the composed route to a related version. Raises FlawedStepError, MORPH_TOO_COMPLEX."""
        if version not in self._by_version:
            route = self.routes[version]
            if self._history.has_rollbacks:
                composed = self._compose(self._cut_loops(route))
                if any(map(self._is_rollback, route)):
                    composed = replace(composed, is_detour=True)
            else:
                composed = self._compose(route)
            self._by_version[version] = composed
        return self._by_version[version]

    def between_equals(self, version: Version) -> ComposedRoute | None:
        """The best route if versions of one type count as one, as far as no step redefines a field between them."""
        route = self._merged_routes.get(version) if self._history.has_rollbacks else None
        return self._compose(route) if route else None

    @cached_property
    def _merged_routes(self) -> dict[Version, Route]:
        return self._history.find_routes(self._start, self._flaws, self._named, merges_equals=True)

    def find_conflicts(self) -> Iterator[Problem]:
        """Report where formats disagree about the routes that were composed so far, and nothing chose among them."""
        yield from find_circle_conflicts(self._history, self._start)
        waiting = [self.direct]
        for composed in waiting:  # grows while it is walked
            reached = composed.route[-1].target if composed.route else self._start
            for extension in composed.extensions.values():
                waiting.append(extension)
                step = extension.route[-1]
                carrier = find_carrier(step)
                # A step's code is beyond dispute if the reader gave or named it, or the record brought it along.
                is_chosen = step in self.entry or step.is_own or carrier == reached or carrier in self._named
                if not is_chosen and (conflict := find_code_conflict(self._history, step)):
                    yield conflict

    def _is_rollback(self, step: Transform) -> bool:
        carrier = find_carrier(step)
        return not carrier.startswith(WAYPOINT) and self._history.is_rollback(self._history.version_of(carrier))

    def _cut_loops(self, route: Route) -> Route:
        """Remove the idle loops from a route, the longest first."""
        for start in range(len(route)):
            for end in range(len(route), start + 1, -1):
                if self._is_idle_loop(route[start:end]):
                    return route[:start] + self._cut_loops(route[end:])
        return route

    def _is_idle_loop(self, steps: Route) -> bool:
        """Whether steps return to the type at which they began, and give every field back or only lose it."""
        history = self._history
        first = steps[0].source
        last = steps[-1].target
        if first.startswith(WAYPOINT) or last.startswith(WAYPOINT):  # an intermediate schema is no version
            return False
        if history.version_of(last) not in history.equals_of(history.version_of(first)):
            return False
        for step in steps:
            self._check(step)
        return set(find_equivalences(self._graph, steps).values()) <= {Equivalence.SAME, Equivalence.INTERRUPTED}

    def _compose(self, route: Route) -> ComposedRoute:
        composed = self.direct
        for step in (*self.entry, *route):
            extension = composed.extensions.get(id(step))
            if extension is None:
                extension = self._extend(composed, step)
                composed.extensions[id(step)] = extension
            composed = extension
        return composed

    def _extend(self, composed: ComposedRoute, step: Transform) -> ComposedRoute:
        self._check(step)
        program = self._graph.program(step)
        route = (*composed.route, step)
        turns = step.is_derived != route[0].is_derived and not step.source.startswith(WAYPOINT)
        is_flawed = bool(self._flaws) and step in self._flaws
        return ComposedRoute(
            route,
            record=self._graph.known(step.target),
            effects=compose_effects(composed.effects, program) if composed.route else programs_to_effects([program]),
            is_detour=composed.is_detour or turns,
            can_run=composed.can_run and not is_flawed,
        )

    def _check(self, step: Transform) -> None:
        """Raise FlawedStepError if a step does not compile, costs too much or keeps state."""
        try:
            program = self._graph.program(step)
        except MorphError as error:
            raise FlawedStepError(step, Problem(error.code, error.reason, str(step)), is_wrong=True) from error
        if self._max_cost < math.inf and (cost := nominal_cost(program)) > self._max_cost:
            reason = f"the transform may take {cost:g} operations, more than {self._max_cost:g}"
            raise FlawedStepError(step, Problem("MORPH_TOO_COSTLY", reason, str(step)), is_wrong=True)
        if program.checked.statics and step not in self._flaws:  # the records of a read have no order
            reason = f"it keeps state ({', '.join(program.statics)})"
            raise FlawedStepError(step, Problem("MORPH_BAD_TRANSFORM", reason, str(step)), is_wrong=False)
