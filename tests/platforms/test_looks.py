"""A look at the first rows leaves its worker to the next query. This runs on each version of Spark."""

import time
from concurrent.futures import ThreadPoolExecutor

import numpy as np
import psutil
import pyarrow as pa
import pytest
from pyspark.errors import IllegalArgumentException

import pbio_spark as pbio
from tests.adapter import setting
from tests.spark.workers import OF_TASKS, find_scan_files, find_workers

ROWS = 2_000_000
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
    frame = on.read.load(table, "pbio", recordsPerBatch=100, filter=slow)  # the whole scan would take an hour
    assert [row.n for row in frame.where("sqrt(n) > 1").take(2)] == [2, 3]


@pytest.mark.more
def test_a_limit_in_one_task_leaves_the_scan_of_another_whole(on, table):
    frame = on.read.load(table, "pbio", recordsPerBatch=1000, maxPartitionBytes="1g")
    few = frame.coalesce(1).where("sqrt(n) > 1").limit(5)
    for both in [few.union(frame), frame.union(few)] * 3:
        assert both.selectExpr("sum(x)").first()[0] == ROWS + 5
    assert not any(map(find_scan_files, psutil.Process().children(recursive=True)))


@pytest.mark.more
@pytest.mark.parametrize("is_columnar", [True, False])
def test_a_scan_that_is_cut_by_mistake_fails_its_task(on, table, is_columnar):
    def say_enough(batches):
        jvm = next(parent for parent in psutil.Process().parents() if parent.name() == "java")
        for path in find_scan_files(jvm):
            with open(path, "r+b") as file:
                file.write(b"E")
        yield from batches

    frame = on.read.load(table, "pbio", recordsPerBatch=10_000, maxPartitionBytes="1g")
    # A worker that cannot pass on its last batch within a second ends itself, which is an error too.
    failure = pytest.raises(Exception, match=r"PBIO_SCAN_CUT|worker exited unexpectedly")
    with setting(on, "spark.pbio.adapter.columnar", is_columnar), failure:
        frame.mapInArrow(say_enough, frame.schema).selectExpr("sum(x)").first()


@pytest.mark.more
@pytest.mark.parametrize("is_columnar", [True, False])
def test_a_look_does_not_wait_for_a_worker_that_stands_still(on, table, is_columnar):
    system, mark = on._jvm.System, f"has.row.{is_columnar}"
    frame = on.read.load(table, "pbio", recordsPerBatch=1000, maxPartitionBytes="1g")
    marks = f"java_method('java.lang.System', 'setProperty', '{mark}', string(n))"
    sleeps = "java_method('java.lang.Thread', 'sleep', 1500L)"
    with setting(on, "spark.pbio.adapter.columnar", is_columnar), ThreadPoolExecutor(1) as pool:
        look = pool.submit(frame.where(f"concat({marks}, {sleeps}) != ''").take, 1)
        while system.getProperty(mark) is None and not look.done():
            time.sleep(0.01)
        (worker,) = filter(find_scan_files, find_workers(OF_TASKS))
        worker.suspend()
        try:
            assert [row.n for row in look.result(timeout=60)] == [0]
        finally:
            worker.resume()
    assert frame.selectExpr("sum(x)").first()[0] == ROWS


@pytest.mark.parametrize("duration", ["soon", "-1", "1.5h", ""])
def test_the_time_to_keep_workers_is_checked(on, table, duration):
    refusal = pytest.raises(IllegalArgumentException, match=r"PBIO_BAD_OPTION.*keepWorkers must be a time")
    with setting(on, "spark.pbio.adapter.keepWorkers", duration), refusal:
        on.read.load(table, "pbio")
