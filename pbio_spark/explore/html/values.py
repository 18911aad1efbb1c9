"""The values of each field that changed its meaning or has a finding, as `values_plot` draws them."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

import numpy as np

from morph.evolution.lineages import Relative
from pbio_spark.base.markup import Markup, counted, folded, joined, tag
from pbio_spark.explore.evidence.series import Dots, sample_field
from pbio_spark.explore.palette import pick_colour
from pbio_spark.explore.steps import VersionStep
from pbio_spark.explore.survey import MOST_RUN, FormatSurvey
from pbio_spark.explore.tracks import FieldTrack, list_changed

MOST_DRAWN = 60
"""The most fields that are sampled and drawn."""
_SHOWN, _WIDTH, _HEIGHT, _MARGIN = 4, 200, 60, 3


def values(survey: FormatSurvey) -> Markup:
    changed = list(list_changed(survey))
    pictures = [picture for track, steps in changed[:MOST_DRAWN] if (picture := _picture(survey, track, steps))]
    if not pictures:
        return tag("p.note", "No sampled field of numbers changed its meaning or has a finding.")
    note = "Sampled records, in their order. A jump that the reader gets is one that no transform explains."
    if changed[MOST_DRAWN:]:
        note += f" pbio.explore.values_plot draws the {counted(len(changed) - MOST_DRAWN, 'other field')}."
    return joined([tag("p.note", note), folded(pictures, _SHOWN, "field", "div", shows_first=True)])


def _picture(survey: FormatSurvey, track: FieldTrack, steps: Sequence[VersionStep]) -> Markup | None:
    """Of a long history, it shows the newest versions at which the field changes."""
    changing = {version for step in steps for version in (step.old, step.new)}
    versions = [version for version in track.family if len(track.family) <= MOST_RUN or version in changing]
    sample = sample_field(survey, track, versions[-MOST_RUN:])
    (read,) = sample.read
    if not sample.has_values:
        return None
    name, labels, legend = sample.label_versions()
    keys = (tag("span", tag("i", style=f"background:{pick_colour(number)}"), key) for number, key in enumerate(legend))
    gaps = (tag("div.soft", gap) for gap in read.explain_gaps(labels))
    panels = (
        tag("div", f"As stored: {sample.shared_name}".removesuffix(": "), _plot(sample.stored, sample.count)),
        tag("div", f"As the reader gets it: {read.label}", _plot(read.dots, sample.count), gaps),
    )
    title = tag("div.what", tag("b", tag("code", ".".join(track.path))), tag("span.soft", name.replace("\n", "")))
    return tag("div.field", title, tag("div.key", keys), tag("div.panels", panels))


def _plot(by_version: Mapping[Relative, Dots], count: int) -> Markup | None:
    """Dots that fall on one point of a coarse grid are drawn once, which bounds the size of the page."""
    numbers = np.concatenate([dots.values for dots in by_version.values()])
    if not len(numbers):
        return None
    low, high, paths = numbers.min(), numbers.max(), []
    for number, (records, own, _) in enumerate(by_version.values()):
        shares = (high / 2 - own / 2) / (high / 2 - low / 2) if high / 2 > low / 2 else np.full(len(own), 0.5)
        xs, ys = ((records + 0.5) / count * _WIDTH).round().astype(int), (shares * _HEIGHT).round().astype(int)
        points = "".join(f"M{x} {y}h0" for x, y in sorted(set(zip(xs.tolist(), ys.tolist(), strict=True))))
        paths.append(tag("path", d=points, stroke=pick_colour(number), stroke_width=7 if count < 200 else 3))
    box = f"{-_MARGIN} {-_MARGIN} {_WIDTH + 2 * _MARGIN} {_HEIGHT + 2 * _MARGIN}"
    picture = tag("svg", paths, viewBox=box, preserveAspectRatio="none", role="img", aria_label="The values by version")
    return tag("div.plot", tag("div.ends.soft", (tag("span", f"{end:.5g}") for end in (high, low))), picture)
