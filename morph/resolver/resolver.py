"""`resolve` and `Resolver`. `morph.resolver` has an example."""

from __future__ import annotations

from collections.abc import Mapping

from ecode.types import Record
from morph.errors import Problem
from morph.history import History
from morph.planning.reader import ReaderSpec
from morph.planning.scoring import NO_PROBLEMS, Scorer
from morph.policy import PAPER, Policy, Rule
from morph.resolution import Candidate, Rejection, Resolution, Verdict
from morph.resolver.as_read import improve_by_history
from morph.resolver.ffs_rule import ffs_match
from morph.resolver.paper import PaperSearch
from morph.transforms import Key, Route, Transform, TransformGraph
from morph.units import NO_UNITS, Units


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
        self._paper = PaperSearch(self._scorer)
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
            hint = "supply its body: from a format store, or from the first file of the stream"
            return Rejection(incoming, "", (), 0, (), reason, hint)
        if self.policy.rule is Rule.FFS:
            return self._scorer.with_versions(self._by_ffs(incoming, record))
        answer = self._paper.search(incoming, unusable)
        if self.graph.has_transforms and self._reader.types:
            answer = improve_by_history(answer, self._find_history(), self._reader, unusable)
        return self._scorer.with_versions(answer)

    def _find_history(self) -> History:
        if self._history is None or self._history[0] != self.graph.revision:
            self._history = self.graph.revision, History(self.graph)
        return self._history[1]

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
