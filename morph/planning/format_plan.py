"""`FormatPlan`: where each column gets its values for the records of one format.

Converters, statistics, warnings and reports all read this one value.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping
from dataclasses import dataclass, field, replace
from functools import cached_property
from typing import NamedTuple

from ecode.types import STRING, Basic, Default, Record, references
from morph.analysis.slots import list_prefixes
from morph.comparison.convertible import shape
from morph.effects import Computed, Copy, Effect, Effects, Linear, Unwritten, effect_at, find_exact_source
from morph.grafts import Donor, graft
from morph.planning.columns import fold, record_to_folded
from morph.transforms import Route
from morph.twins import (
    has_null_elements,
    is_nullable,
    list_fixed_arrays,
    list_values_in_containers,
    with_marked_elements,
    with_null_bit,
    with_null_elements,
)
from morph.units import Path, field_at, overlaps, record_to_fields, record_to_leaves


class ColumnSource(NamedTuple):
    """Where one column gets its values.

    Attributes:
        effect: what the column is, in terms of the stored fields.
        route: the transforms that have this effect; None if only the effect itself says how to fill the column.
        reference: the record type whose field gives the column its type and unit; None for the record's own field.
        number: the type of its numbers, if it is not that of the reference.
        is_optional: whether a value that does not fit is null, since a later column of a stored schema has it.
        field: the path of the reference's field, if it is not that of the column.
        is_assumed: whether its values pass by name, although the steps are not shown to keep all of them.
        padded: the arrays, among the field and those around it, that the route pads with nulls.
    """

    effect: Effect
    route: Route | None
    reference: Record | None = None
    number: Basic | None = None
    is_optional: bool = False
    field: Path = ()
    is_assumed: bool = False
    padded: tuple[Path, ...] = ()


class RouteEnd(NamedTuple):
    """The type at the end of a route, and what each of its fields is in terms of the stored fields."""

    record: Record
    effects: Effects


@dataclass(frozen=True)
class FormatPlan:
    """The sources of all columns for one format.

    Attributes:
        record: the stored type.
        sources: the source of each column. One without an entry has the record's own field, if there is one.
        route, end: the transforms that fill all columns by themselves, and the type at their end; if there are such.
    """

    record: Record
    sources: Mapping[Path, ColumnSource] = field(default_factory=dict)
    route: Route = ()
    end: RouteEnd | None = None

    @cached_property
    def foreign(self) -> dict[Path, ColumnSource]:
        """The sources that give a column something else than the record's own field of its name would."""
        stored = record_to_folded(self.record)
        return {
            path: source
            for path, source in self.sources.items()
            if source.reference is not None
            and (not isinstance(source.effect, Unwritten) or fold(path) in stored or self._completes_map(path, source))
        }

    def _completes_map(self, path: Path, source: ColumnSource) -> bool:
        """Whether an empty column lies in the values of a map that the record lacks, and gives only keys."""
        assert source.reference is not None
        values = list_values_in_containers(source.reference) if len(path) > 1 else {}
        for value in (path[:depth] for depth in range(2, len(path) + 1) if path[:depth] in values):
            inside = [other for other in self.sources if other[: len(value) - 1] == value[:-1]]
            filled = [other for other in inside if not isinstance(self.sources[other].effect, Unwritten)]
            if filled and all(other[: len(value)] != value for other in filled):
                return field_at(self.record, value[:-1]) is None
        return False

    @property
    def is_direct(self) -> bool:
        """Whether the stored fields fill the columns by name."""
        return not (self.route or self.foreign)

    @cached_property
    def steps(self) -> Route:
        """All steps that columns depend on, each once."""
        if self.route:
            return self.route
        # Columns share their routes, and identities are quicker to compare than programs.
        routes = {id(source.route): source.route for source in self.foreign.values() if source.route}
        steps = {id(step): step for route in routes.values() for step in route}
        return tuple(steps.values())

    @cached_property
    def reached(self) -> Record:
        """The record type whose fields fill the columns by name."""
        if self.end is not None:
            return self.end.record
        donors = {}
        nullable = []
        for path, source in self.foreign.items():
            assert source.reference is not None
            origins = [origin for read in source.effect.sources if (origin := field_at(self.record, read))]
            is_parsed = isinstance(source.effect, Computed) and [
                shape(origin.type).core for origin in origins if not origin.notes.hidden
            ] == [STRING]
            has_nulls = is_parsed or any(map(has_null_elements, origins))
            donor = with_null_elements(source.reference) if has_nulls else source.reference
            donors[path] = Donor(donor, source.field or path, source.number)
            is_lost = isinstance(source.effect, Unwritten) and path in list_values_in_containers(source.reference)
            if len(path) > 1 and (is_lost or is_parsed or any(map(is_nullable, origins))):
                nullable.append(path)
            if any(map(is_nullable, origins)):
                nullable += (part for part in list_values_in_containers(donor) if part[: len(path)] == path != part)
            # A list or map on the way that the record lacks comes from the donor, without its bit in a mask of nulls.
            for outer in (path[:depth] for depth in range(2, len(path))):
                given = field_at(source.reference, (source.field or path)[: len(outer)])
                if given and given.notes.null_bit is not None and field_at(self.record, outer) is None:
                    nullable.append(outer)
        reached = graft(self.record, donors) if donors else self.record
        for path in nullable:  # inside arrays, a program passes on only the nulls that it can write
            if (column := field_at(reached, path)) and not (is_nullable(column) or column.type == STRING):
                reached = with_null_bit(reached, path)
        padded = {path[: len(array)] for path, source in self.foreign.items() for array in source.padded}
        return with_marked_elements(reached, padded)

    @property
    def resized(self) -> frozenset[str]:
        """The outermost columns, in lower case, with structures in a fixed array that has another length as stored."""
        stored = list_fixed_arrays(self.record)
        return frozenset(
            path[0].lower()
            for path, source in self.foreign.items()
            for array, length in (list_fixed_arrays(source.reference) if source.reference else {}).items()
            if path[: len(array)] == array != path and stored.get(array, length) != length
        )

    @cached_property
    def made_maps(self) -> frozenset[Path]:
        """The maps of `reached` that steps make of a list, or whose keys they compute, so that a key may repeat."""
        stored = record_to_fields(self.record)

        def is_in_key(origin: Path) -> bool:
            """Whether the innermost array that a stored field lies in, or is, is a map, and the field not its value."""
            around = (outer for outer in reversed(list_prefixes(origin)) if outer in stored)
            for outer in around:
                if shape(stored[outer].type).dims and any(references(stored[outer].type)):
                    is_value = outer != origin and origin[: len(outer) + 1] in list_values_in_containers(self.record)
                    return stored[outer].notes.logical == "map" and not is_value
            return False

        fields, values = record_to_fields(self.reached), list_values_in_containers(self.reached)
        keys = (
            path for path in fields if path[:-1] and fields[path[:-1]].notes.logical == "map" and path not in values
        )
        made = set[Path]()
        for key in keys:
            parts = (path for path in record_to_leaves(self.reached) if path[: len(key)] == key)
            effects = (effect for effect in map(self.effect_at, parts) if not isinstance(effect, Unwritten))
            origins = map(find_exact_source, effects)
            if not all(origin and is_in_key(origin) for origin in origins):
                made.add(key[:-1])
        return frozenset(made)

    def effect_at(self, path: Path) -> Effect:
        """Return what a field of `reached` is in terms of the stored fields."""
        if self.end is not None:
            return effect_at(self.end.effects, path)
        if path in self._structures:
            return Copy(self._structures[path])
        is_foreign = any(path[:depth] in self.foreign for depth in range(1, len(path) + 1))
        return effect_at(self._effects, path) if is_foreign else Copy(path)

    @cached_property
    def _effects(self) -> Effects:
        return {path: source.effect for path, source in self.foreign.items()}

    @cached_property
    def _structures(self) -> dict[Path, Path]:
        """For each structure that the record lacks, the stored structure that its parts come from."""
        stored = record_to_fields(self.record)
        origins: dict[Path, Path] = {}
        for path, effect in self._effects.items():
            if isinstance(effect, Copy | Linear) and len(effect.source) == len(path):
                for depth in range(1, len(path)):
                    if path[:depth] not in stored:
                        origins[path[:depth]] = effect.source[:depth]
        return origins

    @cached_property
    def unwritten(self) -> dict[Path, Default]:
        """The columns that get no value of the record, each with the default that a version gives it."""
        effects = ((path, source.effect) for path, source in self.sources.items())
        return {path: effect.default for path, effect in effects if isinstance(effect, Unwritten)}

    @property
    def units(self) -> Iterator[tuple[Path, str]]:
        """The units of the columns that have the form of another version's field, filled or not."""
        for path, source in self.sources.items():
            if source.reference and (unit := record_to_fields(source.reference)[source.field or path].notes.units):
                yield path, unit

    def select(self, paths: Collection[Path]) -> FormatPlan:
        """The plan for some fields of `reached`, with their parts."""
        sources = {path: source for path, source in self.sources.items() if overlaps(path, paths)}
        return replace(self, sources=sources)
