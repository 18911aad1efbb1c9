"""`Candidates` compares the columns of a write with some versions, and makes them one of these versions.

A write to a folder asks two questions here:

1. Which versions *fit*? Those of which the columns have all fields, by name, and which no unit or tag contradicts.
   If some have exactly the columns' names, only those fit.
2. Which of them is *nearest*? The one with the most fields; in a tie, one whose types hold all values of the columns.

The columns are then cast to that version. Further or wider columns make an *extension* of it, which takes no number.
The result is a *placement*: its `schema` has the types after the cast, and its `model` is a format of the version.

Here `trip@1` has a 64-bit `n`, and `trip@2` adds `km`. Columns with just these two fit only the second version. With a
further column they fit both, and are nearest to the second. Columns without `km` fit only the first: their 32-bit `n`
is cast, and `fare` makes an extension.

>>> from pbio_spark.formats.evolve import evolve
>>> second = evolve({"trip": {"n": "int64"}}, {"trip": {"n": "int64", "km": "float64"}}, changes={})
>>> known = KnownVersions.of_format(second)
>>> def place(**types):
...     columns = Candidates(pa.schema(types), "trip", known, check_encodable=lambda form, schema: None)
...     fitting = columns.list_fitting()
...     placement = columns.place_in(fitting)
...     print(sorted(map(known.history.label, fitting)), known.label(placement.model), *placement.schema.types)
>>> place(n=pa.int64(), km=pa.float64())
['trip@2'] trip@2 int64 double
>>> place(n=pa.int64(), km=pa.float64(), paid=pa.bool_())
['trip@1', 'trip@2'] trip@2 int64 double bool
>>> place(n=pa.int32(), fare=pa.float64())
['trip@1'] trip@1 int64 double

The other methods compare the columns with one version, for the checks and their hints.
"""

from __future__ import annotations

import json
from collections.abc import Callable, Collection, Iterable, KeysView, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from typing import NamedTuple, TypeAlias

import pyarrow as pa

from ecode.support.remedies import Remedy
from ecode.types import Record
from morph.twins import count_nullable, without_nulls
from morph.units import NO_UNITS, Path, record_to_fields
from morph.versions import Version
from pbio_spark.base.errors import PbioError
from pbio_spark.formats import Format
from pbio_spark.formats.arrow.schema import VOID, record_to_arrow
from pbio_spark.formats.arrow.tags import list_tags
from pbio_spark.formats.arrow.written import columns_to_record, plain_schema
from pbio_spark.formats.layout import record_to_format
from pbio_spark.formats.merge import extends, find_wider, merge
from pbio_spark.versioning.known import KnownVersions
from pbio_spark.versioning.rows.casts import cast_schema, close_gaps
from pbio_spark.versioning.rows.choice import Ambiguity, VersionList, choose_version, find_ambiguity, find_tag_conflict
from pbio_spark.versioning.rows.evidence import list_columns, read_as, record_to_evidence
from pbio_spark.versioning.rows.placement import Placement, has_type

EncodingCheck: TypeAlias = Callable[[Format, pa.Schema], object]
"""A function that raises PbioError if some columns cannot be encoded in a format."""


class _Nearness(NamedTuple):
    """How near a version is to some columns. The greatest wins, and an earlier part counts before all later ones.

    Attributes:
        column_count: the number of the version's fields.
        is_earliest_of_that_type: whether no earlier version has the type of the columns too. Readers take records
            without steps for that one.
    """

    column_count: int
    holds_all_values: bool
    is_named_by_all_tags: bool
    has_type_of_columns: bool
    unit_count: int
    is_earliest_of_that_type: bool
    ancestor_count: int


class Candidates:
    """The columns of a write, as records of one name, among some known versions.

    Args:
        by_tag: for each ID that a tag may have, the known format that it stands for. Other tags do not count.

    Attributes:
        record: the type that the columns have by themselves.
        paths: of the columns and their parts.
        tags: for the outermost columns that have a tag, its format; `tagged_versions` has its version.
        versions: those with the name of the records. If steps link any of them, the unlinked types are left out, since
            readers take their records for the nearest linked version.
    """

    def __init__(
        self,
        schema: pa.Schema,
        name: str,
        known: KnownVersions,
        check_encodable: EncodingCheck,
        by_tag: Mapping[bytes, Format] | None = None,
    ) -> None:
        self.schema = schema
        self.known = known
        self._history = known.history
        self._check_encodable = check_encodable
        self.record = columns_to_record(schema, name)
        self.paths = record_to_fields(self.record).keys()
        # `NO_UNITS.stated_by(record).wanted` lists the pairs of a path and its unit in a record type.
        self._units = NO_UNITS.stated_by(self.record)
        tagged = ((path, (by_tag or {}).get(bytes.fromhex(key))) for path, key in list_tags(schema))
        self.tags = {path: form for path, form in tagged if form and path in record_to_fields(form.record)}
        self.tagged_versions = {path: known.locate(form) for path, form in self.tags.items()}
        named = [version for version in self._history.versions if version.name == self.record.name]
        self.versions = [version for version in named if version in self._history.linked] or named
        self._evidence = record_to_evidence(self.record, self.tags)
        extensions = [self._format_of(version) for version in self.versions if version.base is not None]
        self._choices = VersionList(tuple(map(self._format_of, self.versions)), known.list_redefined, extensions)

    def with_schema(self, schema: pa.Schema) -> Candidates:
        """Return other columns among the same versions. Their tags do not count."""
        return Candidates(schema, self.record.name, self.known, self._check_encodable)

    def among(self, known: KnownVersions, name: str) -> Candidates:
        """Return the same columns as records of a name among other versions. Their tags do not count."""
        return Candidates(self.schema, name, known, self._check_encodable)

    def _format_of(self, version: Version) -> Format:
        return self.known.formats_of(version)[0]

    def _record_of(self, version: Version) -> Record:
        return self._history.graph.known(version.key)

    # Comparing names

    def list_paths(self, version: Version) -> KeysView[Path]:
        """List the columns that a read of a version gives, with their parts."""
        return list_columns(self._record_of(version))

    def has_names(self, version: Version) -> bool:
        """Return True if the columns are exactly the fields of a version."""
        return self.list_paths(version) == self.paths

    def has_fields(self, version: Version) -> bool:
        """Return True if the columns include all fields of a version."""
        return self.list_paths(version) <= self.paths

    def is_related(self, version: Version) -> bool:
        """Return True if most columns are fields of a version, or most of its fields are columns."""
        paths = self.list_paths(version)
        return 2 * len(paths & self.paths) > min(len(paths), len(self.paths))

    def list_exact(self, versions: Iterable[Version]) -> list[Version]:
        """List the versions with exactly the columns' names, unless all of these are extensions.

        A job may add a column to the rows of any version, so the names of an extension do not tell which one it was.
        """
        exact = list(filter(self.has_names, versions))
        return exact if any(version.base is None for version in exact) else []

    # Comparing meanings, types and units

    @property
    def tagged_stems(self) -> set[Version]:
        """The versions that the tags name. An extension counts as the version that it extends."""
        return {version.stem for version in self.tagged_versions.values()}

    def list_fitting(self) -> list[Version]:
        """List the versions whose fields the columns have, and that no unit or tag contradicts."""
        return list(map(self.known.locate, choose_version(self._evidence, self._choices).fitting))

    def find_tag_conflict(self, version: Version) -> Ambiguity | None:
        """Return the columns that were read with another meaning than they have in a version."""
        return find_tag_conflict(self.tags, self.known.list_redefined, self._format_of(version))

    def find_ambiguity(self, versions: Iterable[Version]) -> Ambiguity | None:
        """Return untagged columns on whose meaning some versions disagree. One that a unit rules out has no say."""
        formats = (self._format_of(version) for version in dict.fromkeys(versions))
        allowed = [form for form in formats if not self._evidence.has_other_unit(form.record)]
        return find_ambiguity(self._evidence.untagged, self._choices, allowed)

    def has_types(self, version: Version) -> bool:
        """Return True if the fields of a version are columns of just the types that a read gives, and no wider."""
        read = read_as(self._record_of(version))
        # `read` is None if the options of a read decide the columns, as for a recursive type.
        if read is None or not extends(self.record, read):
            return False
        return self.list_paths(version).isdisjoint(find_wider(self.record, read))

    def list_unstated(self, version: Version) -> set[tuple[Path, str]]:
        """List the units that a version has for columns which state none."""
        stated = dict(self._units.wanted)
        units = NO_UNITS.stated_by(version.shape).wanted
        return {(path, unit) for path, unit in units if path in self.paths and path not in stated}

    def suggest(self, version: Version) -> str:
        """Spell the option that makes the columns a version, or links columns of other names to it by a step."""
        stem = version.stem
        name = self.known.name(self._format_of(stem))
        if self.has_names(stem):
            return Remedy("{writeFormat}={}", name)
        missing = [path for path in self.list_paths(stem) if path not in self.paths]
        outermost = [".".join(path) for path in missing if path[:-1] not in missing]
        parents = (parent.stem for other in self._history.versions if other.base is None for parent in other.parents)
        if outermost and stem in parents:  # A further step to that version would fork the history.
            return Remedy("{writeFormat}={} and null columns for {}", name, ", ".join(map(repr, outermost)))
        return Remedy("{transforms}={}", json.dumps([{"to": name, "changes": dict.fromkeys(outermost)}]))

    # Making the columns a version

    def close_gaps(self, gaps: Mapping[str, pa.Array], versions: Sequence[Version]) -> pa.Schema:
        """Restore the types of columns that pandas has made floats for a null. The last version is asked first.

        Args:
            gaps: the values of the columns to which that may have happened, by their names.
        """
        return close_gaps(self.schema, gaps, map(self._record_of, reversed(versions)))

    def widen_to(self, version: Version) -> Candidates | None:
        """Return the columns with numbers at least as wide as a version's, or None if they still cannot fill it."""
        record = self._record_of(version)
        if extends(self.record, record):
            return self
        if not self.has_fields(version):
            return None
        with suppress(PbioError):  # Their types do not go together.
            widened = self.with_schema(self._cast(merge([record, self.record])))
            before = record_to_fields(self.record)
            after = record_to_fields(widened.record)
            # A decimal must stay as it is, since the expressions of a step see its stored number.
            shared = before.keys() & after
            keeps_logical_types = all(
                before[path].notes.logical in (VOID, after[path].notes.logical) for path in shared
            )
            if keeps_logical_types and extends(widened.record, record):
                return widened
        return None

    def place_as(self, version: Version) -> Placement:
        """Cast the columns to a version, even if that narrows them. A value that does not fit fails later."""
        formats = self.known.formats_of(version)
        model = next((form for form in self.tags.values() if form in formats), formats[-1])
        # A write begins without room for nulls, and adds it when it meets one.
        record = min((form.record for form in (model, *formats)), key=count_nullable)
        family = set(self._history.find_family([version]))
        relatives = tuple(form for form in self.known.formats if self.known.version_of(form) in family)
        return Placement(self._cast(record), version.name, record, model, relatives)

    def place_in(self, versions: Collection[Version]) -> Placement | None:
        """Make the columns the nearest of some versions of one meaning, or an extension of it. Nothing is narrowed.

        Return None if each version is ruled out: a column cannot be merged with its field, as text with a number, or a
        further column is a field of another linked version.
        """
        declared = [version for version in self.versions if version.base is None and version in self._history.linked]
        declared_paths = {path for version in declared for path in self.list_paths(version)}
        # A further column must not be a field of another version: readers would fill that by the steps instead.
        extensible = [
            version for version in versions if declared_paths.isdisjoint(self.paths - self.list_paths(version))
        ]
        for version in sorted(extensible, key=self._rank, reverse=True):
            with suppress(PbioError):  # The types cannot be merged, or the result cannot be encoded.
                return self._extend(version)
        return None

    def _rank(self, version: Version) -> _Nearness:
        has_type_of_columns = has_type(self.record, self._record_of(version))
        read = read_as(self._record_of(version))
        return _Nearness(
            column_count=len(self.list_paths(version)),
            holds_all_values=has_type_of_columns or (read is not None and extends(read, self.record)),
            is_named_by_all_tags={*self.tagged_versions.values()} == {version},
            has_type_of_columns=has_type_of_columns,
            unit_count=len(NO_UNITS.stated_by(version.shape).wanted),
            is_earliest_of_that_type=version is self._history.find_version(self.record),
            ancestor_count=len(version.ancestors),
        )

    def _extend(self, version: Version) -> Placement:
        """Place the columns in a version, which grows by those that are new, are wider, or state a new unit.

        Raises PBIO_CANNOT_MERGE, and what `check_encodable` raises.
        """
        placement = self.place_as(version)
        record = placement.record
        assert record is not None
        read = read_as(record) or record
        new_units = {*self._units.wanted} - {*NO_UNITS.stated_by(read).wanted}
        # `find_wider` lists the columns that the version lacks, as well as those that it has narrower.
        if grown := {path[0] for path in (*find_wider(self.record, read), *dict(new_units))}:
            columns = pa.schema(column for column in self.schema if column.name in grown)
            record = merge([without_nulls(record), columns_to_record(columns, version.name)])
        placement = replace(placement, schema=self._cast(record), record=record)
        if placement.widen() is not placement:
            # `widen` returns the placement itself if it has the columns' own type. Here the fields have other types, so
            # the encoder may refuse the columns.
            self._check_encodable(record_to_format(record), placement.schema)
        return placement

    def _cast(self, record: Record) -> pa.Schema:
        """Return the columns in the types that a read of a record type gives, as far as they can be cast."""
        if has_type(self.record, record) or read_as(record) is None:
            return self.schema
        return cast_schema(plain_schema(self.schema), record_to_arrow(record))
