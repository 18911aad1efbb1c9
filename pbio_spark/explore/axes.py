"""Axes to draw into, and the labels and legends of the pictures. Sizes are in inches, those of letters in points."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable, Mapping, Sequence
from math import ceil
from typing import TYPE_CHECKING, Any

from pbio_spark.base.extras import require
from pbio_spark.base.text import printable
from pbio_spark.explore.palette import INK, PAPER, SOFT

if TYPE_CHECKING:
    from matplotlib.axes import Axes

SIZE, SMALL = 9, 8
LINE = 0.19
"""The height of a line of text."""
MONO = "DejaVu Sans Mono"
"""The font of fields and types. It comes with matplotlib."""
LABEL = 48
"""The most letters in a line of a label."""
LONGEST = 400
"""The most letters of a label, beyond which no picture has room for it."""
MANY = 20
"""From how many rows or columns on, they are narrow, and nothing is written into them."""


def axes_of(ax: Axes | None, width: float, height: float) -> Axes:
    """The given axes or new ones, without a frame. Raises PBIO_MISSING_EXTRA."""
    if ax is None:
        figure = require("matplotlib.pyplot", "viz").figure(figsize=(width, height), layout="constrained")
        figure.set_facecolor(PAPER)
        ax = figure.add_subplot(facecolor=PAPER)
    ax.spines[:].set_visible(False)
    ax.tick_params(length=0, labelsize=SIZE, labelcolor=INK)
    return ax


def with_plain_text(ax: Axes) -> Axes:
    """The axes, in which dollar signs start no formula."""
    for text in ax.findobj(require("matplotlib.text", "viz").Text):
        text.set_parse_math(False)
    return ax


def wrap(text: str, width: int = LABEL) -> str:
    """A label in lines, which end between the parts of a name if they can.

    >>> print(wrap("interfaces.received_kb", 20))
    interfaces.received_
    kb
    """
    lines = [""]
    for part in re.findall(rf"[^ _./-]{{1,{width - 1}}}[ _./-]?|.", shortened(text, LONGEST)):
        if len(lines[-1] + part.rstrip()) > width:
            lines.append("")
        lines[-1] += part
    return "\n".join(line.rstrip() for line in lines)


def shortened(text: str, most: int) -> str:
    """A text of at most so many letters.

    >>> shortened("a_long_name@12", 10), shortened("short", 10)
    ('a_lo…me@12', 'short')
    """
    text, end = printable(text), most // 2
    return text if len(text) <= most else f"{text[: most - end - 1]}…{text[-end:]}"


def width_of(labels: Iterable[str], size: float = SIZE, **font: str) -> float:
    """The room that the widest of some labels needs. Raises PBIO_MISSING_EXTRA."""
    measure = require("matplotlib.textpath", "viz").text_to_path.get_text_width_height_descent
    properties = require("matplotlib.font_manager", "viz").FontProperties(size=size, **font)
    lines = {line for label in labels for line in label.split("\n")}
    return 0.1 + 1.06 * max((float(measure(line, properties, False)[0]) for line in lines), default=0) / 72


def height_of(labels: Iterable[str]) -> float:
    """The room that the highest of some labels needs."""
    return LINE * max((label.count("\n") + 1 for label in labels), default=1)


def split_name(keys: Collection[str]) -> tuple[str, dict[str, str]]:
    """The name that all versions share, if they do, and what is left of each.

    >>> split_name(["Load@1", "Load@2"]), split_name(["Load@1", "v2"])
    (('Load', {'Load@1': '@1', 'Load@2': '@2'}), ('', {'Load@1': 'Load@1', 'v2': 'v2'}))
    """
    names = {key.rpartition("@")[0] for key in keys}
    name = names.pop() if len(names) == 1 else ""
    return wrap(name) if name else "", {key: key.removeprefix(name) for key in keys}


class ColumnHeads:
    """The labels above columns, and a title. Labels run upwards if the columns are narrow.

    Attributes:
        width: of a column that has room for its label.
        height: of the labels and the title.
    """

    def __init__(self, title: str, labels: Iterable[str], *, is_narrow: bool) -> None:
        self._title, self._is_narrow = title, is_narrow
        self._labels = [wrap(label, LABEL if is_narrow else LABEL // 2) for label in labels]
        along, across = width_of(self._labels, weight="bold"), height_of(self._labels)
        self.width, self.height = (across, along) if is_narrow else (along, across)
        self.height += 0.1 + height_of([title]) if title else 0

    def draw(self, ax: Axes) -> None:
        ax.xaxis.tick_top()
        ax.tick_params(length=0)
        ax.set_xticks(range(len(self._labels)), self._labels, weight="bold", rotation=90 * self._is_narrow)
        ax.set_title(self._title, loc="left", fontsize=SIZE + 1, weight="bold", color=INK)


class Legend:
    """What marks mean, in as many columns as fit into a width.

    Attributes:
        width: the given one, or more if a text needs it.
    """

    def __init__(self, marks: Sequence[tuple[str, Mapping[str, Any]]], width: float) -> None:
        """`marks` has the texts, each with the style of a line of matplotlib."""
        self._texts, self._styles = [wrap(text, 2 * LABEL) for text, _ in marks], [style for _, style in marks]
        column = 0.4 + width_of(self._texts, SMALL)
        self.width = max(width, column)
        in_one_line = sum(0.4 + width_of([text], SMALL) for text in self._texts)
        self._columns = max(len(marks), 1) if in_one_line <= self.width else int(self.width / column)
        self.height = 0.15 + ceil(len(marks) / self._columns) * height_of(self._texts)

    def draw(self, ax: Axes, *, is_above: bool = False) -> None:
        if not self._texts:
            return
        line = require("matplotlib.lines", "viz").Line2D
        handles = [line([], [], **{"linestyle": "none", **style}) for style in self._styles]
        place: dict[str, Any] = {"loc": "lower left" if is_above else "upper left", "bbox_to_anchor": (0, is_above)}
        looks: dict[str, Any] = {"fontsize": SMALL, "labelcolor": SOFT, "frameon": False, "handletextpad": 0.4}
        ax.legend(handles, self._texts, ncols=self._columns, columnspacing=1.2, borderpad=0, **place, **looks)


def swatch(colour: str) -> dict[str, Any]:
    """The mark of a colour in a legend."""
    return {"marker": "s", "markersize": 9, "color": colour}
