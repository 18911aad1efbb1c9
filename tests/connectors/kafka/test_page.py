"""The page about Kafka runs, from its first line to its last, against a fresh set of topics."""

from __future__ import annotations

import re
import shlex
import subprocess
import sys
from pathlib import Path

import pytest
from pyspark.sql import SparkSession

from tests.conftest import ROOT
from tests.connectors.kafka.test_store import make
from tests.pages.manual import DOCS, EXAMPLES, assert_shown, blocks

pytestmark = [pytest.mark.more, pytest.mark.spark]


@pytest.mark.release
@pytest.mark.parametrize(("folder", "archived"), [(DOCS, 2), (EXAMPLES, 4)], ids=["page", "examples"])
def test_the_page_runs(
    folder: Path,
    archived: int,
    kafka_spark: SparkSession,
    broker: str,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
) -> None:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr("pbio_spark.spark_session", lambda builder: kafka_spark)
    page = (folder / "kafka.md").read_text(encoding="utf-8").replace("localhost:9092", broker)
    made = re.search(r"with the topics (.*?); create", page, re.DOTALL)
    assert made is not None
    for topic in re.findall(r"`(\w+)`", made[1]):
        make(broker, topic)
    code = "".join(re.findall(r"^```python\n(.*?)^```$", page, re.DOTALL | re.MULTILINE))
    exec(compile(code, "kafka.md", "exec"), {"spark": kafka_spark})
    said = capsys.readouterr().out
    for line in re.findall(r"^print\(.*?  # (.*)$", code, re.MULTILINE):
        assert line in said
    error = " ".join(re.sub(r"^#", "", line).strip() for line in re.findall(r"^#.*$", code, re.MULTILINE))
    assert error in " ".join(said.split())

    verbs = [line for line in page.splitlines() if line.startswith("pbio space ")]
    assert len(verbs) == 2
    for line, out in zip(verbs, ("high: events relayed: 1", f"loads: events archived: {archived}"), strict=True):
        main = [sys.executable, "-c", "from pbio_spark.cli import main; main()", *shlex.split(line)[1:]]
        environment = {"PYTHONPATH": str(ROOT)}
        ran = subprocess.run(main, capture_output=True, text=True, env={**__import__("os").environ, **environment})
        assert ran.stdout.strip() == out, ran.stderr
        said += ran.stdout
    if folder == DOCS:
        assert_shown(said, "".join(text for language, text in blocks(DOCS / "kafka.md") if language == "text"))
