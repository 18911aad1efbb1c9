"""Lets a folder of copied rows keep their meaning when later versions of their source arrive.

A copy is often stored as a *plain type*: the names, types and units of its columns, without a history. Each of its
files then notes an *origin*, the version that each column was read as. A read puts that version into the metadata of
the column, as its *tag*. A *step* is a program that converts a version to an older one. A *doubt* is a warning that the
option `strict` can make an error.

For example, a daily job exports `node@1`, in which `load` is a fraction. The folder stores it as the plain type
`record`, and `find_origin` notes `node@1`. Then the source evolves, and the job brings percentages, tagged `node@2`.
`join_origin` cuts the source's history at `node@1`, and gives it the folder's name. The new rows become `record@2`,
with the step to `record@1`, so every reader converts. The other way round, fractions cannot join a copy of `node@2`,
since they do not descend from it. `join_origin` then returns None, and its caller refuses the write.

If the stored rows have neither an origin nor a unit, `find_unknown_origin` returns the doubt that they may be either
version.

`find_origin` notes each tagged column, and keeps what the folder has noted already. It notes nothing new if the rows
are stored with steps, or in a format that the writer has given. If the write has a doubt about the meaning, it notes
only new columns. A number such as `writeFormat=node@2` is noted instead if no column has a tag, or if a tag
contradicts it. Here only `load` has a tag:

>>> import pyarrow as pa
>>> from pbio_spark.formats.arrow.tags import with_tags
>>> from pbio_spark.versioning.rows.target import WriteMode
>>> node = Format.of({"node": {"load": "float64", "free": "int64"}})
>>> columns = with_tags(pa.schema({"load": pa.float64(), "day": pa.int32()}), {"load": node})
>>> request = WriteRequest(columns, WriteTarget(WriteMode.APPEND), check_encodable=lambda form, schema: None)
>>> find_origin(request, Placement(columns, "record")).columns == {"load": node}
True
>>> print(find_origin(request, Placement(columns, "node", exact=node)))
None

A `request` has the columns of a write, its options and its `target`. A `placement` says how the rows will be stored. A
version has several *formats*, such as one for each machine, and any of them stands for it. The main attributes are:

    `tags.formats`       the version of each tagged column, as one of its formats
    `tags.version`       the version that all tags name, or None if they disagree
    `tags.meanings`      `tags.formats`, and `tags.version` for its fields whose columns have no tag
    `tags.known`         the histories of the tags
    `target.stored`      the formats that have records
    `target.described`   these, and their ancestors
    `target.remaining`   the same, but none if the write replaces all files
"""

from __future__ import annotations

from collections.abc import Collection, Sequence
from itertools import product

from ecode.support.remedies import Remedies, Remedy
from morph.meanings.table import Certainty
from morph.units import Path, record_to_leaves
from pbio_spark.base.doubt_kinds import DoubtKind
from pbio_spark.base.doubts import Doubt
from pbio_spark.formats import Format
from pbio_spark.formats.formats_to_graph import carries_transforms
from pbio_spark.versioning.known import KnownVersions
from pbio_spark.versioning.names.ends import is_end
from pbio_spark.versioning.origins import CopyOrigin
from pbio_spark.versioning.renaming import rename_history
from pbio_spark.versioning.rows.candidates import Candidates
from pbio_spark.versioning.rows.disturbance import find_disturbance
from pbio_spark.versioning.rows.placement import Placement
from pbio_spark.versioning.rows.request import WriteRequest
from pbio_spark.versioning.rows.tag_checks import find_stored_conflict
from pbio_spark.versioning.rows.tags import ColumnTags, TagConflict
from pbio_spark.versioning.rows.target import WriteTarget


def find_origin(request: WriteRequest, placement: Placement) -> CopyOrigin | None:
    """Return what the new files note: the origin of the stored rows, and what this write adds to it."""
    target = request.target
    new = _find_new_origin(request, placement)
    if target.remaining and target.origin is not None and target.origin.name == placement.name:
        return target.origin.adding(new)
    return new


def _find_new_origin(request: WriteRequest, placement: Placement) -> CopyOrigin | None:
    """Return the origin of the rows that are written, from their tags or from the number in `writeFormat`."""
    tags = request.tags
    is_numbered = request.label is not None and not is_end(request.label)  # `node@2`, and not `latest` or `oldest`
    if not (tags.formats or is_numbered) or placement.exact is not None:
        return None  # Nothing names a source, or the writer has given the very format.
    form = request.to_format(placement)
    if any(map(carries_transforms, (form, *form.history))):
        return None  # The steps say what the rows mean.
    # PBIO_HISTORY_LOST says that the rows go without their source's steps. A copy does so, and its meaning is clear.
    if placement.doubt is not None and placement.doubt.code != "PBIO_HISTORY_LOST":
        # After any other doubt the stored rows may have another meaning, so the tags speak only for the columns that
        # are new.
        stored_columns = {field.name for stored in request.target.remaining for field in stored.record.fields}
        return _tags_to_origin(tags, placement.name, without=stored_columns)
    if is_numbered:
        # The writer's number outranks a tag that contradicts it.
        conflict = find_stored_conflict(request, placement)
        if not tags.formats or (conflict is not None and conflict.is_certain):
            return CopyOrigin(placement.name, dict.fromkeys(placement.schema.names, form))
    return _tags_to_origin(tags, placement.name)


def _tags_to_origin(tags: ColumnTags, name: str, without: Collection[str] = ()) -> CopyOrigin | None:
    columns = {column: form for (column,), form in tags.formats.items() if column not in without}
    return CopyOrigin(name, columns, tags.known.formats) if columns else None


def join_origin(request: WriteRequest, origin: CopyOrigin, conflict: TagConflict | None) -> Placement | None:
    """Place tagged rows as a later version of the folder's plain records. Return None if they cannot be one.

    Args:
        conflict: a column whose tag has another meaning than its origin, which the steps must convert. Without one, a
            plain copy would do, so the rows join only if an earlier write has stored a step of that history.
    """
    tags = request.tags
    target = request.target
    if tags.version is None:
        return None  # The columns were read as several versions.
    source = KnownVersions.across_sources((*origin.history, *origin.columns.values(), *tags.known.formats))
    # The oldest version among the origins becomes number 1. `renamed` has it and its descendants under the folder's
    # record name, by their former IDs.
    root = min(map(source.locate, origin.columns.values()), key=lambda version: len(version.ancestors))
    renamed = rename_history(source, origin.name, root)
    if not renamed.keys() >= {form.id for form in (*origin.columns.values(), *tags.formats.values())}:
        return None  # The rows do not descend from the origin, or the history cannot take another name.
    if conflict is None and not any(carries_transforms(form) and form in target.described for form in renamed.values()):
        return None  # Nothing needs converting, and the folder has no step of this history.

    known = target.described_versions.adding(*renamed.values())
    columns = Candidates(request.schema, origin.name, known, request.check_encodable, renamed)
    version = known.locate(renamed[tags.version.id])
    meanings = {column: renamed[form.id] for column, form in origin.columns.items()}
    if conflict and not known.list_redefined(renamed[conflict.tag.id], meanings[conflict.path[0]], [conflict.path]):
        return None  # Under one name, the history no longer tells the two versions apart.
    if columns.find_ambiguity([version, *map(known.locate, meanings.values())]):
        return None  # A computed column has no tag, and may have either meaning.
    if not (columns.has_fields(version) and columns.has_types(version)):
        return None  # The job has dropped a field or changed its type, so the rows are no longer that version.
    placement = columns.place_in([version])
    # A disturbance is a change that the new history would make to the meaning or the number of the stored rows. The
    # format is tried without room for nulls, which is `nulls=none`.
    if placement is None or find_disturbance(placement.to_format("none", request.machine), target, meanings):
        return None  # The version cannot take the further columns, or its history does not suit the stored rows.
    return placement


def find_unknown_origin(tags: ColumnTags, form: Format, target: WriteTarget) -> Doubt | None:
    """Return the doubt if a column has had two meanings, and no unit or origin says which one the stored rows have.

    Args:
        form: the format in which the new rows are written.
    """
    with_origin = target.origin.columns.keys() if target.origin else ()
    unstated = {
        path
        for stored in target.stored
        if stored.name == form.name
        for path, field in record_to_leaves(stored.record).items()
        if path[0] not in with_origin and not field.notes.units
    }
    # An established change of meaning is reported before a possible one.
    for certainty, tag in product((Certainty.ESTABLISHED, Certainty.POSSIBLE), dict.fromkeys(tags.formats.values())):
        paths = sorted(path for path in unstated if tags.meanings.get(path[:1]) == tag)
        if (found := _find_earlier_meaning(tags.known, tag, paths, certainty)) is None:
            continue
        earlier, path = found
        column = ".".join(path)
        earlier_label = tags.known.label(earlier)
        tag_label = tags.known.label(tag)
        reason = (
            f"the column {column!r} has one meaning in {earlier_label} and another in {tag_label}, and the "
            "stored rows do not say which they have"
        )
        confirmed = target.described_versions.adding(form).name(form)
        hint = Remedies(
            Remedy("read as the version that they have, such as {readerFormat}={}", tags.known.name(earlier)),
            Remedy("if that is {}, confirm it once with {writeFormat}={}", tag_label, confirmed),
        )
        kind = DoubtKind.STORED_ROWS_OF_UNKNOWN_VERSION
        return Doubt(kind, reason, hint, column, (earlier_label, tag_label))
    return None


def _find_earlier_meaning(
    known: KnownVersions, tag: Format, paths: Sequence[Path], certainty: Certainty
) -> tuple[Format, Path] | None:
    """Return an ancestor of `tag` in which one of some columns has another meaning, and that column."""
    if not paths:
        return None
    ancestors = known.locate(tag).ancestors
    for earlier in known.formats:
        if known.locate(earlier) in ancestors and (redefined := known.list_redefined(tag, earlier, paths, certainty)):
            return earlier, redefined[0]
    return None
