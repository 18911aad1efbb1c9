"""`PaperSearch`: Algorithm 2 of *Morphable Messaging*.

1. A format that matches a wanted type perfectly needs no transform.
2. Otherwise MaxMatch chooses among all types that written transforms lead to.
3. The programs of the winning route are compiled. If one is wrong or costs too much, the search repeats without it.
4. The winner is held to the thresholds again, now by the fields that its programs really write. If it fails, the search
   repeats with that knowledge. A route that passes is not given up for one with more fields, which would bypass what
   its transforms convert.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from heapq import nsmallest

from morph.effects import unwritten_paths
from morph.errors import Problem
from morph.planning.flaws import FlawedStepError, compile_step
from morph.planning.partial_types import without_fields
from morph.planning.scoring import MAX_CANDIDATES, Scorer, is_accepted
from morph.resolution import Candidate, Rejection, Resolution
from morph.transforms import Key, Route, Transform
from morph.units import Path

_SPARSE = "it leaves too many wanted fields unwritten"


class PaperSearch:
    """Searches for one reader, and keeps the comparisons that it has made."""

    def __init__(self, scorer: Scorer) -> None:
        self._scorer = scorer
        self._graph = scorer.graph
        self._policy = scorer.policy
        self._scores: dict[tuple[Key, tuple[Path, ...]], tuple[list[Candidate], int]] = {}

    def search(self, incoming: Key, unusable: Mapping[Transform, Problem]) -> Resolution | Rejection:
        """Find the best route from a described format. Raises MORPH_TOO_COMPLEX."""
        considered, passed_over = self._rank({incoming: ()}, {})
        if is_accepted(considered) and considered[0].comparison.is_perfect:
            return self._scorer.answer(incoming, considered, passed_over, (), (), ())

        wrong = dict(unusable)
        sparse: list[Problem] = []
        unwritten: dict[Route, tuple[Path, ...]] = {}
        while True:
            routes = self._graph.routes(incoming, self._policy.max_hops, wrong)
            considered, passed_over = self._rank(routes, unwritten)
            route = routes[considered[0].reached] if considered else ()
            if not is_accepted(considered) or not route:
                break
            if flaws := self._find_flaws(route):
                wrong |= flaws
                continue
            end = considered[0].reached
            unwritten[route] = unwritten_paths(self._graph.effects(route), self._graph.known(end))
            rescored, _ = self._rank({end: route}, unwritten)
            if is_accepted(rescored):
                others = (candidate for candidate in considered if candidate.reached != end)
                considered = (*rescored, *others)[: len(considered)]
                break
            sparse.append(Problem("MORPH_BAD_TRANSFORM", _SPARSE, str(route[-1])))
        problems = (*self._graph.problems_from(routes), *wrong.values(), *sparse, *self._find_too_far(routes, wrong))
        return self._scorer.answer(incoming, considered, passed_over, problems, route, unwritten.get(route, ()))

    def _rank(
        self, routes: Mapping[Key, Route], unwritten: Mapping[Route, tuple[Path, ...]]
    ) -> tuple[tuple[Candidate, ...], int]:
        """Return the best candidates at the ends of some routes, the best first, and the number of the others."""
        total = 0
        heads: list[tuple[Candidate, list[Candidate]]] = []
        for key, route in routes.items():
            missing = unwritten.get(route, ()) if self._scorer.counts_unwritten(route) else ()
            scores, count = self._score(key, missing)
            total += count
            if scores:
                heads.append((replace(scores[0], hops=len(route)), scores[1:]))
        # The order of one format's candidates does not depend on its distance, so only the best formats matter.
        rank = self._scorer.matcher.rank
        best = []
        for head, others in nsmallest(MAX_CANDIDATES, heads, key=lambda pair: rank(pair[0])):
            best += [head, *(replace(other, hops=head.hops) for other in others)]
        best = nsmallest(MAX_CANDIDATES, best, key=rank)
        return tuple(best), total - len(best)

    def _score(self, key: Key, missing: tuple[Path, ...]) -> tuple[list[Candidate], int]:
        """Return the best candidates of a format without some of its fields, and the number of all its candidates."""
        if (key, missing) not in self._scores:
            record = without_fields(self._graph.known(key), missing) if missing else self._graph.known(key)
            self._scores[key, missing] = self._scorer.matcher.best(key, record, MAX_CANDIDATES)
        return self._scores[key, missing]

    def _find_flaws(self, route: Route) -> dict[Transform, Problem]:
        """Find the transforms of a route whose programs are wrong or cost too much."""
        flaws = {}
        for transform in route:
            try:
                # The caller runs the route in the order of its records, so a step may keep state.
                compile_step(self._graph, transform, max_cost=self._policy.max_cost, known=route)
            except FlawedStepError as flaw:
                flaws[transform] = flaw.problem
        return flaws

    def _find_too_far(self, routes: Mapping[Key, Route], wrong: Mapping[Transform, Problem]) -> tuple[Problem, ...]:
        """Report the formats that are more transforms away than the policy allows."""
        graph = self._graph
        last = (key for key, route in routes.items() if len(route) == self._policy.max_hops)
        beyond = {
            transform.target
            for key in last
            for transform in graph.transforms_from(key)
            if transform not in wrong and graph.record(transform.target) is not None
        }
        met = {graph.version_of(key) for key in routes}
        reason = f"the format is more than {self._policy.max_hops} transforms away"
        return tuple(
            Problem("MORPH_MAX_HOPS", reason, key) for key in sorted(beyond) if graph.version_of(key) not in met
        )
