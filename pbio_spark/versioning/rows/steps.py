"""Decides which version the rows are whose writer declares a step in the option `transforms`.

A step such as `{"to": "trip@1", "changes": {"km": "m / 1000"}}` says how the fields of its parent follow from the
columns. The rows are its *result*. A job declares the same step each time it runs, so a step that exists must not make
a new version. Columns *fill* a version if they have all its fields. A step is *idle* if it only copies fields by name.

For a single step, the first of these that applies decides:

1. The same changes have made a version from this parent before, and the columns fill it. The rows are that version, or
   an extension of it.
2. The step is idle, the columns fill the parent, and the parent has a successor. The rows extend the parent.
3. Otherwise the rows are a new version, with the next number.

For example, the step above makes `trip@2` on the first day. On the second day the rows are `trip@2` again. On the third
the job also has a column `tip`, so the rows extend `trip@2`, and make no second successor of `trip@1`.

Several steps are stored as they are declared.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import NamedTuple

import pyarrow as pa

from ecode.support.remedies import Remedy
from ecode.types import Record
from morph.versions import Version
from pbio_spark.base.errors import PbioError
from pbio_spark.formats import Format
from pbio_spark.formats.arrow.written import columns_to_record
from pbio_spark.formats.merge import extends
from pbio_spark.formats.transform_text import TransformText
from pbio_spark.versioning.known import KnownVersions
from pbio_spark.versioning.rows.candidates import Candidates
from pbio_spark.versioning.rows.copied_types import keep_copied_types
from pbio_spark.versioning.rows.parents import choose_format, find_parent
from pbio_spark.versioning.rows.placement import Placement, has_type, with_units
from pbio_spark.versioning.rows.request import WriteRequest
from pbio_spark.versioning.rows.taken_steps import (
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

    Raises what `find_parent` raises.
    """
    name = columns.record.name
    schema = _restore_types(request, columns)
    record = columns_to_record(schema, name, request.nulls)
    steps = _find_parents(request, record, columns.known, name)
    known = columns.known.adding(*(parent for parent, _ in steps))
    columns = Candidates(schema, name, known, request.check_encodable)
    if len(steps) > 1:
        return Placement(schema, name, steps=steps)
    parent, step = steps[0]
    return _place_step(parent, step, columns, request.gaps)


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

    `oldest` is sought among the target's formats with the record name `name`, or among all its formats if none has that
    name. If the target is empty, the known formats take its place.
    """
    described = request.target.described
    read = [form for form in described or known.formats if form.name == name] or described
    try:
        return tuple((find_parent(step, record, known, read), step) for step in request.steps)
    except PbioError as error:
        if error.code in ("PBIO_NO_SCHEMA", "PBIO_SEVERAL_FORMATS"):
            error.hint = Remedy(
                'in the option {transforms}, let "to" be the number, the ID or the record type of the parent'
            )
        raise


def _place_step(parent: Format, step: TransformText, columns: Candidates, gaps: Mapping[str, pa.Array]) -> Placement:
    """Place the rows of a single step, by the cases of this module."""
    known = columns.known
    record = columns.record
    parent_version = known.locate(parent)
    taken_steps = list_reached(step, record, known, lambda result: columns.widen_to(result) is not None)
    children = [taken.result for taken in taken_steps if known.version_of(taken.parent) is parent_version]
    if children:
        return _place_as_result(parent, step, columns, _choose_child(children, record))

    # A column that the step only copies takes the unit of the parent's field, which a DataFrame may have dropped. If it
    # is among the `gaps`, which pandas may have made floats for a null, it also takes its type.
    copies = list_copies(step, record, parent.record)
    copied_gaps = {name: gaps[name] for name in gaps if (name,) in copies and copies[name,].name == name}
    columns = columns.with_schema(columns.close_gaps(copied_gaps, [parent_version]))
    record = with_units(columns.record, copies)
    as_new_version = Placement(columns.schema, record.name, record, steps=((parent, step),))

    # Case 1 again: a copied column may be stored in its field's type, such as a `char`, and only then fill a result.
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
    return as_new_version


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
