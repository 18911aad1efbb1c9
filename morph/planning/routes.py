"""Finds the routes from one format to its related versions, and composes the effects of their steps.

A *step* is a transform between two neighbouring versions. A sender writes the step down to the older version, and the
step up is *derived* from it. A *route* is a sequence of steps. `RouteFinder` does three things for a version:

1. It takes the route that the history offers, around the steps that are known to be flawed (`flaws`).
2. It cuts out the parts that return to the type at which they began, and change nothing (`rollbacks`).
3. It composes the effects of the remaining steps. The results form a tree, so routes that begin alike share the work.

If that route leaves a field empty, others may fill it: `between_equals`, `through_upgrade` and `around_link`. A *link*
is the step that a reader's entries without `from` and `to` make between two *families*, which are groups of
related versions.

Here a length is in metres in version 1, in centimetres in version 2, and in millimetres in version 3:

>>> from ecode.types import FLOAT64, Field, record
>>> from morph.transforms import TransformGraph
>>> fields = {"v1": "m", "v2": "cm", "v3": "mm"}
>>> types = {key: record("way", [Field(name, FLOAT64)]) for key, name in fields.items()}
>>> steps = [Transform("v3", "v2", "old.cm = new.mm / 10;"), Transform("v2", "v1", "old.m = new.cm / 100;")]
>>> history = History(TransformGraph(types, steps))
>>> finder = RouteFinder(history, "v3", entry=(), named=(), flaws={}, max_cost=1000)
>>> composed = finder.to(history.version_of("v1"))
>>> print(*composed.route, composed.effects[("m",)], sep="; ")
v3 -> v2; v2 -> v1; 0.001 * mm
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass, field, replace
from functools import cached_property, partial

from ecode.types import Record
from morph.effects import Effects, Unwritten, compose_effects, effect_at, programs_to_effects
from morph.errors import MorphError, Problem
from morph.history import History
from morph.meanings.trials import TrialResult
from morph.planning.conflicts import find_carrier, find_circle_conflicts, find_code_conflict
from morph.planning.flaws import FlawedStepError, compile_step
from morph.planning.rollbacks import crosses_rollback, cut_idle_loops, judge_jumps
from morph.transforms import WAYPOINT, Key, Route, Transform, is_in_link
from morph.units import Path, record_to_fields
from morph.versions import Version


@dataclass(slots=True)
class ComposedRoute:
    """A route with the record type at its end, and its effects; an empty route has none.

    Attributes:
        is_detour: whether it goes both down and up in the history, crosses a rollback, or begins with an `entry`.
            A version on such a route may lack a field that both ends have, so planning may copy that field by name.
        can_run: whether none of its steps is flawed. Otherwise it gives only copies and linear functions, which the
            decoder applies without running a program.
        extensions: the routes that are one step longer, by the identity of that step.
    """

    route: Route
    record: Record
    effects: Effects
    is_detour: bool = False
    can_run: bool = True
    extensions: dict[int, ComposedRoute] = field(default_factory=dict, repr=False)


class RouteFinder:
    """Composes the routes that start at one format.

    Args:
        key: the format of the records.
        entry: empty, unless no transform links the format to the history. Then it is the step to the most similar
            version (see `joining`), with which every route begins.
        named: the formats that the reader names, with those that they evolved from. If several formats carry code for
            the same step, the code of these is preferred.
        flaws: the steps that must not run, as far as they are known. Those that are also *refused* may not even lie
            on a route.
        max_cost: the number of operations that the reader allows a step.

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
        self.meanings = history.meanings
        self.entry = entry
        self._named = named
        self._flaws = flaws
        self._compile_step = partial(compile_step, history.graph, max_cost=max_cost, known=flaws)
        self._start = entry[-1].target if entry else key
        self.routes = history.find_routes(self._start, flaws, named)
        if flaws:  # where there is no way around it, a step that cannot run still says what its fields mean
            refused = [step for step, flaw in flaws.items() if flaw.is_refused]
            self.routes = history.find_routes(self._start, refused, named) | self.routes
        self.direct = ComposedRoute((), self._graph.known(key), {}, is_detour=bool(entry))
        self._by_version: dict[Version, ComposedRoute] = {}
        self._shortcuts: dict[Version, ComposedRoute] = {}
        """The routes without their idle loops, where only some columns may take them."""

    def to(self, version: Version) -> ComposedRoute:
        """Return the composed route to a related version. Raises FlawedStepError, MORPH_TOO_COMPLEX."""
        if version not in self._by_version:
            has_rollbacks = self._history.has_rollbacks
            composed = self._around_loops(version) if has_rollbacks else self._compose(self.routes[version])
            self._by_version[version] = composed
        return self._by_version[version]

    def version_of(self, key: Key) -> Version:
        return self._history.version_of(key)

    def to_field(self, version: Version, path: Path) -> ComposedRoute:
        """Return the route to one field of a version. It skips the loops that change only other fields."""
        composed = self.to(version)
        shortcut = self._shortcuts.get(version)
        return shortcut if shortcut and self.judge(shortcut, version, path) is TrialResult.HOLDS else composed

    def judge(self, shortcut: ComposedRoute, version: Version, path: Path) -> TrialResult:
        """Check that the steps which a shortcut skips change no value of a field, or with the empty path of any."""
        return judge_jumps(self._history, self._start, shortcut.route[len(self.entry) :], version.key, path)

    def _around_loops(self, version: Version) -> ComposedRoute:
        route = self.routes[version]
        is_detour = crosses_rollback(self._history, route)

        def compose(steps: Route) -> ComposedRoute:
            return replace(self._compose(steps), is_detour=True) if is_detour else self._compose(steps)

        shorter = cut_idle_loops(self._history, route, self._compile_step)
        shortcut = compose(shorter)
        if len(shorter) == len(route) or self.judge(shortcut, version, ()) is TrialResult.HOLDS:
            return shortcut
        self._shortcuts[version] = shortcut
        return compose(route)

    def between_equals(self, version: Version) -> ComposedRoute | None:
        """Return a shortcut to a version, on which a rollback counts as the version that it restores.

        If version 4 restores version 2, its records reach version 1 by the step of version 2. They then keep the
        fields that version 3 lacks. The result is None without rollbacks, or if the shortcut has no step.
        """
        route = self._merged_routes.get(version) if self._history.has_rollbacks else None
        return self._compose(route) if route else None

    @cached_property
    def _merged_routes(self) -> dict[Version, Route]:
        return self._history.find_routes(self._start, self._flaws, self._named, merges_equals=True)

    def around_link(self, version: Version, path: Path) -> ComposedRoute | None:
        """Return a route that fills a field of a version by means of the steps that its link skips, if there is one.

        Type 4 may be linked straight to type 1, although only the step from 3 to 2 computes one of the fields of 1.
        """
        for head, tail in self.list_skipped(version):
            entered = self._graph.known(next(filter(is_in_link, reversed(head))).target)
            with suppress(MorphError):  # the records of the types on that route report it
                needs_steps = effect_at(self._graph.effects(tail), path).sources - record_to_fields(entered).keys()
                if needs_steps and effect_at(self._graph.effects((*head, *tail)), path).sources:
                    return self._compose((*head, *tail))
        return None

    def through_upgrade(self, version: Version, path: Path) -> ComposedRoute | None:
        """Return a route on which an `upgrade` fills a field that the inverse of a direct step leaves empty.

        Version 3 may have steps to both 2 and 1. Its `upgrade` for the first then serves the records of 1 too.
        """
        for step in self.routes.get(version, ()):
            if (
                is_in_link(step)
                or not step.is_derived
                or len(self._graph.transforms_of(step.target)) < 2
                or ".".join(path) in dict(step.upgrade)
            ):
                continue
            avoided = [*self._flaws, step, *self._history.find_rivals(step)]
            route = self._history.find_routes(self._start, avoided, self._named).get(version, ())
            if all(hop.is_derived for hop in route) and any(hop.upgrade for hop in route):
                with suppress(MorphError):  # the records of the types on that route report it
                    effect = effect_at(self._graph.effects(route), path)
                    if not isinstance(effect, Unwritten):
                        return self._compose(route)
        return None

    def list_skipped(self, version: Version) -> Iterator[tuple[Route, Route]]:
        """If the route to a version takes a link (`evolution.links`), list those through a third family of versions.

        Each has two parts: up to the last declared step in that family, and the rest.
        """
        if any(map(is_in_link, self.routes.get(version, ()))):
            for head, tails in self._link_starts:
                if (tail := tails.get(version)) and is_in_link(tail[0]):
                    yield head, tail

    @cached_property
    def _link_starts(self) -> list[tuple[Route, dict[Version, Route]]]:
        """The routes through a link and then declared steps to another link, each with the routes from there."""
        return [
            (route, self._history.find_routes(route[-1].target, self._flaws, self._named))
            for version, route in self.routes.items()
            if self._history.has_link(version) and any(map(is_in_link, route)) and not is_in_link(route[-1])
        ]

    def find_conflicts(self) -> Iterator[Problem]:
        """Report the steps taken so far for which formats carry different code, and cycles that redefine a field."""
        yield from find_circle_conflicts(self._history, self._start)
        waiting = [self.direct]
        for composed in waiting:  # grows while it is walked
            reached = composed.route[-1].target if composed.route else self._start
            for extension in composed.extensions.values():
                waiting.append(extension)
                step = extension.route[-1]
                if not self._is_settled(step, reached) and (conflict := find_code_conflict(self._history, step)):
                    yield conflict

    def _is_settled(self, step: Transform, reached: Key) -> bool:
        """Whether a step's code is the right one for a record of the format `reached`, whatever other formats carry."""
        carrier = find_carrier(step)
        is_readers_choice = step.is_own or carrier in self._named
        comes_with_record = carrier == reached or step in self.entry
        return is_readers_choice or comes_with_record

    def _compose(self, route: Route) -> ComposedRoute:
        """Walk down the tree of composed routes, and add the nodes that it lacks."""
        composed = self.direct
        for step in (*self.entry, *route):
            extension = composed.extensions.get(id(step))
            if extension is None:
                extension = self._extend(composed, step)
                composed.extensions[id(step)] = extension
            composed = extension
        return composed

    def _extend(self, composed: ComposedRoute, step: Transform) -> ComposedRoute:
        program = self._compile_step(step)
        route = (*composed.route, step)
        # A step may be split into parts, with intermediate schemas between them. Its first part gives its direction.
        starts_at_version = not step.source.startswith(WAYPOINT)
        changes_direction = starts_at_version and step.is_derived != route[0].is_derived
        is_flawed = bool(self._flaws) and step in self._flaws  # Hashing a step is slow, and flaws are rare.
        return ComposedRoute(
            route,
            record=self._graph.known(step.target),
            effects=compose_effects(composed.effects, program) if composed.route else programs_to_effects([program]),
            is_detour=composed.is_detour or changes_direction,
            can_run=composed.can_run and not is_flawed,
        )
