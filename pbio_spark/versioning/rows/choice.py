"""`choose_version`: the version that some rows are. Writes to folders and to channels both ask here.

It starts with all versions, and applies a tuple of rules. Each rule leaves out versions or puts the better ones first.
The versions that remain must agree in meaning, or else the answer is an ambiguity: nothing here chooses between two
meanings, except what the writer itself has said.

The examples use this history. Version 2 turns `load` into a percentage, and version 3 adds `host`:

>>> from pbio_spark.formats.evolve import evolve
>>> from pbio_spark.versioning.known import KnownVersions
>>> v1 = Format.of({"node": {"load": "float64"}})
>>> v2 = evolve(v1, v1, changes={"load": "load / 100.0"})
>>> v3 = evolve(v2, {"node": {"load": "float64", "host": "string"}}, changes={})
>>> versions = VersionList((v1, v2, v3), KnownVersions([v3]).list_redefined)
>>> load, host = ("load",), ("host",)
>>> choose_version(RowEvidence((load, host)), versions).versions == (v3,)
True
>>> choose_version(RowEvidence((load,)), versions).ambiguity == Ambiguity((load,), v1, v2)
True
>>> choice = choose_version(RowEvidence((load,), tags=((load, v2),)), versions)
>>> choice.versions == (v2,), choice.reason
(True, 'nothing_contradicts')
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Sequence
from dataclasses import dataclass
from functools import lru_cache
from itertools import product
from typing import NamedTuple

from ecode.types import Basic, Kind, Record
from morph.meanings.table import Certainty
from morph.twins import is_nullable
from morph.units import Path, record_to_fields, record_to_leaves, units_match
from pbio_spark.formats import Format
from pbio_spark.versioning.rows.evidence import RowEvidence, list_columns


class VersionList(NamedTuple):
    """The versions that rows may be.

    Attributes:
        formats: one for each version; the first wins a tie.
        list_redefined: `KnownVersions.list_redefined` of their history.
        extensions: those that only add columns to another version, and take no number.
    """

    formats: tuple[Format, ...]
    list_redefined: Callable[[Format, Format, Collection[Path], Certainty], list[Path]]
    extensions: Collection[Format] = ()


@dataclass(frozen=True, slots=True)
class Preferred:
    """What a writer has said about its rows, apart from the rows themselves.

    Attributes:
        likely: the versions for which its program may have been written.
        meant: the version that its program has used, which decides between two meanings.
        takes_fullest: whether a table with further columns is the version that it fills most, as on a channel. In a
            folder, all versions that it fills must agree.
    """

    likely: Collection[Format] = ()
    meant: Format | None = None
    takes_fullest: bool = False


class Ambiguity(NamedTuple):
    """Some fields have one meaning in the first version, and another in the second."""

    paths: tuple[Path, ...]
    first: Format
    second: Format
    certainty: Certainty = Certainty.ESTABLISHED

    @property
    def is_established(self) -> bool:
        return self.certainty is Certainty.ESTABLISHED


class VersionChoice(NamedTuple):
    """
    Attributes:
        versions: those that the rows can be, the best first; none if no version matches.
        fitting: the versions that the rows alone allow, whatever the writer prefers.
        reason: the name of the last rule that left out a version.
        ambiguity: None if `versions` agree in meaning.
    """

    versions: tuple[Format, ...]
    fitting: tuple[Format, ...]
    reason: str = ""
    ambiguity: Ambiguity | None = None


class _Question(NamedTuple):
    rows: RowEvidence
    paths: frozenset[Path]
    versions: VersionList
    preferred: Preferred


Rule = Callable[[Sequence[Format], _Question], Sequence[Format]]


def fields_fit(formats: Sequence[Format], question: _Question) -> Sequence[Format]:
    """A table has all fields of its version, so a table of `load` is not version 3. The dict `{"load": 1}` may be."""
    if question.rows.is_partial:
        return [form for form in formats if question.paths <= record_to_fields(form.record).keys()]
    return [form for form in formats if list_columns(form.record) <= question.paths]


def nothing_contradicts(formats: Sequence[Format], question: _Question) -> Sequence[Format]:
    """A column in km is no version in metres, and `load` that was read as version 2 is not version 1."""
    rows, versions = question.rows, question.versions
    allowed = (form for form in formats if not rows.has_other_unit(form.record))
    return [form for form in allowed if find_tag_conflict(rows, versions, form, Certainty.SHOWN) is None]


def names_decide(formats: Sequence[Format], question: _Question) -> Sequence[Format]:
    """A table of `load` and `host` is version 3, although it also fills the others.

    An extension alone does not decide, since a job may add a column to any version.
    """
    if question.preferred.takes_fullest:
        max_columns = max((_count_columns(form.record) for form in formats), default=0)
        return [form for form in formats if _count_columns(form.record) == max_columns]
    exact = [form for form in formats if list_columns(form.record) == question.paths]
    return formats if all(form in question.versions.extensions for form in exact) else exact


def units_decide(formats: Sequence[Format], question: _Question) -> Sequence[Format]:
    """A dataclass in metres is a version in metres, if there is one. Otherwise its values are converted."""
    if not question.rows.units:
        return formats
    complete = (form for form in formats if is_complete(question.paths, form))
    return [form for form in complete if _has_units(form.record, question.rows.units)] or formats


def preferred_decides(formats: Sequence[Format], question: _Question) -> Sequence[Format]:
    """A handle that names version 1 means it by `load`, although version 2 fits too."""
    return [form for form in formats if form in question.preferred.likely] or formats


def complete_rows_decide(formats: Sequence[Format], question: _Question) -> Sequence[Format]:
    """A dict is rather a version of which it leaves out no number that must be there."""
    return [form for form in formats if is_complete(question.paths, form)] or formats


def filled_fields_decide(formats: Sequence[Format], question: _Question) -> Sequence[Format]:
    """If `upgrade` or a default fills `host`, a dict without it is rather version 2, so that it gets that value."""
    filled = _list_filled(question.versions.formats)
    if filled <= question.paths:
        return formats
    return sorted(formats, key=lambda form: len(filled & record_to_fields(form.record).keys()))


_TABLE_RULES: tuple[Rule, ...] = (fields_fit, nothing_contradicts, names_decide)
_ROW_RULES: tuple[Rule, ...] = (fields_fit, units_decide)
_TABLE_PREFERENCES: tuple[Rule, ...] = (preferred_decides,)
_ROW_PREFERENCES: tuple[Rule, ...] = (preferred_decides, complete_rows_decide, filled_fields_decide)
_NO_PREFERENCE = Preferred()


def choose_version(rows: RowEvidence, versions: VersionList, preferred: Preferred = _NO_PREFERENCE) -> VersionChoice:
    """The versions that some rows can be. Where the rules leave a tie, the order of `versions` stays."""
    question = _Question(rows, frozenset(rows.paths), versions, preferred)
    fitting, reason = _apply(_ROW_RULES if rows.is_partial else _TABLE_RULES, versions.formats, question, "")
    best, reason = _apply(_ROW_PREFERENCES if rows.is_partial else _TABLE_PREFERENCES, fitting, question, reason)
    ambiguity = find_ambiguity(rows.untagged, versions, best)
    if ambiguity is not None and preferred.meant in best:
        return VersionChoice((preferred.meant,), fitting, "meant")
    return VersionChoice(best, fitting, reason, ambiguity)


def _apply(
    rules: Iterable[Rule], formats: Sequence[Format], question: _Question, reason: str
) -> tuple[tuple[Format, ...], str]:
    for rule in rules:
        remaining = rule(formats, question)
        if len(remaining) < len(formats):
            reason = rule.__name__
        formats = remaining
    return tuple(formats), reason


def find_ambiguity(
    paths: Collection[Path],
    versions: VersionList,
    formats: Sequence[Format],
    certainty: Certainty = Certainty.ESTABLISHED,
) -> Ambiguity | None:
    """Two of some formats that disagree on some fields. Each field is compared with the first format that has it.

    Only an established ambiguity has a say in the choice of a version. Any other is a new doubt.
    """
    for place, first in enumerate(formats):
        for second in formats[place + 1 :] if paths else ():
            if redefined := versions.list_redefined(first, second, paths, certainty):
                return Ambiguity(tuple(redefined), first, second, certainty)
        paths = [path for path in paths if path not in record_to_fields(first.record)]
    return None


def find_tag_conflict(
    rows: RowEvidence, versions: VersionList, form: Format, least: Certainty = Certainty.POSSIBLE
) -> Ambiguity | None:
    """Columns that mean something else in a format than in the version that they were read as, which comes first.

    The most certain conflict is the one that counts.
    """
    tags = dict(rows.tags)
    changed = {}
    for tag in dict.fromkeys(tags.values()):
        paths = [path for path in record_to_leaves(tag.record) if tags.get(path[:1]) == tag]
        changed[tag] = versions.list_redefined(tag, form, paths, least)
    for certainty, tag in product(reversed(Certainty), changed):
        if redefined := versions.list_redefined(tag, form, changed[tag], certainty):
            return Ambiguity(tuple(redefined), tag, form, certainty)
    return None


def is_complete(paths: Collection[Path], form: Format) -> bool:
    """Whether a row has all outermost numbers of a format that cannot be null."""
    return _list_required(form.record).issubset(paths)


@lru_cache(maxsize=256)
def _list_required(record: Record) -> frozenset[Path]:
    top = record.structs[0]
    numbers = (field for field in top.fields if isinstance(field.type, Basic) and field.type.kind is not Kind.STRING)
    names = {field.name for field in numbers if not (field.notes.hidden or is_nullable(field))}
    return frozenset((name,) for name in names - top.controls)


def _count_columns(record: Record) -> int:
    """Without counts, which follow from their arrays."""
    return len(list_columns(record) - {(name,) for name in record.structs[0].controls})


def _has_units(record: Record, units: Iterable[tuple[Path, str]]) -> bool:
    fields = record_to_fields(record)
    return all(path in fields and units_match(fields[path].notes.units, unit) for path, unit in units)


@lru_cache(maxsize=64)
def _list_filled(formats: tuple[Format, ...]) -> frozenset[Path]:
    """The fields that a default or an upgrade fills for the rows of earlier versions. The oldest one comes last."""
    filled = set[Path]()
    for form in formats[:-1]:
        filled.update(path for path, field in record_to_fields(form.record).items() if field.notes.default is not None)
        filled.update(tuple(name.split(".")) for step in form.transforms for name, _ in step.upgrade)
    return frozenset(filled)
