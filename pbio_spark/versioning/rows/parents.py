"""Finds the *parent* of a writer's step: the older format that the `to` of an entry of `transforms` means.

A *step* says how the fields of the parent follow from the columns that are written. A job that runs daily declares its
step each time, but must add only one version. That is at risk, because its first write changes what two kinds of `to`
mean: `latest` is then the job's own version, and a record name such as `trip` has two types.

The rule: if the step was *taken before*, these two keep the parent that they had then. A step was taken before if a
known format has the type of the columns, and a step that computes the same. Another spelling of a copy or of a linear
formula is the same step. In all other cases, `to` is looked up like any name of a version.

Here the first write has made `second`. A run with the same formula gets the old parent. A run with another formula
declares a new step, which starts from the latest version:

>>> from pbio_spark.formats.evolve import evolve
>>> first = Format.of({"trip": {"length": "float64"}})
>>> second = evolve(first, first, changes={"length": "length / 1000"})
>>> def find(formula):
...     step = TransformText(target="latest", changes={"length": formula})
...     return find_parent(step, second.record, KnownVersions.of_format(second), (), strict=False)
>>> find("length * 0.001") == first, find("length / 100") == second
(True, True)
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from ecode.types import Record
from morph.twins import count_nullable
from morph.versions import Version
from pbio_spark.base.doubts import Strict, report_doubt
from pbio_spark.formats import Format
from pbio_spark.formats.history import prior_ids
from pbio_spark.formats.transform_text import TransformText
from pbio_spark.versioning.inheritance import inherit_steps
from pbio_spark.versioning.known import KnownVersions
from pbio_spark.versioning.names.lookup import find_among
from pbio_spark.versioning.names.numbers import LATEST
from pbio_spark.versioning.rows.placement import extend
from pbio_spark.versioning.rows.taken_steps import find_taken


class _FormatRank(NamedTuple):
    """How well a format stands for its version. The least wins."""

    lacks_steps: bool
    nullable_count: int


def find_parent(
    step: TransformText, record: Record, known: KnownVersions, read: Sequence[Format], strict: Strict | None
) -> Format:
    """Return the parent of a step from columns of the type `record`, with its whole history.

    Args:
        read: the formats whose history `latest` and `oldest` refer to. If it is empty, all formats count.

    Raises what `find_among` raises. If `to` is a number that only the order of the formats gives, and no chain of
    steps, that is reported at once as a *doubt*: a warning that `strict` can make an error.
    """
    is_to_latest = step.target.lower() == LATEST
    earlier_parents = find_taken(step, record, known)
    parent = next((prior for prior in earlier_parents if is_to_latest or prior.is_called([step.target])), None)
    if parent is None:
        parent, doubt = find_among(step.target, known.formats, read)
        if doubt is not None:
            report_doubt(doubt, strict)
    # A version has one format for each way to store nulls. The one that was found stays if the step has a program of
    # its own, or its `to` is a type in JSON or an ID. Otherwise `choose_format` picks one.
    needs_this_format = step.ecode is not None or step.is_spelled_out or step.target.lower() == parent.id.hex()
    if not needs_this_format:
        parent = choose_format(known.locate(parent), known)
    # A carrier is a format of the parent's version that links it to an older one.
    if is_to_latest and not known.find_carriers(parent):
        parent = _link_latest(parent, known)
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


def _link_latest(latest: Format, known: KnownVersions) -> Format:
    """Link a parent without steps to the version whose fields it has, so that it does not begin a second history.

    For example, `trip@2` has `m`, and records without steps have `m` and `tip`. They count as `latest` since they have
    more fields. Their format gets a note that it extends `trip@2`, the version as which readers take them.
    """
    joined = known.find_joined(latest.id.hex())
    return latest if joined is known.version_of(latest) else extend(latest, choose_format(joined, known))
