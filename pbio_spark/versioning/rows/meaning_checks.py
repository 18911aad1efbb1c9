"""Refuses rows that readers would take in another meaning than the job's, or whose meaning nothing says.

The checks get the `columns` of the write, or its request, and the format `form` in which the rows would be stored.

`check_read_back` plans a read of the new rows: of a tagged column in the version of its tag, and of a column without
tag or unit as a read without `readerFormat` would. The plan must copy the column, and not convert it.
"""

from __future__ import annotations

from collections.abc import Sequence

from ecode.support.remedies import Remedies, Remedy, recall_hint
from morph.effects import Copy
from morph.planning.reader import ReaderSpec
from morph.units import Path, record_to_fields, record_to_leaves
from pbio_spark.base.errors import PbioError
from pbio_spark.base.refusal import refusal
from pbio_spark.formats import Format
from pbio_spark.formats.arrow.tags import are_stored, has_moving_tag, list_tags, were_corrected
from pbio_spark.formats.formats_to_graph import carries_transforms
from pbio_spark.versioning.known import KnownVersions
from pbio_spark.versioning.names.numbers import MAX_SHOWN
from pbio_spark.versioning.rows.candidates import Candidates
from pbio_spark.versioning.rows.choice import Ambiguity
from pbio_spark.versioning.rows.placement import Placement
from pbio_spark.versioning.rows.request import WriteRequest
from pbio_spark.versioning.rows.tags import NAME_ONE_VERSION, TagConflict
from pbio_spark.versioning.rows.target import WriteMode, WriteTarget


def two_meanings(ambiguity: Ambiguity, columns: Candidates, target: WriteTarget) -> PbioError:
    """Return PBIO_AMBIGUOUS_VERSION for rows that fit two versions, with the option for each that has such fields."""
    column = ".".join(ambiguity.paths[0])
    formats = (ambiguity.first, ambiguity.second)
    first, second = map(columns.known.label, formats)
    reason = f"the column {column!r} has one meaning in {first} and another in {second}"
    sides = list(map(columns.known.locate, formats))
    names = list(map(columns.list_paths, sides))
    alike = [one for one in columns.versions if one.base is None and columns.list_paths(one) in names]
    offered = list(dict.fromkeys((*sides, *alike[::-1])))[:MAX_SHOWN]
    remedies = Remedies(*dict.fromkeys(map(columns.suggest, offered)), by=" or ")
    hint = Remedy("say which the rows have, with {}", remedies)
    return refusal("PBIO_AMBIGUOUS_VERSION", reason, hint, column, (first, second), place=target.path)


def check_one_meaning(ambiguity: Ambiguity | None, columns: Candidates, target: WriteTarget) -> None:
    """Raise PBIO_AMBIGUOUS_VERSION if rows that fit two meanings would join other rows. Alone, they are a new type."""
    if ambiguity is not None and target.remaining:
        raise two_meanings(ambiguity, columns, target)


def check_plain_type(request: WriteRequest, form: Format) -> None:
    """Raise PBIO_AMBIGUOUS_VERSION if readers could take a plain type, which stores no tags, for another meaning."""
    target = request.target
    columns = request.compare_untagged(form.name, target.remaining_versions)
    if ambiguity := columns.find_ambiguity(columns.list_exact(columns.versions) or columns.versions):
        raise two_meanings(ambiguity, columns, target)

    # A plain type can have the very ID of the first version of the rows' own history.
    tags = request.tags
    if request.has_plain_tags or form.id not in tags.known.by_id:
        return
    if conflict := tags.find_conflict(form, tags.known.formats):
        ambiguity = Ambiguity((conflict.path,), form, conflict.tag)
        raise two_meanings(ambiguity, request.compare_untagged(form.name, tags.known), target)


def check_moving_tags(request: WriteRequest) -> None:
    """Raise PBIO_AMBIGUOUS_VERSION if a stored tag may name a later meaning than its column has. See `MOVING_KEY`."""
    tags = request.tags
    paths = [
        path
        for (name,), tag in tags.formats.items()
        if has_moving_tag(request.schema.field(name))
        for path, field in record_to_leaves(tag.record).items()
        if path[0] == name and not field.notes.units
    ]
    if not paths or (ambiguity := tags.find_earlier_meaning(paths)) is None:
        return
    column = ".".join(ambiguity.paths[0])
    earlier, tagged = labels = tags.known.label(ambiguity.first), tags.known.label(ambiguity.second)
    reason = f"the column {column!r} is tagged as {tagged}, but a restarted stream may have kept it as {earlier}"
    hint = Remedies(
        Remedy("if the values are those of {}, give {writeFormat}={}", tagged, ambiguity.second.id.hex()),
        Remedy("if they are those of {}, give {writeFormat}={}", earlier, ambiguity.first.id.hex()),
    )
    raise refusal("PBIO_AMBIGUOUS_VERSION", reason, hint, column, labels, place=request.target.path)


def check_named_tags(request: WriteRequest, form: Format) -> None:
    """Raise PBIO_TAG_CONFLICT if the writer names a version that contradicts the tags.

    A step says that the job has converted its columns. A moving tag may be wrong, so a name settles it.
    """
    tags = request.tags
    is_moving = not request.is_from_spark and any(map(has_moving_tag, request.schema))
    if not (request.steps or is_moving):
        conflict = tags.find_conflict(*request.target.find_joined(form))
        if conflict is not None and conflict.is_certain:
            as_read = Remedy("for {}, give {writeFormat}={}", conflict.read_as, conflict.tag.id.hex())
            raise conflict.to_error(Remedies(NAME_ONE_VERSION, as_read), request.target.path)


def check_tags(request: WriteRequest, form: Format) -> None:
    """Raise PBIO_TAG_CONFLICT if the target's steps make the rows a version that contradicts their tags."""
    tags = request.tags
    target = request.target
    if not (tags.formats and target.remaining_versions.has_steps):
        return
    conflict = tags.find_conflict(*target.find_joined(form))
    # A computed column may have left the meaning of the others, and its type may say so. The choice has judged that.
    if conflict is None or not (conflict.path[:1] in tags.formats or request.has_plain_tags):
        return
    hint = Remedies(
        Remedy("give {writeFormat}={} if the values are as they were read", tags.known.name(conflict.tag)),
        Remedy("read them with {readerFormat}={}", conflict.stored_as),
        by=", or ",
    )
    raise conflict.to_error(hint, target.path)


def check_conversion(request: WriteRequest, form: Format) -> None:
    """Raise PBIO_TAG_CONFLICT if only a tag says that readers must convert the rows to the meaning of the stored ones.

    The job may have converted them itself, and kept the metadata. That cannot be so for an unchanged scan.
    """
    tags = request.tags
    target = request.target
    if not (tags.formats and target.remaining) or tags.are_untouched:
        return
    known = target.described_versions.adding(form)
    version = known.locate(form)
    family = known.history.find_family([version])
    relatives = [stored for stored in target.stored if known.find_joined(stored.id.hex()) in family]
    conflicts = {stored: tags.find_conflict(stored, known.formats) for stored in relatives}
    # The version behind a plain tag may have changed since the job's last run, so rows that agree excuse nothing.
    if not (request.has_plain_tags or all(conflicts.values())):
        return  # The job has read a version of which the target holds rows.
    for stored, conflict in conflicts.items():
        if conflict is not None and conflict.path[:1] in tags.formats:
            as_read = request.compare_untagged(form.name, known).suggest(version)
            raise conflict.to_error(_suggest_either(conflict, as_read, stored), target.path)


def _suggest_either(conflict: TagConflict, as_read: str, stored: Format) -> str:
    """Spell how to store a column in the meaning of its tag, and how in that of the stored rows."""
    return Remedies(
        Remedy("if the values are as they were read, give {}", as_read),
        Remedy(
            "if the job has converted them, drop the metadata of such columns, in Spark by {}, and give "
            "{writeFormat}={}",
            conflict.spell_untagging(),
            stored.id.hex(),
        ),
        by="; or, ",
    )


def check_correction(request: WriteRequest, placement: Placement, form: Format) -> None:
    """Raise PBIO_TWO_PROGRAMS if the reader has replaced a faulty step, which the rows would bring to the target.

    An exact format brings its own steps.
    """
    if placement.exact is not None or not (form.history and were_corrected(request.schema)):
        return
    with_steps = filter(carries_transforms, request.tags.known.formats)
    if any(brought not in request.target.remaining for brought in with_steps):
        reason = "the rows were read with transforms, but later readers would convert them by the stored programs"
        hint = Remedy("make the version again with evolve and the right changes, and give the result as {writeFormat}")
        raise refusal("PBIO_TWO_PROGRAMS", reason, hint, place=request.target.path)


def check_read_back(columns: Candidates, form: Format, target: WriteTarget) -> None:
    """Raise an error if a column that is stored in `form` would come back from a read with other values.

    If a tag proves that, it is PBIO_CANNOT_MERGE where stored rows stay, and else PBIO_TAG_CONFLICT. Without a tag it
    is PBIO_AMBIGUOUS_VERSION.
    """
    known = target.described_versions.adding(form)
    if not known.has_steps:
        return
    # The count of an array follows from the array, so it has no meaning of its own.
    counts = {name for struct in form.record.structs for name in struct.controls}
    fields = {path: field for path, field in record_to_fields(columns.record).items() if path[-1] not in counts}

    # A tagged column must come back as it is to a reader who asks for the version of its tag. That reader wants the
    # fields of `form` as its `columns`, and `kept` holds each tagged one to the meaning that it has in its tag.
    tags = {path: key for path, key in list_tags(columns.schema) if bytes.fromhex(key) in known.by_id}
    tagged = [path for path in fields if path[:1] in tags]
    if path := _find_changed(tagged, form, known, ReaderSpec(columns=form.record, kept=tuple(tags.items()))):
        column = ".".join(path)
        reason = (
            f"the column {column!r} has its meaning in {known.history.labels[tags[path[:1]]]}, but together "
            "the columns are a version that gives it another"
        )
        stays = target.mode in (WriteMode.APPEND, WriteMode.REPLACE_SOME)
        code = "PBIO_CANNOT_MERGE" if stays else "PBIO_TAG_CONFLICT"
        raise refusal(code, reason, _suggest_one_version(form, known), column, place=target.path)

    # A column with neither a tag nor a unit may come from a read of the target that named no version. For such a
    # reader, `read` lists the stored formats, whose fields give the columns their meanings. `is_inferring` limits the
    # plan to the columns on which `form` bears.
    unstated = [path for path, field in fields.items() if path[:1] not in columns.tags and not field.notes.units]
    plain_reader = ReaderSpec(read=tuple(stored.id.hex() for stored in target.stored), is_inferring=True)
    if path := _find_changed(unstated, form, known, plain_reader):
        version = known.find_joined(form.id.hex())
        remedy = columns.among(known, form.name).suggest(version)
        column = ".".join(path)
        label = known.history.label(version.stem)
        reason = f"the column {column!r} is written as {label}, but has another meaning in a read without readerFormat"
        hint = Remedies(
            Remedy("if its values come from such a read, {}", _suggest_one_version(form, known)),
            Remedy("otherwise confirm the version with {}", remedy),
        )
        raise refusal("PBIO_AMBIGUOUS_VERSION", reason, hint, column, (label,), place=target.path)


def _suggest_one_version(form: Format, known: KnownVersions) -> str:
    """Spell the option that reads all columns as the version for which readers take `form`."""
    name = known.name(known.formats_of(known.find_joined(form.id.hex()).stem)[0])
    return Remedy("read the rows, or create the table, as one version, such as with {readerFormat}={}", name)


def _find_changed(paths: Sequence[Path], form: Format, known: KnownVersions, reader: ReaderSpec) -> Path | None:
    """Return the first of some columns that a reader does not simply copy from the records of `form`."""
    if not paths:
        return None
    from morph.planning.planner import FormatPlanner  # A write without steps does not need to load it.

    # `foreign` has the columns that get something else than the stored field of their name, such as `load / 100`.
    sources = FormatPlanner(known.history, reader).plan(form.id.hex()).plan.foreign
    return next((path for path in paths if path in sources and sources[path].effect != Copy(path)), None)


def check_stored_schema(columns: Candidates, target: WriteTarget) -> None:
    """Raise PBIO_CANNOT_MERGE if a column that comes from `pbio.schemaLocation` has two meanings in the target.

    That option stores the schema of a stream, and `are_stored` recognises its columns. They mix the versions that the
    stream has met, so their names do not tell one. An overwrite of all files is not checked.
    """
    if not (target.remaining and are_stored(columns.schema)):
        return
    if ambiguity := columns.find_ambiguity(columns.versions):
        error = two_meanings(ambiguity, columns, target)
        separate = Remedy("give a stream with {pbio.schemaLocation} a folder of its own")
        hint = Remedies(recall_hint(error), separate, by="; or ")
        raise PbioError("PBIO_CANNOT_MERGE", error.reason, file=target.path, hint=hint)
