"""A stream stops if an overwrite has replaced files that it has read."""

import shutil

import pyarrow as pa
import pytest

import pbio_spark as pbio
from pbio_spark.tables.file_stream import overwrite_notes
from tests.spark.follow.landing import Landing
from tests.spark.follow.test_arrivals import AGAIN, ids


@pytest.fixture
def site(tmp_path, monkeypatch):
    landing = Landing(tmp_path, "ffs", monkeypatch)
    del landing.options["recursiveFileLookup"]
    return landing


@pytest.fixture
def read(site):
    site.put("a.ffs", ids(50))
    site.put("b.ffs", ids(51, 100))
    assert site.run() == ids(100)
    return site


def compact(site, **options):
    pbio.write(pbio.scan(site.folder), site.folder, mode="overwrite", **options)


def write(folder, numbers, day=None, **options):
    rows = pa.table({"n": numbers} | ({} if day is None else {"day": [day] * len(numbers)}))
    pbio.write(
        rows,
        folder,
        **{"mode": "overwrite", "formatName": "tick"} | options | ({} if day is None else {"partitionColumns": "day"}),
    )


def list_notes(site):
    return list(site.folder.rglob("_pbio_replaced/*"))


@pytest.mark.parametrize("options", [{}, {"maxRecordsPerFile": 30}, {"compression": "zstd"}, {"index": "none"}])
@pytest.mark.parametrize("times", [1, 3])
def test_compacting_stops_the_stream_and_a_new_checkpoint_gets_each_row_once(read, options, times):
    for _ in range(times):
        compact(read, **options)
    assert "a new checkpoint, a new table" in read.stops(AGAIN).hint
    assert len(list_notes(read)) == 1
    read.offset = None
    assert sorted(read.run()) == ids(100)


def test_a_job_may_accept_the_rows_of_one_overwrite(site):
    write(site.folder, ids(9))
    assert site.run() == ids(9)
    for first in (100, 200):
        write(site.folder, ids(first, first + 9))
        assert "acceptDoubts=repeats" in site.stops(AGAIN).hint
        assert site.run(acceptDoubts="repeats") == ids(first, first + 9)
        write(site.folder, [first + 50], mode="append")
        assert site.run() == [first + 50]


def test_a_file_is_known_although_it_was_renamed_and_its_folder_is_copied(read):
    for name in "ab":
        (read.folder / f"{name}.ffs").rename(read.folder / f"{name}2.ffs")
    compact(read, maxRecordsPerFile=3)
    read.folder = shutil.copytree(read.folder, read.root / "copy")
    assert "an overwrite" in read.stops(AGAIN).reason


@pytest.mark.triggers
def test_no_limit_lets_a_batch_pass_before_the_doubt(read):
    compact(read)
    read.put("c.ffs", [500], age=3600)
    with pytest.raises(pbio.PbioError, match=AGAIN):
        read.start(maxFilesPerTrigger=1).end()


def test_a_running_query_stops_too(read):
    query = read.start()
    assert read.drain(query) == []
    compact(read)
    with pytest.raises(pbio.PbioError, match=AGAIN):
        query.end()


def test_replacing_only_unread_files_is_silent(site, caplog):
    write(site.folder, [1, 2], day=1)
    write(site.folder, [3], day=0, mode="append")
    assert sorted(site.run()) == [1, 2, 3]
    shutil.rmtree(site.folder / "day=0")
    for numbers in ([1, 2], [5], [6, 7]):
        write(site.folder, numbers, day=2, partitionOverwriteMode="dynamic")
    assert site.run() == [6, 7]
    assert not caplog.records


def test_one_file_that_begins_with_the_only_read_one_continues_it(site):
    write(site.folder, ids(50))
    site.run()
    write(site.folder, ids(60))
    assert site.run() == ids(51, 60)


@pytest.fixture
def written(site):
    for first in (1, 51):
        write(site.folder, ids(first, first + 49), mode="append")
    assert sorted(site.run()) == ids(100)
    return site


@pytest.mark.parametrize("kept", [0, 50])
def test_a_reload_whose_overwrite_has_no_new_rows_stops_the_stream_once(written, kept):
    write(written.folder, pa.array(ids(kept), pa.int64()))
    written.stops(AGAIN)
    assert written.run(acceptDoubts="repeats") == written.run() == []


def test_a_copy_that_joins_read_files_and_takes_their_place_stops_the_stream(written):
    pbio.write(pbio.scan(written.folder), written.root / "copy", mode="append", formatName="tick")
    shutil.rmtree(written.folder)
    (written.root / "copy").rename(written.folder)
    written.stops(AGAIN)


@pytest.mark.triggers
def test_a_stream_that_begins_after_an_overwrite_may_lose_the_files_that_it_has_read(read):
    compact(read, maxRecordsPerFile=40)
    read.offset = None
    query = read.start(maxFilesPerTrigger=1)
    assert [row["n"] for row in query.batch()] == ids(40)
    min(read.folder.glob("part-*")).unlink()
    assert read.drain(query) == ids(41, 100)


def test_whoever_may_overwrite_a_folder_may_write_its_notes(read):
    read.folder.chmod(0o2775)
    compact(read)
    assert list_notes(read)[0].parent.stat().st_mode == read.folder.stat().st_mode


@pytest.mark.parametrize("followed", ["", "day=1"])
def test_a_note_outlasts_overwrites_of_other_partitions_and_at_other_levels(site, followed):
    table, site.folder = site.folder, site.folder / followed
    write(table, ids(9), day=1)
    site.run()
    write(table / "day=1", ids(9)[::-1])
    write(table, ids(2, 9), day=1, partitionOverwriteMode="dynamic")
    for numbers in ([20], [21]):
        write(table, numbers, day=2, partitionOverwriteMode="dynamic")
    assert "an overwrite" in site.stops(AGAIN).reason


@pytest.mark.parametrize("fault", ["cut", "corrupt"])
def test_a_note_that_does_not_name_all_files_may_have_named_any(read, fault, monkeypatch):
    monkeypatch.setattr(overwrite_notes, "NAMED", 1 if fault == "cut" else 99)
    write(read.folder, [500])
    if fault == "corrupt":
        list_notes(read)[0].write_text("{")
    write(read.folder, [600])
    read.stops(AGAIN)


def test_a_note_of_a_later_release_is_refused(read):
    compact(read)
    list_notes(read)[0].write_text('{"version": 99}')
    assert "upgrade" in read.stops("PBIO_BAD_LOG").hint


def test_a_file_whose_first_record_is_large_is_known(site):
    pbio.write(pa.table({"n": [1], "text": ["x" * 300_000]}), site.folder, mode="append", compression="gzip")
    site.run()
    pbio.write(pa.table({"n": [2], "text": ["y"]}), site.folder, mode="overwrite")
    site.stops(AGAIN)


def test_a_mirror_that_gets_the_new_files_before_it_loses_the_old_ones_stops_the_stream(written):
    source = shutil.copytree(written.folder, written.root / "source")
    pbio.write(pbio.scan(source), source, mode="overwrite", maxRecordsPerFile=30)
    shutil.copytree(source, written.folder, dirs_exist_ok=True)
    written.stops(AGAIN)


@pytest.mark.triggers
def test_a_written_file_that_moves_while_it_is_partly_read_is_no_copy(written):
    write(written.folder, ids(101, 300), mode="append")
    query = written.start(maxBytesPerTrigger=1000)
    first = [row["n"] for row in query.batch()]
    min(written.folder.glob("part-*"), key=lambda path: path.stat().st_size).unlink()
    written.offset, written.folder = query.offset, written.folder.rename(written.root / "moved")
    assert first + written.run() == ids(101, 300)
