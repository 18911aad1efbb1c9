"""The examples of docs/bp5.md run, and print what the page says."""

from __future__ import annotations

import re
import shlex
from pathlib import Path

import pytest
from typer.testing import CliRunner

from pbio_spark.cli.bp5 import app
from tests.pages.guides import blocks_in_folder
from tests.pages.manual import code, run_examples


@pytest.mark.spark
@pytest.mark.usefixtures("spark")
def test_the_examples_run(tmp_path: Path) -> None:
    run_examples(blocks_in_folder(tmp_path, "bp5.md"))
    commands = code("bp5.md", "sh").replace("build/", f"{tmp_path}/")
    for command in re.findall(r"^pbio bp5 (.*)$", commands, re.MULTILINE):
        ran = CliRunner().invoke(app, shlex.split(command, comments=True))
        assert (ran.exit_code, bool(ran.stdout)) == (0, True), command
