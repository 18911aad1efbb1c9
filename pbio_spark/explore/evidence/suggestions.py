"""Findings -> entries of the option `transforms`."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from graphlib import CycleError, TopologicalSorter
from typing import TYPE_CHECKING, Any, NamedTuple

from ecode.types import Kind, Record
from morph.comparison.convertible import shape
from morph.evolution.changes import ChangeKind
from morph.evolution.moves import Moves
from morph.evolution.renames import Renames
from morph.evolution.suggest import is_valid, suggest_changes
from morph.shortform.expressions import path_to_text
from morph.shortform.numbers import count_decimals
from morph.units import Path, record_to_paths
from pbio_spark.explore.evidence.findings import APART, Finding, FindingKind, compose_findings, find_declared_scale
from pbio_spark.explore.evidence.profiles import Profile, Profiles
from pbio_spark.explore.evidence.scales import Rescaling, compose_scales
from pbio_spark.explore.steps import VersionStep

if TYPE_CHECKING:
    from pbio_spark.explore.survey import FormatSurvey

StepEntries = list[tuple[VersionStep, dict[str, Any]]]
"""The steps without a transform of one family, each with the entry for its findings."""


class Suggestion(NamedTuple):
    """An entry of `transforms`, which is complete by itself.

    Attributes:
        brief: the same with IDs in place of spelled types, for people.
        findings: those that it repairs.
    """

    entry: dict[str, Any]
    brief: dict[str, Any]
    findings: tuple[Finding, ...]


def findings_to_renames(old: Record, findings: Iterable[Finding]) -> Renames:
    """For every field, so that none is guessed."""
    renames = (finding for finding in findings if finding.kind is FindingKind.RENAMED and not finding.moved_to)
    return dict.fromkeys(record_to_paths(old)) | {rename.path: rename.new.field.name for rename in renames}


def findings_to_moves(findings: Iterable[Finding]) -> Moves:
    return {move.path: move.moved_to for move in findings if move.kind is FindingKind.RENAMED and move.moved_to}


def findings_to_entry(
    old: Record, new: Record, findings: Sequence[Finding], marked: Profiles | None = None
) -> dict[str, Any]:
    """`changes` and `upgrade`. What they cannot say is left out, and a field whose scale they cannot say is None."""
    findings = [finding for finding in findings if not finding.is_doubtful]
    changes = suggest_changes(old, new, findings_to_renames(old, findings), findings_to_moves(findings))
    upgrade: dict[str, str | None] = {}

    def compiles(more_changes: dict[str, str | None], more_upgrade: dict[str, str]) -> bool:
        return is_valid(old, new, changes | more_changes, upgrade | more_upgrade)

    scaled = {finding.path: finding for finding in findings if finding.scale}
    for finding in ({finding.path: finding for finding in findings} | scaled).values():
        name, new_name = ".".join(finding.path), ".".join(finding.new_path)
        downs, ups = _list_candidates(finding, marked or {})
        changes |= next(({name: text} for text in downs if text is None or compiles({name: text}, {})), {})
        is_copy = name not in changes and ups == [path_to_text(finding.path, "old")]
        if changes.get(name, name) is not None and not is_copy:
            upgrade |= next(({new_name: text} for text in ups if compiles({}, {new_name: text})), {})
    return {"changes": changes} | ({"upgrade": upgrade} if upgrade else {})


def _find_marked(family: Sequence[VersionStep]) -> Profiles:
    findings = (finding for step in family for finding in step.findings)
    sides = (side for finding in findings for side in ((finding.path, finding.old), (finding.new_path, finding.new)))
    return {path: profile for path, profile in sides if profile.marker is not None}


def _list_candidates(finding: Finding, marked: Profiles) -> tuple[Sequence[str | None], list[str]]:
    """Expressions for the old field and for the new one, the best first."""
    old, new, scale, (down, up) = finding.old, finding.new, finding.scale, _to_expressions(finding)
    if scale is None and old.marker == new.marker:
        return [], []
    if old.marker is new.marker is None:  # that of another version passes through this step, and must not be scaled
        old, new = marked.get(finding.path, old), marked.get(finding.new_path, new)
    needs_guard = scale or old.marker is not None or old.nulls
    downs = _guard_marker(path_to_text(finding.new_path, "new"), down, new, old) if needs_guard else []
    ups = _guard_marker(path_to_text(finding.path, "old"), up, old, new) or [up] * bool(downs)
    if scale is None:
        if ups == [path_to_text(finding.new_path, "old")]:  # a copy to itself would keep the marker in the table
            ups = [f"present({up}) ? {up} : {_to_marker(new)}", up]
        return downs, ups
    is_copied = find_declared_scale(finding.old, finding.new)  # a copy converts declared units
    is_exact = is_copied and _is_whole(finding.old) and scale.is_whole
    needs_rounding = _is_whole(finding.new) and not is_exact  # which no reader does by itself
    return downs if is_copied else [*downs, down, None], ups + [up] * needs_rounding


def _to_expressions(finding: Finding) -> tuple[str, str]:
    """For the old field and for the new one. They see the digits of a decimal without its point."""
    before, after = path_to_text(finding.path, "old"), path_to_text(finding.new_path, "new")
    scale, (old_one, new_one) = finding.scale or Rescaling(1), map(_to_stored_one, (finding.old, finding.new))
    if (old_one, new_one) != (1, 1):
        scale = compose_scales([Rescaling(old_one, is_reversed=True), scale, Rescaling(new_one)]) or Rescaling(1)
        before, after = _as_stored(before, finding.old), _as_stored(after, finding.new)
    elif finding.scale is None:
        return after, before
    down, up = scale.to_expression(after), scale.to_expression(before, is_upgrade=True)
    return _rounded(down, finding.old), _rounded(up, finding.new)


def _to_stored_one(profile: Profile) -> int:
    return int(10 ** count_decimals(profile.field.notes))


def _as_stored(name: str, source: Profile) -> str:
    """A cast says that the stored number is meant. Without it, a read doubts the scale."""
    return f"(long) {name}" if _is_whole(source) else name


def _rounded(text: str, target: Profile) -> str:
    return f"round({text})" if _is_whole(target) else text


def _is_whole(profile: Profile) -> bool:
    return getattr(shape(profile.field.type).core, "kind", None) in (Kind.INTEGER, Kind.UNSIGNED)


def _guard_marker(name: str, text: str, source: Profile, target: Profile) -> list[str]:
    """Expressions that pass the source's marker on: as the target's marker or null, or else without scaling it."""
    if source.marker is None:
        return []
    marker = _to_marker(source)
    return [f"{name} == {marker} ? {result} : {text}" for result in [_to_marker(target)] + [marker] * (text != name)]


def _to_marker(profile: Profile) -> str:
    if profile.marker is None:
        return "NULL"
    return repr(
        _to_stored_one(profile) * next(value for value in profile.frequencies if float(value) == profile.marker)
    )


def steps_to_entries(family: Sequence[VersionStep]) -> StepEntries:
    marked = _find_marked(family)
    return [(step, findings_to_entry(*step.records, step.findings, marked) if step.findings else {}) for step in family]


def suggest_entries(family: StepEntries, survey: FormatSurvey) -> Iterator[Suggestion]:
    """The entries that a reader of the family needs, beside those of its option `transforms`.

    Renames need no types, and so also serve later versions. If a name changes its meaning, every step names its types,
    so that each version is on one side of that change. An entry that some records do not need has `formatName`.
    Records of several names need such steps too, since only a transform leads from one name to another.
    """
    if any(step.old.name != step.new.name or survey.is_redefined(step.new) for step, _ in family):
        return _name_types([step for step, _ in family], survey)
    loose, order = dict[frozenset[Path], tuple[Finding, dict[str, Any]]](), TopologicalSorter[Path]()
    findings = [(finding, entry) for step, entry in family for finding in step.findings if not finding.is_doubtful]
    repaired = defaultdict[frozenset[Path], list[Finding]](list)
    for finding, entry in sorted(findings, key=lambda pair: pair[0].scale is None):
        if (own := select_entry(entry, finding)) or finding.scale:
            repaired[frozenset((finding.path, finding.new_path))].append(finding)
            first, _ = loose.setdefault(frozenset((finding.path, finding.new_path)), (finding, own))
            order.add(first.new_path, first.path)
            if _contradicts(finding, first):
                order.add(first.path, first.new_path)
    try:
        order.prepare()
    except CycleError:  # a name stays, or comes back
        return _name_types([step for step, _ in family], survey)
    known = (
        [set(record_to_paths(form.record)) for _, form in survey.formats()] if len(survey.families) == 1 else [set()]
    )
    names = {frozenset((f.path, f.new_path)): step.new.name for step, _ in family for f in step.findings}
    entries = {
        paths: entry if all(paths & own for own in known) else {"formatName": names[paths], **entry}
        for paths, (_, entry) in loose.items()
        if entry
    }
    return (Suggestion(entry, entry, tuple(repaired[paths])) for paths, entry in entries.items())


def _contradicts(finding: Finding, first: Finding) -> bool:
    """Whether the same two names, which files out of order show both ways, have another scale between them."""
    if finding.kind is not FindingKind.RENAMED or first.scale is None:
        return False
    if finding.scale is None:
        return finding.old.is_measurement and finding.old.measure_distance(finding.new) < APART
    back = finding.scale._replace(is_reversed=finding.scale.is_reversed != (finding.path == first.path))
    return compose_scales([first.scale, back]) is not None


def _name_types(steps: Sequence[VersionStep], survey: FormatSurvey) -> Iterator[Suggestion]:
    """Each step; and a direct one around the versions that lack a field, which would be lost in them."""
    marked = _find_marked(steps)
    for place, first in enumerate(steps):
        start = reached = first.old, first.headers[0]
        between, lost = list[Finding](), set[Path]()
        for step in steps[place:]:
            if (step.old, step.headers[0]) != reached:
                continue
            reached, between = (step.new, step.headers[1]), [*between, *step.findings]
            lost |= {finding.new_path for finding in step.findings if finding.path in lost}
            if step is first or not lost.isdisjoint(survey.profile(*reached)):
                ends = survey.profile_or_borrow(*start), survey.profile_or_borrow(*reached)
                findings = list(compose_findings(*ends, between))
                entry = findings_to_entry(first.records[0], step.records[1], findings, marked)
                spelled, brief = (
                    {"formatName": step.new.name, **entry, "from": name(*reached), "to": name(*start)}
                    for name in (survey.spell, survey.name_briefly)
                )
                repaired = (f for f in step.findings if select_entry(entry, f) or (f.scale and not f.is_doubtful))
                yield Suggestion(spelled, brief, tuple(repaired) if step is first else ())
            lost |= {change.path for change in step.changes if change.kind is ChangeKind.REMOVED}
            lost |= {f.path for f in step.findings if f.is_doubtful and f.kind is FindingKind.RENAMED}


def select_entry(entry: dict[str, Any], finding: Finding) -> dict[str, Any]:
    """The part of an entry that is about one field."""
    if finding.is_doubtful:
        return {}
    names = {"changes": ".".join(finding.path), "upgrade": ".".join(finding.new_path)}
    return {key: {name: entry[key][name]} for key, name in names.items() if name in entry.get(key, ())}
