"""Finds the versions that the rows of a write may be stored as, if their writer names none.

A version *fits* if the columns have all its fields, and no unit or tag contradicts it. If some versions have exactly
the names of the columns, only they can fit. A *tag* is the metadata by which a read notes the version of a column. The
caller takes three steps:

1. `have_one_meaning`: all fitting versions must agree on what the columns mean. Otherwise none is chosen. If other rows
   outlast the write, `doubt_meanings` then gives a *doubt*: a warning that the option `strict` can make an error.
2. `list_tagged`: the rows may become a version of their tags' history, if the columns have its very types.
   `list_appendable`: in an append they may also become one that the *target*, such as the folder, has.
3. `place_in_nearest`: of those, the one with the most fields is taken. Further columns make an *extension*: the version
   with those changes, which takes no number of its own. For an appendable version the types may differ, too. A narrower
   column is cast to its field, as a float32 to a float64, and a wider one makes an extension.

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

>>> untagged = fit(WriteMode.APPEND, (fraction, percent))
>>> untagged.have_one_meaning, untagged.doubt_meanings().code
(False, 'PBIO_AMBIGUOUS_VERSION')
>>> tagged = fit(WriteMode.APPEND, (fraction, percent), load=percent)
>>> tagged.have_one_meaning, tagged.place_in_nearest(tagged.list_tagged()).model == percent
(True, True)

If the folder has only `node@1`, an append needs no tag to join it. An overwrite does:

>>> [len(fit(mode, (fraction,)).list_appendable()) for mode in (WriteMode.APPEND, WriteMode.REPLACE_ALL)]
[1, 0]

With a further column `heat`, the tagged rows are an extension of `node@2`, also in an overwrite:

>>> from pbio_spark.formats.history import base_id
>>> wider = fit(WriteMode.REPLACE_ALL, (fraction, percent), ["load", "heat"], load=percent)
>>> placement = wider.place_in_nearest(wider.list_tagged())
>>> placement.model == percent, base_id(placement.to_format("none", "native")) is not None
(True, True)

The answer is a `Placement`, whose `model` is a format of the chosen version. A *step* is a program that converts a
version to an older one. A *history*, or *family*, is the versions that steps link, and `known.locate` finds the version
of a format. Of the `target`, `stored` are the formats that have rows, and `described` adds their ancestors. `remaining`
is the same as `described`, but empty if the write replaces all files.
"""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import replace
from functools import cached_property

from morph.units import NO_UNITS
from morph.versions import Version
from pbio_spark.base.doubts import Doubt
from pbio_spark.formats.arrow.tags import are_columns_of, list_tags
from pbio_spark.formats.spellings import DEFAULT_NAME
from pbio_spark.versioning.rows.candidates import Candidates
from pbio_spark.versioning.rows.checks import ambiguity_to_doubt, doubt_possible_ambiguity
from pbio_spark.versioning.rows.choice import Ambiguity
from pbio_spark.versioning.rows.placement import Placement
from pbio_spark.versioning.rows.request import WriteRequest
from pbio_spark.versioning.rows.target import WriteMode


class FittingVersions:
    """The versions that the columns of one write fit.

    Attributes:
        columns: compares the columns with the versions of the target, and with those in the histories of their tags.
            It `has_names` of a version if they are exactly its fields, and `has_types` if these need no cast.
            `list_unstated` gives the version's units that the columns lack. `place_as` casts the columns to one
            version, and `place_in` picks the nearest of several, or extends it.
    """

    def __init__(self, request: WriteRequest) -> None:
        self._request = request
        self._target = request.target
        name = request.record_name or _find_tagged_name(request) or DEFAULT_NAME
        self.columns = request.compare_tagged(name, self._target.described_versions)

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
    def _ambiguity(self) -> Ambiguity | None:
        """Two rivals that give an untagged column different meanings."""
        return self.columns.find_ambiguity(self._rivals) if self._fitting else None

    @property
    def have_one_meaning(self) -> bool:
        """True if any version fits, and all `_rivals` agree on what the columns mean."""
        return bool(self._fitting) and self._ambiguity is None

    def doubt_meanings(self) -> Doubt | None:
        """Return the doubt if the columns fit two meanings. There is none if the write leaves no other rows."""
        return ambiguity_to_doubt(self._ambiguity, self.columns) if self._target.remaining else None

    # The choice among versions of one meaning

    @cached_property
    def _restored(self) -> Candidates:
        """The columns of an append, with the integers restored that pandas has turned into floats for a null."""
        gaps = self._request.gaps
        if not (gaps and self._appendable):
            return self.columns
        return self.columns.with_schema(self.columns.close_gaps(gaps, self._fitting))

    def list_tagged(self) -> list[Version]:
        """List the fitting versions that the tags allow, even in a target that lacks them."""
        columns = self._restored
        family = columns.known.history.find_family(columns.tagged_versions.values())
        return [version for version in self._fitting if version in family and self._follows_tags(version)]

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

    def list_appendable(self) -> list[Version]:
        """List the fitting versions that the target of an append has."""
        return [version for version in self._fitting if version in self._appendable]

    def place_in_nearest(self, allowed: Collection[Version]) -> Placement | None:
        """Place the rows in the nearest of some fitting versions. Return None if none can hold the columns' types.

        The nearest has the most fields. In a tie, one that holds all values wins, and then the one that all tags name.
        """
        placement = self._restored.place_in([version for version in self._fitting if version in allowed])
        if placement is None:
            return None
        return replace(placement, minor_doubt=doubt_possible_ambiguity(self._restored, self._rivals))

    # The exception for a restarted stream

    def continue_stream(self) -> Placement | None:
        """Keep a restarted stream in the version that it has written so far, if its tags name a new meaning.

        For example, a stream has written the fractions of `node@1`, and its source gains `node@2`. At a restart Spark
        infers the columns anew, and they are tagged `node@2`. But the checkpoint keeps the rows in fractions, so they
        stay `node@1`, with a doubt. Return None if no stored format has these columns, if no tag conflicts with it, or
        if the target has the version of that tag.
        """
        columns = self.columns
        alike = [form for form in self._target.stored if are_columns_of(self._request.schema, form.record)]
        version = columns.known.version_of(alike[-1]) if alike else None
        if version is None:
            return None
        conflict = columns.find_tag_conflict(version)
        if conflict is None or columns.known.locate(conflict.first) in self._held:
            return None
        return replace(columns.place_as(version), doubt=ambiguity_to_doubt(conflict, columns, is_about_tag=True))


def _find_tagged_name(request: WriteRequest) -> str | None:
    """Return the record name of the tags, if the target or the options know their version and they agree."""
    tagged = (request.given_versions.by_id.get(bytes.fromhex(key)) for _, key in list_tags(request.schema))
    names = {form.name for form in tagged if form}
    return names.pop() if len(names) == 1 else None
