"""Refuses a write that would replace or renumber the history of its target, or change what the stored rows mean.

New rows bring their history to the target. Stored rows of a plain type then count as the version of that history which
has their type, or else the nearest one by the names of its fields. So a write can *disturb* them without touching their
files.

`find_disturbance` has three cases. The first and the third concern only a version whose number jobs can rely on: one
that steps count, or the only type of its name.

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
"""

from __future__ import annotations

from collections.abc import Mapping

from ecode.support.remedies import Remedies, Remedy
from ecode.types import Basic, Field, Record, core_type
from morph.planning.columns import field_to_kind
from morph.units import record_to_fields, record_to_leaves
from morph.versions import Version
from pbio_spark.base.errors import PbioError, path_to_text
from pbio_spark.base.refusal import refusal
from pbio_spark.formats import Format
from pbio_spark.formats.formats_to_graph import carries_transforms
from pbio_spark.formats.history import base_id, prior_ids
from pbio_spark.formats.merge import extends
from pbio_spark.formats.record_json import record_to_json
from pbio_spark.formats.spellings import with_name
from pbio_spark.versioning.known import KnownVersions
from pbio_spark.versioning.names.forks import check_fork
from pbio_spark.versioning.names.stability import check_number
from pbio_spark.versioning.rows.candidates import Candidates
from pbio_spark.versioning.rows.evidence import read_as
from pbio_spark.versioning.rows.placement import Placement, is_same_type
from pbio_spark.versioning.rows.request import WriteRequest
from pbio_spark.versioning.rows.target import WriteMode, WriteTarget


def check_overwrite(columns: Candidates, target: WriteTarget) -> None:
    """Raise PBIO_HISTORY_LOST if a plain type would replace similar rows, and lack their history or a unit."""
    if target.mode not in (WriteMode.REPLACE_ALL, WriteMode.REPLACE_SOME):
        return
    history = columns.known.history
    removed = set(map(columns.known.locate, target.described))
    tagged = [version for version in columns.tagged_versions.values() if version in removed]
    similar = [version for version in reversed(history.versions) if version in removed and columns.is_related(version)]
    # The error rather names a version that has exactly the columns' names.
    for version in sorted(dict.fromkeys((*tagged, *similar)), key=columns.has_names, reverse=True):
        lost = ["the history"] if version in history.linked else []
        if unstated := columns.list_unstated(version):
            path, unit = min(unstated)
            lost.append(f"the unit {unit} of {'.'.join(path)!r}")
        if lost:
            label = history.label(version.stem)
            reason = f"the rows would replace those of {label} without {' and '.join(lost)}"
            hint = Remedies(
                Remedy("if the values have the meanings of {}, give {}", label, columns.suggest(version)),
                Remedy("if the rows are a table of their own, give {}", suggest_type(columns.record)),
                by="; or, ",
            )
            raise refusal("PBIO_HISTORY_LOST", reason, hint, versions=(label,), place=target.path)


def suggest_type(record: Record) -> str:
    """Spell the options that state the type of the rows."""
    return Remedy("{writeFormat}={} and {nulls}=mask", record_to_json(record))


def check_integers(form: Format, target: WriteTarget) -> None:
    """Raise PBIO_HISTORY_CHANGED if a new extension has floats for stored integers that a read could then round."""
    before = target.described_versions
    if base_id(form) is None or form.id in before.by_id:
        return
    after = before.adding(form)
    version = after.locate(form)
    if version.base is None or any(other.id in before.by_id for other in after.formats_of(version)):
        return
    fields = record_to_fields(form.record)
    for path, stored in record_to_fields(version.base.shape).items():
        if path in fields and _may_round(stored, fields[path]):
            column = ".".join(path)
            label = after.history.label(version.stem)
            key = after.formats_of(version.base)[0].id.hex()
            reason = f"the column {column!r} has floats, which cannot hold every integer of the stored rows"
            hint = Remedies(
                Remedy("to cast it to integers, give {writeFormat}={}", after.name(after.formats_of(version.stem)[0])),
                Remedy('to make a version with floats, give {transforms}=[{{"to": "{}", "changes": {{}}}}]', key),
                by="; or, ",
            )
            raise refusal("PBIO_HISTORY_CHANGED", reason, hint, column, (label,), place=target.path)


def _may_round(stored: Field, new: Field) -> bool:
    """Return True if a field of integers becomes one of floats that are no wider, and so have fewer digits."""
    if (field_to_kind(stored)[0], field_to_kind(new)[0]) != ("whole", "float"):
        return False
    integer = core_type(stored.type)
    floating = core_type(new.type)
    return isinstance(integer, Basic) and isinstance(floating, Basic) and floating.size <= integer.size


def check_numbers(request: WriteRequest, placement: Placement, form: Format) -> None:
    """Raise PBIO_UNSTABLE_NUMBER if `writeFormat` or a `to` is a number that may mean another version to a reader."""
    target = request.target
    if request.label is None and not request.steps:
        return
    model = placement.relative_versions.with_ancestors(placement.model or form)
    parents = {step.target: parent for parent, step in placement.steps}
    # A step without changes may have placed the rows in its parent itself.
    named = {step.target: parents.get(step.target, model) for step in request.steps}
    if request.label is not None:
        named[request.label] = form if request.steps else model
    of_reader = request.catalogue.with_formats(target.described)  # A reader lacks the formats of this write's options.
    for name, chosen in named.items():
        check_number(name, chosen, of_reader, target.stored, target.files, place=target.path)


def check_branches(request: WriteRequest, form: Format) -> None:
    """Raise PBIO_HISTORY_CHANGED if new steps would move a number of the target or the format store, or share one."""
    target = request.target
    added = {form, *form.history}.difference(target.described)
    if not any(map(carries_transforms, added)):
        return
    counted = target.remaining_versions.adding(*(request.store or ()))
    if target.remaining and target.list_all_described is not None:
        counted = counted.adding(*target.list_all_described())  # Any file may have a branch that the sample lacks.
    check_fork(counted, [form], target.path)


def check_brought_history(request: WriteRequest, form: Format) -> None:
    """Raise PBIO_HISTORY_CHANGED if the history of a format would disturb the target."""
    target = request.target
    _check_stored_variants(form, target)
    if change := find_disturbance(form, target):
        reason = f"the rows bring their history, with which {change}"
        raise refusal("PBIO_HISTORY_CHANGED", reason, suggest_joining(request, form.name), place=target.path)


def find_disturbance(form: Format, target: WriteTarget) -> str:
    """Say how the history of a format would disturb the target. Return "" if not at all."""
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
        becomes_unclear = after.fits_two_meanings(version.key) and not before.fits_two_meanings(version.key)
        if becomes_unclear or joined not in family or not _keeps_meaning(version, meant, joined, origins, after):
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
    for path in record_to_leaves(stored.shape):
        if origin := origins.get(path[0]):
            if known.find_redefined(origin, joined, [path]):
                return False
            continue
        # Without an origin the column may be any version of that type.
        for same_type in known.history.equals_of(joined):
            if known.find_redefined(meant, same_type, [path]):
                return False
    return True


def suggest_joining(request: WriteRequest, name: str) -> str:
    """Say how rows can join the stored records of a name without their own history."""
    target = request.target
    namesakes = [form for form in target.stored if form.name == name]
    if not namesakes:
        return "write the rows to a new folder"
    known = target.described_versions
    stored = max(namesakes, key=lambda form: len(known.locate(form).ancestors))
    brought = request.brought_versions
    # The stored rows were written from a version with their fields, and of several such probably from the first.
    alike = [form for form in brought.formats if is_same_type(with_name(form.record, name), stored.record)]
    source = min(alike, key=lambda form: len(brought.locate(form).ancestors), default=None)
    step = f'{{"to": "{known.name(stored)}", "changes": {{...}}}}'
    remedies = [Remedy("say how the stored fields follow from these columns, with {transforms}=[{}]", step)]
    if source is not None:
        name = brought.name(source)
        remedies.insert(0, Remedy("read the rows as the version of the stored ones, with {readerFormat}={}", name))
    return Remedies(*remedies, "write to a new folder", by="; or ")


def _check_stored_variants(form: Format, target: WriteTarget) -> None:
    """Raise PBIO_HISTORY_CHANGED if a new format would draw stored rows to a version of another meaning.

    Stored rows may have no step of their own, and count as the version that stores nulls in the way that they do. For
    example, they are fractions without room for nulls, and count as `node@2`, which has their fields with room for
    nulls. A new `node@3` in percent has the same fields without that room, so readers would take them for percentages.
    """
    before = target.remaining_versions
    if not before.has_steps or form.id in before.by_id:
        return
    after = before.adding(form)
    for stored in target.stored:
        # The carriers are the formats that hold the steps of the version as which these rows count so far.
        if prior_ids(stored) or not (carriers := before.find_carriers(stored)):
            continue
        if redefined := after.list_redefined(carriers[0], stored, record_to_leaves(stored.record)):
            reason = f"readers would take the stored rows of {before.label(stored)} for the new version"
            hint = "read the rows as the version that the folder holds, or write them to a new folder"
            field = path_to_text(redefined[0])
            raise PbioError("PBIO_HISTORY_CHANGED", reason, file=target.path, field=field, hint=hint)
