"""Runs the stages of planning for each format. `morph.planning` states them, with an example.

There are three kinds of reader. Only the second can reject a format.

1. One has a stored schema, whose columns are *pinned* to the fields of certain versions for good (`_plan_pins`).
2. One names record types, among which MaxMatch chooses (`_plan_types`).
3. One wants a table with the fields of all versions that it reads (`_plan_table`).
"""

from __future__ import annotations

from collections.abc import Mapping
from functools import cached_property
from typing import NamedTuple

from ecode.types import Record
from morph.errors import Problem
from morph.field_map import fills_by_name
from morph.history import History
from morph.planning.binding import Binder, BoundColumns
from morph.planning.columns import fold, record_to_folded
from morph.planning.flaws import FlawedStepError
from morph.planning.format_plan import FormatPlan
from morph.planning.padded import has_padding
from morph.planning.pins import PinnedSources
from morph.planning.reader import ReaderSpec
from morph.planning.routes import RouteFinder
from morph.planning.scoring import MAX_CANDIDATES, NO_PROBLEMS, Scorer
from morph.planning.sources import Fits, SourceFinder
from morph.planning.type_choice import TypeChooser
from morph.resolution import Rejection, Resolution
from morph.transforms import Key, Transform, find_damage, find_priors
from morph.twins import has_null_elements
from morph.units import record_to_fields


class Decision(NamedTuple):
    """All that the planner has decided about one format.

    Attributes:
        plan: the source of each column. A rejected format has the plan for the nearest type.
        problems: the flawed steps and the conflicts that may bear on the plan.
        answer: MaxMatch's choice among the reader's types; None for a table, which rejects nothing.
        flaws: the steps that routes have met, and that must not run.
    """

    plan: FormatPlan
    binding: BoundColumns
    problems: tuple[Problem, ...]
    answer: Resolution | Rejection | None = None
    flaws: tuple[FlawedStepError, ...] = ()


class FormatPlanner:
    """Plans the formats of a history for one reader, and keeps the results.

    Args:
        fits: whether one column of a table can hold two fields.
        table: the types of the table's columns, once they are known.
    """

    def __init__(
        self, history: History, reader: ReaderSpec, fits: Fits = fills_by_name, table: Record | None = None
    ) -> None:
        self.history = history
        self.binder = Binder(history, reader)
        self._graph = history.graph
        self._reader = reader
        self._fits = fits
        self._table = table
        self._scorer = Scorer(dict(reader.types), history.graph, reader.policy, reader.units, lambda: history.labels)
        self._decisions: dict[tuple[Key, frozenset[Transform]], Decision] = {}

    def plan(self, key: Key, unrunnable: Mapping[Transform, Problem] = NO_PROBLEMS) -> Decision:
        """Plan a format, avoiding flawed steps and those that the caller cannot run. Raises MORPH_TOO_COMPLEX."""
        case = key, frozenset(unrunnable)
        flaws = {step: FlawedStepError(step, problem, is_refused=False) for step, problem in unrunnable.items()}
        while case not in self._decisions:
            try:
                self._decisions[case] = self._plan_around(key, flaws)._replace(flaws=tuple(flaws.values()))
            except FlawedStepError as flaw:  # a flaw shows only when a route takes the step
                flaws[flaw.transform] = flaw
        return self._decisions[case]

    def _plan_around(self, key: Key, flaws: Mapping[Transform, FlawedStepError]) -> Decision:
        entry = self.binder.joiner.find_entry(key)
        route_finder = RouteFinder(self.history, key, entry, self._named, flaws, self._reader.policy.max_cost)
        problems = tuple(flaw.problem for flaw in flaws.values())
        if self._reader.pins:
            return self._plan_pins(key, route_finder, problems)
        if self._reader.types:
            return self._plan_types(key, route_finder, problems)
        return self._plan_table(key, route_finder, problems)

    @cached_property
    def _named(self) -> set[Key]:
        """The formats whose code wins if several carry code for one step.

        These are the formats that the reader names by ID or whose channel it reads, and their ancestors. Of a version
        that it names otherwise, only the ancestors count, since the name means any of that version's formats.
        """
        parents = (step.target for _, key in self._reader.named for step in self._graph.transforms_of(key))
        return set(find_priors(self._graph, [*self._reader.chosen, *parents, *filter(None, [self._reader.channel])]))

    def _plan_table(self, key: Key, route_finder: RouteFinder, problems: tuple[Problem, ...]) -> Decision:
        reader = self._reader
        record = route_finder.direct.record
        binding = self.binder.bind(None, route_finder.routes, key)
        references = binding.references
        # To infer the types of columns, it suffices to plan the format's own fields, in any letter case. But an array
        # with null elements passes them on to the columns that steps make of it, whose types must then allow them.
        # So must those of the arrays that steps pad.
        has_nulls = any(map(has_null_elements, record_to_fields(record).values()))
        if reader.is_inferring and not (has_nulls or self._has_padding):
            stored = record_to_folded(record)
            references = {path: version for path, version in references.items() if fold(path) in stored}
        finder = SourceFinder(self._graph, route_finder, self._fits, self._table, is_table=True)
        plan = FormatPlan(record, finder.find(references))

        # A broken step matters only if it may be why a named column, or a version with records, is out of reach.
        versions = map(self.history.version_of, reader.read)
        if reader.columns is not None or any(version not in route_finder.routes for version in versions):
            problems += self._find_problems(key, route_finder)
        return Decision(plan, binding, (*problems, *route_finder.find_conflicts()))

    def _plan_pins(self, key: Key, route_finder: RouteFinder, problems: tuple[Problem, ...]) -> Decision:
        pins = self._reader.pins
        version_of = self.history.version_of
        sources = PinnedSources(self.history, self.binder, route_finder, key, self._table).find(pins)
        binding = BoundColumns({pin.column: version_of(pin.key) for pin in pins}, version_of(key))
        problems += (*self._find_problems(key, route_finder), *route_finder.find_conflicts())
        return Decision(FormatPlan(route_finder.direct.record, sources), binding, problems)

    def _plan_types(self, key: Key, route_finder: RouteFinder, problems: tuple[Problem, ...]) -> Decision:
        chooser = TypeChooser(key, self._reader, self.binder, self._scorer, route_finder)
        matches = chooser.list_matches()
        candidates = chooser.list_candidates(matches)
        needs_no_step = matches and not matches[0].route and candidates[0].comparison.is_perfect
        if not needs_no_step:
            problems = self._find_problems(key, route_finder) + problems
        problems += tuple(route_finder.find_conflicts())

        if matches:
            _, plan, binding, route, unwritten = matches[0]
        else:  # no version has the name of a wanted type
            plan = FormatPlan(route_finder.direct.record)
            binding = BoundColumns({}, next(iter(route_finder.routes)))
            route = ()
            unwritten = ()
        kept = candidates[:MAX_CANDIDATES]
        donors = (version.key for version in binding.references.values())
        answer = self._scorer.answer(key, kept, len(candidates) - len(kept), problems, route, unwritten, donors)
        return Decision(plan, binding, problems, self._scorer.with_versions(answer))

    def _find_problems(self, key: Key, route_finder: RouteFinder) -> tuple[Problem, ...]:
        """Report what is damaged or missing on the written steps that lead on from a format."""
        if not self._has_damage:
            return ()
        written = (route for route in route_finder.routes.values() if route and not route[0].is_derived)
        return find_damage(self._graph, {key, *(route[-1].target for route in written)})

    @cached_property
    def _has_padding(self) -> bool:
        return has_padding(self.history)

    @cached_property
    def _has_damage(self) -> bool:
        return bool(find_damage(self._graph, self._graph.keys))
