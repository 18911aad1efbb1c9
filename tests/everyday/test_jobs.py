"""With default settings a right job passes without a warning. One that leaves a unit open follows its first hint."""

from pathlib import Path

import pytest
from pyspark.errors import PySparkException
from pyspark.sql import DataFrame

import pbio_spark as pbio
from tests.everyday.jobs import RIGHT, WITH_OPEN_UNIT
from tests.everyday.runs import ParquetRun, Run
from tests.hints.following import find_first_remedy

pytestmark = [pytest.mark.more, pytest.mark.spark]


@pytest.fixture
def run(on, tmp_path):
    return Run(on, tmp_path)


def read_written(folder):
    """The rows of a folder, in the last version that has records."""
    written = [row for row in pbio.describe(folder).versions if row["records"]]
    return pbio.read_arrow(folder, readerFormat=written[-1]["format_id"]).to_pylist()


def to_rows(result):
    """The rows of a frame, a folder or a list, in one order and with rounded numbers."""
    if isinstance(result, Path):
        result = read_written(result)
    elif isinstance(result, DataFrame):
        result = [row.asDict(recursive=True) for row in result.collect()]
    rounded = ({k: round(v, 9) if isinstance(v, float) else v for k, v in sorted(row.items())} for row in result)
    return sorted(rounded, key=repr)


def check(job, run, caplog):
    result = job.code(run)
    assert caplog.messages == []
    expected = job.expected or job.code(ParquetRun(run.spark, run.folder))
    assert to_rows(result) == to_rows(expected) != []


@pytest.mark.parametrize("name", RIGHT)
def test_a_right_job_is_silent(name, run, caplog):
    check(RIGHT[name], run, caplog)


@pytest.mark.parametrize("name", WITH_OPEN_UNIT)
def test_a_job_that_selects_two_meanings_needs_the_first_hint(name, run, caplog):
    with pytest.raises((PySparkException, pbio.PbioError), match="PBIO_TWO_MEANINGS") as caught:
        check(WITH_OPEN_UNIT[name], run, caplog)
    run.pasted = find_first_remedy(caught.value)
    caplog.clear()
    check(WITH_OPEN_UNIT[name], run, caplog)
