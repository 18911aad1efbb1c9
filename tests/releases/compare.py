"""`make test-against`: drawn jobs run on a release and on this code, and may differ only as `against.verdicts` says.

The release stores the data and the checkpoints, and runs each job first. What it leaves is kept in `build/against`
until the tests change. `against.intended` lists the exceptions.
"""

import argparse
import hashlib
import logging
import os
import shutil
import subprocess
import sys
from collections import Counter
from pathlib import Path

import pbio_spark
from tests.releases.against.cases import draw_cases
from tests.releases.against.intended import INTENDED
from tests.releases.against.verdicts import find_breach

ROOT = Path(__file__).parents[2]
JUDGES = {"hints.py", "intended.py", "verdicts.py"}
"""The modules that have no part in what the release leaves."""


def choose_folder(commit):
    """Return the folder for a release and the present tests, and remove any other."""
    digest = hashlib.sha256(subprocess.check_output(["git", "rev-parse", commit], cwd=ROOT))
    paths = {Path(module.__file__) for name, module in sys.modules.items() if name.startswith("tests.")}
    for path in sorted(paths):
        digest.update(b"" if path.name in JUDGES else path.read_bytes())
    folder = ROOT / "build/against" / digest.hexdigest()[:12]
    for other in set(folder.parent.glob("*")) - {folder}:
        shutil.rmtree(other)
    return folder


def run_release(commit, folder, seeds, kinds):
    code = folder / "release"
    code.mkdir(parents=True, exist_ok=True)
    archive = subprocess.check_output(["git", "archive", commit, "ecode", "morph", "pbio_spark"], cwd=ROOT)
    subprocess.run(["tar", "-x", "-C", code], input=archive, check=True)
    program = f"from tests.releases.compare import record; record({str(folder)!r}, {seeds}, {kinds})"
    environment = os.environ | {"PYTHONPATH": os.pathsep.join((str(code), str(ROOT)))}
    subprocess.run([sys.executable, "-P", "-c", program], env=environment, check=True)


def record(folder, seeds, kinds):
    assert Path(pbio_spark.__file__).is_relative_to(folder), "the child has imported other code"
    logging.getLogger().addHandler(logging.NullHandler())
    for case in draw_cases(Path(folder), seeds, kinds):
        case.record()


def describe(trial):
    """Say what a trial shows that breaks no rule, and has no new error."""
    if trial.now.code:
        return "an error in both"
    if trial.default.code:
        return "right, where the release fails"
    return "the same values" if trial.now.is_right else "the same values, which the model does not accept"


def judge(case, trial):
    """Return what a trial shows, and whether that is a fault."""
    verdict = describe(trial)
    if breach := find_breach(trial):
        intended = next((one for one in INTENDED if one(case.job, trial)), None)
        if not intended:
            return f"breaks rule {breach}", True
        verdict = f"intended: {intended.__name__.replace('_', ' ')}"
    if not trial.is_new_error:
        return verdict, False
    if not case.job.options:
        return verdict if breach else "a new error, where strict=all refused", False
    if case.follow_hint(trial.now, trial.default) is None:
        return "breaks rule 2: no option of the hint reaches the stored values", True
    return verdict if breach else "a new error, whose hint reaches the stored values", False


def main(commit, seeds, kinds):
    os.environ.pop("PBIO_STRICT", None)
    logging.getLogger().addHandler(logging.NullHandler())
    folder = choose_folder(commit)
    print(f"Running the jobs on {commit} ...", flush=True)
    run_release(commit, folder, seeds, kinds)
    counts = Counter()
    faults = 0
    for case in draw_cases(folder, seeds, kinds):
        for name, trial in case.list_trials().items():
            verdict, is_fault = judge(case, trial)
            counts[type(case.job).__name__, verdict] += 1
            faults += is_fault
            if is_fault:
                print(f"{case.name} {verdict}\n  job: {case.job} {name}\n  release: {trial.default}")
                print(f"  release under strict=all: {trial.strict.code or 'passes'}\n  now: {trial.now}", flush=True)
    for (kind, verdict), count in sorted(counts.items()):
        print(f"{count:6} {kind}: {verdict}")
    print(f"{faults} of {counts.total()} outcomes break a rule")
    return bool(faults or not counts)


if __name__ == "__main__":
    parser = argparse.ArgumentParser(prog="make test-against")
    parser.add_argument("commit")
    parser.add_argument("seeds", type=int)
    parser.add_argument("kinds", nargs="*")
    sys.exit(main(**vars(parser.parse_args())))
