"""`SourceFinder`: for the records of one format, the source of each bound column."""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping
from dataclasses import dataclass

from ecode.types import Basic, Field, Kind, Record, references
from morph.comparison.convertible import shape
from morph.effects import Computed, Copy, Effect, Linear, Unwritten, effect_at, effect_to_assignment, find_exact_source
from morph.equivalence import Equivalence, find_equivalence, find_original
from morph.grafts import Donor, graft
from morph.linear import Operation, may_lose
from morph.planning.columns import field_to_kind, fold, record_to_folded
from morph.planning.format_plan import ColumnSource
from morph.planning.routes import ComposedRoute, RouteFinder
from morph.shortform.numbers import count_decimals
from morph.transforms import WAYPOINT, TransformGraph
from morph.units import Path, record_to_fields, record_to_leaves, units_differ, units_match
from morph.versions import Version, record_to_shape

Fits = Callable[[Record, Record, Path], bool]
"""Whether a field of the first record type can fill a column that has the form of its namesake in the second."""


@dataclass
class SourceFinder:
    """
    Attributes:
        columns: the types of the columns, as far as they are known.
        prefers_own: whether a field that keeps its meaning passes by name on any route, and not only on a detour.
        asked: for a table, the columns that the user named, in lower case; the others are optional.
    """

    graph: TransformGraph
    passages: RouteFinder
    fits: Fits
    columns: Record | None
    prefers_own: bool
    asked: Collection[Path] | None = None

    def __post_init__(self) -> None:
        self._record = self.passages.direct.record
        self._own = record_to_fields(self._record)

    def find(self, references_: Mapping[Path, Version]) -> dict[Path, ColumnSource]:
        """Raises what `RouteFinder.to` raises."""
        sources: dict[Path, ColumnSource] = {}
        entered: set[Path] = {()}
        for path, version in references_.items():
            if path[:-1] not in entered:
                continue
            passage, own = self.passages.to(version), self._own.get(path)
            if (given := record_to_fields(passage.record).get(path)) is None:
                continue
            is_value = path in record_to_leaves(passage.record)
            if not is_value and (own is None or field_to_kind(own) == field_to_kind(given)):
                entered.add(path)
            else:
                sources[path] = self.find_one(path, version, path)
        return sources

    def find_one(self, path: Path, version: Version, column: Path) -> ColumnSource:
        """The source of a column that shows a field of a version as a whole."""
        passage = self.passages.to(version)
        if not passage.route:
            return ColumnSource(Copy(path), ())
        own, given = self._own.get(path), record_to_fields(passage.record)[path]
        effect = _find_effect(passage, path)
        if own is not None and isinstance(effect, Copy) and effect.source == path and _is_kept(effect, own, given):
            return ColumnSource(effect, passage.route if passage.can_run else ())
        if own is not None and self._passes_by_name(path, passage, effect, own, given):
            return ColumnSource(Copy(path), ())
        if not effect.sources and (other := self.passages.between_equals(version)):
            better = _find_effect(other, path)
            if better.sources or (isinstance(effect, Unwritten) and isinstance(better, Computed)):
                passage, effect = other, better
        is_by_name = passage.is_detour or any(hop.target.startswith(WAYPOINT) for hop in passage.route)
        if own is None and is_by_name and not effect.sources and fold(path) in record_to_folded(self._record):
            return ColumnSource(Unwritten(), ())  # the column finds the field in its other spelling
        is_optional = isinstance(effect, Computed) and self.asked is not None and fold(path) not in self.asked
        is_optional = is_optional and (own is None or self.fits(self._record, passage.record, path))
        source = ColumnSource(effect, passage.route if passage.can_run else None, passage.record, None, is_optional)
        return self._straighten(path, source, given, column)

    def _passes_by_name(self, path: Path, passage: ComposedRoute, effect: Effect, own: Field, given: Field) -> bool:
        if not (self.prefers_own or passage.is_detour):
            return False
        equivalence, is_empty = find_equivalence(self.graph, passage.route, path), not effect.sources
        if not self.fits(self._record, passage.record, path):
            # Where no step converts it, the conflict of units or shapes stays, and is an error.
            is_unconverted = effect == Copy(path) and units_differ(own.notes.units, given.notes.units)
            steps = (self.graph.effects((hop,)) for hop in passage.route if not hop.is_derived)
            is_left_out = any(isinstance(effects.get(path), Unwritten) for effects in steps)
            is_kept = all(path in record_to_fields(self.graph.known(hop.target)) for hop in passage.route)
            return self.asked is not None and (is_unconverted or (is_left_out and is_kept))
        if any(path not in record_to_fields(self.graph.known(hop.target)) for hop in self.passages.entry):
            return True  # no step speaks of this field of an unlinked type
        if equivalence is Equivalence.REBUILT:
            return is_empty and record_to_shape(self._record) == record_to_shape(passage.record)
        if equivalence is Equivalence.INTERRUPTED:
            return passage.is_detour and (is_empty or units_match(own.notes.units, given.notes.units))
        # An expression that keeps the scale may still replace the values that the reader's version lacks.
        is_chosen = isinstance(effect, Computed) and not (is_empty or effect.exact or effect.is_in_place)
        is_chosen |= isinstance(effect, Linear) and bool(own.notes.symbols)  # by their numbers, not their names
        return equivalence is Equivalence.SAME and not (is_chosen and self.asked is None and not passage.is_detour)

    def _straighten(self, path: Path, source: ColumnSource, given: Field, place: Path) -> ColumnSource:
        """A copy goes straight into the column's type, never through a narrower one."""
        column = None if self.columns is None else record_to_folded(self.columns).get(fold(place))
        if column and source.route and source.reference and count_decimals(column.notes) > count_decimals(given.notes):
            origin = find_original(self.graph, source.route, path, source.effect.sources) or ()
            if len(origin) == len(path) and self._own[origin].notes.logical == column.notes.logical:
                return ColumnSource(Copy(origin), None, graft(source.reference, {path: Donor(self._record, origin)}))
        assigned = effect_to_assignment(source.effect)
        if not isinstance(assigned, Copy) or len({op.type for op in assigned.operations}) < 2:
            return source
        stored = _to_number(self._own.get(find_exact_source(source.effect) or ()))
        wanted = _to_number(column)
        if stored is None or wanted is None or _to_number(given) is None:
            return source
        if all(_holds(step.type, stored) or _holds(step.type, wanted) for step in assigned.operations):
            return source
        number = wanted if wanted.kind is Kind.FLOAT else stored  # the column checks whole numbers
        if source.is_optional and not _holds(wanted, number):
            return source
        copy = Copy(assigned.source, (Operation("as", stored), Operation("as", number)))
        return ColumnSource(copy, None, source.reference, number)


def _find_effect(passage: ComposedRoute, path: Path) -> Effect:
    effect = effect_at(passage.effects, path)
    return Unwritten() if isinstance(effect, Computed) and not passage.can_run else effect


def _is_kept(copy: Copy, own: Field, given: Field) -> bool:
    """Whether a copy has one type and one meaning from end to end."""
    meanings = {(field.notes.logical, field.notes.symbols) for field in (own, given)}
    is_alike = own.type == given.type or shape(own.type) == shape(given.type) or any(references(own.type))
    means_same = len(meanings) == 1 and units_match(own.notes.units, given.notes.units)
    return is_alike and means_same and len({operation.type for operation in copy.operations}) < 2


def _to_number(field: Field | None) -> Basic | None:
    core = None if field is None or field.notes.logical or field.notes.symbols else shape(field.type).core
    return core if isinstance(core, Basic) and core.kind in (Kind.INTEGER, Kind.UNSIGNED, Kind.FLOAT) else None


def _holds(wide: Basic, narrow: Basic) -> bool:
    return not may_lose((Operation("as", narrow), Operation("as", wide)))
