"""Chooses the version of some rows that are written without a format. Writes to folders and to channels both ask here.

A *channel* is a stream of records to which programs publish tables, dicts or dataclasses. A folder gets only tables.

`choose_version` starts with all versions, and applies a tuple of rules. Each rule leaves out versions, or puts the
better ones first. The first rules look at the rows: their fields, their units, and their *version tags*, the metadata
by which a read notes the version of each column. The later rules look at what the writer has said.

The versions that remain must agree on what each field means, or else the answer holds an `Ambiguity`. Nothing here
guesses between two meanings: only what the writer has said, in `Preferred`, can decide.

The examples of this module use one history. Version 2 turns `load` into a percentage, and version 3 adds `host`. An
entry of `changes` computes the old value from the new one:

>>> from pbio_spark.formats.evolve import evolve
>>> from pbio_spark.versioning.known import KnownVersions
>>> v1 = Format.of({"node": {"load": "float64"}})
>>> v2 = evolve(v1, v1, changes={"load": "load / 100.0"})
>>> v3 = evolve(v2, {"node": {"load": "float64", "host": "string"}}, changes={})
>>> versions = VersionList((v1, v2, v3), KnownVersions([v3]).list_redefined)

A field is given by its *path*, the tuple of names that leads to it. A table of `load` and `host` is version 3:

>>> load = ("load",)
>>> choose_version(RowEvidence((load, ("host",))), versions).versions == (v3,)
True

A table of `load` alone may hold fractions or percentages, unless a version tag says which:

>>> choose_version(RowEvidence((load,)), versions).ambiguity == Ambiguity((load,), v1, v2)
True
>>> choice = choose_version(RowEvidence((load,), tags=((load, v2),)), versions)
>>> choice.versions == (v2,), choice.reason
(True, 'nothing_contradicts')
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass
from functools import lru_cache
from typing import NamedTuple

from ecode.types import Basic, Kind, Record
from morph.twins import is_nullable
from morph.units import Path, record_to_fields, record_to_leaves, units_match
from pbio_spark.formats import Format
from pbio_spark.versioning.rows.evidence import RowEvidence, list_columns

ListRedefined = Callable[[Format, Format, Collection[Path]], list[Path]]


class VersionList(NamedTuple):
    """The versions among which `choose_version` chooses.

    Attributes:
        formats: One format for each version. The first wins a tie. A table allows any order, but rows that may leave
            out fields need the latest first, since `filled_fields_decide` takes the last for the oldest.
        list_redefined: A function that lists those of some fields that mean different things in two formats.
        extensions: The formats that a write has made by only adding columns to a version, without declaring a change.
    """

    formats: tuple[Format, ...]
    list_redefined: ListRedefined
    extensions: Collection[Format] = ()


@dataclass(frozen=True, slots=True)
class Preferred:
    """What a writer has said about its rows, apart from the rows themselves.

    Attributes:
        likely: The versions for which the writer's program may have been written.
        meant: The version that the writer's program has used. It decides between two meanings.
        takes_fullest: True if a table is the version with the most columns among those whose fields it has, as on a
            channel. If False, as in a folder, it is the version with just its columns. If there is no such version, all
            whose fields it has remain, and must agree in meaning.
    """

    likely: Collection[Format] = ()
    meant: Format | None = None
    takes_fullest: bool = False


class Ambiguity(NamedTuple):
    """The fields at `paths` have one meaning in the version `first`, and another in `second`."""

    paths: tuple[Path, ...]
    first: Format
    second: Format


class VersionChoice(NamedTuple):
    """The answer of `choose_version`.

    Attributes:
        versions: The versions that the rows can be, the best first. It is empty if no version fits.
        fitting: The versions that the rules about the rows leave. Of `Preferred`, only `takes_fullest` affects them.
        reason: The name of the last rule that left out a version, or "meant" if `Preferred.meant` has decided.
        ambiguity: Two of `versions` that disagree on the meaning of a field, or None if all agree.
    """

    versions: tuple[Format, ...]
    fitting: tuple[Format, ...]
    reason: str = ""
    ambiguity: Ambiguity | None = None


class _Question(NamedTuple):
    """The arguments of `choose_version`, which each rule gets. `paths` are those of `rows`, as a set."""

    rows: RowEvidence
    paths: frozenset[Path]
    versions: VersionList
    preferred: Preferred


Rule = Callable[[Sequence[Format], _Question], Sequence[Format]]
"""A rule takes the versions that are left, and returns those that it keeps, the best first."""


def fields_fit(formats: Sequence[Format], question: _Question) -> Sequence[Format]:
    """Keep the versions whose fields fit those of the rows.

    A table must have all fields of its version, so a table of `load` is not version 3. For a dict it is the other way
    round: the version must have all its keys, so `{"load": 1}` may be version 3.
    """
    if question.rows.is_partial:
        return [form for form in formats if question.paths <= record_to_fields(form.record).keys()]
    return [form for form in formats if list_columns(form.record) <= question.paths]


def nothing_contradicts(formats: Sequence[Format], question: _Question) -> Sequence[Format]:
    """Keep the versions that no unit and no version tag of a table contradicts.

    A column in km is no version in metres, and a `load` that was read as version 2 is not version 1.
    """

    def is_contradicted(form: Format) -> bool:
        if question.rows.has_other_unit(form.record):
            return True
        return find_tag_conflict(dict(question.rows.tags), question.versions.list_redefined, form) is not None

    return [form for form in formats if not is_contradicted(form)]


def names_decide(formats: Sequence[Format], question: _Question) -> Sequence[Format]:
    """Keep the versions that have just the columns of a table, if there are any; or the fullest, if the writer says so.

    A table of `load` and `host` is version 3, although it also has the fields of the others.
    """
    if question.preferred.takes_fullest:
        max_columns = max((_count_columns(form.record) for form in formats), default=0)
        return [form for form in formats if _count_columns(form.record) == max_columns]
    exact = [form for form in formats if list_columns(form.record) == question.paths]
    # An extension alone does not decide, since a job may add the same column to any version.
    is_decided = any(form not in question.versions.extensions for form in exact)
    return exact if is_decided else formats


def units_decide(formats: Sequence[Format], question: _Question) -> Sequence[Format]:
    """Keep the versions that have the units of a dataclass, and no required number that it lacks, if there are any.

    A dataclass in metres is a version in metres. If there is none, all versions stay, and its values are converted.
    """
    units = question.rows.units
    if not units:
        return formats
    matching = [form for form in formats if is_complete(question.paths, form) and _has_units(form.record, units)]
    return matching or formats


def preferred_decides(formats: Sequence[Format], question: _Question) -> Sequence[Format]:
    """Keep the versions for which the writer's program may have been written, if any of them are left.

    A publisher that opened its channel as version 1 means that version by `load`, although version 2 fits too.
    """
    return [form for form in formats if form in question.preferred.likely] or formats


def complete_rows_decide(formats: Sequence[Format], question: _Question) -> Sequence[Format]:
    """Keep the versions of which a dict leaves out no required number, if there are any."""
    return [form for form in formats if is_complete(question.paths, form)] or formats


def filled_fields_decide(formats: Sequence[Format], question: _Question) -> Sequence[Format]:
    """Put first the versions with the fewest fields that a default or an `upgrade` fills, if a dict lacks any of these.

    An `upgrade` is an expression in a step that computes a new field for older rows. Suppose that version 3 gives
    `host` a value in the rows of earlier versions. A dict without `host` is then better stored as version 2, where it
    gets that value, than as version 3, where it would have none.
    """
    filled = _list_filled(question.versions.formats)
    if filled <= question.paths:
        return formats

    def count_filled(form: Format) -> int:
        return len(filled & record_to_fields(form.record).keys())

    return sorted(formats, key=count_filled)


# The rules run before the preferences. `_ROW_` is for rows that may leave out fields, such as dicts.
_TABLE_RULES: tuple[Rule, ...] = (fields_fit, nothing_contradicts, names_decide)
_ROW_RULES: tuple[Rule, ...] = (fields_fit, units_decide)

_TABLE_PREFERENCES: tuple[Rule, ...] = (preferred_decides,)
_ROW_PREFERENCES: tuple[Rule, ...] = (preferred_decides, complete_rows_decide, filled_fields_decide)

_NO_PREFERENCE = Preferred()


def choose_version(rows: RowEvidence, versions: VersionList, preferred: Preferred = _NO_PREFERENCE) -> VersionChoice:
    """Return the versions that some rows can be. Where the rules leave a tie, the order of `versions` stays.

    An ambiguity raises no error here. The caller must look for one before it takes the first version.
    """
    question = _Question(rows, frozenset(rows.paths), versions, preferred)
    rules = _ROW_RULES if rows.is_partial else _TABLE_RULES
    preferences = _ROW_PREFERENCES if rows.is_partial else _TABLE_PREFERENCES
    fitting, reason = _apply(rules, versions.formats, question, "")
    best, reason = _apply(preferences, fitting, question, reason)
    # A tagged column says itself what it means, so only the others can be ambiguous.
    ambiguity = find_ambiguity(rows.untagged, versions, best)
    if ambiguity is not None and preferred.meant in best:
        return VersionChoice((preferred.meant,), fitting, "meant")
    return VersionChoice(best, fitting, reason, ambiguity)


def _apply(
    rules: Iterable[Rule], formats: Sequence[Format], question: _Question, reason: str
) -> tuple[tuple[Format, ...], str]:
    """Apply rules in turn. Return what is left, and the name of the last rule that left out any, or else `reason`."""
    for rule in rules:
        remaining = rule(formats, question)
        if len(remaining) < len(formats):
            reason = rule.__name__
        formats = remaining
    return tuple(formats), reason


def find_ambiguity(paths: Collection[Path], versions: VersionList, formats: Sequence[Format]) -> Ambiguity | None:
    """Return the first two of `formats` that disagree on the meaning of a field, or None if all agree.

    Not all pairs are compared: for each field, the first format that has it is compared with the later ones.

    Args:
        paths: The fields to compare.
        versions: The source of the function that compares two formats.
        formats: The formats to compare, the best first.
    """
    for place, first in enumerate(formats):
        if not paths:
            break
        for second in formats[place + 1 :]:
            if redefined := versions.list_redefined(first, second, paths):
                return Ambiguity(tuple(redefined), first, second)
        paths = [path for path in paths if path not in record_to_fields(first.record)]
    return None


def find_tag_conflict(tags: Mapping[Path, Format], list_redefined: ListRedefined, form: Format) -> Ambiguity | None:
    """Return tagged columns that mean something else in `form` than in the version that they were read as.

    In the result, `first` is the version of the tag, and `second` is `form`.
    """
    for tag in dict.fromkeys(tags.values()):
        paths = [path for path in record_to_leaves(tag.record) if tags.get(path[:1]) == tag]
        if redefined := list_redefined(tag, form, paths):
            return Ambiguity(tuple(redefined), tag, form)
    return None


def is_complete(paths: Collection[Path], form: Format) -> bool:
    """Return True if a row with the fields `paths` has each outermost number of `form` that cannot be null.

    Strings, arrays, structures and the counts of arrays may be missing.
    """
    return _list_required(form.record).issubset(paths)


@lru_cache(maxsize=256)
def _list_required(record: Record) -> frozenset[Path]:
    """List the outermost numbers of a record that are visible, cannot be null, and are not the count of an array."""
    top = record.structs[0]
    numbers = (field for field in top.fields if isinstance(field.type, Basic) and field.type.kind is not Kind.STRING)
    names = {field.name for field in numbers if not (field.notes.hidden or is_nullable(field))}
    # `controls` are the names of the fields that hold the length of an array.
    return frozenset((name,) for name in names - top.controls)


def _count_columns(record: Record) -> int:
    """Count the columns of a record and their nested fields, without the outermost counts of arrays."""
    counts = {(name,) for name in record.structs[0].controls}
    return len(list_columns(record) - counts)


def _has_units(record: Record, units: Iterable[tuple[Path, str]]) -> bool:
    """Return True if `record` has each of some fields, with the given unit."""
    fields = record_to_fields(record)
    return all(path in fields and units_match(fields[path].notes.units, unit) for path, unit in units)


@lru_cache(maxsize=64)
def _list_filled(formats: tuple[Format, ...]) -> frozenset[Path]:
    """List the fields that a default or an `upgrade` fills in the rows of earlier versions.

    Args:
        formats: The versions, the latest first. The oldest is skipped, since no rows are earlier.
    """
    filled = set[Path]()
    for form in formats[:-1]:
        fields = record_to_fields(form.record)
        filled.update(path for path, field in fields.items() if field.notes.default is not None)
        for step in form.transforms:
            filled.update(tuple(name.split(".")) for name, _ in step.upgrade)
    return frozenset(filled)
