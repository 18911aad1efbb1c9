"""What a write asks of a store, what it holds in memory, and what it leaves behind."""

import random
import tracemalloc

import numpy as np
import pyarrow as pa
import pytest

import pbio_spark as pbio
from pbio_spark.storage import upload
from pbio_spark.storage.files import abandon, open_to_write, opened
from pbio_spark.storage.locations import locate
from pbio_spark.storage.settings import with_options
from pbio_spark.tables.files.listing import list_files
from pbio_spark.tables.options.options import Options
from pbio_spark.wire.indexes.sidecar import read_sidecar
from tests.spark.by_hand import save, stage
from tests.storage.watched import DENIED


def rows(count, start=0):
    return pa.record_batch({"n": np.arange(start, start + count)})


def to_write(s3, name):
    return open_to_write(*locate(with_options(f"{s3.root}/{name}", s3.options)))


@pytest.mark.more
@pytest.mark.parametrize("kind", ["PUT", "COPY"])
@pytest.mark.parametrize("is_stream", [False, True])
def test_files_are_sent_and_copied_together_and_removed_at_once(s3, kind, is_stream):
    root, options = f"{s3.root}/data", {"maxRecordsPerFile": 1, **s3.options}
    with s3.together(12, lambda request: request.kind == kind and request.key.endswith(".ffs")):
        stage(root, 0, rows(12), **options)() if is_stream else save(root, rows(12), **options)
    assert len(s3.requests) < 2 * 12 + 35
    assert (s3.count("DELETE MANY"), s3.sent) == (1, 0)
    assert sum(key.endswith(".ffs") for key in s3.names()) == 12
    assert s3.read("data") == list(range(12))


@pytest.mark.more
@pytest.mark.parametrize("marker", ["", "/", "_$folder$"])
def test_an_overwrite_passes_over_markers_and_downloads_little(s3, marker):
    for folder in ("data", "data/k=1"):
        s3.put(folder + marker)
    for count in (50_000, 2):
        s3.requests.clear()
        batch = rows(count).append_column("k", pa.array([1] * count))
        save(f"{s3.root}/data", batch, overwrite=True, partitionColumns="k", **s3.options)
        assert s3.sent < 12_000
    assert s3.read("data") == [0, 1]


@pytest.mark.more
def test_the_rights_to_one_prefix_are_enough_to_write(s3):
    s3.answer = lambda request: None if request.key.startswith("team/data/") else DENIED
    for overwrite in (False, True):
        save(f"{s3.root}/team/data", rows(3), overwrite=overwrite, maxRecordsPerFile=1, **s3.options)
    assert s3.read("team/data") == [0, 1, 2]
    assert sum(key.endswith(".ffs") for key in s3.names()) == 3


@pytest.mark.more
def test_an_old_file_that_cannot_be_removed_fails_the_overwrite(s3):
    save(f"{s3.root}/data", rows(2), maxRecordsPerFile=1, **s3.options)
    s3.answer = lambda request: DENIED if "DELETE" in request.kind and "_SUCCESS" not in request.key else None
    with pytest.raises(pbio.PbioError, match="PBIO_NO_PERMISSION"):
        save(f"{s3.root}/data", rows(2), overwrite=True, **s3.options)
    assert "data/_SUCCESS" not in s3.names()


@pytest.mark.more
def test_each_step_of_a_commit_is_repeated_after_a_conflict(s3):
    met = set()

    def conflict_once(request):
        if request.kind in ("PUT", "COPY", "DELETE") and (request.kind, request.key) not in met:
            met.add((request.kind, request.key))
            return 409, "OperationAborted"
        return None

    s3.answer = conflict_once
    save(f"{s3.root}/data", rows(2), checksums=True, **s3.options)
    assert s3.read("data") == [0, 1]


@pytest.mark.parametrize("compression", ["none", "zstd", "gzip"])
def test_the_writer_takes_the_samples_that_a_reader_would(tmp_path, compression):
    save(tmp_path, rows(300_000), compression=compression)
    (file,) = list_files([str(tmp_path)], Options())
    index = read_sidecar(*locate(file.path), file.version)
    with opened(file.path, index.frames) as source:
        assert index.points
        assert index == index.with_samples(source)


@pytest.mark.more
@pytest.mark.filterwarnings("ignore:Sending a large body")  # as Azure's library does
def test_a_large_file_arrives_whole(store):
    fs, path = locate(with_options(store.root, store.options))
    data, file = random.Random(1).randbytes(upload.PART + 1000), open_to_write(fs, path)
    for start in range(0, len(data), 3_000_000):
        file.write(data[start : start + 3_000_000])
    file.close()
    assert fs.cat_file(path) == data


def test_parts_are_sent_together(s3):
    with s3.together(2, lambda request: request.kind == "PART"):
        (file := to_write(s3, "a")).write(bytes(upload.PART + 1))
        file.close()
    assert s3.names() == ["a"]


@pytest.mark.more
@pytest.mark.parametrize("refused", [None, "PART", "POST"])
def test_an_upload_that_fails_or_is_given_up_leaves_nothing(s3, refused):
    s3.answer = lambda request: DENIED if request.kind == refused else None
    file = to_write(s3, "a")
    file.write(bytes(2 * upload.PART if refused is None else upload.PART + 1))
    if refused is None:
        abandon(file)
    else:
        with pytest.raises(pbio.PbioError, match="PBIO_NO_PERMISSION"):
            file.close()
    del file
    assert (s3.count("POST UPLOADS"), s3.names(), s3.uploads()) == (1, [], [])


def test_a_writer_reports_a_refused_part(s3, monkeypatch):
    monkeypatch.setattr(upload, "PART", 1000)
    s3.answer = lambda request: DENIED if request.kind == "PART" else None
    writer = pbio.open_writer(f"{s3.root}/a.ffs", rows(0).schema, **s3.options)
    with pytest.raises(pbio.PbioError, match="PBIO_NO_PERMISSION"), writer:
        writer.write(rows(1000))
    assert (s3.names(), s3.uploads()) == ([], [])


def test_the_commit_aborts_the_uploads_of_dead_tasks_only(s3):
    def die_once(request):
        if request.kind == "PUT" and request.key.endswith(".ffs"):
            s3.client.create_multipart_upload(Bucket=s3.name, Key=f"{request.key}-of-a-dead-attempt")

    s3.client.create_multipart_upload(Bucket=s3.name, Key="data/_staging-other/a.ffs")
    s3.answer = die_once
    save(f"{s3.root}/data", rows(1), **s3.options)
    assert [left["Key"] for left in s3.uploads()] == ["data/_staging-other/a.ffs"]


def test_open_files_hold_little_memory(s3):
    files, data = [to_write(s3, number) for number in range(8)], bytes(upload.PART // 2)
    tracemalloc.start()
    try:
        for file in files:
            file.write(data)
        assert tracemalloc.get_traced_memory()[0] < len(files) * upload.IN_MEMORY
    finally:
        tracemalloc.stop()
        for file in files:
            abandon(file)
