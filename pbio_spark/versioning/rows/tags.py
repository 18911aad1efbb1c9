"""Finds the columns that a write would store in a version in which they mean something else.

Beside their tags, columns carry the history of their source. Writes to folders and to channels ask here before they
store such columns.

The rule: if steps link a column's tag to the target's version, and they change the meaning of that field or its unit
differs, the two conflict. If no steps link them, the histories are compared as if their records had one name, since a
copy may be stored under another. Where that links nothing either, there is no conflict.

Here percentages meet a target of fractions. The entry of `changes` computes the old value from the new one:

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
from functools import cached_property
from typing import NamedTuple

import pyarrow as pa

from morph.units import Path, record_to_fields
from pbio_spark.base.errors import PbioError
from pbio_spark.base.refusal import refusal
from pbio_spark.formats import Format
from pbio_spark.formats.arrow.tags import has_own_name, is_untouched, list_carried, list_tags
from pbio_spark.versioning.known import KnownVersions
from pbio_spark.versioning.renaming import rename_history
from pbio_spark.versioning.rows.choice import Ambiguity, find_tag_conflict
from pbio_spark.versioning.schema_names import are_one_name

NAME_ONE_VERSION = (
    "if the values are as they were read, name the same version in the read and in the write; or, if the job has "
    "converted them, drop the metadata of such columns"
)
"""The hint for a writer who names another version than the tags do."""


class TagConflict(NamedTuple):
    """A column was read as a version in which it means something else than in the target.

    Attributes:
        path: The names that lead to the column, or to the nested field that conflicts.
        tag: A format of the version that the column was read as.
        read_as: The version of `tag`, as `name@N`.
        stored_as: The version of the target, as `name@N`.
        is_certain: False if the column has no tag and only stands beside tagged ones, or if the two histories share no
            record name. The default names `record` and `event` count as one.
    """

    path: Path
    tag: Format
    read_as: str
    stored_as: str
    is_certain: bool = True

    @property
    def column(self) -> str:
        """Return the name of the column as messages show it, such as `gps.alt`."""
        return ".".join(self.path)

    @property
    def reason(self) -> str:
        """Return the sentence that states the conflict, or its possibility if it is not certain."""
        if self.is_certain:
            return f"the column {self.column!r} was read as {self.read_as}, and has another meaning in {self.stored_as}"
        return f"the rows were read as {self.read_as}, and {self.column!r} may have another meaning in {self.stored_as}"

    def spell_untagging(self) -> str:
        """Return the Spark call that drops the tag of the column. Spark 4.0 optimises empty metadata away."""
        return f"withMetadata({self.path[0]!r}, {{'comment': ''}})"

    def to_error(self, hint: str, place: str | None = None) -> PbioError:
        """Return PBIO_TAG_CONFLICT for this column."""
        return refusal("PBIO_TAG_CONFLICT", self.reason, hint, self.column, (self.read_as, self.stored_as), place=place)


class _JoinedHistory(NamedTuple):
    """The histories of some columns and of a target as one. If their records were renamed, so are all these formats.

    Attributes:
        known: The versions of both histories.
        meanings: A format of the version that each column means.
        target: The format in which the columns would be stored.
    """

    known: KnownVersions
    meanings: Mapping[Path, Format]
    target: Format

    def select_linked(self) -> dict[Path, Format]:
        """Return the `meanings` of those columns whose version is the target's, or is linked to it by steps."""
        relatives = self.known.history.find_family([self.known.locate(self.target)])
        return {path: tag for path, tag in self.meanings.items() if self.known.locate(tag) in relatives}


class ColumnTags:
    """The versions that the columns of a schema were read as.

    Args:
        schema: The columns, with their metadata.
        described: The formats that tags may name, apart from those that the columns carry.

    Attributes:
        formats: A format of the version of each tagged column, by the path `(name,)`. A tag does not count if the
            column was renamed after the read, or if its format is unknown or lacks that field.
        known: The histories of these formats.
    """

    def __init__(self, schema: pa.Schema, described: Iterable[Format] = ()) -> None:
        self._schema = schema
        tagged_ids = list_tags(filter(has_own_name, schema))
        # Without tags, nothing needs the histories, so they are not unpacked.
        known = KnownVersions((*described, *list_carried(schema)) if tagged_ids else ())
        self.formats: dict[Path, Format] = {}
        for path, format_id in tagged_ids:
            form = known.by_id.get(bytes.fromhex(format_id))
            if form and path in record_to_fields(form.record):
                self.formats[path] = form
        self.known = known.select_relatives(self.formats.values())

    @cached_property
    def version(self) -> Format | None:
        """Return a format of the version that all tags name, or None if there are no tags or they disagree."""
        formats = list(dict.fromkeys(self.formats.values()))
        versions = set(map(self.known.locate, formats))
        return formats[0] if len(versions) == 1 else None

    @cached_property
    def meanings(self) -> dict[Path, Format]:
        """Return `formats`, followed by the untagged columns that are fields of the version which all tags name.

        A column loses its tag when a job computes it anew, but it may well keep the meaning of the columns beside it.
        """
        if self.version is None:
            return self.formats
        fields = record_to_fields(self.version.record)
        computed = [(name,) for name in self._schema.names if (name,) in fields and (name,) not in self.formats]
        return self.formats | dict.fromkeys(computed, self.version)

    @property
    def are_untouched(self) -> bool:
        """Return True if all tagged columns are known to hold the values that were read."""
        return all(is_untouched(self._schema.field(name)) for (name,) in self.formats)

    def is_related(self, form: Format, described: Iterable[Format]) -> bool:
        """Return True if steps link each tag to the format `form`, given the other formats of its target."""
        joined = self._join_histories(form, _know_target(described, form))
        return joined.select_linked().keys() == joined.meanings.keys()

    def find_earlier_meaning(self, paths: Sequence[Path]) -> Ambiguity | None:
        """Return those of some fields that had another meaning in an ancestor of the version that they mean."""
        for tag in dict.fromkeys(self.formats.values()):
            of_tag = [path for path in paths if self.meanings.get(path[:1]) == tag]
            ancestors = self.known.locate(tag).ancestors
            for earlier in (form for form in self.known.formats if self.known.locate(form) in ancestors):
                if redefined := self.known.list_redefined(tag, earlier, of_tag):
                    return Ambiguity(tuple(redefined), earlier, tag)
        return None

    def find_conflict(
        self, form: Format, described: Iterable[Format], columns: Collection[str] | None = None
    ) -> TagConflict | None:
        """Return the first conflict of a column with its field in `form`, or None if there is none.

        Args:
            form: The format in which the columns would be stored.
            described: The other formats of the target, which may carry its steps.
            columns: The names of the columns to compare, or None for all.
        """
        if not self.formats or set(self.formats.values()) == {form}:
            return None
        of_target = _know_target(described, form)
        conflict = self._compare(self._join_histories(form, of_target), columns)
        if conflict is None:
            return None
        path = conflict.paths[0]
        tag = self.meanings[path[:1]]  # The tag in `conflict` may be a renamed copy.
        has_same_name = self._shares_name(of_target.select_relatives([form]))
        is_tagged = path[:1] in self.formats
        is_certain = has_same_name and is_tagged
        # The target may lack the beginning of its own history, so the columns' history numbers `form` if it can.
        numbering = self.known if form.id in self.known.by_id else of_target
        read_as = self.known.label(tag)
        return TagConflict(path, tag, read_as, numbering.label(form), is_certain)

    def find_difference(self, other: ColumnTags) -> TagConflict | None:
        """Return the conflict of a column that the rows of `other` have with another meaning, or None."""
        other_meanings = {name: form for (name,), form in other.formats.items()}
        return self.find_conflict_with(other_meanings, other.known.formats)

    def find_conflict_with(self, meanings: Mapping[str, Format], described: Sequence[Format]) -> TagConflict | None:
        """Return the first conflict with a target whose columns may each have another version, or None.

        Args:
            meanings: A format of the version of each of the target's columns, by its name.
            described: The formats of their histories.
        """
        for form in dict.fromkeys(meanings.values()):
            columns = [name for name, other in meanings.items() if other == form]
            if conflict := self.find_conflict(form, described, columns):
                return conflict
        return None

    def _join_histories(self, form: Format, of_target: KnownVersions) -> _JoinedHistory:
        """Return the columns' history and that of the target's format `form` as one."""
        relatives = of_target.select_relatives([form])
        known = KnownVersions.across_sources((*relatives.formats, *self.known.formats))
        family = known.history.find_family([known.locate(form)])
        if any(known.locate(tag) in family for tag in self.formats.values()):
            return _JoinedHistory(known, self.meanings, form)
        # The target may be a copy under another record name. With one name, equal types become one version.
        renamed = rename_history(known, form.name)
        if not renamed:
            return _JoinedHistory(known, self.meanings, form)
        meanings = {path: renamed[tag.id] for path, tag in self.meanings.items()}
        return _JoinedHistory(KnownVersions(renamed.values()), meanings, renamed[form.id])

    def _compare(self, joined: _JoinedHistory, columns: Collection[str] | None) -> Ambiguity | None:
        """Return a change of meaning in all or some columns, and rather in one that has a tag."""
        linked = [(path, tag) for path, tag in joined.select_linked().items() if columns is None or path[0] in columns]
        tagged = {path: tag for path, tag in linked if path in self.formats}
        computed = {path: tag for path, tag in linked if path not in self.formats}
        compare = joined.known.list_redefined
        return find_tag_conflict(tagged, compare, joined.target) or find_tag_conflict(computed, compare, joined.target)

    def _shares_name(self, other: KnownVersions) -> bool:
        """Return True if a record in the columns' history has the name of one in another history."""
        names = {form.name for form in other.formats}
        return any(are_one_name(form.name, name) for form in self.known.formats for name in names)


def _know_target(described: Iterable[Format], form: Format) -> KnownVersions:
    """Return the versions that a target has once it stores `form` beside the formats that it describes."""
    return KnownVersions((*described, form))
