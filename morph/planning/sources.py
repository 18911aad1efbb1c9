"""Finds the source of each bound column for the records of one format.

The *bound* field is the one that the column shows; the *stored* field is the format's field of the same name, if it has
one. `SourceFinder.find_one` takes the first of these that applies, whatever happens to other fields:

1. The stored field, if the route to the bound version copies it unchanged.
2. The stored field, if the table of meanings says that it is the same at both ends of the route (`_pass_by_name`).
   A reader's type still gets what a cast or an `upgrade` declares (`bypass`).
3. The effect of the route, such as `1.8 * temp + 32`. A mere copy bypasses narrower types on the way, so an int64
   that was an int16 in the bound version reaches an int64 column whole.
4. If that route leaves the field empty, the effect of one that goes around a rollback, a direct step or a link.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass

from ecode.types import STRING, Basic, Field, Kind, Record, references
from morph.analysis.slots import list_prefixes, locate_values
from morph.comparison.convertible import field_to_look, shape
from morph.effects import Computed, Copy, Effect, Linear, Unwritten, effect_at, effect_to_assignment, find_exact_source
from morph.grafts import Donor, graft
from morph.linear import Operation, holds
from morph.meanings.links import is_dropped
from morph.meanings.table import Equivalence, RouteMeanings
from morph.meanings.trials import TrialResult
from morph.planning.bypass import has_cast, has_own_upgrade, is_narrower, steps_deliver_all
from morph.planning.columns import field_to_kind, fold, record_to_folded
from morph.planning.format_plan import ColumnSource
from morph.planning.padded import find_padded
from morph.planning.routes import ComposedRoute, RouteFinder
from morph.shapes import record_to_shape
from morph.shortform.numbers import count_decimals
from morph.transforms import Route, TransformGraph, is_in_link, needs_added_inverse
from morph.twins import can_be_null, list_values_in_containers
from morph.units import Path, record_to_fields, record_to_leaves, units_differ, units_match
from morph.versions import Version

Fits = Callable[[Record, Record, Path], bool]
"""Whether a field of the first record type can fill a column that is bound to the same path in the second."""


@dataclass
class SourceFinder:
    """Finds sources along the routes of one format.

    Attributes:
        columns: the types of the columns, as far as they are known.
        is_table: whether the reader names no type.
    """

    graph: TransformGraph
    route_finder: RouteFinder
    fits: Fits
    columns: Record | None
    is_table: bool = False

    def __post_init__(self) -> None:
        self._record = self.route_finder.direct.record
        self._stored = record_to_fields(self._record)

    def find(self, versions: Mapping[Path, Version]) -> dict[Path, ColumnSource]:
        """Find the sources of columns, given the version of each. Raises what `RouteFinder.to` raises."""
        sources: dict[Path, ColumnSource] = {}
        split_structures: set[Path] = {()}  # each of their parts has a source of its own
        maps = set[Path]()
        for path, version in versions.items():
            if path[:-1] not in split_structures:
                continue
            composed = self.route_finder.to(version)
            bound = record_to_fields(composed.record).get(path)
            if bound is None:
                continue
            # The entries of a map have no place for the parts of another version's list, and the other way round.
            if len(path) > 1 and (path[:-1] in maps) != _is_map(record_to_fields(composed.record)[path[:-1]]):
                continue
            maps |= {path} if _is_map(bound) else set()
            stored = self._stored.get(path)
            is_split = path not in record_to_leaves(composed.record)
            if is_split and stored is not None:
                is_alike = field_to_kind(stored) == field_to_kind(bound)
                is_alike &= _is_map(stored) == _is_map(bound)
                is_split = is_alike and not _converts_unit(composed, path, stored, bound)
            if is_split:
                split_structures.add(path)
            else:
                sources[path] = self.find_one(path, version, path)
        return sources if self.is_table else self._without_empty_maps(sources)

    def _without_empty_maps(self, sources: dict[Path, ColumnSource]) -> dict[Path, ColumnSource]:
        """A map whose values nothing fills is null as a whole if the reader's type forbids null values."""
        for path, value in list_values_in_containers(self.columns).items() if self.columns else ():
            source = sources.get(path)
            if source and isinstance(source.effect, Unwritten) and source.reference and _forbids_null(value):
                sources = {other: own for other, own in sources.items() if other[:-1] != path[:-1]}
                sources[path[:-1]] = ColumnSource(Unwritten(), None, source.reference)
        return sources

    def find_one(self, path: Path, version: Version, column: Path) -> ColumnSource:
        """Find the source of a column that shows the field `path` of a version as a whole."""
        composed = self.route_finder.to_field(version, path)
        if not composed.route:
            return ColumnSource(Copy(path), ())
        stored = self._stored.get(path)
        bound = record_to_fields(composed.record)[path]
        effect = _find_effect(composed, path)
        if stored is not None and _is_map(stored) != _is_map(bound) and field_to_kind(stored) == field_to_kind(bound):
            # One column holds a map or a list of its entries. In a table, it must have room for all that is stored.
            if self.is_table and not self._carries_parts(path, composed):
                return ColumnSource(Copy(path), ())
        elif stored is not None:
            copy = Copy(path) if stored.type == STRING else effect_to_assignment(effect)
            if isinstance(copy, Copy) and find_exact_source(effect) == path and _is_kept(copy, stored, bound):
                return ColumnSource(copy, composed.route if composed.can_run else ())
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
        if isinstance(effect, Unwritten) and (longer := self.route_finder.through_upgrade(version, path)):
            composed = longer
            effect = _find_effect(composed, path)
        if stored is None and not effect.sources and self._takes_other_spelling(path, composed):
            return ColumnSource(Unwritten(), ())
        if stored is None and isinstance(effect, Unwritten):
            composed = self.route_finder.around_link(version, path) or composed
            effect = _find_effect(composed, path)

        route = composed.route if composed.can_run else None
        source = ColumnSource(effect, route, composed.record, is_assumed=is_assumed)
        if route and isinstance(effect, Computed) and len(locate_values(composed.record).get(path, ())) > len(path):
            source = source._replace(padded=tuple(find_padded(self.graph, route).intersection(list_prefixes(path))))
        wanted = None if self.columns is None else record_to_folded(self.columns).get(fold(column))
        if wanted is None:
            return source
        direct = self._copy_decimal(path, source, bound, wanted) or self._copy_number(path, source, bound, wanted)
        return direct or self._compute_finer_decimal(path, source, bound, wanted, column) or source

    def _carries_parts(self, path: Path, composed: ComposedRoute) -> bool:
        """Whether each value inside a stored field fills some value at the end of a route."""
        effects = (effect_at(composed.effects, part) for part in record_to_leaves(composed.record))
        read = {source for effect in effects for source in effect.sources}
        return all(part in read for part in record_to_leaves(self._record) if part[: len(path)] == path)

    def _takes_other_spelling(self, path: Path, composed: ComposedRoute) -> bool:
        """Whether a column that the route leaves empty may take a stored field whose name differs only in case."""
        if fold(path) not in record_to_folded(self._record):
            return False
        return composed.is_detour or any(map(is_in_link, composed.route))

    def _pass_by_name(
        self, path: Path, composed: ComposedRoute, effect: Effect, stored: Field, bound: Field
    ) -> ColumnSource | None:
        """Return the stored field as the source, if it fills the column in place of the effect of the route."""
        by_name = ColumnSource(Copy(path), ())
        is_table = self.is_table
        if not self.fits(self._record, composed.record, path):
            # Where no step converts it, the conflict of units or shapes stays, and is an error.
            is_unconverted = effect == Copy(path) and units_differ(stored.notes.units, bound.notes.units)
            return by_name if is_table and (is_unconverted or self._is_forgotten(path, composed.route)) else None
        if not self._exists_along(path, self.route_finder.entry):
            return by_name  # no step speaks of this field of an unlinked type

        # An inverse that readers add serves only a field that cannot pass by name, where it keeps all its digits.
        if needs_added_inverse(self.graph, composed.route, path):
            effect = Unwritten()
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
        if not allows(equivalence) or (is_partial and not is_empty):
            return None
        # A table shows all values of a field. A reader's type gets only those that its steps let through.
        if not is_table and equivalence is Equivalence.SAME:
            if not composed.is_detour and has_own_upgrade(meanings, path):
                return None
            if not is_empty:
                return self._bypass_steps(path, composed, meanings, stored, bound)
        return by_name._replace(is_assumed=is_partial)

    def _bypass_steps(
        self, path: Path, composed: ComposedRoute, meanings: RouteMeanings, stored: Field, bound: Field
    ) -> ColumnSource | None:
        """Return the stored field for a reader's type, unless its steps are meant to change some of its values."""
        column = (self.columns and record_to_folded(self.columns).get(fold(path))) or bound
        number = _to_number(column)
        is_float = number is not None and number.kind is Kind.FLOAT
        if meanings.limits(path) or (not is_float and has_cast(meanings, path, stored, bound)):
            return None
        if self.route_finder.entry:
            return ColumnSource(Copy(path), ())
        is_as_bound = (shape(column.type), column.notes.logical) == (shape(bound.type), bound.notes.logical)
        can_take_steps = is_as_bound and composed.can_run and not composed.is_detour
        is_either = can_take_steps and steps_deliver_all(meanings, path, stored, bound)
        if is_float and is_as_bound and is_narrower(column, stored):  # a step rounds, where a column would refuse
            return None if is_either else _convert_number(path, _to_number(stored), number, composed.record)
        # With its route, the field does not keep the others from running as one program.
        return ColumnSource(Copy(path), composed.route if is_either else ())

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

    def _compute_finer_decimal(
        self, path: Path, source: ColumnSource, bound: Field, wanted: Field, column: Path
    ) -> ColumnSource | None:
        """Return the source of the same field in a version on the way, if that has more of the column's decimals."""
        route, finest = source.route or (), None
        decimals = count_decimals(bound.notes)
        if not self.is_table or not isinstance(source.effect, Computed | Linear):
            return None
        for done, step in enumerate(route[:-1], 1):
            field = record_to_leaves(self.graph.known(step.target)).get(path)
            is_finer = field is not None and decimals < count_decimals(field.notes) <= count_decimals(wanted.notes)
            if not (field and is_finer) or is_in_link(step) or units_differ(field.notes.units, bound.notes.units):
                continue
            if self._find_original(path, route[done:], Copy(path)):
                decimals, finest = count_decimals(field.notes), step.target
        return None if finest is None else self.find_one(path, self.route_finder.version_of(finest), column)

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
        if stored.kind is Kind.FLOAT and wanted.kind is not Kind.FLOAT:
            return None  # only a step makes an integer of a float
        if all(holds(type_, stored) or holds(type_, wanted) for type_ in types):
            return None
        if source.route and self._find_original(path, source.route, source.effect) is None:
            return None  # a cast in a step narrows it on purpose
        number = wanted if wanted.kind is Kind.FLOAT else stored  # the column checks whole numbers
        return _convert_number(assigned.source, stored, number, source.reference)


def _convert_number(
    path: Path, stored: Basic | None, number: Basic | None, reference: Record | None
) -> ColumnSource | None:
    """Return the source that converts a plain number straight to another type."""
    if stored is None or number is None:
        return None
    return ColumnSource(Copy(path, (Operation("as", stored), Operation("as", number))), None, reference, number)


def _is_map(field: Field) -> bool:
    return field.notes.logical == "map"


def _forbids_null(value: Field) -> bool:
    """The column of a list or a text allows nulls even if its field does not."""
    is_single = not any(references(value.type)) and not field_to_look(value).shape.dims
    return is_single and not can_be_null(value)


def _converts_unit(composed: ComposedRoute, path: Path, stored: Field, bound: Field) -> bool:
    """Whether a route converts a map or a list of lists, which states the unit of its values and so stays whole."""
    if not units_differ(stored.notes.units, bound.notes.units):
        return False
    values = (part for part in record_to_leaves(composed.record) if part[: len(path)] == path)
    return any(find_exact_source(effect_at(composed.effects, part)) is None for part in values)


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
