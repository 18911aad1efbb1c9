"""Starts the tests that need Delta and Iceberg on a Spark that both support. `make test-lakehouse` runs this file."""

import sys

import pytest

from tests.platforms.sparks import run_tests

SPARK = "4.1.4"
SHORT, SLOW = "tests/lakehouse/in_spark.py", "tests/lakehouse/slow.py"


@pytest.mark.spark
@pytest.mark.timeout(3600)  # it installs Spark and runs many tests, each with its own limit
@pytest.mark.more
def test_a_session_with_delta_and_iceberg(tmp_path):
    arguments = SHORT, f"--basetemp={tmp_path}/t", "--no-showlocals"
    ran = run_tests(SPARK, *arguments, deployment="lakehouse", capture_output=True, text=True)
    assert ran.returncode == 0, ran.stdout[-20_000:] + ran.stderr[-2000:]


if __name__ == "__main__":
    sys.exit(run_tests(SPARK, SHORT, SLOW, *sys.argv[1:], deployment="shared_cluster").returncode)
