"""Columns that are pinned to a field of one version for good: their sources, and the fields that none determines."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from ecode.types import FLOAT32, FLOAT64, Field, Kind, Record, references
from morph.comparison.convertible import DECIMAL, field_to_look, meaning_fits, shape
from morph.effects import Computed, Copy, Linear, Unwritten, effect_to_assignment, find_exact_source
from morph.history import History
from morph.planning.binding import Binder, field_to_kind, fold
from morph.planning.passages import Passages
from morph.planning.plans import ColumnSource, FormatPlan
from morph.planning.reader import Pin
from morph.planning.sources import SourceFinder
from morph.transforms import Key
from morph.units import Path, record_to_fields, record_to_leaves, units_differ, units_match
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
    passages: Passages
    key: Key
    columns: Record | None

    def __post_init__(self) -> None:
        self._record, self._known = self.passages.direct.record, self.history.graph.known
        self._own = record_to_fields(self._record)
        self._spellings = {fold(path): path for path in self._own}

    def find(self, pins: Sequence[Pin]) -> dict[Path, ColumnSource]:
        """Raises what `Passages.to` raises."""
        asked = {fold(pin.field[: depth + 1]) for pin in pins for depth in range(len(pin.field))}
        finder = SourceFinder(self.history.graph, self.passages, _fits, self.columns, True, asked)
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
                if own is not None and _fits(self._record, self._known(pin.key), own, pin.field):
                    # A column without a unit takes none, or two senders could bring two.
                    is_open = self._field_of(pin).notes.units or not self._own[own].notes.units
                    by_name.setdefault(own, []).extend([pin] if is_open else ())
                elif own is not None and self._has_outgrown(own, pin):
                    outgrown[pin.column] = own
            elif (routed := finder.find_one(pin.field, version, pin.column)).reference is not None:
                source = routed
                if len(read := routed.effect.sources) == 1 and _has_more_whole_digits(
                    self._own.get(min(read)), self._field_of(pin)
                ):
                    outgrown[pin.column] = min(read)
            elif _fits(self._record, self._known(pin.key), pin.field):
                source = self._copy(pin.field, pin)
            sources[pin.column] = source._replace(field=source.field or pin.field)
        for own, rivals in by_name.items():
            chosen = self._choose(own, rivals)
            if chosen is not None and not any(source.effect == Copy(own) for source in sources.values()):
                sources[chosen.column] = self._copy(own, chosen)
        if outgrown:
            wide_enough = {column: source for column, source in sources.items() if column not in outgrown}
            determined = set(_list_determined(FormatPlan(self._record, wide_enough)))
            for column, own in outgrown.items():
                if own in determined:
                    sources[column] = self._take_fitting(own, sources[column])
        return sources

    def _choose(self, own: Path, rivals: Sequence[Pin]) -> Pin | None:
        """Of the columns that can hold a field by its name, the one that gets it; None if several are equally good."""
        keys = self.history.version_of(self.key).keys
        filled = [pin for pin in rivals if isinstance(pin, SharedPin) and any(key in pin.senders for key in keys)]
        alike = [pin for pin in rivals if _are_alike(self._own[own], self._field_of(pin))]
        best = filled or alike or rivals
        return best[0] if len(best) == 1 else None

    def _has_outgrown(self, own: Path, pin: Pin) -> bool:
        """Whether a field has the form and the unit of a column of decimals, but more digits before the point."""
        field, column = self._own[own], self._field_of(pin)
        return (
            _has_more_whole_digits(field, column)
            and units_match(field.notes.units, column.notes.units)
            and len(field_to_look(field).shape.dims) == len(field_to_look(column).shape.dims)
            and _fits(self._record, self._known(pin.key), own[:-1], pin.field[:-1])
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
        has_field = _fits(self._known(pin.key), self._known(version.key), pin.field)
        return version if has_field and version in self.passages.routes else None


def find_new_fields(plan: FormatPlan) -> list[Path]:
    """The fields of a format whose values cannot be told from any one column, in the order of the record."""
    determined = set(_list_determined(plan))
    places = {path: number for number, path in enumerate(record_to_fields(plan.record))}
    new = (
        path
        for path, field in record_to_leaves(plan.record).items()
        if path not in determined and field.notes.logical != "void"
    )
    return sorted(new, key=lambda path: [places[path[: depth + 1]] for depth in range(len(path))])


def _list_determined(plan: FormatPlan) -> Iterator[Path]:
    """The fields that a column copies or scales without losing a digit."""
    fields = record_to_leaves(plan.record)
    for column, source in plan.sources.items():
        effect, assigned = source.effect, effect_to_assignment(source.effect)
        is_certain = not isinstance(effect, Computed) or effect.is_checked
        if (copied := find_exact_source(effect) or ()) in fields:
            given = record_to_fields(source.reference or plan.record)[source.field or column]
            if not _is_finer(fields[copied], given):
                yield copied
        elif is_certain and isinstance(assigned, Linear) and _keeps_digits(assigned):
            yield assigned.source


def _keeps_digits(scaling: Linear) -> bool:
    """Whether different numbers stay different, apart from the last bits of a float and the limits of a range."""
    first, *steps = scaling.operations
    whole = [step for step in steps if step.type.kind is not Kind.FLOAT]
    is_narrowed = any(step.type == FLOAT32 for step in steps) and first.type != FLOAT32 and first.type.size > 2
    is_divided = any(step.op in ("/", "nearest") and abs(step.constant) != 1 for step in whole)
    if first.type.kind is Kind.FLOAT:
        is_rounded = bool(whole)
    else:
        is_rounded = steps[-1].type.kind is not Kind.FLOAT and abs(scaling.factor) < 1
    return scaling.factor != 0 and not (is_narrowed or is_divided or is_rounded)


def _fits(record: Record, reference: Record, path: Path, other: Path | None = None) -> bool:
    """Whether the column of a field of the reference holds a field of the record as it is, but for its range."""
    own, given = record_to_fields(record), record_to_fields(reference)
    pairs = ((own.get(path[: depth + 1]), given.get((other or path)[: depth + 1])) for depth in range(len(path)))
    return all(have is not None and want is not None and _holds(want, have) for have, want in pairs)


def _holds(column: Field, field: Field) -> bool:
    if units_differ(field.notes.units, column.notes.units):
        return False
    is_same_kind = field_to_kind(field) == field_to_kind(column) and field.notes.logical == column.notes.logical
    if any(references(field.type)) or any(references(column.type)):
        return is_same_kind
    if is_same_kind and field_to_kind(field)[0] == "text":
        return True
    have, want = field_to_look(field), field_to_look(column)
    has_dims = len(have.shape.dims) == len(want.shape.dims)
    return has_dims and meaning_fits(have.meaning, want.meaning) and not _is_finer(field, column)


def _is_finer(field: Field, column: Field) -> bool:
    """Whether a float or a decimal has more digits than a column."""
    if (shape(field.type).core, shape(column.type).core) == (FLOAT64, FLOAT32):
        return True
    return any(own > given for own, given in zip(_count_digits(field), _count_digits(column), strict=True))


def _has_more_whole_digits(field: Field | None, column: Field) -> bool:
    """Whether both are decimals, and the field has more digits before the point."""
    if field is None or not all((one.notes.logical or "").startswith(DECIMAL) for one in (field, column)):
        return False
    return _count_digits(field)[0] > _count_digits(column)[0]


def _count_digits(field: Field) -> tuple[int, int]:
    """Of a decimal, before and after its point."""
    logical = field.notes.logical or ""
    precision, scale = map(int, re.findall(r"\d+", logical)) if logical.startswith(DECIMAL) else (0, 0)
    return precision - scale, scale


def _are_alike(field: Field, column: Field) -> bool:
    return units_match(field.notes.units, column.notes.units) and _holds(field, column)
