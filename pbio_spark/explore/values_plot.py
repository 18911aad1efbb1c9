"""`values_plot`: the values of one field in each version, as stored and as read."""

from __future__ import annotations

from collections.abc import Mapping
from functools import partial
from typing import TYPE_CHECKING, Any

import numpy as np
import numpy.typing as npt

from pbio_spark.base.errors import PbioError
from pbio_spark.base.extras import require
from pbio_spark.explore.axes import SIZE, SMALL, Legend, height_of, with_plain_text, wrap
from pbio_spark.explore.description import survey_of
from pbio_spark.explore.evidence.series import Dots, FieldSample, ReadColumn, sample_field
from pbio_spark.explore.inventory import Place
from pbio_spark.explore.palette import INK, PAPER, RULE, SOFT, pick_colour
from pbio_spark.explore.tracks import find_track

if TYPE_CHECKING:
    from matplotlib.axes import Axes
    from matplotlib.figure import Figure

    from morph.evolution.lineages import Relative

WIDTH, HEIGHT = 10.0, 3.4
"""Of both panels together, without the legend."""
_LAST_SECOND = 253_402_300_799
"""Of the year 9999, beyond which matplotlib draws no time."""


def values_plot(path: Place, field: str, x: str | None = None, **options: Any) -> Figure:
    """A sample of one field, coloured by version: as stored, and beside that as a read with the options gives it. A
    jump on the right is one that no transform explains. Nulls are strokes at the foot.

    Args:
        path: files, folders or globs; a channel space, or its address.
        field: any name that it has had; `a.b` is a part of a structure. Each item of an array is a dot, and times are
            seconds since 1970.
        x: the column to draw it over, such as a time; by default the order of the records.
        options: those of `pbio.describe`, such as `cHeader` and `transforms`.

    Raises PBIO_MISSING_EXTRA, PBIO_UNKNOWN_COLUMN, PBIO_SEVERAL_FORMATS, PBIO_BAD_VALUE if there is no number to draw,
    and what `pbio.describe` raises.
    """
    require("matplotlib.pyplot", "viz")
    survey = survey_of(path, options, lambda what, done, total: None)
    track = find_track(survey, str(field), survey.families)
    beside = [] if x is None else [find_track(survey, str(x), [track.family])]
    sample = sample_field(survey, track, track.family, beside)
    if not sample.has_values:
        raise _nothing_to_draw(sample.read[0])
    for column in sample.read[1:]:
        if not any(len(dots.values) for dots in column.dots.values()):
            raise _nothing_to_draw(column)
    figure = _draw_sample(sample, str(field))
    vars(figure)["_repr_mimebundle_"] = partial(_close_when_shown, figure)
    return figure


def _close_when_shown(figure: Figure, **_formats: object) -> None:
    """A notebook calls this as it shows a figure. Its backend would show an open one again at the end of the cell."""
    pyplot = require("matplotlib.pyplot", "viz")
    if pyplot.get_backend().endswith("inline"):
        pyplot.close(figure)


def _nothing_to_draw(column: ReadColumn) -> PbioError:
    reason = next(iter(column.failures), "no sampled record has a number or a time in it")
    hint = "choose a field of numbers or times that a read gives; `pbio.describe(path).profiles` lists the fields"
    return PbioError("PBIO_BAD_VALUE", reason, field=".".join(column.path), hint=hint)


def _draw_sample(sample: FieldSample, field: str) -> Figure:
    read, *across = sample.read
    name, labels, keys = sample.label_versions()
    marks = [(key, {"marker": "o", "markersize": 6, "color": pick_colour(number)}) for number, key in enumerate(keys)]
    if any(len(dots.nulls) for dots in (*sample.stored.values(), *read.dots.values())):
        marks.append(("null", {"marker": "|", "markersize": 8, "color": SOFT}))
    legend = Legend(marks, WIDTH / 2 - 1)
    gaps = read.explain_gaps(labels) + [f"{own.label}: {gap}" for own in across for gap in own.explain_gaps(labels)]
    note = "\n".join(wrap(gap, 64) for gap in gaps)
    size = max(WIDTH, 2 * legend.width + 2), HEIGHT + max(legend.height, height_of([note]))
    figure: Figure = require("matplotlib.pyplot", "viz").figure(figsize=size, layout="constrained", facecolor=PAPER)
    title = wrap(f"{name}: {field}" if name else field, 90)
    figure.suptitle(title, x=0.01, ha="left", size=SIZE + 2, weight="bold", color=INK, parse_math=False)
    (left, right), (below_left, below_right) = figure.subplots(2, 2, height_ratios=(1, 0.001))
    right.sharex(left)
    _draw_panel(left, sample.stored, sample, "As stored", sample.shared_name or "names and units as below")
    _draw_panel(right, read.dots, sample, "As the reader gets it", read.number_label)
    legend.draw(below_left)
    below_right.annotate(note, (0, 1), (0, -4), "axes fraction", "offset points", va="top", size=SMALL, color=SOFT)
    below_left.set_axis_off()
    below_right.set_axis_off()
    for ax in figure.axes:
        with_plain_text(ax)
    return figure


def _draw_panel(ax: Axes, by_version: Mapping[Relative, Dots], sample: FieldSample, title: str, label: str) -> None:
    places, across = _place_records(sample), sample.read[1:]
    for number, (version, dots) in enumerate(by_version.items()):
        layer = 2 + 1 / (2 + len(dots.values))  # a version with few dots would vanish below one with many
        looks: dict[str, Any] = {"markersize": 6 if sample.count < 200 else 2.5, "markeredgewidth": 0, "zorder": layer}
        ax.plot(places[dots.records], dots.values, "o", color=pick_colour(number), label=version.label, **looks)
        if len(dots.nulls):
            ax.vlines(places[np.unique(dots.nulls)], 0, 0.03, pick_colour(number), transform=ax.get_xaxis_transform())
    if not across:
        ax.locator_params("x", integer=True)
    elif across[0].is_time:
        dates = require("matplotlib.dates", "viz")
        ax.xaxis.set_major_formatter(dates.ConciseDateFormatter(ax.xaxis.get_major_locator()))
    elif _is_far_apart(places):
        ax.set_xscale("log")
        ax.xaxis.set_major_formatter("{x:g}")
        ax.minorticks_off()
    if not any(len(dots.values) for dots in by_version.values()):
        ax.set_yticks([])
    ax.set_title(title, fontsize=SIZE + 1, color=INK)
    ax.set_xlabel(wrap(across[0].label) if across else "sampled records, in their order", size=SIZE, color=SOFT)
    ax.set_ylabel(wrap(label, 36), size=SIZE, color=SOFT)
    ax.set_facecolor(PAPER)
    ax.grid(axis="y", color=RULE, linewidth=0.6)
    ax.spines[:].set_visible(False)
    ax.tick_params(length=0, labelsize=SMALL, labelcolor=INK)
    for axis in (ax.xaxis, ax.yaxis):
        axis.get_offset_text().set_fontsize(SMALL)


def _is_far_apart(places: npt.NDArray[np.float64]) -> bool:
    """Whether one gap would take up a linear axis, as between clocks that count from a boot and from 1970."""
    ordered = np.sort(places[np.isfinite(places)])
    return bool(ordered[0] > 0 and (ordered[1:] / ordered[:-1]).max(initial=1) > 1000)


def _place_records(sample: FieldSample) -> npt.NDArray[Any]:
    """Where each sampled record is on the horizontal axis; one without a value there is not drawn."""
    across = sample.read[1:]
    if not across:
        return np.arange(sample.count)
    places = np.full(sample.count, np.nan)
    for dots in across[0].dots.values():
        places[dots.records[::-1]] = dots.values[::-1]  # of an array, the first item
    if not across[0].is_time:
        return places
    return (np.where(np.abs(places) < _LAST_SECOND, places, np.nan) * 1e6).astype("datetime64[us]")
