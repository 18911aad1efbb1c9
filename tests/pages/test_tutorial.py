"""From the C logs of two firmwares to a chart: the blocks run in their order, and print what they show."""

from __future__ import annotations

import os
import re
import subprocess
import sys
from pathlib import Path
from typing import Any

import matplotlib.pyplot as plt
import numpy as np
import pytest

from tests.c.compilers import needed
from tests.pages.manual import EXAMPLES


@pytest.mark.more
def test_the_tutorial(spark, tmp_path, monkeypatch) -> None:
    needed("cc"), needed("zstd")
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("PATH", f"{Path(sys.executable).parent}{os.pathsep}{os.environ['PATH']}")
    blocks = re.findall(r"```(\w*)\n(.*?)```", (EXAMPLES / "tutorial.md").read_text(encoding="utf-8"), re.DOTALL)
    assert {language for language, _ in blocks} == {"c", "console", "python"}
    names: dict[str, Any] = {}
    for language, text in blocks:
        if language == "c":
            Path(text.split()[1]).write_text(text)
        elif language == "python":  # Spark's processes have another working directory
            exec(re.sub(r'"(?=logs"|v\d\.h")', f'"{tmp_path}/', text), names)
        for command, shown in re.findall(r"^\$ (.*)\n((?:[^$].*\n)*)", text, re.MULTILINE):
            ran = subprocess.run(["sh", "-c", command], capture_output=True, text=True, check=False)
            assert (ran.returncode, ran.stderr, re.sub(r"\b02\w{22}\b", "ID", ran.stdout)) == (0, "", shown)
    plt.close(names["figure"])
    assert names["spark"] is spark
    assert plt.imread("temperature.png").shape == plt.imread(EXAMPLES / "temperature.png").shape
    minutes = np.arange(6 * 1440)
    celsius = 16 + 6 * (np.sin(minutes / 2500) / 2 - np.cos((minutes - 180) * 6.2832 / 1440))
    drawn = np.array([line.get_ydata() for line in names["axes"].lines])
    np.testing.assert_allclose(drawn, (celsius * 1.8 + 32).reshape(2, 72, 60).mean(axis=2), rtol=1e-5)
