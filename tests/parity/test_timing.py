"""An answer depends neither on the other tasks of its query, nor on the queries that run beside it or before it."""

import subprocess
import sys

import pytest

from tests.conftest import ROOT
from tests.selection import LONG, LONG_TIMEOUT

FOUR_CORES, STANDALONE = "local[4]", "local-cluster[2,2,1024]"
LATER = [pytest.mark.release, pytest.mark.timeout(LONG_TIMEOUT)]

RACING = [14] * 6
"""In this query, the task of a limit has ended the scan of another task. A race needs several tries."""


@pytest.mark.more
@pytest.mark.parametrize(
    ("master", "seeds"),
    [
        pytest.param(FOUR_CORES, [*range(4), *RACING], id="sample"),
        pytest.param(FOUR_CORES, range(4, 500 if LONG else 50), id="four-cores", marks=LATER),
        pytest.param(STANDALONE, range(50 if LONG else 10), id="standalone", marks=LATER),
    ],
)
def test_drawn_queries_give_the_answers_of_parquet(master, seeds):
    command = [sys.executable, "-m", "tests.parity.timing_job", master, *map(str, seeds)]
    ran = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=False)
    assert f"{len(seeds)} queries gave the answers of Parquet" in ran.stdout, ran.stdout[-3000:] + ran.stderr[-5000:]
