"""The oldest Spark that works, and the newest that does not."""

import subprocess
import sys

import pytest

from tests.conftest import ROOT
from tests.platforms.sparks import OLDER, SHORT, check_tests


@pytest.mark.spark
@pytest.mark.timeout(3600)  # it installs Spark and runs many tests, each with its own limit
@pytest.mark.release
def test_the_oldest_spark(tmp_path):
    check_tests(OLDER[0], *SHORT, scratch=tmp_path)


def test_the_package_asks_for_the_oldest_spark_that_is_tested():
    assert f'"pyspark>={OLDER[0]}"' in (ROOT / "pyproject.toml").read_text()


AS_3_5 = """
import pyspark, pbio_spark, sys
pyspark.__version__ = "3.5.10"
sys.modules["pyspark.sql.datasource"] = None
for name in ("spark_session", "register", "from_pbio", "to_pbio"):
    try:
        getattr(pbio_spark, name)()
    except pbio_spark.PbioError as error:
        print(error.code, error.reason)
"""


@pytest.mark.more
def test_spark_3_is_refused_by_its_version():
    lines = subprocess.check_output([sys.executable, "-c", AS_3_5], cwd=ROOT, text=True).splitlines()
    assert [line.startswith("PBIO_SPARK_VERSION Spark 4.0") and "3.5.10" in line for line in lines] == [True] * 4
