"""What a read asks of a store, in requests and bytes; and what it makes of markers, refusals and replaced objects."""

import io
import os
import random
from contextlib import ExitStack

import fsspec
import numpy as np
import pyarrow as pa
import pytest

import pbio_spark as pbio
from pbio_spark.storage import buckets, download
from pbio_spark.storage.files import opened_as_stored
from pbio_spark.storage.hadoop import hadoop_to_arguments
from pbio_spark.storage.locations import locate
from pbio_spark.storage.settings import with_options
from pbio_spark.wire.indexes.sidecar import STEP
from tests.adapter import adapter
from tests.spark.by_hand import save
from tests.spark.ingest.job import Job
from tests.storage.conftest import connection, on_azure, on_s3
from tests.storage.watched import DENIED, command, file_of

N = pa.schema({"n": pa.int64()})


@pytest.fixture(params=["s3", pytest.param("azure", marks=pytest.mark.more), "another"])
def remote(request, monkeypatch):
    """The path of a folder, with its arguments; `another` is asked as a store of an unknown kind."""
    if request.param == "another":
        monkeypatch.setattr(buckets, "_S3", buckets.Bucket)
    is_azure = request.param == "azure"
    store = on_azure(request.getfixturevalue("azure")) if is_azure else on_s3(request.getfixturevalue("endpoint"))
    return store, *locate(with_options(store.root, store.options))


@pytest.mark.more
@pytest.mark.parametrize("compression", ["none", "zstd"])
def test_a_selective_read_downloads_its_block(s3, compression):
    rows = pa.record_batch(
        {"n": np.arange(200_000), **dict.fromkeys("abcdefghij", np.random.default_rng(1).random(200_000))}
    )
    save(f"{s3.root}/data", rows, compression=compression, **s3.options)
    assert s3.read("data", predicate="n = 100000") == [100_000]
    assert 0 < s3.sent < STEP + 200_000
    assert len(s3.requests) < 20
    assert s3.read("data") == list(range(200_000))
    assert s3.sent < 1.02 * sum(entry["Size"] for entry in s3.client.list_objects(Bucket=s3.name)["Contents"])


@pytest.mark.more
def test_folders_are_listed_flat_and_files_fetched_together(s3):
    for day in range(12):
        s3.put(f"data/day={day:02}/hour=0/a.ffs", file_of(day))
    with s3.together(12, lambda request: request.kind == "GET"):
        reader = pbio.read_batches(f"{s3.root}/data", **s3.options)
    assert s3.count("LIST") == 3  # the folder, its partitions, and whether a write has come between
    s3.requests.clear()
    with s3.together(12, lambda request: request.kind == "GET"):
        assert reader.read_all()["n"].to_pylist() == list(range(12))
    assert len(s3.requests) == 12
    assert s3.read("data", schema=N, predicate="day = 3") == [3]
    assert {request.key for request in s3.requests if request.key.endswith(".ffs")} == {"data/day=03/hour=0/a.ffs"}


@pytest.mark.more
def test_a_version_in_a_skipped_folder_still_gives_a_column_its_meaning(s3):
    old = pbio.Format.of(pbio.parse_record({"Row": {"n": "int64"}}))
    new = pbio.evolve(old, {"Row": {"n": "int64", "more": "int8"}}, "{ old.n = new.n * 10; }")
    for day, (form, row) in enumerate([(old, {"n": 1}), (new, {"n": 2, "more": 0})]):
        with pbio.open_writer(f"{s3.root}/data/day={day}/a.ffs", form, **s3.options) as writer:
            writer.write(row)
    assert s3.read("data", schema=N, readerFormat="Row@1", predicate="day = 1") == [20]
    with pytest.raises(pbio.PbioError, match="PBIO_TWO_MEANINGS"):
        s3.read("data", schema=N, predicate="day = 1")


def test_a_few_bytes_cost_little_and_reading_in_order_few_requests(s3):
    s3.put("a", data := random.Random(1).randbytes(6 << 20))
    with opened_as_stored(with_options(f"{s3.root}/a", s3.options)) as file:
        file.seek(3 << 20)
        assert file.read(64) == data[3 << 20 :][:64]
        assert s3.sent == 2 * download.LEAST
        file.seek(0)
        assert b"".join(iter(lambda: file.read(1000), b"")) == data
    assert len(s3.requests) < 12


@pytest.mark.more
def test_an_object_reads_as_a_file_whatever_was_expected(remote, monkeypatch):
    for name, value in {"LEAST": 100, "PART": 700, "WINDOW": 2000, "KEPT": 1500, "GAP": 50}.items():
        monkeypatch.setattr(download, name, value)
    store, fs, root = remote
    chance = random.Random(2)
    for size in (0, 5000):
        fs.pipe_file(f"{root}/a", data := chance.randbytes(size))
        spans = [range(6000, 6100), range(1000, 4000), range(300)]
        with opened_as_stored(with_options(f"{store.root}/a", store.options), spans) as file:
            same = io.BytesIO(data)
            for _ in range(15):
                offset, length = chance.randrange(5200), chance.choice([0, 1, 90, 1600])
                assert (file.seek(offset), file.read(length)) == (same.seek(offset), same.read(length))
            assert file.seek(0, os.SEEK_END) == size


@pytest.mark.more
def test_each_kind_of_store_is_written_and_read(remote):
    store, *_ = remote
    for overwrite in (False, True):
        rows = pa.record_batch({"n": [1, 2], "k": [1, 2]})
        save(store.root, rows, overwrite=overwrite, partitionColumns="k", checksums=True, **store.options)
    assert pbio.read_arrow(store.root, **store.options).to_pydict() == rows.to_pydict()


def test_no_bytes_of_two_versions(remote):
    store, fs, root = remote
    fs.pipe_file(f"{root}/a", b"1" * 500_000)
    with opened_as_stored(with_options(f"{store.root}/a", store.options)) as file:
        assert file.read(2) == b"11"
        fs.pipe_file(f"{root}/a", b"2" * 500_000)
        with pytest.raises(pbio.PbioError, match="PBIO_FILE_CHANGED"):
            file.read()


@pytest.mark.more
@pytest.mark.parametrize("marker", ["", "/", "_$folder$"])
def test_markers_are_no_files_and_hide_nothing(s3, marker):
    for run in (1, 2):
        s3.put(f"data/k={run}/sub/a.ffs", file_of(run))
        s3.put(f"data/k={run}/a.ffs", file_of(10 * run))
    for folder in ("data", "data/k=1", "data/k=1/sub", "data/k=3"):
        s3.put(folder + marker)
    with pytest.raises(pbio.PbioError, match="PBIO_LEFT_OUT"):
        s3.read("data")
    assert s3.read("data", recursiveFileLookup=False) == s3.read("data/", recursiveFileLookup=False) == [10, 20]
    assert s3.read("data/*") == s3.read("d*/k=*/*.ffs") == [10, 20]
    assert s3.read("data", recursiveFileLookup=True) == [10, 1, 20, 2]
    assert s3.read("data/k=1/sub") == s3.read("data/k=1/s*") == [1]
    assert command(s3, "count", f"{s3.root}/data").output.count(".ffs") == 4


@pytest.mark.more
def test_markers_in_azure(azure):
    store = on_azure(azure)
    fs, root = locate(with_options(store.root, store.options))
    for key, data in {"": b"", "/k=1": b"", "/k=1/a.ffs": file_of(1), "/k=2_$folder$": b""}.items():
        fs.pipe_file(root + key, data)
    assert pbio.read_arrow(store.root, **store.options).to_pylist() == [{"n": 1, "k": 1}]


def test_a_file_and_a_folder_of_one_name_are_both_read(s3):
    s3.put("data/a", file_of(1))
    s3.put("data/a/b.ffs", file_of(2))
    assert s3.read("data/*") == s3.read("data", recursiveFileLookup=True) == [1, 2]
    assert (s3.read("data/a"), s3.read("data/a/")) == ([1], [2])


def test_the_rights_to_one_prefix_are_enough(s3):
    s3.put("team/data/k=1/a.ffs", file_of(1))
    s3.answer = lambda request: None if request.key.startswith("team/data/") else DENIED
    assert s3.read("team/data") == s3.read("team/data/*/*.ffs") == s3.read("team/data/k=1") == [1]
    with pytest.raises(pbio.PbioError, match="PBIO_NO_PERMISSION"):
        s3.read("team")


def test_the_right_to_one_object_is_enough(s3, caplog):
    s3.put("data/a.ffs", file_of(1))
    s3.answer = lambda request: None if request.key == "data/a.ffs" and request.kind != "LIST" else DENIED
    assert s3.read("data/a.ffs") == [1]
    assert "not permitted to look for its sidecar" in caplog.text
    assert command(s3, "verify", f"{s3.root}/data/a.ffs").exit_code == 0


def test_a_refusal_is_no_absence(s3):
    s3.put("data/a.ffs", file_of(1))
    assert command(s3, "index", "--checksums", f"{s3.root}/data/a.ffs").exit_code == 0
    for suffix, path in ((".outline", "data"), (".ffs", "data/a.ffs")):
        s3.answer = lambda request, suffix=suffix: (
            DENIED if request.key.endswith(suffix) and request.kind != "LIST" else None
        )
        with pytest.raises(pbio.PbioError, match="PBIO_NO_PERMISSION"):
            s3.read(path)


@pytest.mark.more
def test_the_commits_of_a_log_are_fetched_together(s3):
    channel = pbio.ChannelSpace.create(f"{s3.root}/space", **s3.options).create_channel("c", N)
    conflicts = [(409, "OperationAborted")]
    s3.answer = lambda request: (
        conflicts.pop() if conflicts and request.kind == "PUT" and "_log/" in request.key else None
    )
    for n in range(6):
        channel.submit({"n": n})
    assert not conflicts
    with s3.together(6, lambda request: request.kind == "GET" and request.key.startswith("_log/0", 6)):
        assert pbio.ChannelSpace.open(f"{s3.root}/space", **s3.options).channel("c").info.events == 6


GENERAL = {"access.key": "general", "secret.key": "of general", "session.token": "token"}


@pytest.mark.parametrize(
    ("own", "wanted"),
    [
        ({}, ("general", "of general", "token")),
        ({"access.key": "own", "secret.key": "of own"}, ("own", "of own", None)),
        ({"access.key": "own", "secret.key": "of own", "session.token": "its"}, ("own", "of own", "its")),
        ({"access.key": "own"}, ("own", None, None)),
        ({"aws.credentials.provider": "a.SimpleAWSCredentialsProvider"}, ("general", "of general", None)),
    ],
)
def test_the_keys_of_a_bucket_are_one_set(own, wanted):
    settings = {f"fs.s3a.{name}": value for name, value in GENERAL.items()}
    settings |= {f"fs.s3a.bucket.b.{name}": value for name, value in own.items()}
    assert tuple(map(hadoop_to_arguments(settings, "s3a://b/data").get, ("key", "secret", "token"))) == wanted


@pytest.mark.more
def test_each_query_takes_one_set_of_credentials_anew(s3, monkeypatch):
    s3.put("data/a.ffs", file_of(1))
    for key in ("first", "second"):
        for name in ("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN"):
            monkeypatch.setenv(name, key)
        s3.requests.clear()
        pbio.read_arrow(f"{s3.root}/data", **{"storage.endpoint_url": s3.url})
        assert {(request.access_key, request.token) for request in s3.requests} == {(key, key)}
    monkeypatch.setitem(fsspec.config.conf, "s3", {"token": "configured"})
    s3.read("data")
    assert {(request.access_key, request.token) for request in s3.requests} == {("dummy", None)}


def test_given_credentials_of_azure_come_before_those_of_the_environment(monkeypatch):
    monkeypatch.setenv("AZURE_STORAGE_CONNECTION_STRING", connection("127.0.0.1:1", "bob"))
    fs, _ = locate("abfs://data/x", account_name="ann", account_host="127.0.0.1:1", sas_token="sig=dummy")
    assert fs.service_client.url == "https://127.0.0.1:1/?sig=dummy"


@pytest.mark.more
def test_commands_take_storage_options(s3):
    pbio.ChannelSpace.create(f"{s3.root}/space", **s3.options).create_channel("loads", N)
    assert "loads" in command(s3, "space", "ls", f"{s3.root}/space").output
    wrong = command(s3, "cat", "a.ffs", "--storage", "a-secret")
    assert wrong.exit_code == 2
    assert "a-secret" not in wrong.output


def test_a_download_that_breaks_off_is_repeated(s3):
    s3.put("data/a.ffs", file_of(1, 2))
    s3.answer = lambda request: setattr(request, "is_cut", request.kind == "GET" and s3.count("GET") == 1)
    assert s3.read("data") == [1, 2]
    assert any(request.is_cut for request in s3.requests)


@pytest.mark.more
def test_a_directory_bucket_lists_only_whole_folders(s3):
    s3.answer = lambda request: (400, "InvalidRequest") if request.kind == "LIST" and request.key[-1] != "/" else None
    rows = pa.record_batch({"n": range(20), "day": range(10, 30)})
    save(f"{s3.root}/data", rows, partitionColumns="day", **s3.options)
    assert s3.read("data") == list(range(20))
    assert s3.read("data", predicate="n = 3") == [3]


@pytest.mark.more
def test_a_view_takes_the_credentials_of_each_query_and_keeps_its_files(s3, spark):
    s3.put("data/a.ffs", file_of(7))
    with adapter(spark, True), ExitStack() as settings:
        for name, value in {
            "endpoint": s3.url,
            "access.key": "dummy",
            "secret.key": "x" * 9,
            "session.token": "old",
        }.items():
            spark.conf.set(f"fs.s3a.{name}", value)
            settings.callback(spark.conf.unset, f"fs.s3a.{name}")
        frame = spark.read.format("pbio").load(f"s3a://{s3.name}/data")
        spark.conf.set("fs.s3a.session.token", "new")
        s3.put("data/b.ffs", file_of(8))
        s3.requests.clear()
        assert frame.selectExpr("max(n)").first()[0] == 7
    assert {request.token for request in s3.requests} == {"new"}


@pytest.mark.more
def test_a_stream_keeps_its_schema_in_the_bucket(s3, tmp_path):
    job = Job(tmp_path, schemaLocation=f"{s3.root}/schema", **s3.options)
    job.folder = f"{s3.root}/data"
    save(job.folder, pa.record_batch({"n": [1]}), **s3.options)
    assert job.run() == [{"n": 1}]
    save(job.folder, pa.record_batch({"text": ["two"]}), overwrite=True, **s3.options)
    assert job.run(acceptDoubts="repeats") == [{"n": None, "text": "two"}]
