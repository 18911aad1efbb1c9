"""`make test-against RELEASE=commit`: what a release got right stays, and what it refused gives no wrong value now.

The release and this code play the same seeds of `tests.evolution.branches`, with and without `strict=true`. A run is
compared up to its first step that was wrong on the release, or that the release refused and this code does not.

Both also draw the histories of `tests.evolution.hard_steps`. These must get the same IDs and numbers, and each value
that the release gives under `strict=true`, and that the oracle accepts, must stay.

Both run the changes of `tests.evolution.laws` on all types, in all places. These must get the same IDs, and each
value that the release also gives at the top of a record must stay, unless docs/faults.md calls it wrong.

Last, both run the reads of `tests.releases.risky_jobs` under `strict=all`. One that the release refused or doubted, and
that now passes in silence, must give the value of that module's model. Each such job is listed, even if it is right.
"""

import json
import logging
import os
import re
import subprocess
import sys
import tempfile
import uuid
from dataclasses import replace
from itertools import count, product
from pathlib import Path

from packaging.version import Version

ROOT = Path(__file__).parents[2]
STEPS = 10
RISKY = "risky job"
ADDS_DECIMALS = "(long) @ / 100"
CORRECTED = "|".join(
    (
        r".* \+ 0\.5.*; newer",  # a half that rounds
        r"float\d+ to decimal.*; newer.* = None",
        r".*float32(?!.*\(float\)).*(102|104|204) = inf",  # the finite values beyond float32
        r"uint16 to uint32 by \(.*; older: 201",  # a cast that was skipped
        r".* by \$ and \$ \* 2; newer",  # an upgrade that was skipped
    )
)
"""The typed changes whose values releases up to 1.6.0 got wrong even at the top of a record."""


def print_runs(seeds):
    """Print a line for each run, with whichever code the interpreter finds first."""
    import pbio_spark
    from tests.evolution.branches import Fleet

    logging.disable(logging.WARNING)
    name_files_in_order()
    print(Path(pbio_spark.__file__).parents[1], flush=True)
    for seed, strict in product(range(seeds), (False, True)):
        with tempfile.TemporaryDirectory() as folder:
            steps = list(Fleet(Path(folder), seed, strict).play(STEPS))
        print(json.dumps([f"seed {seed}, strict={strict}", steps]), flush=True)
    for seed in range(seeds):
        with tempfile.TemporaryDirectory() as folder:
            for name, step in list_hard_steps(Path(folder), seed):
                print(json.dumps([f"hard history {seed}, {name}", [step]], default=str), flush=True)
    for seed in range(2 * seeds):
        print(json.dumps([f"typed change {seed}", describe_typed_change(seed)]), flush=True)
    logging.disable(logging.NOTSET)  # A warning ends the silence of a risky job.
    logging.getLogger("pbio_spark").addHandler(logging.NullHandler())
    for seed in range(4 * seeds):
        print(json.dumps(describe_risky_job(seed)), flush=True)


def name_files_in_order():
    """Make the random names of written files sort in the order of the writes.

    After a fork, the order of the files decides which branch a number such as `trip@3` means. That is a doubt, but a
    run without `strict` goes on, and would be right only by chance.
    """
    numbers = count()
    uuid.uuid4 = lambda: uuid.UUID(bytes=next(numbers).to_bytes(4) + os.urandom(12))


def describe_risky_job(seed):
    """Return the name of a drawn job, and its value beside that of the model."""
    from tests.evolution.laws.runs import without_compiler
    from tests.releases.risky_jobs import draw_job, to_text

    job = draw_job(seed)
    with without_compiler():
        return f"{RISKY} {seed}, {job}", {"found": job.observe(), "expected": to_text(job.expected)}


def describe_typed_change(seed):
    """Return the IDs and the values of a drawn change, each with whether it counts as right."""
    import pbio_spark
    from tests.evolution.laws.runs import BAD, Run, without_compiler

    is_before_corrections = Version(pbio_spark.__version__) < Version("1.7.0")
    run = Run.draw(seed)
    with without_compiler():
        results = run.observe(strict=True)
        if "refused" in results:
            return {}
        plain = Run(run.change).observe(strict=True)
    values = {"ids": ([format_.id.hex() for format_ in run.evolve()], True)}
    for key, value in results.items():
        if key[-1].isdigit():
            is_usual = value != BAD and value == plain.get(key, "None")
            is_wrong = is_before_corrections and re.match(CORRECTED, f"{run.change}; {key} = {value}")
            values[key] = value, is_usual and not is_wrong
    return values


def list_hard_steps(folder, seed):
    """Give the IDs and numbers of a history, and then each column of each read as one step."""
    from pbio_spark.formats.formats_to_graph import formats_to_history
    from tests.evolution.hard_jobs import HardJobs

    jobs = HardJobs(folder, seed, strict=True)
    yield "numbers", {"is_right": True, "labels": formats_to_history(tuple(jobs.history.formats)).labels}
    for result in (*jobs.read_versions(), *jobs.read_table()):
        for name, binding in result.columns.items():
            is_wrong = result.error or jobs.list_wrong(replace(result, columns={name: binding}))
            values = {id_: row.get(name) for id_, row in sorted(result.rows.items())}
            is_right = not (result.is_doubted or is_wrong or is_undecided(jobs.history))
            step = {"is_right": is_right, "is_refused": result.is_doubted, "values": values}
            if binding[0] == "price" and (corrected := list_lost_decimals(jobs, values, binding[1])):
                step["corrected"] = corrected
            yield f"{result.label}, {name}", step


def is_undecided(history):
    """Where a version lacks a field, the oracle accepts two results if it is an array, or if another step computes it.

    An array may be zeros or its stored values, and a computed field null or its stored value.
    """
    dropped = {quantity for quantity in history.quantities if any(quantity not in own for own in history.versions)}
    computed = {quantity for step in history.moves for quantity, move in step.items() if move.text}
    return bool(dropped & {"volts", *computed})


def list_lost_decimals(jobs, values, reader):
    """List the records that a release up to 1.7.0 gives as null, if a step to the `reader` only adds decimals.

    The oracle lets those nulls pass, but docs/faults.md calls them wrong. This code may give a value that the oracle
    accepts.
    """
    import pbio_spark

    if Version(pbio_spark.__version__) > Version("1.7.0"):
        return []
    texts = [step["price"].text if "price" in step else None for step in jobs.history.moves[:reader]]
    return [
        str(id_) for id_, value in values.items() if value is None and ADDS_DECIMALS in texts[jobs.records[id_][0] :]
    ]


def start_runs(code, seeds):
    program = f"from tests.releases.compare import print_runs; print_runs({seeds})"
    environment = os.environ | {"PYTHONPATH": os.pathsep.join((str(code), str(ROOT)))}
    process = subprocess.Popen(
        [sys.executable, "-P", "-c", program], env=environment, stdout=subprocess.PIPE, text=True
    )
    assert Path(process.stdout.readline().strip()).samefile(code), "the child has imported other code"
    return process


def compare_run(released, current):
    """Return the number of right steps that agree, and the first pair that does not, or None."""
    if isinstance(released, dict):  # the values of a typed change, which do not depend on each other
        right = {key: value for key, (value, is_right) in released.items() if is_right}
        changed = {key: value for key, value in right.items() if current.get(key, [None])[0] != value}
        return len(right) - len(changed), (changed, current) if changed else None
    agreeing = 0
    for before, now in zip(released, current, strict=True):
        if "error" in before and "error" in now:
            continue
        if not before["is_right"]:
            break
        for id_ in before.pop("corrected", ()):
            before["values"][id_] = now["values"].get(id_)
        if before != now:
            return agreeing, (before, now)
        agreeing += 1
    return agreeing, None


def compare_risky_job(released, current):
    """Return a remark on a job, and what is wrong with it, or None. A new doubt is allowed under `strict=all`."""
    from tests.releases.risky_jobs import NOTICED

    before, now, expected = released["found"], current["found"], current["expected"]
    if before == now:
        return "the same", None
    remark = f"was {before}, and is now {now}"
    is_wrong = now not in (NOTICED, expected) and before in (NOTICED, expected)
    return remark, f"{remark} in silence, where {expected} is right" if is_wrong else None


def main(commit, seeds):
    with tempfile.TemporaryDirectory() as release:
        archive = subprocess.check_output(["git", "archive", commit, "ecode", "morph", "pbio_spark"], cwd=ROOT)
        subprocess.run(["tar", "-x", "-C", release], input=archive, check=True)
        steps = differences = 0
        silent = []
        with start_runs(release, seeds) as released, start_runs(ROOT, seeds) as current:
            for lines in zip(released.stdout, current.stdout, strict=True):
                (run, before), (_, now) = map(json.loads, lines)
                if run.startswith(RISKY):
                    remark, wrong = compare_risky_job(before, now)
                    print(f"{run}: {remark}", flush=True)
                    silent += [f"{run}: {wrong}"] if wrong else []
                    continue
                agreeing, difference = compare_run(before, now)
                print(f"{run}: {difference or 'the same'}", flush=True)
                steps += agreeing
                differences += difference is not None
    print(f"{steps} steps that were right on {commit} give the same values; {differences} runs differ")
    print(*silent, f"{len(silent)} risky jobs give a wrong value in silence that {commit} did not give", sep="\n")
    return bool(differences or silent or released.returncode or current.returncode or not steps)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1], int(sys.argv[2])))
