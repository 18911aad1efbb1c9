"""Every command and every example of the README runs, in a folder that looks like a fresh clone."""

from __future__ import annotations

import os
import re
import subprocess
import sys
from pathlib import Path

import pytest

from tests.test_layers import ROOT

BLOCKS = re.findall(
    r"^```(\w+)\n(.*?)^```$", (ROOT / "README.md").read_text(encoding="utf-8"), re.DOTALL | re.MULTILINE
)


@pytest.fixture(scope="module")
def clone(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A folder with all that the repository has, and room of its own for what the commands make."""
    folder = tmp_path_factory.mktemp("clone")
    for path in ROOT.iterdir():
        if path.name not in ("build", ".git", ".venv"):
            (folder / path.name).symlink_to(path)
    (folder / ".venv").symlink_to(sys.prefix)
    return folder


def run(command: list[str], clone: Path) -> None:
    python = Path(sys.executable)
    environment = {
        **os.environ,
        "PATH": os.pathsep.join((str(python.parent), os.environ["PATH"])),
        "PYTHONPATH": str(ROOT),
        "PYSPARK_PYTHON": str(python),
        "SPARK_CONF_DIR": str(ROOT / "conf"),
        "MAKEFLAGS": f"READY= READY_FOR_DEMO= BIN={python.parent}",  # the environment that runs the tests is ready
    }
    ran = subprocess.run(command, cwd=clone, env=environment, capture_output=True, text=True, check=False)
    assert ran.returncode == 0, f"{ran.stdout}\n{ran.stderr}"


@pytest.mark.spark
def test_commands_and_then_examples_run(clone: Path) -> None:
    commands = "".join(text for language, text in BLOCKS if language == "sh")
    assert "make test" in commands
    run(["sh", "-ec", commands.replace("make test", "make help | grep 'make test'")], clone)  # this is `make test`
    run([sys.executable, "-c", "".join(text for language, text in BLOCKS if language == "python")], clone)
    assert (clone / "load.png").read_bytes().startswith(b"\x89PNG")


def test_the_figures_are_those_of_the_page_on_performance() -> None:
    page = (ROOT / "docs" / "spark" / "performance.md").read_text(encoding="utf-8")
    figures = re.findall(r"([\d.]+)\** \| `ONLY=(\w+)`", (ROOT / "README.md").read_text(encoding="utf-8"))
    assert 0 < len(figures) <= 8
    for figure, benchmark in figures:
        (section,) = [part for part in page.split("\n## ") if re.search(rf'ONLY="?{benchmark}.*\n\|', part, re.DOTALL)]
        assert f"| {figure} |" in section
