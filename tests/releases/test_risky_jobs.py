"""A read that passes `strict=all` in silence gives the sender's value, unless somebody has ordered another."""

import pytest

from tests.evolution.laws.runs import without_compiler
from tests.releases.against.risky_jobs import NOTICED, draw_job, to_text
from tests.selection import LONG, sample


@pytest.mark.parametrize("seed", sample(range(1000 if LONG else 200), in_ci=42))
def test_a_silent_read_gives_the_value_of_the_model(seed):
    job = draw_job(seed)
    with without_compiler():
        found = job.observe()
    assert found == to_text(job.expected) or (found == NOTICED and not job.is_harmless), str(job)
