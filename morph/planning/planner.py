"""`FormatPlanner`: the plan of each format for one reader.

Records follow the declared steps to the version that each column is bound to. MaxMatch chooses among the wanted types.

>>> from ecode.types import FLOAT64, Field, record
>>> from morph.transforms import TransformGraph
>>> old, new = (record("way", [Field(name, FLOAT64)]) for name in ("m", "cm"))
>>> history = History(TransformGraph({"v1": old, "v2": new}, [Transform("v2", "v1", "old.m = new.cm / 100;")]))
>>> for (name,), source in FormatPlanner(history, ReaderSpec(read=("v2", "v1"))).plan("v1").plan.sources.items():
...     print(f"{name}: {source.effect}")
m: a copy of m
cm: 100 * m
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from functools import cached_property
from typing import NamedTuple

from ecode.types import FLOAT32, FLOAT64, Record
from morph.comparison.convertible import shape
from morph.effects import unwritten_paths
from morph.errors import Problem
from morph.field_map import fills_by_name
from morph.history import History
from morph.planning.binding import Binder, BoundColumns
from morph.planning.columns import fold, record_to_folded
from morph.planning.format_plan import FormatPlan
from morph.planning.partial_types import without_fields
from morph.planning.pins import PinnedSources
from morph.planning.reader import ReaderSpec
from morph.planning.routes import FlawedStepError, RouteFinder
from morph.planning.scoring import MAX_CANDIDATES, NO_PROBLEMS, Scorer
from morph.planning.sources import Fits, SourceFinder
from morph.policy import PAPER
from morph.resolution import Candidate, Rejection, Resolution, Verdict
from morph.shortform.numbers import count_decimals
from morph.transforms import LOOP, OTHER_PROGRAMS, Key, Route, Transform, find_priors
from morph.twins import has_null_elements
from morph.units import Path, record_to_fields


class Decision(NamedTuple):
    """
    Attributes:
        plan: of a rejected format, for the nearest type.
        answer: of MaxMatch; None for a table, which rejects nothing.
    """

    plan: FormatPlan
    binding: BoundColumns
    problems: tuple[Problem, ...]
    answer: Resolution | Rejection | None = None


class _Offer(NamedTuple):
    """How a format would reach one wanted type."""

    candidate: Candidate
    plan: FormatPlan
    binding: BoundColumns
    route: Route
    unwritten: tuple[Path, ...]


class FormatPlanner:
    """
    Args:
        fits: whether one column of a table can hold two fields.
        table: the types of the table's columns, once they are known.
    """

    def __init__(
        self, history: History, reader: ReaderSpec, fits: Fits = fills_by_name, table: Record | None = None
    ) -> None:
        self.history, self.binder = history, Binder(history, reader)
        self._graph, self._reader, self._fits, self._table = history.graph, reader, fits, table
        self._scorer = Scorer(dict(reader.types), history.graph, reader.policy, reader.units, lambda: history.labels)
        self._decisions: dict[tuple[Key, frozenset[Transform]], Decision] = {}

    def plan(self, key: Key, unrunnable: Mapping[Transform, Problem] = NO_PROBLEMS) -> Decision:
        """Routes avoid flawed transforms, and those that the caller cannot run. Raises MORPH_TOO_COMPLEX."""
        case = key, frozenset(unrunnable)
        flaws = {hop: FlawedStepError(hop, problem, is_wrong=False) for hop, problem in unrunnable.items()}
        while case not in self._decisions:
            entry = self.binder.find_entry(key)
            passages = RouteFinder(self.history, key, entry, self._named, flaws, self._reader.policy.max_cost)
            problems = tuple(flaw.problem for flaw in flaws.values())
            try:
                plan = self._plan_types if self._reader.types else self._plan_table
                plan = self._plan_pins if self._reader.pins else plan
                self._decisions[case] = plan(key, passages, problems)
            except FlawedStepError as flaw:
                flaws[flaw.transform] = flaw
        return self._decisions[case]

    @cached_property
    def _named(self) -> set[Key]:
        """The formats that the reader names or whose channel it reads, and those that they evolved from."""
        parents = (hop.target for _, key in self._reader.named for hop in self._graph.transforms_of(key))
        return set(find_priors(self._graph, [*self._reader.chosen, *parents, *filter(None, [self._reader.channel])]))

    def _plan_table(self, key: Key, passages: RouteFinder, problems: tuple[Problem, ...]) -> Decision:
        binding, asked = self.binder.bind(None, passages.routes, key), self._reader.columns
        references = binding.references
        own = record_to_fields(passages.direct.record)
        if self._reader.is_inferring and not any(map(has_null_elements, own.values())):
            folded = record_to_folded(passages.direct.record)
            references = {path: version for path, version in references.items() if fold(path) in folded}
        named = {} if asked is None else record_to_folded(asked)
        finder = SourceFinder(self._graph, passages, self._fits, self._table, True, named)
        plan = FormatPlan(passages.direct.record, finder.find(references))
        if asked is not None or any(self.history.version_of(read) not in passages.routes for read in self._reader.read):
            problems += self._find_problems(key, passages)
        return Decision(plan, binding, (*problems, *passages.find_disputes()))

    def _plan_pins(self, key: Key, passages: RouteFinder, problems: tuple[Problem, ...]) -> Decision:
        pins, version_of = self._reader.pins, self.history.version_of
        sources = PinnedSources(self.history, self.binder, passages, key, self._table).find(pins)
        binding = BoundColumns({pin.column: version_of(pin.key) for pin in pins}, version_of(key))
        problems += (*self._find_problems(key, passages), *passages.find_disputes())
        return Decision(FormatPlan(passages.direct.record, sources), binding, problems)

    def _plan_types(self, key: Key, passages: RouteFinder, problems: tuple[Problem, ...]) -> Decision:
        scorer, direct = self._scorer, FormatPlan(passages.direct.record)
        offers = [offer for wanted, _ in self._reader.types if (offer := self._make_offer(key, wanted, passages))]
        offers.sort(key=self._rank)
        pairs = {(offer.candidate.reached, offer.candidate.wanted): offer.candidate for offer in offers}
        for pair in scorer.score(key, ())[0]:  # for the explanation
            if pair.verdict is not Verdict.ACCEPTED or offers[0].candidate.verdict is Verdict.ACCEPTED:
                pairs.setdefault((key, pair.wanted), pair)
        considered = tuple(pairs.values())
        if not offers or offers[0].route or not considered[0].comparison.is_perfect:
            problems = (*self._find_problems(key, passages), *problems)
        problems += tuple(passages.find_disputes())
        _, plan, binding, route, unwritten = (
            offers[0] if offers else (None, direct, BoundColumns({}, next(iter(passages.routes))), (), ())
        )
        donors = (version.key for version in binding.references.values())
        answer = scorer.answer(
            key, considered[:MAX_CANDIDATES], len(considered[MAX_CANDIDATES:]), problems, route, unwritten, donors
        )
        return Decision(plan, binding, problems, scorer.with_versions(answer))

    def _rank(self, offer: _Offer) -> tuple[object, ...]:
        """Written steps compete by the type that they reach, and win over derived ones that fill no more."""
        candidate, is_derived = offer.candidate, any(hop.is_derived for hop in offer.route)
        if offer.plan.route and not is_derived:
            by_type = self._scorer.compare(candidate.reached, offer.plan.reached, candidate.wanted)
            candidate = replace(candidate, comparison=(by_type or candidate).comparison)
        verdict, first, *others = self._scorer.matcher.rank(candidate)
        return verdict, first, is_derived, *others

    def _make_offer(self, key: Key, wanted: Key, passages: RouteFinder) -> _Offer | None:
        """None if no version has the name of the type."""
        binding = self.binder.bind(wanted, passages.routes, key)
        by_name = self._scorer.compare(key, passages.direct.record, wanted)
        offer = self._follow(key, wanted, passages, binding, prefers_own=False)
        if offer is None:
            return None
        is_sparse = offer.candidate.verdict is Verdict.MISMATCH_RATIO
        is_derived = any(hop.is_derived for hop in offer.route)
        is_hopeless = is_sparse and by_name is not None and by_name.comparison.mismatch_ratio == 1
        if offer.route and by_name and not is_hopeless and (is_sparse or is_derived or by_name.comparison.is_perfect):
            # The fields that keep their meaning need no program, and also pass where one has forgotten them.
            own = self._follow(key, wanted, passages, binding, prefers_own=True)
            if own and (own.plan.is_direct or (is_sparse and len(own.plan.unwritten) < len(offer.plan.unwritten))):
                offer = own
        is_relative = binding.is_related and not passages.direct.is_detour and passages.to(binding.nearest).can_run
        is_partial = offer.candidate.verdict is Verdict.MISMATCH_RATIO and offer.candidate.comparison.mismatch_ratio < 1
        is_given = self._reader.has_threshold or self._reader.policy.mismatch_threshold != PAPER.mismatch_threshold
        if is_partial and is_relative and not is_given:
            return offer._replace(candidate=replace(offer.candidate, verdict=Verdict.ACCEPTED))
        return offer

    def _follow(
        self, key: Key, wanted: Key, passages: RouteFinder, binding: BoundColumns, *, prefers_own: bool
    ) -> _Offer | None:
        """Steps that would only copy fields by name are idle, and left out."""
        passage, record = passages.to(binding.nearest), self._scorer.matcher.wanted[wanted]
        sources = SourceFinder(self._graph, passages, _fills_exactly, record, prefers_own).find(binding.references)
        plan, route = FormatPlan(passages.direct.record, sources), passage.route
        has_name = plan.record.name == passage.record.name or not self._reader.policy.same_name
        gives_up = bool(plan.unwritten) and not self._scorer.counts_unwritten(route)  # which only its steps may do
        is_idle = plan.is_direct and (prefers_own or passage.is_detour) and has_name and not gives_up
        if route and not is_idle and all(source.route is route for source in sources.values()):
            plan = FormatPlan(plan.record, sources, route, (passage.record, passage.effects))
            unwritten = unwritten_paths(passage.effects, passage.record)
        else:
            route, unwritten = ((), ()) if is_idle else (route, tuple(plan.unwritten))
        is_whole = route and all(version is binding.nearest for version in binding.references.values())
        is_whole = is_whole and not passages.direct.is_detour
        reached = passage.record if is_whole else _with_name(plan.reached, passage.record.name)
        is_missing = self._scorer.counts_unwritten(route, is_joined=passages.direct.is_detour)
        if unwritten and (is_missing or not passage.can_run):
            reached = without_fields(reached, unwritten)
        candidate = self._scorer.compare(route[-1].target if route else key, reached, wanted)
        return (
            None if candidate is None else _Offer(replace(candidate, hops=len(route)), plan, binding, route, unwritten)
        )

    def _find_problems(self, key: Key, passages: RouteFinder) -> tuple[Problem, ...]:
        routes = {route[-1].target: route for route in passages.routes.values() if route and not route[0].is_derived}
        problems = self._graph.problems_from({key: (), **routes})  # `find_disputes` says which differences matter
        return tuple(problem for problem in problems if not problem.reason.startswith((LOOP, OTHER_PROGRAMS)))


def _fills_exactly(record: Record, reference: Record, path: Path) -> bool:
    """A match by name refuses a float or a decimal that the column cannot hold, where a step gives the nearest."""
    if not fills_by_name(record, reference, path):
        return False
    own, given = (record_to_fields(type_)[path] for type_ in (record, reference))
    is_narrowed = (shape(own.type).core, shape(given.type).core) == (FLOAT64, FLOAT32)
    return not is_narrowed and count_decimals(own.notes) <= count_decimals(given.notes)


def _with_name(record: Record, name: str) -> Record:
    top, *inner = record.structs
    return record if top.name == name else Record((replace(top, name=name), top, *(s for s in inner if s.name != name)))
