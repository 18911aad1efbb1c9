"""The manual's page, and the check of units, in one session with Delta and Iceberg."""

import json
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


@pytest.mark.release
def test_the_page_repairs_a_split_table(spark, tmp_path):
    land, ingest = page.define_job(spark, tmp_path)
    days, unlinked = land.__globals__["days"], land.__globals__["new"]
    _, row = days[2]
    days |= {2: (unlinked, row), 3: (unlinked, row | {"id": 3})}
    for day in (1, 2):
        land(day)
        ingest("delta", "units", strict="true").start(f"{tmp_path}/sensor").awaitTermination()
    land(3)
    page.run(tmp_path, "Repairing a split table", spark=spark, ingest=ingest, path=tmp_path / "sensor")
    table = spark.read.load(f"{tmp_path}/sensor", "delta").selectExpr("id", "rh", "round(temp)", "temp_2")
    assert list_rows(table) == [(1, 0.5, 212, None), (2, 0.75, 68, 20), (3, 0.75, 68, 20)]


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
@pytest.mark.release_cases("*-lake.db.iceberg_f")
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
@pytest.mark.release_cases("iceberg", "foreachBatch")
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


def test_a_stream_does_not_inherit_the_units_of_an_earlier_union(spark, lake, tmp_path):
    def run(rows):
        def append(batch, _):
            batch.write.save(str(tmp_path), "delta", "append")

        rows.writeStream.foreachBatch(append).trigger(availableNow=True).start().awaitTermination()

    fahrenheit, celsius = (lake.load(spark.readStream, version).select("temp") for version in (1, 2))
    with conflict():
        run(fahrenheit.union(celsius))
    run(fahrenheit)
    assert list_rows(spark.read.load(str(tmp_path), "delta").selectExpr("round(temp)")) == [(212,)]


@pytest.mark.parametrize("table", TABLES)
@pytest.mark.release_cases("lake.*")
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
    with setting(spark, "spark.pbio.strict", "false"), conflict():
        metric.writeTo("lake.db.other").append()
    assert list_rows(spark.table("lake.db.other")) == [(1,), (2,), (100,), (212,)]


@pytest.mark.parametrize("target", ["folder", "delta", "iceberg"])
@pytest.mark.release_cases("folder", "iceberg")
def test_a_new_table_takes_a_union_only_in_one_unit(spark, lake, tmp_path, target):
    def create(*versions):
        first, second = (lake.load(spark.read, version) for version in versions)
        rows = first.unionByName(second)
        if target == "folder":
            rows.write.save(f"{tmp_path}/table", "delta", "append")
            return spark.read.load(f"{tmp_path}/table", "delta")
        name = {"delta": "united", "iceberg": "lake.db.united"}[target]
        rows.writeTo(name).using(target).create()
        return spark.table(name)

    with pytest.raises(Exception, match=r"(?s)PBIO_UNIT_CONFLICT.*degC.*degF.*the same readerFormat"):
        create(1, 2)
    assert list_rows(create(1, 1).selectExpr("round(temp)")) == [(212,)] * 2


def test_a_source_that_is_idle_in_the_first_batch_stores_no_other_unit(spark, tmp_path):
    sites = {unit: Job(tmp_path / unit) for unit in ("degF", "degC")}
    row = {"id": 1, "temp": 1.0, "probes": [{"temp": 1.0}]}

    def load(unit):
        (tmp_path / unit).mkdir(exist_ok=True)
        return spark.readStream.format("pbio").load(f"{tmp_path}/{unit}", readerFormat=json.dumps(in_unit(unit)))

    sites["degF"].land(in_unit("degF"), row)
    rows = load("degF").unionByName(load("degC"))
    query = rows.writeStream.start(f"{tmp_path}/table", "delta", checkpointLocation=f"{tmp_path}/state")
    with conflict():
        query.processAllAvailable()
    assert not list(tmp_path.glob("table/*.parquet"))


@pytest.mark.parametrize("table", TABLES)
@pytest.mark.release_cases("lake.*")
def test_the_fields_of_from_pbio_store_no_other_unit(spark, lake, table):
    form = pbio.evolve(in_unit("degF"), in_unit("degC"), changes={})
    message = bytes(pbio.encode(form, {"id": 7, "temp": 100.0, "probes": [{"temp": 0.0}]}))

    def append(schema):
        record = pbio.from_pbio("value", schema, [form]).alias("record")
        spark.sql(f"SELECT X'{message.hex()}' AS value").select(record).select("record.*").writeTo(table).append()

    with conflict():
        append(pbio.schema_of_pbio([form]))
    append(spark.table(table).schema)
    assert list_rows(spark.table(table).where("id = 7").selectExpr("round(temp)")) == [(212,)]
