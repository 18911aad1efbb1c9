"""The manual's page, and the check of units, in one session with Delta and Iceberg."""

import re
from types import SimpleNamespace

import pytest

import pbio_spark as pbio
from tests.adapter import setting
from tests.lakehouse import page
from tests.spark.ingest.job import Job, typed
from tests.spark.ingest.test_thirty_days import undo_commit

ROWS = [pytest.approx(row) for row in [(1, 0.5, 212, None), (2, 0.75, 68, "roof")]]


def list_rows(table):
    return sorted(map(tuple, table.collect()))


def test_the_page(spark, tmp_path):
    names = page.run(tmp_path, page.RECORDS, page.INGEST, "Appending and merging", "Back to a channel", spark=spark)
    events = pbio.read_arrow(tmp_path / "space", channel="sensor").sort_by("id")
    assert events["temp"].to_pylist() == pytest.approx([212, 68])
    names["space"].create_channel("metric", typed(id="int64", rh="float64", temp="float64 degC"))
    with pytest.raises(Exception, match=r"(?s)PBIO_.*degF"):
        names["rows"].write.format("pbio").mode("append").save(f"{tmp_path}/space", channel="metric")

    for sink in ("delta", "iceberg"):
        undo_commit(tmp_path / "state" / sink / "checkpoint")
    names["ingest"]("delta", "units").start(f"{tmp_path}/sensor").awaitTermination()
    names["ingest"]("iceberg", "comment").toTable("lake.db.sensor").awaitTermination()
    spark.catalog.refreshTable("lake.db.sensor")
    assert list_rows(names["table"]) == list_rows(spark.table("lake.db.sensor")) == ROWS


def in_unit(unit):
    return typed(id="int64", temp=f"float64 {unit}", probes=[{"temp": f"float64 {unit}"}])


@pytest.fixture(scope="module")
def lake(spark, tmp_path_factory):
    """The tables `delta_f` and `lake.db.iceberg_f` in °F, and the view `metric` of a file in °C."""
    folder = tmp_path_factory.mktemp("lake")
    version = pbio.evolve(in_unit("degF"), in_unit("degC"), changes={})
    path = Job(folder / "landing").land(version, {"id": 1, "temp": 100.0, "probes": [{"temp": 0.0}]})

    def load(reader, version=2, **options):
        return reader.format("pbio").load(str(path), readerFormat=f"sensor@{version}", **options)

    load(spark.read, 1).write.format("delta").saveAsTable("delta_f", path=f"{folder}/delta")
    load(spark.read, 1, columnNotes="comment").writeTo("lake.db.iceberg_f").create()
    load(spark.read).createOrReplaceTempView("metric")
    return SimpleNamespace(load=load, file=str(path), delta=f"{folder}/delta")


def conflict(column="temp"):
    return pytest.raises(Exception, match=rf"PBIO_UNIT_CONFLICT\] values in degC go into the column '{column}'.*degF")


TABLES = ["delta_f", "lake.db.iceberg_f"]
MERGE = "MERGE INTO {} t USING metric s ON t.id = s.id WHEN "
STATEMENTS = {
    "INSERT INTO {} SELECT * FROM metric": "temp",
    "INSERT INTO {} BY NAME SELECT temp, probes, id FROM metric": "temp",
    "INSERT INTO {} SELECT id, float(temp) AS other, NULL FROM metric": "temp",
    "INSERT INTO {} SELECT id, 0D, probes FROM metric": "probes.temp",
    "INSERT INTO {} SELECT id, 0D, array(struct(temp)) FROM metric": "probes.temp",
    "INSERT INTO {} SELECT id, p.temp, NULL FROM metric LATERAL VIEW explode(probes) AS p": "temp",
    "INSERT INTO {} SELECT 1, 0D, NULL UNION SELECT id, temp, NULL FROM metric JOIN range(3) USING (id)": "temp",
    "INSERT INTO {} WITH w AS (SELECT *, rand() r FROM metric) SELECT a.r, b.temp, NULL FROM w a, w b": "temp",
    MERGE + "NOT MATCHED THEN INSERT *": "temp",
    MERGE + "MATCHED THEN UPDATE SET temp = s.probes[0].temp": "temp",
    MERGE + "MATCHED THEN UPDATE SET probes = s.probes": "probes.temp",
}


@pytest.mark.parametrize("table", TABLES)
@pytest.mark.parametrize("statement", STATEMENTS)
def test_a_statement_stores_no_other_unit(spark, lake, table, statement):
    with conflict(STATEMENTS[statement]):
        spark.sql(statement.format(table))


@pytest.mark.parametrize("table", TABLES)
def test_an_append_stores_no_other_unit(spark, lake, table):
    rows = spark.table("metric").select("temp", "id", "probes").dropDuplicates(["id"])
    with conflict():
        rows.write.format("delta" if table == "delta_f" else "iceberg").mode("append").saveAsTable(table)
    with conflict():
        rows.cache().writeTo(table).append()
    rows.unpersist()


@pytest.mark.parametrize("sink", ["delta", "iceberg", "foreachBatch"])
def test_a_stream_stores_no_other_unit(spark, lake, tmp_path, sink):
    def merge(batch, _):
        batch.createOrReplaceTempView("metric")
        batch.sparkSession.sql(MERGE.format("delta_f") + "MATCHED THEN UPDATE SET *")

    writer = lake.load(spark.readStream).writeStream.option("checkpointLocation", str(tmp_path))
    writer = writer.trigger(availableNow=True)
    starts = {
        "delta": lambda: writer.start(lake.delta, "delta"),
        "iceberg": lambda: writer.toTable("lake.db.iceberg_f", "iceberg"),
        "foreachBatch": lambda: writer.foreachBatch(merge).start(),
    }
    with conflict():
        starts[sink]().awaitTermination()


@pytest.mark.parametrize("table", TABLES)
def test_the_read_in_the_hint_converts_the_values(spark, lake, table):
    def append(rows):
        rows.write.save(lake.delta, "delta", "append") if table == "delta_f" else rows.writeTo(table).append()

    with setting(spark, "spark.pbio.strict", "false"), conflict() as caught:
        append(lake.load(spark.read, strict="all"))
    schema = eval(re.search(r"\.schema\((.*\.schema)\)", str(caught.value))[1], {"spark": spark})
    append(spark.read.load(lake.file, "pbio", schema))
    assert list_rows(spark.table(table).selectExpr("round(temp)", "round(probes[0].temp)")) == [(212, 32)] * 2


def test_other_writes_go_through(spark, lake, tmp_path):
    lake.load(spark.read, 1, columnNotes="comment", columns="temp").writeTo("lake.db.other").create()
    metric = spark.table("metric").select("temp")
    metric.write.insertInto("lake.db.other", overwrite=True)
    metric.selectExpr("temp * 1.8 + 32 AS temp").writeTo("lake.db.other").append()
    spark.sql("SELECT 1D AS temp").to(metric.schema).writeTo("lake.db.other").append()
    synonym = Job(tmp_path).land(typed(temp="float64 degree_Fahrenheit"), {"temp": 2.0})
    spark.read.load(str(synonym), "pbio").writeTo("lake.db.other").append()
    with setting(spark, "spark.pbio.strict", "true"):
        metric.writeTo("lake.db.other").append()
    assert list_rows(spark.table("lake.db.other")) == [(1,), (2,), (100,), (100,), (212,)]
