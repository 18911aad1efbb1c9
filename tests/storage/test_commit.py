"""A batch write is killed, fails, or meets another one at each step of its commit. Readers get all of it or nothing."""

import json
import os
import shutil
import socket
import time
from contextlib import contextmanager, suppress
from itertools import count
from pathlib import Path

import pyarrow as pa
import pytest

import pbio_spark as pbio
from pbio_spark.storage import listing
from pbio_spark.storage.files import remove_files
from pbio_spark.storage.listing import FolderTree
from pbio_spark.storage.locations import full_path, locate
from pbio_spark.storage.settings import with_options
from pbio_spark.tables.options.options import Options
from pbio_spark.tables.write import commit
from pbio_spark.tables.write.job import TaskOutput, WriteJob
from tests.selection import LONG
from tests.storage.watched import DENIED

OLD, NEW = [10, 11, 12], [21, 22]
AFTER = {"append": OLD + NEW, "static": NEW, "dynamic": [10, *NEW]}
CALLS = ("replace", "link", "remove", "unlink", "rmdir", "fsync")


class Killed(BaseException):
    pass


class Folder:
    """Rows are numbers, partitioned by their last digit."""

    def __init__(self, root, options=None):
        self.root, self.options = str(root), options or {}
        self.write(OLD)

    def stage(self, numbers, mode="append", column="k"):
        """Returns the commit, which aborts after a failure as Spark does."""
        rows = pa.record_batch({"n": numbers, column: [n % 10 for n in numbers]})
        kind = None if mode == "append" else mode
        options = Options(partition_columns=(column,), partition_overwrite_mode=kind, checksums=not self.options)
        job = WriteJob(with_options(self.root, self.options), options, rows.schema, mode != "append")
        output = TaskOutput(job.write([rows], 0, 0))

        def run():
            try:
                job.commit([output])
            except pbio.PbioError as error:
                with suppress(pbio.PbioError):
                    job.abort()
                return error

        return run

    def write(self, *arguments):
        assert self.stage(*arguments)() is None

    def read(self, below=""):
        return sorted(pbio.read_arrow(self.root + below, **self.options)["n"].to_pylist())

    def check_plain(self, numbers):
        """What a program sees that knows only files."""
        fs, root = locate(with_options(self.root, self.options))
        paths = [str(full_path(fs, entry.path)) for entry in FolderTree(fs).files_below(root)]
        assert not [path for path in paths if "_staging" in path]
        assert full_path(fs, f"{root}/_SUCCESS") in paths
        files = [path for path in paths if path.endswith(".ffs")]
        assert sorted(pbio.read_arrow(files, **self.options)["n"].to_pylist()) == sorted(numbers)


@contextmanager
def at_step(step, action, calls=CALLS):
    """Runs an action before one of the calls that change a disk. Yields its results."""
    steps, results = count(), []

    def watched(call):
        def run(*arguments, **more):
            if next(steps) == step:
                results.append(None)
                results[0] = action()
            return call(*arguments, **more)

        return run

    with pytest.MonkeyPatch.context() as patch:
        for name in calls:
            patch.setattr(os, name, watched(getattr(os, name)))
        yield results


def kill():
    raise Killed


def fill_disk():
    raise OSError(28, "No space left on device")


def check_outcome(error, rows, mode):
    if error is None or "queries get the new rows" in error.hint:
        assert rows == AFTER[mode]
        assert error is None or mode != "append"
    else:
        assert rows == OLD


def pass_a_day(patch):
    patch.setattr(commit, "ABANDONED", -60)


@pytest.mark.more
@pytest.mark.parametrize("mode", AFTER)
@pytest.mark.parametrize("fault", [kill, fill_disk])
def test_each_step_on_a_disk(tmp_path, monkeypatch, mode, fault):
    outcomes = []
    for step in count():
        folder = Folder(tmp_path / str(step))
        run = folder.stage(NEW, mode)
        with at_step(step, fault) as faults, suppress(Killed):
            error = run()
        outcomes.append(rows := folder.read())
        if not faults:
            break
        assert rows in (OLD, AFTER[mode])
        assert folder.read("/k=*") == folder.read("/*/*.ffs") == rows
        assert folder.read("/k=1") == [n for n in rows if n % 10 == 1]
        if fault is fill_disk:
            check_outcome(error, rows, mode)
        with monkeypatch.context() as patch:
            if not list(Path(folder.root).glob("*/_intent.json")):  # nothing tells it from a job that still runs
                pass_a_day(patch)
            folder.write([99])
        folder.check_plain([*rows, 99])
    assert outcomes.count(OLD) > 4 < outcomes.count(AFTER[mode])


@pytest.mark.more
@pytest.mark.parametrize("mode", AFTER if LONG else ["dynamic"])
@pytest.mark.parametrize("is_lasting", [True, False] if LONG else [True])
def test_each_step_in_a_bucket(s3, monkeypatch, mode, is_lasting):
    """To a store, a writer of which no request succeeds any more has been killed."""
    for step in count():
        folder, steps = Folder(f"{s3.root}/{step}", s3.options), count()
        run, refused = folder.stage(NEW, mode), range(step, 999 if is_lasting else step + 1)

        def answer(request, steps=steps, refused=refused):
            return DENIED if request.kind not in ("GET", "HEAD", "LIST") and next(steps) in refused else None

        s3.answer = answer
        error, s3.answer = run(), lambda request: None
        check_outcome(error, rows := folder.read(), mode)
        if next(steps) <= step:
            break
        folder.write([31], "dynamic")
        rows = [*(n for n in rows if n % 10 != 1), 31]
        assert folder.read() == rows
        with monkeypatch.context() as patch:
            pass_a_day(patch)
            folder.write([99])
        folder.check_plain([*rows, 99])
    assert step > 7


@pytest.mark.more
@pytest.mark.parametrize(
    ("first", "second", "numbers", "outcomes"),
    [
        ("static", "static", [33], {(True, 33), (False, 33), (False, 21, 22)}),
        ("dynamic", "dynamic", [31], {(True, 10, 12, 31), (False, 10, 22, 31), (False, 10, 21, 22)}),
        ("dynamic", "dynamic", [30], {(False, 21, 22, 30)}),
        ("append", "append", [31], {(False, *OLD, *NEW, 31)}),
        ("append", "static", [31], {(False, *NEW, 31), (False, 31)}),
        ("static", "append", [31, 32], {(False, *NEW), (False, *NEW, 31, 32)}),
    ],
)
def test_another_write_at_each_step(tmp_path, first, second, numbers, outcomes):
    """An outcome is whether the first write fails, and the rows."""
    seen = set()
    for step in count():
        folder = Folder(tmp_path / str(step))
        run = folder.stage(NEW, first)
        with at_step(step, folder.stage(numbers, second), CALLS[:4]) as errors:
            error = run()
        if not errors:
            break
        assert errors == [None]
        assert error is None or error.code == "PBIO_CONCURRENT_WRITE"
        seen.add((error is not None, *folder.read()))
        folder.check_plain(folder.read())
    assert seen == outcomes


@pytest.mark.more
@pytest.mark.parametrize("mode", AFTER)
@pytest.mark.parametrize("partition", ["k=0", "k=1", "k=2"])
def test_a_whole_commit_while_a_reader_lists(tmp_path, monkeypatch, mode, partition):
    folder, list_folder, waiting = Folder(tmp_path), listing.folder_entries, [mode]

    def list_slowly(fs, path):
        if path.endswith(partition) and waiting:
            folder.write(NEW, waiting.pop())
        return list_folder(fs, path)

    monkeypatch.setattr(listing, "folder_entries", list_slowly)
    assert folder.read() == AFTER[mode]


def kill_before_receipt(folder, *arguments):
    run = folder.stage(*arguments)
    with at_step(0, kill, ["link"]), pytest.raises(Killed):
        run()


def test_a_write_of_another_machine_is_cancelled_after_an_hour(tmp_path, monkeypatch):
    kill_before_receipt(folder := Folder(tmp_path), NEW, "static", "other")
    monkeypatch.setattr(socket, "gethostname", lambda: "elsewhere")
    folder.write([30])
    assert len(list(tmp_path.glob("other=*/*.ffs"))) == 2
    monkeypatch.setattr(commit, "STALLED", -60)
    folder.write([31])
    assert (list(tmp_path.glob("other=*/*")), folder.read()) == ([], [*OLD, 30, 31])


@pytest.mark.parametrize("hours", [2, 50])
def test_a_fast_clock_ends_no_write_of_another_machine(tmp_path, monkeypatch, hours):
    kill_before_receipt(folder := Folder(tmp_path), NEW, "static", "other")
    commit_staged = folder.stage([31])
    ahead = time.time() + hours * 3600
    monkeypatch.setattr(socket, "gethostname", lambda: "elsewhere")
    monkeypatch.setattr(time, "time", lambda: ahead)
    folder.write([30])
    assert len(list(tmp_path.glob("other=*/*.ffs"))) == 2
    assert commit_staged() is None
    assert folder.read() == [*OLD, 30, 31]


def kill_after_receipt(folder, *, has_digests=True):
    run = folder.stage(NEW, "static")
    with at_step(1, kill, ["remove"]), pytest.raises(Killed):
        run()
    if not has_digests:  # as in 1.2.0
        (receipt,) = Path(folder.root).glob("*/_receipt.json")
        stored = json.loads(receipt.read_bytes())
        del stored["digests"]
        receipt.write_text(json.dumps(stored), encoding="utf-8")


@pytest.mark.parametrize(("has_digests", "age"), [(True, -60), (True, 60), (False, -60)])
def test_a_new_file_with_the_name_and_size_of_one_that_goes_stays(tmp_path, has_digests, age):
    kill_after_receipt(folder := Folder(tmp_path), has_digests=has_digests)
    assert folder.read() == NEW
    (old,) = tmp_path.glob("k=0/*.ffs")
    size = old.stat().st_size
    with pbio.open_writer(old, pbio.read_formats(old)[0]) as writer:
        writer.write({"n": 40})
    os.utime(old, (time.time() - age,) * 2)
    assert old.stat().st_size == size
    assert folder.read() == [*NEW, 40]
    folder.write([99])
    folder.check_plain([*NEW, 40, 99])


def test_a_copy_without_times_has_the_same_rows(tmp_path):
    kill_after_receipt(folder := Folder(tmp_path / "original"))
    folder.root = str(copy := shutil.copytree(folder.root, tmp_path / "copy"))
    for file in copy.glob("k=*/*"):
        os.utime(file, (time.time() + 60,) * 2)
    assert folder.read() == NEW
    folder.write([99])
    folder.check_plain([*NEW, 99])
    assert not list(copy.glob("k=0/*"))


def test_a_receipt_in_a_partition_counts_for_all_paths_through_it(tmp_path):
    kill_after_receipt(folder := Folder(tmp_path / "day=1"))
    folder.root = str(tmp_path)
    for below in ("", "/*", "/*/*", "/*/*/*.ffs", "/day=1/k=*"):
        assert folder.read(below) == NEW
    assert folder.read("/day=1/k=1") == folder.read("/day=1/k=1/*.ffs") == [21]


def test_new_files_are_durable_before_old_ones_go(tmp_path, monkeypatch):
    run, synced = Folder(tmp_path).stage([23, 24], "static"), set()
    monkeypatch.setattr(os, "fsync", lambda descriptor: synced.add(os.fstat(descriptor).st_ino))
    with at_step(0, synced.copy, ["link"]) as before_receipt:
        run()
    files = list(tmp_path.glob("*/*.ffs"))
    assert {path.stat().st_ino for file in files for path in (file, file.parent, tmp_path)} <= before_receipt[0]


@pytest.mark.parametrize("change", [{"come": ["../a.ffs"]}, {"come": 1}, {"version": 2}])
def test_an_intent_that_cannot_be_read_is_an_error(tmp_path, change):
    kill_before_receipt(folder := Folder(tmp_path), NEW)
    (intent,) = tmp_path.glob("*/_intent.json")
    intent.write_text(json.dumps(json.loads(intent.read_bytes()) | change), encoding="utf-8")
    for action in (folder.read, lambda: folder.stage([99])):
        with pytest.raises(pbio.PbioError, match=r"(?s)PBIO_BAD_LOG.*_intent.json"):
            action()


def test_a_disk_without_links_takes_writes(tmp_path, monkeypatch):
    def refuse(*_):
        raise OSError(1, "Operation not permitted")

    monkeypatch.setattr(os, "link", refuse)
    (folder := Folder(tmp_path)).write(NEW, "static")
    folder.check_plain(NEW)


@pytest.mark.more
def test_a_bucket_without_conditional_writes_takes_writes(s3):
    s3.answer = lambda request: (501, "NotImplemented") if request.is_exclusive else None
    (folder := Folder(f"{s3.root}/data", s3.options)).write(NEW, "static")
    folder.check_plain(NEW)


def test_a_store_may_report_a_missing_file_as_any_failure(monkeypatch):
    def refuse(path):
        raise OSError(5, "HDFS delete failed")

    fs, root = locate("memory://commit/missing")
    monkeypatch.setattr(fs, "rm_file", refuse)
    remove_files(fs, [root])
    monkeypatch.setattr(fs, "exists", lambda path: True)
    with pytest.raises(OSError, match="delete failed"):
        remove_files(fs, [root])


@pytest.mark.more
@pytest.mark.parametrize("below", ["", "/*"])
def test_a_compaction_in_a_bucket_keeps_what_arrives(s3, below):
    folder = Folder(f"{s3.root}/table", s3.options)
    rows = pbio.scan(folder.root + below, basePath=folder.root, **s3.options)
    folder.write(NEW)
    pbio.write(rows, folder.root, mode="overwrite", **s3.options)
    folder.check_plain(OLD + NEW)
