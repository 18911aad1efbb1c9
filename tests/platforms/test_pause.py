"""Workers outlive a pause, on the driver and on an executor, for as long as their session wants them."""

import os
import signal
import subprocess
import sys
from contextlib import suppress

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
    # Not a pipe, whose end would never come while a JVM or a worker of a failed job still holds it.
    with (log := tmp_path / "job.log").open("wb") as output:
        streams = {"stdin": subprocess.DEVNULL, "stdout": output, "stderr": output}
        job = subprocess.Popen(command, env=known | more, cwd=tmp_path, start_new_session=True, **streams)
    try:
        with suppress(subprocess.TimeoutExpired):
            job.wait(570)
    finally:
        with suppress(ProcessLookupError):
            os.killpg(job.pid, signal.SIGKILL)
    code, said = job.wait(), log.read_text("utf-8", "replace")
    assert code == 0, said[-8000:]
    assert "cannot keep Python workers" not in said
