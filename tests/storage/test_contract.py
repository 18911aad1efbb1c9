"""What every store must do, on a disk and on real servers."""

import gzip
import uuid
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress

import numpy as np
import pyarrow as pa
import pytest

import pbio_spark as pbio
from pbio_spark.storage.locations import locate
from pbio_spark.storage.settings import with_options
from tests.hadoop.fixtures import unused_url
from tests.spark.by_hand import save, stage
from tests.storage import servers
from tests.storage.conftest import Store, on_azure, stores
from tests.storage.test_commit import AFTER, NEW, OLD, Folder
from tests.storage.watched import file_of

ROW = {"Row": {"n": "int64"}}
BUCKETS = ["azure", "minio", "gcs"]


def serving(server):
    @pytest.fixture(scope="module")
    def address(tmp_path_factory):
        with server(tmp_path_factory.mktemp(server.__name__)) as started:
            yield started

    return address


minio, gcs = map(serving, (servers.minio, servers.fake_gcs))


@pytest.fixture(params=stores("disk", *BUCKETS, "hdfs", "webhdfs"))
def store(request, tmp_path):
    if (kind := request.param) == "disk":
        return Store(str(tmp_path))
    if kind in ("hdfs", "webhdfs"):
        return Store(unused_url(request.getfixturevalue("hdfs"), kind))
    server, name = request.getfixturevalue(kind), uuid.uuid4().hex
    if kind == "azure":
        return on_azure(server)
    login = servers.MINIO_LOGIN if kind == "minio" else {"token": "anon"}
    options = {f"storage.{key}": value for key, value in {"endpoint_url": server, **login}.items()}
    return Store(f"{'s3' if kind == 'minio' else 'gs'}://bucket/{name}", options)


def read(store, path="", **options):
    return pbio.read_arrow(store.root + path, **store.options, **options)["n"].to_pylist()


@pytest.mark.parametrize("mode", AFTER)
def test_a_batch_write_leaves_plain_files(store, mode):
    (folder := Folder(store.root, store.options)).write(NEW, mode)
    assert folder.read() == folder.read("/k=*/*.ffs") == AFTER[mode]
    folder.check_plain(AFTER[mode])


@pytest.mark.parametrize("mode", ["append", "static"])
def test_writes_at_once(store, mode):
    folder, writes = Folder(store.root, store.options), [[10 * n + 1, 10 * n + 2] for n in (2, 3, 4)]
    with ThreadPoolExecutor(3) as pool:
        errors = list(pool.map(lambda run: run(), [folder.stage(numbers, mode) for numbers in writes]))
    assert {error.code for error in errors if error} <= ({"PBIO_CONCURRENT_WRITE"} if mode == "static" else set())
    done = [numbers for numbers, error in zip(writes, errors, strict=True) if error is None]
    assert folder.read() in (done if mode == "static" else [sum(done, OLD)])


@pytest.mark.filterwarnings("ignore:Sending a large body")  # as adlfs and gcsfs do
def test_a_large_file_is_sent_and_read_in_parts(store):
    save(store.root, pa.record_batch({"n": np.arange(600_000)}), checksums=True, **store.options)
    assert read(store, maxPartitionBytes="4m") == list(range(600_000))


def test_names_and_missing_paths(store):
    save(store.root, pa.record_batch({"n": [1], "k": ["é +/"]}), partitionColumns="k", **store.options)
    assert list(pbio.read(store.root, **store.options)) == [{"n": 1, "k": "é +/"}]
    with pytest.raises(pbio.PbioError, match="PBIO_PATH_NOT_FOUND"):
        read(store, "/k")


@pytest.mark.parametrize("store", stores(*BUCKETS), indirect=True)
def test_a_writer_that_fails_leaves_the_earlier_object(store):
    for n in (2, 1, 0):
        with suppress(ZeroDivisionError), pbio.open_writer(f"{store.root}/a.ffs", ROW, **store.options) as writer:
            writer.write({"n": n})
            writer.flush()
            writer.write({"n": 6 // n})
    assert read(store) == [1, 6]


def test_a_repeated_batch_of_a_stream_appears_once(store):
    for batch in (0, 1, 1):
        stage(store.root, batch, pa.record_batch({"n": [batch]}), **store.options)()
    assert read(store) == [0, 1]


def test_publishers_at_once_lose_no_event(store):
    space = pbio.ChannelSpace.create(store.root, **store.options)
    channel = space.create_channel("rows", ROW)

    def publish(first):
        own = pbio.ChannelSpace.open(store.root, **store.options).channel("rows")
        for n in range(first, 12, 3):
            own.submit({"n": n})

    with ThreadPoolExecutor(3) as pool:
        list(pool.map(publish, range(3)))
    space.compact()
    space.vacuum()
    with channel.subscribe(start="earliest") as subscription:
        numbers = [event.values["n"] for event in subscription.events()]
    assert numbers == read(store, channel="rows")
    assert sorted(numbers) == list(range(12))


@pytest.mark.parametrize("store", stores("gcs"), indirect=True)
def test_gcs_takes_few_requests_and_refuses_an_encoding(store, monkeypatch):
    fs, root = locate(with_options(store.root, store.options))
    for n in range(40):
        fs.pipe_file(f"{root}/{n:02}.ffs", file_of(n))
    sent, request = [], type(fs)._request
    monkeypatch.setattr(type(fs), "_request", lambda *given, **more: sent.append(given) or request(*given, **more))
    assert read(store) == list(range(40))
    assert 40 < len(sent) <= 100
    fs.pipe_file(f"{root}/z.ffs", gzip.compress(file_of(*range(99))), fixed_key_metadata={"content_encoding": "gzip"})
    with pytest.raises(pbio.PbioError, match="Content-Encoding"):
        read(store, ignoreCorruptFiles=True)
