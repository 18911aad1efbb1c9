"""The notebooks run and give the stored output; `make notebooks` stores the present output."""

from __future__ import annotations

import os
import re
import sys
from base64 import b64decode, b64encode
from io import BytesIO
from pathlib import Path
from textwrap import dedent
from typing import Any

import pytest
from jupyter_client.manager import AsyncKernelManager
from nbclient import NotebookClient
from nbformat import NotebookNode, read, write
from nbformat.v4 import new_code_cell, new_notebook
from PIL import Image

from tests.selection import sample
from tests.test_layers import ROOT

NOTEBOOKS = sorted((ROOT / "notebooks").glob("*.ipynb"))

CHECKS = {
    "01-evolving-formats": {
        "repaired = ": "assert daily.shape == (184, 12) and (daily.diff().iloc[1:].abs() < 3).all(axis=None)",
        "def read(": """
            import pytest
            with pytest.raises(Exception, match="PBIO_REJECTED"):
                read(readerFormat="weather@3", mismatchThreshold=0).collect()
            """,
    },
    "04-from-a-simulation": {
        "SCALARS = ": """
            total = energy["moving"] + energy["field_energy"]
            assert abs(total / total[0] - 1).max() < 0.05
            assert energy["field_energy"].max() > 20 * energy["field_energy"][0]
            """,
        "fast = opened": "assert 20 < fast.count() < 200",
    },
    "05-over-the-network": {"client.recv(1)": 'assert answer == b""'},
}
"""What stored text does not show: by notebook and by a piece of one of its cells, code that runs after that cell."""


class KernelManager(AsyncKernelManager):
    """Starts the Python that runs this, whatever kernels are installed for others."""

    def format_kernel_cmd(self, extra_arguments: list[str] | None = None) -> list[str]:
        return [sys.executable, "-m", "ipykernel_launcher", "-f", self.connection_file, *(extra_arguments or ())]


def execute(path: Path) -> NotebookNode:
    """The notebook with what its cells show. Raises `CellExecutionError` for a cell that fails."""
    notebook = read(path, as_version=4)
    cells = list(notebook.cells)
    for piece, check in CHECKS.get(path.stem, {}).items():
        [place] = [place for place, cell in enumerate(notebook.cells) if piece in cell.source]
        notebook.cells.insert(place + 1, new_code_cell(dedent(check)))
    client = NotebookClient(
        notebook,
        timeout=None,
        kernel_manager_class=KernelManager,
        coalesce_streams=True,
        resources={"metadata": {"path": str(path.parent)}},
    )
    environment = {"PYTHONPATH": str(ROOT), "PYSPARK_PYTHON": sys.executable, "SPARK_CONF_DIR": str(ROOT / "conf")}
    client.execute(env={**os.environ, **environment})
    notebook.cells = cells
    for count, cell in enumerate((cell for cell in cells if cell.cell_type == "code"), 1):
        cell.metadata, cell.execution_count = {}, count
        # What Spark logs is not the notebook's.
        cell.outputs = [output for output in cell.outputs if output.get("name") != "stderr"]
        for output in cell.outputs:
            if "execution_count" in output:
                output.execution_count = count
            if "image/png" in output.get("data", ()):
                output.data["image/png"] = with_fewer_colours(output.data["image/png"])
    notebook.metadata.language_info = {"name": "python"}
    return notebook


def with_fewer_colours(png: str) -> str:
    """A picture in base64, as a smaller one."""
    picture, smaller = Image.open(BytesIO(b64decode(png))).convert("RGB"), BytesIO()
    picture.quantize(method=Image.Quantize.MAXCOVERAGE, dither=Image.Dither.NONE).save(smaller, "png", optimize=True)
    return b64encode(smaller.getvalue()).decode()


def shown(notebook: NotebookNode) -> list[list[str]]:
    """The text and the reports that the cells show; of pictures, that there is one."""
    return [[_shown(output) for output in cell.get("outputs", [])] for cell in notebook.cells]


def _shown(output: Any) -> str:
    if output.output_type == "stream":
        return str(output.text)
    if 'class="pbio ' in output.data.get("text/html", ""):  # that of pandas differs between its versions
        return str(output.data["text/html"])
    return "a picture" if "image/png" in output.data else str(output.data["text/plain"])


@pytest.mark.spark
@pytest.mark.parametrize("path", sample(NOTEBOOKS, in_ci=1), ids=lambda path: path.stem)
@pytest.mark.more
def test_notebooks_run_and_show_what_they_are_stored_with(path: Path) -> None:
    assert shown(execute(path)) == shown(read(path, as_version=4)), "`make notebooks` stores what they show now"


def test_notebooks_name_their_requirements_and_keep_checks_out_of_sight() -> None:
    assert CHECKS.keys() <= {path.stem for path in NOTEBOOKS}
    for path in NOTEBOOKS:
        first, *others = (cell.source for cell in read(path, as_version=4).cells)
        assert "(../README.md#install)" in first
        assert [source for source in others if re.search(r"\bassert\b|PYSPARK_PYTHON|SparkSession", source)] == []


@pytest.mark.more
def test_a_plot_is_shown_once_however_the_cell_ends(tmp_path):
    setup = "import pbio_spark as pbio, pyarrow; pbio.write(pyarrow.table({'n': [1, 2]}), 'counts')"
    plot = "pbio.explore.values_plot('counts', 'n')"
    cells = (setup, plot, f"{plot};", f"figure = {plot}", "figure", "pbio.explore.lineage_plot('counts')")
    notebook = new_notebook(cells=list(map(new_code_cell, cells)))
    NotebookClient(notebook, kernel_manager_class=KernelManager, resources={"metadata": {"path": tmp_path}}).execute()
    pictures = [sum("image/png" in output.get("data", ()) for output in cell.outputs) for cell in notebook.cells]
    assert pictures == [0, 1, 1, 1, 1, 1]


if __name__ == "__main__":
    for notebook in map(Path, sys.argv[1:] or NOTEBOOKS):
        write(execute(notebook), notebook)
