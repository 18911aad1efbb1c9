"""What a write would do to the meaning of its rows and of its target. A finding is a sentence, or empty."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress

from morph.effects import Copy
from morph.planning.binding import field_to_kind
from morph.planning.planner import FormatPlanner
from morph.planning.reader import ReaderSpec
from morph.units import Path, record_to_fields, record_to_leaves
from morph.versions import Version
from pbio_spark.errors import PbioError
from pbio_spark.formats import Format
from pbio_spark.formats.arrow.claims import are_stored, had_steps, list_claims
from pbio_spark.formats.merge import extends
from pbio_spark.formats.spellings import DEFAULT_NAME
from pbio_spark.reading.version_names import LATEST, OLDEST, find_end
from pbio_spark.tables.write.candidates import Candidates, Dispute, read_as
from pbio_spark.tables.write.target import WriteMode, WriteTarget
from pbio_spark.versioning.history import KnownVersions

_READ_AS_ONE = "read the rows, or create the table, as one version, such as with readerFormat=latest"


def describe_dispute(dispute: Dispute | None, columns: Candidates) -> str:
    if dispute is None:
        return ""
    first, second = (columns.known.history.label(version.stem) for version in dispute[1:])
    return (
        f"the column {'.'.join(dispute.path)!r} has one meaning in {first} and another in {second}, and readers may "
        f"fail or take the wrong one; say which the rows have, with {_suggest(dispute.first, columns)} or "
        f"{_suggest(dispute.second, columns)}"
    )


def _suggest(version: Version, columns: Candidates) -> str:
    """The option that makes the columns a version, or links them to it."""
    label = columns.known.history.label(version.stem)
    if columns.has_names(version.stem):
        return f"writeFormat={label}"
    changes = "{}" if columns.list_paths(version.stem) <= columns.paths else "{...}"
    return f'transforms=[{{"to": "{label}", "changes": {changes}}}]'


def check_read_back(columns: Candidates, form: Format, target: WriteTarget) -> str:
    """The columns of a read without `readerFormat` may have the names of one version and the meanings of others.

    Raises PBIO_CANNOT_MERGE if their claims prove that, unless the history goes with the replaced files.
    """
    known = KnownVersions((*target.described, form))
    if not known.has_steps:
        return ""

    def find_changed(paths: Sequence[Path], reader: ReaderSpec) -> Path | None:
        sources = FormatPlanner(known.history, reader).plan(form.id.hex()).plan.foreign if paths else {}
        return next((path for path in paths if path in sources and sources[path].effect != Copy(path)), None)

    claims = {path: key for path, key in list_claims(columns.schema) if bytes.fromhex(key) in known.by_id}
    counts = {name for struct in form.record.structs for name in struct.controls}
    fields = {path: field for path, field in record_to_fields(columns.record).items() if path[-1] not in counts}
    claimed = [path for path in fields if path[:1] in claims]
    if path := find_changed(claimed, ReaderSpec(columns=form.record, kept=tuple(claims.items()))):
        reason = (
            f"the column {'.'.join(path)!r} has its meaning in {known.history.labels[claims[path[:1]]]}, but together "
            "the columns are a version that gives it another"
        )
        if target.mode not in (WriteMode.APPEND, WriteMode.REPLACE_SOME):
            return f"{reason}, which it takes if files of that version come again; {_READ_AS_ONE}"
        raise PbioError("PBIO_CANNOT_MERGE", reason, format=form.name, field=f"$.{'.'.join(path)}", hint=_READ_AS_ONE)
    unstated = [path for path, field in fields.items() if path[:1] not in columns.claims and not field.notes.units]
    if path := find_changed(
        unstated, ReaderSpec(read=tuple(read.id.hex() for read in target.stored), is_inferring=True)
    ):
        version = known.find_joined(form.id.hex())
        remedy = _suggest(version, Candidates(columns.schema, form.name, known, {}))
        return (
            f"the column {'.'.join(path)!r} is written as {known.history.label(version.stem)}, but has another meaning "
            f"in a read without readerFormat. If its values come from such a read, {_READ_AS_ONE}; otherwise confirm "
            f"the version with {remedy}"
        )
    return ""


def check_stored(columns: Candidates, target: WriteTarget) -> None:
    """The columns of a stored schema mix versions, so their names do not tell one.

    Raises PBIO_CANNOT_MERGE if the target's history has two meanings for one of them.
    """
    if target.remaining and are_stored(columns.schema) and (dispute := columns.find_dispute(columns.versions)):
        hint = "or give a stream with schemaLocation a folder of its own"
        raise PbioError("PBIO_CANNOT_MERGE", describe_dispute(dispute, columns), file=target.path, hint=hint)


def find_loss(columns: Candidates, target: WriteTarget) -> str:
    """For rows that are written as no version: the history or the unit that they had, or that they replace."""
    history = columns.known.history
    held = {history.version_of(form.id.hex()) for form in target.described}
    stays = target.mode in (WriteMode.APPEND, WriteMode.STORE)
    claimed = [version for version in columns.claimed.values() if not (stays and version in held)]
    replaced = [
        version
        for version in reversed(() if stays else history.versions)
        if version in held and columns.is_related(version)
    ]
    for version in sorted(dict.fromkeys((*claimed, *replaced)), key=columns.has_names, reverse=True):
        units = [f"the unit {unit} of {'.'.join(path)!r}" for path, unit in sorted(columns.list_unstated(version))]
        if lost := ["the history"] * (version in history.linked) + units[:1]:
            return (
                f"the rows are written without {' and '.join(lost)} of {history.label(version.stem)} ({version.key}); "
                f"to keep that, read them as one version with readerFormat, and name the same one in the write: for "
                f"rows of {history.label(version.stem)}, give {_suggest(version, columns)}"
            )
    if had_steps(columns.schema) and not columns.claims:
        return (
            "the rows are written without the history that they were read with, which their columns do not hold; to "
            "keep it, give a formatStore that has it, or a file of their version as writeFormat"
        )
    return ""


def find_disturbance(form: Format, target: WriteTarget) -> str:
    """How the history of a format would change the meaning of stored rows, of `oldest`, or of a number."""
    staying = target.described if target.may_stay else target.remaining
    before, after = KnownVersions(staying), KnownVersions((*staying, form))
    old, new = before.history, after.history
    if len(new.versions) == len(old.versions) or not after.has_steps:
        return ""
    family = new.find_family([new.version_of(form.id.hex())])
    root = next(version for version in family if not version.parents)
    for version in (version for version in old.versions if version.name == form.name):
        label, joined = old.label(version), after.find_joined(version.key)
        if version in old.fixed_numbers and new.fixed_numbers.get(joined) != old.fixed_numbers[version]:
            return f"{label} would mean another version"
        if version not in old.linked and (joined in family or not old.linked):
            meant = new.version_of(before.find_joined(version.key).key) if old.linked else root
            paths = record_to_leaves(version.shape)
            meanings = new.equals_of(joined)
            if joined not in family or any(after.find_redefined(meant, other, paths) for other in meanings):
                return f"the stored rows of {label} would fit two meanings"
            stored, wanted = (read_as(new.graph.known(other.key)) for other in (version, joined))
            if version in old.fixed_numbers and not (stored and wanted and extends(wanted, stored)):
                return f"{label} would lose or narrow columns"
    return ""


def find_stray(columns: Candidates, form: Format, target: WriteTarget) -> str:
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
                return (
                    f"the column {'.'.join(path)!r} has floats where the stored rows have integers, so a read fails if "
                    f"its type cannot hold a value; to cast it, give writeFormat={after.history.label(own.stem)}"
                )
    if own.base is not None or own in after.history.linked or not is_new:
        return ""
    related = [
        version
        for version in map(columns.known.version_of, reversed(target.stored))
        if version and columns.is_related(version) and (version.name == form.name or not target.remaining)
    ]
    for version in related:
        if version.name != DEFAULT_NAME or version in columns.known.history.linked:
            return (
                f"the rows are not {columns.known.history.label(version.stem)} but a type of their own, which later "
                f"versions may leave behind; to link them, give {_suggest(version, columns)}"
            )
    return ""


def find_lost_end(form: Format, target: WriteTarget) -> str:
    """`latest` or `oldest` resolves in the target, and no longer would."""
    keys = [stored.id.hex() for stored in target.stored if stored.name == form.name]
    if not (keys and target.remaining) or form in target.remaining:
        return ""
    before, after = KnownVersions(target.remaining).history, KnownVersions((*target.remaining, form)).history
    for word in (LATEST, OLDEST):
        with suppress(PbioError):  # it fails already
            label = before.label(find_end(word, before, before, keys).stem)
            try:
                find_end(word, after, after, [*keys, form.id.hex()])
            except PbioError:
                return (
                    f"readerFormat={word} no longer resolves, since nothing orders the type of these rows and {label}; "
                    'write all columns of the latest version, or give transforms=[{"to": "latest", "changes": {...}}]'
                )
    return ""
