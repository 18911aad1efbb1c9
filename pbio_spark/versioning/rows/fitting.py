"""Finds the version of rows whose writer names none, from the tags of their columns and the versions of the target.

A *tag* is the metadata by which a read notes the version of a column. A version *fits* if the columns have all its
fields, and no unit or tag contradicts it. If all fitting versions agree on what the columns mean, the rows may become
one that their tags name, or in an append one that the target has. Otherwise they are stored as their *plain type*: the
names, types and units of the columns, without the history that they were read with. The answer is a *placement*. It may
have a *doubt*, a warning that the option `strict` can make an error.

A *step* is a program that converts a version to an older one, and a *history* is the versions that steps link. An
*extension* has further or wider fields than a version, its *base*, and takes no number.

A column that is narrower than its field is cast to it, so a float32 `load` joins a float64 one. Wider or further
columns make an extension of the chosen version. An overwrite joins no stored version by the fields
alone, so only tags can choose one there. For example, a folder has `node@1` with `load` as a fraction, and `node@2`
with `load` as a percentage:

>>> import pyarrow as pa
>>> from pbio_spark.formats.arrow.tags import with_tags
>>> from pbio_spark.formats.evolve import evolve
>>> from pbio_spark.versioning.rows.rules import apply_rules
>>> from pbio_spark.versioning.rows.target import WriteTarget
>>> fraction = Format.of({"node": {"load": "float64"}})
>>> percent = evolve(fraction, fraction, changes={"load": "load / 100"})
>>> def write(names, mode, **tags):
...     columns = with_tags(pa.schema(dict.fromkeys(names, pa.float64())), tags)
...     folder = WriteTarget(mode, described=(fraction, percent), stored=(fraction, percent))
...     request = WriteRequest(columns, folder, check_encodable=lambda form, schema: None, name="node")
...     placement = apply_rules(request)
...     is_extension = base_id(request.to_format(placement)) is not None
...     chosen = "plain type" if placement.model != percent else "extension of node@2" if is_extension else "node@2"
...     print(chosen, placement.doubt and placement.doubt.code)
>>> write(["load"], WriteMode.APPEND, load=percent)
node@2 None
>>> write(["load"], WriteMode.APPEND)
plain type PBIO_AMBIGUOUS_VERSION
>>> write(["load", "heat"], WriteMode.REPLACE_ALL, load=percent)
extension of node@2 None
>>> write(["load"], WriteMode.REPLACE_ALL)
plain type PBIO_HISTORY_LOST

This module has the parts of that decision, and `apply_rules` calls them in this order:

1. `continue_stream` keeps a restarted stream in its version, if its tags now name a meaning that the target lacks.
2. If the versions `have_one_meaning`, `place_in_nearest` takes one of `list_tagged` and `list_appendable`. If they do
   not, `doubt_meanings` gives the doubt.
3. If `bring_history` allows the chosen version, `check_version` adds its doubt.
4. Otherwise `place_as_plain_type` places the rows, and `check_plain_type` adds their doubt.

Of the `target`, `stored` are the formats that have rows, and `described` adds their ancestors. `remaining` is the same
as `described`, but empty if the write replaces all files.
"""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import replace

from ecode.support.caching import cached_property
from ecode.support.remedies import Remedy
from morph.units import NO_UNITS
from morph.versions import Version
from pbio_spark.base.doubt_kinds import DoubtKind
from pbio_spark.base.doubts import Doubt
from pbio_spark.formats import Format
from pbio_spark.formats.arrow.mapping import NOTHING
from pbio_spark.formats.arrow.tags import are_columns_of, find_common_tag, list_tags
from pbio_spark.formats.arrow.written import columns_to_record
from pbio_spark.formats.history import base_id
from pbio_spark.formats.spellings import DEFAULT_NAME
from pbio_spark.versioning.rows.candidates import Candidates
from pbio_spark.versioning.rows.checks import ambiguity_to_doubt, check_read_back, doubt_possible_ambiguity, find_stray
from pbio_spark.versioning.rows.choice import Ambiguity
from pbio_spark.versioning.rows.disturbance import find_disturbance, find_lost_end, suggest_step
from pbio_spark.versioning.rows.losses import find_loss
from pbio_spark.versioning.rows.placement import Placement, is_same_type
from pbio_spark.versioning.rows.request import WriteRequest
from pbio_spark.versioning.rows.target import NO_VERSIONS, WriteMode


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
        self._name = request.find_name()
        name = self._name or _find_tagged_name(request) or DEFAULT_NAME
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
        """The fitting versions, and the others whose meaning the columns may have."""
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
            # folder, unless they have gained a column. Beside other `node`s it would only be one more unlinked type.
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

    # Rows that are not placed by that choice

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

    def place_as_plain_type(self) -> Placement:
        """Place the rows in the type of their columns.

        Readers take that for the earliest version that has the type, so an append carries that version's steps on.
        """
        request = self._request
        name = self._name or DEFAULT_NAME
        if self._target.mode is not WriteMode.APPEND:
            return Placement(request.schema, name)
        columns = request.compare_untagged(name, self._target.described_versions)
        version = columns.known.history.find_version(columns_to_record(request.schema, name, request.nulls))
        if version is not None and version.parents:
            return columns.place_as(version)
        # Pandas turns integers with nulls into floats: the `gaps`. They are turned back, unless the versions differ in
        # meaning, since an integer type could then make the rows one of them by accident.
        gaps = NOTHING if request.gaps and columns.find_ambiguity(columns.versions) else request.gaps
        return Placement(columns.close_gaps(gaps, columns.versions), name)

    # The doubts

    def check_version(self, placement: Placement, doubt: Doubt | None) -> Placement:
        """Return a placement in a version with its first doubt, which is `doubt` if that is given."""
        form = self._request.to_format(placement)
        has_model_type = placement.model is not None and is_same_type(placement.model.record, form.record)
        if not (base_id(form) or has_model_type):
            # The format has another type than the chosen version, `model`, and could not be made its extension. So
            # readers see a plain type.
            return self.check_plain_type(placement, doubt)
        if not self._was_read_as(placement):
            # A column must come back from a read of the target with the values that were written.
            read_back = check_read_back(self.columns, form, self._target)
            doubt = doubt or read_back
        return replace(placement, doubt=doubt or self._doubt_new_type(form))

    def check_plain_type(self, placement: Placement, doubt: Doubt | None) -> Placement:
        """Return a placement in a plain type with its first doubt, which is `doubt` if that is given."""
        form = self._request.to_format(placement)
        read_back = check_read_back(self.columns, form, self._target)  # It may raise, whatever doubt there is.
        doubt = doubt or read_back or self._doubt_without_tags(form.name) or self._doubt_loss()
        return replace(placement, doubt=doubt or self._doubt_new_type(form))

    def _was_read_as(self, placement: Placement) -> bool:
        """Return True if all tags name the version that is written, so that computed columns follow them."""
        version = self.columns.known.version_of(placement.model) if placement.model else None
        return version is not None and self.columns.tagged_stems == {version.stem}

    def _doubt_without_tags(self, name: str) -> Doubt | None:
        """Return the doubt if the columns fit two meanings without their tags, which a plain type does not store."""
        columns = self._request.compare_untagged(name, self._target.remaining_versions)
        rivals = columns.list_exact(columns.versions) or columns.versions
        return ambiguity_to_doubt(columns.find_ambiguity(rivals), columns)

    def _doubt_loss(self) -> Doubt | None:
        """Return the doubt if a plain type drops a history or a unit."""
        columns = self.columns
        brought_names = {form.name for form in self._request.brought_versions.formats}
        if self._name is None and len(brought_names) == 1 and not self._target.described:
            # Nothing names the records, so the doubt calls the versions what their reader has called them.
            columns = self._request.compare_tagged(brought_names.pop(), NO_VERSIONS)
        return find_loss(columns, self._target)

    def _doubt_new_type(self, form: Format) -> Doubt | None:
        """Return the doubt if a new type has no clear place among those of the target.

        Either `latest` or `oldest` no longer resolves beside it, or it strays: it resembles a stored version to which
        no step links it, or has floats for that version's integers.
        """
        return find_lost_end(form, self._target) or find_stray(self.columns, form, self._target)


def _find_tagged_name(request: WriteRequest) -> str | None:
    """Return the record name of the tags, if the target or the options know their version and they agree."""
    tagged = (request.given_versions.by_id.get(bytes.fromhex(key)) for _, key in list_tags(request.schema))
    names = {form.name for form in tagged if form}
    return names.pop() if len(names) == 1 else None


def bring_history(request: WriteRequest, placement: Placement) -> tuple[Placement | None, Doubt | None]:
    """Return the placement, or None and a doubt if its history would change what the stored rows mean.

    The history goes along all the same, with a doubt, if all columns have the tag of that version, and the options, the
    target or the store know it too. The placement that is returned may be widened to the columns' own type.
    """
    target = request.target
    tag_id = find_common_tag(request.schema)
    is_given = tag_id is not None and request.given_versions.by_id.get(tag_id) == placement.model
    keeps_history = is_given and request.brought_versions.has_steps
    # Without `takes_twins` a writer cannot change its format later, so it begins in one that holds all values of the
    # columns. `nulls=pointer` works only with that type, too.
    if request.nulls == "pointer" or not (target.takes_twins or keeps_history):
        placement = placement.widen()
    change = find_disturbance(request.to_format(placement), target)
    if not change:
        return placement, None
    remedy = suggest_step(placement.name, target)
    if keeps_history:
        reason = f"the rows bring their history, with which {change}"
        return placement, Doubt(DoubtKind.HISTORY_DISTURBS_TARGET, reason, Remedy("if that is wrong, {}", remedy))
    reason = f"the rows are written without their history, with which {change}"
    return None, Doubt(DoubtKind.HISTORY_DISTURBS_TARGET, reason, remedy)
