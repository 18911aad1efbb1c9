"""Findings, each with a picture of the values before and after."""

from __future__ import annotations

import numpy as np

from morph.evolution.suggest import changes_to_json
from pbio_spark.base.markup import Markup, counted, joined, tag
from pbio_spark.explore.evidence.findings import Finding, FindingKind
from pbio_spark.explore.evidence.profiles import Numbers
from pbio_spark.explore.steps import VersionStep
from pbio_spark.explore.survey import FormatSurvey

_SHOWN, _BINS, _FREQUENT = 12, 40, 10


def findings(survey: FormatSurvey) -> Markup:
    rows, shown = [], set()
    for step, finding, suggestion in survey.findings:
        rows.append(_row(step, finding, suggestion, is_repeated=suggestion in shown))
        shown.add(suggestion)
    note = (
        "Guesses from names and from a sample of the values. No reader follows them until you give it the transforms."
    )
    note = note if rows else "Neither names nor a sample of the values show a change that nobody declared."
    rest = tag("details.fold", tag("summary", counted(len(rows) - _SHOWN, "more finding")), rows[_SHOWN:])
    return joined([tag("p.note", note), rows[:_SHOWN], rest if rows[_SHOWN:] else None, _all_entries(survey)])


def _all_entries(survey: FormatSurvey) -> Markup | None:
    """Show the whole list, which also links the versions between which nothing was found."""
    entries = [changes_to_json(suggestion.brief) for suggestion in survey.suggestions]
    # Only markup keeps a line break. In a text, it would be shown as an escape, which is no JSON.
    lines = [(Markup(",\n ") if place else "[", entry) for place, entry in enumerate(entries)]
    summary = tag("summary", "All suggested entries, for the option ", tag("code", "transforms"))
    return tag("details.fold", summary, tag("code.soft.entry", lines, "]")) if entries else None


def _row(step: VersionStep, finding: Finding, suggestion: str | None, *, is_repeated: bool) -> Markup:
    name = ".".join(finding.path)
    if finding.path != finding.new_path and finding.kind is not FindingKind.SPLIT:
        name += f" → {'.'.join(finding.moved_to) or finding.new.field.name}"
    chip = tag("span.chip.lossy" if finding.kind is FindingKind.RENAMED else "span.chip.rejected", finding.label)
    versions = tag("span.soft", f"{step.old.label} to {step.new.label}")
    title = tag("div.what", chip, tag("b", tag("code", name)), versions)
    advice = tag("div.soft", "Doubtful, so nothing is suggested") if finding.is_doubtful else None
    if suggestion:
        entry = tag("code.soft.entry", suggestion)
        advice = tag("details", tag("summary.soft", "The same entry as above"), entry) if is_repeated else entry
    text = tag("div", title, tag("div", finding.evidence), advice)
    return tag("div.finding", text, _picture(finding))


def _picture(finding: Finding) -> Markup | None:
    """Two histograms over one axis."""
    sides = finding.old, finding.new
    numbers = [side.numbers if finding.kind is FindingKind.MARKER else side.measured for side in sides]
    if all(map(len, numbers)):
        is_log = finding.scale is not None and finding.scale.factor >= 10
        counts, labels = _bin([np.log10(np.abs(own[own != 0])) for own in numbers] if is_log else numbers, is_log)
    elif all(side.frequencies for side in sides):
        values = [value for value, _ in (sides[0].frequencies + sides[1].frequencies).most_common(_FREQUENT)]
        counts = [[side.frequencies[value] for value in values] for side in sides]
        labels = [str(values[0])[:12], "most frequent", str(values[-1])[:12]]
    else:
        return None
    rows = (
        (tag("span", when), tag(f"div.bars.{when}", (_bar(count / max(*own, 1)) for count in own)))
        for when, own in zip(("before", "after"), counts, strict=True)
    )
    axis = tag("div.axis", (tag("span", label) for label in labels))
    return tag("div.values.soft", rows, axis, role="img", aria_label="The values before and after")


def _bin(numbers: list[Numbers], is_log: bool) -> tuple[list[list[int]], list[str]]:
    low, high = min(map(np.min, numbers)), max(map(np.max, numbers))
    places = (((own - low) / ((high - low) or 1) * (_BINS - 1)).round().astype(int) for own in numbers)
    first, last = (f"{10**end if is_log else end:.4g}" for end in (low, high))
    return [np.bincount(own, minlength=_BINS).tolist() for own in places], [first, "size, log" * is_log, last]


def _bar(share: float) -> Markup:
    return tag("i", style=f"height:{max(share, 0.08):.0%}" if share else None)
