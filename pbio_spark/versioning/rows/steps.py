"""Decides which version the rows are whose writer declares a step in the option `transforms`.

A *step* such as `{"to": "trip@1", "changes": {"km": "m / 1000"}}` says how the fields of an older version, the
*parent*, follow from the columns. The rows are its *result*. A job declares the same step each time it runs, so a step
that exists must not make a new version. Columns *fill* a version if they have all its fields. A step is *idle* if it
only copies fields by name.

For a single step the answer, a *placement*, is the first of these that applies:

1. The step is new, its parent is named as `latest`, and that version has the columns' type already. The rows are the
   parent if the step is idle. Otherwise this is an error.
2. The same changes have made a version from this parent before, and the columns fill it. The rows are that version, or
   an extension of it.
3. The step is idle, the columns fill the parent, and the parent has a successor. The rows extend the parent.
4. The parent is named as `latest`, and the columns fill a version that the same changes have made from an earlier
   parent. The rows are that version, unless the changes can apply again.
5. Otherwise the rows are a new version, with the next number.

An *extension* has further or wider fields than a version, and takes no number. For example, the step above makes
`trip@2` on the first day. On the second day the rows are `trip@2` again. On the third the job also has a column `tip`,
so the rows extend `trip@2`, and make no second successor of `trip@1`.

With `"to": "latest"` the third day is the same, since `trip@2` has no `km` that the changes could compute.
But `{"t": "t / 1000"}` can apply again, so a further column then makes a new version, with a warning.

With several steps, case 1 is always an error. In every other case all steps are stored as they are declared.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import NamedTuple

import pyarrow as pa

from ecode.support.remedies import Remedy
from ecode.types import Record
from morph import MorphError
from morph.evolution.complete import complete_transform
from morph.history import History
from morph.versions import Version
from pbio_spark.base.doubt_kinds import DoubtKind
from pbio_spark.base.doubts import Doubt
from pbio_spark.base.errors import PbioError
from pbio_spark.formats import Format
from pbio_spark.formats.arrow.written import columns_to_record
from pbio_spark.formats.merge import extends
from pbio_spark.formats.transform_text import TransformText
from pbio_spark.versioning.known import KnownVersions
from pbio_spark.versioning.names.numbers import LATEST
from pbio_spark.versioning.rows.candidates import Candidates
from pbio_spark.versioning.rows.copied_types import keep_copied_types
from pbio_spark.versioning.rows.parents import choose_format, find_parent
from pbio_spark.versioning.rows.placement import Placement, has_type, is_same_type, with_units
from pbio_spark.versioning.rows.request import WriteRequest
from pbio_spark.versioning.rows.taken_steps import (
    TakenStep,
    find_taken,
    lacks_units,
    list_copies,
    list_reached,
    list_results,
)


class _Distance(NamedTuple):
    """How far an existing result is from columns of its type. The least wins."""

    has_further_units: bool
    is_extension: bool


def place_steps(request: WriteRequest, columns: Candidates) -> Placement:
    """Place the rows as the result of their steps, whose parents are among the versions of `columns`.

    Raises what `find_parent` raises, and MORPH_BAD_CHANGES.
    """
    name = columns.record.name
    schema = _restore_types(request, columns)
    record = columns_to_record(schema, name, request.nulls)
    steps = _find_parents(request, record, columns.known, name)
    known = columns.known.adding(*(parent for parent, _ in steps))
    columns = Candidates(schema, name, known, request.check_encodable)
    for parent, step in steps:
        has_type_of_latest = _is_to_latest(step) and is_same_type(parent.record, record)
        if has_type_of_latest and not any(find_taken(step, record, known)):
            # A new version of the same type would be the latest for the next run, which would add one more.
            if len(steps) == 1 and step.is_idle:
                return columns.place_as(known.locate(parent))
            raise _has_other_changes(known.locate(parent), known.history)
    if len(steps) > 1:
        return Placement(schema, name, steps=steps)
    parent, step = steps[0]
    return _place_step(parent, step, columns, request.gaps)


def _is_to_latest(step: TransformText) -> bool:
    return step.target.lower() == LATEST


def _restore_types(request: WriteRequest, columns: Candidates) -> pa.Schema:
    """Give the columns that pandas has made floats for a null the types that earlier results of the steps have."""
    if not request.gaps:
        return columns.schema
    results = [taken.result for step in request.steps for taken in list_results(step, columns.known)]
    return columns.close_gaps(request.gaps, results)


def _find_parents(
    request: WriteRequest, record: Record, known: KnownVersions, name: str
) -> tuple[tuple[Format, TransformText], ...]:
    """Pair each step with its parent.

    `latest` is sought among the target's formats with the record name `name`, or among all its formats if none has that
    name. If the target is empty, the known formats take its place.
    """
    described = request.target.described
    read = [form for form in described or known.formats if form.name == name] or described
    try:
        return tuple((find_parent(step, record, known, read, request.strict), step) for step in request.steps)
    except PbioError as error:
        if error.code in ("PBIO_NO_SCHEMA", "PBIO_SEVERAL_FORMATS"):
            error.hint = Remedy(
                'in the option {transforms}, let "to" be the number, the ID or the record type of the parent'
            )
        raise


def _place_step(parent: Format, step: TransformText, columns: Candidates, gaps: Mapping[str, pa.Array]) -> Placement:
    """Place the rows of a single step, by the cases 2 to 5 of this module."""
    known = columns.known
    record = columns.record
    parent_version = known.locate(parent)
    taken_steps = list(list_reached(step, record, known, lambda result: columns.widen_to(result) is not None))
    children = [taken.result for taken in taken_steps if known.version_of(taken.parent) is parent_version]
    if children:
        return _place_as_result(parent, step, columns, _choose_child(children, record))

    if not _is_to_latest(step):
        # A column that the step only copies takes the unit of the parent's field, which a DataFrame may have dropped.
        # If it is among the `gaps`, which pandas may have made floats for a null, it also takes its type. A step to
        # `latest` takes neither, since that may be another version in the next run.
        copies = list_copies(step, record, parent.record)
        copied_gaps = {name: gaps[name] for name in gaps if (name,) in copies and copies[name,].name == name}
        columns = columns.with_schema(columns.close_gaps(copied_gaps, [parent_version]))
        record = with_units(columns.record, copies)
    as_new_version = Placement(columns.schema, record.name, record, steps=((parent, step),))

    # Case 2 again: a copied column may be stored in its field's type, such as a `char`, and only then fill a result.
    # For example, the int16 `grade` was stored as the parent's `char` yesterday, and today there is also `tip`.
    stored = keep_copied_types(record, [(parent, step)])
    for result, prior in list_results(
        step, known, lambda result: stored is not record and extends(stored, result.shape)
    ):
        if known.version_of(prior) is parent_version and result.base is None and not has_type(stored, result.shape):
            return replace(as_new_version, model=choose_format(result, known), relatives=known.formats)
    if step.is_idle:
        # `stem` is the parent itself or, if that is an extension, the version from which it starts.
        extends_superseded = parent_version.stem in known.history.superseded and extends(record, parent.record)
        extension = columns.place_in([parent_version]) if extends_superseded else None
        return extension or as_new_version
    if not (_is_to_latest(step) and taken_steps):
        return as_new_version

    # Case 4: `latest` has moved since these changes were first declared.
    earlier = taken_steps[0]
    try:
        complete_transform(parent.record, stored, step.changes, step.ecode, step.upgrade)
    except MorphError:  # They do not apply to today's latest version, so they mean the step that exists.
        return _place_as_result(known.with_ancestors(earlier.parent), step, columns, earlier.result)
    return replace(as_new_version, doubt=_doubt_repetition(earlier, parent_version, known.history))


def _choose_child(children: Sequence[Version], record: Record) -> Version:
    """Return the existing result that has the type of the columns, or else the first that they fill."""
    of_same_type = [child for child in children if has_type(record, child.shape)]
    if not of_same_type:
        return children[0]
    return min(of_same_type, key=lambda child: _Distance(lacks_units(record, child), child.base is not None))


def _place_as_result(parent: Format, step: TransformText, columns: Candidates, result: Version) -> Placement:
    """Place the rows as an existing result that they fill, or as an extension of it if they have more."""
    widened = columns.widen_to(result)
    assert widened is not None
    record = with_units(widened.record, result.shape)
    placement = Placement(widened.schema, columns.record.name, record, steps=((parent, step),))
    # `model` is the version that the rows extend. Rows of the result's own type need one only if that result is itself
    # an extension.
    base = result.base if has_type(widened.record, result.shape) else result
    if base is None:
        return placement
    return replace(placement, model=choose_format(base, columns.known), relatives=columns.known.formats)


def _doubt_repetition(earlier: TakenStep, latest: Version, history: History) -> Doubt:
    """Return the doubt about changes such as `t / 1000`, which a step to `latest` now applies a second time."""
    first_parent = history.labels[earlier.parent.id.hex()]
    label = history.label(latest)
    reason = (
        f"these changes already lead from {history.label(earlier.result.stem)} to {first_parent}, and now apply once "
        "more, since the columns or their types are new"
    )
    hint = Remedy(
        'in the option {transforms}, let "to" be {} to apply them once, or {} to confirm this', first_parent, label
    )
    return Doubt(DoubtKind.STEP_APPLIED_TWICE, reason, hint, versions=(first_parent, label))


def _has_other_changes(latest: Version, history: History) -> MorphError:
    """Return the error for a step to `latest` from columns of its own type, with changes that did not make it."""
    reason = f"the latest version, {history.label(latest)}, has the type of these columns, but not these changes"
    hint = 'let "to" name the parent by its number or ID'
    if latest.parents:
        hint += f"; to correct the changes of the latest version, name {history.label(latest.parents[0])}"
    return MorphError("MORPH_BAD_CHANGES", reason, latest.name, hint)
