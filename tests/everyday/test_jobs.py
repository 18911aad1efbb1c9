"""`strict=all` can be left on: it lets right jobs pass, and a doubt's first hint ends it."""

import re
from pathlib import Path

import pytest
from pyspark.errors import PySparkException
from pyspark.sql import DataFrame

import pbio_spark as pbio
from tests.adapter import setting
from tests.everyday.jobs import NAMED, UNNAMED
from tests.everyday.runs import ParquetRun, Run
from tests.hints.following import find_first_remedy

pytestmark = [pytest.mark.more, pytest.mark.spark]
NULL_COLUMN = re.compile("'coupon' is null|lack coupon")


@pytest.fixture
def run(on, tmp_path, monkeypatch):
    monkeypatch.setenv("PBIO_STRICT", "all")
    with setting(on, "spark.pbio.strict", "all"):
        yield Run(on, tmp_path)


def to_rows(result):
    """The rows of a frame, a folder or a list, in one order and with rounded numbers."""
    if isinstance(result, Path):
        result = pbio.scan(result, readerFormat="latest", strict=False).to_arrow().to_pylist()
    elif isinstance(result, DataFrame):
        result = [row.asDict(recursive=True) for row in result.collect()]
    rounded = ({k: round(v, 9) if isinstance(v, float) else v for k, v in sorted(row.items())} for row in result)
    return sorted(rounded, key=repr)


def check(job, run, caplog):
    result = job.code(run)
    assert [message for message in caplog.messages if not NULL_COLUMN.search(message)] == []
    expected = job.expected or job.code(ParquetRun(run.spark, run.folder))
    assert to_rows(result) == to_rows(expected) != []


@pytest.mark.parametrize("name", NAMED)
def test_a_job_that_names_its_version_draws_no_doubt(name, run, caplog):
    check(NAMED[name], run, caplog)


@pytest.mark.parametrize("name", UNNAMED)
def test_the_first_hint_ends_the_doubt_of_another_job(name, run, caplog):
    try:
        check(UNNAMED[name], run, caplog)
    except (PySparkException, pbio.PbioError) as error:
        run.pasted = find_first_remedy(error)
        caplog.clear()
        check(UNNAMED[name], run, caplog)
