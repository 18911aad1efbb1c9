"""Files that are sent again, copied and rewritten: each record comes once, or a doubt says why not."""

import gzip
import json
import logging
import os
import shutil
import threading
import time

import pytest

import pbio_spark as pbio
from pbio_spark.base.errors import PbioError
from pbio_spark.tables.file_stream import comparer, forgotten
from pbio_spark.tables.file_stream.outcomes import FileOutcome, Original, Overlap, Tie, decide
from tests.spark.follow.landing import DAY, Landing

AGAIN, GONE = "PBIO_READ_AGAIN", "PBIO_ROWS_GONE"


def ids(first, stop=None):
    return list(range(1, first + 1) if stop is None else range(first, stop + 1))


@pytest.fixture(params=["ffs", pytest.param("c", marks=pytest.mark.more)])
def site(request, tmp_path, monkeypatch):
    return Landing(tmp_path, request.param, monkeypatch)


@pytest.fixture
def read(site):
    """The job has read 100 records of `a.log`, and then another file."""
    site.put("a.log", ids(100))
    assert site.run() == ids(100)
    site.put("other.log", [9000])
    assert site.run() == [9000]
    return site


@pytest.fixture
def small_blocks(monkeypatch):
    monkeypatch.setattr("pbio_spark.tables.file_stream.digest.BLOCK", 2000)


@pytest.mark.parametrize("strict", ["all", False])
@pytest.mark.parametrize("is_in_place", [True, False])
@pytest.mark.parametrize("is_last_batch", [True, False])
def test_an_upload_that_begins_again_waits(site, strict, is_in_place, is_last_batch, caplog):
    site.options["strict"] = strict
    for first, stop in ((1, 50), (51, 100)):
        site.put("a.log", ids(stop))
        assert site.run() == ids(first, stop)
    if not is_last_batch:
        site.put("other.log", [9000])
        assert site.run() == [9000]
    for count in (70, 0, 1, 30, 99):
        site.put("a.log", ids(count), is_in_place=is_in_place)
        site.ahead += 500
        assert site.run() == []
    site.put("a.log", ids(120), is_in_place=is_in_place)
    assert site.run() == ids(101, 120)
    assert "waiting" not in site.offset
    assert not [record for record in caplog.records if record.levelno >= logging.WARNING]


def test_a_file_that_stays_short_is_a_doubt_until_it_is_whole(read):
    read.put("a.log", ids(40))
    assert read.run() == []
    read.ahead += 601
    error = read.stops(AGAIN)
    assert error.file.endswith("a.log")
    assert "only 40 records" in error.reason
    assert "sent again whole" in error.hint
    read.put("a.log", ids(101))
    assert read.run() == [101]


@pytest.mark.parametrize("options", [{"strict": False}, {"acceptDoubts": "zeros,repeats"}])
def test_other_jobs_then_read_it_from_its_start(read, options, caplog):
    read.put("a.log", ids(40))
    assert read.run(**options) == []
    read.ahead += 601
    query = read.start(**options)
    assert read.drain(query) == ids(40)
    is_warned = "strict" in options
    assert caplog.text.count(AGAIN) == is_warned
    assert query.planner._follower.count_left_out() == {"filesReadAgain": 1} | ({"doubts": 1} if is_warned else {})
    assert read.run() == []
    for count, new in ((110, ids(101, 110)), (90, []), (120, ids(111, 120))):
        read.put("a.log", ids(count))
        assert read.run() == new


@pytest.mark.parametrize("fate", ["removed", "replaced", "emptied"])
def test_a_waiting_file_that_goes_is_a_doubt(read, fate):
    path = read.put("a.log", [1, 2, 777])
    assert read.run() == []
    if fate == "removed":
        path.unlink()
    else:
        read.put("a.log", [1, 2, 888] if fate == "replaced" else [])
    if fate == "emptied":
        read.ahead += 100
        assert read.run() == []
        read.ahead += 601
    assert "acceptDoubts=vanished" in read.stops(GONE).hint
    assert read.run(acceptDoubts="vanished,repeats") == ([1, 2, 888] if fate == "replaced" else [])
    assert read.run() == []


@pytest.mark.parametrize("boot", [1, 3, 10, 40])
@pytest.mark.parametrize("name", ["a.log", "b.log"])
def test_a_device_that_restarts_with_the_same_records_is_no_doubt(read, boot, name, caplog):
    again = [*ids(boot), *ids(500, 530)]
    read.put(name, again)
    assert read.run() == again
    assert "PBIO_" not in caplog.text


@pytest.mark.parametrize("own", [(500, 180, 600), (500, 60, 61, 900)])
def test_short_logs_between_restarts_arrive_after_their_boot_records(site, own, caplog):
    for boot, count in enumerate(own, 1):
        site.put("a.log", numbers := [*ids(70), *ids(1000 * boot + 1, 1000 * boot + count)])
        assert site.run() == numbers
    assert not [record for record in caplog.records if record.levelno >= logging.WARNING]


def test_a_short_log_that_the_samples_cannot_tell_from_a_cut_transfer_stops_the_stream(site):
    site.put("a.log", ids(570))
    site.run()
    site.put("a.log", numbers := [*ids(70), *ids(1001, 1030)])
    assert site.run() == []
    site.ahead += DAY
    assert "acceptDoubts=repeats" in site.stops(AGAIN).hint
    assert site.run(acceptDoubts="repeats") == numbers


def test_a_shortened_file_of_an_earlier_release_waits(read):
    read.offset = without_samples(read.offset)
    for count in (40, 101):
        read.put("a.log", ids(count))
        assert read.run() == ids(101, count)


def test_a_new_log_in_the_place_of_a_planned_one_is_a_doubt(read):
    read.put("b.log", ids(500, 520))
    end = read.start().end()
    read.put("b.log", ids(600, 640))
    with pytest.raises(PbioError, match=f"(?s){GONE}.*earlier state back, under any name"):
        read.start().tasks(end)
    read.put("saved.log", ids(500, 520))
    query = read.start()
    assert [row["n"] for task in query.tasks(end) for row in task] == ids(500, 520)
    query.offset = end
    assert read.drain(query) == ids(600, 640)


def test_a_restarted_log_waits_only_until_it_differs(read):
    query = read.start()
    for numbers, delivered in (([1], []), ([1, 500], [1, 500]), ([1, 500, 501], [501])):
        read.put("a.log", numbers)
        assert read.drain(query) == delivered


def test_logs_that_are_seen_in_their_boot_records_stay_quiet(read):
    for name in ("b.log", "c.log"):
        read.put(name, [1])
        assert read.run() == [1]
    read.put("b.log", [1, *ids(500, 520)])
    assert read.run() == ids(500, 520)


@pytest.mark.parametrize("temporary", ["a.log.filepart", "a.log.part"])
def test_a_visible_temporary_name(read, temporary):
    for count in (2, 60, 100, 110):
        path = read.put(temporary, ids(count))
        assert read.run() == []
    path.rename(read.folder / "a.log")
    assert read.run() == ids(101, 110)


@pytest.mark.parametrize("is_packed", [False, True])
@pytest.mark.parametrize("is_old_first", [False, True])
def test_half_of_a_mirrored_rotation(read, is_old_first, is_packed):
    def mirror_old():
        path = read.put("a.log.1", ids(110))
        if is_packed:
            path.with_name("a.log.1.gz").write_bytes(gzip.compress(path.read_bytes()))
            path.unlink()

    steps = [mirror_old, lambda: read.put("a.log", [1, 500, 501], is_in_place=False)]
    numbers = []
    for step in steps if is_old_first else reversed(steps):
        step()
        numbers += read.run()
    assert sorted(numbers) == [1, *ids(101, 110), 500, 501]


def test_half_of_a_folder_that_has_moved(read):
    old, read.folder = read.folder, read.root / "new"
    read.folder.mkdir()
    for name in ("other.log", "a.log"):
        shutil.copy(old / name, read.folder / name)
        assert read.run() == []
    read.put("a.log", ids(101))
    assert read.run() == [101]


def test_half_of_a_move_into_a_subfolder(read):
    path = read.put("old/a.log", ids(50))
    assert read.run() == []
    shutil.copy2(read.folder / "a.log", path)
    assert read.run() == []
    (read.folder / "a.log").unlink()
    read.ahead += DAY
    assert read.run() == []


@pytest.mark.parametrize("has_clock", [True, False])
def test_the_equal_file_of_another_device_is_not_taken_for_a_move(site, has_clock):
    for name in ("one/a.log", "two/a.log"):
        path = site.put(name, ids(20))
        if not has_clock:
            os.utime(path, (1e9, 1e9))
        assert site.run(acceptDoubts="repeats") == ids(20)


@pytest.mark.parametrize("is_gone", [False, True])
def test_a_log_of_only_a_boot_record_takes_nothing_from_the_next_one(read, is_gone):
    path = read.put("log.bin.1", [700])
    assert read.run() == [700]
    if is_gone:
        path.unlink()
        read.put("b.log", [9001])
        assert read.run() == [9001]
    read.put("log.bin.2", ids(700, 720))
    assert read.run(strict=False) == ids(700, 720)


def test_a_copy_that_keeps_growing_does_not_wait_for_ever(read):
    read.put("a.log.1", ids(110))
    assert read.run() == []
    read.ahead += 601
    read.put("a.log.1", ids(120))
    read.stops(AGAIN)


def test_a_file_does_not_become_too_old_while_it_waits(site):
    site.options |= {"maxFileAge": "7d", "acceptDoubts": "repeats"}
    for name, numbers, age in (("a.log", ids(9), 20 * DAY), ("a.log.1", ids(10), 19 * DAY), ("b.log", [500], 0)):
        site.put(name, numbers, age=age)
    assert site.run() == [*ids(9), 500]
    site.ahead += 601
    assert site.run() == ids(10)


@pytest.mark.triggers
def test_a_limit_does_not_renew_a_wait(site):
    logs = {f"{number}.log": ids(100 * number + 1, 100 * number + 20) for number in range(3)}
    for count in (20, 10):
        for name, numbers in logs.items():
            site.put(name, numbers[:count])
        site.run()
    site.ahead += 601
    assert len(site.run(strict=False, maxFilesPerTrigger=1)) == 30


@pytest.mark.parametrize("further", [[], ids(500, 502), ids(500, 530)])
def test_a_log_that_has_lost_its_last_batch_resumes_before_it(site, further):
    for count in (100, 110, 100):
        site.put("a.log", ids(count))
        site.run()
    site.ahead += 100
    site.put("a.log", [*ids(100), *further])
    numbers = site.run(strict=False)
    site.ahead += 601
    assert numbers + site.run(strict=False) == further
    assert site.run() == []


def test_a_restart_that_was_seen_in_its_boot_records_loses_none_of_them(site):
    again = [*ids(6), *ids(500, 519)]
    for numbers, new in ((ids(6), ids(6)), (ids(56), ids(7, 56)), ([1, 2], []), (again, again)):
        site.put("a.log", numbers)
        assert site.run() == new


def test_only_the_first_of_several_short_logs_waits(read):
    read.put("a.log", [1, 2, 777])
    assert read.run() == []
    for last in (888, 999):
        read.put("a.log", [1, 2, last])
        read.ahead += DAY
        assert read.run(strict=False) == [1, 2, last]


def test_a_rotated_log_whose_successor_is_seen_in_its_boot_records(read):
    (read.folder / "a.log").rename(read.folder / "a.log.1")
    for numbers, new in ((ids(6), []), ([*ids(6), 500], [*ids(6), 500])):
        read.put("a.log", numbers)
        assert read.run() == new


@pytest.mark.parametrize("count", [1, 100])
def test_a_backup_beside_the_log_is_settled_by_a_filter(site, count):
    path = site.put("a.log", ids(count))
    site.run()
    path.rename(site.folder / "a.log~")
    site.put("a.log", ids(110))
    error = site.stops(AGAIN)
    assert "a.log~" in error.reason
    assert "remove that, or leave it out with pathGlobFilter" in error.hint
    assert site.run(pathGlobFilter="*.log") == ids(count + 1, 110)


def test_a_rotation_that_is_mirrored_under_temporary_names(site):
    site.put("log.1", ids(100))
    site.run()
    site.put("log.1", ids(500, 520), is_in_place=False)
    assert site.run() == ids(500, 520)
    for count in (30, 100):
        path = site.put("log.2.filepart", ids(count))
        assert site.run() == []
    path.rename(site.folder / "log.2")
    assert site.run() == []


@pytest.mark.parametrize("rotated", ["a.log.1", "a.log-20270104", "a-20270104.log"])
def test_a_short_log_whose_rotation_is_mirrored_last(site, rotated):
    for name, numbers, new in (("a.log", [1], [1]), ("a.log", [500], [500]), (rotated, [1, 2], [2])):
        site.put(name, numbers, is_in_place=False)
        assert site.run() == new


def preallocate(site, count):
    """An FFS file whose last record may be half written."""
    path = site.folder / "a.log"
    with pbio.open_writer(path, {"tick": {"n": "int64", "spare": "uint8[600]"}}, checksums=False) as writer:
        writer.write([{"n": number, "spare": [0] * 600} for number in ids(count)])
    os.truncate(path, 8192)
    assert site.run() == ids(count - 1)
    return path


@pytest.mark.parametrize("count", [1, 3])
@pytest.mark.parametrize("is_emptied", [False, True])
def test_a_record_that_is_held_back_is_not_lost_in_silence(tmp_path, monkeypatch, count, is_emptied):
    site = Landing(tmp_path, "ffs", monkeypatch)
    path = preallocate(site, count)
    if is_emptied:
        os.truncate(path, 0)
        assert site.run() == []
    path.unlink()
    assert site.stops(GONE).file == str(path)
    assert site.run(acceptDoubts="vanished") == site.run() == []


@pytest.mark.parametrize("count", [1, 3])
def test_a_record_that_is_held_back_may_move_and_is_not_missed_once_read(tmp_path, monkeypatch, count):
    site = Landing(tmp_path, "ffs", monkeypatch)
    path = preallocate(site, count)
    shutil.copy(path, site.folder / "a.log.1")
    path.unlink()
    assert site.run() == []
    site.ahead += 601
    assert site.run(acceptDoubts="zeros") == [count]
    (site.folder / "a.log.1").unlink()
    assert site.run() == []


def test_a_short_log_is_rotated_and_its_successor_begins_alike(site):
    path = site.put("a.log", [1, 2, 3])
    site.run()
    path.rename(site.folder / "a.log.1")
    site.put("a.log", [1, 2, 500])
    assert site.run() == [1, 2, 500]


def test_a_log_of_only_boot_records_is_doubted_once(site):
    site.put("0.log", ids(4))
    site.run()
    for day, options in ((1, {"acceptDoubts": "repeats"}), (2, {})):
        site.put(f"{day}.log", numbers := [*ids(4), *ids(100 * day, 100 * day + 9)])
        assert site.run(**options) == numbers


def test_a_compressed_log_that_is_rotated_and_mirrored(site):
    for name, numbers, new in (("a.log", ids(9), ids(9)), ("a.log", [500], [500]), ("a.log.1", ids(10), [10])):
        (site.folder / f"{name}.gz").write_bytes(gzip.compress(site.to_bytes(numbers)))
        assert site.run() == new


def test_a_compressed_upload_that_is_cut_in_its_header_has_no_rows(read):
    data = gzip.compress(read.to_bytes(ids(500, 900)))
    for size, numbers in ((2, []), (32, []), (len(data), ids(500, 900))):
        (read.folder / "b.log.gz.filepart").write_bytes(data[:size])
        assert read.run() == numbers


def test_a_stream_with_its_own_type_starts_beside_a_cut_compressed_upload_and_a_batch_fails(tmp_path, monkeypatch):
    site, type_ = Landing(tmp_path, "ffs", monkeypatch), json.dumps({"tick": {"n": "int64"}})
    site.options = {"readerFormat": type_}
    data = gzip.compress(site.to_bytes(ids(9)))
    (site.folder / "a.gz").write_bytes(data[:20])
    assert site.run() == []
    with pytest.raises(PbioError, match="PBIO_TRUNCATED"):
        pbio.read_arrow(site.folder, readerFormat=type_)
    (site.folder / "a.gz").write_bytes(data)
    assert site.run() == ids(9)


def test_a_restart_after_a_batch_of_only_boot_records(site):
    for numbers, new in (([1, 2], [1, 2]), (ids(30), ids(3, 30)), ([1, 2, 500, 501], [1, 2, 500, 501])):
        site.put("a.log", numbers)
        assert site.run() == new


@pytest.mark.parametrize("count", [10, 100, 110])
def test_a_copy_under_another_name_is_a_doubt(read, count):
    path = read.put("copy.log", ids(count))
    assert read.stops(AGAIN).file == str(path)
    path.unlink()
    assert read.run() == []


def test_a_copy_that_was_first_seen_in_its_first_record(read):
    read.put("copy.log", [1])
    assert read.run() == [1]
    read.put("copy.log", ids(100))
    read.stops(AGAIN)


@pytest.mark.parametrize("count", [1, 30])
def test_two_devices_may_send_equal_files(site, count):
    for name in ("one/a.log", "two/a.log"):
        os.utime(site.put(name, ids(count)), (1e9, 1e9))
    assert "acceptDoubts=repeats" in site.stops(AGAIN).hint
    assert site.run(acceptDoubts="repeats") == 2 * ids(count)
    assert site.run() == []


def test_an_equal_file_after_the_first_has_gone_is_not_dropped(read):
    (read.folder / "a.log").unlink()
    read.put("other.log", [9000, 9001])
    assert read.run() == [9001]
    read.put("b.log", ids(100))
    read.stops(AGAIN)
    assert read.run(strict=False) == ids(100)


REWRITTEN = {
    "the last record": [*ids(99), 500, 501],
    "the last records": [*ids(80), *ids(500, 530)],
    "one in the middle": [*ids(9), 500, *ids(11, 100)],
    "the oldest are dropped": ids(41, 130),
    "a ring buffer": [*ids(500, 519), *ids(21, 100)],
    "a ring buffer that wraps": [*ids(500, 539), *ids(41, 80), *ids(600, 619)],
    "a ring buffer that was not full": [*ids(500, 589), *ids(91, 100), *ids(600, 619)],
}


@pytest.mark.parametrize("change", REWRITTEN)
def test_a_rewritten_file_is_a_doubt(read, change, small_blocks):
    path = read.put("a.log", REWRITTEN[change])
    assert "rewritten" in read.stops(AGAIN).reason
    kept = read.offset
    assert read.run(strict=False) == REWRITTEN[change]
    read.offset = kept
    path.unlink()
    assert read.run() == []


def test_a_revised_record_of_the_last_batch_is_a_doubt(site):
    for stop in (20, 22):
        site.put("a.log", ids(stop))
        site.run()
    site.put("a.log", [*ids(21), 500, 501])
    site.stops(AGAIN)
    assert site.run(strict=False) == [21, 500, 501]


@pytest.mark.parametrize(("place", "strict", "is_noticed"), [(4, False, True), (500, "all", True), (500, False, False)])
def test_how_much_of_a_log_that_has_grown_is_compared(site, small_blocks, place, strict, is_noticed, caplog):
    site.put("a.log", ids(2000))
    site.run()
    numbers = [*ids(place - 1), 9000, *ids(place + 1, 2001)]
    site.put("a.log", numbers)
    assert site.run(strict=strict, acceptDoubts="repeats") == (numbers if is_noticed else [2001])


def test_a_running_query_compares_all_of_a_file_that_has_not_grown(site, small_blocks):
    site.put("a.log", ids(2000))
    query = site.start(strict=False)
    site.drain(query)
    numbers = [*ids(499), 9000, *ids(501, 2000)]
    site.put("a.log", numbers)
    assert site.drain(query) == numbers


@pytest.mark.more
def test_a_running_query_reads_only_the_end_of_a_log_that_grows(site, small_blocks, monkeypatch):
    site.put("a.log", ids(2000))
    query = site.start()
    site.drain(query)
    starts, read_marks = [], comparer.read_marks

    def note(source, file, offsets, base, *args, **options):
        starts.append(base.offset)
        return read_marks(source, file, offsets, base, *args, **options)

    monkeypatch.setattr(comparer, "read_marks", note)
    for stop in range(2001, 2006):
        site.put("a.log", ids(stop))
        assert site.drain(query) == [stop]
    assert starts.count(0) == 1 < len(starts)


def forget(site):
    site.put("a.log", ids(100), age=8 * DAY)
    assert site.run() == ids(100)
    (site.folder / "a.log").unlink()
    site.put("other.log", [9000])
    assert site.run() == [9000]
    site.ahead += 4 * DAY
    site.put("other.log", [9000, 9001])
    assert site.run() == [9001]
    assert "remembered" not in site.offset


def test_a_forgotten_file_that_returns_is_a_doubt(site):
    forget(site)
    site.put("a.log", ids(100), age=8 * DAY)
    assert "long been gone" in site.stops(AGAIN).reason
    site.offset = None  # A new checkpoint has read nothing.
    assert site.run() == [*ids(100), 9000, 9001]


def test_a_forgotten_file_that_returns_bit_by_bit_gives_no_row_before_its_doubt(site):
    forget(site)
    site.put("a.log", ids(2))
    assert site.run() == []
    site.put("a.log", ids(100))
    site.stops(AGAIN)


def test_a_forgotten_file_that_returns_bit_by_bit_waits_although_another_has_had_its_name(site):
    forget(site)
    path = site.put("a.log", ids(500, 520))
    assert site.run() == ids(500, 520)
    path.unlink()
    site.put("a.log", ids(22))
    assert site.run() == []
    site.put("a.log", ids(100))
    site.stops(AGAIN)


def test_a_forgotten_log_that_returns_longer_is_read_on(site):
    forget(site)
    for count in (50, 110):
        site.put("a.log", ids(count))
        assert site.run() == ids(101, count)
    site.put("a.log.1", ids(120))
    assert site.run() == []


def test_a_log_that_was_forgotten_twice_waits_for_its_latest_records(site):
    forget(site)
    site.put("a.log", ids(200), age=8 * DAY)
    assert site.run() == ids(101, 200)
    (site.folder / "a.log").unlink()
    for last in (9002, 9003):
        site.put("other.log", ids(9000, last))
        site.run()
        site.ahead += 4 * DAY
    for count in (150, 201):
        site.put("a.log", ids(count))
        assert site.run() == ids(201, count)


def test_a_forgotten_log_is_resumed_only_once(site):
    forget(site)
    path = site.put("a.log", ids(120))
    assert site.run() == ids(101, 120)
    path = path.rename(site.folder / "b.log")
    site.run()
    path.unlink()
    numbers = [*ids(100), *ids(500, 540)]
    site.put("a.log", numbers)
    site.stops(AGAIN)
    assert site.run(strict=False) == numbers


def test_an_old_file_is_remembered_for_a_while_after_it_has_gone(site):
    site.put("a.log", ids(100), age=30 * DAY)
    site.run()
    (site.folder / "a.log").unlink()
    for day in range(2):
        site.put(f"{day}.log", [9000 + day])
        assert site.run() == [9000 + day]
        site.ahead += DAY
    site.put("a.log", ids(101))
    assert site.run() == [101]


@pytest.mark.more
def test_forgotten_files_fill_pages_and_follow_an_older_checkpoint(site, monkeypatch):
    monkeypatch.setattr(forgotten, "PAGE", 2)
    monkeypatch.setattr(forgotten, "RETURN_TIME", 0)
    site.put("today.log", [9000])
    offsets = []
    for day in range(5):
        path = site.put(f"{day}.log", ids(100 * day + 1, 100 * day + 9), age=9 * DAY)
        site.run()
        path.unlink()
        site.put("today.log", ids(9000, 9001 + day))
        site.run()
        offsets.append(site.offset)
    for day in range(5):
        path = site.put("again.log", ids(100 * day + 1, 100 * day + 9))
        site.offset = offsets[-1]
        site.stops(AGAIN)
    monkeypatch.setattr(forgotten, "RECALLED", 1)
    site.put("again.log", ids(9))
    assert site.start().end() != site.offset  # Only the last page is read.
    site.put("again.log", ids(401, 409))
    site.stops(AGAIN)
    site.offset = offsets[2]
    assert site.run() == [9004, 9005, *ids(401, 409)]


@pytest.mark.parametrize("content", [None, "{", '{"remembered": "x", "details": ""}'])
def test_an_old_file_is_a_doubt_if_the_list_of_forgotten_files_is_lost(site, content):
    forget(site)
    (page,) = (site.root / "schema" / "_forgotten").iterdir()
    page.unlink() if content is None else page.write_text(content)
    site.put("b.log", [500])
    assert site.run() == [500]
    site.put("a.log", ids(100), age=12 * DAY)
    assert "forgotten files of this age" in site.stops(AGAIN).reason


def test_the_offset_has_the_forgotten_files_if_their_list_cannot_be_stored(site):
    (site.root / "schema").mkdir()
    (site.root / "schema" / "_forgotten").touch()
    forget(site)
    site.put("a.log", ids(100))
    assert "long been gone" in site.stops(AGAIN).reason


def test_a_list_of_forgotten_files_of_a_later_release_is_refused(site):
    forget(site)
    next((site.root / "schema" / "_forgotten").iterdir()).write_text('{"version": 99}')
    site.put("b.log", [500])
    assert "upgrade" in site.stops("PBIO_BAD_SCHEMA_LOCATION").hint


def test_an_old_file_that_is_sent_again_is_not_forgotten_meanwhile(site):
    site.put("a.log", ids(100), age=8 * DAY)
    site.put("other.log", [9000])
    site.run()
    for count in (0, 30, 101):
        site.put("a.log", ids(count))
        assert site.run() == ids(101, count)


def test_packed_files_keep_their_samples(site, monkeypatch):
    monkeypatch.setattr("pbio_spark.tables.file_stream.progress.SHOWN", 1)
    for name, first in (("a.log", 1), ("b.log", 201), ("c.log", 401)):
        site.put(name, ids(first, first + 99))
        site.run()
    assert not any(path.endswith("a.log") for path in site.offset["files"])
    for count in (30, 101):
        site.put("a.log", ids(count))
        assert site.run() == ids(101, count)


def without_samples(offset):
    """An offset as release 1.7.0 stores it."""
    offset = json.loads(json.dumps(offset))
    for file in offset["files"].values():
        file.update({key: file[key][:4] for key in ("from", "to") if key in file})
    return {key: value for key, value in offset.items() if key not in ("details", "roots")}


def test_an_upload_beside_a_file_of_an_earlier_release_waits(read):
    read.offset = without_samples(read.offset)
    read.put("a.log.filepart", ids(40))
    assert read.run() == []


def test_a_file_of_an_earlier_release_gets_samples_when_it_grows(site, small_blocks):
    site.put("a.log", ids(1000))
    site.run()
    site.offset = without_samples(site.offset)
    site.put("a.log", ids(1001))
    assert site.run() == [1001]
    for count in (30, 1002):
        site.put("a.log", ids(count))
        assert site.run() == ids(1002, count)


@pytest.mark.parametrize("is_running", [False, True])
def test_the_rows_of_a_batch_whose_file_is_cut_meanwhile_are_not_lost(read, is_running):
    read.put("a.log", ids(120))
    query = read.start(strict=False)
    end = query.end()
    read.put("a.log", ids(110))
    if not is_running:
        with pytest.raises(PbioError, match=GONE):
            read.start().tasks(end)
        query = read.start(strict=False)
    assert query.tasks(end) == []
    query.offset = end
    numbers = read.drain(query)
    read.put("a.log", ids(125))
    assert numbers + read.drain(query) == ids(101, 125)


@pytest.mark.more
@pytest.mark.parametrize("is_in_task", [False, True])
def test_a_planned_batch_waits_for_a_transfer(read, is_in_task):
    read.put("a.log", ids(120))
    read.ahead = 0
    query = read.start()
    end = query.end()
    parts = query.planner.partitions(query.offset, end) if is_in_task else None
    data = read.to_bytes(ids(130))
    with (read.folder / "a.log").open("wb", buffering=0) as file:
        sender = threading.Thread(
            target=lambda: [(time.sleep(0.05), file.write(data[at : at + 700])) for at in range(0, len(data), 700)]
        )
        sender.start()
        try:
            parts = parts or query.planner.partitions(query.offset, end)
            numbers = [n for part in parts for batch in query.planner.read(part) for n in batch["n"].to_pylist()]
        finally:
            sender.join()
    query.offset = end
    assert numbers + read.drain(query) == ids(101, 130)


def test_the_table_never_drops_a_stranger_or_repeats_a_tied_file_in_silence():
    for original in Original:
        for overlap in Overlap:
            outcome = decide(original, Tie.NONE, overlap, is_telling=True)
            assert (outcome is FileOutcome.SAME) == (original is Original.VANISHED and overlap is Overlap.ALL)
        for tie in Tie:
            for overlap in (Overlap.ALL, Overlap.BEGINNING):
                assert decide(original, tie, overlap, is_telling=True) is not FileOutcome.NEW


@pytest.mark.parametrize("boot", [[], [1]])
def test_another_log_of_the_same_length_is_no_repair_of_a_planned_one(tmp_path, monkeypatch, boot):
    site = Landing(tmp_path, "ffs", monkeypatch)

    def write(first):
        with pbio.open_writer(site.folder / "a.log", {"tick": {"n": "int64"}}) as writer:
            writer.write([{"n": number} for number in (*boot, *ids(first, first + 20))])

    write(500)
    end = site.start().end()
    write(600)
    with pytest.raises(PbioError, match=GONE):
        site.start().tasks(end)
