"""Finds the parent of a writer's step: the older format that the `to` of an entry of `transforms` means.

A job that runs daily declares its step each time, but must add only one version. So `to` cannot be `latest`, which is
the job's own version after its first write. A record name such as `trip` then has two types, and keeps the parent that
it had when the step was taken before. In all other cases, `to` is looked up like any name of a version.

Here the first write has made `second`, and a later run spells the same formula in another way:

>>> from pbio_spark.formats.evolve import evolve
>>> first = Format.of({"trip": {"length": "float64"}})
>>> second = evolve(first, first, changes={"length": "length / 1000"})
>>> step = TransformText(target="trip", changes={"length": "length * 0.001"})
>>> find_parent(step, second.record, KnownVersions.of_format(second), ()) == first
True
"""

from __future__ import annotations

from collections.abc import Sequence
from itertools import chain
from typing import NamedTuple

from ecode.support.remedies import Remedy
from ecode.types import Record
from morph.twins import count_nullable
from morph.versions import Version
from pbio_spark.base.errors import PbioError
from pbio_spark.base.refusal import refusal
from pbio_spark.formats import Format
from pbio_spark.formats.history import prior_ids
from pbio_spark.formats.transform_text import TransformText
from pbio_spark.versioning.inheritance import inherit_steps
from pbio_spark.versioning.known import KnownVersions
from pbio_spark.versioning.names.lookup import find_among
from pbio_spark.versioning.names.numbers import LATEST
from pbio_spark.versioning.rows.placement import has_type
from pbio_spark.versioning.rows.taken_steps import find_taken, list_results


class _FormatRank(NamedTuple):
    """How well a format stands for its version. The least wins."""

    lacks_steps: bool
    nullable_count: int


def find_parent(step: TransformText, record: Record, known: KnownVersions, read: Sequence[Format]) -> Format:
    """Return the parent of a step from columns of the type `record`, with its whole history.

    Args:
        read: the formats whose history `oldest` refers to. If it is empty, all formats count.

    Raises PBIO_UNSTABLE_NUMBER for `latest`, and what `find_among` raises.
    """
    if step.target.lower() == LATEST:
        raise _step_to_latest(step, record, known, read)
    earlier_parents = (prior for prior in find_taken(step, record, known) if prior.is_called([step.target]))
    parent = next(earlier_parents, None) or find_among(step.target, known.formats, read)
    # A version has one format for each way to store nulls. The one that was found stays if the step has a program of
    # its own, or its `to` is a type in JSON or an ID. Otherwise `choose_format` picks one.
    needs_this_format = step.ecode is not None or step.is_spelled_out or step.target.lower() == parent.id.hex()
    if not needs_this_format:
        parent = choose_format(known.locate(parent), known)
    if prior_ids(parent):
        return known.with_ancestors(parent)
    # The parent has no step itself. It gets those that another format of its own version carries, if there is one.
    return inherit_steps(parent, parent, known)


def choose_format(version: Version, known: KnownVersions) -> Format:
    """Choose a format of a version: one with steps, then with the fewest nullable fields, then the newest.

    The ID of a job's new format depends on that of its parent. So the choice should stay when later writes add formats
    with room for nulls.
    """
    newest_first = reversed(known.formats_of(version))
    return min(newest_first, key=lambda form: _FormatRank(not prior_ids(form), count_nullable(form.record)))


def _step_to_latest(step: TransformText, record: Record, known: KnownVersions, read: Sequence[Format]) -> PbioError:
    """Return the error for a step to `latest`. Its hint names the parent that the step has had, or else the latest."""
    same_changes = () if step.is_idle else (taken.parent for taken in list_results(step, known))
    parent = next(chain(find_taken(step, record, known), same_changes), None)
    is_new = parent is None
    if parent is None:
        latest = find_among(LATEST, known.formats, read)
        parent = choose_format(known.find_joined(latest.id.hex()), known)
    label = known.label(parent)
    key = parent.id.hex()
    hint = Remedy('in the option {transforms}, let "to" be "{}", which is {}', key, label)
    if is_new and step.is_idle and has_type(record, parent.record):
        hint = Remedy("the columns are those of {}, so give {writeFormat}={} in place of {transforms}", label, key)
    reason = 'a written step cannot lead to "latest", which means another version after the first write'
    return refusal("PBIO_UNSTABLE_NUMBER", reason, hint, versions=(label,))
