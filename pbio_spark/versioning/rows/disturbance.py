"""Finds out whether a new format would change what the stored rows of a write's *target*, such as a folder, mean.

A format may carry *steps*: programs that convert its records to an older format. It brings that history to the target.
Stored rows of a *plain* type, which no step links, then count as the version of that history which has their type, or
else the nearest one by the names of its fields. So a write can change their meaning, their version number, or what
`latest` and `oldest` are, without touching their files.

The rule has three cases. The first and the third concern only a version whose number jobs can rely on: one that steps
count, or the only type of its name.

1. A number such as `node@1` would mean another version, since the history has an older one, or a second branch.
2. Stored plain rows would have no clear meaning. Either they match no version of the history, or their type occurs in
   it twice with a change between, or they would count as another version than the one they were copied from.
3. Stored plain rows would count as a version that lacks one of their columns, or has it in a narrower type.

Here a folder holds plain records of `node`. `evolve(old, new, changes)` makes a history, in which each entry of
`changes` computes an old field from the new ones. After the three cases comes a rename, which is harmless:

>>> from pbio_spark.formats.evolve import evolve
>>> from pbio_spark.versioning.rows.target import WriteMode
>>> plain = Format.of({"node": {"load": "float64"}})
>>> folder = WriteTarget(WriteMode.APPEND, described=(plain,), stored=(plain,))
>>> find_disturbance(evolve({"node": {"n": "float64"}}, plain, changes={"n": "load"}), folder)
'node@1 would mean another version'
>>> find_disturbance(evolve(plain, plain, changes={"load": "load / 100"}), folder)
'the stored rows of node@1 would fit two meanings'
>>> narrow = {"node": {"load": "float32"}}
>>> find_disturbance(evolve(narrow, {"node": {"share": "float32"}}, changes={"load": "share"}), folder)
'node@1 would lose or narrow columns'
>>> find_disturbance(evolve(plain, {"node": {"share": "float64"}}, changes={"load": "share"}), folder)
''

If steps already link a version, its rows keep their meaning, and only case 1 applies. In a folder that has the
renamed version, a third one is harmless, even if it changes a meaning. A second successor of `node@1` is not:

>>> second = evolve(plain, {"node": {"share": "float64"}}, changes={"load": "share"})
>>> folder = WriteTarget(WriteMode.APPEND, described=(plain, second), stored=(plain, second))
>>> find_disturbance(evolve(second, {"node": {"share": "float64"}}, changes={"share": "share / 100"}), folder)
''
>>> find_disturbance(evolve(plain, {"node": {"cpu": "float64"}}, changes={"load": "cpu * 2"}), folder)
'node@2 would mean another version'

Of the `target`, `stored` are the formats with rows, `described` adds their ancestors, and `remaining` has those that
outlast the write. `find_disturbance` returns words for its caller's doubt or error. The two other checks are narrower,
and say what they look for.
"""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import suppress

from ecode.support.remedies import Remedies, Remedy
from ecode.types import Record
from morph.meanings.table import Certainty
from morph.units import record_to_leaves
from morph.versions import Version
from pbio_spark.base.doubt_kinds import DoubtKind
from pbio_spark.base.doubts import Doubt
from pbio_spark.base.errors import PbioError, path_to_text
from pbio_spark.formats import Format
from pbio_spark.formats.history import prior_ids
from pbio_spark.formats.merge import extends
from pbio_spark.formats.spellings import with_name
from pbio_spark.versioning.known import KnownVersions
from pbio_spark.versioning.names.ends import find_end
from pbio_spark.versioning.names.numbers import LATEST, OLDEST
from pbio_spark.versioning.rows.evidence import read_as
from pbio_spark.versioning.rows.target import WriteTarget


def find_disturbance(form: Format, target: WriteTarget, sources: Mapping[str, Format] | None = None) -> str:
    """Say how the history of a format would disturb the target. Return "" if not at all.

    A number may come to mean another version, stored rows may fit two meanings, or a numbered version may lose or
    narrow columns.

    Args:
        sources: for columns of the stored plain records, the formats that they were copied from; by default those that
            the target's files note.
    """
    # An overwrite of all files leaves nothing to disturb. But Spark's `partitionOverwriteMode`, which is not known yet,
    # may limit it to some partitions, and then the stored rows `may_stay`.
    before = target.described_versions if target.may_stay else target.remaining_versions
    after = before.adding(form)
    old = before.history
    new = after.history
    if len(new.versions) == len(old.versions) or not after.has_steps:
        return ""
    family = new.find_family([after.locate(form)])
    root = next(version for version in family if not version.parents)
    if sources is None:
        sources = target.origin.columns if target.origin and target.origin.name == form.name else {}
    origins = {column: _locate_source(source, form.name, after) for column, source in sources.items()}

    for version in old.versions:
        if version.name != form.name:
            continue
        label = old.label(version)
        joined = after.find_joined(version.key)  # Readers will take its rows for this version.
        # A number is fixed if it counts from a known oldest version, and no other type could have it too.
        has_number = version in old.fixed_numbers
        if has_number and new.fixed_numbers.get(joined) != old.fixed_numbers[version]:
            return f"{label} would mean another version"
        # Steps fix what a linked version means. A plain type is safe too if the target has a history already, and
        # readers do not join the type to that of `form`.
        if version in old.linked or (old.linked and joined not in family):
            continue
        # Until now the rows have meant the version that readers joined them to. In a target without steps, they are
        # taken for the oldest version of the new history. `joined` must have kept that meaning.
        meant = new.version_of(before.find_joined(version.key).key) if old.linked else root
        if joined not in family or not _keeps_meaning(version, meant, joined, origins, after):
            return f"the stored rows of {label} would fit two meanings"
        if has_number and not _keeps_columns(new.graph.known(version.key), new.graph.known(joined.key)):
            return f"{label} would lose or narrow columns"
    return ""


def _keeps_columns(stored: Record, joined: Record) -> bool:
    """Return True if a read of the type `joined` has all columns of the type `stored`, at least as wide."""
    stored_columns = read_as(stored)
    joined_columns = read_as(joined)
    return stored_columns is not None and joined_columns is not None and extends(joined_columns, stored_columns)


def _locate_source(source: Format, name: str, known: KnownVersions) -> Version | None:
    """Return the version that a column was copied from. A source without steps is the earliest version of its type."""
    if source.id in known.by_id:
        return known.locate(source)
    return None if prior_ids(source) else known.history.find_version(with_name(source.record, name))


def _keeps_meaning(
    stored: Version, meant: Version, joined: Version, origins: Mapping[str, Version | None], known: KnownVersions
) -> bool:
    """Return True if plain records keep their meaning when readers take them for the version `joined`.

    Args:
        meant: the version that they have meant so far.
        origins: for some of their columns, the version that they were copied from.
    """
    # A change of meaning is ESTABLISHED if it is as plain as `load / 100`. It is only SHOWN if the step is nearly a
    # copy, as `load - 2e-12` is. A test for SHOWN finds both.
    for path in record_to_leaves(stored.shape):
        if origin := origins.get(path[0]):
            if known.find_redefined(origin, joined, [path], Certainty.SHOWN):
                return False
            continue
        # Without an origin the column may be any version of that type. That is only a risk, so only an ESTABLISHED
        # change counts.
        for same_type in known.history.equals_of(joined):
            if known.find_redefined(meant, same_type, [path], Certainty.ESTABLISHED):
                return False
    return True


def suggest_step(name: str, target: WriteTarget) -> str:
    """Spell the option that links new rows to the target's highest version of a name, in place of their own history."""
    numbers = target.described_versions.history.fixed_numbers
    highest = max((number for version, number in numbers.items() if version.name == name), default=1)
    step = f'{{"to": "{name}@{highest}", "changes": {{...}}}}'
    return Remedy("say how the stored fields follow from these columns, with {transforms}=[{}]", step)


def check_stored_variants(form: Format, target: WriteTarget) -> None:
    """Raise PBIO_HISTORY_CHANGED if a new format would draw stored rows to a version of another meaning.

    Stored rows may have no step of their own, and count as the version that stores nulls in the way that they do. For
    example, they are fractions without room for nulls, and count as `node@2`, which has their fields with room for
    nulls. A new `node@3` in percent has the same fields without that room, so readers would take them for percentages.
    """
    before = target.remaining_versions
    after = before.adding(form)
    for stored in target.stored:
        # The carriers are the formats that hold the steps of the version as which these rows count so far.
        if prior_ids(stored) or not (carriers := before.find_carriers(stored)):
            continue
        if redefined := after.list_redefined(carriers[0], stored, record_to_leaves(stored.record), Certainty.SHOWN):
            reason = f"readers would take the stored rows of {before.label(stored)} for the new version"
            hint = "read the rows as the version that the folder holds, or write them to a new folder"
            field = path_to_text(redefined[0])
            raise PbioError("PBIO_HISTORY_CHANGED", reason, file=target.path, field=field, hint=hint)


def find_lost_end(form: Format, target: WriteTarget) -> Doubt | None:
    """Return the doubt if `latest` or `oldest` means a version of the target now, and would mean none with `form`.

    A *doubt* is a warning that the option `strict` can make an error.
    """
    keys = [stored.id.hex() for stored in target.stored if stored.name == form.name]
    if not (keys and target.remaining) or form in target.remaining:
        return None
    before = target.remaining_versions.history
    known = target.remaining_versions.adding(form)
    after = known.history
    for word in (LATEST, OLDEST):
        with suppress(PbioError):  # The word fails before the write, too.
            end = find_end(word, before, before, keys)
            label = before.label(end.stem)
            try:
                find_end(word, after, after, [*keys, form.id.hex()])
            except PbioError:
                reason = (
                    f"readerFormat={word} no longer resolves, since nothing orders the type of these rows and {label}"
                )
                return Doubt(DoubtKind.END_LOST, reason, _suggest_continuing(end, form, known), versions=(label,))
    return None


def _suggest_continuing(end: Version, form: Format, known: KnownVersions) -> str:
    """Say how rows can continue a version. A step copies columns by name, so it is offered only for equal meanings."""
    if path := known.find_redefined(known.locate(form), known.history.version_of(end.key), record_to_leaves(end.shape)):
        return (
            f"{'.'.join(path)!r} has another meaning in the stored rows, so go on reading and writing the version that "
            "they came from; or write to a new folder"
        )
    return Remedies(
        "write all columns of that version",
        Remedy('give {transforms}=[{{"to": "{}", "changes": {{...}}}}]', end.key),
        by=", or ",
    )
