"""A drawn job with a folder of its own, in which the release leaves its data and its outcomes for this code."""

import json
import os
import shutil
from dataclasses import asdict
from unittest.mock import patch

from tests.evolution.laws.runs import without_compiler
from tests.releases.against.channels import ChannelUse
from tests.releases.against.hints import list_remedies
from tests.releases.against.outcomes import ERRORS, Outcome
from tests.releases.against.reads import Read
from tests.releases.against.restarts import Restart
from tests.releases.against.steps import HardHistory, RiskyRead, TripHistory, TypedChange
from tests.releases.against.verdicts import Trial
from tests.releases.against.writes import Copy, Write

JOBS_PER_SEED = {
    Read: 3,
    Write: 1,
    Copy: 2,
    ChannelUse: 2,
    Restart: 2,
    TripHistory: 1,
    HardHistory: 1,
    TypedChange: 2,
    RiskyRead: 4,
}
MOST_HINTS = 3
"""How many errors in a row a user may have to settle."""

_MISSING = Outcome(code="not run")


def draw_cases(root, seeds, kinds):
    """Yield the cases of some seeds, for the kinds of job with these names, or else for all."""
    for kind, count in JOBS_PER_SEED.items():
        if not kinds or kind.__name__ in kinds:
            for seed in range(count * seeds):
                yield Case(kind(seed), root / f"{kind.__name__}-{seed}")


class Case:
    """Each run of the job starts from a copy of what was stored, under the path that the checkpoints name."""

    def __init__(self, job, folder):
        self.job = job
        self.name = folder.name
        self._folder = folder
        self._stored = folder / "stored"
        self._data = folder / "data"
        self._outcomes = folder / "outcomes.json"

    def record(self):
        """In the release: store the data, and keep what the job comes to under `strict=all` and by default."""
        if self._outcomes.exists():
            return
        shutil.rmtree(self._folder, ignore_errors=True)
        self._data.mkdir(parents=True)
        strict = default = {}
        if self._prepare():
            with patch.dict(os.environ, PBIO_STRICT="all"):
                strict = self._observe()
            default = self._observe() if any(one.code for one in strict.values()) else strict
        self._outcomes.write_text(json.dumps([default, strict], default=asdict))

    def list_trials(self):
        """In this code: run the job, and return each of its outcomes beside those of the release, by name."""
        default, strict = (
            {name: Outcome(**facts) for name, facts in side.items()} for side in json.loads(self._outcomes.read_text())
        )
        now = self._observe() if default else {}
        return {name: Trial(one, strict.get(name, _MISSING), now.get(name, _MISSING)) for name, one in default.items()}

    def follow_hint(self, error, before, tried=({},)):
        """Return the options from hints with which the job is right, or None. Its failed runs come first.

        A job that names a version, and so had the wrong outcome `before` in the release, may come to that again.
        """
        for remedy in list_remedies(error.message, self.job):
            options = tried[-1] | remedy
            if options in tried:
                continue
            (outcome,) = self._observe((*tried, options)).values()
            is_as_before = not (before.is_right or outcome.code) and outcome.values == before.values
            if outcome.is_right or (is_as_before and getattr(self.job, "naming", "nothing") != "nothing"):
                return options
            if (
                outcome.code
                and len(tried) < MOST_HINTS
                and (found := self.follow_hint(outcome, before, (*tried, options)))
            ):
                return found
        return None

    def _prepare(self):
        """Return False if the release cannot even begin the job, such as a stream of a number that is unknown."""
        try:
            with without_compiler():
                self.job.prepare(self._data)
        except ERRORS:
            return False
        self._data.rename(self._stored)
        return True

    def _observe(self, runs=({},)):
        """Return the outcomes of the last of some runs, each of which has its options."""
        shutil.rmtree(self._data, ignore_errors=True)
        shutil.copytree(self._stored, self._data)
        with without_compiler():
            outcomes = [self.job.observe(self._data, **options) for options in runs]
        shutil.rmtree(self._data)
        return outcomes[-1]
