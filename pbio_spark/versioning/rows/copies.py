"""Notes the origin of rows that are stored without steps, and refuses later rows that contradict it.

For example, a daily job exports `node@1`, in which `load` is a fraction. The folder stores it as the plain type
`record`, and `find_origin` notes `node@1`. Then the source evolves, and the job brings percentages, tagged `node@2`.
`check_origin` refuses them, or `check_computed` if the job has computed `load`, which then has no tag. If the stored
rows have neither an origin nor a unit, `check_unknown_origin` does.

`find_origin` notes each tagged column, and keeps what the folder has noted already. It notes nothing new if the rows
are stored with steps, or in a format that the writer has given. A number such as `writeFormat=node@2` is noted instead
if no column has a tag, or if a tag contradicts it. Here only `load` has a tag:

>>> import pyarrow as pa
>>> from pbio_spark.formats.arrow.tags import with_tags
>>> from pbio_spark.versioning.rows.target import WriteMode
>>> node = Format.of({"node": {"load": "float64", "free": "int64"}})
>>> columns = with_tags(pa.schema({"load": pa.float64(), "day": pa.int32()}), {"load": node})
>>> request = WriteRequest(columns, WriteTarget(WriteMode.APPEND), check_encodable=lambda form, schema: None)
>>> placement = Placement(columns, "record")
>>> find_origin(request, placement, request.to_format(placement)).columns == {"load": node}
True
>>> print(find_origin(request, Placement(columns, "node", exact=node), node))
None
"""

from __future__ import annotations

from ecode.support.remedies import Remedies, Remedy
from morph.units import Path, record_to_leaves
from pbio_spark.base.errors import PbioError
from pbio_spark.base.refusal import refusal
from pbio_spark.formats import Format
from pbio_spark.formats.formats_to_graph import carries_transforms
from pbio_spark.versioning.known import KnownVersions
from pbio_spark.versioning.names.ends import is_end
from pbio_spark.versioning.origins import CopyOrigin
from pbio_spark.versioning.rows.history_checks import suggest_type
from pbio_spark.versioning.rows.placement import Placement
from pbio_spark.versioning.rows.request import WriteRequest
from pbio_spark.versioning.rows.target import WriteTarget


def find_origin(request: WriteRequest, placement: Placement, form: Format) -> CopyOrigin | None:
    """Return what the new files note: the origin of the stored rows, and what this write adds to it."""
    target = request.target
    new = _find_new_origin(request, placement, form)
    if target.remaining and target.origin is not None and target.origin.name == placement.name:
        return target.origin.adding(new)
    return new


def _find_new_origin(request: WriteRequest, placement: Placement, form: Format) -> CopyOrigin | None:
    """Return the origin of the rows that are written, from their tags or from the number in `writeFormat`."""
    tags = request.tags
    is_numbered = request.label is not None and not is_end(request.label)  # `node@2`, and not `latest` or `oldest`
    if not (tags.formats or is_numbered) or placement.exact is not None:
        return None  # Nothing names a source, or the writer has given the very format.
    if any(map(carries_transforms, (form, *form.history))):
        return None  # The steps say what the rows mean.
    if is_numbered:
        # The writer's number outranks a tag that contradicts it.
        conflict = tags.find_conflict(*request.target.find_joined(form))
        if not tags.formats or (conflict is not None and conflict.is_certain):
            return CopyOrigin(placement.name, dict.fromkeys(placement.schema.names, form))
    columns = {column: source for (column,), source in tags.formats.items()}
    return CopyOrigin(placement.name, columns, tags.known.formats)


def check_origin(request: WriteRequest, form: Format) -> None:
    """Raise PBIO_TAG_CONFLICT unless readers of a copy will get the new rows of `form` in the meaning of its origin."""
    target = request.target
    origin = target.origin
    tags = request.tags
    if origin is None or origin.name != form.name or not tags.formats:
        return
    conflict = tags.find_conflict_with(origin.columns, origin.history)
    is_own_history = target.remaining_versions.has_steps and set(tags.formats.values()) <= set(target.described)
    if is_own_history and (conflict is None or not conflict.is_certain or tags.are_untouched):
        return
    converted = _list_converted(form, target)
    if conflict is None:
        # The copy numbers its versions from the origin, so they need not be the source's versions of the same numbers.
        if paths := [path for path in converted if path[0] in origin.columns and path[:1] in tags.formats]:
            raise _other_numbers(request, form, paths[0])
        return
    source = origin.columns[conflict.path[0]]
    sources = _know_source(origin, source)
    is_first_version = not sources.locate(source).stem.ancestors
    is_converted = conflict.path in converted and conflict.is_certain and is_first_version
    if is_converted and tags.are_untouched:
        return
    remedies = [Remedy("read the rows with {readerFormat}={}, which the folder holds", sources.name(source))]
    if is_converted or is_own_history:
        known = target.described_versions.adding(form)
        as_read = request.compare_untagged(form.name, known).suggest(known.locate(form))
        remedies.append(Remedy("if the values are as they were read, give {}", as_read))
    raise conflict.to_error(Remedies(*remedies, "write them to a new folder", by="; or "), target.path)


def _know_source(origin: CopyOrigin, source: Format) -> KnownVersions:
    """Return the versions of the history from which a column was copied."""
    return KnownVersions((*origin.history, source))


def _list_converted(form: Format, target: WriteTarget) -> list[Path]:
    """List the fields of new rows that steps convert for a reader of the copy's first version."""
    known = target.described_versions.adding(form)
    if not known.has_steps:
        return []
    version = known.find_joined(form.id.hex())
    held = {known.find_joined(described.id.hex()) for described in target.described}
    roots = [older for older in version.ancestors if older in held and not older.parents]
    leaves = record_to_leaves(form.record)
    return [path for path in leaves if any(known.find_redefined(version, root, [path]) for root in roots)]


def _other_numbers(request: WriteRequest, form: Format, path: Path) -> PbioError:
    """Return the error for rows in the meaning of a copy's origin, which would be stored as a later version."""
    known = request.target.described_versions.adding(form)
    version = known.find_joined(form.id.hex())
    root = next(older for older in version.ancestors if not older.parents)
    column = ".".join(path)
    labels = known.history.label(root), known.history.label(version.stem)
    reason = f"the column {column!r} has the meaning of {labels[0]}, but would be stored as {labels[1]}"
    hint = Remedy("give {}", request.compare_untagged(form.name, known).suggest(root))
    return refusal("PBIO_TAG_CONFLICT", reason, hint, column, labels, place=request.target.path)


def check_computed(request: WriteRequest, form: Format) -> None:
    """Raise PBIO_TAG_CONFLICT if a stored column was computed from a version that gives it another meaning."""
    target = request.target
    if target.origin is None or (source := _find_sole_source(target, form)) is None:
        return
    columns = [path[0] for path in _list_unstated(target, form)]
    if conflict := request.tags.find_conflict(source, target.origin.history, columns):
        name = _know_source(target.origin, source).name(source)
        hint = Remedies(
            Remedy("read the rows with {readerFormat}={}, as the stored ones were", name),
            Remedy("if the values have the meaning of the stored ones, give {}", _suggest_format(form, target)),
            by="; or, ",
        )
        raise conflict.to_error(hint, target.path)


def _find_sole_source(target: WriteTarget, form: Format) -> Format | None:
    """Return the format that all tagged columns of a copy were read as, if there is one."""
    origin = target.origin
    sources = set(origin.columns.values()) if origin and origin.name == form.name else set()
    return sources.pop() if len(sources) == 1 else None


def _list_unstated(target: WriteTarget, form: Format) -> list[Path]:
    """List the stored fields whose meaning no step, origin or unit states."""
    if not target.remaining or target.remaining_versions.has_steps:
        return []
    with_origin = target.origin.columns.keys() if target.origin else ()
    return sorted(
        path
        for stored in target.stored
        if stored.name == form.name
        for path, field in record_to_leaves(stored.record).items()
        if path[0] not in with_origin and not field.notes.units
    )


def check_unknown_origin(request: WriteRequest, form: Format) -> None:
    """Raise PBIO_AMBIGUOUS_VERSION if a column has had two meanings, and nothing says which the stored rows have."""
    target = request.target
    tags = request.tags
    if not tags.formats:
        return
    unstated = _list_unstated(target, form)
    if _find_sole_source(target, form):  # A job that computes a column again goes on; `check_computed` has compared it.
        unstated = [path for path in unstated if path[:1] in tags.formats]
    if (ambiguity := tags.find_earlier_meaning(unstated)) is None:
        return
    column = ".".join(ambiguity.paths[0])
    labels = tags.known.label(ambiguity.first), tags.known.label(ambiguity.second)
    reason = (
        f"the column {column!r} has one meaning in {labels[0]} and another in {labels[1]}, and the stored rows do not "
        "say which they have"
    )
    confirming: str = Remedy("if that is {}, confirm it with {}", labels[1], _suggest_format(form, target))
    if target.origin is None:
        reading = Remedy(
            "read as the version that they have, such as {readerFormat}={}", tags.known.name(ambiguity.first)
        )
        confirming = Remedies(reading, confirming)
    raise refusal("PBIO_AMBIGUOUS_VERSION", reason, confirming, column, labels, place=target.path)


def _suggest_format(form: Format, target: WriteTarget) -> str:
    """Return the option that names the format in which the rows would be stored."""
    if form not in target.described:
        return suggest_type(form.record)
    return Remedy("{writeFormat}={}", target.described_versions.name(form))
