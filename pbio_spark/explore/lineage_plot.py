"""`lineage_plot`: record types, what changed in each, and the transforms between them; the oldest at the top."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import TYPE_CHECKING, Any

from morph import Lineage
from morph.evolution.changes import OF_MEANING, ChangeKind
from pbio_spark.explore.axes import (
    LINE,
    MONO,
    SIZE,
    SMALL,
    Legend,
    axes_of,
    height_of,
    width_of,
    with_plain_text,
    wrap,
)
from pbio_spark.explore.given import Formats, given_to_lineage
from pbio_spark.explore.palette import AMBER, BLUE, GREEN, GREY, INK, PAPER, RED, RULE, SOFT, mix
from pbio_spark.explore.steps import VersionStep, families_of, steps_of

if TYPE_CHECKING:
    from matplotlib.axes import Axes
    from matplotlib.text import Text

    from morph.evolution.lineages import Relative

MAX_CHANGES = 24
"""The most changes that are listed for one step."""
GAP, CURVES, CHIP = 0.25, 0.5, 0.8
"""The room between versions, for arrows that pass others, and for the kind of a change, in inches."""
HUES = {ChangeKind.ADDED: GREEN, ChangeKind.REMOVED: RED}
ARROW = {"linestyle": "solid", "linewidth": 1, "marker": ">", "markersize": 4, "color": SOFT}
UNKNOWN = {"linestyle": "dashed", "linewidth": 1, "color": GREY}

_Remark = tuple[ChangeKind | None, str]
"""A change beside a version, or without a kind a note."""


def lineage_plot(lineage: Lineage | Formats, ax: Axes | None = None, **options: Any) -> Axes:
    """A box for each record type with what changed beside it, an arrow for each transform; a dashed box is a format
    without a description.

    Args:
        lineage: from `morph.lineage`, or its source: a graph, formats, or the path of files, a space or a store.
        options: for a path, those of `pbio.describe`, such as `cHeader` and `transforms`.

    Raises PBIO_MISSING_EXTRA, PBIO_BAD_VALUE for anything else, and what `pbio.describe` raises.
    """
    lineage, united = given_to_lineage(lineage, options)
    versions = [version for family in families_of(lineage, united) for version in family]
    rows = {version.key: row for row, version in enumerate(versions)}
    labels = {version.key: _label(version) for version in versions}
    remarks: dict[str, list[_Remark]] = {key: [] for key in rows}
    steps = list(steps_of(lineage, united=united))
    for step in steps:
        remarks[step.new.key] += _list_changes(step, rows)
    middles, ends, height = {}, [], 0.0
    for key in rows:
        room = GAP + max(height_of([labels[key]]) + 0.15, _height(remarks[key]))
        middles[key], height = height + room / 2, height + room
        ends.append(height)
    arrows = [(version.key, older) for version in versions for older in version.older]
    arrows += [(step.new.key, step.old.key) for step in steps if step.is_own and step.old.key not in step.new.older]
    left = CURVES if any(rows[newer] - rows[older] != 1 for newer, older in arrows) else 0
    box = 0.2 + width_of(labels.values())
    texts = [text for listed in remarks.values() for _, text in listed]
    marks: list[tuple[str, Mapping[str, Any]]] = [
        ("a transform: it fills the older version from the newer", ARROW)
    ] * bool(arrows)
    marks += [("a format that is not here", UNKNOWN)] * any(not version.name for version in versions)
    legend = Legend(marks, left + box + (0.15 + CHIP + width_of(texts, SMALL, family=MONO) if texts else 0))
    ax = axes_of(ax, 0.15 + legend.width, 0.1 + height + legend.height)
    boxes = {}
    if texts:
        ax.hlines(ends[:-1], left + box + 0.1, legend.width, color=RULE, linewidth=0.8)
    for version in versions:
        filled = {"facecolor": mix(BLUE, 0.2), "linewidth": 0}
        dashed = {"facecolor": PAPER, "edgecolor": GREY, "linestyle": "dashed"}
        frame = {"boxstyle": "round,pad=0.6,rounding_size=0.4", **(filled if version.name else dashed)}
        place, label = (left + box / 2, middles[version.key]), labels[version.key]
        boxes[version.key] = ax.text(*place, label, ha="center", va="center", size=SIZE, color=INK, bbox=frame)
        _draw_remarks(ax, remarks[version.key], (left + box + 0.15, middles[version.key]))
    for newer, older in arrows:
        distance = middles[newer] - middles[older]
        _draw_arrow(ax, boxes[newer], boxes[older], distance, is_straight=rows[newer] - rows[older] == 1)
    ax.set(xticks=[], yticks=[], xlim=(0, legend.width), ylim=(height or 1, 0))
    legend.draw(ax)
    return with_plain_text(ax)


def _draw_arrow(ax: Axes, newer: Text, older: Text, distance: float, *, is_straight: bool) -> None:
    """Draw a straight arrow between neighbours, or else a curve on the left, which avoids the boxes in between."""
    bend = 0 if is_straight else -2 * CURVES * distance / (abs(distance) + 2) / (abs(distance) or 1)
    start, end = ((0.5, 1), (0.5, 0)) if is_straight else ((-0.06, 0.5), (-0.06, 0.5))
    gap = 7 if is_straight else 0
    arrow = {"arrowstyle": "-|>", "color": SOFT, "shrinkA": gap, "shrinkB": gap, "connectionstyle": f"arc3,rad={bend}"}
    ax.annotate("", end, start, xycoords=older, textcoords=newer, arrowprops=arrow)


def _label(version: Relative) -> str:
    more = f"\nand {len(version.others)} more format{'s' * (len(version.others) > 1)}" if version.others else ""
    return f"{wrap(version.label)}\n{wrap(version.key)}{more}"


def _list_changes(step: VersionStep, rows: Mapping[str, int]) -> Iterator[_Remark]:
    if not step.is_linked:
        yield None, wrap(f"No transform to {step.old.label}")
    elif rows[step.new.key] - rows[step.old.key] != 1 or len(step.new.older) > 1:
        yield None, wrap(f"Since {step.old.label}")
    changes = step.list_shown()
    for change in changes[:MAX_CHANGES]:
        gap, is_guess = " " if change.kind in OF_MEANING else "  ", step.transform is None
        doubt = ", it seems" * (is_guess and change.kind is ChangeKind.RENAMED)
        yield change.kind, wrap(f"{'.'.join(change.path)}{gap}{step.detail(change)}{doubt}", 72)
    if len(changes) > MAX_CHANGES:
        yield None, f"and {len(changes) - MAX_CHANGES:,} more"
    if not changes:
        yield None, "The same fields"


def _height(remarks: Sequence[_Remark]) -> float:
    return sum(height_of([text]) + 0.03 for _, text in remarks)


def _draw_remarks(ax: Axes, remarks: Sequence[_Remark], middle: tuple[float, float]) -> None:
    """Offsets are in points, so that lines keep their distance in axes of any size."""
    top = _height(remarks) / 2
    looks: dict[str, Any] = {"textcoords": "offset points", "va": "center"}
    for kind, text in remarks:
        y = 72 * (top - (height_of([text]) + 0.03) / 2)
        if kind is None:
            ax.annotate(text, middle, (0, y), size=SMALL, color=SOFT, **looks)
        else:
            hue = HUES.get(kind, AMBER)
            chip = {"boxstyle": "round,pad=0.3,rounding_size=0.7", "facecolor": mix(hue, 0.18), "linewidth": 0}
            ink, place = mix(hue, 0.45, INK), (0, 72 * (top - (LINE + 0.03) / 2))
            ax.annotate(f" {kind} ", middle, place, size=SMALL - 1, weight="bold", color=ink, bbox=chip, **looks)
            ax.annotate(text, middle, (72 * CHIP, y), size=SMALL, family=MONO, color=INK, **looks)
        top -= height_of([text]) + 0.03
