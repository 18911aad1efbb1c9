"""Compares values across the versions without records, such as the header of a firmware that left no log.

Only neighbours are compared, so such a version would hide every change around it. With logs of `v1` and `v3` alone:

    before a repair   `v2` borrows the values of each field from the neighbour that declares the field as it does
    after a repair    `v3` is read as `v1`, through both entries
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from itertools import pairwise

from morph.evolution.lineages import Relative
from morph.history import History
from morph.units import Path, field_at
from pbio_spark.explore.headers import HeaderVersions
from pbio_spark.explore.steps import VersionStep, find_own_step


def find_lender(
    version: Relative,
    path: Path,
    steps: Sequence[VersionStep],
    headers: HeaderVersions,
    has_records: Callable[[Relative], bool],
) -> tuple[Relative, str] | None:
    """Return the nearest version with records, and its header, up to which a field is the same. Older ones go first."""
    keeping = [step for step in steps if _keeps_field(step, path, headers)]
    older = {step.new: (step.old, step.headers[0]) for step in keeping}
    newer = {step.old: (step.new, step.headers[1]) for step in reversed(keeping)}
    for neighbours in (older, newer):
        reached = version
        while (lender := neighbours.pop(reached, None)) is not None:
            reached = lender[0]
            if has_records(reached):
                return lender
    return None


def _keeps_field(step: VersionStep, path: Path, headers: HeaderVersions) -> bool:
    changed = [change.path for change in step.changes]
    changed += (tuple(change.path.split(".")) for change, _ in headers.list_unit_changes(step))
    is_in_both = all(field_at(record, path) is not None for record in step.records)
    return is_in_both and not any(path[: len(other)] == other for other in changed)


def list_spans(
    family: Sequence[Relative], steps: Sequence[VersionStep], history: History, has_records: Callable[[Relative], bool]
) -> Iterator[VersionStep]:
    """Yield a step for each two versions with records that the option `transforms` links only through others."""
    compared = {step.new for step in steps if has_records(step.old)}
    for old, new in pairwise(filter(has_records, family)):
        if new not in compared and (span := find_own_step(history, old, new)) is not None:
            yield span
