"""A look at the first rows leaves its worker to the next query. This runs on each version of Spark."""

import numpy as np
import pyarrow as pa
import pytest
from pyspark.errors import IllegalArgumentException

import pbio_spark as pbio
from tests.adapter import setting
from tests.spark.workers import OF_TASKS, find_workers

ROWS = 500_000
LOOKS = {
    "take": (lambda frame: frame, [0, 1, 2]),
    "pushed": (lambda frame: frame.where("n > 9"), [10, 11, 12]),
    "not pushed": (lambda frame: frame.where("sqrt(n) > 10"), [101, 102, 103]),
    "file names": (lambda frame: frame.where("input_file_name() != ''"), [0, 1, 2]),
    "two scans in a task": (lambda frame: frame.union(frame).coalesce(1).where("sqrt(n) > 1"), [2, 3, 4]),
    "into Python": (lambda frame: frame.mapInArrow(lambda batches: batches, frame.schema), [0, 1, 2]),
}


@pytest.fixture(scope="module")
def table(tmp_path_factory):
    folder = str(tmp_path_factory.mktemp("looks") / "table")
    pbio.write(pa.table({"n": np.arange(ROWS), "x": np.ones(ROWS)}), folder)
    return folder


@pytest.mark.more
@pytest.mark.parametrize(("name", "is_columnar"), [*((name, True) for name in LOOKS), ("not pushed", False)])
def test_a_look_keeps_its_worker(on, table, name, is_columnar):
    look, expected = LOOKS[name]
    frame = on.read.load(table, "pbio", recordsPerBatch=1000, maxPartitionBytes="1g")
    assert frame.selectExpr("sum(x)").first()[0] == ROWS
    before = find_workers(OF_TASKS)
    assert before
    with setting(on, "spark.pbio.adapter.columnar", is_columnar):
        assert [row.n for row in look(frame).take(3)] == expected
    assert frame.selectExpr("sum(x)").first()[0] == ROWS
    assert find_workers(OF_TASKS) == before


@pytest.mark.more
def test_a_look_does_not_wait_for_a_scan_that_finds_no_more_rows(on, table):
    slow = """#include <math.h>
    {
        int i; double sum = 0;
        if (input.n < 20000) return 1;
        for (i = 0; i < 99999; i++) sum += sin(i + input.n);
        return sum > 9;
    }"""
    frame = on.read.load(table, "pbio", recordsPerBatch=100, filter=slow)  # the whole scan would take ten minutes
    assert [row.n for row in frame.where("sqrt(n) > 1").take(2)] == [2, 3]


@pytest.mark.parametrize("time", ["soon", "-1", "1.5h", ""])
def test_the_time_to_keep_workers_is_checked(on, table, time):
    refusal = pytest.raises(IllegalArgumentException, match=r"PBIO_BAD_OPTION.*keepWorkers must be a time")
    with setting(on, "spark.pbio.adapter.keepWorkers", time), refusal:
        on.read.load(table, "pbio")
