"""`Candidates`: the columns of a write among the versions of a folder.

`choose_version` says which versions they can be. This class adds what only a folder does: it casts the columns to a
version, or makes them an extension of it.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, KeysView, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace

import pyarrow as pa

from ecode.types import Record
from morph.meanings.table import Certainty
from morph.twins import count_nullable, without_nulls
from morph.units import NO_UNITS, Path, record_to_fields
from morph.versions import Version
from pbio_spark.base.errors import PbioError
from pbio_spark.engine.columns import format_to_encode_plan
from pbio_spark.formats import Format
from pbio_spark.formats.arrow.schema import VOID, record_to_arrow
from pbio_spark.formats.arrow.tags import list_tags
from pbio_spark.formats.arrow.written import columns_to_record, plain_schema
from pbio_spark.formats.layout import record_to_format
from pbio_spark.formats.merge import extends, find_wider, merge
from pbio_spark.tables.write.casts import cast_column, cast_schema
from pbio_spark.tables.write.placement import Placement, has_type
from pbio_spark.versioning.known import KnownVersions
from pbio_spark.versioning.rows.choice import (
    Ambiguity,
    VersionList,
    choose_version,
    find_ambiguity,
    find_tag_conflict,
)
from pbio_spark.versioning.rows.evidence import list_columns, read_as, record_to_evidence


class Candidates:
    """
    Args:
        by_tag: by the IDs that columns may be tagged with, the formats that these stand for among the known ones.

    Attributes:
        record: the type that the columns have by themselves.
        tags: for the outermost columns that have one, its format.
        versions: of the records' name. Beside a history, unlinked types are none: readers join them to it.
    """

    def __init__(self, schema: pa.Schema, name: str, known: KnownVersions, by_tag: Mapping[bytes, Format]) -> None:
        self.schema, self.known, self._history = schema, known, known.history
        self.record = columns_to_record(schema, name)
        self.paths = record_to_fields(self.record).keys()
        self._units = NO_UNITS.stated_by(self.record)
        tagged = ((path, by_tag.get(bytes.fromhex(key))) for path, key in list_tags(schema))
        self.tags = {path: form for path, form in tagged if form and path in record_to_fields(form.record)}
        self.tagged_versions = {path: self._history.version_of(form.id.hex()) for path, form in self.tags.items()}
        named = [version for version in self._history.versions if version.name == self.record.name]
        self.versions = [version for version in named if version in self._history.linked] or named
        self._evidence = record_to_evidence(self.record, self.tags)
        extensions = [self._format_of(version) for version in self.versions if version.base is not None]
        self._choices = VersionList(tuple(map(self._format_of, self.versions)), known.list_redefined, extensions)

    def list_fitting(self) -> list[Version]:
        """The versions that `choose_version` leaves."""
        return list(map(self.known.locate, choose_version(self._evidence, self._choices).fitting))

    def list_paths(self, version: Version) -> KeysView[Path]:
        """The columns of a version, with their parts."""
        return list_columns(self._record_of(version))

    def _format_of(self, version: Version) -> Format:
        return self.known.formats_of(version)[0]

    def _record_of(self, version: Version) -> Record:
        return self._history.graph.known(version.key)

    def has_names(self, version: Version) -> bool:
        return self.list_paths(version) == self.paths

    def is_related(self, version: Version) -> bool:
        """Whether most of the columns are fields of a version, or the reverse."""
        paths = self.list_paths(version)
        return 2 * len(paths & self.paths) > min(len(paths), len(self.paths))

    def list_exact(self, versions: Iterable[Version]) -> list[Version]:
        """Those with the columns' names. Extensions alone do not count: a job may add a column to any version."""
        exact = list(filter(self.has_names, versions))
        return exact if any(version.base is None for version in exact) else []

    def find_tag_conflict(self, version: Version) -> Ambiguity | None:
        """Columns that were read as a version in which they mean something else."""
        return find_tag_conflict(self._evidence, self._choices, self._format_of(version))

    def find_ambiguity(
        self, versions: Iterable[Version], certainty: Certainty = Certainty.ESTABLISHED
    ) -> Ambiguity | None:
        """Untagged columns on whose meaning some versions disagree, apart from those that a unit contradicts."""
        formats = (self._format_of(version) for version in dict.fromkeys(versions))
        allowed = [form for form in formats if not self._evidence.has_other_unit(form.record)]
        return find_ambiguity(self._evidence.untagged, self._choices, allowed, certainty)

    def has_types(self, version: Version) -> bool:
        """Whether the columns that are fields of a version have the types that a read of it gives."""
        read = read_as(self._record_of(version))
        if read is None or not extends(self.record, read):
            return False
        return self.list_paths(version).isdisjoint(find_wider(self.record, read))

    def list_unstated(self, version: Version) -> set[tuple[Path, str]]:
        """The units of a version that its columns lack."""
        stated = dict(self._units.wanted)
        units = NO_UNITS.stated_by(version.shape).wanted
        return {(path, unit) for path, unit in units if path in self.paths and path not in stated}

    def close_gaps(self, gaps: Mapping[str, pa.Array], versions: Sequence[Version]) -> pa.Schema:
        return close_gaps(self.schema, gaps, map(self._record_of, reversed(versions)))

    def widen_to(self, version: Version) -> Candidates | None:
        """The columns with numbers at least as wide as a version's, if they then have all its fields.

        Decimals must stay as they are, since expressions see their stored numbers.
        """
        record = self._record_of(version)
        if extends(self.record, record):
            return self
        if self.list_paths(version) <= self.paths:
            with suppress(PbioError):  # their types do not go together
                columns = Candidates(self._cast(merge([record, self.record])), self.record.name, self.known, {})
                own, wide = record_to_fields(self.record), record_to_fields(columns.record)
                if all(own[path].notes.logical in (VOID, wide[path].notes.logical) for path in own.keys() & wide):
                    return columns if extends(columns.record, record) else None
        return None

    def place_as(self, version: Version) -> Placement:
        """The columns, cast to a version."""
        twins = self.known.formats_of(version)
        model = next((form for form in self.tags.values() if form in twins), twins[-1])
        record = min((twin.record for twin in (model, *twins)), key=count_nullable)
        family = set(self._history.find_family([version]))
        relatives = tuple(form for form in self.known.formats if self.known.version_of(form) in family)
        return Placement(self._cast(record), version.name, record, model, relatives)

    def place_in(self, versions: Collection[Version]) -> Placement | None:
        """The columns as the nearest of some versions that agree on their meaning, or as an extension of it."""
        numbered = set[Path]().union(
            *(self.list_paths(version) for version in self.versions if self._is_declared(version))
        )
        # A reader would fill the field of another version by the steps, and not from the column.
        extensible = [version for version in versions if numbered.isdisjoint(self.paths - self.list_paths(version))]
        for version in sorted(extensible, key=self._rank, reverse=True):
            with suppress(PbioError):  # their types do not go together
                return self._extend(version)
        return None

    def _is_declared(self, version: Version) -> bool:
        return version.base is None and version in self._history.linked

    def _rank(self, version: Version) -> tuple[int, ...]:
        is_own_type, read = has_type(self.record, self._record_of(version)), read_as(self._record_of(version))
        return (
            len(self.list_paths(version)),
            is_own_type or (read is not None and extends(read, self.record)),
            {*self.tagged_versions.values()} == {version},
            is_own_type,
            len(NO_UNITS.stated_by(version.shape).wanted),
            version is self._history.find_version(self.record),
            len(version.ancestors),
        )

    def _extend(self, version: Version) -> Placement:
        """Raises PBIO_CANNOT_MERGE, and what `format_to_encode_plan` raises."""
        placement = self.place_as(version)
        assert placement.record is not None
        read = read_as(placement.record) or placement.record
        record, new_units = placement.record, {*self._units.wanted} - {*NO_UNITS.stated_by(read).wanted}
        if wider := {path[0] for path in (*find_wider(self.record, read), *dict(new_units))}:
            columns = pa.schema(column for column in self.schema if column.name in wider)
            record = merge([without_nulls(record), columns_to_record(columns, version.name)])
        placement = replace(placement, schema=self._cast(record), record=record)
        if placement.widen() is not placement:
            format_to_encode_plan(record_to_format(record), placement.schema)
        return placement

    def _cast(self, record: Record) -> pa.Schema:
        if has_type(self.record, record) or read_as(record) is None:
            return self.schema
        return cast_schema(plain_schema(self.schema), record_to_arrow(record))


def close_gaps(schema: pa.Schema, gaps: Mapping[str, pa.Array], records: Iterable[Record]) -> pa.Schema:
    """Columns that are floats only for their gaps take the first type of their fields that holds their values."""
    if not gaps:
        return schema
    fields = [field for record in filter(read_as, records) for field in record_to_arrow(record) if field.name in gaps]

    def retype(column: pa.Field) -> pa.Field:
        types = [field.type for field in fields if field.name == column.name]
        if not types or any(map(pa.types.is_floating, types)):
            return column
        values = gaps[column.name]
        if values.null_count == len(values):
            return column.with_type(types[0])
        for type_ in (*types, pa.int64()) if all(map(pa.types.is_integer, types)) else ():
            with suppress(PbioError):  # a fraction, or too large
                return column.with_type(cast_column(values, column.with_type(type_)).type)
        return column

    return pa.schema(map(retype, schema))
