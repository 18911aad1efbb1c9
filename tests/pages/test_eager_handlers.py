"""The page about eager handlers: its recipes run, each one in a space of its own."""

from __future__ import annotations

import re
import time
from pathlib import Path
from typing import Any

import pytest
from pyspark.sql import SparkSession

from tests.pages.manual import DOCS, EXAMPLES, run_examples


def read_recipes(page: Path) -> dict[str, str]:
    """By its title, each recipe after the start of its page."""
    above, _, below = page.read_text(encoding="utf-8").partition("\n## Recipes\n")
    found = re.findall(r"^### (.*?)\n(.*?)(?=^### |\Z)", below, re.DOTALL | re.MULTILINE)
    recipes = {title: text for title, text in found if "```python" in text}
    assert all("assert " in examples(text) or "```text" in text for text in recipes.values())
    return {title: above + text for title, text in recipes.items()}


def examples(text: str) -> str:
    return "".join(re.findall(r"^```python\n(.*?)^```$", text, re.DOTALL | re.MULTILINE))


def run_recipe(text: str) -> dict[str, Any]:
    return run_examples(re.findall(r"^```(\w+)\n(.*?)^```$", text, re.DOTALL | re.MULTILINE))


RECIPES = read_recipes(DOCS / "code.md") | read_recipes(EXAMPLES / "eager-handlers.md")
SPARK = "From Spark"


@pytest.mark.more
@pytest.mark.parametrize("name", [name for name in RECIPES if name != SPARK])
def test_a_recipe_of_the_page_runs(name: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    run_recipe(RECIPES[name])


@pytest.mark.more
@pytest.mark.spark
def test_the_recipe_for_spark_runs(spark: SparkSession, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr("pbio_spark.spark_session", lambda: spark)
    # Spark's processes work in another folder.
    names = run_recipe(RECIPES[SPARK].replace("build/eager", f"{tmp_path}/build/eager"))
    while [info.name for info in names["space"].channels()] != ["stocks"]:  # the code goes with the query
        time.sleep(0.05)


def test_the_page_has_all_recipes() -> None:
    assert len(RECIPES) == 12
