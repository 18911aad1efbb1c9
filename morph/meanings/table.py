"""`MeaningTable`: what each field of each version means, as `factor * root + offset`.

A step that links two fields (`links`) gives them one root. Any other computation begins a new root. Two fields mean
the same if their entries are equal. Here `size` is renamed and scaled, and then restored; `load` is scaled for good;
and version 2 lacks `note`:

>>> from ecode.types import FLOAT64, Field, record
>>> names = {"v1": "size load note", "v2": "half load", "v3": "size load note"}
>>> types = {key: record("node", [Field(name, FLOAT64) for name in names[key].split()]) for key in names}
>>> route = (
...     Transform("v3", "v2", "old.half = new.size / 2; old.load = new.load / 100;"),
...     Transform("v2", "v1", "old.size = new.half * 2; old.load = new.load;"),
... )
>>> meanings = MeaningTable(TransformGraph(types, route), {}).along(route)
>>> for name in names["v1"].split():
...     print(name, meanings.compare((name,)).equivalence.name)
size SAME
load REDEFINED
note INTERRUPTED

Fields with different roots may still be one, as after `x * x` and `sqrt(x)`. Where release 1.5.0 took them for one
(`frozen`), that claim is tried on values (`trials`). The table adds no claim of its own.

The methods that begin with `seems` give such a claim untried. They keep the choices of that release; no value
may pass on their word alone.
"""

from __future__ import annotations

from collections.abc import Collection, Hashable, Iterable, Mapping
from dataclasses import dataclass, field
from itertools import count
from typing import NamedTuple

from morph.effects import Copy, program_to_value_effects
from morph.errors import MorphError
from morph.meanings.frozen import Equivalence as Equivalence
from morph.meanings.frozen import GuessedLink as GuessedLink
from morph.meanings.frozen import guess_equivalence, guess_equivalences, guess_links, seems_same, seems_to_arrive
from morph.meanings.links import MAX_ROUNDING, FieldLink, link_step
from morph.meanings.trials import TrialResult, try_route
from morph.shortform.factors import SAME, Scale
from morph.transforms import Key, Route, Transform, TransformGraph
from morph.units import Path, record_to_leaves


class FieldMeaning(NamedTuple):
    """
    Attributes:
        root: the number of the quantity that the field is a linear function of.
        scale: that function, with the constants of the steps as they are written.
        limit: a number that changes at each step which may replace some values of the field.
    """

    root: int
    scale: Scale = SAME
    limit: int = 0


class FieldVerdict(NamedTuple):
    """
    Attributes:
        is_partial: whether the steps are not shown to keep all values. They keep only some, or could not be tried.
    """

    equivalence: Equivalence
    is_partial: bool = False


UNREFUTED = (Equivalence.SAME, Equivalence.INTERRUPTED, Equivalence.REBUILT)
"""The equivalences of the fields that no step is known to redefine."""
_SAME = FieldVerdict(Equivalence.SAME)
_REDEFINED = FieldVerdict(Equivalence.REDEFINED)


@dataclass(eq=False, slots=True)
class _Row:
    """The meanings of one version's fields, and the rows to which steps have led from it."""

    meanings: Mapping[Path, FieldMeaning]
    neighbours: dict[Transform, _Row] = field(default_factory=dict)


class MeaningTable:
    """The meanings in one history. Each step is entered once, when a route first takes it.

    A version has further rows if a second program or a second route leads to it, since these need not agree.

    Args:
        versions: the version of each format.
    """

    def __init__(self, graph: TransformGraph, versions: Mapping[Key, Hashable]) -> None:
        self.graph = graph
        self._versions = versions
        self._rows: dict[Hashable, _Row] = {}
        self._links: dict[Transform, Mapping[Path, FieldLink]] = {}
        self._numbers = count(1)

    def __reduce__(self) -> tuple[object, ...]:
        """The rows are made again, since their chain may be longer than pickle can follow."""
        return MeaningTable, (self.graph, self._versions)

    def along(self, route: Route) -> RouteMeanings:
        """Look up both ends of a route that has a step. Raises what `TransformGraph.effects` raises."""
        if self._locate(route[0].source) in self._rows:
            start, end = self._walk(route)
        else:  # many routes end at the reader's version, so the table grows from there
            end, start = self._walk(tuple(step.invert() for step in reversed(route)))
        return RouteMeanings(self, route, start.meanings, end.meanings)

    def find_changes(
        self, route: Route, paths: Iterable[Path] | None = None, unchanged: Collection[Equivalence] = UNREFUTED
    ) -> list[Path]:
        """List the fields at both ends of a route, all or among some, that are not shown to keep their meaning.

        Args:
            unchanged: the equivalences that count as the same meaning.
        """
        if not route:
            return []
        first = record_to_leaves(self.graph.known(route[0].source))
        last = record_to_leaves(self.graph.known(route[-1].target))
        shared = [path for path in (last if paths is None else paths) if path in first and path in last]
        if not shared:
            return []
        try:
            verdicts = map(self.along(route).compare, shared)
            pairs = zip(shared, verdicts, strict=True)
            return [path for path, verdict in pairs if verdict.is_partial or verdict.equivalence not in unchanged]
        except MorphError:
            return shared

    def find_links(self, step: Transform) -> Mapping[Path, FieldLink]:
        """Return the proven links of a step, and the seeming changes of storage that a trial confirms."""
        if step not in self._links:
            if step.is_derived:
                down = self.find_links(step.invert())
                self._links[step] = {link.path: link.reverse(origin) for origin, link in down.items()}
            else:
                self._links[step] = _confirm_links(self.graph, step)
        return self._links[step]

    def check_step(self, step: Transform, origin: Path, path: Path) -> TrialResult:
        """Check that one step changes only the name, the storage or the unit of a field."""
        link = self.find_links(step).get(origin)
        if link is None or link.path != path:
            return try_route(self.graph, (step,), origin, path) or TrialResult.HOLDS
        is_kept = link.find_conversion() is not None if link.units else link.scale == SAME
        return TrialResult.HOLDS if is_kept else TrialResult.FAILS

    def list_changed(self, step: Transform) -> list[Path]:
        """List the fields on both sides of a step of which it changes more than the storage or the unit."""
        guess = guess_links(self.graph, step)
        shared = (path for path in guess.after if path in guess.before)
        return [
            path for path in shared if guess.changes(path) or self.check_step(step, path, path) > TrialResult.REPLACES
        ]

    def find_seeming_links(self, step: Transform) -> Mapping[Path, GuessedLink]:
        """Return the links that the code of a step suggests, proven or not, to describe the step to people."""
        return guess_links(self.graph, step).links

    def seems_same(self, route: Route) -> bool:
        """Whether no step of a route plainly gives a name another meaning."""
        return seems_same(self.graph, route)

    def seems_idle(self, route: Route) -> bool:
        """Whether a route seems neither to redefine nor to rebuild any field that both its ends have."""
        return guess_equivalences(self.graph, route) <= {Equivalence.SAME, Equivalence.INTERRUPTED}

    def seems_to_arrive(self, route: Route, origin: Path, path: Path) -> bool:
        """Whether a route seems only to rename or retype the field `origin` to the field `path`."""
        return seems_to_arrive(self.graph, route, origin, path)

    def _locate(self, key: Key) -> Hashable:
        """An intermediate schema belongs to no version."""
        return self._versions.get(key, key)

    def _walk(self, route: Route) -> tuple[_Row, _Row]:
        """Return the rows at both ends of a route, and add those on the way that the table lacks."""
        key = route[0].source
        start = row = self._rows.get(self._locate(key)) or self._add_row(key, {})
        for step in route:
            row = row.neighbours.get(step) or self._take_step(row, step)
        return start, row

    def _take_step(self, row: _Row, step: Transform) -> _Row:
        links = self.find_links(step)
        carried = ((link, row.meanings[path]) for path, link in links.items() if path in row.meanings)
        following = self._add_row(step.target, {link.path: self._follow(meaning, link) for link, meaning in carried})
        following.neighbours[step.invert()] = row
        row.neighbours[step] = following
        return following

    def _follow(self, meaning: FieldMeaning, link: FieldLink) -> FieldMeaning:
        if link.scale is SAME and not link.may_limit:
            return meaning
        limit = next(self._numbers) if link.may_limit else meaning.limit
        return FieldMeaning(meaning.root, meaning.scale.then(link.scale), limit)

    def _add_row(self, key: Key, linked: Mapping[Path, FieldMeaning]) -> _Row:
        fields = record_to_leaves(self.graph.known(key))
        row = _Row({path: linked.get(path) or FieldMeaning(next(self._numbers)) for path in fields})
        self._rows.setdefault(self._locate(key), row)
        return row


def _confirm_links(graph: TransformGraph, step: Transform) -> dict[Path, FieldLink]:
    links = dict(link_step(graph, step))
    linked = {link.path for link in links.values()}
    for origin, guess in guess_links(graph, step).links.items():
        seems_copy = (guess.factor, guess.offset) == (1, 0) and not any(guess.units)
        if seems_copy and origin not in links and guess.path not in linked:
            result = try_route(graph, (step,), origin, guess.path)
            if result in (TrialResult.HOLDS, TrialResult.REPLACES):
                links[origin] = FieldLink(guess.path, may_limit=result is TrialResult.REPLACES)
    return links


def _only_casts(graph: TransformGraph, step: Transform, path: Path) -> bool:
    """Whether a step gives a field its own value, at most through a narrower type, and keeps all that it notes."""
    written = step.invert() if step.is_derived else step
    ends = (record_to_leaves(graph.known(key)).get(path) for key in (step.source, step.target))
    sorts = {end and (end.notes.units, end.notes.logical, end.notes.symbols) for end in ends}
    return len(sorts) == 1 and program_to_value_effects(graph.program(written)).get(path) == Copy(path)


@dataclass(frozen=True, slots=True)
class RouteMeanings:
    """The entries at both ends of a route. Its methods raise what `TransformGraph.effects` raises."""

    table: MeaningTable
    route: Route
    start: Mapping[Path, FieldMeaning]
    end: Mapping[Path, FieldMeaning]

    def compare(self, path: Path) -> FieldVerdict:
        """Say whether a name has one meaning at both ends."""
        if self._share_root(path, path):
            return _SAME if self._share_scale(path, path) else _REDEFINED
        guess = guess_equivalence(self.table.graph, self.route, path)
        if guess is Equivalence.REDEFINED:
            return self._compare_casts(path)
        result = self._try(path, path) if self._claims_sameness(guess) else None
        if result is None:
            result = self._check_steps(path)
        elif result is TrialResult.PARTIAL and guess is Equivalence.SAME:
            result = min(result, self._check_steps(path))  # an `upgrade` may have declared the step that limits it
        return (
            _REDEFINED if result is TrialResult.FAILS else FieldVerdict(guess, is_partial=result > TrialResult.REPLACES)
        )

    def _compare_casts(self, path: Path) -> FieldVerdict:
        """A test for null hides a cast from the guess, which takes it for a copy that may keep only a range."""
        only_casts = all(_only_casts(self.table.graph, step, path) for step in self.route)
        if only_casts and self._try(path, path) is TrialResult.PARTIAL:
            return FieldVerdict(Equivalence.SAME, is_partial=True)
        return _REDEFINED

    def find_original(self, path: Path, candidates: Iterable[Path]) -> Path | None:
        """Find the candidate that the route only renames or retypes to the field `path`."""
        return next((origin for origin in sorted(candidates) if self._arrives(origin, path)), None)

    def limits(self, path: Path) -> bool:
        """Whether written steps replace some values of a field that keeps its meaning, as by saturation."""
        if any(step.is_derived for step in self.route):
            return False
        if self._share_root(path, path) and self.start[path].limit == self.end[path].limit:
            return False
        return self._try(path, path) in (TrialResult.REPLACES, TrialResult.PARTIAL, TrialResult.FAILS)

    def _arrives(self, origin: Path, path: Path) -> bool:
        if self._share_root(origin, path):
            return self._share_scale(origin, path)
        if not self.table.seems_to_arrive(self.route, origin, path):
            return False
        return (self._try(origin, path) or self._check_steps(origin)) <= TrialResult.REPLACES

    def _share_root(self, origin: Path, path: Path) -> bool:
        return origin in self.start and path in self.end and self.start[origin].root == self.end[path].root

    def _share_scale(self, origin: Path, path: Path) -> bool:
        """Whether the scales cancel exactly, or would if each conversion of units had its exact constants."""
        if self.start[origin].scale == self.end[path].scale:
            return True
        written = self.start[origin].scale.invert().then(self.end[path].scale)
        if abs(written.offset) >= MAX_ROUNDING or not 1 - MAX_ROUNDING <= written.factor <= 1 / (1 - MAX_ROUNDING):
            return False
        exact = SAME
        for step in self.route:
            link = self.table.find_links(step)[origin]
            exact = exact.then(link.find_conversion() or link.scale)
            origin = link.path
        return exact == SAME

    def _claims_sameness(self, guess: Equivalence) -> bool:
        """Whether a guess says that the steps give the values back, as a change and its rollback would."""
        if guess is Equivalence.REBUILT:
            return len(self.route) == 2 or self.start.keys() == self.end.keys()
        return guess is Equivalence.SAME

    def _try(self, origin: Path, path: Path) -> TrialResult | None:
        return (
            try_route(self.table.graph, self.route, origin, path) if origin in self.start and path in self.end else None
        )

    def _check_steps(self, origin: Path) -> TrialResult:
        """Where the whole route shows nothing, as across a gap, check each step that seems to keep the field."""
        worst = TrialResult.HOLDS
        current = origin
        for step in self.route:
            link = guess_links(self.table.graph, step).links.get(current)
            if link is not None and link.keeps(link.path):
                worst = max(worst, self.table.check_step(step, current, link.path))
            current = origin if link is None else link.path
        return worst
