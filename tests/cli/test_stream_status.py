"""`pbio stream status` calls a file read only if it is safe to remove."""

import gzip
import json
import os
import shutil
import time

import fsspec
import pytest

from pbio_spark.tables.file_stream import digest
from tests.channels.conftest import bucket, endpoint
from tests.releases.conftest import release, root
from tests.releases.store import append
from tests.spark.follow.months_job import Ingest, write_batch
from tests.spark.follow.months_logs import encoding_of
from tests.spark.local import next_offset, source

__all__ = ["bucket", "endpoint", "release", "root"]

FFS, STRUCTS, FRAMES = map(encoding_of, ("ffs", "structs", "frames"))
HEADER = ("--c-header", STRUCTS.options["cHeader"])
FRAME = (
    *("--c-header", FRAMES.options["cHeader"], "--c-struct", "tick", "--c-frame", "head"),
    *("--c-sync", FRAMES.options["cSync"], "--c-length", "size"),
)


@pytest.fixture
def job(tmp_path):
    (tmp_path / "in").mkdir()
    return Ingest(tmp_path, tmp_path / "in")


@pytest.fixture
def list_files(pbio):
    def run(checkpoint, folder, *flags):
        ran = pbio("stream", "status", checkpoint, folder, "--json", *flags)
        assert ran.code == 0, ran.err
        return {os.path.basename(file["path"]): file for file in map(json.loads, ran.out.splitlines())}

    return run


@pytest.fixture
def status(list_files, job):
    """By the name of each file, its records and its state, and "note" if it has one."""

    def run(*flags, checkpoint=None, folder=None):
        files = list_files(checkpoint or job.checkpoint, folder or job.folder, *flags)
        return {name: f"{f['records']} {f['state']}" + " note" * bool(f["note"]) for name, f in files.items()}

    return run


def land(job, **files):
    for name, data in files.items():
        (job.folder / name).write_bytes(data)


def test_each_file_has_its_records_and_its_state(pbio, job, status):
    land(job, a=FFS.encode(range(5)), b=FFS.encode(range(10, 15)), c=FFS.encode(range(20, 40)))
    job.run()
    land(job, b=FFS.encode(range(10, 16)), c=FFS.encode(range(20, 30)), d=FFS.encode([50]))
    (job.folder / "a").rename(job.folder / "a.1")
    assert status() == {"a.1": "5 read", "b": "5 more", "c": "20 behind", "d": "0 more"}
    lines = pbio("stream", "status", job.checkpoint, job.folder).out.splitlines()
    assert lines[0].split() == ["file", "records", "state", "note"]
    assert lines[1].split() == [str(job.folder / "a.1"), "5", "read"]


def test_only_committed_batches_count_and_nothing_changes(tmp_path, job, status):
    land(job, a=FFS.encode(range(5)))
    job.plan()
    assert status() == {"a": "0 more"}
    for number in range(11):  # Batch 10 comes after batch 9.
        land(job, a=FFS.encode(range(6 + number)))
        job.run()
    land(job, a=FFS.encode(range(20)))
    job.plan()
    before = {path: path.stat().st_ctime_ns for path in tmp_path.rglob("*")}
    assert status() == {"a": "16 more"}
    assert {path: path.stat().st_ctime_ns for path in tmp_path.rglob("*")} == before


def test_a_file_is_compared_whole(job, status, monkeypatch):
    monkeypatch.setattr(digest, "BLOCK", 256)
    land(job, a=FFS.encode(range(300)))
    job.run()
    land(job, a=FFS.encode([*range(100), 777, *range(101, 300)]))
    assert status() == {"a": "0 more note"}


@pytest.mark.parametrize(
    ("encoding", "flags", "data", "word"),
    [
        (FFS, (), FFS.encode(range(6))[:-3], "no whole record"),
        (FFS, (), FFS.encode(range(5)) + bytes(4096), "preallocated"),
        (FFS, (), FFS.encode(range(5)) + b"\xff" * 64, "damaged"),
        (FFS, (), FFS.encode(range(5)) + bytes(512) + FFS.encode([5])[len(FFS.start) :], "damaged"),
        (FFS, (), gzip.compress(FFS.encode(range(5)))[:-4], "compressed frame"),
        (STRUCTS, HEADER, STRUCTS.encode(range(6))[:-3], "no whole record"),
        (FRAMES, FRAME, FRAMES.encode(range(5)) + b"\x01" * 64, "no whole record"),
        (FRAMES, FRAME, FRAMES.encode(range(5)) + bytes(4096), "preallocated"),
    ],
    ids=lambda value: value if isinstance(value, str) else "",
)
def test_a_file_with_a_rest_is_not_read_and_a_note_says_why(job, list_files, encoding, flags, data, word):
    job.options |= encoding.options
    land(job, a=encoding.encode(range(5)))
    job.run()
    assert list_files(job.checkpoint, job.folder, *flags)["a"]["state"] == "read"
    land(job, a=data)
    file = list_files(job.checkpoint, job.folder, *flags)["a"]
    assert (file["records"], file["state"], word in file["note"]) == (5, "more", True)


@pytest.mark.parametrize("age", [0, 3600])
@pytest.mark.parametrize("has_hole", [False, True])
def test_a_file_whose_zeros_begin_with_a_sector_is_not_read(job, status, age, has_hole):
    count = next(count for count in range(1, 513) if len(FFS.encode(range(count))) % 512 == 0)
    rest = bytes(17 << 20) + FFS.encode([999])[len(FFS.start) :] if has_hole else b""
    land(job, a=FFS.encode(range(count)))
    job.run()
    land(job, a=FFS.encode(range(count)) + rest + bytes(1 << 20))
    os.utime(job.folder / "a", (time.time() - age,) * 2)
    assert status() == {"a": f"{count} more note"}


def test_zeros_that_were_delivered_as_structs_get_a_note(job, status):
    job.options |= STRUCTS.options | {"acceptDoubts": "zeros"}
    land(job, a=STRUCTS.encode([1]) + bytes(1024))
    os.utime(job.folder / "a", (time.time() - 3600,) * 2)
    job.run()
    assert status(*HEADER) == {"a": "65 read note"}


def test_a_file_without_a_record_is_not_read(job, status):
    land(job, a=FFS.encode([1]))
    job.run()
    land(job, empty=b"", begun=FFS.start, page=b"<html>Not found</html>")
    assert status() == {"a": "1 read", "begun": "0 more note", "empty": "0 more note", "page": "0 more note"}


def test_files_with_index_blocks_are_read(readings, job, status):
    shutil.copy(readings, job.folder / "a")
    data_source = source(job.folder, readerFormat="latest")
    stream = data_source.streamReader(data_source.schema())
    write_batch(job.checkpoint, 0, next_offset(stream, stream.initialOffset()))
    assert status() == {"a": "4 read"}


@pytest.mark.parametrize(
    "flags",
    [
        (),
        (*HEADER, "--record-count", "4"),
        (*HEADER, "--skip-bytes", "16"),
        ("--c-header", "struct wide { char bytes[64]; };"),
        ("--c-header", "struct wider { char bytes[4096]; };"),
        FRAME,
    ],
    ids=["none", "count", "skip", "wide", "wider", "frame"],
)
@pytest.mark.parametrize("is_unchanged", [False, True])
def test_wrong_options_do_not_call_a_file_with_unread_records_read(job, status, flags, is_unchanged):
    job.options |= STRUCTS.options | ({"recordCount": 4} if is_unchanged else {})
    land(job, a=STRUCTS.encode(range(1, 6 if is_unchanged else 5)))
    job.run()
    if not is_unchanged:
        land(job, a=STRUCTS.encode(range(1, 6)))
    assert status(*HEADER) == {"a": "4 more"}
    assert "read" not in status(*flags)["a"]


def test_the_flags_for_listing_select_the_files(job, status):
    job.options["recursiveFileLookup"] = True
    (job.folder / "below").mkdir()
    land(job, **{"a.ffs": FFS.encode([1]), "below/b.ffs": FFS.encode([2]), "c.log": FFS.encode([3])})
    job.run()
    assert status("--recursive-file-lookup", "--path-glob-filter", "*.ffs") == {"a.ffs": "1 read", "b.ffs": "1 read"}


def test_of_several_sources_those_of_the_folder_decide(pbio, tmp_path, job, status):
    (tmp_path / "other/in").mkdir(parents=True)
    other = Ingest(tmp_path / "other", tmp_path / "other/in")
    land(job, a=FFS.encode(range(5)))
    land(other, b=FFS.encode(range(10, 15)))
    job.run()
    other.run()
    earlier = job.done
    land(job, a=FFS.encode(range(6)))
    job.run()
    land(job, b=FFS.encode(range(10, 15)))  # Only the other source has delivered such records.

    write_batch(job.checkpoint, 5, {"topic": {"0": 3}}, other.done, 17, job.done)
    assert status() == {"a": "6 read", "b": "0 more"}
    write_batch(job.checkpoint, 6, job.done, earlier)
    assert status() == {"a": "5 more", "b": "0 more"}
    (job.checkpoint / "offsets/6").write_text(f"v2\n{{}}\nrate:-\nlogs:{json.dumps(job.done)}")
    assert status() == {"a": "6 read", "b": "0 more"}
    write_batch(job.checkpoint, 7, other.done, other.done)
    assert "PBIO_BAD_OFFSET" in pbio("stream", "status", job.checkpoint, job.folder).err


@pytest.mark.parametrize(
    ("spoil", "code"),
    [
        (lambda job: shutil.rmtree(job.checkpoint), "PBIO_PATH_NOT_FOUND"),
        (lambda job: shutil.rmtree(job.folder), "PBIO_PATH_NOT_FOUND"),
        (lambda job: setattr(job, "checkpoint", job.folder), "PBIO_BAD_OFFSET"),
        (lambda job: setattr(job, "checkpoint", job.folder / "a"), "PBIO_BAD_OFFSET"),
        (lambda job: (job.checkpoint / "offsets/0").unlink(), "PBIO_BAD_OFFSET"),
        (lambda job: (job.checkpoint / "commits/0").write_text(""), "PBIO_BAD_OFFSET"),
        (lambda job: os.truncate(job.checkpoint / "offsets/0", 60), "PBIO_BAD_OFFSET"),
        (lambda job: write_batch(job.checkpoint, 1, {"logOffset": 3}), "PBIO_BAD_OFFSET"),
        (lambda job: write_batch(job.checkpoint, 1, {"files": {"a": 3}}), "PBIO_BAD_OFFSET"),
        (lambda job: write_batch(job.checkpoint, 1, {"version": 4, "files": {}}, job.done), "PBIO_BAD_OFFSET"),
        (lambda job: write_batch(job.checkpoint, 1, job.done | {"version": 99}), "PBIO_BAD_OFFSET"),
    ],
)
def test_a_missing_or_foreign_checkpoint_is_an_error(pbio, job, spoil, code):
    land(job, a=FFS.encode([1]))
    job.run()
    spoil(job)
    ran = pbio("stream", "status", job.checkpoint, job.folder)
    assert (ran.code, ran.out, code in ran.err) == (1, "", True)


@pytest.mark.more
def test_the_checkpoint_of_each_release_is_understood(pbio, root, status):
    places = {"checkpoint": root / "checkpoints/folder", "folder": root / "folder"}
    assert status(**places) == {"a.ffs": "4 read"}
    (root / "checkpoints/folder/commits/1").rename(root / "commit")
    assert status(**places) == {"a.ffs": "2 more"}
    (root / "commit").rename(root / "checkpoints/folder/commits/1")
    append(root / "folder/day=1/a.ffs", 4)
    assert status(**places) == {"a.ffs": "4 more"}
    assert "PBIO_BAD_OFFSET" in pbio("stream", "status", root / "checkpoints/channel", root / "folder").err


@pytest.mark.parametrize("release", ["0.1.0"])
def test_the_first_release_vouches_for_no_file_that_has_changed(root, status):
    (root / "folder/day=1/a.ffs").touch()
    assert status(checkpoint=root / "checkpoints/folder", folder=root / "folder") == {"a.ffs": "4 more note"}


@pytest.mark.more
def test_the_checkpoint_and_the_folder_may_be_in_a_bucket(pbio, bucket, job, status):
    store, job.folder = fsspec.filesystem("s3"), f"{bucket}/in"
    store.pipe({f"{job.folder}/a": FFS.encode(range(5)), f"{job.folder}/b": FFS.encode(range(10, 15))})
    job.run()
    store.pipe(f"{job.folder}/b", FFS.encode(range(10, 16)))
    assert "PBIO_PATH_NOT_FOUND" in pbio("stream", "status", f"{bucket}/state", job.folder).err
    store.pipe({f"{bucket}/state/{name}": (job.checkpoint / name).read_bytes() for name in ("offsets/0", "commits/0")})
    assert status(checkpoint=f"{bucket}/state") == {"a": "5 read", "b": "5 more"}


@pytest.mark.more
def test_the_checkpoint_of_a_query_in_spark_with_two_folders(spark, tmp_path, job, status):
    (other := tmp_path / "other").mkdir()
    (other / "b").write_bytes(FFS.encode(range(10, 13)))
    land(job, a=FFS.encode(range(5)))
    first, second = (spark.readStream.format("pbio").schema("n long").load(str(path)) for path in (job.folder, other))
    writer = first.union(second).writeStream.format("noop").option("checkpointLocation", str(job.checkpoint))
    writer.trigger(availableNow=True).start().awaitTermination()
    assert (status(), status(folder=other)) == ({"a": "5 read"}, {"b": "3 read"})
