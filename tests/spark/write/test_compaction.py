"""With the JVM adapter, an overwrite knows what the scans of its query have listed."""

import pyarrow as pa
import pytest

import pbio_spark as pbio
from tests.adapter import adapter
from tests.tables.frames.test_rewrite import add, folders, land, log, read

pytestmark = pytest.mark.spark


def test_a_compaction_keeps_what_arrives_after_the_load(spark, tmp_path):
    land(tmp_path, "day=03", 1)
    land(tmp_path, "day=04", 2)
    with adapter(spark, True):
        rows = spark.read.format("pbio").load(str(tmp_path)).where("day = 3").repartition(1)
        add(tmp_path, [3], [3])
        rows.write.save(str(tmp_path), "pbio", "overwrite", "day", partitionOverwriteMode="dynamic")
    assert (read(tmp_path), folders(tmp_path)) == ([1, 2, 3], ["day=03", "day=03", "day=04"])


@pytest.mark.more
def test_a_cache_keeps_what_arrives_and_is_never_stored_twice(spark, tmp_path):
    add(tmp_path, [1], [1])
    with adapter(spark, True):
        rows = spark.read.load(str(tmp_path), "pbio", "n long, day int").repartition(1).cache()
        try:
            assert rows.count() == 1
            add(tmp_path, [2], [1])
            rows.write.save(str(tmp_path), "pbio", "overwrite", "day")
            with pytest.raises(Exception, match="PBIO_FILE_CHANGED"):
                rows.write.save(str(tmp_path), "pbio", "overwrite", "day")
            assert read(tmp_path) == [1, 2]
        finally:
            rows.unpersist()


@pytest.mark.more
def test_an_insert_keeps_what_arrives_while_it_runs(spark, tmp_path):
    def append_meanwhile(batches):
        pbio.write(pa.table({"n": [2]}), tmp_path / "day=03", mode="append")
        yield from batches

    land(tmp_path, "day=03", 1)
    with adapter(spark, True):
        spark.sql(f"CREATE TABLE compacted (n long, day int) USING pbio PARTITIONED BY (day) LOCATION '{tmp_path}'")
        try:
            rows = spark.table("compacted").select("n").mapInArrow(append_meanwhile, "n long")
            spark.sql("INSERT OVERWRITE compacted PARTITION (day = 3) SELECT * FROM {rows}", rows=rows)
        finally:
            spark.sql("DROP TABLE compacted")
    assert (read(tmp_path), folders(tmp_path)) == ([1, 2], ["day=03", "day=03"])


@pytest.mark.more
@pytest.mark.parametrize("mode", ["static", "dynamic"])
def test_an_overwrite_does_not_erase_records_of_another_name(spark, tmp_path, mode):
    add(tmp_path, [1, 2], [1, 2])
    log(tmp_path / "day=1/alarms.ffs", 3, "alarm")
    with adapter(spark, True):
        rows = spark.read.load(str(tmp_path), "pbio", formatName="record").where("day = 1").repartition(1).cache()
        try:
            assert rows.count() == 1
            with pytest.raises(Exception, match=r"(?s)PBIO_OVERWRITES_ITSELF.*alarm"):
                rows.write.save(
                    str(tmp_path), "pbio", "overwrite", "day", partitionOverwriteMode=mode, formatName="record"
                )
        finally:
            rows.unpersist()
    assert read(tmp_path, formatName=["record", "alarm"]) == [1, 2, 3]


@pytest.mark.more
def test_an_insert_does_not_erase_a_field_that_its_table_lacks(spark, tmp_path):
    add(tmp_path, [1], [1])
    with adapter(spark, True):
        spark.sql(f"CREATE TABLE narrow (n long, day long) USING pbio PARTITIONED BY (day) LOCATION '{tmp_path}'")
        try:
            pbio.write(pa.table({"n": [2], "rh": [0.5], "day": [1]}), tmp_path, mode="append", partitionColumns="day")
            compact = "INSERT OVERWRITE narrow PARTITION (day = 1) SELECT * EXCEPT (day) FROM narrow WHERE day = 1"
            with pytest.raises(Exception, match=r"(?s)PBIO_OVERWRITES_ITSELF.*'rh'.*ADD COLUMNS"):
                spark.sql(compact)
            spark.sql("ALTER TABLE narrow ADD COLUMNS (rh double)")
            spark.sql(compact)
        finally:
            spark.sql("DROP TABLE narrow")
    assert (pbio.read_arrow(tmp_path).sort_by("n")["rh"].to_pylist(), read(tmp_path)) == ([None, 0.5], [1, 2])


@pytest.mark.more
def test_spark_reads_partitions_as_its_batches_and_streams_have_written_them(spark, tmp_path):
    rows = spark.sql("SELECT 1L n, '1.10' fw, '2024-01-01' day, 3Y small, 4L large")
    names, batch, sink = rows.columns[1:], str(tmp_path / "batch"), str(tmp_path / "sink")
    with adapter(spark, True):
        rows.write.save(batch, "pbio", partitionBy=names)
        stream = spark.readStream.load(batch, "pbio", schemaInference=True).writeStream.trigger(availableNow=True)
        stream.start(sink, "pbio", partitionBy=names, checkpointLocation=str(tmp_path / "at")).awaitTermination()
        again = spark.read.load(sink, "pbio")
        assert (again.dtypes, again.where("fw = '1.10'").collect()) == (rows.dtypes, rows.collect())


@pytest.mark.more
def test_a_dynamic_compaction_of_one_name_keeps_that_name_beside_another(spark, tmp_path):
    add(tmp_path, [1], [1])
    add(tmp_path, [2], [2], formatName="other")
    with adapter(spark, True):
        rows = spark.read.load(str(tmp_path), "pbio", formatName="record")
        writer = rows.write.option("partitionOverwriteMode", "dynamic")
        with pytest.raises(Exception, match="formatName=other or formatName=record"):
            writer.save(str(tmp_path), "pbio", "overwrite", "day")
        writer.save(str(tmp_path), "pbio", "overwrite", "day", formatName="record")
    assert [read(tmp_path, formatName=name) for name in ("record", "other")] == [[1], [2]]
