"""`WriteRequest` holds all that the version of a write depends on: its columns, its target, and its resolved options.

The *format store* keeps formats apart from any file, for all jobs that name it. What a number means depends on the
formats that count, so the sets of a write differ on purpose:

    set                          its formats                                 its use
    `target.described_versions`  those of the target                         which versions an append can join
    `target.remaining_versions`  the same, unless all files are replaced     what readers will meet
    `lasting_versions`           those of the target and the format store    what a number means to later jobs
    `given_versions`             these, and the formats in the options       the parent of a declared step
    `brought_versions`           those in the tags and in their histories    what the columns mean

Here rows that were read as `trip@2` go to an empty folder, so only they know that version:

>>> from pbio_spark.formats.arrow.tags import with_tags
>>> from pbio_spark.formats.evolve import evolve
>>> from pbio_spark.versioning.rows.target import WriteMode
>>> second = evolve({"trip": {"km": "float64"}}, {"trip": {"m": "float64"}}, changes={"km": "m / 1000"})
>>> columns = with_tags(pa.schema({"m": pa.float64()}), {"m": second})
>>> request = WriteRequest(columns, WriteTarget(WriteMode.APPEND), check_encodable=lambda form, schema: None)
>>> request.lasting_versions.formats, request.brought_versions.label(second)
((), 'trip@2')
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from functools import cached_property

import pyarrow as pa

from pbio_spark.base.doubts import Strict
from pbio_spark.base.errors import PbioError
from pbio_spark.formats import Format
from pbio_spark.formats.arrow.tags import has_plain_tag, list_carried, list_tags, without_plain_tags
from pbio_spark.formats.body.opt_info import Nulls
from pbio_spark.formats.spellings import is_label
from pbio_spark.formats.store import FormatStore
from pbio_spark.formats.transform_text import TransformText
from pbio_spark.versioning.catalogue import Catalogue
from pbio_spark.versioning.known import KnownVersions
from pbio_spark.versioning.names.ends import is_end
from pbio_spark.versioning.names.lookup import has_format
from pbio_spark.versioning.renaming import rename_history
from pbio_spark.versioning.rows.candidates import Candidates, EncodingCheck
from pbio_spark.versioning.rows.placement import Placement
from pbio_spark.versioning.rows.tags import ColumnTags
from pbio_spark.versioning.rows.target import NO_VERSIONS, WriteTarget


@dataclass(frozen=True)
class WriteRequest:
    """One write, before its version is known.

    Attributes:
        schema: the columns, with their units and tags.
        target: what the folder, file or store holds.
        check_encodable: raises PbioError if some columns cannot be encoded in a format.
        label: `name@N`, `latest` or `oldest`, if `writeFormat` has that form.
        exact: the format, if `writeFormat` has another form.
        steps: the option `transforms`.
        name: the record name that `formatName` gives.
        name_error: the error if that option has several names. It is raised when a rule needs the name.
        nulls: the way in which nulls are stored.
        machine: the machine whose layout the records get.
        strict: whether a doubt about the expressions of a step is an error.
        option_formats: the formats that came with the options, such as a result of `evolve` in `transforms`.
        store: the format store. Few writes need it, so the caller gives one that reads its formats at the first use,
            and only once.
        gaps: the values of the columns that may be floats only because pandas has no other type with nulls.
        is_from_spark: whether the columns are those of Spark, which drops the tag of a column that it computes.
    """

    schema: pa.Schema
    target: WriteTarget
    check_encodable: EncodingCheck
    label: str | None = None
    exact: Format | None = None
    steps: tuple[TransformText, ...] = ()
    name: str | None = None
    name_error: PbioError | None = None
    nulls: Nulls = "none"
    machine: str = "native"
    strict: Strict | None = None
    option_formats: tuple[Format, ...] = ()
    store: FormatStore | None = None
    gaps: Mapping[str, pa.Array] = field(default_factory=dict)
    is_from_spark: bool = False

    # What the writer has said

    @property
    def is_named(self) -> bool:
        """True if the writer says which version the rows are, by `writeFormat` or by a step."""
        return self.label is not None or self.exact is not None or bool(self.steps)

    def require_name(self) -> str | None:
        """Return the record name that the writer gives, if any. Raises PBIO_BAD_OPTION if it gives several."""
        if self.name_error is not None:
            raise self.name_error
        return self.name

    @cached_property
    def record_name(self) -> str | None:
        """The record name that the writer gives, or else the one that the rows take from the target."""
        if self.name is not None:
            return self.require_name()
        return self._find_renamed() or self.target.find_name(self.deciding_schema, self.steps)

    def _find_renamed(self) -> str | None:
        """Return the record name of the tags if the target's steps rename records, and its rows mean something else.

        Under any other name, the history of the rows could not continue that of the target.
        """
        target = self.target
        if self.is_named or len({form.name for form in target.remaining}) < 2 or self.tags.version is None:
            return None
        is_same_history = any(form.id in self.tags.known.by_id for form in target.described)
        conflicts = (self.tags.find_conflict(form, target.described) for form in target.stored)
        return self.tags.version.name if is_same_history and all(conflicts) else None

    def to_format(self, placement: Placement) -> Format:
        """Return the format in which this write begins to store rows that have a placement."""
        return placement.to_format(self.nulls, self.machine)

    # The tags

    @cached_property
    def tags(self) -> ColumnTags:
        """The versions that the columns were read as."""
        return ColumnTags(self.schema, (*self.option_formats, *self.target.described))

    @cached_property
    def has_plain_tags(self) -> bool:
        """True if a column comes from a channel that was read without a number or ID."""
        return any(map(has_plain_tag, self.schema))

    @cached_property
    def deciding_schema(self) -> pa.Schema:
        """The columns with only those tags that may choose the version, and bring its history to the target."""
        return without_plain_tags(self.schema) if self.has_plain_tags and not self._needs_plain_tags() else self.schema

    def _needs_plain_tags(self) -> bool:
        """Return True if only the tags have a version that the writer names, or tell the target's meanings apart."""
        if self.is_named:
            names = [self.label or "", *(step.target for step in self.steps)]
            return any(is_label(name) and not is_end(name) and not has_format(name, self.catalogue) for name in names)
        described = self.target.remaining
        has_steps = self.target.remaining_versions.has_steps
        return has_steps and any(self.tags.find_conflict(form, described) for form in described)

    # The sets of versions

    @cached_property
    def catalogue(self) -> Catalogue:
        """The formats of the options and of the target, with the store."""
        return Catalogue((*self.option_formats, *self.target.described), self.store)

    @cached_property
    def given_versions(self) -> KnownVersions:
        """The versions that the write knows without its rows: those of the options, the target and the store."""
        return self.catalogue.all_versions()

    @cached_property
    def lasting_versions(self) -> KnownVersions:
        """The versions that later jobs know too: those of the target and the store."""
        return self.target.described_versions.adding(*(self.store or ()))

    @cached_property
    def brought_versions(self) -> KnownVersions:
        """The versions that the columns were read as, with their histories."""
        tag_ids = dict.fromkeys(bytes.fromhex(key) for _, key in list_tags(self.deciding_schema))
        carried = list_carried(self.deciding_schema)
        # Without a tag there is nothing to look up, and the store need not be listed.
        known = self.given_versions.adding(*carried) if tag_ids else NO_VERSIONS
        tagged = [known.with_ancestors(known.by_id[tag_id]) for tag_id in tag_ids if tag_id in known.by_id]
        return KnownVersions((*tagged, *carried))

    # The columns among versions

    def compare_untagged(self, name: str, known: KnownVersions) -> Candidates:
        """Return the columns as records of a name among some versions. Only their names, types and units count."""
        return Candidates(self.deciding_schema, name, known, self.check_encodable)

    def compare_tagged(self, name: str, known: KnownVersions) -> Candidates:
        """Return the columns as records of a name among some versions, and among those that they bring.

        Rows that were read as `node@2` and are written as `record` bring a copy of their history under that name.
        """
        brought = self.brought_versions
        brought_names = {form.name for form in brought.formats}
        known_names = {name, *(form.name for form in known.formats)}
        # A step may have renamed `node` to `host`. Written as `host`, that history keeps both names if `node` is known
        # too, or if the rows were read as `host`: `formats[0]` is the version of their first tag.
        keeps_names = name in brought_names and (brought_names <= known_names or brought.formats[0].name == name)
        by_tag = brought.by_id if keeps_names else rename_history(brought, name)
        return Candidates(self.deciding_schema, name, known.adding(*by_tag.values()), self.check_encodable, by_tag)
