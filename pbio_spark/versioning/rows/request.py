"""`WriteRequest` holds all that the version of a write depends on: its columns, its target, and its resolved options.

A *format* is a record type with its layout in bytes. It may carry *steps*, programs that convert its records to an
older format, which make it a version such as `trip@2`. A read *tags* each column with its version, in the metadata.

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
from dataclasses import dataclass, field, replace
from functools import cached_property
from typing import NamedTuple

import pyarrow as pa

from pbio_spark.base.doubts import Strict
from pbio_spark.base.errors import PbioError
from pbio_spark.formats import Format
from pbio_spark.formats.arrow.tags import list_carried, list_tags, without_plain_tags
from pbio_spark.formats.body.opt_info import Nulls
from pbio_spark.formats.store import FormatStore
from pbio_spark.formats.transform_text import TransformText
from pbio_spark.versioning.catalogue import Catalogue
from pbio_spark.versioning.known import KnownVersions
from pbio_spark.versioning.renaming import rename_history
from pbio_spark.versioning.rows.candidates import Candidates, EncodingCheck
from pbio_spark.versioning.rows.placement import Placement
from pbio_spark.versioning.rows.tags import ColumnTags
from pbio_spark.versioning.rows.target import NO_VERSIONS, WriteTarget


class ExactFormat(NamedTuple):
    """The format that `writeFormat` gives by a file, an ID or a type.

    Attributes:
        needs_plain_tags: whether the format was found only in the history of a plain tag. `WriteRequest.has_plain_tags`
            explains those.
    """

    format: Format
    needs_plain_tags: bool = False


@dataclass(frozen=True)
class WriteRequest:
    """One write, before its version is known. A copy by `replace` begins without the cached sets.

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
        strict: which doubts, the warnings about meanings, are errors.
        option_formats: the formats that came with the options, such as a result of `evolve` in `transforms`.
        store: the format store. Few writes need it, so the caller gives one that reads its formats at the first use,
            and only once.
        gaps: the values of the columns that may be floats only because pandas has no other type with nulls.
    """

    schema: pa.Schema
    target: WriteTarget
    check_encodable: EncodingCheck
    label: str | None = None
    exact: ExactFormat | None = None
    steps: tuple[TransformText, ...] = ()
    name: str | None = None
    name_error: PbioError | None = None
    nulls: Nulls = "none"
    machine: str = "native"
    strict: Strict | None = None
    option_formats: tuple[Format, ...] = ()
    store: FormatStore | None = None
    gaps: Mapping[str, pa.Array] = field(default_factory=dict)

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
        return self.target.find_name(self.schema, self.steps) if self.name is None else self.require_name()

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
        """True if a column comes from a channel that was read without a number or ID.

        A channel is a stream of published records. Reading it as `node@2` gives ordinary tags, and a new folder gets
        the history of that version. Reading it as `latest` gives *plain* tags: the new folder gets only the types of
        the columns, and the tags serve to keep later writes from mixing two meanings.
        """
        return not without_plain_tags(self.schema).equals(self.schema, check_metadata=True)

    def drop_plain_tags(self) -> WriteRequest:
        """Return the request with only those tags that decide the version."""
        return replace(self, schema=without_plain_tags(self.schema)) if self.has_plain_tags else self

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
        tag_ids = dict.fromkeys(bytes.fromhex(key) for _, key in list_tags(self.schema))
        carried = list_carried(self.schema)
        # Without a tag there is nothing to look up, and the store need not be listed.
        known = self.given_versions.adding(*carried) if tag_ids else NO_VERSIONS
        tagged = [known.with_ancestors(known.by_id[tag_id]) for tag_id in tag_ids if tag_id in known.by_id]
        return KnownVersions((*tagged, *carried))

    # The columns among versions

    def compare_untagged(self, name: str, known: KnownVersions) -> Candidates:
        """Return the columns as records of a name among some versions. Only their names, types and units count."""
        return Candidates(self.schema, name, known, self.check_encodable)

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
        return Candidates(self.schema, name, known.adding(*by_tag.values()), self.check_encodable, by_tag)
