"""Joins a type that no step links to the nearest version of a history.

A sender may write `{id, temp, note}` without a history, beside versions in which `temp` went from degF to degC.
MaxMatch finds the nearest versions. An *entry step* copies the sender's fields by name to the first of them, and routes
go on from there. A field on whose meaning they disagree makes a `Conflict`, which stops the reads that need it.

A field that states another unit than every version takes no part, so the others still find their columns.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass
from functools import cached_property
from typing import NamedTuple

from ecode.types import Record
from morph.comparison.convertible import shape
from morph.errors import MorphError
from morph.history import History
from morph.matcher import Matcher
from morph.planning.columns import fold, record_to_folded
from morph.planning.partial_types import without_fields
from morph.planning.reader import ReaderSpec
from morph.policy import PAPER, Policy
from morph.resolution import Candidate, Verdict
from morph.transforms import Key, Route, copy_by_name
from morph.units import NO_UNITS, Path, Units, record_to_leaves, units_differ
from morph.versions import Version


@dataclass(frozen=True, slots=True)
class Conflict:
    """Two versions that fit a type equally well, and those of its fields that have different meanings in them."""

    first: Version
    second: Version
    fields: tuple[Path, ...]


class _Distance(NamedTuple):
    """How far a version is from a type: two measures of MaxMatch, then the number of fields with another type."""

    missing: float
    diff: float
    retyped: int


class Joiner:
    """Finds the entry step of each format once.

    Attributes:
        conflicts: the formats so far that fit two versions with different meanings.
    """

    def __init__(self, history: History, reader: ReaderSpec) -> None:
        self._history = history
        self._reader = reader
        self._entries: dict[Key, Route] = {}
        self.conflicts: dict[Key, list[Conflict]] = {}

    def find_entry(self, key: Key) -> Route:
        """Return the entry step of a format as a route, which is empty if the format joins no version."""
        if key not in self._entries:
            self._entries[key] = ()
            if self._needs_entry(self._history.version_of(key)):
                with suppress(MorphError):  # its fields still match by name
                    self._entries[key] = self._write_entry(key)
        return self._entries[key]

    def _needs_entry(self, version: Version) -> bool:
        history = self._history
        if not history.linked or version in history.linked or not self._reader.policy.same_name:
            return False
        is_wanted = any(history.find_version(record) is version for _, record in self._reader.types)
        return not is_wanted

    def _write_entry(self, key: Key) -> Route:
        graph = self._history.graph
        record = graph.known(key)
        nearest = self._list_nearest(record)
        if not nearest and (converted := self._list_converted(record)) and not self._is_any_wanted(converted):
            record = without_fields(record, converted)
            nearest = self._list_nearest(record)
        if not nearest:
            return ()
        if conflicts := list(self._find_conflicts(record, nearest)):
            self.conflicts[key] = conflicts
        entry = copy_by_name(graph, key, nearest[0].key, record)
        graph.program(entry)  # raises if the step does not compile
        return (entry,)

    def _list_converted(self, record: Record) -> list[Path]:
        """List the fields that state another unit than they have in the version that differs in the fewest."""
        fields = record_to_leaves(record).items()

        def compare(version: Version) -> tuple[int, int, list[Path]]:
            theirs = record_to_leaves(version.shape)
            shared = [(path, field.notes.units) for path, field in fields if path in theirs]
            converted = [path for path, unit in shared if units_differ(unit, theirs[path].notes.units)]
            return -len(shared), len(converted), converted

        namesakes = (version for version in self._joinable if version.name == record.name)
        return min(map(compare, namesakes), default=(0, 0, []))[-1]

    def _is_any_wanted(self, paths: Iterable[Path]) -> bool:
        """Whether a reader's type has one of some fields. MaxMatch then judges its unit."""
        return any(fold(path) in record_to_folded(record) for path in paths for _, record in self._reader.types)

    def _list_nearest(self, record: Record) -> list[Version]:
        distances = {}
        for version, candidate in compare_versions(self._history, record, self._joinable).items():
            if candidate.verdict is Verdict.ACCEPTED:
                retyped = count_retyped(record, self._history.graph.known(version.key))
                distances[version] = _Distance(candidate.comparison.missing, candidate.comparison.diff, retyped)
        least = min(distances.values(), default=None)
        return [version for version, distance in distances.items() if distance == least]

    @cached_property
    def _joinable(self) -> list[Version]:
        """The versions of declared steps. A mere extension must not change the meaning of other files."""
        linked = self._history.linked
        parents = {parent for version in linked if version.base is None for parent in version.parents}
        return [version for version in linked if version.base is None or version in parents]

    def _find_conflicts(self, record: Record, versions: Sequence[Version]) -> Iterator[Conflict]:
        """How versions that fit a type equally well differ in the meaning of its fields, if they do."""
        history = self._history
        first, *others = versions
        routes = history.find_routes(first.key) if others else {}
        for other in others:
            changes = history.meanings.find_changes(routes.get(other, ()), record_to_leaves(record))
            if changes:
                yield Conflict(first, other, tuple(changes))


def compare_versions(
    history: History, record: Record, versions: Iterable[Version], policy: Policy = PAPER, units: Units = NO_UNITS
) -> dict[Version, Candidate]:
    """Compare versions with a type by MaxMatch. Versions whose name the policy rules out are left out."""
    matcher = Matcher({"": record}, policy, units)
    candidates = {}
    for version in versions:
        best, _ = matcher.best("", history.graph.known(version.key), 1)
        if best:
            candidates[version] = best[0]
    return candidates


def count_retyped(record: Record, other: Record) -> int:
    """Count the fields that two record types share by name, but not by the type of their values."""
    fields = record_to_leaves(record)
    other_fields = record_to_leaves(other)
    shared = fields.keys() & other_fields.keys()
    return sum(shape(fields[path].type).core != shape(other_fields[path].type).core for path in shared)
