"""Finds the source of each bound column for the records of one format.

The *bound* field is the one that the column shows; the *stored* field is the format's field of the same name, if it has
one. `SourceFinder.find_one` takes the first of these that applies:

1. The stored field, if the route to the bound version copies it unchanged.
2. The stored field, if the table of meanings says that it is the same at both ends of the route (`_pass_by_name`).
3. The effect of the route, such as `1.8 * temp + 32`. A mere copy bypasses narrower types on the way, so an int64
   that was an int16 in the bound version reaches an int64 column whole.
4. If that route leaves the field empty, the effect of one that goes around a rollback or a link.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping
from dataclasses import dataclass

from ecode.types import Basic, Field, Kind, Record, references
from morph.comparison.convertible import shape
from morph.effects import Computed, Copy, Effect, Linear, Unwritten, effect_at, effect_to_assignment, find_exact_source
from morph.grafts import Donor, graft
from morph.linear import Operation, may_lose
from morph.meanings.frozen import Equivalence, guess_equivalence
from morph.meanings.links import is_dropped
from morph.meanings.trials import TrialResult
from morph.planning.columns import field_to_kind, fold, record_to_folded
from morph.planning.format_plan import ColumnSource
from morph.planning.routes import ComposedRoute, RouteFinder
from morph.shortform.numbers import count_decimals
from morph.transforms import Route, TransformGraph, is_in_link
from morph.units import Path, record_to_fields, record_to_leaves, units_differ, units_match
from morph.versions import Version, record_to_shape

Fits = Callable[[Record, Record, Path], bool]
"""Whether a field of the first record type can fill a column that is bound to the same path in the second."""


@dataclass
class SourceFinder:
    """Finds sources along the routes of one format.

    Attributes:
        columns: the types of the columns, as far as they are known.
        prefers_stored: whether a field that keeps its meaning passes by name on any route, and not only on a detour.
        asked: for a table, the columns that the user named, in lower case; the others are optional.
        refuted: the columns of a reader's type so far that only seemed to keep their meaning.
    """

    graph: TransformGraph
    route_finder: RouteFinder
    fits: Fits
    columns: Record | None
    prefers_stored: bool
    asked: Collection[Path] | None = None

    def __post_init__(self) -> None:
        self._record = self.route_finder.direct.record
        self._stored = record_to_fields(self._record)
        self.refuted: set[Path] = set()

    def find(self, versions: Mapping[Path, Version]) -> dict[Path, ColumnSource]:
        """Find the sources of columns, given the version of each. Raises what `RouteFinder.to` raises."""
        sources: dict[Path, ColumnSource] = {}
        split_structures: set[Path] = {()}  # each of their parts has a source of its own
        for path, version in versions.items():
            if path[:-1] not in split_structures:
                continue
            reference = self.route_finder.to(version).record
            bound = record_to_fields(reference).get(path)
            if bound is None:
                continue
            stored = self._stored.get(path)
            is_structure = path not in record_to_leaves(reference)
            if is_structure and (stored is None or field_to_kind(stored) == field_to_kind(bound)):
                split_structures.add(path)
            else:
                sources[path] = self.find_one(path, version, path)
        return sources

    def find_one(self, path: Path, version: Version, column: Path) -> ColumnSource:
        """Find the source of a column that shows the field `path` of a version as a whole."""
        composed = self.route_finder.to_field(version, path)
        if not composed.route:
            return ColumnSource(Copy(path), ())
        stored = self._stored.get(path)
        bound = record_to_fields(composed.record)[path]
        effect = _find_effect(composed, path)
        if stored is not None:
            if isinstance(effect, Copy) and effect.source == path and _is_kept(effect, stored, bound):
                return ColumnSource(effect, composed.route if composed.can_run else ())
            if by_name := self._pass_by_name(path, composed, effect, stored, bound):
                return by_name

        # After a rollback, another version of the same type may have a route that does not lose the field.
        is_assumed = False
        if not effect.sources and (shortcut := self.route_finder.between_equals(version)):
            better = _find_effect(shortcut, path)
            fills_more = better.sources or (isinstance(effect, Unwritten) and isinstance(better, Computed))
            if fills_more and (result := self.route_finder.judge(shortcut, version, path)) is not TrialResult.FAILS:
                composed = shortcut
                effect = better
                is_assumed = result is TrialResult.PARTIAL
        if stored is None and not effect.sources and self._takes_other_spelling(path, composed):
            return ColumnSource(Unwritten(), ())
        if stored is None and isinstance(effect, Unwritten):
            composed = self.route_finder.around_link(version, path) or composed
            effect = _find_effect(composed, path)

        is_optional = isinstance(effect, Computed) and self._is_optional(path, composed)
        route = composed.route if composed.can_run else None
        source = ColumnSource(effect, route, composed.record, is_optional=is_optional, is_assumed=is_assumed)
        wanted = None if self.columns is None else record_to_folded(self.columns).get(fold(column))
        if wanted is None:
            return source
        direct = self._copy_decimal(path, source, bound, wanted) or self._copy_number(path, source, bound, wanted)
        return direct or source

    def _takes_other_spelling(self, path: Path, composed: ComposedRoute) -> bool:
        """Whether a column that the route leaves empty may take a stored field whose name differs only in case."""
        if fold(path) not in record_to_folded(self._record):
            return False
        return composed.is_detour or any(map(is_in_link, composed.route))

    def _is_optional(self, path: Path, composed: ComposedRoute) -> bool:
        """Whether a column is null where it cannot be computed, since nobody has asked for it."""
        if self.asked is None or fold(path) in self.asked:
            return False
        return path not in self._stored or self.fits(self._record, composed.record, path)

    def _pass_by_name(
        self, path: Path, composed: ComposedRoute, effect: Effect, stored: Field, bound: Field
    ) -> ColumnSource | None:
        """Return the stored field as the source, if it fills the column in place of the effect of the route."""
        if not (self.prefers_stored or composed.is_detour):
            return None
        by_name = ColumnSource(Copy(path), ())
        is_table = self.asked is not None
        if not self.fits(self._record, composed.record, path):
            # Where no step converts it, the conflict of units or shapes stays, and is an error.
            is_unconverted = effect == Copy(path) and units_differ(stored.notes.units, bound.notes.units)
            return by_name if is_table and (is_unconverted or self._is_forgotten(path, composed.route)) else None
        if not self._exists_along(path, self.route_finder.entry):
            return by_name  # no step speaks of this field of an unlinked type

        is_empty = is_dropped(effect, self._record, bound)

        def allows(equivalence: Equivalence) -> bool:
            match equivalence:
                case Equivalence.SAME:
                    return is_table or composed.is_detour or not _may_replace_values(effect, stored)
                case Equivalence.INTERRUPTED:
                    return composed.is_detour and (is_empty or units_match(stored.notes.units, bound.notes.units))
                case Equivalence.REBUILT:
                    return is_empty and record_to_shape(self._record) == record_to_shape(composed.record)
                case Equivalence.REDEFINED:
                    return False

        meanings = self.route_finder.meanings.along(composed.route)
        equivalence, is_partial = meanings.compare(path)
        if allows(equivalence):
            # A table shows all values of a field. A reader's type gets only those that its steps let through.
            is_limited = not is_table and not is_empty and equivalence is Equivalence.SAME and meanings.limits(path)
            if is_empty or not (is_partial or is_limited):
                return by_name._replace(is_assumed=is_partial)
        if not is_table and allows(guess_equivalence(self.graph, composed.route, path)):
            self.refuted.add(path)
        return None

    def _is_forgotten(self, path: Path, route: Route) -> bool:
        """Whether a written step leaves a field empty, although every version on the route has it."""
        effects = (self.graph.effects((step,)).get(path) for step in route if not step.is_derived)
        return any(isinstance(effect, Unwritten) for effect in effects) and self._exists_along(path, route)

    def _exists_along(self, path: Path, route: Route) -> bool:
        return all(path in record_to_fields(self.graph.known(step.target)) for step in route)

    def _find_original(self, path: Path, route: Route, effect: Effect) -> Path | None:
        return self.route_finder.meanings.along(route).find_original(path, effect.sources)

    def _copy_decimal(self, path: Path, source: ColumnSource, bound: Field, column: Field) -> ColumnSource | None:
        """Return a direct copy of a stored decimal, if the route would round off digits that the column can hold."""
        if not (source.route and source.reference) or count_decimals(column.notes) <= count_decimals(bound.notes):
            return None
        origin = self._find_original(path, source.route, source.effect) or ()
        if len(origin) != len(path) or self._stored[origin].notes.logical != column.notes.logical:
            return None
        return ColumnSource(Copy(origin), None, graft(source.reference, {path: Donor(self._record, origin)}))

    def _copy_number(self, path: Path, source: ColumnSource, bound: Field, column: Field) -> ColumnSource | None:
        """Return a direct copy of a stored number, if the route would copy it through a narrower type."""
        assigned = effect_to_assignment(source.effect)
        if not isinstance(assigned, Copy):
            return None
        types = {operation.type for operation in assigned.operations}
        if len(types) < 2:
            return None
        stored = _to_number(self._stored.get(find_exact_source(source.effect) or ()))
        wanted = _to_number(column)
        if stored is None or wanted is None or _to_number(bound) is None:
            return None
        if all(_holds(type_, stored) or _holds(type_, wanted) for type_ in types):
            return None
        if source.route and self._find_original(path, source.route, source.effect) is None:
            return None  # a cast in a step narrows it on purpose
        number = wanted if wanted.kind is Kind.FLOAT else stored  # the column checks whole numbers
        if source.is_optional and not _holds(wanted, number):
            return None
        copy = Copy(assigned.source, (Operation("as", stored), Operation("as", number)))
        return ColumnSource(copy, None, source.reference, number)


def _may_replace_values(effect: Effect, stored: Field) -> bool:
    """An expression that keeps the scale may still replace the values that the reader's version lacks."""
    if isinstance(effect, Computed):
        return bool(effect.sources) and not (effect.exact or effect.is_in_place)
    return isinstance(effect, Linear) and bool(stored.notes.symbols)  # it maps symbols by number, not by name


def _find_effect(composed: ComposedRoute, path: Path) -> Effect:
    effect = effect_at(composed.effects, path)
    return Unwritten() if isinstance(effect, Computed) and not composed.can_run else effect


def _is_kept(copy: Copy, stored: Field, bound: Field) -> bool:
    """Whether a copy has one type and one meaning from end to end."""
    meanings = {(field.notes.logical, field.notes.symbols) for field in (stored, bound)}
    is_alike = stored.type == bound.type or shape(stored.type) == shape(bound.type) or any(references(stored.type))
    means_same = len(meanings) == 1 and units_match(stored.notes.units, bound.notes.units)
    return is_alike and means_same and len({operation.type for operation in copy.operations}) < 2


def _to_number(field: Field | None) -> Basic | None:
    core = None if field is None or field.notes.logical or field.notes.symbols else shape(field.type).core
    return core if isinstance(core, Basic) and core.kind in (Kind.INTEGER, Kind.UNSIGNED, Kind.FLOAT) else None


def _holds(wide: Basic, narrow: Basic) -> bool:
    return not may_lose((Operation("as", narrow), Operation("as", wide)))
