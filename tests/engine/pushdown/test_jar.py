"""Sessions that `pbio_spark` did not start: `pbio jar --install`, and the warnings of a missing or outdated adapter."""

import json
import os
import pickle
import subprocess
import sys
import zipfile
from pathlib import Path

import pyspark
import pytest
from pbio_spark.source.adapter import relay

from pbio_spark.spark.adapter import jar, notices
from pbio_spark.spark.overwrite_guard import FOLDERS
from tests.conftest import ROOT
from tests.engine.pushdown.test_scan import save
from tests.platforms.sparks import OLDER
from tests.spark import local

PLAIN_SESSION = """
import sys
from pyspark.sql import SparkSession

spark = SparkSession.builder.master("local[1]").getOrCreate()
spark.range(3).write.format("pbio").saveAsTable("t")
try:
    spark.sql("CREATE OR REPLACE TABLE t USING pbio AS SELECT * FROM t")
except Exception as error:
    print(error)
spark.table("t").where("id > 1").explain()
print(spark.table("t").count(), "rows")
"""


@pytest.fixture
def home(tmp_path, monkeypatch):
    """A Spark of its own."""
    home, installed = tmp_path / "spark", Path(pyspark.__file__).parent
    (home / "jars").mkdir(parents=True)
    (home / "bin").symlink_to(installed / "bin")
    for path in (installed / "jars").iterdir():
        if not path.name.startswith("pbio-"):
            (home / "jars" / path.name).symlink_to(path)
    monkeypatch.setenv("SPARK_HOME", str(home))
    return home


@pytest.mark.release
@pytest.mark.spark
def test_an_installed_jar_serves_every_session(pbio, home, tmp_path):
    path = home / "jars" / "pbio-adapter.jar"
    assert pbio("jar", "--install").out == f"installed {path}\n"
    paths = os.pathsep.join(filter(None, (str(ROOT), os.environ.get("PYTHONPATH"))))
    environment = os.environ | {"PYTHONPATH": paths, "PYSPARK_PYTHON": sys.executable, "SPARK_LOCAL_IP": "127.0.0.1"}
    command = [sys.executable, "-c", PLAIN_SESSION]
    ran = subprocess.run(command, env=environment, cwd=tmp_path, capture_output=True, text=True, check=False)
    assert all(part in ran.stdout for part in ("PBIO_OVERWRITES_ITSELF", "ColumnarToRow", "id > 1", "3 rows")), ran
    assert "JVM adapter" not in ran.stderr

    assert f"installed as {path}" in pbio("doctor").out
    path.write_bytes(b"of another release")
    assert "pbio jar --install" in pbio("doctor").out
    assert (pbio("jar", "--uninstall").code, path.exists()) == (0, False)


@pytest.mark.spark
def test_what_cannot_be_installed_is_an_error(pbio, tmp_path, monkeypatch):
    jar.adapter_jar()
    monkeypatch.setenv("SPARK_HOME", str(tmp_path))
    assert "PBIO_NO_PERMISSION" in pbio("jar", "--install").err
    assert "PBIO_BAD_OPTION" in pbio("jar", "--install", "-o", tmp_path / "a.jar").err


def test_columns_are_read_on_the_versions_of_spark_that_are_tested():
    pinned = (ROOT / "conf" / "requirements.txt").read_text().partition("\npyspark==")[2]
    assert tuple(tuple(map(int, version.split(".")[:2])) for version in (*OLDER, pinned)) == jar.TESTED


@pytest.mark.more
def test_another_spark_reads_rows(spark, monkeypatch, tmp_path):
    monkeypatch.setenv("ECODE_CACHE_DIR", str(tmp_path / "cache"))
    monkeypatch.setattr(jar, "VERSION", (4, 99))
    with zipfile.ZipFile(jar.adapter_jar()) as archive:
        assert [name for name in archive.namelist() if name.endswith("/Relay.class")]
        assert not [name for name in archive.namelist() if "Columnar" in name or "StreamPushdown" in name]


@pytest.fixture
def source(tmp_path, monkeypatch):
    """Makes sources of one file, in one application of Spark."""
    monkeypatch.setenv(FOLDERS, str(tmp_path))
    save(tmp_path / "data" / "a.ffs", {"n": "long"}, [(n,) for n in range(100)])
    return lambda **options: local.source(tmp_path / "data", **options)


def test_a_large_scan_without_the_adapter_says_so_once(source, monkeypatch, caplog):
    def warnings(**options):
        (scan := source(**options)).reader(scan.schema())
        return caplog.text.count("pbio jar --install")

    assert warnings() == 0
    monkeypatch.setattr(notices, "LARGE_SCAN", 1000)
    assert [warnings(columns="n"), warnings(), warnings()] == [0, 1, 1]
    assert "loaded again" in caplog.text


def test_the_jar_of_an_earlier_release_is_served_with_a_warning(source, caplog):
    schema = (table := source()).schema()
    query = {"table": schema.json(), "filters": [["<", ["n"], "2"]], "limit": -1, "count": False, "empty": False}
    reader = relay.relayed(pickle.dumps(table), json.dumps(query | {"parallelism": 2}).encode(), b"").reader(schema)
    task, note = reader.partitions()
    assert [batch.to_pydict() for batch in reader.read(task)] == [{"n": [0, 1]}]
    assert f"size={reader.scan.size};".encode() in pickle.dumps(note)
    assert "wrong rows" in caplog.text
