"""Spark on a real HDFS, beside Parquet: the session's settings and user, tables, and streams with all state there."""

import uuid

import pytest
from hdfs_native import Client

import pbio_spark as pbio
from pbio_spark.spark.compat import VERSION
from tests.hadoop.fixtures import unused_url
from tests.pages.manual import DOCS, blocks, run_examples
from tests.storage.test_hdfs import path_of, read, run_python, statuses, write
from tests.storage.test_stores import configured, drain, numbers

pytestmark = pytest.mark.more


def layouts(hdfs, url):
    """The modes of all folders, and the modes, copies and block sizes of the files with rows."""
    found = statuses(hdfs, url)
    files = [file for file in found if file.path.endswith((".ffs", ".parquet"))]
    modes = {folder.permission for folder in found if folder.isdir}
    return modes, {(file.permission, file.replication, file.blocksize) for file in files}


@pytest.mark.release
@pytest.mark.parametrize("adapter", [True, False])
def test_the_settings_of_the_session_count_as_for_parquet(spark, hdfs, adapter):
    if not adapter and VERSION < (4, 1):
        pytest.skip("Spark 4.0 does not let the sources see the session's settings")
    url, service, table = unused_url(hdfs), f"s{uuid.uuid4().hex}", f"t{uuid.uuid4().hex}"
    settings = {
        "dfs.nameservices": service,
        f"dfs.ha.namenodes.{service}": "a,b",
        f"dfs.namenode.rpc-address.{service}.a": hdfs.rpc,
        f"dfs.namenode.rpc-address.{service}.b": "127.0.0.1:1",
        f"dfs.client.failover.proxy.provider.{service}": "org.apache.hadoop.hdfs.server.namenode.ha."
        "ConfiguredFailoverProxyProvider",
        f"fs.viewfs.mounttable.{table}.link./lake": f"hdfs://{service}{path_of(url)}",
        "fs.permissions.umask-mode": "027",
        "dfs.replication": "2",
        "dfs.blocksize": "256m",  # Parquet takes no less than a row group
    }
    rows = spark.range(0, 4, 1, 1).selectExpr("id AS n", "id % 2 AS k")
    with configured(spark, settings, adapter=adapter):
        rows.write.partitionBy("k").parquet(f"viewfs://{table}/lake/parquet")
        rows.write.format("pbio").mode("append").save(f"viewfs://{table}/lake/pbio", partitionColumns="k")
        assert numbers(spark.read.format("pbio").load(f"viewfs://{table}/lake/pbio/k=?")) == [0, 1, 2, 3]
    assert layouts(hdfs, f"{url}/pbio") == layouts(hdfs, f"{url}/parquet") == ({0o750}, {(0o640, 2, 256 << 20)})


def test_save_modes_and_a_partitioned_table(spark, hdfs):
    url, name = unused_url(hdfs), f"t{uuid.uuid4().hex}"
    with configured(spark, {}, adapter=True):
        writer = spark.range(0, 2, 1, 1).selectExpr("id AS n", "id AS k").write.format("pbio").partitionBy("k")
        writer.save(url)
        with pytest.raises(Exception, match="PBIO_PATH_EXISTS"):
            writer.save(url)
        writer.mode("ignore").save(url)
        spark.sql(f"CREATE TABLE {name} (n long, k long) USING pbio PARTITIONED BY (k) LOCATION '{url}'")
        try:
            spark.sql(f"INSERT INTO {name} VALUES (2, 2)")
            spark.sql(f"INSERT OVERWRITE {name} PARTITION (k = 0) VALUES (7)")
            assert numbers(spark.table(name)) == [1, 2, 7]
        finally:
            spark.sql(f"DROP TABLE {name}")
    assert read(url) == [1, 2, 7]


def test_a_url_with_one_slash_leads_to_the_default_name_node_as_for_parquet(spark, hdfs):
    url = unused_url(hdfs)
    with configured(spark, {"fs.defaultFS": f"hdfs://{hdfs.rpc}"}, adapter=True):
        for source in ("pbio", "parquet"):
            path = f"hdfs:{path_of(url)}/{source}"
            spark.range(2).selectExpr("id AS n").write.format(source).save(path)
            assert numbers(spark.read.format(source).load(path)) == [0, 1]
            assert numbers(spark.read.format(source).load(f"{url}/{source}")) == [0, 1]


def test_a_stream_keeps_its_schema_its_checkpoint_and_its_sink_there(spark, hdfs):
    root = unused_url(hdfs)
    for n in (1, 2):
        write(f"{root}/in", n, mode="append")
        landed = spark.readStream.format("pbio").load(f"{root}/in", schemaLocation=f"{root}/schema")
        drain(landed.writeStream.format("pbio").option("path", f"{root}/out"), f"{root}/checkpoint")
    assert read(f"{root}/out") == [1, 2]


def test_the_example_of_the_page(spark, hdfs, monkeypatch):
    monkeypatch.setattr("pbio_spark.spark_session", lambda: spark)
    found = blocks(DOCS / "hdfs.md")
    names = run_examples([(language, text.replace("namenode:8020", hdfs.rpc)) for language, text in found])
    assert list(names["space"].channels()) == []


@pytest.mark.release
def test_python_acts_as_the_user_of_the_jvm(hdfs):
    program = """
from pyspark.sql import SparkSession
builder = SparkSession.builder.master("local[1]").config("spark.ui.enabled", "false")
builder.config("spark.driver.bindAddress", "127.0.0.1").config("spark.driver.host", "localhost")
builder.config("spark.driver.extraJavaOptions", "-DHADOOP_USER_NAME=ann")
spark = pbio.spark_session(builder.config("spark.hadoop.fs.defaultFS", sys.argv[1]))
spark.range(1).write.parquet(f"{sys.argv[2]}/parquet")
spark.range(1).write.format("pbio").save(f"{sys.argv[2]}/adapter")
spark.conf.set("spark.pbio.adapter.enabled", "false")
pbio.register(spark)
if spark.version >= "4.1":
    spark.range(1).write.format("pbio").mode("append").save(f"{sys.argv[2]}/bare")"""
    run_python(program, f"hdfs://{hdfs.rpc}", name := uuid.uuid4().hex)
    url = f"hdfs://{hdfs.rpc}/user/ann/{name}"
    assert {status.owner for status in statuses(hdfs, url)} == {"ann"}
    assert pbio.read_arrow(f"{url}/adapter").to_pylist() == [{"id": 0}]


class OpenLog:
    """A sender that writes a log in pieces, and lets the name node know of each."""

    def __init__(self, hdfs, url, tmp_path):
        self._client, self._path, self._file = Client(f"hdfs://{hdfs.rpc}"), path_of(url), None
        self._local, self._sent = tmp_path / uuid.uuid4().hex, 0

    def send(self, *numbers):
        with pbio.open_writer(self._local, {"r": {"n": "int64"}}, append=bool(self._sent)) as writer:
            writer.write({"n": n} for n in numbers)
        if self._file is None:
            self._file = (self._client.append if self._sent else self._client.create)(self._path)
        self._sent += self._file.write(self._local.read_bytes()[self._sent :])
        self._file.hsync()

    def rename(self, name):
        self._client.rename(self._path, f"{self._path.rpartition('/')[0]}/{name}")

    def close(self):
        self._file.close()
        self._file = None


def test_a_stream_waits_for_an_open_log_and_reads_the_other_files(spark, hdfs, tmp_path):
    root, found = unused_url(hdfs), []

    def run():
        landed = spark.readStream.format("pbio").load(f"{root}/in", schemaLocation=f"{root}/schema")
        drain(landed.writeStream.foreachBatch(lambda rows, _: found.extend(numbers(rows))), tmp_path / "checkpoint")
        return sorted(found)

    first, second = (OpenLog(hdfs, f"{root}/in/{name}.ffs", tmp_path) for name in "ab")
    first.send(1), first.close()
    second.send(2)
    assert run() == [1]
    # The first one is opened again, which hides what has been read of it, and gets another name.
    first.send(3), first.rename("rotated.ffs"), second.close()
    assert run() == [1, 2]
    first.send(4), first.close()
    assert run() == [1, 2, 3, 4]


def test_a_batch_fails_at_an_open_log_unless_it_may_ignore_tails(hdfs, tmp_path, caplog):
    root = unused_url(hdfs)
    first, second = (OpenLog(hdfs, f"{root}/{name}.ffs", tmp_path) for name in "ab")
    first.send(1), first.close()
    second.send(2)
    for options in ({}, {"ignoreCorruptFiles": True}, {"ignoreMissingFiles": True}):
        with pytest.raises(pbio.PbioError, match=r"(?s)PBIO_FILE_CHANGED.*b\.ffs"):
            read(root, **options)
    assert read(root, truncatedTail="ignore") == [1]
    assert "b.ffs" in caplog.text
    second.close()
    assert read(root) == [1, 2]
