"""The summary of a folder spares the files, and is never believed against the listing."""

import os
import shutil
from concurrent.futures import ThreadPoolExecutor

import msgspec
import numpy as np
import pyarrow as pa
import pytest

import pbio_spark as pbio
from pbio_spark.storage.locations import locate
from pbio_spark.tables.files.listing import list_files
from pbio_spark.tables.files.summaries import summarized_indexes
from pbio_spark.tables.options.options import Options
from pbio_spark.tables.options.parse import locations_of
from pbio_spark.wire.indexes import summary
from tests.spark.by_hand import save, stage
from tests.storage.watched import DENIED, command, file_of


def rows(*numbers):
    numbers = np.array(numbers, np.int64)
    return pa.record_batch({"n": numbers, "s": [f"s{n:03}" for n in numbers], "k": numbers // 4})


def write(root, *numbers, **options):
    save(root, rows(*numbers), partitionColumns="k", maxRecordsPerFile=1, **options)


def numbers(path, **options):
    return sorted(pbio.read_arrow(path, **options)["n"].to_pylist())


def summarized(root, **options):
    return len(summarized_indexes(list_files(locations_of([str(root)], options), Options())))


def segments(folder):
    return sorted((folder / summary.FOLDER).iterdir())


def fetched(s3):
    return [request.key for request in s3.requests if request.kind == "GET" and request.key.endswith(".ffs")]


@pytest.mark.more
@pytest.mark.parametrize("path", ["a/data", "a/data/k=1", "a/data/k=*", "a/data/*/*.ffs"])
def test_planning_opens_no_file_and_a_predicate_only_its_own(s3, path):
    write(f"{s3.root}/a/data", *range(12), **s3.options)
    for predicate in ("n = 5", "s = 's005'"):
        assert s3.read(path, predicate=predicate) == [5]
        assert len(fetched(s3)) == 1
    s3.requests.clear()
    pbio.read_batches(f"{s3.root}/{path}", **s3.options)
    assert not fetched(s3)
    assert len(s3.requests) <= 10


def test_skipped_files_are_checked_by_one_listing(s3):
    write(f"{s3.root}/data", *range(20), **s3.options)
    reader = pbio.read_batches(f"{s3.root}/data", predicate="n = 5", **s3.options)
    source = next(name for name in s3.names() if name.endswith(".ffs") and "-0005." in name)
    s3.client.copy_object(Bucket=s3.name, Key=s3.names()[-1], CopySource=f"{s3.name}/{source}")
    s3.requests.clear()
    assert reader.read_all()["n"].to_pylist() == [5, 5]
    assert sorted(request.kind for request in s3.requests) == ["GET", "GET", "LIST"]


@pytest.mark.more
def test_pbio_index_writes_one_for_foreign_files(s3):
    for n in range(3):
        s3.put(f"data/k={n}/a.ffs", file_of(n))
    for _ in range(2):
        assert command(s3, "index", f"{s3.root}/data").exit_code == 0
    assert s3.read("data", predicate="n = 1") == [1]
    assert fetched(s3) == ["data/k=1/a.ffs"]
    assert sum(key.endswith(summary.SUFFIX) for key in s3.names()) == 1


@pytest.mark.more
def test_files_that_change_behind_it_are_read(store):
    write(store.root, 0, 1, 2, **store.options)
    assert summarized(store.root, **store.options) == 3
    fs, root = locate(*locations_of([store.root], store.options))
    first, second, third = sorted(fs.glob(f"{root}/k=0/*.ffs"))
    fs.pipe_file(first, fs.cat_file(third))
    fs.pipe_file(f"{root}/k=0/new.ffs", fs.cat_file(third))
    fs.rm_file(second)
    assert summarized(store.root, **store.options) == 1
    assert numbers(store.root, predicate="n = 2", **store.options) == [2, 2, 2]


def test_a_restored_time_does_not_deceive_it(tmp_path):
    write(tmp_path, 0, 1)
    first, second = sorted(tmp_path.glob("k=0/*.ffs"))
    before = first.stat()
    while first.stat().st_ctime_ns == before.st_ctime_ns:
        first.write_bytes(second.read_bytes())
    os.utime(first, ns=(before.st_atime_ns, before.st_mtime_ns))
    assert numbers(tmp_path, predicate="n = 1") == [1, 1]


@pytest.mark.more
def test_a_sidecar_that_is_added_later_counts(s3):
    write(f"{s3.root}/data", 0, 1, **s3.options)
    name = next(key for key in s3.names() if key.endswith(".ffs"))
    command(s3, "index", "--checksums", f"{s3.root}/{name}")
    assert summarized(f"{s3.root}/data", **s3.options) == 1


@pytest.mark.more
def test_one_that_is_refused_costs_only_time(s3, caplog):
    s3.answer = lambda request: DENIED if summary.FOLDER in request.key and request.kind == "PUT" else None
    write(f"{s3.root}/data", 0, **s3.options)
    assert "cannot write the folder's summary" in caplog.text
    s3.answer = lambda request: None
    write(f"{s3.root}/data", 1, **s3.options)
    s3.answer = lambda request: DENIED if summary.FOLDER in request.key else None
    assert sorted(s3.read("data")) == [0, 1]


def test_a_damaged_one_is_ignored(tmp_path):
    write(tmp_path, 0, 5)
    (segment,) = segments(tmp_path)
    whole = segment.read_bytes()
    for at in range(0, len(whole), 29):
        for damaged in (whole[:at], whole[:at] + bytes([whole[at] ^ 0x41]) + whole[at + 1 :]):
            segment.write_bytes(damaged)
            assert summarized(tmp_path) == 0
    assert numbers(tmp_path, predicate="n = 5") == [5]
    shutil.rmtree(segment.parent)
    segment.parent.write_text("a file of its name")
    write(tmp_path, 6)
    assert numbers(tmp_path) == [0, 5, 6]


def test_one_of_a_later_release_is_ignored_and_kept(tmp_path):
    write(tmp_path, 0)
    (later,) = segments(tmp_path)
    later.write_bytes(msgspec.msgpack.encode({"version": 2}))
    write(tmp_path, 1, overwrite=True)
    assert later.exists()
    assert numbers(tmp_path) == [1]


def test_an_overwrite_drops_the_entries_of_its_files(tmp_path):
    write(tmp_path, 0, 1, 4)
    write(tmp_path, 2, overwrite=True, partitionOverwriteMode="dynamic")
    (segment,) = segments(tmp_path)
    assert len(summary.bytes_to_segment(segment.read_bytes())) == summarized(tmp_path) == 2


def test_writers_that_meet_lose_no_entry(tmp_path):
    write(tmp_path, *range(48))
    (segment,) = segments(tmp_path)
    files = summary.bytes_to_segment(segment.read_bytes())
    segment.unlink()
    with ThreadPoolExecutor(6) as pool:
        list(pool.map(lambda file: summary.add_to_summary(*locate(tmp_path), [file]), files))
    assert summarized(tmp_path) == 48


@pytest.mark.more
def test_a_stream_keeps_it_at_a_steady_cost(tmp_path, monkeypatch):
    for batch in range(3):
        stage(tmp_path, batch, rows(batch))()
    assert summarized(tmp_path) == 3
    file, written, write_hint = summary.bytes_to_segment(segments(tmp_path)[0].read_bytes())[0], [], summary.write_hint
    monkeypatch.setattr(summary, "write_hint", lambda *given: (written.append(len(given[2])), write_hint(*given)))
    monkeypatch.setattr(summary, "FULL", 20_000)
    for batch in range(400):
        summary.add_to_summary(*locate(tmp_path), [file._replace(path=f"{batch:03}")])
        assert sum(segment.stat().st_size < summary.FULL for segment in segments(tmp_path)) <= 3
    assert sum(written[300:]) < 1.5 * sum(written[:100])
