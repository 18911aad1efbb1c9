"""Findings -> entries of the option `transforms`."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence
from graphlib import CycleError, TopologicalSorter
from typing import Any

from ecode.types import Kind, Record
from morph import MorphError
from morph.comparison.convertible import shape
from morph.evolution.changes import ChangeKind
from morph.evolution.complete import complete_transform
from morph.evolution.lineages import Relative
from morph.evolution.renames import Renames
from morph.evolution.suggest import suggest_changes
from morph.shortform.expressions import path_to_text
from morph.units import Path, record_to_paths
from pbio_spark.explore.evidence.findings import Finding, FindingKind, compose_findings
from pbio_spark.explore.evidence.profiles import Profile, Profiles
from pbio_spark.explore.steps import VersionStep


def findings_to_renames(old: Record, findings: Iterable[Finding]) -> Renames:
    """For every field, so that none is guessed."""
    renames = (finding for finding in findings if finding.kind is FindingKind.RENAMED)
    return dict.fromkeys(record_to_paths(old)) | {rename.path: rename.new.field.name for rename in renames}


def findings_to_entry(old: Record, new: Record, findings: Sequence[Finding]) -> dict[str, Any]:
    """`changes` and `upgrade`. What they cannot say is left out, and a field whose scale they cannot say is None."""
    changes, upgrade = suggest_changes(old, new, findings_to_renames(old, findings)), dict[str, str | None]()

    def compiles(more_changes: dict[str, str], more_upgrade: dict[str, str]) -> bool:
        try:
            complete_transform(old, new, changes | more_changes, None, upgrade | more_upgrade, lambda _: None)
        except MorphError:
            return False
        return True

    scales = {finding.path: finding.scale for finding in findings if finding.scale}
    for finding in findings:
        name, new_name, scale = ".".join(finding.path), ".".join(finding.new_path), scales.get(finding.path)
        before, after = path_to_text(finding.path, "old"), path_to_text(finding.new_path, "new")
        if finding.scale:
            text = _rounded(finding.scale.to_expression(after), finding.old)
            changes[name] = text if compiles({name: text}, {}) else None
            back = _rounded(inverse := finding.scale.to_expression(before, is_upgrade=True), finding.new)
            if back != inverse and changes[name] and compiles({}, {new_name: back}):  # no reader rounds by itself
                upgrade[new_name] = back
        elif finding.kind is FindingKind.MARKER and (scale or finding.old.marker != finding.new.marker):
            if finding.new.marker is not None and (scale or finding.old.marker is not None or finding.old.nulls):
                text = (
                    f"{after} == {_to_marker(finding.new)} ? {_to_marker(finding.old)} : {changes.get(name) or after}"
                )
                changes |= {name: text} if compiles({name: text}, {}) else {}
            text = _rounded(scale.to_expression(before, is_upgrade=True), finding.new) if scale else before
            if finding.old.marker is not None:
                text = f"{before} == {_to_marker(finding.old)} ? {_to_marker(finding.new)} : {text}"
            if (text != before or name in changes) and compiles({}, {new_name: text}):
                upgrade[new_name] = text
    return {"changes": changes} | ({"upgrade": upgrade} if upgrade else {})


def _rounded(text: str, target: Profile) -> str:
    is_whole = getattr(shape(target.field.type).core, "kind", None) in (Kind.INTEGER, Kind.UNSIGNED)
    return f"round({text})" if is_whole and not target.field.notes.logical else text


def _to_marker(profile: Profile) -> str:
    if profile.marker is None:
        return "NULL"
    return repr(next(value for value in profile.frequencies if float(value) == profile.marker))


def suggest_entries(steps: Sequence[VersionStep], profile: Callable[[Relative], Profiles]) -> Iterator[dict[str, Any]]:
    """For the steps without a transform of one family.

    Renames need no types, and so also serve later versions. If a name changes its meaning, every step names its types,
    so that each version is on one side of that change.
    """
    entries = [(step, findings_to_entry(*step.records, step.findings)) for step in steps if step.findings]
    loose, order = dict[frozenset[Path], dict[str, Any]](), TopologicalSorter[str]()
    findings = [(finding, entry) for step, entry in entries for finding in step.findings]
    for finding, entry in sorted(findings, key=lambda pair: pair[0].scale is None):
        names = frozenset((finding.path, finding.new_path))  # files out of order show a rename both ways
        if (own := select_entry(entry, finding)) and loose.setdefault(names, own) is own:
            order.add(".".join(finding.new_path), ".".join(finding.path))
    try:
        order.prepare()
    except CycleError:  # a name stays, or comes back
        return _name_types(steps, profile)
    return iter(loose.values())


def _name_types(steps: Sequence[VersionStep], profile: Callable[[Relative], Profiles]) -> Iterator[dict[str, Any]]:
    """Each step; and a direct one around the versions that lack a field, which would be lost in them."""
    for place, first in enumerate(steps):
        reached, between, lost = first.old, list[Finding](), set[Path]()
        for step in steps[place:]:
            if step.old != reached:
                continue
            reached, between = step.new, [*between, *step.findings]
            lost |= {finding.new_path for finding in step.findings if finding.path in lost}
            if step is first or not lost.isdisjoint(profile(reached)):
                findings = list(compose_findings(profile(first.old), profile(reached), between))
                entry = findings_to_entry(first.records[0], step.records[1], findings)
                yield {"from": reached.key, "to": first.old.key, **entry}
            lost |= {change.path for change in step.changes if change.kind is ChangeKind.REMOVED}


def select_entry(entry: dict[str, Any], finding: Finding) -> dict[str, Any]:
    """The part of an entry that is about one field."""
    names = {"changes": ".".join(finding.path), "upgrade": ".".join(finding.new_path)}
    return {key: {name: entry[key][name]} for key, name in names.items() if name in entry.get(key, ())}
