"""No job gives a value that the stored programs of a drawn history contradict."""

from random import Random

import pytest

from tests.evolution.hard_jobs import JOBS, HardJobs
from tests.selection import LONG, sample

QUICK_SEEDS = range(8)
"""These take every job. The others read each version and draw one more job, since jobs compile kernels."""


def assert_right(jobs, results):
    for result in results:
        assert not result.error, f"{result.label}\n{jobs.history}"
        assert result.rows
        assert not jobs.list_wrong(result), str(jobs.history)


@pytest.fixture(autouse=True)
def quiet(caplog):
    caplog.set_level("ERROR", "pbio_spark")  # warnings would bury the report


@pytest.mark.parametrize("seed", sample(range(2000) if LONG else QUICK_SEEDS, in_ci=4))
def test_jobs_give_what_the_steps_give(tmp_path, seed):
    jobs = HardJobs(tmp_path, seed)
    for job in JOBS if seed in QUICK_SEEDS else (JOBS[0], Random(seed).choice(JOBS[1:])):
        assert_right(jobs, getattr(jobs, job)())


@pytest.mark.parametrize("seed", sample(range(20 if LONG else 2), in_ci=1))
def test_spark_gives_what_the_steps_give(tmp_path, spark, seed):
    jobs = HardJobs(tmp_path, seed)
    assert_right(jobs, jobs.read_in_spark(spark))


@pytest.mark.release
def test_few_reads_that_name_their_version_are_in_doubt(tmp_path):
    seeds = range(2000 if LONG else 100)
    reads = [read for seed in seeds for read in HardJobs(tmp_path / str(seed), seed).read_versions()]
    assert sum(read.is_doubted for read in reads) < 0.02 * len(reads)
