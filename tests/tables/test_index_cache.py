"""The cache keeps the indexes of large files only while they are of use."""

import os
import shutil
import time
from unittest.mock import Mock, call

import pytest

import pbio_spark as pbio
from pbio_spark.tables.files import index_cache, indexing
from pbio_spark.wire import MAGIC

DAY = 24 * 3600


@pytest.fixture
def cache(tmp_path, monkeypatch):
    """A cache of its own, for which every file is large."""
    monkeypatch.setenv("ECODE_CACHE_DIR", str(tmp_path / "cache"))
    monkeypatch.setattr(indexing, "REMEMBERED", 0)
    return tmp_path / "cache"


def scan_new(path, cache):
    """Write and scan a log, and return its entry in the cache."""
    before = set(cache.glob("outline-*"))
    with pbio.open_writer(path, {"meter": {"n": "int64"}}) as writer:
        writer.write({"n": 1})
    assert pbio.scan(path).schema.names == ["n"]
    (entry,) = set(cache.glob("outline-*")) - before
    return entry


def test_the_index_of_a_removed_file_goes_and_that_of_a_kept_one_stays(tmp_path, cache):
    kept = scan_new(tmp_path / "kept\n.ffs", cache)
    (cache / "outline-without-a-path").write_text('{"size": 4}')
    for day in range(20):
        last = scan_new(tmp_path / f"{day}.ffs", cache)
        (tmp_path / f"{day}.ffs").unlink()
    assert set(cache.glob("outline-*")) == {kept, last}


def test_a_read_of_many_files_lists_the_cache_once_and_removes_entries_for_each(tmp_path, cache, monkeypatch):
    (tmp_path / "old").mkdir()
    (tmp_path / "new").mkdir()
    for day in range(40):
        scan_new(tmp_path / "old" / f"{day}.ffs", cache)
    shutil.rmtree(tmp_path / "old")
    for day in range(5):
        with pbio.open_writer(tmp_path / "new" / f"{day}.ffs", {"meter": {"n": "int64"}}) as writer:
            writer.write({"n": day})
    listdir = Mock(wraps=os.listdir)
    monkeypatch.setattr(os, "listdir", listdir)
    assert pbio.scan(tmp_path / "new").schema.names == ["n"]
    assert listdir.call_args_list.count(call(cache)) == 1
    assert len(list(cache.glob("outline-*"))) == 5


def test_threads_that_add_their_first_indexes_at_once_list_the_cache_once(tmp_path, cache, monkeypatch):
    def list_slowly(path, list_now=os.listdir):
        time.sleep(0.2 if path == cache else 0)
        return list_now(path)

    folder = f"memory://{tmp_path.name}"
    for day in range(4):
        scan_new(f"{folder}/{day}.ffs", cache).unlink()
    monkeypatch.setattr(os, "listdir", listdir := Mock(wraps=list_slowly))
    pbio.scan(folder)
    assert listdir.call_args_list.count(call(cache)) == 1


def test_an_index_goes_after_a_month_without_use(tmp_path, cache):
    folder = f"memory://{tmp_path.name}"
    used, unused, recent = (scan_new(f"{folder}/{name}.ffs", cache) for name in ("used", "unused", "recent"))
    for entry, days in ((used, 31), (unused, 31), (recent, 29)):
        os.utime(entry, (time.time() - days * DAY,) * 2)
    pbio.scan(f"{folder}/used.ffs")
    new = scan_new(f"{folder}/new.ffs", cache)
    assert set(cache.glob("outline-*")) == {used, recent, new}


def test_a_file_that_is_replaced_with_its_size_and_time_is_walked_again(tmp_path, cache):
    """Only the middle differs, so the samples at both ends fit. Archives and `cp -p` set the time."""
    path = tmp_path / "meters.ffs"

    def replace_file(column):
        parts = []
        for number, name in enumerate(("n", column, "n")):
            part = tmp_path / f"{column}{number}.ffs"
            with pbio.open_writer(part, {"meter": {name: "int64"}}) as writer:
                for n in range(500):
                    writer.write({name: n})
            parts.append(part.read_bytes().removeprefix(MAGIC))
        path.write_bytes(MAGIC + b"".join(parts))
        os.utime(path, (DAY, DAY))

    replace_file("a")
    assert pbio.scan(path).schema.names == ["n", "a"]
    replace_file("b")
    assert pbio.scan(path).schema.names == ["n", "b"]


def test_an_unchanged_file_is_walked_once(tmp_path, cache, monkeypatch):
    scan_new(tmp_path / "meters.ffs", cache)
    monkeypatch.setattr(indexing, "index_file", Mock(side_effect=AssertionError))
    assert pbio.scan(tmp_path / "meters.ffs").schema.names == ["n"]


def test_a_log_that_has_grown_does_not_list_the_cache(tmp_path, cache, monkeypatch):
    entry = scan_new(tmp_path / "a.ffs", cache)
    before = entry.read_bytes()
    monkeypatch.setattr(index_cache, "_list_shuffled", lambda _: pytest.fail("the cache was listed"))
    with pbio.open_writer(tmp_path / "a.ffs", {"meter": {"n": "int64"}}, append=True) as writer:
        writer.write({"n": 2})
    assert pbio.scan(tmp_path / "a.ffs").count() == 2
    assert entry.read_bytes() != before
