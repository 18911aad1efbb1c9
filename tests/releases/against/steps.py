"""Draws hard steps and values, whose reads name their version. The oracles of `tests.evolution` judge them."""

from dataclasses import replace
from functools import cache
from random import Random

from pbio_spark.formats.formats_to_graph import formats_to_history
from tests.evolution.hard_jobs import HardJobs, Result
from tests.evolution.laws.runs import Run
from tests.releases.against.outcomes import Outcome, observe
from tests.releases.against.risky_jobs import NOTICED, draw_job, to_text
from tests.releases.against.trips import describe, draw_history

NULLS = "the changed field is null"
"""Stands for the warning that says so."""


class Survey:
    """Reads of data that each release stores by itself. Their hints ask for another step, so none is followed."""

    options = ()

    def __init__(self, seed):
        self.seed = seed

    def prepare(self, _folder):
        pass


class TripHistory(Survey):
    """The IDs that a sender gets if it makes the versions of a history of `trips` again."""

    def observe(self, _folder):
        versions = draw_history(Random(self.seed))
        return {"IDs": observe(lambda: Outcome([one.format.id.hex() for one in versions], is_right=True))}

    def __str__(self):
        return describe(draw_history(Random(self.seed)))


class HardHistory(Survey):
    """The IDs and numbers of a history of `tests.evolution.hard_steps`, and each read of it."""

    def observe(self, folder):
        jobs = _ObservedJobs(folder, self.seed)
        labels = formats_to_history(tuple(jobs.history.formats)).labels
        reads = dict((*jobs.read_versions(), *jobs.read_table()))
        return {"IDs and numbers": observe(lambda: Outcome(labels, is_right=True)), **reads}

    def __str__(self):
        return "hard steps"


class _ObservedJobs(HardJobs):
    def run(self, label, columns, job, *, is_table=False):
        def read():
            result = Result(label, columns, is_table=is_table)
            rows = {row["id"]: row for row in job(None)}
            return Outcome(sorted(rows.items()), not self.list_wrong(replace(result, rows=rows)))

        return label, observe(read)


class TypedChange(Survey):
    """The IDs of a change of `tests.evolution.laws`, and its values; right are those at the top of a record."""

    def observe(self, _folder):
        run = Run.draw(self.seed)
        results = run.observe()
        if "refused" in results:
            return {"IDs": Outcome(code="refused", message=results["refused"])}
        outcomes = {"IDs": Outcome([format_.id.hex() for format_ in run.evolve()], is_right=True)}
        for reader in {key.partition(":")[0] for key in results}:
            values = {key: value for key, value in results.items() if key.startswith(reader) and key[-1].isdigit()}
            is_right = all(value == _observe_plain(run.change).get(key, "None") for key, value in values.items())
            warnings = [NULLS] if results.get(f"{reader}: warns of nulls") else []
            outcomes[reader] = Outcome(values, is_right, warnings=warnings, code=results.get(f"{reader}: error", ""))
        return outcomes

    def __str__(self):
        return str(Run.draw(self.seed))


@cache
def _observe_plain(change):
    return Run(change).observe(strict=False)


class RiskyRead(Survey):
    """A read of `risky_jobs`, which always gives `strict=all`."""

    def observe(self, _folder):
        job = draw_job(self.seed)
        found = job.observe()
        return {"": Outcome(code=NOTICED) if found == NOTICED else Outcome(found, found == to_text(job.expected))}

    def __str__(self):
        return str(draw_job(self.seed))
