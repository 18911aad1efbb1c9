"""Chooses the version of the rows of a write whose writer names none.

A version *fits* if the columns have all its fields, and no unit or tag contradicts it. If some versions have exactly
the names of the columns, only they can fit. If all that fit agree on what the columns mean, the rows become the nearest
of these:

- a version of their tags' history, if the columns have its very types;
- in an append, a version of the target. A narrower column is cast to its field, and a wider one makes an extension.

Otherwise they are their plain type.

For example, a folder has `node@1` with `load` as a fraction, and `node@2` with `load` as a percentage:

>>> import pyarrow as pa
>>> from pbio_spark.formats import Format
>>> from pbio_spark.formats.arrow.tags import with_tags
>>> from pbio_spark.formats.evolve import evolve
>>> from pbio_spark.versioning.rows.target import WriteTarget
>>> fraction = Format.of({"node": {"load": "float64"}})
>>> percent = evolve(fraction, fraction, changes={"load": "load / 100"})
>>> def fit(mode, stored, names=("load",), **tags):
...     columns = with_tags(pa.schema(dict.fromkeys(names, pa.float64())), tags)
...     folder = WriteTarget(mode, described=stored, stored=stored)
...     return FittingVersions(WriteRequest(columns, folder, check_encodable=lambda form, schema: None, name="node"))

Without a tag, `load` fits both meanings. With the tag of `node@2` it fits only that version:

>>> fit(WriteMode.APPEND, (fraction, percent)).ambiguity.paths
(('load',),)
>>> fit(WriteMode.APPEND, (fraction, percent), load=percent).place().model == percent
True

If the folder has only `node@1`, an append needs no tag to join it. An overwrite does:

>>> [fit(mode, (fraction,)).place().model == fraction for mode in (WriteMode.APPEND, WriteMode.REPLACE_ALL)]
[True, False]

With a further column `heat`, the tagged rows are an extension of `node@2`, also in an overwrite:

>>> from pbio_spark.formats.history import base_id
>>> placement = fit(WriteMode.REPLACE_ALL, (fraction, percent), ["load", "heat"], load=percent).place()
>>> placement.model == percent, base_id(placement.to_format("none", "native")) is not None
(True, True)
"""

from __future__ import annotations

from functools import cached_property

from morph.units import NO_UNITS
from morph.versions import Version
from pbio_spark.formats.arrow.mapping import NOTHING
from pbio_spark.formats.arrow.tags import find_common_tag, list_tags
from pbio_spark.formats.arrow.written import columns_to_record
from pbio_spark.formats.spellings import DEFAULT_NAME
from pbio_spark.versioning.rows.candidates import Candidates
from pbio_spark.versioning.rows.choice import Ambiguity
from pbio_spark.versioning.rows.placement import Placement
from pbio_spark.versioning.rows.request import WriteRequest
from pbio_spark.versioning.rows.target import WriteMode


class FittingVersions:
    """The versions that the columns of one write fit.

    Attributes:
        columns: compares the columns with the versions of the target, and with those in the histories of their tags.
    """

    def __init__(self, request: WriteRequest) -> None:
        self._request = request
        self._target = request.target
        name = request.record_name or _find_tagged_name(request) or DEFAULT_NAME
        self.columns = request.compare_tagged(name, self._target.described_versions)

    def place(self) -> Placement:
        """Place the rows in the nearest fitting version, or else in their plain type."""
        allowed = [] if self.ambiguity else [version for version in self._fitting if self._is_allowed(version)]
        placement = self._restored.place_in(allowed) if allowed else None
        if placement is None:
            return self._place_plainly()
        return placement.widen() if self._needs_own_type(placement) else placement

    def was_read_as(self, placement: Placement) -> bool:
        """Return True if all tags name the version of a placement, so that computed columns follow them."""
        version = self.columns.known.version_of(placement.model) if placement.model else None
        return version is not None and self.columns.tagged_stems == {version.stem}

    # Which versions fit, and whether they agree

    @cached_property
    def _held(self) -> set[Version]:
        """The versions that the target describes."""
        return set(map(self.columns.known.locate, self._target.described))

    @property
    def _appendable(self) -> set[Version]:
        """The versions that rows may join by their fields alone. Only an append has any."""
        return self._held if self._target.mode is WriteMode.APPEND else set()

    @cached_property
    def _fitting(self) -> list[Version]:
        """The versions that the columns fit; none if neither a tag nor an append could choose one."""
        return self.columns.list_fitting() if self.columns.tags or self._appendable else []

    @cached_property
    def _rivals(self) -> list[Version]:
        """The versions that must agree in meaning: the fitting ones, and those of the tags or of a renamed record."""
        columns = self.columns
        if columns.tags or self._request.name is not None:
            return [*self._fitting, *columns.tagged_versions.values()]
        # A step may have renamed the records, and changed a meaning at the same time.
        family = columns.known.history.find_family(self._fitting)
        renamed = [version for version in family if version.name != columns.record.name and columns.has_names(version)]
        return [*self._fitting, *renamed]

    @cached_property
    def ambiguity(self) -> Ambiguity | None:
        """Two rivals that give an untagged column different meanings."""
        return self.columns.find_ambiguity(self._rivals) if self._fitting else None

    # The choice among versions of one meaning

    @cached_property
    def _restored(self) -> Candidates:
        """The columns of an append, with the integers restored that pandas has turned into floats for a null."""
        gaps = self._request.gaps
        if not (gaps and self._appendable):
            return self.columns
        return self.columns.with_schema(self.columns.close_gaps(gaps, self._fitting))

    def _is_allowed(self, version: Version) -> bool:
        """Return True if the rows may become a fitting version: the append's target has it, or the tags lead to it."""
        if version in self._appendable:
            return True
        columns = self._restored
        family = columns.known.history.find_family(columns.tagged_versions.values())
        return version in family and self._follows_tags(version)

    def _follows_tags(self, version: Version) -> bool:
        """Return True if the tags are reason enough to store the rows as a version, even if the target lacks it.

        A job may have changed the values, so nothing is cast: a float32 column does not become a float64 field.
        """
        columns = self._restored
        if version not in self._held:
            if not self._target.keeps_formats:
                return False  # Readers would never get the format with its history.
            # Rows may have been read from a folder that has just one type, `node@1`. They keep that type in a new
            # folder, unless they have gained a column. Beside other `node`s, no step would link it to them.
            is_name_taken = any(form.name == version.name for form in self._target.remaining)
            is_unlinked = version not in columns.known.history.linked
            if is_unlinked and (is_name_taken or not columns.has_names(version)):
                return False
        # A `length` that the job has computed anew states no unit. It may become a field in km only if a version of the
        # target has `length` in km already.
        held_units = {unit for held in self._held for unit in NO_UNITS.stated_by(held.shape).wanted}
        return columns.has_types(version) and columns.list_unstated(version) <= held_units

    def _needs_own_type(self, placement: Placement) -> bool:
        """Return True if the write must begin in the type of its columns, and not in the narrower one of their version.

        Most writers change their format when a value does not fit. One that cannot do so begins in the columns' type,
        unless it is given the version and its history. `nulls=pointer` always needs that type.
        """
        request = self._request
        if request.nulls == "pointer":
            return True
        if self._target.takes_twins:
            return False
        tag_id = find_common_tag(request.deciding_schema)
        is_given = tag_id is not None and request.given_versions.by_id.get(tag_id) == placement.model
        return not (is_given and request.brought_versions.has_steps)

    def _place_plainly(self) -> Placement:
        """Place the rows in the type of their columns, or in the version that readers would take that type for."""
        request = self._request
        name = request.record_name or DEFAULT_NAME
        if self._target.mode is not WriteMode.APPEND:
            return Placement(request.deciding_schema, name)
        columns = request.compare_untagged(name, self._target.described_versions)
        version = columns.known.history.find_version(columns_to_record(columns.schema, name, request.nulls))
        if version is not None and version.parents:
            return columns.place_as(version)  # The rows carry its steps on.
        # The integers that pandas has made floats are restored, unless the versions differ in meaning: an integer type
        # could then make the rows one of them by accident.
        gaps = NOTHING if request.gaps and columns.find_ambiguity(columns.versions) else request.gaps
        return Placement(columns.close_gaps(gaps, columns.versions), name)


def _find_tagged_name(request: WriteRequest) -> str | None:
    """Return the record name of the tags, if the target or the options know their version and they agree."""
    tagged = (request.given_versions.by_id.get(bytes.fromhex(key)) for _, key in list_tags(request.deciding_schema))
    names = {form.name for form in tagged if form}
    return names.pop() if len(names) == 1 else None
