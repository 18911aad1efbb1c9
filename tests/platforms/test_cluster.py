"""A cluster whose executors have their own working folders and caches, and get the package with `--py-files`."""

import os
import subprocess
import sysconfig
import venv
import zipfile
from importlib.util import cache_from_source
from pathlib import Path

import pyspark
import pytest

from tests.conftest import ROOT
from tests.engine.pushdown.table import write

OWN_CACHE = 'import os; "SPARK_EXECUTOR_DIRS" in os.environ and os.environ.update(ECODE_CACHE_DIR="cache")'


def python_without_the_package(folder):
    """It has the libraries of this one; a folder in a `.pth` file does not bring its editable packages."""
    venv.create(folder, symlinks=True)
    libraries = dict.fromkeys((str(Path(pyspark.__file__).parents[1]), sysconfig.get_path("purelib")))
    (site,) = folder.glob("lib/*/site-packages")
    (site / "libraries.pth").write_text("\n".join((*libraries, OWN_CACHE)))
    return str(folder / "bin" / "python")


@pytest.mark.release
@pytest.mark.spark
def test_read_write_stream_and_lose_an_executor(tmp_path, pbio):
    (table := tmp_path / "table").mkdir()
    write(table)
    with zipfile.ZipFile(tmp_path / "pbio.zip", "w") as packed:
        for path in (path for top in ("pbio_spark", "ecode", "morph") for path in (ROOT / top).rglob("*")):
            if path.is_file() and "__pycache__" not in path.parts:
                packed.write(path, name := path.relative_to(ROOT))
                if path.suffix == ".py" and os.path.exists(compiled := cache_from_source(path)):
                    packed.write(compiled, f"{name}c")  # else each of Spark's processes compiles it
    assert pbio("jar", "-o", tmp_path / "adapter.jar").code == 0
    known = {name: value for name, value in os.environ.items() if not name.startswith(("PYTHONPATH", "SPARK_CONF"))}
    more = {"PYSPARK_PYTHON": python_without_the_package(tmp_path / "env"), "SPARK_LOCAL_IP": "127.0.0.1"}
    command = [
        *(Path(os.environ["SPARK_HOME"]) / "bin" / "spark-submit", "--master", "local-cluster[1,1,1024]"),
        *("--py-files", "pbio.zip", "--jars", "adapter.jar", "--conf", "spark.ui.enabled=false"),
        *("--conf", "spark.log.level=WARN"),
        *("--conf", "spark.executor.extraJavaOptions=-XX:TieredStopAtLevel=1 -XX:+UseSerialGC"),
        *(Path(__file__).with_name("cluster_job.py"), table),
    ]
    ran = subprocess.run(command, env=known | more, cwd=tmp_path, capture_output=True, text=True, check=False)
    assert ran.returncode == 0, ran.stdout[-10_000:] + ran.stderr[-5000:]
    assert all(part in ran.stdout for part in ("ColumnarToRow", "seq < 3"))
    assert "Lost executor" in ran.stderr
