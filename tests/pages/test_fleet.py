"""The tutorial prints what it shows, and the first notebook and the pictures have its data."""

from __future__ import annotations

import json
import re
from pathlib import Path

import matplotlib.pyplot as plt
import numpy as np
import pytest
from pyspark.sql import SparkSession

from tests.conftest import ROOT
from tests.pages.manual import DOCS, blocks, run_examples

TUTORIAL = blocks(DOCS / "tutorial.md")
PATH_START = re.compile(r'"(?=(?:fleet|state|table|space)["/])')


@pytest.mark.more
def test_the_tutorial_prints_what_it_shows(on: SparkSession, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    # The shared session has another working directory.
    examples = [(language, PATH_START.sub(f'"{tmp_path}/', text)) for language, text in TUTORIAL]
    try:
        names = run_examples(examples)
    finally:
        on.conf.unset("spark.pbio.strict")
        plt.close("all")

    generated = names["rows"]  # those of the last station
    celsius = generated["temp"].where(names["installed"] > 1, (generated["temp"] - 32) / 1.8)
    repaired = names["repaired"].query("station == 12").sort_values("time")
    np.testing.assert_allclose(repaired["temp"], celsius, atol=0.05)  # the files have one decimal
    np.testing.assert_allclose(repaired["humidity"], generated["humidity"], atol=0.05)
    for picture in ("broken.png", "repaired.png"):
        assert plt.imread(picture).shape[:2] == plt.imread(DOCS / "pictures" / picture).shape[:2]


def test_the_first_notebook_generates_the_data_of_the_tutorial() -> None:
    notebook = json.loads((ROOT / "notebooks" / "01-evolving-formats.ipynb").read_text(encoding="utf-8"))
    _, generator = TUTORIAL[0]
    assert generator.strip() in ["".join(cell["source"]) for cell in notebook["cells"]]
