"""`score_map`: the mismatch ratios of all pairs, as a heat map."""

from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING

import morph
from ecode.types import Record
from morph import Scores
from pbio_spark.errors import PbioError
from pbio_spark.explore.axes import INK, MANY, axes_of, short, slant, width_of, with_plain_text
from pbio_spark.explore.given import Formats, given_to_versions

if TYPE_CHECKING:
    from matplotlib.axes import Axes


def score_map(scores: Scores | Mapping[str, Record] | Formats, ax: Axes | None = None) -> Axes:
    """A row for each incoming format, a column for each reader schema; the darker, the more fields stay empty.

    Args:
        scores: from `morph.scores`; or record types by their labels, formats or a path, to compare all with all.

    Raises PBIO_MISSING_EXTRA, PBIO_BAD_VALUE for anything else or for no type at all, and what reading a path raises.
    """
    if not isinstance(scores, Scores):
        scores = morph.scores(given_to_versions(scores, "morph.scores(incoming, wanted)"))
    rows, columns = len(scores.incoming), len(scores.wanted)
    if not (rows and columns):
        raise PbioError("PBIO_BAD_VALUE", "the scores are empty", hint="give morph.scores at least one record type")
    left, labels = [short(key) for key in scores.incoming], [short(key) for key in scores.wanted]
    is_narrow = max(rows, columns) > MANY
    looks, below = slant(labels, is_narrow=is_narrow)
    # The bar of colours beside it needs a height for its own label.
    width, height = (0.25, 0.25) if is_narrow else (0.7, 0.45)
    ax = axes_of(ax, 2 + width_of(left) + width * columns, 0.5 + below + max(height * rows, 1.5))
    image = ax.imshow(scores.mismatch_ratios, cmap="Blues", vmin=0, vmax=1, aspect="auto")
    ax.set_xticks(range(columns), labels, **looks)
    ax.set_yticks(range(rows), left)
    ax.set_xlabel("wanted")
    ax.set_ylabel("incoming")
    ax.spines[:].set_visible(False)
    ax.tick_params(length=0)
    if not is_narrow:
        for y, row in enumerate(scores.rows):
            for x, comparison in enumerate(row):
                ratio = comparison.mismatch_ratio
                text = "✓" if comparison.is_perfect else f"{ratio:.2f}"
                ax.text(x, y, text, ha="center", va="center", color="white" if ratio > 0.6 else INK, fontsize=9)
    ax.figure.colorbar(image, ax=ax, label="mismatch ratio", aspect=max(20, rows), fraction=0.05)
    return with_plain_text(ax)
