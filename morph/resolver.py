"""`resolve`: Algorithm 2 of *Morphable Messaging*: which wanted type a record of a format can reach, and by which
transforms.

>>> from ecode.types import INT32, Field, record
>>> old = record("load", [Field("average", INT32)])
>>> new = record("load", [Field("total", INT32), Field("cpus", INT32)])
>>> back = Transform("v2", "v1", "{ old.average = new.total / new.cpus; }")
>>> print(resolve("v2", {"mine": old}, TransformGraph({"v1": old, "v2": new}, [back])).explain())
load v2 reaches mine through v1: a perfect match
     wanted  from  transforms  diff  Mr
  *  mine    v1    1           0     0.00  perfect
     mine    v2    0           2     1.00  Mr over the threshold
"""

from __future__ import annotations

import math
from collections.abc import Mapping
from dataclasses import replace
from heapq import nsmallest

from ecode.types import Record
from morph.comparison.ffs_rule import ffs_match
from morph.effects import unwritten_paths
from morph.errors import MorphError, Problem
from morph.history import History
from morph.planning.planner import FormatPlanner
from morph.planning.reader import ReaderSpec
from morph.planning.scoring import MAX_CANDIDATES, NO_PROBLEMS, Scorer, is_accepted
from morph.policy import PAPER, Criterion, Policy, Rule
from morph.resolution import Candidate, Rejection, Resolution, Verdict
from morph.transforms import Key, Route, Transform, TransformGraph, nominal_cost
from morph.units import NO_UNITS, Path, Units, record_to_fields

_ALMOST_ALL = math.nextafter(1, 0)


def resolve(
    incoming: Key, wanted: Mapping[Key, Record], graph: TransformGraph, policy: Policy = PAPER
) -> Resolution | Rejection:
    """Which wanted type records of a format reach. For many formats, keep a `Resolver`."""
    return Resolver(wanted, graph, policy).resolve(incoming)


class Resolver:
    """A reader: the types that it wants, the transforms that it knows, its policy. It makes each comparison once.

    It takes into account formats and transforms that are added to the graph later. `units` are wanted beside those
    that the types state.
    """

    def __init__(
        self, wanted: Mapping[Key, Record], graph: TransformGraph, policy: Policy = PAPER, units: Units = NO_UNITS
    ) -> None:
        self.graph = graph
        self.policy = policy
        self._reader = ReaderSpec(tuple(wanted.items()), units=units, policy=policy)
        self._scorer = Scorer(wanted, graph, policy, units, lambda: self._find_history().labels)
        self._history: tuple[int, History] | None = None

    def resolve(self, incoming: Key, unusable: Mapping[Transform, Problem] = NO_PROBLEMS) -> Resolution | Rejection:
        """Which wanted type records of a format reach.

        A transform is a problem if its program is wrong or costs too much, or if the caller knows that it is unusable;
        the next best route then wins.

        Raises MORPH_TOO_COMPLEX.
        """
        record = self.graph.record(incoming)
        if record is None:
            reason = "the description of the format is missing"
            return Rejection(
                incoming,
                "",
                (),
                0,
                (),
                reason,
                "supply its body: from a format store, or from the first file of the stream",
            )
        if self.policy.rule is Rule.FFS:
            answer = self._by_ffs(incoming, record)
        else:
            answer = self._with_history(self._by_paper(incoming, unusable), unusable)
        return self._scorer.with_versions(answer)

    def _find_history(self) -> History:
        if self._history is None or self._history[0] != self.graph.revision:
            self._history = self.graph.revision, History(self.graph)
        return self._history[1]

    def _by_paper(self, incoming: Key, unusable: Mapping[Transform, Problem]) -> Resolution | Rejection:
        """Routes compete by their types, and the best one is then held to the thresholds by what it really writes.

        A route that passes is not given up for one with more fields, which would bypass what its transforms convert.
        """
        routes: dict[Key, Route] = {incoming: ()}
        unwritten: dict[Route, tuple[Path, ...]] = {(): ()}
        considered, passed_over = self._candidates(routes, unwritten)
        problems: tuple[Problem, ...] = ()
        if not (is_accepted(considered) and considered[0].comparison.is_perfect):
            wrong, sparse = dict(unusable), list[Problem]()
            while True:
                routes = self.graph.routes(incoming, self.policy.max_hops, wrong)
                considered, passed_over = self._candidates(routes, unwritten)
                if not is_accepted(considered) or not (best := routes[considered[0].reached]):
                    break
                if found := self._unusable(best):  # only the programs of a route that would win are compiled
                    wrong |= found
                    continue
                unwritten[best], key = self._unwritten(best), considered[0].reached
                own, _ = self._candidates({key: best}, unwritten)
                if is_accepted(own):
                    considered = (*own, *(one for one in considered if one.reached != key))[: len(considered)]
                    break
                sparse.append(
                    Problem("MORPH_BAD_TRANSFORM", "it leaves too many wanted fields unwritten", str(best[-1]))
                )
            problems = (*self.graph.problems_from(routes), *wrong.values(), *sparse, *self._beyond(routes, wrong))
        route = routes[considered[0].reached] if considered else ()
        return self._scorer.answer(incoming, considered, passed_over, problems, route, unwritten.get(route, ()))

    def _with_history(
        self, answer: Resolution | Rejection, unusable: Mapping[Transform, Problem]
    ) -> Resolution | Rejection:
        """The paper's answer, unless the steps of a history lead to the wanted type itself, or fill more of it.

        A record that has passed the thresholds is not rejected for what these steps leave empty, unless none may be.
        """
        if not self.graph.has_transforms or not self._reader.types:
            return answer
        history = self._find_history()
        if history.version_of(answer.incoming) not in history.linked:
            return answer
        policy = self.policy
        if not isinstance(answer, Rejection) and policy.mismatch_threshold:
            policy = replace(policy, mismatch_threshold=max(policy.mismatch_threshold, _ALMOST_ALL))
        planner = FormatPlanner(history, replace(self._reader, policy=policy, has_threshold=True))
        plan, binding, problems, by_steps = planner.plan(answer.incoming, unusable)
        assert by_steps is not None
        answer = replace(answer, problems=tuple(dict.fromkeys((*answer.problems, *problems))))
        if not plan.foreign or not 0 < by_steps.considered[0].hops <= self.policy.max_hops:
            return answer
        best = by_steps.considered[0]
        if isinstance(answer, Rejection):
            is_better = isinstance(by_steps, Resolution)
        elif history.version_of(answer.reached) is binding.nearest:
            is_better = False
        elif (
            Criterion.DIFF in self.policy.prefer
            and history.find_version(self._scorer.matcher.wanted[best.wanted]) is binding.nearest
        ):
            is_better = bool(plan.route) or not plan.foreign.keys().isdisjoint(record_to_fields(plan.record))
        else:
            is_better = (
                any(hop.is_derived for hop in plan.route)
                and best.comparison.mismatch_ratio < answer.comparison.mismatch_ratio
            )
        if is_better and isinstance(by_steps, Resolution):
            route = self.graph.settle(by_steps.route) if unusable.keys().isdisjoint(by_steps.route) else ()
            return replace(by_steps, route=route, problems=answer.problems) if route else answer
        return by_steps if is_better else answer

    def _candidates(
        self, routes: Mapping[Key, Route], unwritten: Mapping[Route, tuple[Path, ...]]
    ) -> tuple[tuple[Candidate, ...], int]:
        """The best candidates among all reachable ones, the best first, and the number of others."""
        total = 0
        heads: list[tuple[Candidate, list[Candidate]]] = []
        for key, route in routes.items():
            scores, count = self._scorer.score(
                key, unwritten.get(route, ()) if self._scorer.counts_unwritten(route) else ()
            )
            total += count
            if scores:
                heads.append((replace(scores[0], hops=len(route)), scores[1:]))
        # The order of a format's candidates does not depend on the distance, so the best ones belong to the best
        # formats.
        best = []
        for head, others in nsmallest(MAX_CANDIDATES, heads, key=lambda pair: self._scorer.matcher.rank(pair[0])):
            best += [head, *(replace(other, hops=head.hops) for other in others)]
        best = nsmallest(MAX_CANDIDATES, best, key=self._scorer.matcher.rank)
        return tuple(best), total - len(best)

    def _unusable(self, route: Route) -> dict[Transform, Problem]:
        """The transforms of a route whose programs are wrong or cost too much."""
        found = {}
        for transform in route:
            try:
                program = self.graph.program(transform)
            except MorphError as error:
                found[transform] = Problem(error.code, error.reason, str(transform))
                continue
            cost = nominal_cost(program)
            if cost > self.policy.max_cost:
                reason = f"the transform may take {cost:g} operations, more than {self.policy.max_cost:g}"
                found[transform] = Problem("MORPH_TOO_COSTLY", reason, str(transform))
        return found

    def _beyond(self, routes: Mapping[Key, Route], wrong: Mapping[Transform, Problem]) -> tuple[Problem, ...]:
        """The formats that are more hops away than the policy allows."""
        last = (key for key, route in routes.items() if len(route) == self.policy.max_hops)
        beyond = {
            transform.target
            for key in last
            for transform in self.graph.transforms_from(key)
            if transform not in wrong and self.graph.record(transform.target) is not None
        }
        met = {self.graph.version_of(key) for key in routes}
        beyond = {key for key in beyond if self.graph.version_of(key) not in met}
        reason = f"the format is more than {self.policy.max_hops} transforms away"
        return tuple(Problem("MORPH_MAX_HOPS", reason, key) for key in sorted(beyond))

    def _unwritten(self, route: Route) -> tuple[Path, ...]:
        return unwritten_paths(self.graph.effects(route), self.graph.known(route[-1].target))

    def _by_ffs(self, incoming: Key, record: Record) -> Resolution | Rejection:
        """What the FFS library would do; it does not say why."""
        transforms = self.graph.transforms_of(incoming)
        routes: dict[Key, Route] = {incoming: ()}
        for transform in transforms:
            if self.graph.record(transform.target) is None:
                break
            routes.setdefault(transform.target, (transform,))
        reached = [(key, self.graph.known(key)) for key in routes]
        match = ffs_match(
            reached, sorted(self._scorer.matcher.wanted.items(), key=lambda item: item[0]), bool(transforms)
        )
        problems = self.graph.problems_from({incoming: ()})
        if match is None:
            reason = "the rule of FFS finds no match; the FFS library would skip the record silently"
            return Rejection(incoming, record.name, (), 0, problems, reason)
        route = routes[match.reached]
        winner = Candidate(match.reached, len(route), match.wanted, match.comparison, Verdict.ACCEPTED)
        return self._scorer.answer(incoming, (winner,), 0, problems, route, ())
