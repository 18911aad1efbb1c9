"""Where each column of a read without a reader type gets its values, for records of one version.

A column has the form and the meaning that it has in one version, its reference: the oldest that is read. Records of
other versions fill it as the transforms to that version say, if these copy or scale a field, and else by name. Where
the versions disagree in unit or shape, the transforms run whatever they compute.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field

from ecode.types import Basic, Field, Kind, Record, Struct, references
from morph import PAPER, Key, MorphError, Problem, Route, Transform, TransformGraph
from morph.comparison.convertible import shape
from morph.effects import Computed, Copy, Effect, Effects, Linear, Unwritten, effect_at
from morph.grafts import graft
from morph.transforms import nominal_cost
from morph.twins import has_null_elements, is_nullable, with_null_bit, with_null_elements
from morph.units import Path, field_at, record_to_paths
from pbio_spark.errors import PbioError
from pbio_spark.formats.merge import merge


@dataclass(frozen=True, slots=True)
class ColumnSource:
    """A column that records do not simply fill with their field of its name.

    Attributes:
        reference: the version whose field the column shows.
        route: from the records to that version.
        effect: what the route does to the field.
    """

    reference: Record
    route: Route
    effect: Effect


@dataclass(frozen=True, slots=True)
class TableColumns:
    """What a reader has said of its columns.

    Attributes:
        versions: those whose records are read, in the order in which they become references.
        named: the columns that the user named; without them, the table has the fields of `versions`.
        units: that columns must have, by path.
        channel: the type of the channel, which events reach before anything else.
        sees_all: whether a program of the reader sees fields besides the named columns.
    """

    versions: Sequence[Key]
    named: Record | None = None
    units: Mapping[Path, str] = field(default_factory=dict)
    channel: Key | None = None
    sees_all: bool = False


class SourceFinder:
    """Finds the sources of columns for the records of one format.

    Attributes:
        problems: of transforms that could have filled columns, and cannot be used.
    """

    def __init__(self, graph: TransformGraph, key: Key, columns: TableColumns, unusable: Collection[Transform]) -> None:
        self._graph, self._columns, self._record = graph, columns, graph.known(key)
        routes = graph.routes(key, without=unusable) | graph.derived_routes(key, without=unusable)
        self._routes = {graph.version_of(end): route for end, route in routes.items()}
        self._named = {} if columns.named is None else _by_folded_path(columns.named)
        self._effects: dict[Key, Effects | None] = {}
        read = dict.fromkeys(map(graph.version_of, (*columns.versions, key)))
        self.problems: list[Problem] = [*graph.problems_from(routes)] if read.keys() - self._routes.keys() else []
        self._read = [version for version in read if version in self._routes]
        self._versions = self._read if columns.named is None else self._order_for_named()

    def is_wanted(self, path: Path) -> bool:
        """Whether the reader sees the field of a path."""
        return self._columns.named is None or self._columns.sees_all or _fold(path) in self._named

    def find(self, chosen: Route = ()) -> dict[Path, ColumnSource]:
        """By path, the columns that fields of the same name do not fill; `chosen` is the route that MaxMatch took."""
        sources: dict[Path, ColumnSource] = {}
        paths = (path for version in self._versions for path in _visible_paths(self._graph.known(version)))
        for path in dict.fromkeys(paths) if len(self._versions) > 1 else ():
            is_open = self.is_wanted(path) and not any(path[:depth] in sources for depth in range(1, len(path)))
            if is_open and (source := self._find_source(path, chosen)) is not None:
                sources[path] = source
        return sources

    def is_delivered(self, sources: Mapping[Path, ColumnSource], route: Route) -> bool:
        """Whether a route by itself fills the columns: from their sources, and the others by name.

        A field that written transforms leave unwritten has been given up by the sender, and stays null.
        """
        if not route:
            return not sources
        effects, paths = self._graph.effects(route), list(_visible_paths(self._record))
        for path, source in sources.items():
            if not (_ends_alike(source.route, route) or (path in effects and _are_same(source.effect, effects[path]))):
                return False
        own = {*paths} - {path[:-1] for path in paths}
        is_written = not any(hop.is_derived for hop in route)
        return all(
            path in effects
            and ((is_written and isinstance(effects[path], Unwritten)) or _are_same(effects[path], Copy(path)))
            for path in own
            if self.is_wanted(path) and not any(path[: depth + 1] in sources for depth in range(len(path)))
        )

    def _order_for_named(self) -> list[Key]:
        """Named columns may be those of a version without records, and then mean what they mean there."""
        versions = list(dict.fromkeys((*self._read, *self._routes)))
        has = {version: _by_folded_path(self._graph.known(version)).keys() for version in versions}
        known = {path for path in self._named if any(path in has[version] for version in versions)}
        is_union = {path for version in self._read for path in has[version]} == known
        if is_union or self._columns.channel is not None:
            return versions
        return sorted(versions, key=lambda version: (not known <= has[version], known != has[version]))

    def _find_source(self, path: Path, chosen: Route) -> ColumnSource | None:
        version = self._find_reference(path)
        route, own = self._routes[version], field_at(self._record, path)
        reference = self._graph.known(route[-1].target) if route else self._record
        given = field_at(reference, path)
        assert given is not None
        if not route or not self._has_place(path, reference):
            return None
        disagrees = own is not None and _disagree(self._record, reference, path)
        if not disagrees and any(references(given.type)) and (own is not None or not _is_recursive(reference, path)):
            return None  # its parts decide
        if (effects := self._find_effects(version)) is None:
            return None
        effect, route = effect_at(effects, path), self._routes[version]
        is_of_channel = self._columns.channel is not None and version == self._graph.version_of(self._columns.channel)
        is_asked = _fold(path) in self._named and (own is None or is_of_channel or _ends_alike(route, chosen))
        if isinstance(effect, Computed):
            is_used = (disagrees or is_asked) and self._can_run(route)
        elif isinstance(effect, Copy) and effect.source == path:
            is_used = disagrees and not _differ_in_unit(own, given)
        else:
            # A whole number that may have wrapped around would be a wrong value.
            is_safe = own is not None or is_asked or not effect.may_lose or _kind(given)[0] == "float"
            is_used = isinstance(effect, Copy | Linear) and is_safe
        if _takes_null_elements(self._record, effect):
            reference = with_null_elements(reference)
        return ColumnSource(reference, route, effect) if is_used else None

    def _find_reference(self, path: Path) -> Key:
        """The first version with a field, of those that have it in the unit and of the kind that the reader states."""
        unit, column = self._columns.units.get(path), self._named.get(_fold(path))
        fields = {version: field_at(self._graph.known(version), path) for version in self._versions}

        def misfit(version: Key) -> tuple[bool, bool, bool]:
            given = fields[version]
            if given is None or given.notes.hidden:
                return True, True, True
            is_other_kind = column is not None and self._columns.channel is None and _kind(given) != _kind(column)
            return False, unit is not None and given.notes.units not in (None, unit), is_other_kind

        return min(self._versions, key=misfit)

    def _has_place(self, path: Path, reference: Record) -> bool:
        """Whether a field can stand at a path among the records' own: no count, and no namesake in another case."""
        struct = self._record.structs[0]
        for depth, name in enumerate(path, 1):
            own = struct.find(name)
            if own is None:
                return not struct.like(name)
            if depth == len(path):
                return name not in struct.controls and not own.notes.hidden
            if _disagree(self._record, reference, path[:depth]):
                return False
            struct = self._record.struct(next(references(own.type)))
        return False

    def _find_effects(self, version: Key) -> Effects | None:
        if version not in self._effects:
            route = self._routes[version]
            try:
                settled = self._graph.settle(route)
                self._routes[version] = settled or route
                self._effects[version] = self._graph.effects(settled) if settled else None
            except MorphError as error:
                self._effects[version] = None
                self.problems.append(Problem(error.code, error.reason, str(route[-1])))
        return self._effects[version]

    def _can_run(self, route: Route) -> bool:
        programs = [self._graph.program(hop) for hop in route]
        return not any(program.statics or nominal_cost(program) > PAPER.max_cost for program in programs)


def graft_sources(record: Record, sources: Mapping[Path, ColumnSource]) -> Record:
    """A record type with the fields of some columns as their references have them."""
    table = record
    for reference in dict.fromkeys(source.reference for source in sources.values()):
        table = graft(table, reference, {path: path for path in sources if sources[path].reference == reference})
    for path, source in sources.items():  # inside arrays, a program passes on only the nulls that it can write
        origin = field_at(record, source.effect.source) if isinstance(source.effect, Copy | Linear) else None
        column = field_at(table, path)
        if len(path) > 1 and origin and is_nullable(origin) and column and not is_nullable(column):
            table = with_null_bit(table, path)
    return table


def merge_versions(graph: TransformGraph, keys: Sequence[Key], versions: Sequence[Key]) -> Record:
    """The record type of a table: the union of some formats' types, each column in the form of its reference.

    Args:
        versions: the same formats, in the order in which they become references.

    Raises PBIO_CANNOT_MERGE for a conflict that no transform settles.
    """
    records, nullable = {}, []
    for key in keys:
        record = graph.known(key)
        if record not in records:
            sources = SourceFinder(graph, key, TableColumns(versions), ()).find()
            records[record] = graft_sources(record, {path: sources[path] for path in sources if field_at(record, path)})
            with_nulls = {
                path: source for path, source in sources.items() if _takes_null_elements(record, source.effect)
            }
            nullable += [graft_sources(Record((Struct(record.name, ()),)), with_nulls)] if with_nulls else []
    return merge((*(records[graph.known(key)] for key in keys), *nullable))


def _takes_null_elements(record: Record, effect: Effect) -> bool:
    source = field_at(record, effect.source) if isinstance(effect, Copy | Linear) else None
    return source is not None and has_null_elements(source)


def _visible_paths(record: Record) -> Iterator[Path]:
    for path in record_to_paths(record):
        if (field_ := field_at(record, path)) is not None and not field_.notes.hidden:
            yield path


def _fold(path: Path) -> Path:
    return tuple(name.lower() for name in path)


def _by_folded_path(record: Record) -> dict[Path, Field]:
    return {_fold(path): field_ for path in _visible_paths(record) if (field_ := field_at(record, path))}


def _is_recursive(record: Record, path: Path) -> bool:
    """Whether the structure of a field is one of those around it, so that its parts have no paths."""
    around = [field_at(record, path[:depth]) for depth in range(1, len(path) + 1)]
    *outer, own = [record.name, *(name for field_ in around if field_ for name in references(field_.type))]
    return own in outer


def _ends_alike(route: Route, other: Route) -> bool:
    return bool(other) and route[-1].target == other[-1].target


def _are_same(effect: Effect, other: Effect) -> bool:
    if isinstance(effect, Linear):
        return isinstance(other, Linear) and effect == other and effect.operations == other.operations
    return isinstance(effect, Copy) and effect == other


def _kind(field_: Field) -> tuple[str, int]:
    """What sort of column a field makes, whatever its width, and its number of dimensions."""
    form = shape(field_.type)
    kinds = {Kind.FLOAT: "float", Kind.STRING: "text", Kind.CHAR: "text"}
    kind = kinds.get(form.core.kind, "whole") if isinstance(form.core, Basic) else "structure"
    return kind, len(form.dims) - (isinstance(form.core, Basic) and form.core.kind is Kind.CHAR)


def _differ_in_unit(own: Field | None, given: Field) -> bool:
    return own is not None and len({own.notes.units, given.notes.units} - {None}) > 1


def _disagree(record: Record, reference: Record, path: Path) -> bool:
    """Whether two versions have a field in units or shapes that no column can hold together."""
    own, given = field_at(record, path), field_at(reference, path)
    assert own is not None
    assert given is not None
    if any(references(own.type)) or any(references(given.type)):
        return _kind(own) != _kind(given)
    try:
        merge(_alone(version, path) for version in (record, reference))
    except PbioError:
        return True
    return False


def _alone(record: Record, path: Path) -> Record:
    """A record type of one field of another."""
    holder = field_at(record, path[:-1])
    donor = record if holder is None else record.subrecord(next(references(holder.type)))
    return graft(Record((Struct("alone", ()),)), donor, {path[-1:]: path[-1:]})
