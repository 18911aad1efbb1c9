"""What a write would do to the meaning of its rows and of its target. Each finding is a `Doubt`."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from contextlib import suppress

from ecode.support.remedies import Remedies, Remedy
from morph.effects import Copy
from morph.meanings.table import Certainty
from morph.planning.columns import field_to_kind
from morph.planning.reader import ReaderSpec
from morph.units import Path, record_to_fields, record_to_leaves
from morph.versions import Version
from pbio_spark.base.doubt_kinds import DoubtKind
from pbio_spark.base.doubts import Doubt
from pbio_spark.base.errors import PbioError, path_to_text
from pbio_spark.formats import Format
from pbio_spark.formats.arrow.tags import are_stored, list_tags
from pbio_spark.formats.history import prior_ids
from pbio_spark.formats.merge import extends
from pbio_spark.formats.spellings import DEFAULT_NAME, with_name
from pbio_spark.tables.write.candidates import Candidates
from pbio_spark.tables.write.target import WriteMode, WriteTarget
from pbio_spark.versioning.known import KnownVersions
from pbio_spark.versioning.names.ends import find_end
from pbio_spark.versioning.names.numbers import LATEST, OLDEST
from pbio_spark.versioning.rows.choice import Ambiguity
from pbio_spark.versioning.rows.evidence import read_as

_READ_AS_ONE = Remedy("read the rows, or create the table, as one version, such as with {readerFormat}=latest")


def ambiguity_to_doubt(ambiguity: Ambiguity | None, columns: Candidates, *, is_about_tag: bool = False) -> Doubt | None:
    if ambiguity is None:
        return None
    column, formats = ".".join(ambiguity.paths[0]), (ambiguity.first, ambiguity.second)
    first, second = map(columns.known.label, formats)
    reason = (
        f"the column {column!r} has one meaning in {first} and another in {second}, and readers may fail or take the "
        "wrong one"
    )
    remedies = Remedies(*(suggest_version(columns.known.locate(form), columns) for form in formats), by=" or ")
    if is_about_tag:
        kind = DoubtKind.TAG_CONFLICT if ambiguity.is_established else DoubtKind.SUSPECTED_TAG_CONFLICT
    else:
        kind = (
            DoubtKind.ROWS_FIT_TWO_VERSIONS if ambiguity.is_established else DoubtKind.SUSPECTED_ROWS_FIT_TWO_VERSIONS
        )
    return Doubt(kind, reason, Remedy("say which the rows have, with {}", remedies), column, (first, second))


def suggest_version(version: Version, columns: Candidates) -> str:
    """The option that makes the columns a version, or links them to it."""
    label = columns.known.history.label(version.stem)
    if columns.has_names(version.stem):
        return Remedy("{writeFormat}={}", label)
    changes = "{}" if columns.list_paths(version.stem) <= columns.paths else "{...}"
    return Remedy('{transforms}=[{{"to": "{}", "changes": {}}}]', label, changes)


def check_read_back(columns: Candidates, form: Format, target: WriteTarget) -> Doubt | None:
    """The columns of a read without `readerFormat` may have the names of one version and the meanings of others.

    Raises PBIO_CANNOT_MERGE if their tags prove that, unless the history goes with the replaced files.
    """
    known = KnownVersions((*target.described, form))
    if not known.has_steps:
        return None
    from morph.planning.planner import FormatPlanner  # which a write without steps does not need

    def find_changed(paths: Sequence[Path], reader: ReaderSpec) -> Path | None:
        sources = FormatPlanner(known.history, reader).plan(form.id.hex()).plan.foreign if paths else {}
        return next((path for path in paths if path in sources and sources[path].effect != Copy(path)), None)

    tags = {path: key for path, key in list_tags(columns.schema) if bytes.fromhex(key) in known.by_id}
    counts = {name for struct in form.record.structs for name in struct.controls}
    fields = {path: field for path, field in record_to_fields(columns.record).items() if path[-1] not in counts}
    tagged = [path for path in fields if path[:1] in tags]
    if path := find_changed(tagged, ReaderSpec(columns=form.record, kept=tuple(tags.items()))):
        reason = (
            f"the column {'.'.join(path)!r} has its meaning in {known.history.labels[tags[path[:1]]]}, but together "
            "the columns are a version that gives it another"
        )
        if target.mode not in (WriteMode.APPEND, WriteMode.REPLACE_SOME):
            reason += ", which it takes if files of that version come again"
            return Doubt(DoubtKind.MIXED_TAGS, reason, _READ_AS_ONE, ".".join(path))
        raise PbioError("PBIO_CANNOT_MERGE", reason, format=form.name, field=f"$.{'.'.join(path)}", hint=_READ_AS_ONE)
    unstated = [path for path, field in fields.items() if path[:1] not in columns.tags and not field.notes.units]
    if path := find_changed(
        unstated, ReaderSpec(read=tuple(read.id.hex() for read in target.stored), is_inferring=True)
    ):
        version = known.find_joined(form.id.hex())
        remedy = suggest_version(version, Candidates(columns.schema, form.name, known, {}))
        column, label = ".".join(path), known.history.label(version.stem)
        reason = f"the column {column!r} is written as {label}, but has another meaning in a read without readerFormat"
        hint = Remedies(
            Remedy("if its values come from such a read, {}", _READ_AS_ONE),
            Remedy("otherwise confirm the version with {}", remedy),
        )
        return Doubt(DoubtKind.READ_BACK_DIFFERS, reason, hint, column, (label,))
    return None


def check_stored(columns: Candidates, target: WriteTarget) -> None:
    """The columns of a stored schema mix versions, so their names do not tell one.

    Raises PBIO_CANNOT_MERGE if the target's history has two meanings for one of them.
    """
    if not (target.remaining and are_stored(columns.schema)):
        return
    if doubt := ambiguity_to_doubt(columns.find_ambiguity(columns.versions), columns):
        hint = Remedies(doubt.hint, Remedy("give a stream with {pbio.schemaLocation} a folder of its own"), by="; or ")
        raise PbioError("PBIO_CANNOT_MERGE", doubt.reason, file=target.path, hint=hint)


def find_disturbance(form: Format, target: WriteTarget, sources: Mapping[str, Format] | None = None) -> str:
    """How the history of a format would change the meaning of stored rows, of `oldest`, or of a number.

    Args:
        sources: for columns of the stored plain records, the formats that they were copied from; by default those of
            the target's origin.
    """
    staying = target.described if target.may_stay else target.remaining
    before, after = KnownVersions(staying), KnownVersions((*staying, form))
    old, new = before.history, after.history
    if len(new.versions) == len(old.versions) or not after.has_steps:
        return ""
    family = new.find_family([after.locate(form)])
    root = next(version for version in family if not version.parents)
    if sources is None:
        sources = target.origin.columns if target.origin and target.origin.name == form.name else {}
    origins = {column: _locate_source(source, form.name, after) for column, source in sources.items()}
    for version in (version for version in old.versions if version.name == form.name):
        label, joined = old.label(version), after.find_joined(version.key)
        if version in old.fixed_numbers and new.fixed_numbers.get(joined) != old.fixed_numbers[version]:
            return f"{label} would mean another version"
        if version not in old.linked and (joined in family or not old.linked):
            meant = new.version_of(before.find_joined(version.key).key) if old.linked else root
            if joined not in family or not _keeps_meaning(version, meant, joined, origins, after):
                return f"the stored rows of {label} would fit two meanings"
            stored, wanted = (read_as(new.graph.known(other.key)) for other in (version, joined))
            if version in old.fixed_numbers and not (stored and wanted and extends(wanted, stored)):
                return f"{label} would lose or narrow columns"
    return ""


def check_stored_variants(form: Format, target: WriteTarget) -> None:
    """Stored rows without nulls may have no step of their own, and join the version that stores nulls as they do.

    Raises PBIO_HISTORY_CHANGED if a new format would draw them to a version of another meaning.
    """
    before, after = KnownVersions(target.remaining), KnownVersions((*target.remaining, form))
    for stored in (stored for stored in target.stored if not prior_ids(stored)):
        for carrier in before.find_carriers(stored)[:1]:
            for path in after.list_redefined(carrier, stored, record_to_leaves(stored.record), Certainty.SHOWN)[:1]:
                reason = f"readers would take the stored rows of {before.label(stored)} for the new version"
                hint = "read the rows as the version that the folder holds, or write them to a new folder"
                raise PbioError("PBIO_HISTORY_CHANGED", reason, file=target.path, field=path_to_text(path), hint=hint)


def _locate_source(source: Format, name: str, known: KnownVersions) -> Version | None:
    """The version of a copy's source in a history. A source without steps is the earliest version of its type."""
    if source.id in known.by_id:
        return known.locate(source)
    return None if prior_ids(source) else known.history.find_version(with_name(source.record, name))


def _keeps_meaning(
    stored: Version, meant: Version, joined: Version, origins: Mapping[str, Version | None], known: KnownVersions
) -> bool:
    """Whether plain records keep their meaning if readers take them as `joined`.

    A column must mean there what it does in its origin. Without one, each version of that type must agree with `meant`.
    """
    for path in record_to_leaves(stored.shape):
        origin = origins.get(path[0])
        pairs = [(origin, joined)] if origin else [(meant, other) for other in known.history.equals_of(joined)]
        certainty = (
            Certainty.SHOWN if origin else Certainty.ESTABLISHED
        )  # without an origin, no value is known to change
        if any(known.find_redefined(first, second, [path], certainty) for first, second in pairs):
            return False
    return True


def find_stray(columns: Candidates, form: Format, target: WriteTarget) -> Doubt | None:
    """The rows bring a type that the readers of the target's versions, or their next steps, may not be able to follow.

    Records that have neither a name nor a history are frames, whose columns may vary as in Parquet.
    """
    before, after = KnownVersions(target.described), KnownVersions((*target.described, form))
    own = after.history.version_of(form.id.hex())
    is_new = not any(known.id in before.by_id for known in after.formats_of(own))
    if own.base is not None and is_new:
        fields = record_to_fields(form.record)
        for path, field in record_to_fields(own.base.shape).items():
            if path in fields and (field_to_kind(field)[0], field_to_kind(fields[path])[0]) == ("whole", "float"):
                column, label = ".".join(path), after.history.label(own.stem)
                reason = (
                    f"the column {column!r} has floats where the stored rows have integers, so a read fails if its "
                    "type cannot hold a value"
                )
                return Doubt(
                    DoubtKind.FLOATS_FOR_INTEGERS,
                    reason,
                    Remedy("to cast it, give {writeFormat}={}", label),
                    column,
                    (label,),
                )
    if own.base is not None or own in after.history.linked or not is_new:
        return None
    related = [
        version
        for version in map(columns.known.version_of, reversed(target.stored))
        if version and columns.is_related(version) and (version.name == form.name or not target.remaining)
    ]
    for version in related:
        if version.name != DEFAULT_NAME or version in columns.known.history.linked:
            label = columns.known.history.label(version.stem)
            reason = f"the rows are not {label} but a type of their own, which later versions may leave behind"
            remedy = Remedy("give {}", suggest_version(version, columns))
            if len({tagged.stem for tagged in columns.tagged_versions.values()}) > 1:
                remedy = Remedy("read them as one version, with {readerFormat}={}, and {}", label, remedy)
            hint = Remedy("to link them, {}", remedy)
            return Doubt(DoubtKind.STRAY_TYPE, reason, hint, versions=(label,))
    return None


def find_lost_end(form: Format, target: WriteTarget) -> Doubt | None:
    """`latest` or `oldest` resolves in the target, and no longer would."""
    keys = [stored.id.hex() for stored in target.stored if stored.name == form.name]
    if not (keys and target.remaining) or form in target.remaining:
        return None
    before, after = KnownVersions(target.remaining).history, KnownVersions((*target.remaining, form)).history
    for word in (LATEST, OLDEST):
        with suppress(PbioError):  # it fails already
            end = find_end(word, before, before, keys)
            label = before.label(end.stem)
            try:
                find_end(word, after, after, [*keys, form.id.hex()])
            except PbioError:
                reason = (
                    f"readerFormat={word} no longer resolves, since nothing orders the type of these rows and {label}"
                )
                hint = _suggest_continuing(end, form, target)
                return Doubt(DoubtKind.END_LOST, reason, hint, versions=(label,))
    return None


def _suggest_continuing(end: Version, form: Format, target: WriteTarget) -> str:
    """A step from the stored version copies columns by name, so it is offered only if they mean the same there."""
    known = KnownVersions((*target.remaining, form))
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
