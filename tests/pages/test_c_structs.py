"""The blocks of docs/c-logs.md run in their order."""

from __future__ import annotations

import os
import re
import subprocess
import sys
from pathlib import Path

from tests.c.compilers import needed
from tests.c.logs import ubx_log
from tests.test_layers import ROOT


def test_the_blocks_run(spark, tmp_path, monkeypatch) -> None:
    needed("cc")
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("PATH", f"{Path(sys.executable).parent}{os.pathsep}{os.environ['PATH']}")
    page = (ROOT / "docs" / "c-logs.md").read_text(encoding="utf-8")
    page = re.sub(r"(?s)## PX4 flight logs.*?\n## ", "", page)  # tests/c/test_ulog.py runs these
    blocks = re.findall(r"```(\w*)\n(.*?)```", page, re.DOTALL)
    assert {language for language, _ in blocks} == {"c", "sh", "python"}
    Path("gps.log").write_bytes(b"$GPTXT*00\r\n" + ubx_log(3))
    names = {"spark": spark}
    for language, text in blocks:
        if language == "c":
            Path(text.split()[1]).write_text(text)
        elif language == "sh":
            ran = subprocess.run(["sh", "-ec", text], capture_output=True, text=True, check=False)
            assert (ran.returncode, ran.stderr) == (0, "")
            assert "# " + ran.stdout.splitlines()[-1] == text.splitlines()[-1]
        else:  # Spark's processes have another working directory
            exec(re.sub(r'"(?=logs/|v1\.h)', f'"{tmp_path}/', text), names)
    assert names["positions"]["lat"].to_pylist() == [0, 1, 2]
