"""A read that passes `strict=all` in silence gives the sender's value, unless somebody has ordered another."""

import pytest

from tests.evolution.laws.runs import without_compiler
from tests.releases.compare import compare_risky_job
from tests.releases.risky_jobs import NOTICED, draw_job, to_text
from tests.selection import LONG, sample


@pytest.mark.parametrize("seed", sample(range(1000 if LONG else 200), in_ci=42))
def test_a_silent_read_gives_the_value_of_the_model(seed):
    job = draw_job(seed)
    with without_compiler():
        found = job.observe()
    assert found == to_text(job.expected) or (found == NOTICED and not job.is_harmless), str(job)


@pytest.mark.parametrize(
    ("released", "current", "is_reported"),
    [
        (NOTICED, "4464", True),
        ("70000", "4464", True),
        (NOTICED, "70000", False),
        ("70000", NOTICED, False),
        ("4464", "4464", False),
    ],
)
def test_a_comparison_reports_a_silent_wrong_value_that_the_release_did_not_give(released, current, is_reported):
    _, difference = compare_risky_job({"found": released}, {"found": current, "expected": "70000"})
    assert bool(difference) == is_reported
