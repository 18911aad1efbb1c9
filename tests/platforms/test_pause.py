"""Workers outlive a pause, on the driver and on an executor, for as long as their session wants them."""

import os
import subprocess
import sys

import pytest

from tests.conftest import ROOT
from tests.spark.test_session import on_free_port


@pytest.mark.spark
@pytest.mark.more
@pytest.mark.timeout(600)
def test_workers_are_kept_by_default_and_for_a_stream_but_not_if_switched_off_or_closed(tmp_path):
    known = {name: value for name, value in os.environ.items() if not name.startswith(("PYSPARK_", "SPARK_CONF"))}
    paths = os.pathsep.join(filter(None, (str(ROOT), os.environ.get("PYTHONPATH"))))
    more = {"PYTHONPATH": paths, "PYSPARK_PYTHON": sys.executable, "SPARK_LOCAL_IP": "127.0.0.1"}
    command = [sys.executable, "-c", on_free_port("from tests.platforms.pause_job import main; main()")]
    ran = subprocess.run(command, env=known | more, cwd=tmp_path, capture_output=True, text=True, check=False)
    assert ran.returncode == 0, ran.stderr[-8000:]
    assert "cannot keep Python workers" not in ran.stderr
