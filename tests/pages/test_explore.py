"""The blocks of docs/changes.md run, and print what the page says."""

from __future__ import annotations

import shlex
from collections.abc import Callable
from pathlib import Path

import pytest
from matplotlib import pyplot

from tests.command import Ran
from tests.pages.manual import DOCS, blocks, run_examples


def test_the_blocks_run(pbio: Callable[..., Ran], tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    pyplot.switch_backend("agg")
    names = run_examples(blocks(DOCS / "changes.md"))
    pyplot.close("all")
    (_, command), (_, shown) = blocks(DOCS / "changes.md", "A report to share")
    assert pbio(*shlex.split(command)[1:]).out == shown
    reference = (DOCS / "reference" / "changes.md").read_text(encoding="utf-8")
    for part in ("versions", "changes", "readers", "layouts"):
        assert f"| `{'`, `'.join(getattr(names['description'], part).columns)}` |" in reference
