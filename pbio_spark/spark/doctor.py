"""Checks of what Spark needs on this machine. Each returns what it found, or raises a PbioError with the remedy."""

from __future__ import annotations

import os
import re
import subprocess
import sys
import tempfile
import zipfile
from importlib.metadata import PackageNotFoundError, metadata

from pbio_spark.base.errors import PbioError
from pbio_spark.base.extras import require

_OLDEST_JAVA = 17
_JAVA_WITHOUT_SUBJECTS = 24
"""The first Java that lacks `Subject.getSubject` for good. The Hadoop in Spark before 4.2 calls it."""

_IN_WORKER = """
import sys
print("%d.%d" % sys.version_info[:2], flush=True)
import numba, pandas, pyarrow, pbio_spark
"""


def check_java() -> str:
    java = os.path.join(home, "bin", "java") if (home := os.environ.get("JAVA_HOME")) else "java"
    is_old_spark = _has_spark_before_4_2()
    hint = f"install Java {'17 or 21' if is_old_spark else '25'}, and set JAVA_HOME to its folder"
    match = re.search(r'version "((?:1\.)?(\d+)[^"]*)"', _run([java, "-version"], hint).stderr)
    if match is None or int(match[2]) < _OLDEST_JAVA:
        raise _lacks(f"{java} is Java {match[1]}" if match else f"{java} does not say its version", hint)
    if is_old_spark and int(match[2]) >= _JAVA_WITHOUT_SUBJECTS:
        raise _lacks(f"{java} is Java {match[1]}, on which Spark before 4.2 does not run", hint)
    return f"{match[1]}, {java}"


def _has_spark_before_4_2() -> bool:
    try:
        require("pyspark", "spark")
        from pbio_spark.spark.compat import VERSION
    except PbioError:  # The check of Spark reports it.
        return False
    return VERSION < (4, 2)


def check_spark() -> str:
    version: str = require("pyspark", "spark").__version__
    from pbio_spark.spark.compat import LACKING

    found = f"{version}, {LACKING}" if LACKING else version
    newest = _find_newest_python()
    if newest is not None and sys.version_info[:2] > (3, newest):
        found += f"; PySpark itself lists Python only up to 3.{newest}, but this package is tested with this one"
    return found


def _find_newest_python() -> int | None:
    """Return the minor version of the newest Python that PySpark says it supports; None if it does not say."""
    try:
        classifiers = metadata("pyspark").get_all("Classifier", [])
    except PackageNotFoundError:  # A distribution of Spark has PySpark without metadata.
        return None
    minors = re.findall(r"Python :: 3\.(\d+)", "\n".join(classifiers))
    return max(map(int, minors), default=None)


def check_workers() -> str:
    """The Python that Spark starts, unless `spark_session` or `spark.pyspark.python` names another."""
    require("pandas", "spark")  # or the remedy below would not help
    python = os.environ.get("PYSPARK_PYTHON", "python3")
    hint = f"export PYSPARK_PYTHON={sys.executable}, or start the program's session with pbio_spark.spark_session()"
    ran, own = _run([python, "-c", _IN_WORKER], hint), "{}.{}".format(*sys.version_info)
    if (version := ran.stdout.strip()) and version != own:
        raise PbioError("PBIO_OTHER_PYTHON", f"{python} is Python {version}, and this is {own}", hint=hint)
    if ran.returncode or not version:
        why = ran.stderr.strip().rpartition("\n")[2]
        raise PbioError("PBIO_OTHER_PYTHON", f"{python} cannot run the package: {why}", hint=hint)
    return f"Python {version}, {python}"


def check_adapter() -> str:
    require("pyspark", "spark")
    from pbio_spark.spark.adapter.jar import adapter_jar, installed_jar

    with zipfile.ZipFile(jar := adapter_jar()) as archive:
        is_columnar = any(name.endswith("/Columnar.class") for name in archive.namelist())
    installed = installed_jar()
    if installed.exists() and installed.read_bytes() != jar.read_bytes():
        raise _lacks(f"{installed} is for another release of Spark or of this package", "run `pbio jar --install`")
    place = f"installed as {installed}" if installed.exists() else str(jar)
    return place if is_columnar else f"{place}, which reads rows instead of columns on this Spark"


def _run(command: list[str], hint: str) -> subprocess.CompletedProcess[str]:
    """Run a program in an empty folder, as executors do."""
    try:
        with tempfile.TemporaryDirectory() as folder:
            return subprocess.run(command, cwd=folder, capture_output=True, text=True, errors="replace", check=False)
    except OSError as error:
        raise _lacks(f"cannot run {command[0]}: {error.strerror}", hint) from None


def _lacks(reason: str, hint: str) -> PbioError:
    return PbioError("PBIO_BAD_SETUP", reason, hint=hint)
