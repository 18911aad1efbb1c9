"""Finds the sources of the columns of a stored schema, each of which is *pinned* to a field of one version for good.

1. A column follows the steps to its version, if the format is related to that.
2. Otherwise it is a candidate for the stored field of its name. Each such field then fills its best candidate.
3. A column of decimals is *outgrown* by a field with more whole digits. Once another column has all values of that
   field, the outgrown one takes those that fit: a decimal(4,2) gets 12.5, and null for 125.0.
"""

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
class _Findings:
    """What stage 1 has found, and what it leaves to the other two.

    Attributes:
        candidates: for each stored field, the columns that could take it by name.
        outgrown: for each outgrown column, the stored field that is too wide for it.
    """

    sources: dict[Path, ColumnSource]
    candidates: dict[Path, list[Pin]]
    outgrown: dict[Path, Path]


@dataclass
class PinnedSources:
    """Finds the sources of pinned columns for the records of one format."""

    history: History
    binder: Binder
    route_finder: RouteFinder
    key: Key
    columns: Record | None

    def __post_init__(self) -> None:
        self._record = self.route_finder.direct.record
        self._known = self.history.graph.known
        self._stored = record_to_fields(self._record)
        self._spellings = {fold(path): path for path in self._stored}

    def find(self, pins: Sequence[Pin]) -> dict[Path, ColumnSource]:
        """Find the source of each pinned column. Raises what `RouteFinder.to` raises."""
        findings = self._follow_steps(pins)
        self._fill_by_name(findings)
        if findings.outgrown:
            self._fill_outgrown(findings)
        return findings.sources

    def _follow_steps(self, pins: Sequence[Pin]) -> _Findings:
        finder = SourceFinder(self.history.graph, self.route_finder, column_holds, self.columns, is_table=True)
        findings = _Findings(sources={}, candidates={}, outgrown={})
        for pin in map(self._widen_to_structure, pins):
            if pin.column not in findings.sources:
                source = self._follow_pin(pin, finder, findings) or ColumnSource(
                    Unwritten(), None, self._known(pin.key)
                )
                findings.sources[pin.column] = source._replace(field=source.field or pin.field)
        return findings

    def _follow_pin(self, pin: Pin, finder: SourceFinder, findings: _Findings) -> ColumnSource | None:
        """Return the source that the history gives a column, if any, and note what is left to decide."""
        if self.history.version_of(pin.key) is self.history.version_of(self.key):
            return self._copy(pin.field, pin)
        version = self._find_version(pin)
        if version is None:
            self._note_candidate(pin, findings)
            return None
        source = finder.find_one(pin.field, version, pin.column)
        if source.reference is None:  # the stored field passes by name
            holds = column_holds(self._record, self._known(pin.key), pin.field)
            return self._copy(pin.field, pin)._replace(is_assumed=source.is_assumed) if holds else None
        if len(source.effect.sources) == 1:
            (stored,) = source.effect.sources
            if has_more_whole_digits(self._stored.get(stored), self._field_of(pin)):
                findings.outgrown[pin.column] = stored
        return source

    def _note_candidate(self, pin: Pin, findings: _Findings) -> None:
        stored = pin.field if pin.field in self._stored else self._spellings.get(fold(pin.field))
        if stored is None:
            return
        if column_holds(self._record, self._known(pin.key), stored, pin.field):
            candidates = findings.candidates.setdefault(stored, [])
            # A column without a unit takes none, or two senders could bring two.
            if self._field_of(pin).notes.units or not self._stored[stored].notes.units:
                candidates.append(pin)
        elif self._has_outgrown(stored, pin):
            findings.outgrown[pin.column] = stored

    def _fill_by_name(self, findings: _Findings) -> None:
        copied = {source.effect.source for source in findings.sources.values() if isinstance(source.effect, Copy)}
        for stored, candidates in findings.candidates.items():
            chosen = self._choose(stored, candidates)
            if chosen is not None and stored not in copied:
                findings.sources[chosen.column] = self._copy(stored, chosen)

    def _fill_outgrown(self, findings: _Findings) -> None:
        sources = findings.sources
        wide_enough = {column: source for column, source in sources.items() if column not in findings.outgrown}
        determined = set(list_determined(FormatPlan(self._record, wide_enough)))
        for column, stored in findings.outgrown.items():
            if stored in determined:
                sources[column] = self._take_fitting(stored, sources[column])

    def _choose(self, stored: Path, candidates: Sequence[Pin]) -> Pin | None:
        """Of the columns that can hold a field by its name, the one that gets it; None if several are equally good."""
        keys = self.history.version_of(self.key).keys
        filled = [pin for pin in candidates if isinstance(pin, SharedPin) and any(key in pin.senders for key in keys)]
        alike = [pin for pin in candidates if are_alike(self._stored[stored], self._field_of(pin))]
        best = filled or alike or candidates
        return best[0] if len(best) == 1 else None

    def _has_outgrown(self, stored: Path, pin: Pin) -> bool:
        """Whether a field has the shape and the unit of a column of decimals, but more digits before the point."""
        field = self._stored[stored]
        column = self._field_of(pin)
        return (
            has_more_whole_digits(field, column)
            and units_match(field.notes.units, column.notes.units)
            and len(field_to_look(field).shape.dims) == len(field_to_look(column).shape.dims)
            and column_holds(self._record, self._known(pin.key), stored[:-1], pin.field[:-1])
        )

    def _take_fitting(self, stored: Path, source: ColumnSource) -> ColumnSource:
        """The source of a column that is null where a field does not fit it. That makes it more than a copy."""
        if source.route:
            assigned = effect_to_assignment(source.effect)
            effect = source.effect if isinstance(source.effect, Computed) else Computed(frozenset({stored}), assigned)
            return source._replace(effect=effect, is_optional=True)
        return ColumnSource(
            Computed(frozenset({stored}), Copy(stored)), None, self._record, is_optional=True, field=stored
        )

    def _field_of(self, pin: Pin) -> Field:
        return record_to_fields(self._known(pin.key))[pin.field]

    def _copy(self, stored: Path, pin: Pin) -> ColumnSource:
        if stored == pin.column:
            return ColumnSource(Copy(stored), ())
        return ColumnSource(Copy(stored), None, self._record, field=stored)

    def _widen_to_structure(self, pin: Pin) -> Pin:
        """The pin of the structure around a column, where the record has a field of another kind under its name."""
        for depth in range(1, len(pin.column)):
            outer = Pin(pin.column[:depth], pin.key, pin.field[:depth])
            stored = self._stored.get(outer.column)
            if stored is not None and field_to_kind(stored) != field_to_kind(self._field_of(outer)):
                return outer
        return pin

    def _find_version(self, pin: Pin) -> Version | None:
        """The relative of the format that has a column's field; that of an unlinked type is its nearest version."""
        version = self.binder.find_joined(pin.key)
        has_field = column_holds(self._known(pin.key), self._known(version.key), pin.field)
        return version if has_field and version in self.route_finder.routes else None
