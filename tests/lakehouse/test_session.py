"""Starts the tests that need Delta and Iceberg on a Spark that both support. `make test-lakehouse` runs this file."""

import sys

import pytest

from tests.platforms.sparks import check_tests, run_tests

SPARK = "4.1.4"
SHORT, SLOW = "tests/lakehouse/in_spark.py", "tests/lakehouse/slow.py"


@pytest.mark.spark
@pytest.mark.timeout(3600)  # it installs Spark and runs many tests, each with its own limit
@pytest.mark.release
def test_a_session_with_delta_and_iceberg(tmp_path):
    check_tests(SPARK, SHORT, scratch=tmp_path, deployment="lakehouse")


@pytest.mark.more
@pytest.mark.spark
@pytest.mark.timeout(3600)  # it installs Spark
def test_a_sample_with_delta_and_iceberg(tmp_path):
    check_tests(SPARK, SHORT, "--tier=test", "--tier=more", scratch=tmp_path, deployment="lakehouse")


if __name__ == "__main__":
    sys.exit(run_tests(SPARK, SHORT, SLOW, *sys.argv[1:], deployment="shared_cluster").returncode)
