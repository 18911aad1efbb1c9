"""The page about channels: its examples and commands run, in their order."""

from __future__ import annotations

import re
import shlex
from collections.abc import Callable
from pathlib import Path

import pytest
from pyspark.sql import SparkSession

from tests.channels.live.conftest import runtime  # noqa: F401
from tests.command import Ran
from tests.pages.manual import DOCS, EXAMPLES


@pytest.mark.spark
@pytest.mark.parametrize("folder", [DOCS, EXAMPLES], ids=["page", "examples"])
def test_every_example_and_every_command_of_the_page_runs(
    folder: Path, pbio: Callable[..., Ran], spark: SparkSession, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    text = (folder / "channels.md").read_text(encoding="utf-8")
    blocks = re.findall(r"^```(\w+)\n(.*?)^```$", text, re.DOTALL | re.MULTILINE)
    assert {language for language, _ in blocks} == {"python", "bash"}
    names: dict[str, object] = {"spark": spark}
    for language, block in blocks:
        if language == "python":
            # Spark's processes work in another folder.
            exec(
                compile(block.replace("build/space", f"{tmp_path}/build/space"), "channels.md", "exec"),
                names,
            )
            continue
        for command in block.splitlines():
            assert pbio(*shlex.split(command, comments=True)[1:]).code == 0, command
