"""Spark's processes import the installed PySpark only if it equals Spark's zip."""

import os
import subprocess
import sys
import zipfile

import pytest

from pbio_spark.spark.session import _WORKER_SITE
from tests.spark.workers import OF_TASKS, find_workers


def run(code, path):
    ran = subprocess.run(
        [sys.executable, "-c", code], env={"PYTHONPATH": path}, capture_output=True, text=True, check=True
    )
    assert ran.stderr == ""
    return ran.stdout


@pytest.mark.more
@pytest.mark.parametrize(
    ("changed", "is_zip_used"),
    [({}, False), ({"sql/benchmark/run.py": ""}, False), ({"worker.py": "x = 2"}, True), ({"vendor.py": ""}, True)],
)
def test_another_pyspark_is_not_replaced(tmp_path, changed, is_zip_used):
    sources = {"__init__.py": "", "worker.py": "x = 1"}
    (tmp_path / "pyspark").mkdir()
    for name, text in sources.items():
        (tmp_path / "pyspark" / name).write_text(text)
    with zipfile.ZipFile(archive := tmp_path / "pyspark.zip", "w") as zipped:
        for name, text in (sources | changed).items():
            zipped.writestr(f"pyspark/{name}", text)
    path = os.pathsep.join(map(str, (archive, _WORKER_SITE, tmp_path)))
    assert (".zip" in run("import pyspark; print(pyspark.__file__)", path)) == is_zip_used


def test_the_users_own_module_runs_too_and_no_thread_starts(tmp_path):
    (tmp_path / "sitecustomize.py").write_text("print('ran'); owner = 'user'")
    code = "import os, sitecustomize; print(sitecustomize.owner, len(os.listdir('/proc/self/task')))"
    assert run(code, f"{_WORKER_SITE}{os.pathsep}{tmp_path}") == "ran\nuser 1\n"


def test_the_path_of_real_workers_leads_to_the_installed_copy(on, tmp_path):
    # Idle workers that earlier tests have left may have another path, so only those that run meanwhile count.
    before = {worker: worker.num_ctx_switches() for worker in find_workers(OF_TASKS)}
    on.range(1).write.save(str(tmp_path / "table"), "pbio")
    busy = [worker for worker in find_workers(OF_TASKS) if worker.num_ctx_switches() != before.get(worker)]
    paths = {worker.environ()["PYTHONPATH"] for worker in busy}
    assert paths
    for path in paths:
        assert "pyspark.zip" in path
        assert _WORKER_SITE in path
        assert ".zip" not in run("import pyspark, py4j; print(pyspark.__file__, py4j.__file__)", path)
