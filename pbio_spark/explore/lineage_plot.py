"""`lineage_plot`: record types, what changed in each, and the transforms between them; the oldest at the bottom."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING

from morph import Lineage
from morph.evolution.changes import ChangeKind
from pbio_spark.explore.axes import (
    BLUE,
    INK,
    LABEL,
    LIGHT_BLUE,
    PALE,
    axes_of,
    short,
    shortened,
    width_of,
    with_plain_text,
)
from pbio_spark.explore.given import Formats, given_to_lineage
from pbio_spark.explore.steps import VersionStep, families_of, in_short, steps_of

if TYPE_CHECKING:
    from matplotlib.axes import Axes

    from morph.evolution.lineages import Relative

LINES, LINE = 4, 72
"""The most lines about the changes of a version, and the most letters of each."""
ROW, CURVES = 0.8, 0.6
"""The height of a version, and the room for arrows that pass others, in inches."""


def lineage_plot(lineage: Lineage | Formats, ax: Axes | None = None) -> Axes:
    """A box for each record type with what changed beside it, an arrow for each transform; a dashed box is a format
    without a description.

    Args:
        lineage: from `morph.lineage`, or its source: a graph, formats, or the path of files, a space or a store.

    Raises PBIO_MISSING_EXTRA, PBIO_BAD_VALUE for anything else, and what `pbio.describe` raises.
    """
    lineage = given_to_lineage(lineage)
    places = places_of(lineage)
    texts = {relative.key: _text(relative) for relative in lineage.types}
    changes = {step.new.key: _changes(step, places) for step in steps_of(lineage)}
    half = 0.1 + width_of(texts.values(), 9) / 2
    ax = axes_of(ax, CURVES + 2 * half + width_of(changes.values(), 7), 0.2 + ROW * max(len(places), 1))
    boxes = {}
    for relative in lineage.types:
        box = {
            "boxstyle": "round,pad=0.5",
            "facecolor": LIGHT_BLUE if relative.name else "white",
            "edgecolor": BLUE if relative.name else PALE,
            "linestyle": "solid" if relative.name else "dashed",
        }
        place, text = places[relative.key], texts[relative.key]
        boxes[relative.key] = ax.text(*place, text, ha="center", va="center", fontsize=9, color=INK, bbox=box, zorder=3)
    for relative in lineage.types:
        for older in relative.older:
            # Straight between neighbours; a curve on the left avoids the boxes in between.
            rows = places[relative.key][1] - places[older][1]
            style = {"arrowstyle": "-|>", "color": INK, "linewidth": 1, "shrinkA": 5, "shrinkB": 5}
            bend = 0 if rows == 1 else 2 * CURVES * abs(rows) / (abs(rows) + 2) / (ROW * (rows or 1))
            start, end = ((0.5, 0), (0.5, 1)) if rows == 1 else ((-0.04, 0.5), (-0.04, 0.5))
            arrow = {**style, "connectionstyle": f"arc3,rad={bend}"}
            ax.annotate("", end, start, xycoords=boxes[older], textcoords=boxes[relative.key], arrowprops=arrow)
    ax.set_xticks([])
    ax.yaxis.tick_right()
    ax.set_yticks([places[key][1] for key in changes], list(changes.values()), fontsize=8, color=INK, va="center")
    ax.tick_params(length=0)
    ax.spines[:].set_visible(False)
    ax.set_xlim(-half - CURVES, half)
    ax.set_ylim(-0.5, max(len(places), 1) - 0.5)
    return with_plain_text(ax)


def _text(relative: Relative) -> str:
    more = f" +{len(relative.others)}" if relative.others else ""
    return f"{shortened(relative.label, LABEL)}\n{short(relative.key)}{more}"


def _changes(step: VersionStep, places: Mapping[str, tuple[float, float]]) -> str:
    first = (ChangeKind.ADDED, ChangeKind.REMOVED, ChangeKind.RENAMED)
    changes = sorted(step.changes, key=lambda change: change.kind not in first)
    said = [shortened(in_short(change), LINE) for change in changes] or ["the same fields"]
    if step.old.key not in step.new.older:
        said.insert(0, "(no transform)")
    elif places[step.new.key][1] - places[step.old.key][1] != 1:
        said.insert(0, f"(since {shortened(step.old.label, LABEL)})")
    lines = _filled(said)
    if len(lines) > LINES:
        lines[LINES - 1 :] = [[f"and {sum(map(len, lines[LINES - 1 :]))} more"]]
    return "\n".join("   ".join(line) for line in lines)


def _filled(texts: Sequence[str]) -> list[list[str]]:
    """A line for each text; if they are many, as many in a line as fit."""
    lines: list[list[str]] = []
    for text in texts:
        if len(texts) > LINES and lines and len("   ".join((*lines[-1], text))) <= LINE:
            lines[-1].append(text)
        else:
            lines.append([text])
    return lines


def places_of(lineage: Lineage) -> dict[str, tuple[float, float]]:
    """The position of each record type: one in a row, related ones together, above those that it has transforms to."""
    ordered = (one for family in families_of(lineage) for one in family)
    return {one.key: (0.0, float(row)) for row, one in enumerate(ordered)}
