"""`ReadQuery`: what all searches for the doubts of a plan need to know."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass
from functools import cached_property

import pyarrow as pa

from morph.analysis.slots import list_prefixes
from morph.evolution.missing_steps import MissingSteps
from morph.history import History
from morph.planning.columns import fold
from morph.planning.planner import FormatPlanner
from morph.transforms import Key
from morph.units import Path, record_to_leaves
from morph.versions import Version
from pbio_spark.base.errors import PbioError
from pbio_spark.engine.reading.names import is_mentioned
from pbio_spark.engine.reading.plan import ReadPlan
from pbio_spark.engine.reading.planning.entry_hints import find_exact, find_missing_steps
from pbio_spark.engine.reading.request import BoundRequest
from pbio_spark.formats import Format
from pbio_spark.versioning.catalogue import Catalogue
from pbio_spark.versioning.names.lookup import find_format
from pbio_spark.versioning.names.stability import FileHistories, find_name_error


@dataclass(frozen=True)
class ReadQuery:
    """
    Attributes:
        needed: the columns that the query selects or tests.
        formats: those whose records are read.
        lineages: as in `InputSummary`.
    """

    plan: ReadPlan
    request: BoundRequest
    planner: FormatPlanner
    needed: pa.Schema
    formats: Sequence[Format]
    files: FileHistories
    lineages: Collection[Sequence[Key]] = ()

    def needs(self, field: Path) -> bool:
        """Whether the query, or a program of the reader, may see a field."""
        programs = f"{self.request.filter or ''} {self.request.transform or ''}"
        if is_mentioned(programs, field[0]):
            return True
        return self.request.transform is None and is_among(field, self._columns)

    def needs_part(self, field: Path) -> bool:
        """Whether the query may see a field or, of a structure, any part."""
        return self.needs(field) or any(column[: len(field)] == fold(field) for column in self._columns)

    def to_alias(self, column: Path) -> Path:
        """The path that `fieldAliases` gives a column in the records."""
        aliases = self.plan.selection.aliases
        return tuple(aliases.get(".".join(prefix), prefix[-1]) for prefix in list_prefixes(column))

    @cached_property
    def _columns(self) -> set[Path]:
        columns = set(list_columns(self.needed))
        for column, name in self.plan.selection.aliases.items():
            path = tuple(column.split("."))
            if is_among(path, columns):
                columns.add(fold((*path[:-1], name)))
        return columns

    def list_bound(self, form: Format) -> dict[Version, list[Path]]:
        """By the version that they are bound to, the needed columns that a format's records fill."""
        bound: dict[Version, list[Path]] = {}
        for path, version in self.planner.plan(form.id.hex()).binding.references.items():
            if (self.request.reader.pins or path in record_to_leaves(version.shape)) and self.needs(path):
                bound.setdefault(version, []).append(path)
        return bound

    @cached_property
    def missing_steps(self) -> MissingSteps:
        """Those among all known versions. They lead to the reader's, or else to that of the first file."""
        history, reader = self.planner.history, self.request.reader
        wanted = filter(None, (find_exact(history, reader, name) for name, _ in reader.types))
        first = history.version_of(self.formats[0].id.hex())
        return find_missing_steps(history, reader, [*wanted, first, *history.versions])

    def label(self, key: Key) -> str:
        """The version of a format as `name@N`."""
        return self._numbered.labels.get(key) or self.planner.history.labels[key]

    def spell(self, key: Key) -> str:
        """What a reader writes to mean the version of a format: its header, a fixed `name@N`, or else the ID."""
        return self.list_spellings(key)[0]

    def list_spellings(self, key: Key) -> list[str]:
        """The header of a format if it has one; or else its number, if that is fixed, and its ID."""
        if header := self.request.ends.headers.get(key):
            return [header]
        label = self.label(key)
        with suppress(PbioError):
            found = find_format(label, self.catalogue, self.formats).id.hex()
            is_same = self._numbered.labels[found] == self._numbered.labels.get(key)
            if is_same and not find_name_error(label, self.catalogue, self.formats, self.files):
                return [label, key]
        return [key]

    @cached_property
    def catalogue(self) -> Catalogue:
        """The formats of the plan and of the query, with the store."""
        return Catalogue((*self.plan.formats, *self.formats), self.plan.store)

    @cached_property
    def _numbered(self) -> History:
        """The history in which `readerFormat` looks numbers up. Unlike that of the routes, it has the whole store."""
        return self.catalogue.history_of_names()[0]


def list_columns(columns: Iterable[pa.Field]) -> Iterator[Path]:
    """The paths of columns in lower case. Structures are entered; a list or a map counts as a whole."""
    for column in columns:
        inner = list(list_columns(column.type)) if pa.types.is_struct(column.type) else []
        yield from ((column.name.lower(), *path) for path in inner or [()])


def is_among(field: Path, columns: set[Path]) -> bool:
    """Whether a field is one of the columns from `list_columns`, or lies inside one."""
    return any(fold(field[: depth + 1]) in columns for depth in range(len(field)))
