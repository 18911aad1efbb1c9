"""Places the rows of a writer who says which version they are, and refuses rows that cannot be that version.

A writer can speak in three ways:

    `writeFormat` is a file, an ID or a type    the rows get that format
    `writeFormat` is a label such as `trip@2`   the columns are cast to that version
    `transforms` declares a step                the rows are the result of the step

A label is sought among the lasting versions, and a parent among the given ones. The brought ones are added if that
fails, and are then refused if their history would change the meanings or the numbers of the stored rows. If no given
version has the name of the records, a step may lead to a brought one without that check.

For example, `trip@1` has the field `km`, and `trip@2` has `m`. Rows of `m` were read as `trip@2`:

    the folder has   `writeFormat`   the result
    `trip@2`         `trip@2`        `trip@2`; a further column `tip` would be an error
    `trip@1`         `trip@2`        `trip@2`, which the rows bring
    nothing          `latest`        `trip@2`, which the rows bring
    `trip@1`         `latest`        an error, even in an overwrite: `latest` is `trip@1`, which has no `m`
"""

from __future__ import annotations

from dataclasses import replace

from ecode.support.remedies import Remedies, Remedy
from morph.versions import Version
from pbio_spark.base.errors import PbioError, path_to_text
from pbio_spark.formats import Format
from pbio_spark.formats.history import are_one_history
from pbio_spark.formats.layout import record_to_format
from pbio_spark.formats.spellings import DEFAULT_NAME, is_label
from pbio_spark.versioning.catalogue import Catalogue
from pbio_spark.versioning.inheritance import inherit_steps
from pbio_spark.versioning.known import KnownVersions
from pbio_spark.versioning.names.ends import is_end
from pbio_spark.versioning.names.lookup import find_among, has_format
from pbio_spark.versioning.names.numbers import LATEST
from pbio_spark.versioning.names.write_labels import find_in_folder
from pbio_spark.versioning.rows.candidates import Candidates
from pbio_spark.versioning.rows.casts import close_gaps
from pbio_spark.versioning.rows.history_checks import find_disturbance, suggest_joining
from pbio_spark.versioning.rows.meaning_checks import two_meanings
from pbio_spark.versioning.rows.placement import Placement, with_masks
from pbio_spark.versioning.rows.request import WriteRequest
from pbio_spark.versioning.rows.tags import NAME_ONE_VERSION
from pbio_spark.versioning.rows.target import NO_VERSIONS, several_there


def place_named(request: WriteRequest) -> Placement:
    """Return the placement that the writer asks for.

    Raises:
        PbioError: PBIO_UNKNOWN_FORMAT, PBIO_SEVERAL_FORMATS and PBIO_NO_SCHEMA for a version that is not found;
            PBIO_CANNOT_MERGE, PBIO_UNKNOWN_COLUMN and PBIO_AMBIGUOUS_VERSION for columns that are not that version;
            PBIO_BAD_OPTION; and what `place_steps` raises.
    """
    if request.label is not None:
        return _place_by_label(request, request.label)
    if request.exact is not None:
        return _place_exactly(request, request.exact)
    return _place_by_steps(request, request.record_name or _find_parent_name(request))


def _place_exactly(request: WriteRequest, form: Format) -> Placement:
    """Place the rows in one format. With `nulls=mask`, they get its variant that has room for nulls."""
    schema = close_gaps(request.schema, request.gaps, [form.record])
    if request.nulls == "mask" and (nullable := with_masks(form.record)) != form.record:
        variant = record_to_format(nullable, form.machine or "native")
        form = inherit_steps(variant, form, KnownVersions.of_format(form))
    return Placement(schema, form.name, exact=form)


def _place_by_label(request: WriteRequest, label: str) -> Placement:
    """Place the rows in the version `name@N`, `latest` or `oldest`. Unlike an append, this allows no further column.

    If the writer also declares steps, these place the rows, and the label must be the `name@N` of their result.
    """
    name = _find_labelled_name(request, label)
    if request.steps:
        return _confirm_steps(request, label, name)
    lasting = request.lasting_versions
    # `columns.known` has the lasting versions, and the brought ones under this record name.
    columns = request.compare_tagged(name, lasting)
    _check_record_name(request, name, columns.known)
    form = find_in_folder(label, name, lasting, columns.known, request.target.stored)
    version = columns.known.locate(form)
    _check_columns(columns, version, label)

    placement = columns.place_as(version)
    # `nulls=pointer` stores values behind pointers, which may be null. Those are made only for the columns' own type,
    # so the version must have that type. If it has, `widen` returns the placement itself.
    if request.nulls == "pointer" and placement.widen() is not placement:
        reason = f"{label} cannot be written with nulls=pointer"
        raise PbioError("PBIO_BAD_OPTION", reason, hint=Remedy("use {nulls}=mask"))
    if form.id not in lasting.by_id:
        _check_brought_history(request, placement, name, label)
    # `latest` moves, so the job may have been written for another version that its columns fit.
    if label.lower() == LATEST and (ambiguity := columns.find_ambiguity([*columns.list_fitting(), version])):
        raise two_meanings(ambiguity, columns, request.target)
    return placement


def _find_labelled_name(request: WriteRequest, label: str) -> str:
    """Return the record name of a label, such as `trip` for `trip@2`.

    The *ends*, `latest` and `oldest`, take the name in `formatName`. Without that option they take the name of that end
    among the target's formats; if it has none, among the given ones; and if there are none either, the brought ones.
    """
    if not is_end(label):
        name = label.rpartition("@")[0]
        if request.require_name() not in (None, name):
            reason = f"option 'formatName' contradicts writeFormat={label}"
            raise PbioError("PBIO_BAD_OPTION", reason, hint="leave one of them out")
        return name
    formats = request.target.described or request.given_versions.formats or request.brought_versions.formats
    given_name = request.require_name()
    return find_among(label, formats, request.target.stored).name if given_name is None else given_name


def _check_record_name(request: WriteRequest, name: str, known: KnownVersions) -> None:
    """Raise PBIO_SEVERAL_FORMATS if a label alone would put unrelated records beside those that stay in the target."""
    target = request.target
    stored_names = sorted({form.name for form in target.stored}) if target.remaining else []
    if not stored_names or request.name is not None or name in stored_names:
        return
    if not are_one_history([*stored_names, name], known.formats):
        error = several_there(target.path, [*stored_names, name])
        error.hint = Remedies(
            Remedy("name a version of {} in {writeFormat}", stored_names[0]),
            Remedy("confirm the new name with {formatName}={}", name),
            by=", or ",
        )
        raise error


def _check_columns(columns: Candidates, version: Version, label: str) -> None:
    """Raise an error for a column that is no field of a version, or was read with another meaning than it has there."""
    if conflict := columns.find_tag_conflict(version):
        reason = f"the column was read as {columns.known.label(conflict.first)}, and has another meaning in {label}"
        raise PbioError("PBIO_CANNOT_MERGE", reason, field=path_to_text(conflict.paths[0]), hint=NAME_ONE_VERSION)
    if further := columns.paths - columns.list_paths(version):
        step = Remedy('{transforms}=[{{"to": "{}", "changes": {{}}}}]', label)
        hint = Remedies(
            "drop it",
            Remedy("give {} in place of {writeFormat}, and let senders evolve from the new version", step),
            by="; or ",
        )
        field = path_to_text(min(further))
        raise PbioError("PBIO_UNKNOWN_COLUMN", f"{label} has no such field", field=field, hint=hint)


def _check_brought_history(request: WriteRequest, placement: Placement, name: str, missing: str) -> None:
    """Raise PBIO_CANNOT_MERGE if the history that the rows bring would change what the stored rows mean.

    Args:
        missing: the words for the version that only the rows have.
    """
    target = request.target
    if change := find_disturbance(request.to_format(placement), target):
        reason = f"the target does not have {missing}, and with its history {change}"
        raise PbioError("PBIO_CANNOT_MERGE", reason, file=target.path, hint=suggest_joining(request, name))


def _confirm_steps(request: WriteRequest, label: str, name: str) -> Placement:
    """Place the rows by their steps, and raise PBIO_BAD_OPTION unless the result has the label of `writeFormat`."""
    placement = _place_by_steps(request, name)
    form = request.to_format(placement)
    known = request.given_versions.adding(form)
    version = known.locate(form)
    # A number is fixed if steps count it from a known oldest version, and no other branch has it too.
    if version not in known.history.fixed_numbers or known.history.label(version) != label:
        reason = f"these columns and the option 'transforms' do not make the version {label} of writeFormat"
        raise PbioError("PBIO_BAD_OPTION", reason, hint="leave one of them out")
    return placement


def _find_parent_name(request: WriteRequest) -> str:
    """Return the record name for a new folder: that of a parent which only the rows describe, or else the default."""
    parent_names = {step.target.rpartition("@")[0] for step in request.steps if is_label(step.target)}
    given_names = {form.name for form in request.given_versions.formats}
    brought_names = {form.name for form in request.brought_versions.formats}
    names = (parent_names & brought_names) - given_names
    return names.pop() if len(names) == 1 else DEFAULT_NAME


def _place_by_steps(request: WriteRequest, name: str) -> Placement:
    """Place the rows by their steps, under a record name. Parents are sought first among the given versions.

    The steps say what the columns mean, so `compare_untagged` ignores their tags. `compare_tagged` only serves to add
    the brought versions, under this record name.
    """
    from pbio_spark.versioning.rows.steps import place_steps  # It loads the compiler, which other writes do not need.

    known = request.given_versions
    if not any(form.name == name for form in known.formats):
        # Nothing else has this record name, so the history of the rows cannot collide with another.
        known = known.adding(*request.compare_tagged(name, NO_VERSIONS).known.formats)
    try:
        placement = place_steps(request, request.compare_untagged(name, known))
    except PbioError as error:
        if error.code != "PBIO_UNKNOWN_FORMAT" or not request.brought_versions.formats:
            raise
        # The parent is not among the given versions, but the rows may bring it.
        placement = place_steps(request, request.compare_untagged(name, _add_brought_parents(request, name)))
        _check_brought_history(request, placement, name, "the parent of the step")
    # This reports the doubts about the steps' expressions.
    request.to_format(replace(placement, strict=request.strict))
    return placement


def _add_brought_parents(request: WriteRequest, name: str) -> KnownVersions:
    """Return the given versions with those that the rows bring, under the record name by which the steps call them."""
    renamed = request.compare_tagged(name, request.given_versions).known
    labels = [step.target for step in request.steps if is_label(step.target)]
    if all(has_format(label, Catalogue(renamed.formats)) for label in labels):
        return renamed
    # With `formatName=trip_table`, a step may lead to `trip@2`. The renamed history has only `trip_table@2`, so the
    # brought versions keep their own name.
    return request.given_versions.adding(*request.brought_versions.formats)
