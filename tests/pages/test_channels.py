"""The page about channels: its examples and commands run, in their order."""

from __future__ import annotations

import shlex
from collections.abc import Callable
from itertools import groupby
from pathlib import Path

import pytest
from pyspark.sql import SparkSession

from tests.channels.live.conftest import runtime  # noqa: F401
from tests.command import Ran
from tests.pages.manual import DOCS, EXAMPLES, blocks, run_examples


@pytest.mark.more
@pytest.mark.spark
@pytest.mark.parametrize("folder", [DOCS, EXAMPLES], ids=["page", "examples"])
def test_every_example_and_every_command_of_the_page_runs(
    folder: Path, pbio: Callable[..., Ran], spark: SparkSession, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr("pbio_spark.spark_session", lambda: spark)
    # Spark's processes work in another folder.
    found = [
        (language, block.replace("build/space", f"{tmp_path}/build/space"))
        for language, block in blocks(folder / "channels.md")
    ]
    assert {language for language, _ in found} - {"text"} == {"python", "bash"}
    names: dict[str, object] = {} if folder == DOCS else {"spark": spark}
    for is_shell, group in groupby(found, key=lambda block: block[0] == "bash"):
        if is_shell:
            for command in "".join(block for _, block in group).splitlines():
                assert pbio(*shlex.split(command, comments=True)[1:]).code == 0, command
        elif folder == DOCS:
            run_examples(list(group), names)
        else:  # the longer scenario checks itself with assertions
            exec("".join(block for _, block in group), names)
