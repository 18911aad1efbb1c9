"""`score_map`: the mismatch ratios of all pairs, as a heat map."""

from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any

import morph
from ecode.types import Record
from morph import Policy, Scores
from pbio_spark.base.errors import PbioError
from pbio_spark.base.extras import require
from pbio_spark.explore.axes import (
    MANY,
    SIZE,
    SMALL,
    ColumnHeads,
    Legend,
    axes_of,
    height_of,
    split_name,
    swatch,
    width_of,
    with_plain_text,
    wrap,
)
from pbio_spark.explore.given import Formats, given_to_versions, refuse_options
from pbio_spark.explore.palette import AMBER, GREEN, INK, PAPER, RED, SOFT, mix

if TYPE_CHECKING:
    from matplotlib.axes import Axes

THRESHOLD = Policy().mismatch_threshold


def score_map(scores: Scores | Mapping[str, Record] | Formats, ax: Axes | None = None, **options: Any) -> Axes:
    """A row for each version that is written, a column for each that a reader asks for. A cell has the share of the
    reader's fields that have no match without transforms; it is red above the default threshold. The share does not
    say whether a read succeeds, since one field in another unit fails it. The report of `describe` says that.

    Args:
        scores: from `morph.scores`; or record types by their labels, formats or a path, to compare all with all.
        options: for a path, those of `pbio.describe`, such as `cHeader`. `transforms` changes no share.

    Raises PBIO_MISSING_EXTRA, PBIO_BAD_VALUE for anything else or for no type at all, and what reading a path raises.
    """
    if isinstance(scores, Scores):
        refuse_options(options)
    else:
        scores = morph.scores(given_to_versions(scores, options, "morph.scores(incoming, wanted)"))
    rows, columns = len(scores.incoming), len(scores.wanted)
    if not (rows and columns):
        raise PbioError("PBIO_BAD_VALUE", "the scores are empty", hint="give morph.scores at least one record type")
    is_narrow = max(rows, columns) > MANY
    name, labels = split_name([*scores.incoming, *scores.wanted])
    title = f"{name}\nMismatch ratios without transforms\n(not whether a read succeeds)".lstrip("\n")
    heads = ColumnHeads(title, (labels[key] for key in scores.wanted), is_narrow=is_narrow)
    writers = [wrap(labels[key]) for key in scores.incoming]
    marks = [
        ("every field of the reader has a match", swatch(_colour(0))),
        (f"up to {THRESHOLD:.0%} have no match, or another unit", swatch(_colour(THRESHOLD))),
        (f"over {THRESHOLD:.0%}, the default threshold", swatch(_colour((1 + THRESHOLD) / 2))),
        *[("a perfect match", {"marker": "$✓$", "color": INK, "markeredgewidth": 0})] * (not is_narrow),
    ]
    column, row = max(heads.width, 0 if is_narrow else 0.7), max(height_of(writers), 0 if is_narrow else 0.45)
    legend = Legend(marks, max(column * columns, width_of([title], SIZE + 1, weight="bold")))
    height = 0.4 + heads.height + max(row * rows, 0.7) + legend.height
    ax = axes_of(ax, 0.4 + width_of(writers, weight="bold") + legend.width, height)
    to_rgb = require("matplotlib.colors", "viz").to_rgb
    colours = [[to_rgb(_colour(ratio)) for ratio in ratios] for ratios in scores.mismatch_ratios]
    edges = ([place - 0.5 for place in range(count + 1)] for count in (columns, rows))
    ax.pcolormesh(*edges, colours, edgecolors=PAPER, linewidth=0.5 if is_narrow else 2)
    ax.set_ylim(rows - 0.5, -0.5)
    ax.set_yticks(range(rows), writers, weight="bold")
    heads.draw(ax)
    ax.xaxis.set_label_position("top")
    ax.set_xlabel("Read as", size=SMALL, color=SOFT)
    ax.set_ylabel("Written as", size=SMALL, color=SOFT)
    for y, comparisons in enumerate(() if is_narrow else scores.rows):
        for x, comparison in enumerate(comparisons):
            text = "✓" if comparison.is_perfect else f"{comparison.mismatch_ratio:.2f}"
            ax.text(x, y, text, ha="center", va="center", color=INK, size=SIZE)
    legend.draw(ax)
    return with_plain_text(ax)


def _colour(ratio: float) -> str:
    """The hue of the ratio's range, and the more of it the greater the ratio."""
    return mix(GREEN if ratio == 0 else AMBER if ratio <= THRESHOLD else RED, 0.24 + 0.26 * ratio)
