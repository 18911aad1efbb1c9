"""The adapter in `spark.sql.extensions`, and on a Spark that lacks a method which it looks for."""

import json
import os
import subprocess
import sys

import pytest

from pbio_spark.spark.adapter import jar
from tests.spark.ingest.job import Job, typed

SESSION = """
import json, sys
from pyspark.sql import SparkSession

builder = SparkSession.builder.master("local[1]").config("spark.jars", sys.argv[1]).config("spark.log.level", "WARN")
spark = builder.config("spark.sql.extensions", "pbio_spark.PbioExtensions").getOrCreate()
extensions = spark._jsparkSession.extensions()
spark.range(3).write.format("pbio").saveAsTable("own")
spark.range(3).write.saveAsTable("other")
errors = []
for replace in (
    lambda: spark.sql("CREATE OR REPLACE TABLE own USING pbio AS SELECT 1 AS id"),
    lambda: spark.sql("CREATE OR REPLACE TABLE own (id INT) USING pbio"),
    lambda: spark.range(1).write.saveAsTable("own", "pbio", "overwrite"),
    lambda: spark.range(1).write.saveAsTable("own", "parquet", "overwrite"),
):
    try:
        replace()
    except Exception as error:
        errors.append(str(error))
spark.table("own").limit(2).write.saveAsTable("other", mode="overwrite")
rows = [spark.table(name).count() for name in ("own", "other")]
spark.sql("DROP TABLE own")
is_kept = extensions.equals(spark._jsparkSession.extensions())
print(json.dumps([errors, rows, spark.catalog.tableExists("own"), is_kept]))
"""


@pytest.mark.more
def test_the_adapter_knows_the_methods_and_the_plans_of_this_spark(on, tmp_path):
    path = str(Job(tmp_path / "in").land(typed(temp="float64 degC"), {"temp": 1.0}))
    on.read.load(path, "pbio").write.format("noop").mode("append").save()
    writer = on.readStream.load(path, "pbio", readerFormat="sensor@1").writeStream.trigger(availableNow=True)
    writer.start(format="noop", checkpointLocation=str(tmp_path / "state")).awaitTermination()

    loader = on._jvm.java.lang.Thread.currentThread().getContextClassLoader()
    warned = loader.loadClass("pbio_spark.Settings").getDeclaredField("WARNED")
    warned.setAccessible(True)
    assert [text for text in warned.get(None).toArray() if "Spark lacks" in text or "units" in text] == []


@pytest.mark.more
def test_the_extension_replaces_no_pbio_table_on_a_spark_with_other_names(spark, tmp_path, monkeypatch):
    sources = jar.read_sources()
    sources["Caller"] = (
        sources["Caller"].replace(".ReplaceTableAsSelectExec", ".Gone").replace('"startInternal"', '"lost"')
    )
    monkeypatch.setattr(jar, "read_sources", lambda: sources)
    (tmp_path / "adapter.jar").write_bytes(jar._build_jar())
    environment = os.environ | {"SPARK_LOCAL_IP": "127.0.0.1"}
    environment.pop("SPARK_CONF_DIR", None)
    command = [sys.executable, "-c", SESSION, tmp_path / "adapter.jar"]
    ran = subprocess.run(command, env=environment, cwd=tmp_path, capture_output=True, text=True, check=False)
    assert ran.returncode == 0, ran.stderr[-4000:]

    errors, rows, is_table_left, are_extensions_kept = json.loads(ran.stdout.splitlines()[-1])
    assert ["PBIO_UNSUPPORTED_OPERATION" in error for error in errors] == [True] * 4
    assert (rows, is_table_left, are_extensions_kept) == ([3, 2], False, True)
    (warning,) = (line for line in ran.stderr.splitlines() if "refuses to replace" in line)
    assert "Gone.run" in warning
    assert "DataStreamWriter.lost" in warning
