"""Ranks the types that a reader wants, for the records of one format.

For each type, the columns are bound and their sources found. MaxMatch then compares the type with what these sources
fill, not with the stored fields. So a format `{cm}` with a step to `{m}` is a perfect match for a reader of `{m}`.
"""

from __future__ import annotations

from collections.abc import Sequence, Set
from dataclasses import dataclass, replace
from typing import NamedTuple

from ecode.types import FLOAT32, FLOAT64, Record
from morph.comparison.convertible import shape
from morph.effects import unwritten_paths
from morph.field_map import fills_by_name
from morph.planning.binding import Binder, BoundColumns
from morph.planning.format_plan import FormatPlan, RouteEnd
from morph.planning.partial_types import without_fields
from morph.planning.reader import ReaderSpec
from morph.planning.routes import ComposedRoute, RouteFinder
from morph.planning.scoring import Scorer
from morph.planning.sources import SourceFinder
from morph.policy import PAPER
from morph.resolution import Candidate, Verdict
from morph.shortform.numbers import count_decimals
from morph.transforms import Key, Route
from morph.units import Path, record_to_fields


class TypeMatch(NamedTuple):
    """How a format would reach one wanted type.

    Attributes:
        candidate: MaxMatch's comparison and verdict.
        route: the steps to the version that is nearest to the type; empty if they would only copy fields by name.
        unwritten: the fields that these steps leave empty.
        refuted: the fields that take steps although they seem to keep their meaning.
    """

    candidate: Candidate
    plan: FormatPlan
    binding: BoundColumns
    route: Route
    unwritten: tuple[Path, ...]
    refuted: Set[Path]

    @property
    def is_derived(self) -> bool:
        """Whether the route takes the inverse of a written step."""
        return any(step.is_derived for step in self.route)

    @property
    def is_sparse(self) -> bool:
        """Whether MaxMatch refuses the type because too many of its fields stay empty."""
        return self.candidate.verdict is Verdict.MISMATCH_RATIO


@dataclass
class TypeChooser:
    """Matches the format `key` with the types of a reader."""

    key: Key
    reader: ReaderSpec
    binder: Binder
    scorer: Scorer
    route_finder: RouteFinder

    def list_matches(self) -> list[TypeMatch]:
        """Match each type whose name a version has, and put the best first. Raises what `RouteFinder.to` raises."""
        matches = [self._match(wanted) for wanted, _ in self.reader.types]
        return sorted(filter(None, matches), key=self._rank)

    def list_candidates(self, matches: Sequence[TypeMatch]) -> tuple[Candidate, ...]:
        """List the candidates of the matches and then, for the explanation, those of the format without any step."""
        candidates = {(match.candidate.reached, match.candidate.wanted): match.candidate for match in matches}
        by_name, _ = self.scorer.score(self.key, ())
        for candidate in by_name:
            # A rejection must not show an accepted candidate.
            if candidate.verdict is not Verdict.ACCEPTED or matches[0].candidate.verdict is Verdict.ACCEPTED:
                candidates.setdefault((self.key, candidate.wanted), candidate)
        return tuple(candidates.values())

    def _rank(self, match: TypeMatch) -> tuple[object, ...]:
        """Written steps compete by the type that they reach, and win over derived ones that fill no more."""
        candidate = match.candidate
        if match.plan.route and not match.is_derived:
            by_type = self.scorer.compare(candidate.reached, match.plan.reached, candidate.wanted)
            candidate = replace(candidate, comparison=(by_type or candidate).comparison)
        verdict, first_criterion, *other_criteria = self.scorer.matcher.rank(candidate)
        return verdict, first_criterion, match.is_derived, *other_criteria

    def _match(self, wanted: Key) -> TypeMatch | None:
        binding = self.binder.bind(wanted, self.route_finder.routes, self.key)
        match = self._follow_steps(wanted, binding, prefers_stored=False)
        if match is None:
            return None
        if self._may_improve_by_name(match, wanted):
            # The fields that keep their meaning need no program, and also pass where one has forgotten them.
            by_name = self._follow_steps(wanted, binding, prefers_stored=True)
            if by_name is not None:
                fills_more = match.is_sparse and len(by_name.plan.unwritten) < len(match.plan.unwritten)
                # A field whose step must run does not take the others along.
                needs_no_other_step = not by_name.plan.route and by_name.plan.foreign.keys() <= by_name.refuted
                if needs_no_other_step or fills_more:
                    match = by_name
        if match.is_sparse and self._waives_threshold(match):
            return match._replace(candidate=replace(match.candidate, verdict=Verdict.ACCEPTED))
        return match

    def _may_improve_by_name(self, match: TypeMatch, wanted: Key) -> bool:
        stored = self.scorer.compare(self.key, self.route_finder.direct.record, wanted)
        if stored is None or not match.route:
            return False
        if match.is_sparse:
            return stored.comparison.mismatch_ratio != 1
        return match.is_derived or stored.comparison.is_perfect

    def _waives_threshold(self, match: TypeMatch) -> bool:
        """A version of the wanted type is accepted if it fills any field, unless the reader has set a threshold."""
        if self.reader.has_threshold or self.reader.policy.mismatch_threshold != PAPER.mismatch_threshold:
            return False
        is_version = match.binding.is_related and not self.route_finder.entry
        can_run = self.route_finder.to(match.binding.nearest).can_run
        return is_version and can_run and match.candidate.comparison.mismatch_ratio < 1

    def _follow_steps(self, wanted: Key, binding: BoundColumns, *, prefers_stored: bool) -> TypeMatch | None:
        """Find the sources of a type's columns, and have MaxMatch judge what they fill."""
        composed = self.route_finder.to(binding.nearest)
        columns = self.scorer.matcher.wanted[wanted]
        finder = SourceFinder(self.scorer.graph, self.route_finder, _fills_exactly, columns, prefers_stored)
        plan = FormatPlan(self.route_finder.direct.record, finder.find(binding.references))

        route = composed.route
        unwritten: tuple[Path, ...] = ()
        if (prefers_stored or composed.is_detour) and self._is_idle(composed, plan):
            route = ()
        elif route and all(source.route is route for source in plan.sources.values()):
            plan = FormatPlan(plan.record, plan.sources, route, RouteEnd(composed.record, composed.effects))
            unwritten = unwritten_paths(composed.effects, composed.record)
        else:
            unwritten = tuple(plan.unwritten)

        is_joined = bool(self.route_finder.entry)
        if route and not is_joined and all(version is binding.nearest for version in binding.references.values()):
            filled = composed.record
        else:
            filled = _with_name(plan.reached, composed.record.name)
        if unwritten and (self.scorer.counts_unwritten(route, is_joined=is_joined) or not composed.can_run):
            filled = without_fields(filled, unwritten)

        candidate = self.scorer.compare(route[-1].target if route else self.key, filled, wanted)
        if candidate is None:
            return None
        return TypeMatch(replace(candidate, hops=len(route)), plan, binding, route, unwritten, finder.refuted)

    def _is_idle(self, composed: ComposedRoute, plan: FormatPlan) -> bool:
        """Whether the steps of a route would only copy fields by name."""
        renames_type = self.reader.policy.same_name and plan.record.name != composed.record.name
        empties_on_purpose = bool(plan.unwritten) and not self.scorer.counts_unwritten(composed.route)
        return plan.is_direct and not renames_type and not empties_on_purpose


def _fills_exactly(record: Record, reference: Record, path: Path) -> bool:
    """A match by name refuses a float or a decimal that the column cannot hold, where a step gives the nearest."""
    if not fills_by_name(record, reference, path):
        return False
    stored = record_to_fields(record)[path]
    bound = record_to_fields(reference)[path]
    is_narrowed = (shape(stored.type).core, shape(bound.type).core) == (FLOAT64, FLOAT32)
    return not is_narrowed and count_decimals(stored.notes) <= count_decimals(bound.notes)


def _with_name(record: Record, name: str) -> Record:
    if record.name == name:
        return record
    top, *inner = record.structs
    others = [struct for struct in inner if struct.name != name]
    return Record((replace(top, name=name), top, *others))  # fields may still refer to the old name
