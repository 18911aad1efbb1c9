"""Folders, channels and `from_pbio` give the same values for the same records: those of the model."""

from collections import Counter
from random import Random

import pytest

from tests.channels.live.conftest import runtime  # noqa: F401 - it closes the sockets of live channels
from tests.evolution.places import Topic
from tests.evolution.routes import ROUTES, Trial, deliver
from tests.selection import LONG, sample


@pytest.fixture(scope="module")
def outcomes():
    """Count what has happened, so that `pytest -s` shows how much of a campaign was refused."""
    yield (counts := Counter())
    print("", *(f"{outcome}: {count}" for outcome, count in sorted(counts.items())), sep="\n")


def assert_no_faults(trial):
    assert trial.outcomes["reads"] or trial.faults
    if trial.faults:
        faults = [f"FAULT {kind}: {details}" for kind, details in trial.faults]
        pytest.fail("\n".join([*trial.log, *faults]), pytrace=False)


@pytest.mark.parametrize("seed", sample(range(1000 if LONG else 12), in_ci=4))
def test_every_route_gives_the_values_of_the_model(tmp_path, outcomes, seed):
    for route in Random(seed).sample(ROUTES, 2):
        trial = Trial(tmp_path / route.__name__, f"{route.__name__} {seed}")
        route(trial)
        outcomes += trial.outcomes
        assert_no_faults(trial)


@pytest.mark.more
@pytest.mark.parametrize("seed", sample(range(8 if LONG else 2), in_ci=1))
def test_from_pbio_in_spark_gives_the_values_of_the_model(spark, tmp_path, seed):
    trial = Trial(tmp_path, f"deliver {seed}", spark)
    deliver(trial, kinds=[Topic])
    assert_no_faults(trial)
