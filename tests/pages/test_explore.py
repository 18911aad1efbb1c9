"""The blocks of docs/changes.md run, and print what the page says."""

from __future__ import annotations

import re
import shlex
from collections.abc import Callable
from pathlib import Path

import pytest
from matplotlib import pyplot

from demo.monitor import write_files
from tests.command import Ran
from tests.test_layers import ROOT


def test_the_blocks_run(pbio: Callable[..., Ran], tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    list(write_files())
    pyplot.switch_backend("agg")
    page = (ROOT / "docs" / "changes.md").read_text(encoding="utf-8")
    code, printed = "".join(re.findall(r"```python\n(.*?)```", page, re.DOTALL)), list[str]()
    names = {"print": lambda value: printed.append(str(value))}
    exec(code, names)
    pyplot.close("all")
    assert printed == re.findall(r"^print.*  # (.*)$", code, re.MULTILINE)
    [command] = re.findall(r"^pbio (.*)$", page, re.MULTILINE)
    assert pbio(*shlex.split(command)).out == "report.html: 3 versions, 9 records\n"
    for part in ("versions", "changes", "readers", "layouts"):
        assert f"| `{'`, `'.join(getattr(names['description'], part).columns)}` |" in page
