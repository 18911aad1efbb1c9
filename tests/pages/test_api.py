"""The examples of the API reference run as they stand, in an empty folder and with their own session."""

from __future__ import annotations

import inspect
import subprocess
import sys
from pathlib import Path

import pytest

import pbio_spark as pbio
from tests.pages.manual import DOCS, blocks


@pytest.mark.more
@pytest.mark.spark
def test_the_examples(tmp_path: Path) -> None:
    examples = [text for _, text in blocks(DOCS / "reference" / "api.md")]
    docstrings = map(inspect.getdoc, (pbio.spark_session, pbio.register, pbio.to_pbio, pbio.from_pbio))
    (tmp_path / "examples.txt").write_text("\n\n".join((*examples, *docstrings)), encoding="utf-8")
    command = [sys.executable, "-m", "doctest", "--fail-fast", "examples.txt"]
    ran = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False)
    assert (len(examples), ran.returncode) == (22, 0), ran.stdout
