"""Finds the doubts of a write about numbers such as `trip@2`: those that its options use, and those that it would move.

A *step* is a program that converts a version to its *parent*. A number counts the steps from the oldest known version,
so it lasts only while a history grows at its end. A *doubt* is a warning that the option `strict` can make an error.
These checks run when the version of the rows, their *placement*, is decided, and never change it. These are the
cases, and the first that is found gives the doubt:

1. `writeFormat`, or the `to` of a step, is a number that may mean another version to a reader, or on another day. For
   example, only one old file describes the oldest version, so the numbers shift when it is deleted.
2. A step leads to `latest`, a field's meaning depends on which version that is, and its column has neither a unit
   nor the note that it was read as that version.
3. The new steps give the oldest version a predecessor, or any version a second successor.
4. A job adds `fare` to `trip@2` by a step, in a folder that has no rows of `trip@2` itself. That makes `trip@3`, a
   number which the *sender*, the program that produces the trips, will give to its own next version.

For example, a job writes `length` without a unit, with a step to `latest`. Today that is a version in km. Once the
sender has moved on to metres, the same job would have its values taken for metres. That is case 2:

>>> in_km = Format.of({"trip": {"length": {"type": "float64", "units": "km"}}})
>>> print(doubt_latest(in_km, pa.schema({"length": pa.float64()})).reason)
"to": "latest" now means trip@1, in which 'length' is in km, and the rows do not state theirs

Of the `target`, `stored` are the formats that have rows, and `described` adds their ancestors. `remaining` is the same
as `described`, but empty if the write replaces all files.
"""

from __future__ import annotations

from collections.abc import Iterator

import pyarrow as pa

from ecode.support.remedies import Remedy
from morph.units import record_to_leaves
from pbio_spark.base.doubt_kinds import DoubtKind
from pbio_spark.base.doubts import Doubt
from pbio_spark.formats import Format
from pbio_spark.formats.arrow.metadata import schema_to_units
from pbio_spark.formats.arrow.tags import list_tags
from pbio_spark.formats.formats_to_graph import carries_transforms
from pbio_spark.versioning.known import KnownVersions
from pbio_spark.versioning.names.doubts import check_number
from pbio_spark.versioning.names.forks import doubt_fork
from pbio_spark.versioning.names.numbers import LATEST
from pbio_spark.versioning.rows.placement import Placement
from pbio_spark.versioning.rows.request import WriteRequest
from pbio_spark.versioning.rows.target import WriteTarget


def find_number_doubt(request: WriteRequest, placement: Placement, form: Format) -> Doubt | None:
    """Return the first doubt about numbers, for rows that are stored in `form`."""
    if doubt := next(filter(None, _check_names(request, placement, form)), None):
        return doubt
    added = {form, *form.history}.difference(request.target.described)
    if not any(map(carries_transforms, added)):
        return None  # Only a new step can take or move a number.
    return doubt_fork(_find_counted(request), [form]) or _doubt_added_columns(placement, form, request.target)


def _check_names(request: WriteRequest, placement: Placement, form: Format) -> Iterator[Doubt | None]:
    """Yield the doubt, or None, for `writeFormat` and then for the `to` of each step."""
    target = request.target

    def check(name: str, chosen: Format) -> Doubt | None:
        # A reader does not have the formats that came with this write's options.
        of_reader = request.catalogue.with_formats(target.described)
        return check_number(name, chosen, of_reader, target.stored, target.files)

    # `model` is a format of the version that was chosen for the rows, if there is one.
    def find_model() -> Format:
        return placement.relative_versions.with_ancestors(placement.model or form)

    if request.label is not None:
        yield check(request.label, form if request.steps else find_model())
    parents = {step.target: parent for parent, step in placement.steps}
    for step in request.steps:
        # A step without changes may have placed the rows in its parent itself.
        parent = parents.get(step.target) or find_model()
        yield doubt_latest(parent, request.schema) if step.target.lower() == LATEST else check(step.target, parent)


def doubt_latest(parent: Format, columns: pa.Schema) -> Doubt | None:
    """Return the doubt about a step to `latest`, which is now `parent`, if a field's meaning depends on that choice.

    That is a field which has had another meaning, or has a unit. It is settled if its column states a unit, or was read
    as that very version.
    """
    known = KnownVersions.of_format(parent)
    with_unit = dict(schema_to_units(columns).wanted)
    tagged = {path for path, key in list_tags(columns) if key in known.locate(parent).keys}
    fields = record_to_leaves(parent.record)
    unstated = [path for path in fields if path not in with_unit and path[:1] not in tagged]
    redefined = [path for older in parent.history for path in known.list_redefined(parent, older, unstated)]
    needing_unit = [path for path in unstated if fields[path].notes.units and path[0] in columns.names]
    if not (redefined or needing_unit):
        return None
    path = (redefined or needing_unit)[0]
    column = ".".join(path)
    label = known.label(parent)
    unit = fields[path].notes.units
    meaning = f"is in {unit}" if unit else "has another meaning than before"
    reason = f'"to": "latest" now means {label}, in which {column!r} {meaning}, and the rows do not state theirs'
    hint = Remedy(
        'in the option {transforms}, let "to" be the type or the ID of the version that the job was written for'
    )
    return Doubt(DoubtKind.STEP_TO_LATEST, reason, hint, column, (label,))


def _find_counted(request: WriteRequest) -> KnownVersions:
    """Return the versions, apart from the new one, among which jobs will look numbers up after the write."""
    target = request.target
    counted = target.remaining_versions.adding(*(request.store or ()))
    if target.remaining and target.list_all_described is not None:
        return counted.adding(*target.list_all_described())  # Any file may have a branch that the sample lacks.
    return counted


def _doubt_added_columns(placement: Placement, form: Format, target: WriteTarget) -> Doubt | None:
    """Return the doubt if a step only adds columns to a version of which the folder has no records.

    The sender of that version then writes elsewhere, and will give the same number to its own next version. There is no
    doubt if the rows have another record name, or the target has no path.
    """
    known = target.described_versions.adding(form)
    version = known.locate(form)
    # An extension, which adds fields without a step, takes no number. It has a `base`, and counts as its `stem`.
    with_records = {known.locate(stored).stem for stored in target.stored}
    takes_new_number = version.base is None and version not in with_records
    if target.path is None or not takes_new_number:
        return None
    for parent, step in placement.steps:
        # An idle step only copies fields by name.
        adds_columns = step.is_idle and record_to_leaves(parent.record).keys() < record_to_leaves(form.record).keys()
        if adds_columns and parent.name == form.name and known.locate(parent).stem not in with_records:
            label = known.label(form)
            reason = f"the added columns make the rows {label}, which is also the next version of their sender"
            hint = Remedy(
                "write them to a folder and under a name of their own, such as {formatName}={}_table", form.name
            )
            return Doubt(DoubtKind.TABLE_TAKES_SENDERS_NUMBER, reason, hint, versions=(label,))
    return None
