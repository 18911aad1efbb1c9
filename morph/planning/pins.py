"""Columns that are pinned to a field of one version for good: their sources, and the fields that none determines."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass

from ecode.types import Field, Record
from morph.comparison.convertible import field_to_look
from morph.effects import Computed, Copy, Unwritten, effect_to_assignment
from morph.history import History
from morph.planning.binding import Binder
from morph.planning.capacity import are_alike, column_holds, has_more_whole_digits
from morph.planning.columns import field_to_kind, fold
from morph.planning.format_plan import ColumnSource, FormatPlan
from morph.planning.new_fields import list_determined
from morph.planning.reader import Pin
from morph.planning.routes import RouteFinder
from morph.planning.sources import SourceFinder
from morph.transforms import Key
from morph.units import Path, record_to_fields, units_match
from morph.versions import Version


@dataclass(frozen=True, slots=True)
class SharedPin(Pin):
    """A column that unlinked formats have filled by name, before another column came that fits them too.

    Attributes:
        senders: these formats. They go on filling this column.
    """

    senders: tuple[Key, ...]


@dataclass
class PinnedSources:
    """Finds the sources of pinned columns for the records of one format.

    A column follows the steps to its version. Without steps it takes the field of its name, if it can hold that.
    A column of decimals also takes those values of a field with more whole digits that fit, once another has them all.
    """

    history: History
    binder: Binder
    passages: RouteFinder
    key: Key
    columns: Record | None

    def __post_init__(self) -> None:
        self._record, self._known = self.passages.direct.record, self.history.graph.known
        self._own = record_to_fields(self._record)
        self._spellings = {fold(path): path for path in self._own}

    def find(self, pins: Sequence[Pin]) -> dict[Path, ColumnSource]:
        """Raises what `RouteFinder.to` raises."""
        asked = {fold(pin.field[: depth + 1]) for pin in pins for depth in range(len(pin.field))}
        finder = SourceFinder(self.history.graph, self.passages, column_holds, self.columns, True, asked)
        sources: dict[Path, ColumnSource] = {}
        by_name: dict[Path, list[Pin]] = {}
        outgrown: dict[Path, Path] = {}
        for pin in map(self._cut, pins):
            if pin.column in sources:
                continue
            source = ColumnSource(Unwritten(), None, self._known(pin.key))
            if self.history.version_of(pin.key) is self.history.version_of(self.key):
                source = self._copy(pin.field, pin)
            elif (version := self._find_version(pin)) is None:
                own = pin.field if pin.field in self._own else self._spellings.get(fold(pin.field))
                if own is not None and column_holds(self._record, self._known(pin.key), own, pin.field):
                    # A column without a unit takes none, or two senders could bring two.
                    is_open = self._field_of(pin).notes.units or not self._own[own].notes.units
                    by_name.setdefault(own, []).extend([pin] if is_open else ())
                elif own is not None and self._has_outgrown(own, pin):
                    outgrown[pin.column] = own
            elif (routed := finder.find_one(pin.field, version, pin.column)).reference is not None:
                source = routed
                if len(read := routed.effect.sources) == 1 and has_more_whole_digits(
                    self._own.get(min(read)), self._field_of(pin)
                ):
                    outgrown[pin.column] = min(read)
            elif column_holds(self._record, self._known(pin.key), pin.field):
                source = self._copy(pin.field, pin)
            sources[pin.column] = source._replace(field=source.field or pin.field)
        for own, rivals in by_name.items():
            chosen = self._choose(own, rivals)
            if chosen is not None and not any(source.effect == Copy(own) for source in sources.values()):
                sources[chosen.column] = self._copy(own, chosen)
        if outgrown:
            wide_enough = {column: source for column, source in sources.items() if column not in outgrown}
            determined = set(list_determined(FormatPlan(self._record, wide_enough)))
            for column, own in outgrown.items():
                if own in determined:
                    sources[column] = self._take_fitting(own, sources[column])
        return sources

    def _choose(self, own: Path, rivals: Sequence[Pin]) -> Pin | None:
        """Of the columns that can hold a field by its name, the one that gets it; None if several are equally good."""
        keys = self.history.version_of(self.key).keys
        filled = [pin for pin in rivals if isinstance(pin, SharedPin) and any(key in pin.senders for key in keys)]
        alike = [pin for pin in rivals if are_alike(self._own[own], self._field_of(pin))]
        best = filled or alike or rivals
        return best[0] if len(best) == 1 else None

    def _has_outgrown(self, own: Path, pin: Pin) -> bool:
        """Whether a field has the form and the unit of a column of decimals, but more digits before the point."""
        field, column = self._own[own], self._field_of(pin)
        return (
            has_more_whole_digits(field, column)
            and units_match(field.notes.units, column.notes.units)
            and len(field_to_look(field).shape.dims) == len(field_to_look(column).shape.dims)
            and column_holds(self._record, self._known(pin.key), own[:-1], pin.field[:-1])
        )

    def _take_fitting(self, own: Path, source: ColumnSource) -> ColumnSource:
        """The source of a column that is null where a field does not fit it. That makes it more than a copy."""
        if source.route:
            assigned = effect_to_assignment(source.effect)
            effect = source.effect if isinstance(source.effect, Computed) else Computed(frozenset({own}), assigned)
            return source._replace(effect=effect, is_optional=True)
        return ColumnSource(Computed(frozenset({own}), Copy(own)), None, self._record, is_optional=True, field=own)

    def _field_of(self, pin: Pin) -> Field:
        return record_to_fields(self._known(pin.key))[pin.field]

    def _copy(self, own: Path, pin: Pin) -> ColumnSource:
        if own == pin.column:
            return ColumnSource(Copy(own), ())
        return ColumnSource(Copy(own), None, self._record, field=own)

    def _cut(self, pin: Pin) -> Pin:
        """The pin of the structure around a column, where the record has a field of another kind under its name."""
        for depth in range(1, len(pin.column)):
            outer = Pin(pin.column[:depth], pin.key, pin.field[:depth])
            own = self._own.get(outer.column)
            if own is not None and field_to_kind(own) != field_to_kind(self._field_of(outer)):
                return outer
        return pin

    def _find_version(self, pin: Pin) -> Version | None:
        """The relative of the format that has a column's field; that of an unlinked type is its nearest version."""
        version = self.binder.find_joined(pin.key)
        has_field = column_holds(self._known(pin.key), self._known(version.key), pin.field)
        return version if has_field and version in self.passages.routes else None
