"""`check_repair` finds what is still wrong after a step of the option `transforms`.

A field that the step only copies keeps the finding that it had without the step. A field that the step renames or
computes is read through it, and its values are compared with those that the old version stores. With `soc` from 25 to
95 in the old logs and from 250 to 950 in the new ones, `soc / 10.0` leaves no finding, and `soc / 5.0` "still jumps".
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from typing import TypeAlias

from morph.evolution.changes import OF_MEANING, ChangeKind
from morph.units import Path, record_to_leaves
from pbio_spark.base.errors import PbioError
from pbio_spark.explore.evidence.findings import APART, CLOSE, FAR, Finding, FindingKind, describe_jump
from pbio_spark.explore.evidence.profiles import Profile, Profiles, compare_quantiles
from pbio_spark.explore.evidence.scales import find_scale, measure_misfit, measure_shift
from pbio_spark.explore.steps import VersionStep

ReadAs: TypeAlias = Callable[[Sequence[Path]], Profiles]
"""Profiles some fields of one version, as its reader gets them from the records of the other. Raises PbioError."""


def list_converted(step: VersionStep) -> list[Path]:
    """List the fields of the old version that a step fills otherwise than by a copy of the same name."""
    successors = step.find_successors()
    computed = {change.path for change in step.changes if change.kind in OF_MEANING}
    leaves = record_to_leaves(step.records[0])
    return [path for path in leaves if path in computed or successors.get(path, path) != path]


def check_repair(step: VersionStep, old: Profiles, new: Profiles, as_old: ReadAs, as_new: ReadAs) -> Iterator[Finding]:
    """Yield the findings that remain. `step.findings` are those of the stored values, `old` and `new`."""
    emptied = {change.path for change in step.changes if change.kind is ChangeKind.UNWRITTEN}
    converted = [path for path in list_converted(step) if path not in emptied]
    successors = step.find_successors()
    sure = [finding for finding in step.findings if not finding.is_doubtful]
    # A field that the step leaves empty has no wrong values, but it lacks those that only changed their name.
    sure = [finding for finding in sure if finding.path not in emptied or finding.kind is FindingKind.RENAMED]
    explained = {finding.path: finding for finding in sure if finding.kind is not FindingKind.MARKER}
    for path, finding in explained.items():
        if path not in converted and path in record_to_leaves(step.records[0]):
            kind = FindingKind.JUMP if finding.kind is FindingKind.SCALED else finding.kind
            yield replace(finding, kind=kind, evidence=f"{finding.evidence}; the transform does not convert it")
    markers = [finding for finding in sure if finding.kind is FindingKind.MARKER]
    read = _read_each(as_old, list(dict.fromkeys((*converted, *(marker.path for marker in markers)))))
    for path in converted:
        before, after = old[path], read[path]
        if isinstance(after, Profile):
            if _disagree(before, after, explained.get(path), new.get(path)):
                evidence = _describe_values(before, after)
                yield Finding(FindingKind.JUMP, path, before, after, evidence, find_scale(before, after))
            elif after.is_evidence:
                new_path = explained[path].new_path if path in explained else successors.get(path)
                yield from _check_upgrade(path, new_path, new, as_new)
        elif not _is_widened(successors.get(path), new, as_new):
            yield Finding(FindingKind.JUMP, path, before, Profile(before.field, []), f"a read fails: {after.reason}")
    for marker in markers:
        if not _converts_marker(marker.new, read[marker.path], marker.old):
            upgraded = _read_each(as_new, [marker.new_path])[marker.new_path]
            if not _converts_marker(marker.old, upgraded, marker.new):
                yield marker


def _check_upgrade(path: Path, new_path: Path | None, new: Profiles, as_new: ReadAs) -> Iterator[Finding]:
    """Yield a finding if the old values reach a reader of the new version in another scale, as by a wrong `upgrade`."""
    if new_path is None or new_path not in new:
        return
    upgraded = _read_each(as_new, [new_path])[new_path]
    if isinstance(upgraded, Profile) and upgraded.is_evidence and (scale := find_scale(upgraded, new[new_path])):
        evidence = f"for a reader of the new version, {describe_jump(upgraded, new[new_path], scale)}"
        yield Finding(FindingKind.JUMP, path, upgraded, new[new_path], evidence, scale)


def _read_each(read: ReadAs, paths: Sequence[Path]) -> dict[Path, Profile | PbioError]:
    """Read some fields together, or else one by one, so that an error concerns only its own field."""
    try:
        profiles = read(paths) if paths else {}
    except PbioError as error:
        if len(paths) == 1:
            return {paths[0]: error}
        return {path: _read_each(read, [path])[path] for path in paths}
    return {path: profiles[path] for path in paths}


def _is_widened(path: Path | None, new: Profiles, as_new: ReadAs) -> bool:
    """Return True if the old values, read as the new field, agree with it. The old type may just be too narrow."""
    upgraded = None if path is None else _read_each(as_new, [path])[path]
    if path is None or not isinstance(upgraded, Profile) or upgraded.nulls == upgraded.count:
        return False
    return not _disagree(new[path], upgraded, None, None)


def _disagree(stored: Profile, read: Profile, finding: Finding | None, namesake: Profile | None) -> bool:
    """Return True if the values that a step gives a field are hardly those that it stores.

    Values also move with circumstances. So a small difference counts only if something else fits much better: the
    rename or the scale of a `finding`, or the unconverted `namesake` of the field.
    """
    if not (stored.is_evidence and read.is_evidence):
        return False
    distance = _measure_distance(stored, read)
    if finding is not None:
        best = _measure_distance(stored, finding.new)
        if finding.scale and len(stored.measured) and len(finding.new.measured):
            best = measure_misfit(finding.scale, stored, finding.new)
        if distance <= best + CLOSE:
            return False
        if distance > 3 * best:
            return True
    elif namesake is not None and distance > max(2 * CLOSE, 3 * _measure_distance(stored, namesake)):
        return True
    if find_scale(stored, read) is not None:
        return True
    if not stored.is_measurement or distance < APART or (stored.is_counter and read.is_counter):
        return False
    if not read.is_measurement:
        return not read.measured.any()
    is_far = measure_shift(stored, read) > FAR + max(stored.spread, read.spread)
    return is_far or stored.is_counter != read.is_counter


def _measure_distance(first: Profile, second: Profile) -> float:
    """Compare numbers by their sizes, even if they hardly vary."""
    if len(first.measured) and len(second.measured):
        return compare_quantiles(first.quantiles, second.quantiles)
    return first.measure_distance(second)


def _describe_values(stored: Profile, read: Profile) -> str:
    if len(stored.measured) and len(read.measured):
        return f"after the transform, {describe_jump(stored, read, find_scale(stored, read))}"
    return "after the transform, most values are none of the old ones"


def _converts_marker(source: Profile, read: Profile | PbioError, target: Profile) -> bool:
    """Return True if the marker of a field arrives as that of the other version, or as null."""
    if not isinstance(read, Profile):
        return False
    is_nulled = source.marker is not None and read.marker is None and read.nulls > source.nulls
    return read.marker == target.marker or is_nulled
