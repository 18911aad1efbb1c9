"""After any jobs, every reader gets the true quantities, or a write has failed or warned."""

import shutil
from collections import Counter
from functools import partial

import pytest

from tests.evolution.jobs import ERRORS, LANDING, TABLE, Pipeline
from tests.selection import LONG


def play(pipeline, run, steps=10):
    """`run` says whether a job was silent, warned or failed. What a job has warned of is undone."""
    for _ in range(steps):
        name, kind = LANDING, pipeline.random.random()
        if kind < 0.25:
            pipeline.send()
        elif kind < 0.35:
            pipeline.expire(name := pipeline.random.choice([LANDING, TABLE]))
        else:
            job, folders = pipeline.draw_job(), dict(pipeline.folders)
            name, backup = job.target, shutil.copytree(pipeline.root, f"{pipeline.root}-{len(pipeline.log)}")
            pipeline.log.append(outcome := run(pipeline, job))
            assert not (job.names_version and outcome == "warned"), "\n".join(map(str, pipeline.log))
            if outcome == "warned":
                shutil.rmtree(pipeline.root)
                shutil.move(backup, pipeline.root)
                pipeline.folders = folders
        if faults := pipeline.find_faults(name):
            pytest.fail("\n".join(map(str, (*pipeline.log, *faults.items()))), pytrace=False)


@pytest.fixture(scope="module")
def outcomes():
    yield (counts := Counter())
    print("", *(f"{kind}, {outcome}: {count}" for (kind, outcome), count in sorted(counts.items())), sep="\n")


@pytest.fixture
def run(caplog, outcomes):
    def run(pipeline, job, spark=None):
        caplog.clear()
        try:
            pipeline.run(job, spark)
        except ERRORS as error:
            pipeline.log.append(error)
            outcome = "failed"
        else:
            warnings = [record.getMessage() for record in caplog.records if record.name == "pbio_spark.source.write"]
            assert len(warnings) <= 1
            pipeline.log += warnings
            outcome = "warned" if warnings else "silent"
        outcomes["jobs that name a version" if job.names_version else "other jobs", outcome] += 1
        return outcome

    return run


@pytest.mark.parametrize("seed", range(1000) if LONG else [*range(12), 444])
@pytest.mark.essential
def test_meaning_survives_any_jobs(tmp_path, run, seed):
    play(Pipeline(tmp_path / "root", seed), run)


@pytest.mark.parametrize("seed", range(8 if LONG else 2))
def test_meaning_survives_jobs_in_spark(spark, tmp_path, run, seed):
    pipeline = Pipeline(tmp_path / "root", seed, engines=["spark"])
    pipeline.send()
    play(pipeline, partial(run, spark=spark), steps=8)
