"""The blocks of docs/c-logs.md run in their order."""

from __future__ import annotations

import os
import re
import subprocess
import sys
from itertools import pairwise
from pathlib import Path

import pytest

from tests.c.compilers import needed
from tests.pages.manual import run_examples
from tests.test_layers import ROOT


@pytest.mark.more
def test_the_blocks_run(spark, tmp_path, monkeypatch) -> None:
    needed("cc")
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("PATH", f"{Path(sys.executable).parent}{os.pathsep}{os.environ['PATH']}")
    page = (ROOT / "docs" / "c-logs.md").read_text(encoding="utf-8")
    page = page.partition("## PX4 flight logs")[0]  # tests/c/test_ulog.py runs the rest
    blocks = re.findall(r"```(\w*)\n(.*?)```", page, re.DOTALL)
    assert {language for language, _ in blocks} == {"c", "sh", "python", "text"}
    names = {}
    for (language, text), following in pairwise([*blocks, ("", "")]):
        if language == "c":
            Path(text.split()[1]).write_text(text)
        elif language == "sh":
            ran = subprocess.run(["sh", "-ec", text], capture_output=True, text=True, check=False)
            assert (ran.returncode, ran.stderr) == (0, "")
            assert following == ("text", ran.stdout)
        elif language == "python":  # Spark's processes have another working directory
            example = re.sub(r'"(?=logs/|v1\.h|fleet\.h|uploads|checkpoint"|samples")', f'"{tmp_path}/', text)
            run_examples([(language, example), following], names)
