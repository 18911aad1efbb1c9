"""A sequence of jobs gives with kept workers what it gives with new workers for each step."""

import shutil
from contextlib import suppress
from pathlib import Path

import psutil
import pytest

import pbio_spark as pbio
from tests.adapter import adapter
from tests.parity.sequences import CreateSpace, Evolve, Job, Outcome, Version, draw_sequence, read_stored
from tests.selection import LONG, sample

pytestmark = pytest.mark.more


def find_pooled(spark):
    """Return the daemons of the session's JVM, and the workers that they have forked."""
    daemons, workers = [], []
    for process in psutil.Process(spark.sparkContext._gateway.proc.pid).children(recursive=True):
        with suppress(psutil.Error):
            command = process.cmdline()
            if "pyspark.daemon" in command:
                (workers if process.parent().cmdline() == command else daemons).append(process)
    return daemons, workers


def find_notes(spark, pattern):
    """Return what matches a pattern in the local folder that Spark has given to its Python processes."""
    daemons, _ = find_pooled(spark)
    folders = {daemon.environ()["SPARK_LOCAL_DIRS"].split(",")[0] for daemon in daemons}
    return [path for folder in folders for path in Path(folder).glob(pattern)]


def forget(spark):
    """End the session's workers, and remove the notes of its jobs."""
    _, workers = find_pooled(spark)
    for worker in workers:
        with suppress(psutil.NoSuchProcess):
            worker.kill()
    _, alive = psutil.wait_procs(workers, timeout=60)
    assert not alive
    for folder in find_notes(spark, "pbio-streams-*") + find_notes(spark, "pbio-batches-*"):
        shutil.rmtree(folder)


def run_step(spark, root, number, step):
    """Return the outcome of a step. Its number gives the rows that it writes their values."""
    if isinstance(step, Job):
        return step.run(spark, root, number)
    try:
        step.run(root, number)
    except pbio.PbioError as error:
        return Outcome(error.code)
    return Outcome()


def run_sequence(spark, root, steps, *, keeps_workers):
    """Yield the outcome of each step, and the data that is stored after it."""
    root.mkdir()
    forget(spark)
    has_reused = False
    for number, step in enumerate(steps):
        if not keeps_workers:
            forget(spark)
        before = set(find_pooled(spark)[1])
        try:
            result = run_step(spark, root, number, step), read_stored(root)
        except Exception as error:
            error.add_note(describe(steps, number))
            raise
        has_reused |= not before.isdisjoint(find_pooled(spark)[1])
        yield result
    assert has_reused == keeps_workers


def describe(steps, marked=None):
    """Return a line for each step."""
    return "\n".join(f"{'>' if number == marked else ' '}{number:3} {step!r}" for number, step in enumerate(steps))


def compare(spark, tmp_path, steps):
    """Assert that both kinds of workers give the same, and that enough jobs have delivered rows for that to matter."""
    kept = list(run_sequence(spark, tmp_path / "kept", steps, keeps_workers=True))
    for number, new in enumerate(run_sequence(spark, tmp_path / "new", steps, keeps_workers=False)):
        assert kept[number] == new, f"kept and new workers differ at the marked step:\n{describe(steps, number)}"
    delivered = [
        outcome.error is None and (bool(outcome.rows) or stored != kept[number - 1][1])
        for number, (step, (outcome, stored)) in enumerate(zip(steps, kept, strict=True))
        if isinstance(step, Job)
    ]
    errors = {number: outcome.error for number, (outcome, _) in enumerate(kept) if outcome.error}
    assert sum(delivered) > len(delivered) / 2, f"too few jobs delivered rows; {errors=}\n{describe(steps)}"


@pytest.mark.parametrize("seed", sample([702, *range(32 if LONG else 8)], in_ci=1))
def test_kept_workers_give_what_new_ones_give(spark, tmp_path, seed):
    """Run every fourth seed without the adapter.

    The first seed fails on release 1.7.0, since it restarts a stream after its channel has moved to °C. Choose another
    such seed if you change what is drawn.
    """
    with adapter(spark, seed % 4 != 3):
        compare(spark, tmp_path, draw_sequence(seed, jobs=10))


def test_a_batch_write_keeps_no_version_from_the_one_before(spark, tmp_path):
    write = Job(Version().list_columns(), "sensors")
    steps = [CreateSpace(Version()), write, Evolve("sensors", Version().evolve("unit")), write]
    with adapter(spark, True):
        kept = list(run_sequence(spark, tmp_path / "kept", steps, keeps_workers=True))
    assert [outcome.error for outcome, _ in kept] == [None] * 3 + ["PBIO_REJECTED"]
    assert kept[3][1] == kept[2][1]
