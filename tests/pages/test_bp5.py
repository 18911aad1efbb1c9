"""The examples of docs/bp5.md run, and print what the page says."""

from __future__ import annotations

import re
import shlex
from pathlib import Path

import pytest
from typer.testing import CliRunner

from pbio_spark.cli.bp5 import app
from tests.test_layers import ROOT


@pytest.mark.spark
@pytest.mark.usefixtures("spark")
def test_the_examples_run(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    page = (ROOT / "docs" / "bp5.md").read_text(encoding="utf-8").replace("build/", f"{tmp_path}/")
    code = "".join(re.findall(r"```python\n(.*?)```", page, re.DOTALL))
    exec(code, {})
    printed = [line for line in capsys.readouterr().out.splitlines() if line and line[0] not in "+|"]
    assert printed == re.findall(r"^print.*  # (.*)$", code, re.MULTILINE)
    for command in re.findall(r"^pbio bp5 (.*)$", page, re.MULTILINE):
        ran = CliRunner().invoke(app, shlex.split(command, comments=True))
        assert (ran.exit_code, bool(ran.stdout)) == (0, True), command
