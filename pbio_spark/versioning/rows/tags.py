"""`ColumnTags`: whether the version tags of some columns conflict with the version in which they would be stored.

The columns bring the history of their source. If it and the target's history have a version in common, the steps
between them say whether a name has changed its meaning. Here percentages meet a target of fractions:

>>> from pbio_spark.formats.arrow.tags import with_tags
>>> from pbio_spark.formats.evolve import evolve
>>> fraction = Format.of({"node": {"load": "float64"}})
>>> percent = evolve(fraction, fraction, changes={"load": "load / 100.0"})
>>> tags = ColumnTags(with_tags(pa.schema({"load": pa.float64()}), {"load": percent}))
>>> tags.find_conflict(fraction, [fraction]).reason
"the column 'load' was read as node@2, and has another meaning in node@1"
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import replace
from typing import NamedTuple

import pyarrow as pa

from ecode.support.caching import cached_property
from ecode.support.remedies import Remedies, Remedy
from morph.meanings.table import Certainty
from morph.units import Path, record_to_fields
from pbio_spark.base.doubt_kinds import DoubtKind
from pbio_spark.base.doubts import Doubt
from pbio_spark.formats import Format
from pbio_spark.formats.arrow.tags import Trust, find_trust, has_own_name, list_carried, list_tags
from pbio_spark.versioning.implied import link_aliases
from pbio_spark.versioning.known import KnownVersions
from pbio_spark.versioning.renaming import rename_history
from pbio_spark.versioning.rows.choice import VersionList, find_tag_conflict
from pbio_spark.versioning.rows.evidence import RowEvidence
from pbio_spark.versioning.schema_names import are_one_name

LOST_CORRECTION = Doubt(
    DoubtKind.CORRECTION_LOST,
    "the rows were read with the option transforms, but their history has the stored programs, by which readers of the "
    "target would convert them",
    Remedy("make the version again with evolve and the right changes, and give the result as {writeFormat} or format="),
)


NAME_ONE_VERSION = (
    "if the values are as they were read, name the same version in the read and in the write; or, if the job has "
    "converted them, drop the metadata of such columns"
)
"""The hint for a writer who names another version than the tags do."""


class TagConflict(NamedTuple):
    """A column was read as a version in which it means something else than in the target.

    Attributes:
        tag: a format of the version that it was read as.
        read_as, stored_as: the two versions, as `name@N`.
        trust: whether its values can have changed since the read.
        is_certain: False if the column was computed beside others of that version, if the histories have different
            record names, so that only their fields link them, or if the change of meaning is only possible.
        change: how certain it is that the two versions differ.
    """

    path: Path
    tag: Format
    read_as: str
    stored_as: str
    trust: Trust
    is_certain: bool = True
    change: Certainty = Certainty.ESTABLISHED

    @property
    def column(self) -> str:
        return ".".join(self.path)

    @property
    def reason(self) -> str:
        if self.is_certain:
            return f"the column {self.column!r} was read as {self.read_as}, and has another meaning in {self.stored_as}"
        return f"the rows were read as {self.read_as}, and {self.column!r} may have another meaning in {self.stored_as}"

    def to_doubt(self, hint: str) -> Doubt:
        is_established = self.change is Certainty.ESTABLISHED
        kind = DoubtKind.TAG_CONFLICT if is_established else DoubtKind.SUSPECTED_TAG_CONFLICT
        return Doubt(kind, self.reason, hint, self.column, (self.read_as, self.stored_as))

    def doubt_conversion(self, if_untouched: str, target_option: str) -> Doubt:
        """The doubt about converting the column by its tag, although the job may have converted it already.

        Args:
            if_untouched: the remedy for values that are as they were read.
            target_option: the option that names the target's version.
        """
        in_spark = f"withMetadata({self.path[0]!r}, {{'comment': ''}})"  # Spark 4.0 optimises empty metadata away.
        hint = Remedies(
            Remedy("if the values are as they were read, {}", if_untouched),
            Remedy(
                "if the job has converted them, drop the metadata of such columns, in Spark by {}, and give {}",
                in_spark,
                target_option,
            ),
            by="; or, ",
        )
        return replace(self.to_doubt(hint), kind=DoubtKind.CONVERTED_BY_TAG, outcome="Its values are converted")


class ColumnTags:
    """The versions that the columns of a schema were read as.

    Attributes:
        formats: by the path of a column, a format of its version. A column that was renamed has none.
        known: their histories.
    """

    def __init__(self, schema: pa.Schema, described: Iterable[Format] = ()) -> None:
        """`described` are further formats that the tags may name."""
        self._schema = schema
        keys = list_tags(filter(has_own_name, schema))
        known = KnownVersions((*described, *list_carried(schema)) if keys else ())
        tagged = ((path, known.by_id.get(bytes.fromhex(key))) for path, key in keys)
        self.formats = {path: form for path, form in tagged if form and path in record_to_fields(form.record)}
        self.known = known.select_relatives(self.formats.values())

    @cached_property
    def version(self) -> Format | None:
        """A format of the version that all tags name, if they agree."""
        formats = list(dict.fromkeys(self.formats.values()))
        return formats[0] if len(set(map(self.known.locate, formats))) == 1 else None

    @cached_property
    def meanings(self) -> dict[Path, Format]:
        """`formats`, and then the untagged columns that are fields of `version`. They may have been computed in it."""
        if self.version is None:
            return self.formats
        fields = record_to_fields(self.version.record)
        computed = [(name,) for name in self._schema.names if (name,) in fields and (name,) not in self.formats]
        return self.formats | dict.fromkeys(computed, self.version)

    @property
    def are_untouched(self) -> bool:
        return all(find_trust(self._schema.field(name)) is Trust.UNTOUCHED for (name,) in self.formats)

    @property
    def are_believed(self) -> bool:
        return all(find_trust(self._schema.field(name)).is_believed for (name,) in self.formats)

    def is_related(self, form: Format, described: Iterable[Format]) -> bool:
        """Whether steps lead from each tag to one of some formats."""
        known, tags, target = self._meet(form, described)
        family = known.history.find_family([known.locate(target)])
        return all(known.locate(tag) in family for tag in tags.values())

    def find_conflict(
        self, form: Format, described: Iterable[Format], columns: Collection[str] | None = None
    ) -> TagConflict | None:
        """A column, of all or of some, that would change its meaning as a field of one of some formats."""
        described = tuple(described)
        if not self.formats or set(self.formats.values()) == {form}:
            return None
        known, tags, target = self._meet(form, described)
        family = known.history.find_family([known.locate(target)])
        compared = (pair for pair in tags.items() if columns is None or pair[0][0] in columns)
        related = [(path, tag) for path, tag in compared if known.locate(tag) in family]
        versions = VersionList((), known.list_redefined)
        tagged = RowEvidence((), tags=tuple(pair for pair in related if pair[0] in self.formats))
        computed = RowEvidence((), tags=tuple(pair for pair in related if pair[0] not in self.formats))
        conflicts = (find_tag_conflict(rows, versions, target) for rows in (tagged, computed))
        conflict = max(filter(None, conflicts), key=lambda found: found.certainty, default=None)
        if conflict is None:
            return None
        path = conflict.paths[0]
        tag = self.meanings[path[:1]]
        held = KnownVersions((*described, form))
        names = {one.name for one in held.select_relatives([form]).formats}
        has_same_name = any(are_one_name(own.name, name) for own in self.known.formats for name in names)
        is_certain = has_same_name and path[:1] in self.formats and conflict.certainty > Certainty.POSSIBLE
        if form.id in self.known.by_id:  # the target may not know the beginning of its own history
            held = self.known
        trust = find_trust(self._schema.field(path[0]))
        return TagConflict(path, tag, self.known.label(tag), held.label(form), trust, is_certain, conflict.certainty)

    def find_difference(self, other: ColumnTags) -> TagConflict | None:
        """A column that other rows have with another meaning."""
        return self.find_conflict_with({name: form for (name,), form in other.formats.items()}, other.known.formats)

    def find_conflict_with(self, meanings: Mapping[str, Format], described: Sequence[Format]) -> TagConflict | None:
        """A column that means something else in the format which a mapping has for its name."""
        for form in dict.fromkeys(meanings.values()):
            columns = [name for name, other in meanings.items() if other == form]
            if conflict := self.find_conflict(form, described, columns):
                return conflict
        return None

    def _meet(self, form: Format, described: Iterable[Format]) -> tuple[KnownVersions, Mapping[Path, Format], Format]:
        """Both histories as one, with the tags and the format in it. Unless steps link them, they get one name."""
        held = KnownVersions((*described, form)).select_relatives([form])
        known = KnownVersions(link_aliases((*held.formats, *self.known.formats)))
        family = known.history.find_family([known.locate(form)])
        if any(known.locate(tag) in family for tag in self.formats.values()):
            return known, self.meanings, form
        if not (renamed := rename_history(known, form.name)):
            return known, self.meanings, form
        tags = {path: renamed[tag.id] for path, tag in self.meanings.items()}
        return KnownVersions(renamed.values()), tags, renamed[form.id]
