"""Sessions of programs whose environment is not active, and of programs that talk to a Spark Connect server."""

from __future__ import annotations

import os
import subprocess
import sys
from pathlib import Path

import pytest
from pyspark import SparkContext

import pbio_spark as pbio
from pbio_spark import spark_session
from pbio_spark.base.errors import PbioError
from tests.adapter import plan_of
from tests.connectors.kafka.broker import free_ports
from tests.pages.manual import DOCS, blocks
from tests.test_layers import ROOT

NOT_ACTIVE = """
import sys
from pbio_spark import spark_session
spark = spark_session()
limit = "spark.sql.execution.arrow.maxBytesPerBatch"
assert spark.conf.get(limit) == str(2**31 - 1)
spark.conf.set(limit, "1048576")
assert spark_session().conf.get(limit) == "1048576"  # what was said stays
spark.range(3).write.format("pbio").mode("append").save(sys.argv[1])
assert spark.read.format("pbio").load(sys.argv[1]).count() == 3
"""

CONNECT = """
import os, sys
from pyspark.sql import SparkSession
from ecode.types import INT64, Field, record
from pbio_spark import spark_session
from pbio_spark.channels import ChannelSpace

os.chdir(sys.argv[1])
files, space = sys.argv[1] + "/files", sys.argv[1] + "/space"
limit = "spark.sql.execution.arrow.maxBytesPerBatch"
spark = spark_session(SparkSession.builder.remote("local[1]").config(limit, "1048576"))
assert spark.conf.get(limit) == "1048576"
spark.range(3).write.format("pbio").mode("append").save(files)
rows = spark.read.format("pbio").load(files)
assert sorted(row.id for row in rows.collect()) == [0, 1, 2]

ChannelSpace.create(space).create_channel("numbers", record("number", [Field("id", INT64)]))
stream = spark.readStream.format("pbio").schema("id BIGINT").load(files)
written = stream.writeStream.format("pbio").option("channel", "numbers").option("checkpointLocation", space + "-state")
written.trigger(availableNow=True).start(space).awaitTermination()
assert spark.read.format("pbio").option("channel", "numbers").load(space).count() == 3

# The server runs in this program, so in its folder too: a relative path leads there and not to the session's own files.
spark.range(3).write.format("pbio").mode("append").save("relative/files")
assert os.path.exists("relative/files/_SUCCESS")
assert spark.read.format("pbio").load("relative/files").count() == 3
"""


def on_free_port(script: str) -> str:
    """`remote("local[1]")` always takes port 15002, which another test or a server of the machine may hold."""
    (port,) = free_ports(1)
    binding = "--conf spark.connect.grpc.binding"
    return f"""
import os
from pyspark.sql.connect.client import DefaultChannelBuilder
DefaultChannelBuilder.default_port = staticmethod(lambda: {port})
os.environ["PYSPARK_SUBMIT_ARGS"] = "{binding}.address=127.0.0.1 {binding}.port={port} pyspark-shell"
{script}"""


def run(script: str, folder: Path, **environment: str) -> str:
    inherited = {name: value for name, value in os.environ.items() if not name.startswith("PYSPARK_")}
    command = [sys.executable, "-c", script, str(folder)]
    ran = subprocess.run(
        command, env={**inherited, "PYTHONPATH": str(ROOT), **environment}, capture_output=True, text=True, check=False
    )
    assert ran.returncode == 0, ran.stdout + ran.stderr
    return ran.stdout


@pytest.mark.release
@pytest.mark.spark
def test_an_environment_need_not_be_active(tmp_path: Path) -> None:
    other = tmp_path / "bin" / "python3"
    other.parent.mkdir()
    other.write_text("#!/bin/sh\necho this is another Python >&2; exit 1\n")
    other.chmod(0o755)
    run(NOT_ACTIVE, tmp_path / "out", PATH=os.pathsep.join((str(other.parent), os.environ["PATH"])))


WITH_CACHE = """
import sys
from pyspark.sql import SparkSession
import pbio_spark as pbio
with pbio.open_writer(f"{sys.argv[1]}/a.ffs", {"reading": {"temp": "float64"}}) as writer:
    writer.write([{"temp": 1.0}] * 2000)  # A smaller file needs no kernel.
builder = SparkSession.builder.master("local[1]").config("spark.executorEnv.ECODE_CACHE_DIR", f"{sys.argv[1]}/lasting")
spark = pbio.spark_session(builder.config("spark.pbio.adapter.enabled", "false"))
assert spark.read.format("pbio").load(f"{sys.argv[1]}/a.ffs").first().temp == 1.0
"""


@pytest.mark.more
@pytest.mark.spark
@pytest.mark.parametrize("has_own", [False, True])
@pytest.mark.release_cases("True")
def test_planning_takes_the_kernel_cache_of_the_executors_unless_the_driver_has_its_own(tmp_path, monkeypatch, has_own):
    monkeypatch.delenv("ECODE_CACHE_DIR", raising=False)
    run(WITH_CACHE, tmp_path, **{"ECODE_CACHE_DIR": str(tmp_path / "own")} if has_own else {})
    assert {kernel.parent.name for kernel in tmp_path.glob("*/*")} == {"own" if has_own else "lasting"}


@pytest.mark.release
@pytest.mark.spark
def test_spark_connect(tmp_path: Path) -> None:
    [(_, block), (_, shown)] = blocks(DOCS / "operating.md", "Spark Connect")
    example = block.replace("sc://host:15002", "local[1]").replace("/data/", f"{tmp_path}/")
    output = run(on_free_port(CONNECT + example), tmp_path)
    assert shown.strip() in output.splitlines()  # the JVM shares this output


def test_a_spark_that_runs_another_python_is_reported(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    monkeypatch.delenv("PYSPARK_PYTHON", raising=False)
    monkeypatch.setattr(SparkContext, "_gateway", object())
    monkeypatch.setenv("PATH", str(tmp_path))
    with pytest.raises(PbioError, match=r"PBIO_OTHER_PYTHON.*python3, not "):
        spark_session()


@pytest.mark.parametrize("name", ["_wrap_function", "sessionState"])
def test_without_a_private_name_of_spark_the_session_is_plain(on, tmp_path, monkeypatch, caplog, name):
    with monkeypatch.context() as patch:
        if name == "sessionState":
            patch.setattr(on._jsparkSession, name, on._jsparkSession.renamed_sessionState)
        else:
            patch.delattr(sys.modules["pyspark.sql.udf"], name)
        assert not pbio.register(on)
    (warning,) = (message for message in caplog.messages if "PBIO_NO_ADAPTER" in message)
    assert name in warning
    with pbio.open_writer(tmp_path / "a.ffs", {"r": {"n": "int64"}}) as writer:
        writer.write([{"n": 1}, {"n": 2}])
    rows = on.read.format("pbio").load(str(tmp_path)).where("n > 1")
    assert (rows.collect(), "(Python)" in plan_of(rows)) == ([(2,)], True)
