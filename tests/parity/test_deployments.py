"""A sample of the statements in each deployment; `make test-sparks` runs all. And what only we do in any of them."""

import pyspark
import pytest

import pbio_spark as pbio
from pbio_spark.spark.adapter import guards
from pbio_spark.tables.options.session import SETTINGS
from tests.conftest import ROOT
from tests.platforms.sparks import run_tests

SAMPLE = ("saveAsTable, overwrite by its first column", "CREATE OR REPLACE with its own rows")


@pytest.mark.parametrize("deployment", ["hive", "extension", "connect"])
@pytest.mark.release
@pytest.mark.spark
def test_a_sample_of_the_statements(deployment):
    tests = [f"tests/parity/test_operations.py::test_with_the_adapter[{name}]" for name in SAMPLE]
    ran = run_tests(pyspark.__version__, *tests, deployment=deployment, capture_output=True, text=True)
    assert f"{len(SAMPLE)} passed" in ran.stdout, ran.stdout[-4000:]


def test_a_spark_that_was_not_tested_replaces_no_table(tmp_path, monkeypatch):
    question = {"kind": "replace", "source": "pbio", "options": {"path": str(tmp_path)}, "reads": []}
    assert guards.answer(question) is None
    monkeypatch.setattr(guards, "VERSION", (5, 0))
    with pytest.raises(pbio.PbioError, match="not tested on this version"):
        guards.answer(question)


def test_the_page_names_each_setting():
    page = (ROOT / "docs" / "reference" / "spark.md").read_text(encoding="utf-8")
    assert [setting for setting in SETTINGS.values() if f"`{setting}`" not in page] == []
