"""`pbio doctor` finds each fault, and says what to do."""

import sys

import pytest

from tests.conftest import ROOT


def script(path, text):
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(f"#!/bin/sh\n{text}\n")
    path.chmod(0o755)
    return str(path)


def states(ran):
    return {line.split()[1]: line.split()[0] for line in ran.out.splitlines() if not line.startswith(" ")}


@pytest.mark.more
@pytest.mark.spark
def test_a_sound_machine(pbio, tmp_path, monkeypatch):
    monkeypatch.setenv("PYSPARK_PYTHON", sys.executable)
    monkeypatch.setenv("PYTHONPATH", str(ROOT))
    ran = pbio("doctor", tmp_path)
    assert (ran.code, states(ran)) == (
        0,
        dict.fromkeys(("packages", "Java", "Spark", "workers", "adapter", "cache", "store"), "ok"),
    )
    assert list(tmp_path.iterdir()) == []


@pytest.fixture
def broken(tmp_path, monkeypatch):
    script(tmp_path / "java" / "bin" / "java", """echo 'openjdk version "1.8.0_402"' >&2""")
    (tmp_path / "cache").mkdir()
    (tmp_path / "cache").chmod(0o777)
    monkeypatch.setenv("JAVA_HOME", str(tmp_path / "java"))
    monkeypatch.setenv("ECODE_CACHE_DIR", str(tmp_path / "cache"))
    monkeypatch.setenv("PYSPARK_PYTHON", str(tmp_path / "python"))


@pytest.mark.usefixtures("broken")
@pytest.mark.parametrize(
    ("python", "said"),
    [(None, "cannot run"), ("echo 3.9", "is Python 3.9"), ("echo No module named numba >&2; exit 1", "named numba")],
)
def test_each_failure_has_its_remedy(pbio, tmp_path, python, said):
    if python is not None:
        script(tmp_path / "python", python)
    ran = pbio("doctor", tmp_path / "absent")
    failed = dict.fromkeys(("Java", "workers", "cache", "store"), "FAILED")
    assert (ran.code, states(ran)) == (1, {"packages": "ok", "Spark": "ok", "adapter": "skipped", **failed})
    assert ran.out.count("hint:") == len(failed)
    assert all(part in ran.out for part in ("1.8.0_402", "JAVA_HOME", said, "PYSPARK_PYTHON=", "ECODE_CACHE_DIR"))


@pytest.mark.usefixtures("broken")
def test_a_store_that_overwrites_takes_no_channels(pbio, tmp_path, monkeypatch):
    monkeypatch.setattr("os.link", lambda source, target: None)
    ran = pbio("doctor", tmp_path)
    assert (states(ran)["store"], "PBIO_CANNOT_CREATE" in ran.out) == ("FAILED", True)
    assert list(tmp_path.glob(".*")) == []


@pytest.mark.usefixtures("broken")
@pytest.mark.parametrize(("behind", "is_told"), [(1, True), (0, False)])
def test_a_python_that_pyspark_does_not_support_is_named(pbio, tmp_path, monkeypatch, behind, is_told):
    newest = sys.version_info.minor - behind
    classifiers = "".join(f"Classifier: Programming Language :: Python :: 3.{minor}\n" for minor in (9, newest))
    (tmp_path / "pyspark-9.dist-info").mkdir()
    (tmp_path / "pyspark-9.dist-info" / "METADATA").write_text(f"Name: pyspark\nVersion: 9\n{classifiers}")
    monkeypatch.syspath_prepend(tmp_path)
    [line] = [line for line in pbio("doctor").out.splitlines() if line.startswith("ok      Spark")]
    assert (f"lists Python only up to 3.{newest}" in line) == is_told


@pytest.mark.usefixtures("broken")
@pytest.mark.parametrize(
    ("spark", "java", "state"), [((4, 1), 25, "FAILED"), ((4, 1), 21, "ok"), ((4, 2), 25, "ok"), ((4, 3), 17, "ok")]
)
def test_a_java_that_is_too_new_for_this_spark_fails(pbio, tmp_path, monkeypatch, spark, java, state):
    script(tmp_path / "java" / "bin" / "java", f"""echo 'openjdk version "{java}.0.3"' >&2""")
    monkeypatch.setattr("pbio_spark.spark.compat.VERSION", spark)
    monkeypatch.setattr("pbio_spark.cli.doctor.check_adapter", lambda: "not started")
    ran = pbio("doctor")
    assert (states(ran)["Java"], "install Java 17 or 21" in ran.out) == (state, state == "FAILED")
