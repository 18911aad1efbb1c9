"""`RouteFinder`: the routes from one format to its relatives, and what each does to the fields."""

from __future__ import annotations

import math
from collections.abc import Collection, Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass, field, replace
from functools import cached_property

from ecode.types import Record
from morph.effects import Effects, compose_effects, programs_to_effects
from morph.equivalence import Equivalence, find_equivalences, means_same
from morph.errors import MorphError, Problem
from morph.history import History
from morph.planning.conflicts import CIRCLE, CONFLICTING_CODE, find_differences
from morph.transforms import WAYPOINT, Key, Route, Transform, nominal_cost
from morph.versions import Version


@dataclass(slots=True)
class ComposedRoute:
    """A route with the record type at its end, and its effects; an empty route has none.

    Attributes:
        is_detour: whether it turns, crosses a rollback, or starts at an unlinked type.
        can_run: if not, only its copies and linear functions count.
    """

    route: Route
    record: Record
    effects: Effects
    is_detour: bool = False
    can_run: bool = True
    longer: dict[int, ComposedRoute] = field(default_factory=dict, repr=False)
    """By the identity of the next transform, so that each is composed once."""


@dataclass(slots=True)
class FlawedStepError(Exception):
    """A route has met a transform that must be avoided. One that `is_wrong` does not even say what its fields mean."""

    transform: Transform
    problem: Problem
    is_wrong: bool


class RouteFinder:
    """
    Args:
        entry: the step from a format of an unlinked type to its nearest version.
        named: the formats that the reader names, with those that they evolved from.
        flaws: those that were met so far.

    Attributes:
        routes: by the version that they reach.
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
        self._history, self._graph = history, history.graph
        self.entry, self._named, self._flaws, self._max_cost = entry, named, flaws, max_cost
        self._start = entry[-1].target if entry else key
        self.routes = history.find_routes(self._start, flaws, named)
        if flaws:
            wrong = [transform for transform, flaw in flaws.items() if flaw.is_wrong]
            self.routes = history.find_routes(self._start, wrong, named) | self.routes
        self.direct = ComposedRoute((), self._graph.known(key), {}, is_detour=bool(entry))
        self._by_version: dict[Version, ComposedRoute] = {}

    def to(self, version: Version) -> ComposedRoute:
        """Raises FlawedStepError, MORPH_TOO_COMPLEX."""
        if version not in self._by_version:
            history, route = self._history, self.routes[version]
            if history.has_returns:
                passage = self._follow(self._cut_loops(route))
                carriers = (key for key in map(_carrier, route) if not key.startswith(WAYPOINT))
                returns = any(history.is_return(history.version_of(key)) for key in carriers)
                self._by_version[version] = replace(passage, is_detour=passage.is_detour or returns)
            else:
                self._by_version[version] = self._follow(route)
        return self._by_version[version]

    def between_equals(self, version: Version) -> ComposedRoute | None:
        """The best route if versions of one type count as one, as far as no step redefines a field between them."""
        route = self._merged_routes.get(version) if self._history.has_returns else None
        return self._follow(route) if route else None

    @cached_property
    def _merged_routes(self) -> dict[Version, Route]:
        return self._history.find_routes(self._start, self._flaws, self._named, merges_equals=True)

    def find_disputes(self) -> Iterator[Problem]:
        """Where formats give one version different meanings, of which nothing chose one."""
        for circle in self._history.find_circles(self._start):
            with suppress(MorphError):  # a route that needs the program reports it
                if not means_same(self._graph, circle):
                    yield Problem("MORPH_TRANSFORMS_DISAGREE", CIRCLE, self._start)
        waiting = [(self.direct, self._start)]
        for passage, key in waiting:  # grows while it is walked
            for longer in passage.longer.values():
                hop = longer.route[-1]
                waiting.append((longer, hop.target))
                if hop in self.entry or hop.is_own or _carrier(hop) == key or _carrier(hop) in self._named:
                    continue
                if rivals := [_carrier(rival) for rival in self._history.find_rivals(hop) if self._differ(hop, rival)]:
                    reason = f"{CONFLICTING_CODE}; that of {_carrier(hop)} is used, not that "
                    reason += f"of {', '.join(rivals)}. To choose, name a format by its ID"
                    yield Problem("MORPH_TRANSFORMS_DISAGREE", reason, str(hop))

    def _differ(self, hop: Transform, rival: Transform) -> bool:
        return bool(find_differences(self._graph, (hop,), (rival,)))

    def _cut_loops(self, route: Route) -> Route:
        """A route without the steps between two versions of one type that give every field back, or only lose it."""
        version_of = self._history.version_of
        for start, first in enumerate(route):
            for end in range(len(route), start + 1, -1):
                are_versions = not (first.source.startswith(WAYPOINT) or route[end - 1].target.startswith(WAYPOINT))
                if are_versions and version_of(route[end - 1].target) in self._history.equals_of(
                    version_of(first.source)
                ):
                    for hop in route[start:end]:
                        self._check(hop)
                    equivalences = find_equivalences(self._graph, route[start:end])
                    if {*equivalences.values()} <= {Equivalence.SAME, Equivalence.INTERRUPTED}:
                        return route[:start] + self._cut_loops(route[end:])
        return route

    def _follow(self, route: Route) -> ComposedRoute:
        passage = self.direct
        for hop in (*self.entry, *route):
            passage = passage.longer.get(id(hop)) or passage.longer.setdefault(id(hop), self._extend(passage, hop))
        return passage

    def _extend(self, passage: ComposedRoute, hop: Transform) -> ComposedRoute:
        self._check(hop)
        program, route = self._graph.program(hop), (*passage.route, hop)
        return ComposedRoute(
            route,
            self._graph.known(hop.target),
            compose_effects(passage.effects, program) if passage.route else programs_to_effects([program]),
            passage.is_detour or (hop.is_derived != route[0].is_derived and not hop.source.startswith(WAYPOINT)),
            passage.can_run and not (self._flaws and hop in self._flaws),
        )

    def _check(self, hop: Transform) -> None:
        try:
            program = self._graph.program(hop)
        except MorphError as error:
            raise FlawedStepError(hop, Problem(error.code, error.reason, str(hop)), is_wrong=True) from error
        if self._max_cost < math.inf and (cost := nominal_cost(program)) > self._max_cost:
            reason = f"the transform may take {cost:g} operations, more than {self._max_cost:g}"
            raise FlawedStepError(hop, Problem("MORPH_TOO_COSTLY", reason, str(hop)), is_wrong=True)
        if program.checked.statics and hop not in self._flaws:  # the records of a read have no order
            reason = f"it keeps state ({', '.join(program.statics)})"
            raise FlawedStepError(hop, Problem("MORPH_BAD_TRANSFORM", reason, str(hop)), is_wrong=False)


def _carrier(hop: Transform) -> Key:
    return hop.target if hop.is_derived else hop.source
