"""`make demo` ends on one screen."""

from __future__ import annotations

from pathlib import Path

import pytest
from pyspark.sql import SparkSession

from demo import monitor


@pytest.mark.spark
def test_versions_become_one_table_on_one_screen(
    spark: SparkSession, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr(monitor, "DATA", tmp_path / "demo")
    list(monitor.write_files())
    monitor.show(lambda: spark)
    lines = capsys.readouterr().out.replace(str(tmp_path), "build").splitlines()
    assert 24 <= len(lines) <= 30
    assert max(map(len, lines)) <= 100
    rows = [line.split("|") for line in lines if line.startswith("|monitor-")]
    assert [(row[1][8:12], row[5].strip() == "NULL", row[7].strip() == "NULL") for row in rows] == [
        *[("1998", True, True)] * 3,
        *[("2006", False, True)] * 3,
        *[("2024", False, False)] * 3,
    ]
    assert lines[-3].endswith("MonitoringMsg@2 -> MonitoringMsg@1")
