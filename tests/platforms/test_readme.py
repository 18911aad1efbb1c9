"""The README's examples, unchanged, from an installed wheel on `local-cluster`, for `make test-sparks`."""

import os
import subprocess
import sys
from pathlib import Path

import pyspark
import pytest

from tests.conftest import ROOT
from tests.pages.manual import README, code, printed_lines


@pytest.mark.release
@pytest.mark.spark
@pytest.mark.skipif(
    "PBIO_SPARK" not in os.environ, reason="they repeat others on a cluster; `make test-sparks` runs them"
)
def test_the_examples_run_from_a_wheel_on_a_cluster(tmp_path):
    def run(*arguments, **more):
        known = {name: value for name, value in os.environ.items() if not name.startswith(("PYSPARK_", "SPARK_CONF"))}
        ran = subprocess.run(
            [sys.executable, *arguments], env=known | more, cwd=tmp_path, capture_output=True, text=True
        )
        assert ran.returncode == 0, ran.stderr
        return ran.stdout

    site = tmp_path / "site"
    run("-m", "pip", "install", "--no-deps", "--no-build-isolation", "--target", site, ROOT)
    paths = os.pathsep.join(map(str, (site, Path(pyspark.__file__).parents[1])))
    (tmp_path / "spark-defaults.conf").write_text(
        "spark.master local-cluster[1,2,1024]\nspark.sql.shuffle.partitions 2\n"
    )
    examples = code(README, "python")
    checks = f"assert pbio.__file__.startswith({str(site)!r}) and spark.version == {pyspark.__version__!r}\n"
    checks += "assert spark.sparkContext.master.startswith('local-cluster')\n"
    output = run("-c", examples + checks, PYTHONPATH=paths, SPARK_CONF_DIR=str(tmp_path), SPARK_LOCAL_IP="127.0.0.1")
    assert printed_lines(output) == printed_lines(code(README, "text"))
