"""Finds the columns that have had two meanings, of which the reader has named neither.

Each column is bound to one version. A *rival* is a relative of that version in which the column has another meaning,
and to which the same read may be bound on another day. With `length` in km in `trip@1`, and in m in `trip@2`:

    the read                               bound to   rival
    readerFormat=latest                    trip@2     trip@1, which was the latest before
    no readerFormat                        trip@1     trip@2, once the old files are gone
    a type or a schema that states km      trip@1     none
    readerFormat=trip@1, oldest or an ID   trip@1     none
    exactly the type of a version          the first version that has it, and no rival
"""

from __future__ import annotations

import json
from collections.abc import Iterator, Sequence
from contextlib import suppress
from typing import NamedTuple

import pyarrow as pa

from ecode.support.remedies import Remedies, Remedy
from morph.meanings.table import Equivalence
from morph.planning.columns import fold
from morph.units import NO_UNITS, Path, field_at, record_to_leaves, units_differ, units_match
from morph.versions import Version
from pbio_spark.base.errors import PbioError
from pbio_spark.base.refusal import refusal
from pbio_spark.engine.reading.doubts.query import ReadQuery
from pbio_spark.formats.arrow.metadata import schema_to_units
from pbio_spark.formats.arrow.tags import list_tags
from pbio_spark.formats.arrow.written import columns_to_record
from pbio_spark.formats.record_json import record_to_json
from pbio_spark.formats.spellings import is_label
from pbio_spark.versioning.names.numbers import LATEST, OLDEST

SHOWN = 4
"""The most columns that an error names."""

OFFERED = 8
"""The most versions that a hint offers."""


class _Change(NamedTuple):
    """A column has one meaning in the `earlier` versions, the oldest first, and another in `after`.

    It is read as `bound`.
    """

    column: Path
    bound: Version
    earlier: Sequence[Version]
    after: Version

    @property
    def before(self) -> Version:
        return self.earlier[-1]


def find_two_meanings(query: ReadQuery) -> Iterator[PbioError]:
    """One error for all such columns, or none."""
    reader, history = query.request.reader, query.planner.history
    if reader.pins or not history.linked:
        return
    bound: dict[Version, dict[Path, None]] = {}
    for form in query.formats:
        for version, paths in query.list_bound(form).items():
            bound.setdefault(version, {}).update(dict.fromkeys(paths))
    changes = [change for version, paths in bound.items() for change in _find_changes(query, version, list(paths))]
    if changes:
        # `latest` has moved with the last change. Other reads still have the meanings from before the first one.
        changes.sort(key=lambda change: history.age_of(change.before), reverse=bool(reader.named))
        yield _to_error(query, changes)


def find_other_tags(query: ReadQuery) -> Iterator[PbioError]:
    """The columns of a schema whose tags name another meaning than `readerFormat`. A later write would believe them."""
    reader, history = query.request.reader, query.planner.history
    if not (query.plan.wording.is_projection and len(reader.named) == 1):
        return
    ((_, named),) = reader.named
    routes = history.find_routes(named)
    for path, tag in list_tags(query.needed):
        route = routes.get(history.version_of(tag), ()) if tag in history.labels else ()
        fields = [field for field in record_to_leaves(history.graph.known(named)) if field[:1] == path]
        if route and history.meanings.find_changes(route, fields, (Equivalence.SAME, Equivalence.INTERRUPTED)):
            labels = query.label(tag), query.label(named)
            reason = (
                f"the table or schema has the column {path[0]!r} as {labels[0]}, and it has another meaning in "
                f"{labels[1]}, which the read names"
            )
            hint = Remedies(
                Remedy("give {readerFormat}={}", query.spell(tag)),
                f"for {labels[1]}, load the path without a schema, or create a table with that option",
                by="; or, ",
            )
            yield refusal("PBIO_TAG_CONFLICT", reason, hint, path[0], labels)


def _list_candidates(query: ReadQuery, version: Version) -> list[Version]:
    """The versions to which the read may bind a column that it now binds to one."""
    reader, history, wording = query.request.reader, query.planner.history, query.plan.wording
    relatives = history.find_family([version])
    own_types = [record for name, record in reader.types if name not in dict(reader.named)]
    is_named = any(history.version_of(key) is version for _, key in reader.named)
    if own_types and not is_named:
        is_exact = any(history.find_version(record) is version for record in own_types)
        return [] if is_exact else relatives
    if wording.is_stream:  # its checkpoint keeps the version
        return []
    if not wording.has_types:
        chosen = {format_id.hex() for format_id in query.plan.selection.ids}
        return [other for other in relatives if not chosen or not chosen.isdisjoint(other.keys)]
    names = [name for name in wording.type_names if not is_label(name) and name.lower() != OLDEST]
    if any(name.lower() == LATEST for name in names):
        return relatives
    return [other for other in relatives if other.name in names]


def _find_changes(query: ReadQuery, version: Version, paths: Sequence[Path]) -> Iterator[_Change]:
    """For each column with rivals, the change next to the version that it is bound to."""
    history = query.planner.history
    candidates = sorted(_list_candidates(query, version), key=history.age_of)
    if not (others := [other for other in candidates if other is not version]):
        return
    routes, stated = history.find_routes(version.key), _find_stated(query)
    paths = [path for path in paths if not _is_kept(query, path)]
    rivals: dict[Path, list[Version]] = {}
    for other in others if paths else ():
        route = routes.get(other, ())
        changes = history.meanings.find_changes(route, paths, (Equivalence.SAME, Equivalence.INTERRUPTED))
        for path in paths if route else ():
            unit, other_unit = _unit_of(version, path), _unit_of(other, path)
            is_changed = path in changes or units_differ(unit, other_unit)
            is_told_apart = fold(path) in stated and unit is not None and not units_match(unit, other_unit)
            if is_changed and not is_told_apart:
                rivals.setdefault(path, []).append(other)
    for path, of_path in rivals.items():
        newer = [rival for rival in of_path if history.age_of(rival) > history.age_of(version)]
        if newer:
            same = [other for other in others if other not in of_path and other in newer[0].ancestors]
            same = [other for other in same if version in other.ancestors and path in record_to_leaves(other.shape)]
            yield _Change(path, version, (version, *same), newer[0])
        else:
            yield _Change(path, version, of_path[-1:], version)


def _find_stated(query: ReadQuery) -> set[Path]:
    """The columns whose unit the user has stated, in a schema or a type."""
    reader = query.request.reader
    units = [NO_UNITS.stated_by(record) for name, record in reader.types if name not in dict(reader.named)]
    if query.plan.wording.is_projection:
        units.append(schema_to_units(query.plan.selection.reader_schema))
    paths = [path for each in units for path, _ in each.wanted]
    return {fold(name) for path in paths for name in (path, query.to_alias(path))}


def _is_kept(query: ReadQuery, path: Path) -> bool:
    """Whether a tag in the schema, or a stream's checkpoint, binds a column. A named version outranks both."""
    reader, graph = query.request.reader, query.planner.history.graph
    keys = (key for kept, key in reader.kept if kept in (path, path[:1]))
    return not reader.named and any(graph.record(key) is not None for key in keys)


def _unit_of(version: Version, path: Path) -> str | None:
    field = record_to_leaves(version.shape).get(path)
    return None if field is None else field.notes.units


def _to_error(query: ReadQuery, changes: Sequence[_Change]) -> PbioError:
    change = changes[0]
    column = ".".join(change.column)
    labels = query.label(change.before.key), query.label(change.after.key)
    unit, later_unit = _unit_of(change.before, change.column), _unit_of(change.after, change.column)
    if units_differ(unit, later_unit):
        reason = f"the column {column!r} is in {unit} in {labels[0]} and in {later_unit} in {labels[1]}"
    else:
        reason = f"the column {column!r} has one meaning in {labels[0]} and another in {labels[1]}"
    reason += ", and the read names neither"
    if more := list(dict.fromkeys(other.column for other in changes))[1:]:
        names = ", ".join(repr(".".join(path)) for path in more[:SHOWN])
        reason += f" (also changed: {names}{' and more' * (len(more) > SHOWN)})"
    remedies = [_offer(query, version, change) for version in _list_offered(query, change)]
    if own_type := _spell_own_type(query, changes):
        remedies.insert(0, Remedy("for all its columns, with {} in {}, give {readerFormat}={}", column, unit, own_type))
    if units_differ(unit, later_unit) and query.plan.wording.is_projection and not query.request.reader.types:
        remedies.append(f"put {json.dumps({'units': unit})} in the column's metadata")
    return refusal("PBIO_TWO_MEANINGS", reason, Remedies(*remedies, by="; or "), column, labels)


def _list_offered(query: ReadQuery, change: _Change) -> list[Version]:
    """The versions that have the column, from old to new; of a long history, those around the change.

    If some of them have all columns that the query needs, only these are offered.
    """
    history = query.planner.history
    family = sorted(history.find_family([change.bound]), key=history.age_of)
    sides = change.before, change.after
    versions = [one for one in family if one in sides or (one.base is None and field_at(one.shape, change.column))]
    needed = _list_needed(query, change)
    complete = [version for version in versions if needed <= {field.name for field in version.shape.fields}]
    versions = [version for version in versions if version in complete or version in sides or not complete]
    start = max(min(versions.index(change.after) - OFFERED // 2, len(versions) - OFFERED), 0)
    return versions[start : start + OFFERED]


def _offer(query: ReadQuery, version: Version, change: _Change) -> str:
    """The remedy that names one version, in each way that lasts."""
    spellings = query.list_spellings(version.key)
    if query.plan.wording.has_options:
        ways = Remedies(*(Remedy("{readerFormat}={}", spelling) for spelling in spellings), by=" or ")
    else:
        ways = Remedies("as the type", " or ".join(spellings), by=" ")
    unit, label = _unit_of(version, change.column), query.label(version.key)
    if unit and units_differ(_unit_of(change.before, change.column), _unit_of(change.after, change.column)):
        return Remedy("for {}, give {}", unit, ways)
    return Remedy("for its meaning in {}{}, give {}", label, f" ({unit})" if unit else "", ways)


def _list_needed(query: ReadQuery, change: _Change) -> set[str]:
    """The outermost fields of all versions that the query needs; none if it takes the whole table."""
    family = query.planner.history.find_family([change.bound])
    fields = {field.name for version in family for field in version.shape.fields}
    needed = fields.intersection(query.needed.names)
    return set() if needed == fields else needed


def _spell_own_type(query: ReadQuery, changes: Sequence[_Change]) -> str | None:
    """A type with the earlier units, for a query whose columns no single earlier version has."""
    change, wording = changes[0], query.plan.wording
    needed = _list_needed(query, change)
    if any(needed <= {field.name for field in version.shape.fields} for version in change.earlier):
        return None
    do_units_tell = all(units_differ(_unit_of(c.bound, c.column), _unit_of(c.after, c.column)) for c in changes)
    if do_units_tell and wording.has_options and not (wording.has_types or query.plan.selection.aliases):
        with suppress(PbioError):  # no record type has such columns
            columns = pa.schema(column for column in query.needed if column.name in needed)
            return record_to_json(columns_to_record(columns, change.bound.name))
    return None
