"""What only `make test-lakehouse` runs, in a session that has the adapter as an extension, and a Connect server."""

import json
import os
import signal
import subprocess
import sys

import pytest

from tests.adapter import adapter
from tests.lakehouse import page
from tests.lakehouse.in_spark import ROWS, conflict, list_rows
from tests.parity.deployments import CONNECT_PORT
from tests.spark.local import RUNS_AFTER_A_CRASH

PIPELINE = """
from pyspark import pipelines as dp
from pyspark.sql import SparkSession

@dp.table
def piped():
    source = SparkSession.active().readStream.format("pbio").option("pbio.schemaLocation", "{0}/schema")
    return source.option("columnNotes", "units").load("{0}/day-*.ffs")
"""


@pytest.mark.parametrize(("sink", "table"), [("delta", "running"), ("iceberg", "lake.db.running")])
def test_a_running_query_ends_at_a_new_field_and_its_restart_adds_the_column(spark, tmp_path, sink, table):
    land, ingest = page.define_job(spark, tmp_path)
    land(1)
    query = ingest(sink, "comment").trigger(processingTime="0 seconds").toTable(table)
    query.processAllAvailable()
    land(2)
    with pytest.raises(Exception, match="PBIO_NEW_COLUMNS"):
        query.awaitTermination(120)
    ingest(sink, "comment").toTable(table).awaitTermination()
    spark.catalog.refreshTable(table)
    assert list_rows(spark.table(table)) == ROWS


def test_each_record_arrives_once_after_a_kill(spark, tmp_path):
    land, ingest = page.define_job(spark, tmp_path)
    land(1)
    killed = subprocess.run([sys.executable, "-m", "tests.lakehouse.killed_job", tmp_path], cwd=tmp_path, check=False)
    assert killed.returncode == -signal.SIGKILL
    land(2)
    for _ in range(RUNS_AFTER_A_CRASH):
        ingest("delta", "units").start(f"{tmp_path}/table").awaitTermination()
    assert list_rows(spark.read.load(f"{tmp_path}/table", "delta")) == ROWS


def test_the_ingest_needs_no_adapter(spark, tmp_path):
    land, ingest = page.define_job(spark, tmp_path)
    with adapter(spark, False):
        for day in (1, 2):
            land(day)
            ingest("delta", "units").start(f"{tmp_path}/table").awaitTermination()
    assert list_rows(spark.read.load(f"{tmp_path}/table", "delta")) == ROWS


def test_a_merge_through_deltas_api_is_checked_and_an_overwrite_is_not(spark, tmp_path):
    land, _ = page.define_job(spark, tmp_path)
    table = f"{tmp_path}/table"

    def read(day):
        land(day)
        return spark.read.load(f"{tmp_path}/day-{day}.ffs", "pbio", readerFormat=f"sensor@{day}").select("id", "temp")

    read(1).write.save(table, "delta", "append")
    metric = read(2)
    target = spark._jvm.io.delta.tables.DeltaTable.forPath(spark._jsparkSession, table).alias("t")
    with conflict():
        target.merge(metric.alias("s")._jdf, "t.id = s.id").whenNotMatched().insertAll().execute()
    metric.write.save(table, "delta", "overwrite")
    assert list_rows(spark.read.load(table, "delta")) == [(2, 20)]


def test_a_pbio_table_below_deltas_catalog_is_guarded(spark):
    spark.sql("CREATE TABLE own USING pbio AS SELECT 1 AS n")
    with pytest.raises(Exception, match="PBIO_OVERWRITES_ITSELF"):
        spark.newSession().sql("CREATE OR REPLACE TABLE own USING pbio AS SELECT * FROM own")
    spark.sql("CREATE OR REPLACE TABLE own USING pbio AS SELECT 2 AS n")
    assert list_rows(spark.newSession().table("own")) == [(2,)]


def test_a_declarative_pipeline_fills_a_delta_table(spark, tmp_path):
    land, _ = page.define_job(spark, tmp_path)
    (tmp_path / "tables.py").write_text(PIPELINE.format(tmp_path))
    specification = {
        "name": "sensors",
        "storage": (tmp_path / "state").as_uri(),
        "libraries": [{"glob": {"include": "tables.py"}}],
        "configuration": {"spark.sql.sources.default": "delta"},
    }
    (tmp_path / "spark-pipeline.yml").write_text(json.dumps(specification))
    environment = os.environ | {"SPARK_REMOTE": f"sc://127.0.0.1:{spark.conf.get(CONNECT_PORT)}"}
    for day in (1, 2):
        land(day)
        subprocess.run(
            [sys.executable, "-m", "pyspark.pipelines.cli", "run"], cwd=tmp_path, env=environment, check=True
        )
    assert spark.sql("DESCRIBE DETAIL piped").first().format == "delta"
    assert list_rows(spark.table("piped")) == ROWS
