"""`TypeMatcher`: finds how the records of one format would fill one wanted type, and has MaxMatch judge that.

MaxMatch compares the wanted type with what the steps fill, and not with the stored fields. So a format `{cm}` with a
step to `{m}` is a perfect match for a reader of `{m}`. The match is found in three stages:

1. Find the source of each column by itself (`sources`), and judge what these sources fill (`_judge`).
2. If all columns pass by name, the stored type may be judged in place of the steps' result (`_names_may_do_better`).
3. Accept a version of the wanted type even if most fields stay empty (`_relative_needs_no_threshold`).

A step is *written* if its author gave it, and *derived* if it is the inverse of such a step. A match is *sparse* if
MaxMatch refuses it because too many wanted fields stay empty.
"""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import NamedTuple

from ecode.types import FLOAT32, FLOAT64, Record
from morph.comparison.convertible import shape
from morph.effects import unwritten_paths
from morph.field_map import fills_by_name
from morph.planning.binding import BoundColumns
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
    """

    candidate: Candidate
    plan: FormatPlan
    binding: BoundColumns
    route: Route
    unwritten: tuple[Path, ...]

    @property
    def is_derived(self) -> bool:
        """Whether the route takes the inverse of a written step."""
        return any(step.is_derived for step in self.route)

    @property
    def is_sparse(self) -> bool:
        """Whether MaxMatch refuses the type because too many of its fields stay empty."""
        return self.candidate.verdict is Verdict.MISMATCH_RATIO


@dataclass
class TypeMatcher:
    """Matches the format `key` with the reader's type `wanted`, whose columns `binding` binds to versions."""

    key: Key
    wanted: Key
    binding: BoundColumns
    reader: ReaderSpec
    scorer: Scorer
    route_finder: RouteFinder

    def find_match(self) -> TypeMatch | None:
        """The result is None if the type has another name. Raises what `RouteFinder.to` raises."""
        plan = self._plan()
        match = self._judge(plan, may_skip_steps=self._to_nearest.is_detour)
        if match is None:
            return None
        if self._names_may_do_better(match):
            match = self._judge(plan, may_skip_steps=True) or match
        if match.is_sparse and self._relative_needs_no_threshold(match):
            return match._replace(candidate=replace(match.candidate, verdict=Verdict.ACCEPTED))
        return match

    @property
    def _to_nearest(self) -> ComposedRoute:
        """The route to the version that the wanted type is, or else is nearest to."""
        return self.route_finder.to(self.binding.nearest)

    @property
    def _is_joined(self) -> bool:
        """Whether no step links the format to the history, so that it only counts as its most similar version."""
        return bool(self.route_finder.entry)

    # Stage 1

    def _plan(self) -> FormatPlan:
        columns = self.scorer.matcher.wanted[self.wanted]
        finder = SourceFinder(self.scorer.graph, self.route_finder, _fills_exactly, columns)
        return FormatPlan(self.route_finder.direct.record, finder.find(self.binding.references))

    def _judge(self, plan: FormatPlan, *, may_skip_steps: bool) -> TypeMatch | None:
        """Have MaxMatch judge what the sources of the columns fill."""
        composed = self._to_nearest
        route = composed.route
        unwritten: tuple[Path, ...]
        if may_skip_steps and self._steps_only_copy(plan):
            route = ()
            unwritten = ()
        elif _one_route_fills_all(route, plan):
            plan = FormatPlan(plan.record, plan.sources, route, RouteEnd(composed.record, composed.effects))
            unwritten = unwritten_paths(composed.effects, composed.record)
        else:
            unwritten = tuple(plan.unwritten)

        reached = route[-1].target if route else self.key
        candidate = self.scorer.matcher.compare(reached, self._find_filled_type(plan, route, unwritten), self.wanted)
        if candidate is None:
            return None
        return TypeMatch(replace(candidate, hops=len(route)), plan, self.binding, route, unwritten)

    def _steps_only_copy(self, plan: FormatPlan) -> bool:
        """The step from `{id, host}` to `{id}` need not run, since the stored `id` fills the column.

        It must run if it gives the type another name, or if it is the reader's own and leaves a field empty.
        """
        composed = self._to_nearest
        renames_type = self.reader.policy.same_name and plan.record.name != composed.record.name
        empties_on_purpose = bool(plan.unwritten) and not self.scorer.counts_unwritten(composed.route)
        return plan.is_direct and not renames_type and not empties_on_purpose

    def _find_filled_type(self, plan: FormatPlan, route: Route, unwritten: tuple[Path, ...]) -> Record:
        """Return the type that MaxMatch compares with the wanted one: `{m}` for records `{cm}` with a step to it.

        If all columns are bound to the version at the end of the route, it is that version's type. Otherwise it is the
        stored type with the fields that steps fill. Either loses the empty fields that count as missing.
        """
        composed = self._to_nearest
        has_one_version = all(version is self.binding.nearest for version in self.binding.references.values())
        if route and has_one_version and not self._is_joined:
            filled = composed.record
        else:
            filled = _with_name(plan.reached, composed.record.name)
        if unwritten and (self.scorer.counts_unwritten(route, is_joined=self._is_joined) or not composed.can_run):
            return without_fields(filled, unwritten)
        return filled

    # Stage 2

    def _names_may_do_better(self, match: TypeMatch) -> bool:
        """Records `{id, host}` have `host`, even if their step to a wanted `{id, host, zone}` forgets to copy it.

        A sparse match is worth a second try if any stored field has a wanted name. An accepted one is, if its steps
        are derived, or if the stored fields are just the wanted ones.
        """
        stored = self.scorer.matcher.compare(self.key, self.route_finder.direct.record, self.wanted)
        if stored is None or not match.route:
            return False
        if match.is_sparse:
            return stored.comparison.mismatch_ratio != 1
        return match.is_derived or stored.comparison.is_perfect

    # Stage 3

    def _relative_needs_no_threshold(self, match: TypeMatch) -> bool:
        """Version 1, `{id}`, reaches version 9 with its ten fields, although nine of them stay empty.

        That takes declared steps that can run and that fill some field, and a reader who has set no threshold.
        """
        if self.reader.has_threshold or self.reader.policy.mismatch_threshold != PAPER.mismatch_threshold:
            return False
        is_relative = self.binding.is_related and not self._is_joined
        return is_relative and self._to_nearest.can_run and match.candidate.comparison.mismatch_ratio < 1


def _one_route_fills_all(route: Route, plan: FormatPlan) -> bool:
    """If each column comes by the same steps, as `m` from `{cm}` does, these steps run as one program."""
    return bool(route) and all(source.route is route for source in plan.sources.values())


def _fills_exactly(record: Record, reference: Record, path: Path) -> bool:
    """A float64 does not pass by name into a float32: 0.1 would be an error there, where a step gives the nearest.

    The same holds for a decimal with more digits after the point.
    """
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
