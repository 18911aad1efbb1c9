"""A user's virtual environment, without the rest of this project."""

from __future__ import annotations

import os
import subprocess
import sys
import sysconfig
from pathlib import Path

PIP = (sys.executable, "-m", "pip", "--disable-pip-version-check")


class Environment:
    """Its commands run in an empty folder."""

    def __init__(self, root: Path) -> None:
        self.root, self.folder = root / "clean", root / "empty"
        self.python, self.pbio = self.root / "bin/python", self.root / "bin/pbio"
        self.folder.mkdir()

    def create(self) -> None:
        """Its dependencies, and Spark, are those of the tests, whose own link to the sources does not count there."""
        self.output(sys.executable, "-m", "venv", "--without-pip", self.root)
        (packages,) = self.root.glob("lib/*/site-packages")
        (packages / "dependencies.pth").write_text(sysconfig.get_paths()["purelib"])

    def pip(self, *arguments: str | Path) -> None:
        """pip sees nothing of the environment of the tests, so it can change nothing there."""
        links = {link: link.read_text() for link in self.root.glob("lib/*/site-packages/dependencies.pth")}
        for link in links:
            link.unlink()
        self.output(*PIP, "--python", self.python, *arguments)
        for link, target in links.items():
            link.write_text(target)

    def run(self, *command: str | Path, **env: str) -> subprocess.CompletedProcess[str]:
        kept = {name: value for name, value in os.environ.items() if name not in ("PYSPARK_PYTHON", "PYTHONPATH")}
        return subprocess.run(command, cwd=self.folder, env={**kept, **env}, capture_output=True, text=True)

    def output(self, *command: str | Path) -> str:
        ran = self.run(*command)
        assert ran.returncode == 0, ran.stderr
        return ran.stdout
