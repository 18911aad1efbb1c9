"""Tests on other versions of Spark; `python -m tests.platforms.sparks [VERSION ...]` runs the main ones."""

import os
import subprocess
import sys
import tempfile
from pathlib import Path

import pyspark

from tests.conftest import ROOT
from tests.selection import missing, need

OLDER = ("4.0.5", "4.1.4", "4.2.1")
"""One release of each minor version before the pinned one. In 4.2.0, an Arrow UDF can hang even on Parquet."""
VERSIONS = tuple(dict.fromkeys((*OLDER, pyspark.__version__)))
"""Those, and the installed one."""

SHORT = ("tests/platforms/test_every_spark.py", "tests/platforms/test_looks.py")
INGEST = "tests/spark/ingest/test_thirty_days.py"
MAIN = (
    *SHORT,
    "tests/platforms/test_runs.py",
    "tests/spark/values/test_roundtrip.py",
    "tests/spark/values/test_nulls.py",
    "tests/spark/test_functions.py",
    "tests/spark/channels/test_kills.py",
    INGEST,
    "tests/spark/ingest/test_restored_checkpoints.py",
    "tests/engine/pushdown",
    "tests/parity",
    "tests/platforms/test_cluster.py",
    "tests/platforms/test_pause.py",
    "tests/platforms/test_readme.py",
)
STATEMENTS = "tests/parity/test_operations.py"
DEPLOYMENTS = {"4.0.5": ("delta",), pyspark.__version__: ("hive", "extension", "connect")}


def installed(version):
    """The folder with a version of PySpark. It is installed once for all checkouts, and takes 500 MB."""
    need(f"Spark {version}")
    cache = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "pbio-spark-tests"
    folder = cache / f"pyspark-{version}"
    if not folder.is_dir():
        cache.mkdir(parents=True, exist_ok=True)
        with tempfile.TemporaryDirectory(dir=cache) as scratch:
            pip = [sys.executable, "-m", "pip", "install", "--quiet", "--no-deps", "--no-compile"]
            subprocess.run([*pip, "--target", f"{scratch}/new", f"pyspark=={version}"], check=True)
            if not folder.is_dir():
                os.rename(f"{scratch}/new", folder)
    return folder


def find_old_java():
    """Return the home of a Java for Spark before 4.2 and for YARN, where Hadoop fails on Java 25."""
    command = [ROOT / "scripts" / "find-java.sh", "--for-old-spark", "--list"]
    found = subprocess.run(command, capture_output=True, text=True, check=False)
    if found.returncode:
        missing("there is no Java 17 or 21, which Spark needs before 4.2 and on YARN")
    return found.stdout.strip()


def run_tests(version, *arguments, deployment="", **how):
    """Run pytest on the tests that need the JVM. The worker processes, too, import that version."""
    paths = [ROOT] if version == pyspark.__version__ else [installed(version), ROOT]
    known = {name: value for name, value in os.environ.items() if not name.startswith(("SPARK_HOME", "PYTEST_"))}
    environment = known | {"PYTHONPATH": os.pathsep.join(map(str, paths)), "PBIO_SPARK": version}
    environment["PBIO_DEPLOYMENT"] = deployment
    if tuple(map(int, version.split(".")[:2])) < (4, 2):
        environment["JAVA_HOME"] = find_old_java()
    # Older versions leave sockets open.
    command = [sys.executable, "-m", "pytest", "-q", "-m", "spark", "-W", "ignore::ResourceWarning", *arguments]
    return subprocess.run(command, env=environment, cwd=ROOT, check=False, **how)


def check_tests(version, *arguments, scratch, deployment=""):
    """Run tests from within a test, which fails with their output if one of them does."""
    arguments = *arguments, f"--basetemp={scratch}/t", "--no-showlocals"
    ran = run_tests(version, *arguments, deployment=deployment, capture_output=True, text=True)
    assert ran.returncode == 0, ran.stdout[-20_000:] + ran.stderr[-2000:]


if __name__ == "__main__":
    failed = []
    for one in sys.argv[1:] or VERSIONS:
        print(f"Spark {one}", flush=True)
        failed += [one] if run_tests(one, *MAIN).returncode else []
        for deployment in DEPLOYMENTS.get(one, ()):
            print(f"Spark {one}, {deployment}", flush=True)
            tests = (STATEMENTS, INGEST) if deployment == "delta" else (STATEMENTS,)
            failed += [f"{one} ({deployment})"] if run_tests(one, *tests, deployment=deployment).returncode else []
    sys.exit(f"failed on Spark {', '.join(failed)}" if failed else 0)
