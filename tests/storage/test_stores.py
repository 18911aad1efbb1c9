"""The same work on a local disk, on HDFS, and in S3 and Azure, which only options or Hadoop's settings lead to."""

import base64
import logging
import pickle
import traceback
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager

import fsspec
import numpy as np
import pyarrow as pa
import pytest
from pyspark.sql import functions as sql

import pbio_spark as pb
from pbio_spark.functions import from_pbio, to_pbio
from pbio_spark.spark.compat import VERSION
from pbio_spark.storage.locations import locate
from pbio_spark.storage.settings import with_options
from tests.connectors.bp5.made import make
from tests.pages.manual import DOCS, blocks, run_examples
from tests.spark import by_hand
from tests.spark.local import RUNS_AFTER_A_CRASH
from tests.storage.conftest import connection, on_azure, on_s3

N = pb.Format.of(pb.parse_record({"r": {"n": "long"}}))


def save(store, name, *numbers, **options):
    if "://" not in store.root:
        fsspec.filesystem("file").makedirs(f"{store.root}/{name}".rpartition("/")[0], exist_ok=True)
    with pb.open_writer(f"{store.root}/{name}", N, **store.options, **options) as writer:
        writer.write({"n": n} for n in numbers)


def numbers(frame):
    return sorted(row.n for row in frame.collect())


def events_of(space):
    return [event.values["n"] for event in space.channel("c").subscribe(start="earliest").events()]


def drain(writer, checkpoint):
    query = writer.trigger(availableNow=True).option("checkpointLocation", str(checkpoint)).start()
    query.awaitTermination()
    return query


def all_text(folder):
    return "".join(path.read_bytes().decode("latin-1") for path in folder.rglob("*") if path.is_file())


@contextmanager
def configured(spark, settings, *, adapter):
    """The session with some settings, as `spark_session` leaves it."""
    settings = {**settings, "spark.pbio.adapter.enabled": str(adapter)}
    before = {name: value for name, value in spark.conf.getAll.items() if name in settings}
    try:
        for name, value in settings.items():
            spark.conf.set(name, value)
        assert pb.register(spark) is adapter
        yield
    finally:
        for name in settings:
            spark.conf.set(name, before[name]) if name in before else spark.conf.unset(name)
        pb.register(spark)


@pytest.mark.more
def test_files_without_spark(store):
    save(store, "k=1/a.ffs", 1), save(store, "k=2/a.ffs", 2)
    found = pb.read_arrow(store.root, metadataColumn="at", **store.options)
    assert found.select(["n", "k"]).to_pydict() == {"n": [1, 2], "k": [1, 2]}
    assert pb.read_arrow(found["at"][1]["file_path"].as_py(), **store.options)["n"].to_pylist() == [2]
    assert pb.read_formats(f"{store.root}/*/a.ffs", **store.options) == [N]
    assert len(pb.read_arrow(store.root, modifiedAfter="2001-01-01T00:00:00", **store.options)) == 2
    assert (
        len(
            pb.read_arrow(
                store.root, modifiedAfter="2101-01-01T00:00:00", schema=found.select(["n"]).schema, **store.options
            )
        )
        == 0
    )


@pytest.mark.more
def test_compressed_files(store):
    by_hand.save(store.root, pa.record_batch({"n": np.arange(400_000)}), compression="zstd", **store.options)
    save(store, "a.ffs.gz", -1, -2, -3)
    options = {"maxPartitionBytes": "3m", **store.options}
    assert len(pb.read_arrow(f"{store.root}/part-*", **options)) == 400_000
    assert list(pb.read(f"{store.root}/part-*", predicate="n = 399999", **options)) == [{"n": 399_999}]
    assert pb.read_arrow(f"{store.root}/a.ffs.gz", **options)["n"].to_pylist() == [-1, -2, -3]


def test_format_store(store, tmp_path):
    save(store, "a.ffs", 1, formatStore=f"{store.root}/formats")
    formats = pb.FolderStore(f"{store.root}/formats", **store.options)
    assert list(pickle.loads(pickle.dumps(formats))) == [N]
    record = pb.encode(N, {"n": 7})
    pb.FileWriter(bare := tmp_path / "bare.ffs").close()
    bare.write_bytes(bare.read_bytes() + (3 << 56 | len(record)).to_bytes(8) + record)
    assert list(pb.read(bare, formatStore=f"{store.root}/formats", **store.options)) == [{"n": 7}]


@pytest.mark.more
def test_writers_of_a_channel_lose_no_commit(store):
    pb.ChannelSpace.create(store.root, **store.options).create_channel("c", N)

    def publish(writer):
        channel = pb.ChannelSpace.open(store.root, **store.options).channel("c")
        for n in range(3):
            channel.submit([{"n": 3 * writer + n}])

    with ThreadPoolExecutor(3) as pool:
        list(pool.map(publish, range(3)))
    space = pb.ChannelSpace.open(store.root, **store.options)
    space.vacuum()
    assert sorted(events_of(space)) == list(range(9))


@pytest.mark.more
def test_spark_writes_overwrites_and_reads(spark, store):
    rows = spark.range(0, 4, 1, 1).selectExpr("id AS n", "id % 2 AS k")
    rows.write.format("pbio").mode("append").save(store.root, partitionColumns="k", checksums=True, **store.options)
    assert numbers(spark.read.format("pbio").load(store.root, **store.options)) == [0, 1, 2, 3]
    rows.where("n > 2").write.format("pbio").mode("overwrite").save(store.root, **store.options)
    assert list(pb.read(store.root, **store.options)) == [{"n": 3, "k": 1}]


@pytest.mark.more
@pytest.mark.parametrize("store", ["azure", "s3", "disk", "hdfs"], indirect=True)
@pytest.mark.release_cases("azure", "disk", "hdfs")
def test_streams_from_files_into_a_channel_and_out_of_it(spark, store, tmp_path):
    space, options = f"{store.root}/space", store.options
    pb.ChannelSpace.create(space, **options).create_channel("c", N)
    files = spark.readStream.format("pbio").schema("n long").load(f"{store.root}/in", **options)
    shown = []
    for n in (1, 2):  # the second run repeats the first batch, from the paths in its checkpoint
        save(store, f"in/{n}.ffs", n)
        for commit in (tmp_path / "checkpoints/in/commits").glob("*0*"):
            commit.unlink()
        writer = files.writeStream.format("pbio").options(path=space, channel="c", **options)
        for _ in range(RUNS_AFTER_A_CRASH):
            query = drain(writer, tmp_path / "checkpoints/in")
            shown += [query._jsq.explainInternal(True), str(query.recentProgress)]
    events, found = spark.readStream.format("pbio").options(channel="c", startingOffsets="earliest", **options), []
    drain(
        events.load(space).writeStream.foreachBatch(lambda df, _: found.extend(numbers(df))),
        tmp_path / "checkpoints/out",
    )
    assert sorted(found) == numbers(spark.read.format("pbio").load(space, channel="c", **options)) == [1, 2]
    shown += [files._jdf.queryExecution().toString(), all_text(tmp_path / "checkpoints")]
    assert store.secret not in "".join(shown)


@pytest.mark.release
def test_bp5_and_functions(spark, azure, tmp_path):
    store = on_azure(azure)
    fs, root = locate(with_options(store.root, store.options))
    for file in make(tmp_path / "run.bp", [{"n": 5, "x": np.zeros(2)}]).iterdir():
        fs.pipe_file(f"{root}/run.bp/{file.name}", file.read_bytes())
    steps = spark.read.format("bp5").load(f"{store.root}/run.bp", **store.options)
    stream = spark.readStream.format("bp5").schema("n long").load(f"{store.root}/run.bp", **store.options)
    found = []
    drain(stream.writeStream.foreachBatch(lambda df, _: found.extend(numbers(df))), tmp_path / "checkpoint")
    options = {"formatStore": f"{store.root}/formats", **store.options}
    records = steps.select(to_pbio(sql.struct("n"), "n long", options).alias("value"))
    back = records.select(from_pbio("value", "n long", options=options).alias("r")).select("r.n")
    assert found == numbers(back) == [5]
    assert store.secret not in back._jdf.queryExecution().toString() + all_text(tmp_path / "checkpoint")


@pytest.mark.more
@pytest.mark.parametrize("adapter", [True, False])
@pytest.mark.release_cases("False")
def test_hadoop_settings_and_the_default_file_system(spark, endpoint, azure, adapter, caplog):
    s3, blobs = on_s3(endpoint), on_azure(azure)
    save(blobs, "a.ffs", 1, 2)
    with configured(spark, {**s3.hadoop, **blobs.hadoop, "fs.defaultFS": "s3a://bucket"}, adapter=adapter):
        if not adapter and VERSION < (4, 1):
            assert "the sources do not see Hadoop's settings" in caplog.text
            return
        frame = spark.read.format("pbio").load(blobs.root)
        frame.write.format("pbio").mode("append").save(s3.root.removeprefix("s3a://bucket"))
        assert blobs.secret not in frame._jdf.queryExecution().toString()
    assert pb.read_arrow(s3.root, **s3.options)["n"].to_pylist() == [1, 2]


@pytest.mark.more
def test_tasks_refuse_a_default_file_system_that_planning_did_not_know(spark, tmp_path):
    with configured(spark, {}, adapter=False):
        spark.conf.set("spark.hadoop.fs.defaultFS", "viewfs:///")
        try:
            with pytest.raises(Exception, match=r"PBIO_BAD_PATH.*fs.defaultFS"):
                spark.range(1).write.format("pbio").mode("append").save(str(tmp_path / "out"))
            assert not (tmp_path / "out").exists()
            spark.range(1).write.format("pbio").mode("append").save((tmp_path / "out").as_uri())
            with pytest.raises(Exception, match=r"PBIO_BAD_PATH.*fs.defaultFS"):
                spark.read.format("pbio").load(str(tmp_path / "out")).collect()
        finally:
            spark.conf.unset("spark.hadoop.fs.defaultFS")


@pytest.mark.more
def test_frames_keep_their_own_credentials(spark, azure):
    """Both URLs are the same, and one task reads both."""
    stores = [on_azure(azure, account) for account in ("ann", "bob")]
    url = f"abfs://data/{stores[0].root.rpartition('/')[2]}"
    for n, store in enumerate(stores):
        pb.ChannelSpace.create(f"{url}/space", **store.options).create_channel("c", N)
        row = spark.range(n, n + 1, 1, 1).toDF("n").write.format("pbio").mode("append").options(**store.options)
        row.save(f"{url}/files")
        row.save(f"{url}/space", channel="c")
    ann, bob = (spark.read.format("pbio").load(f"{url}/files", **store.options) for store in stores)
    assert [row.n for row in ann.union(bob).coalesce(1).collect()] == [0, 1]
    for n, store in enumerate(stores):
        assert events_of(pb.ChannelSpace.open(f"{url}/space", **store.options)) == [n]


@pytest.mark.more
def test_plans_hide_all_storage_options(spark, azure):
    store = on_azure(azure)
    options = {"storage.connection_string": connection(azure, "ann")}
    save(store, "a.ffs", 1)
    stream = spark.readStream.format("pbio").schema("n long").load(store.root, **options)
    spark.range(1).toDF("n").write.format("pbio").mode("append").save(store.root, formatName="r", **options)
    written = spark._jsparkSession.sharedState().statusStore().executionsList().last().physicalPlanDescription()
    assert store.secret not in stream._jdf.queryExecution().toString() + written


@pytest.mark.more
@pytest.mark.parametrize(
    ("make_options", "code"),
    [
        (lambda server, key: {"storage.connection_string": connection(server, "ann", key)}, "PBIO_NO_PERMISSION"),
        (lambda server, key: {"storage.connection_string": connection(server, "bob", key)}, "PBIO_BAD_PATH"),
        (lambda server, key: {"storage.connection_string": key}, "PBIO_FILE_SYSTEM"),
        (lambda server, key: {"storage.acount_key": key}, "PBIO_BAD_OPTION"),
        (lambda server, key: {"storage": f'{{"account_key": "{key}"'}, "PBIO_BAD_OPTION"),
        (lambda server, key: {"storage": key}, "PBIO_BAD_OPTION"),
    ],
)
def test_wrong_settings_are_errors_without_the_secret(azure, caplog, make_options, code):
    key = base64.b64encode(b"a wrong dummy key").decode()
    with caplog.at_level(logging.DEBUG, "pbio_spark"), pytest.raises(pb.PbioError) as raised:
        pb.read_arrow(on_azure(azure).root, **make_options(azure, key))
    assert raised.value.code == code
    assert key not in "".join(traceback.format_exception(raised.value)) + caplog.text


@pytest.mark.more
def test_the_example_of_the_page(spark, endpoint, monkeypatch):
    monkeypatch.setattr("pbio_spark.spark_session", lambda: spark)
    found = blocks(DOCS / "operating.md", "Storage")
    names = run_examples([(language, text.replace("https://minio.example:9000", endpoint)) for language, text in found])
    assert list(names["space"].channels()) == []
