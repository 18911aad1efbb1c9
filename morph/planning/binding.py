"""`Binder`: each column is bound once, to a field of one version; and an unlinked type joins its nearest version.

A name such as `temp` may mean degF in one version and degC in the next, so a column must say whose field it shows.
`bind` ranks the versions, and gives each column the first that has its field (`_bind_columns`):

* for a reader type, the version that it is, or else those that MaxMatch finds nearest (`_bind_type`);
* for a table, the versions with records from old to new, unless a schema has the columns of another (`_bind_table`).

A stated unit, and what a stream's column has meant so far, come before that rank.
"""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Collection, Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from functools import cached_property

from ecode.types import Record
from morph.comparison.convertible import shape
from morph.equivalence import Equivalence, find_equivalences
from morph.errors import MorphError
from morph.history import History
from morph.matcher import Matcher
from morph.planning.columns import field_to_kind, fold, record_to_folded
from morph.planning.reader import ReaderSpec
from morph.policy import PAPER, Policy
from morph.resolution import Candidate, Verdict
from morph.transforms import Key, Route, copy_by_name
from morph.units import NO_UNITS, Path, Units, record_to_fields, record_to_leaves, units_differ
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


@dataclass(frozen=True, slots=True)
class Conflict:
    """Two versions that fit a type equally well, and those of its fields that have different meanings in them."""

    first: Version
    second: Version
    fields: tuple[Path, ...]


class Binder:
    """
    Attributes:
        conflicts: the unlinked formats that join no version, since they fit two.
    """

    def __init__(self, history: History, reader: ReaderSpec) -> None:
        self._history, self._reader = history, reader
        self._bindings: dict[tuple[object, ...], BoundColumns] = {}
        self._entries: dict[Key, Route] = {}
        self.conflicts: dict[Key, Conflict] = {}

    def bind(self, wanted: Key | None, relatives: Collection[Version], key: Key) -> BoundColumns:
        """The columns of a wanted type, or with None those of the table, among the relatives of a format."""
        own = self.find_joined(key)
        unplanned = None if own in self._read else own  # the versions that planning has seen share one binding
        case = wanted, frozenset(relatives), unplanned
        if case not in self._bindings:
            read = [version for version in dict.fromkeys((*self._read, own)) if version in relatives]
            others = (version for version in self._oldest_first if version in relatives)
            versions = list(dict.fromkeys((*read, *others)))
            self._bindings[case] = (
                self._bind_table(read, versions) if wanted is None else self._bind_type(wanted, versions)
            )
        return self._bindings[case]

    def find_entry(self, key: Key) -> Route:
        """For a format of an unlinked type, the step that takes its fields by name to the nearest version, if any."""
        if key not in self._entries:
            self._entries[key] = ()
            history, version = self._history, self._history.version_of(key)
            if history.linked and version not in history.linked and self._reader.policy.same_name:
                is_wanted = any(history.find_version(record) is version for _, record in self._reader.types)
                with suppress(MorphError):  # its fields still match by name
                    self._entries[key] = () if is_wanted else self._write_entry(key)
        return self._entries[key]

    def _write_entry(self, key: Key) -> Route:
        graph = self._history.graph
        record = graph.known(key)
        distances = {
            version: (pair.comparison.missing, pair.comparison.diff, self._count_retyped(record, version))
            for version, pair in self._compare(record, self._joinable, PAPER, NO_UNITS).items()
            if pair.verdict is Verdict.ACCEPTED
        }
        least = min(distances.values(), default=None)
        nearest = [version for version in distances if distances[version] == least]
        if not nearest:
            return ()
        if conflict := self._find_conflict(record, nearest):
            self.conflicts[key] = conflict
            return ()
        entry = copy_by_name(graph, key, nearest[0].key)
        graph.program(entry)
        return (entry,)

    @cached_property
    def _joinable(self) -> list[Version]:
        """The versions of declared steps. A mere extension must not change the meaning of other files."""
        linked = self._history.linked
        parents = {parent for version in linked if version.base is None for parent in version.parents}
        return [version for version in linked if version.base is None or version in parents]

    @cached_property
    def _read(self) -> dict[Version, None]:
        """The versions with records, in the order in which columns are bound to them."""
        earlier, read = (map(self.find_joined, keys) for keys in (self._reader.earlier, self._reader.read))
        return dict.fromkeys((*earlier, *sorted(read, key=self._history.age_of)))

    @cached_property
    def _oldest_first(self) -> list[Version]:
        return sorted(self._history.versions, key=self._history.age_of)

    def find_joined(self, key: Key) -> Version:
        return self._history.version_of(entry[0].target if (entry := self.find_entry(key)) else key)

    def _bind_table(self, read: Sequence[Version], versions: Sequence[Version]) -> BoundColumns:
        reader = self._reader
        if reader.columns is None:
            return BoundColumns(self._bind_columns(read, reader.units), read[0])
        columns = record_to_folded(reader.columns)
        has = {version: record_to_folded(self._record_of(version)).keys() for version in versions}
        known = {path for version in versions for path in has[version] if path in columns}
        is_inferred_schema = {path for version in read for path in has[version]} == known
        if reader.channel is None and not is_inferred_schema:  # a version with just these columns, then one with all
            versions = sorted(versions, key=lambda version: (not known <= has[version], known != has[version]))
        references = self._bind_columns(versions, reader.units, None if reader.channel else reader.columns)
        return BoundColumns(references if reader.sees_all else self._select(references, reader.columns), versions[0])

    def _bind_type(self, wanted: Key, versions: Sequence[Version]) -> BoundColumns:
        history, reader = self._history, self._reader
        record, named = dict(reader.types)[wanted], dict(reader.named).get(wanted)
        units = reader.units.stated_by(record)
        exact = history.find_version(record) if named is None else history.version_of(named)
        if exact is not None and exact in versions:
            return BoundColumns(dict.fromkeys(record_to_fields(self._record_of(exact)), exact), exact)
        pairs = self._compare(record, versions, reader.policy, units)
        below = {version: number for number, version in enumerate(history.find_family(versions[:1], [False]))}

        def misfit(version: Version) -> tuple[float, ...]:
            comparison = pairs[version].comparison
            retyped = self._count_retyped(record, version) if comparison.is_perfect else 0
            fields = record_to_fields(self._record_of(version))
            unstated = sum(
                path in fields and not fields[path].notes.units for path, _ in NO_UNITS.stated_by(record).wanted
            )
            is_refused = pairs[version].verdict is not Verdict.ACCEPTED
            return is_refused, comparison.missing, unstated, comparison.diff > 0, retyped

        def rank(version: Version) -> tuple[float, ...]:
            """Among equals, what the paper's MaxMatch chooses for the first records."""
            return *misfit(version), *(
                (pairs[version].comparison.diff, below[version]) if version in below else (math.inf,)
            )

        if not (ranked := sorted(pairs, key=rank)):
            return BoundColumns({}, versions[0], is_related=False)
        nearest = ranked[0]
        references = self._select(self._bind_columns(ranked, units), record)
        return BoundColumns(references, nearest, pairs[nearest].verdict is Verdict.ACCEPTED)

    def _bind_columns(
        self, versions: Sequence[Version], units: Units, kinds: Record | None = None
    ) -> dict[Path, Version]:
        """For each field, the first version that has it: in the stated unit, as so far, and of the column's kind."""
        stated = {fold(path): unit for path, unit in units.wanted}
        kept = {path: self.find_joined(key) for path, key in self._reader.kept}
        columns = {} if kinds is None else record_to_folded(kinds)
        best: dict[Path, tuple[tuple[bool, ...], Version]] = {}
        for version in versions:
            for path, field in record_to_fields(self._record_of(version)).items():
                if path in best and not any(best[path][0]):
                    continue
                unit, column = stated.get(fold(path)), columns.get(fold(path))
                misfit = (
                    units_differ(field.notes.units, unit),
                    (kept.get(path) or kept.get(path[:1], version)) is not version,
                    unit is not None and field.notes.units is None,
                    column is not None and field_to_kind(field) != field_to_kind(column),
                )
                if path not in best or misfit < best[path][0]:
                    best[path] = misfit, version
        return {path: version for path, (_, version) in best.items()}

    def _select(self, references: Mapping[Path, Version], record: Record) -> dict[Path, Version]:
        """Those for the fields of a record type, and for the fields that their aliases name."""
        columns, spellings = record_to_folded(record), Counter(map(fold, references))
        aliased = {fold((*path.split(".")[:-1], name)) for path, name in self._reader.units.aliases}
        return {
            path: version
            for path, version in references.items()
            if path in record_to_fields(record)
            or (fold(path) in columns and spellings[fold(path)] == 1)
            or any(fold(path[: len(alias)]) == alias for alias in aliased)
        }

    def _compare(
        self, record: Record, versions: Iterable[Version], policy: Policy, units: Units
    ) -> dict[Version, Candidate]:
        matcher = Matcher({"": record}, policy, units)
        return {version: pair for version in versions for pair in matcher.best("", self._record_of(version), 1)[0]}

    def _count_retyped(self, record: Record, version: Version) -> int:
        theirs = record_to_leaves(self._record_of(version))
        pairs = ((field, theirs[path]) for path, field in record_to_leaves(record).items() if path in theirs)
        return sum(shape(field.type).core != shape(other.type).core for field, other in pairs)

    def _find_conflict(self, record: Record, versions: Sequence[Version]) -> Conflict | None:
        """How versions that fit a type equally well differ in the meaning of its fields, if they do."""
        history, (first, *others) = self._history, versions
        routes = history.find_routes(first.key) if others else {}
        for other in others:
            with suppress(MorphError):  # the route reports it
                equivalences = find_equivalences(history.graph, routes.get(other, ()), record_to_leaves(record))
                if fields := tuple(path for path in equivalences if equivalences[path] is Equivalence.REDEFINED):
                    return Conflict(first, other, fields)
        return None

    def _record_of(self, version: Version) -> Record:
        return self._history.graph.known(version.key)
