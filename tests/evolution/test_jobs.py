"""After any jobs on folders and channels, every reader gets the true quantities.

A job is refused, or right and silent, whatever `strict` is. A refused job changes nothing. A job that names its version
in its read and its write is right.
"""

from collections import Counter
from dataclasses import replace

import pytest

from tests.evolution.branches import LASTING_NAMES, Fleet
from tests.evolution.jobs import LANDING, NEW, TABLE, Column, Job, Pipeline
from tests.selection import LONG, sample

THOROUGH_SEEDS = range(3)
"""These run more jobs, and check each with every reader. The others draw one reader, since reads take most time."""


class Referee:
    """It runs the jobs of a pipeline, and fails the test at the first broken promise."""

    def __init__(self, pipeline, outcomes, is_thorough=True, spark=None):
        self.pipeline, self.outcomes, self.is_thorough, self.spark = pipeline, outcomes, is_thorough, spark

    def expect(self, holds, promise):
        if not holds:
            pytest.fail("\n".join(map(str, [*self.pipeline.log, f"BROKEN: {promise}"])), pytrace=False)

    def play(self, jobs):
        """Before each job, the sender may send, and a place may age."""
        pipeline, random = self.pipeline, self.pipeline.random
        for _ in range(jobs):
            while random.random() < 0.45:
                pipeline.send()
            if random.random() < 0.2:
                pipeline.age(name := random.choice([LANDING, TABLE]))
                self.check_place(name)
            self.run(pipeline.draw_job(), strict=random.random() < 0.5)

    def run(self, job, strict):
        """Run a job once, and check its target."""
        pipeline = self.pipeline
        is_right_way = pipeline.is_right_way(job)
        makes_own_table = pipeline.makes_own_table(job)
        may_be_refused = pipeline.exceeds_channel(job)
        stored, restore = pipeline.describe_stored(job.target), pipeline.save()
        report = pipeline.run(job, strict, self.spark)
        kind = "jobs that name a version" if is_right_way else "other jobs"
        self.outcomes[f"{'strict' if strict else 'lenient'} {kind}, {report.outcome}"] += 1

        self.expect(not report.warnings, "a job gets no warning")
        if is_right_way:
            self.expect(report.error is None or may_be_refused, "a job that names its version is not refused")

        if report.error:
            self.expect(pipeline.describe_stored(job.target) == stored, "a refused job leaves its target unchanged")
        elif makes_own_table:
            restore()
        elif job.may_need_hint or job.target == NEW:
            # The step that adds a column takes a number which the sender may need, so no later job builds on it.
            self.check_place(job.target, [job.reader, None] if job.action == "add" else [job.reader])
            restore()
        else:
            self.check_place(job.target)
        return report

    def check_place(self, name, readers=None):
        pipeline, contents = self.pipeline, self.pipeline.places[name]
        if contents.deliveries:
            every = list(contents.list_readers())
            readers = [reader for reader in readers or () if reader in every]  # an export has only its first number
            readers = readers or (every if self.is_thorough else [pipeline.random.choice(every)])
            self.outcomes["reads"] += len(readers)
            faults = pipeline.find_faults(name, readers)
            self.expect(not faults, f"every reader of {name} gets the true quantities: {faults}")


@pytest.fixture(scope="module")
def outcomes():
    """Count what has happened, so that `pytest -s` shows how much of a campaign was refused."""
    yield (counts := Counter())
    print("", *(f"{outcome}: {count}" for outcome, count in sorted(counts.items())), sep="\n")


@pytest.mark.parametrize("seed", sample(range(1000 if LONG else 16), in_ci=6))
def test_meaning_survives_any_jobs(tmp_path, outcomes, seed):
    is_thorough = seed in THOROUGH_SEEDS
    Referee(Pipeline(tmp_path, seed), outcomes, is_thorough).play(jobs=8 if is_thorough else 4)


@pytest.mark.more
@pytest.mark.parametrize("seed", sample(range(8 if LONG else 2), in_ci=1))
def test_meaning_survives_jobs_in_spark(spark, tmp_path, outcomes, seed):
    pipeline = Pipeline(tmp_path, seed, engines=["spark"])
    pipeline.send()
    Referee(pipeline, outcomes, spark=spark).play(jobs=4)


def test_a_history_that_would_leave_the_stored_rows_between_two_versions_is_refused(tmp_path, outcomes):
    first = {"id": Column("id", "int64"), "speed": Column("speed"), "temp": Column("temp", unit="degF")}
    first["count"] = Column("count", "uint16")
    second = first | {"temp": Column("temp", unit="degC"), "count": Column("count", "int64")}
    third = second | {"speed": Column("speed_")}
    pipeline = Pipeline(tmp_path, 0, history=[first, second, third], channels=())
    referee = Referee(pipeline, outcomes)

    copy = Job(LANDING, TABLE, "latest", "polars", "keep", id=1, names_version=False)
    assert referee.run(copy, strict=False).outcome == "silent"
    pipeline.send(1)
    pipeline.send(2)
    report = referee.run(replace(copy, reader="trip@3", engine="arrow", action="double"), strict=False)
    assert report.error.code == "PBIO_HISTORY_CHANGED"


@pytest.mark.parametrize("seed", sample(range(300 if LONG else 8), in_ci=4))
def test_jobs_that_name_types_or_ids_stay_right_across_forks_backfills_and_added_columns(tmp_path, seed):
    steps = list(Fleet(tmp_path, seed, "all", LASTING_NAMES).play(10))
    finished = [step for step in steps if "error" not in step]
    assert finished, steps
    assert [step for step in finished if not step["is_right"]] == [], steps
