"""With the JVM adapter, an overwrite knows what the scans of its query have listed."""

import pyarrow as pa
import pytest

import pbio_spark as pbio
from tests.adapter import adapter
from tests.tables.frames.test_rewrite import add, folders, read

pytestmark = pytest.mark.spark


def test_a_compaction_keeps_what_arrives_after_the_load(spark, tmp_path):
    add(tmp_path, [1, 2], ["03", "04"])
    with adapter(spark, True):
        rows = spark.read.format("pbio").load(str(tmp_path)).where("day = 3").repartition(1)
        add(tmp_path, [3], ["03"])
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
            for left in ([1, 2], [1]):
                rows.write.save(str(tmp_path), "pbio", "overwrite", "day")
                assert read(tmp_path) == left
        finally:
            rows.unpersist()


@pytest.mark.more
def test_an_insert_keeps_what_arrives_while_it_runs(spark, tmp_path):
    def append_meanwhile(batches):
        pbio.write(pa.table({"n": [2]}), tmp_path / "day=03", mode="append")
        yield from batches

    add(tmp_path, [1], ["03"])
    with adapter(spark, True):
        spark.sql(f"CREATE TABLE compacted (n long, day int) USING pbio PARTITIONED BY (day) LOCATION '{tmp_path}'")
        try:
            rows = spark.table("compacted").select("n").mapInArrow(append_meanwhile, "n long")
            spark.sql("INSERT OVERWRITE compacted PARTITION (day = 3) SELECT * FROM {rows}", rows=rows)
        finally:
            spark.sql("DROP TABLE compacted")
    assert (read(tmp_path), folders(tmp_path)) == ([1, 2], ["day=03", "day=03"])
