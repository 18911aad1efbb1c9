"""Binds each column, once for a query, to a field of one version.

A name such as `temp` may mean degF in one version and degC in the next, so a column must say whose field it shows.
`bind` ranks the versions, and gives each column the first that has its field (`_bind_columns`):

* for a reader type, the version that it is, or else those that MaxMatch finds nearest (`_bind_type`);
* for a table, the versions with records from old to new, unless a schema has the columns of another (`_bind_table`).

A stated unit, and what a stream's column has meant so far, come before that rank.
"""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property
from typing import NamedTuple

from ecode.types import Record
from morph.history import History
from morph.planning.columns import field_to_kind, fold, record_to_folded
from morph.planning.joining import Joiner, compare_versions, count_retyped
from morph.planning.reader import ReaderSpec
from morph.resolution import Candidate, Verdict
from morph.transforms import Key
from morph.units import NO_UNITS, Path, Units, record_to_fields, units_differ
from morph.versions import Version


@dataclass(frozen=True, slots=True)
class BoundColumns:
    """What a reader's columns mean in one family of versions.

    Attributes:
        references: the version whose field each column shows; structures come before their parts.
        nearest: the version that a wanted type is, or else is nearest to.
        is_related: whether the type is that version, or within the thresholds of it.
    """

    references: Mapping[Path, Version]
    nearest: Version
    is_related: bool = True


class _VersionRank(NamedTuple):
    """How badly a version fits a wanted type. The least rank wins, and earlier attributes weigh more.

    Attributes:
        missing: MaxMatch's measure of the wanted fields that the version lacks.
        without_unit: the number of fields for which only the wanted type states a unit.
        retyped: in a perfect match, the number of fields with another type.
        diff, distance: they break a tie as the paper's MaxMatch would for the first records. Both are infinite for a
            version to which no written steps lead from these records.
    """

    is_refused: bool
    missing: float
    without_unit: int
    has_extra_fields: bool
    retyped: int
    diff: float
    distance: float


class _FieldMisfit(NamedTuple):
    """What speaks against binding a column to the field of a version, from the gravest reason down."""

    has_other_unit: bool
    changes_meaning: bool
    lacks_unit: bool
    has_other_kind: bool


class Binder:
    """Binds the columns of one reader.

    Attributes:
        conflicts: the unlinked formats so far that fit two versions with different meanings.
    """

    def __init__(self, history: History, reader: ReaderSpec) -> None:
        self._history = history
        self._reader = reader
        self._bindings: dict[tuple[object, ...], BoundColumns] = {}
        self.joiner = Joiner(history, reader)
        self.conflicts = self.joiner.conflicts

    def bind(self, wanted: Key | None, relatives: Collection[Version], key: Key) -> BoundColumns:
        """Bind the columns of a wanted type, or with None those of the table, among the relatives of a format."""
        incoming = self.find_joined(key)
        unplanned = None if incoming in self._read else incoming  # the versions that planning has seen share a binding
        case = wanted, frozenset(relatives), unplanned
        if case not in self._bindings:
            read = [version for version in dict.fromkeys((*self._read, incoming)) if version in relatives]
            others = (version for version in self._oldest_first if version in relatives)
            versions = list(dict.fromkeys((*read, *others)))
            if wanted is None:
                self._bindings[case] = self._bind_table(read, versions)
            else:
                self._bindings[case] = self._bind_type(wanted, versions)
        return self._bindings[case]

    def find_joined(self, key: Key) -> Version:
        """Return the version that a format counts as: the one that it joins, or else its own."""
        entry = self.joiner.find_entry(key)
        return self._history.version_of(entry[0].target if entry else key)

    @cached_property
    def _read(self) -> dict[Version, None]:
        """The versions with records, in the order in which columns are bound to them."""
        earlier = [self.find_joined(key) for key in self._reader.earlier]
        current = [self.find_joined(key) for key in self._reader.read]
        return dict.fromkeys(earlier + sorted(current, key=self._history.age_of))

    @cached_property
    def _oldest_first(self) -> list[Version]:
        return sorted(self._history.versions, key=self._history.age_of)

    def _bind_table(self, read: Sequence[Version], versions: Sequence[Version]) -> BoundColumns:
        reader = self._reader
        if reader.columns is None:
            return BoundColumns(self._bind_columns(read, reader.units), read[0])
        if reader.channel is None:
            versions = self._rank_for_schema(reader.columns, read, versions)
        references = self._bind_columns(versions, reader.units, None if reader.channel else reader.columns)
        if not reader.sees_all:
            references = self._select(references, reader.columns)
        return BoundColumns(references, versions[0])

    def _rank_for_schema(
        self, schema: Record, read: Sequence[Version], versions: Sequence[Version]
    ) -> Sequence[Version]:
        """Put first a version with just the columns of a schema, and then those that have all of them."""
        fields = {version: record_to_folded(self._record_of(version)).keys() for version in versions}
        columns = set[Path]().union(*fields.values()) & record_to_folded(schema).keys()
        inferred = set[Path]().union(*(fields[version] for version in read))
        if columns == inferred:  # stating the inferred schema must not change what it means
            return versions
        return sorted(versions, key=lambda version: (not columns <= fields[version], columns != fields[version]))

    def _bind_type(self, wanted: Key, versions: Sequence[Version]) -> BoundColumns:
        history = self._history
        record = dict(self._reader.types)[wanted]
        named = dict(self._reader.named).get(wanted)
        exact = history.find_version(record) if named is None else history.version_of(named)
        if exact is not None and exact in versions:
            return BoundColumns(dict.fromkeys(record_to_fields(self._record_of(exact)), exact), exact)

        units = self._reader.units.stated_by(record)
        candidates = compare_versions(history, record, versions, self._reader.policy, units)
        if not candidates:
            return BoundColumns({}, versions[0], is_related=False)
        ranked = self._rank_for_type(record, candidates, versions[0])
        references = self._select(self._bind_columns(ranked, units), record)
        return BoundColumns(references, ranked[0], is_related=candidates[ranked[0]].verdict is Verdict.ACCEPTED)

    def _rank_for_type(
        self, wanted: Record, candidates: Mapping[Version, Candidate], first_read: Version
    ) -> list[Version]:
        ancestors = self._history.find_family([first_read], directions=[False])
        distances = {version: distance for distance, version in enumerate(ancestors)}
        with_unit = [path for path, _ in NO_UNITS.stated_by(wanted).wanted]

        def rank(version: Version) -> _VersionRank:
            comparison = candidates[version].comparison
            record = self._record_of(version)
            fields = record_to_fields(record)
            return _VersionRank(
                is_refused=candidates[version].verdict is not Verdict.ACCEPTED,
                missing=comparison.missing,
                without_unit=sum(not fields[path].notes.units for path in with_unit if path in fields),
                has_extra_fields=comparison.diff > 0,
                retyped=count_retyped(wanted, record) if comparison.is_perfect else 0,
                diff=comparison.diff if version in distances else math.inf,
                distance=distances.get(version, math.inf),
            )

        return sorted(candidates, key=rank)

    def _bind_columns(
        self, versions: Sequence[Version], units: Units, schema: Record | None = None
    ) -> dict[Path, Version]:
        """Give each field the first of the versions in which it has the least `_FieldMisfit`."""
        stated_units = {fold(path): unit for path, unit in units.wanted}
        kept = {path: self.find_joined(key) for path, key in self._reader.kept}
        columns = {} if schema is None else record_to_folded(schema)
        references: dict[Path, Version] = {}
        misfits: dict[Path, _FieldMisfit] = {}
        for version in versions:
            for path, field in record_to_fields(self._record_of(version)).items():
                if path in misfits and not any(misfits[path]):
                    continue
                folded = fold(path)
                unit = stated_units.get(folded)
                column = columns.get(folded)
                meant_so_far = kept.get(path) or kept.get(path[:1], version)
                misfit = _FieldMisfit(
                    has_other_unit=units_differ(field.notes.units, unit),
                    changes_meaning=meant_so_far is not version,
                    lacks_unit=unit is not None and field.notes.units is None,
                    has_other_kind=column is not None and field_to_kind(field) != field_to_kind(column),
                )
                if path not in misfits or misfit < misfits[path]:
                    misfits[path] = misfit
                    references[path] = version
        return references

    def _select(self, references: Mapping[Path, Version], record: Record) -> dict[Path, Version]:
        """Keep the fields that a record type names: exactly, in another case if that is unique, or by an alias."""
        exact = record_to_fields(record)
        folded = record_to_folded(record)
        spellings = Counter(map(fold, references))
        aliases = {fold((*path.split(".")[:-1], name)) for path, name in self._reader.units.aliases}

        def is_named(path: Path) -> bool:
            if path in exact or (fold(path) in folded and spellings[fold(path)] == 1):
                return True
            return any(fold(path[: len(alias)]) == alias for alias in aliases)

        return {path: version for path, version in references.items() if is_named(path)}

    def _record_of(self, version: Version) -> Record:
        return self._history.graph.known(version.key)
