"""Draws the pictures of the README and the tutorial from the tutorial's data. It needs Chromium, and no Spark.

Run it in the root of a checkout: `python -m docs.pictures.draw`.
"""

from __future__ import annotations

import subprocess
import sys
import tempfile
from contextlib import chdir
from itertools import takewhile
from pathlib import Path
from typing import Any

import matplotlib.pyplot as plt
from matplotlib.dates import DateFormatter, MonthLocator
from matplotlib.figure import Figure
from matplotlib.lines import Line2D
from PIL import Image

import pbio_spark as pbio
from tests.explore.browser import open_browser
from tests.pages.manual import DOCS, blocks, run_examples

COLOURS = {1: "#3b82e0", 2: "#e8960c", 3: "#189a8a"}
"""By the number of the firmware."""
LABELS = ("firmware 1: °F", "firmware 2: °C", "firmware 3: °C")


def draw_before_and_after(**options: Any) -> Figure:
    """Draw the daily temperatures in the folder `fleet`, as they are stored and as a read with `options` gives them."""
    figure, (before, after) = plt.subplots(1, 2, sharey=True, figsize=(9, 3), layout="constrained")
    figure.get_layout_engine().set(w_pad=0.12, h_pad=0.1)
    for number, colour in COLOURS.items():
        files = f"fleet/fw{number}-*.ffs"
        for panel, scan in ((before, pbio.scan(files)), (after, pbio.scan(files, **options))):
            rows = scan.to_pandas()
            daily = rows.groupby([rows["time"].dt.date, "station"])["temp"].mean().unstack()
            panel.plot(daily, color=colour, linewidth=0.8, alpha=0.7)
    for panel, title in (
        (before, "As twelve weather stations stored it"),
        (after, "As a query written for firmware 1 reads it"),
    ):
        panel.set_title(title, loc="left", fontweight="bold", fontsize=11)
        panel.xaxis.set(major_locator=MonthLocator(), major_formatter=DateFormatter("%b"))
        panel.spines[["top", "right"]].set_visible(False)
        panel.grid(axis="y", color="0.92")
    before.set_ylabel("daily mean of temp")
    before.legend([Line2D([], [], color=colour) for colour in COLOURS.values()], LABELS, loc="upper right")
    return figure


def photograph_report(picture: str) -> None:
    """Save the page that `pbio report` writes for the folder `fleet` as a picture."""
    subprocess.run([Path(sys.executable).with_name("pbio"), "report", "fleet", "-o", "report.html"], check=True)
    with open_browser() as browser:
        page = browser.new_page(viewport={"width": 1160, "height": 800})
        page.goto(Path("report.html").resolve().as_uri())
        page.screenshot(path=picture, full_page=True)


def store(picture: str, folder: Path) -> None:
    """Copy a picture into a folder, with 256 colours to keep the repository small."""
    with Image.open(picture) as image:
        smaller = image.convert("RGB").quantize(method=Image.Quantize.MAXCOVERAGE, dither=Image.Dither.NONE)
    smaller.save(folder / picture, optimize=True)


def main() -> None:
    before_spark = takewhile(lambda block: "spark_session" not in block[1], blocks(DOCS / "tutorial.md"))
    with tempfile.TemporaryDirectory() as scratch, chdir(scratch):
        names = run_examples(list(before_spark))
        options = {"transforms": names["transforms"], "readerFormat": names["firmware"][1]}
        # The files of firmware 1 alone have no use for the transform, which would be an error.
        draw_before_and_after(**options, onUnfilled="ignore").savefig("before-after.png", dpi=160)
        for picture in ("broken.png", "repaired.png", "before-after.png"):
            store(picture, DOCS / "pictures")
        photograph_report("report.png")
        store("report.png", DOCS)


if __name__ == "__main__":
    main()
