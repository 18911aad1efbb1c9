"""The oldest Spark that works, and the newest that does not."""

import subprocess
import sys

import pytest

from tests.conftest import ROOT
from tests.platforms.sparks import OLDER, SHORT, SUPPORTED, run_tests


@pytest.mark.spark
@pytest.mark.timeout(3600)  # it installs Spark and runs many tests, each with its own limit
@pytest.mark.more
def test_the_oldest_spark(tmp_path):
    assert f'"pyspark>={OLDER[0]}"' in (ROOT / "pyproject.toml").read_text()
    ran = run_tests(SUPPORTED[0], *SHORT, f"--basetemp={tmp_path}/t", "--no-showlocals", capture_output=True, text=True)
    assert ran.returncode == 0, ran.stdout[-20_000:] + ran.stderr[-2000:]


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


def test_spark_3_is_refused_by_its_version():
    lines = subprocess.check_output([sys.executable, "-c", AS_3_5], cwd=ROOT, text=True).splitlines()
    assert [line.startswith("PBIO_SPARK_VERSION Spark 4.0") and "3.5.10" in line for line in lines] == [True] * 4
