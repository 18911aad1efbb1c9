"""A stream makes no rows of reserved space, holes, text or the logs of another struct."""

import gzip
import json
import os
import random
import re
import struct
import time

import pytest
from pyspark.sql.types import LongType, StructField, StructType

import pbio_spark as pbio
from pbio_spark.tables.api import parse_read
from pbio_spark.tables.file_stream.folders import Folders
from pbio_spark.tables.file_stream.progress import NOWHERE, Progress
from pbio_spark.tables.file_stream.walks import FileWalk
from pbio_spark.wire import FileWriter
from tests.c.logs import UBX, framed, position, ubx_log
from tests.selection import sample
from tests.spark.ingest.job import Job

pytestmark = pytest.mark.more

PLAIN = {"cHeader": "struct truck { long long time; double speed; long long flags; };"}
LONGER = {"cHeader": "struct truck { long long time; double speed; long long flags, more; };"}
TRUCK = {"truck": {"time": "int64"}}
TIME = StructType([StructField("time", LongType())])
PAGE = b"<html><head><title>502 Bad Gateway</title></head></html>"


def pack(*bounds, layout="<qdq"):
    return b"".join(struct.pack(layout, n, n / 7, *[2] * (len(layout) - 3)) for n in range(*bounds))


def pack_summed(*bounds):
    records = (pack(n, n + 1) for n in range(*bounds))
    return b"".join(record + bytes([sum(record) % 256]) for record in records)


def pack_ffs(folder, count, comment="begun"):
    with FileWriter(path := folder / "whole.ffs") as writer:
        writer.comment(comment)
        for n in range(1, count + 1):
            writer.data(pbio.Format.of(pbio.parse_record(TRUCK)), {"time": n})
    return path.read_bytes()


FRAMED = {
    "range": ({**PLAIN, "cSync": "time != 0"}, pack),
    "magic": ({**PLAIN, "cSync": "flags == 2"}, pack),
    "ubx": ({**UBX, "formatName": "position"}, lambda *bounds: b"".join(map(position, range(*bounds)))),
}
SUMMED = {**PLAIN, "cChecksum": '{"algorithm": "sum", "width": 8}', "cTrailer": 1}
NOTED = {"cHeader": "struct s { long long magic, time; char note[584]; };", "cSync": "magic == 77"}


def pack_noted(*numbers, magic=77):
    return b"".join(struct.pack("<qq584x", magic, n) for n in numbers)


def upload(path, data, age=3600):
    path.write_bytes(data)
    os.utime(path, (time.time() - age,) * 2)


def fill(path, data):
    with path.open("r+b") as file:
        file.write(data)


def times(rows):
    return [row["time"] for row in rows]


def refuse(job, name, **options):
    """Return the error of a job that fails, also after a restart, with a doubt of a name."""
    for _ in range(2):
        with pytest.raises(pbio.PbioError) as refusal:
            job.run(**options)
        assert refusal.value.hint.endswith(f"acceptDoubts={name}")
    return refusal.value


@pytest.fixture
def job(tmp_path):
    return Job(tmp_path / "in", **PLAIN, strict="all")


@pytest.fixture
def pass_time(monkeypatch):
    now = time.time
    return lambda seconds: monkeypatch.setattr(time, "time", lambda: now() + seconds)


@pytest.mark.parametrize("kind", FRAMED)
@pytest.mark.parametrize("mode", ["FAILFAST", "PERMISSIVE", "DROPMALFORMED"])
@pytest.mark.parametrize(("age", "compress"), [(0, bytes), (3600, bytes), (3600, gzip.compress)])
def test_a_framed_log_waits_at_the_zeros_that_reach_its_end(tmp_path, caplog, kind, mode, age, compress):
    options, write = FRAMED[kind]
    job, delivered = Job(tmp_path, **options, mode=mode, strict="all"), []
    size = len(write(1, 11)) + 3
    for count, space in ((0, 100_000), (2, 100_000), (2, size), (9, size), (10, size)):
        upload(tmp_path / "log", compress(write(1, count + 1).ljust(space, b"\0")), age)
        delivered += times(job.run())
        assert delivered == [*range(1, count + 1)]
    assert not caplog.messages


@pytest.mark.parametrize("kind", [*FRAMED, "summed", "ffs"])
@pytest.mark.parametrize("restarts", [False, True])
def test_a_preallocated_log_that_fills_in_blocks_is_exact(tmp_path, caplog, kind, restarts):
    if kind == "ffs":
        options, data = {"readerFormat": json.dumps(TRUCK)}, pack_ffs(tmp_path, 300)
    else:
        options, write = FRAMED.get(kind, (SUMMED, pack_summed))
        data = write(1, 301)
    job, delivered = Job(tmp_path / "in", **options, strict="all"), []
    (path := job.folder / "log").write_bytes(bytes(len(data)))
    reader = job.load(TIME)
    for size in range(0, len(data) + 512, 512):
        fill(path, data[:size])
        delivered += times(job.drain(job.load(TIME) if restarts else reader))
        assert len(delivered) >= min(size, len(data)) * 300 // len(data) - 4
    assert delivered == [*range(1, 301)]
    assert not caplog.messages


def test_a_block_may_end_anywhere_in_the_items_of_an_ffs_file(tmp_path):
    form = pbio.Format.of(pbio.parse_record(TRUCK))
    for length in range(330, 500, 3):
        with FileWriter(whole := tmp_path / "whole.ffs") as writer:
            writer.comment("x" * length)
            for n in range(1, 6):
                writer.data(form, {"time": n << 56 | n})
        job = Job(tmp_path / str(length), readerFormat=json.dumps(TRUCK), strict="all")
        (job.folder / "log").write_bytes(whole.read_bytes()[:512].ljust(4096, b"\0"))
        reader = job.load(TIME)
        delivered = job.drain(reader)
        (job.folder / "log").write_bytes(whole.read_bytes())
        assert times(delivered + job.drain(reader)) == [n << 56 | n for n in range(1, 6)], length


def test_a_half_written_record_that_carries_others_waits(tmp_path):
    log = position(1) + framed(999, ubx_log(30, 97) + bytes(9)) + position(2)
    job = Job(tmp_path, **FRAMED["ubx"][0], mode="DROPMALFORMED")
    (tmp_path / "log").write_bytes(log[:512].ljust(8192, b"\0"))
    assert times(job.run()) == [1]
    fill(tmp_path / "log", log)
    assert times(job.run()) == [2]


def test_corrupt_bytes_before_the_zeros_are_still_an_error(tmp_path):
    (tmp_path / "log").write_bytes(position(1) + b"this is not a frame" + bytes(4096))
    with pytest.raises(pbio.PbioError, match="PBIO_BAD_ITEM"):
        Job(tmp_path, **FRAMED["ubx"][0]).run()


def test_a_framed_log_with_a_hole_stops_a_stream_until_it_is_filled(tmp_path):
    job, data = Job(tmp_path, **FRAMED["range"][0], strict="all"), pack(1, 1001)
    (tmp_path / "log").write_bytes(data[:4096] + bytes(4096) + data[8192:])
    with pytest.raises(pbio.PbioError, match="PBIO_BAD_ITEM"):
        job.run()
    fill(tmp_path / "log", data)
    assert times(job.run()) == [*range(1, 1001)]


@pytest.mark.parametrize("kind", ["framed", "ffs"])
@pytest.mark.usefixtures("doubts_warn")
def test_a_record_that_may_be_half_written_comes_after_ten_minutes_with_a_doubt(tmp_path, caplog, pass_time, kind):
    options, count, data = FRAMED["range"][0], 22, pack(1, 23)[:512] + bytes(16)
    if kind == "ffs":
        options, logs = {"readerFormat": json.dumps(TRUCK)}, (pack_ffs(tmp_path, count, "x" * n) for n in range(1, 513))
        data = next(log for log in logs if 0 < len(log) % 512 < 8)
    job = Job(tmp_path / "in", **options)
    (job.folder / "log").write_bytes(data + bytes(4096))
    pass_time(5)
    reader = job.load()
    assert len(job.drain(reader)) == count - 1
    pass_time(700)
    refuse(job, "zeros", strict="all")
    assert times(job.drain(reader)) == [count]
    assert [record.code for record in caplog.records].count("PBIO_TRUNCATED") >= 1
    assert job.run(strict="all") == []


def test_a_look_at_a_huge_preallocated_log_reads_little(tmp_path):
    job = Job(tmp_path, **FRAMED["range"][0], strict="all")
    upload(path := tmp_path / "log", pack(1, 10_001))
    os.truncate(path, 1 << 40)
    assert len(job.run()) == 10_000
    os.utime(path, (time.time() - 3600,) * 2)
    assert job.run() == []


@pytest.mark.parametrize("age", [30, 3600])
def test_huge_records_of_zeros_are_no_reserved_space(tmp_path, caplog, age):
    form = pbio.Format.of(pbio.parse_record({"image": {"time": "int64", "pixels": "float64[2200000]"}}))
    job = Job(tmp_path / "in", strict="all")
    with FileWriter(path := job.folder / "log") as writer:
        for n in (1, 2):
            writer.data(form, {"time": n, "pixels": [0.0] * 2_200_000})
    os.utime(path, (time.time() - age,) * 2)
    assert times(job.run(TIME)) == [1, 2]
    assert not caplog.messages


def test_the_records_after_a_huge_hole_are_found_when_the_log_is_left_alone(tmp_path, pass_time):
    job = Job(tmp_path, **FRAMED["magic"][0], mode="DROPMALFORMED")
    upload(tmp_path / "log", pack(1, 4) + bytes(24 * 750_000) + pack(4, 10) + bytes(1 << 20), 30)
    pass_time(5)
    reader = job.load()
    delivered = job.drain(reader)
    pass_time(700)
    with pytest.raises(pbio.PbioError, match="PBIO_BAD_ITEM"):
        job.run(mode="FAILFAST")
    assert times(delivered + job.drain(reader)) == [*range(1, 10)]


@pytest.mark.parametrize("first", [1, 3])
@pytest.mark.parametrize("count", [2, 18])
def test_a_few_zero_records_at_the_end_of_a_framed_log_arrive_at_once(tmp_path, first, count):
    upload(tmp_path / "log", pack_summed(first, 3) + bytes(25 * count), 0)
    assert times(Job(tmp_path, **SUMMED, strict="all").run()) == [*range(first, 3)] + [0] * count


@pytest.mark.parametrize(
    ("options", "data", "holds_record"),
    [
        (NOTED, pack_noted(1, 2) + bytes(6000), True),
        (NOTED, pack_noted(1, 2), False),
        (NOTED, pack_noted(1, magic=78) + pack_noted(2) + bytes(6000), True),
        (NOTED, pack_noted(1, magic=78) + pack_noted(2), False),
        (SUMMED, pack_summed(1, 3) + bytes(2500), True),
        (FRAMED["magic"][0], pack(1, 3) + bytes(6000), False),
        (FRAMED["magic"][0], pack(1, 23)[:512] + bytes(6000), False),
        ({}, 4, True),
        ({}, 0, False),
    ],
    ids=lambda value: len(value) if isinstance(value, bytes) else None,
)
def test_a_walk_says_whether_it_holds_a_record_back(tmp_path, pass_time, options, data, holds_record):
    if isinstance(data, int):  # The bytes of an FFS file's last record that lie in the next sector.
        logs = (pack_ffs(tmp_path, 3, "x" * n) for n in range(1, 513))
        data = next(log for log in logs if len(log) % 512 == data) + bytes(4096)
    upload(Job(tmp_path / "in").folder / "log", data, 0)
    paths, parsed = parse_read(str(tmp_path / "in"), options)
    (stat,) = Folders(paths, parsed).look(Progress())
    walk = FileWalk(stat, NOWHERE, len(data), "", {}, ())
    assert walk.run(None).holds_record == holds_record
    pass_time(700)
    assert not walk.run(None).holds_record


def test_a_date_in_the_future_holds_no_record_for_long(tmp_path, pass_time):
    job = Job(tmp_path, **NOTED)
    upload(tmp_path / "log", pack_noted(1, 2) + bytes(6000), -365 * 86400)
    assert times(job.run()) == [1]
    pass_time(700)
    assert times(job.run(acceptDoubts="zeros")) == [2]


COUNTED = {
    "cHeader": "struct head { long long count; }; struct s { long long time; };",
    "cFileHeader": "head",
    "cStruct": "s",
    "recordCount": "count",
    "cSync": "time != 0",
}


@pytest.mark.parametrize(
    ("options", "data"),
    [(COUNTED, struct.pack("<6q", 5, 1, 2, 3, 0, 0)), (NOTED, pack_noted(1, 2) + pack_noted(3, magic=78))],
    ids=["counted", "magic"],
)
def test_corrupt_last_records_that_end_in_zeros_are_an_error_in_a_finished_log(tmp_path, pass_time, options, data):
    job = Job(tmp_path, **options)
    upload(tmp_path / "log", data, 30)
    pass_time(5)
    assert job.run()
    pass_time(700)
    with pytest.raises(pbio.PbioError, match="PBIO_BAD_ITEM"):
        job.run()


def test_zeros_that_pass_the_frame_wait_for_ten_minutes_and_then_count_as_plain_ones(tmp_path, pass_time):
    job = Job(tmp_path, **SUMMED, strict="all")
    (tmp_path / "log").write_bytes(pack_summed(1, 3) + bytes(25 * 100))
    assert times(job.run()) == [1, 2]
    pass_time(700)
    refuse(job, "zeros")
    assert job.run(cSync="time != 0") == []
    assert times(job.run(acceptDoubts="zeros")) == [0] * 100


@pytest.mark.parametrize("limit", [{}, pytest.param({"maxBytesPerTrigger": 1}, marks=pytest.mark.triggers)])
def test_a_few_zero_records_arrive(tmp_path, caplog, limit):
    (tmp_path / "log").write_bytes(struct.pack("<4q", 5, 3, 0, 0))
    job = Job(tmp_path, cHeader="struct s { long long time; };", strict="all", **limit)
    assert times(job.run()) == [5, 3, 0, 0]
    assert not caplog.messages


def test_the_hint_for_the_space_of_plain_structs_works_on_the_same_checkpoint(job):
    (path := job.folder / "log").write_bytes(pack(1, 4))
    assert times(job.run()) == [1, 2, 3]
    path.write_bytes(pack(1, 6).ljust(8192, b"\0"))
    job.options["cSync"] = re.search('such as "(.*?)"', refuse(job, "zeros").hint)[1]
    assert times(job.run()) == [4, 5]
    fill(path, pack(1, 9))
    assert times(job.run()) == [6, 7, 8]


@pytest.mark.parametrize("limit", [{}, pytest.param({"maxBytesPerTrigger": 48}, marks=pytest.mark.triggers)])
def test_a_hole_stops_a_stream_before_its_first_row_until_the_file_is_whole(job, limit):
    data = pack(1, 61)
    upload(path := job.folder / "log", data[:240] + bytes(512) + data[752:])
    refuse(job, "zeros", **limit)
    upload(path, data)
    assert times(job.run()) == [*range(11 if limit else 1, 61)]


def test_a_run_of_zeros_that_grows_is_a_doubt_when_it_is_long_and_one_run_can_accept_it(job):
    (path := job.folder / "log").write_bytes(pack(1, 3) + bytes(24 * 19))
    assert len(job.run()) == 21
    path.write_bytes(pack(1, 3) + bytes(24 * 20))
    refuse(job, "zeros")
    assert times(job.run(acceptDoubts="zeros")) == [0]
    path.write_bytes(path.read_bytes() + pack(3, 4))
    assert times(job.run()) == [3]


@pytest.mark.parametrize("seed", sample(range(8), in_ci=2))
def test_exactly_the_long_runs_of_zeros_are_doubts_wherever_chunks_end(tmp_path, seed):
    chance = random.Random(seed)
    for number in range(8):
        count = chance.choice([62, 63])
        before = chance.choice([0, 5, (1 << 16) - chance.randrange(70)])
        job = Job(tmp_path / str(number), cHeader="struct s { long long time; };", strict="all")
        one, zero = struct.pack("<q", 1), bytes(8)
        after = chance.choice([b"", one, (one + zero) * 50])
        (job.folder / "log").write_bytes(one * before + zero * count + after)
        if count == 63:
            assert f"offset {8 * before}" in refuse(job, "zeros").reason
        else:
            reader = job.load()
            assert job.plan(reader)[1]["files"]


@pytest.mark.triggers
def test_another_job_delivers_zeros_with_one_warning(job, caplog):
    upload(job.folder / "log", pack(1, 3) + bytes(2400))
    assert times(job.run(strict=False, maxBytesPerTrigger=500)) == [1, 2] + [0] * 100
    assert len(caplog.messages) == 1


@pytest.fixture
def running(job, pass_time):
    upload(job.folder / "first.bin", pack(1, 4))
    pass_time(5)
    assert len(job.run()) == 3
    return job


@pytest.fixture
def only_lengths(monkeypatch):
    """The bytes of a single log do not show its size, so that the lengths of several must."""
    monkeypatch.setattr("pbio_spark.tables.file_stream.struct_watch.find_other_size", lambda *_: 0)


@pytest.mark.parametrize("layout", ["<qdqq", "<qd", "<qdqi"])
def test_the_first_log_of_another_struct_stops_a_running_stream_if_its_bytes_show_that(running, layout):
    upload(running.folder / "new.bin", pack(100, 200, layout=layout))
    assert f"the bytes repeat every {struct.calcsize(layout)} bytes" in refuse(running, "lengths").reason


@pytest.mark.usefixtures("only_lengths")
@pytest.mark.parametrize("layout", ["<qdqq", "<qd", "<qdqi"])
@pytest.mark.parametrize("options", [{}, {"cSync": "time != 0"}, {"maxFilesPerTrigger": 1}], ids=str)
def test_finished_logs_of_another_struct_stop_a_running_stream(running, layout, options):
    for count in (100, 203):
        upload(running.folder / f"new-{count}.bin", pack(count, 2 * count, layout=layout))
    assert f"fit records of {struct.calcsize(layout)}:" in refuse(running, "lengths", **options).reason


def test_the_hint_for_logs_of_a_longer_struct_reads_them(running):
    for count in (100, 203):
        upload(running.folder / f"new-{count}.bin", pack(count, 2 * count, layout="<qdqq"))
    refuse(running, "lengths")
    rows = running.run(cHeader=json.dumps({"new-*": LONGER["cHeader"], "*": PLAIN["cHeader"]}))
    assert sorted(times(rows)) == [*range(100, 200), *range(203, 406)]


@pytest.mark.usefixtures("only_lengths")
def test_a_second_log_of_a_longer_struct_is_a_doubt_that_one_run_can_accept(running):
    upload(running.folder / "monday.bin", pack(1, 101, layout="<qdqq"))
    running.run()
    upload(running.folder / "tuesday.bin", pack(101, 202, layout="<qdqq"))
    refuse(running, "lengths")
    assert running.run(acceptDoubts="lengths")
    upload(running.folder / "cut.bin", pack(300, 400)[:1600])
    assert times(running.run()) == [*range(300, 366)]


@pytest.mark.parametrize("seed", sample(range(8), in_ci=2))
def test_a_month_of_torn_logs_stops_no_stream(running, seed):
    chance, first = random.Random(seed), 10
    for day in range(30):
        expected = []
        for device in range(4):
            size = chance.choice([chance.randrange(24, 9000), 4096, 1000, 32 * chance.randrange(1, 200)])
            upload(running.folder / f"{day}-{device}.bin", pack(first, first + 400)[:size])
            expected += range(first, first + size // 24)
            first += 400
        assert sorted(times(running.run())) == expected


@pytest.mark.parametrize("page", [PAGE, PAGE[:48], "Größe überschritten, bitte später".encode("latin-1")], ids=len)
@pytest.mark.parametrize("age", [0, 3600])
def test_text_is_a_doubt_until_it_is_left_out(running, page, age):
    upload(running.folder / "page.html", page, age)
    refuse(running, "lengths")
    assert running.run(pathGlobFilter="*.bin") == []


@pytest.mark.parametrize(
    ("kind", "code", "values"),
    [
        *(("float", "f", [value]) for value in (12.7, 14.4, 3.6, 10.025)),
        *(("unsigned short", "H", range(least, least + 7)) for least in (20040, 0x2041)),
    ],
)
def test_steady_numbers_are_no_text(tmp_path, kind, code, values):
    upload(tmp_path / "log", struct.pack(f"<{len(values)}{code}", *values) * 300)
    assert len(Job(tmp_path, cHeader=f"struct s {{ {kind} n; }};", strict="all").run()) == 300 * len(values)


def test_records_of_characters_are_no_doubt(tmp_path):
    upload(tmp_path / "log", b"north   south   " * 9)
    assert len(Job(tmp_path, cHeader="struct s { char from[8], to[8]; };", strict="all").run()) == 9


@pytest.mark.parametrize("has_grown", [False, True])
@pytest.mark.parametrize("is_old_offset", [False, True])
def test_another_size_for_a_file_that_was_read_is_a_doubt_that_one_run_can_accept(running, has_grown, is_old_offset):
    (entry,) = running.done["files"].values()
    assert entry["size"] == 24
    if is_old_offset:
        del entry["size"]
    if has_grown:
        upload(running.folder / "first.bin", pack(1, 5))
    running.options |= LONGER
    refuse(running, "lengths")
    assert len(running.run(acceptDoubts="lengths")) == 3 * has_grown
    assert running.run() == []


def test_a_framed_log_keeps_its_size_too(tmp_path):
    job = Job(tmp_path, **FRAMED["magic"][0], strict="all")
    upload(tmp_path / "log", pack(1, 5))
    job.run()
    refuse(job, "lengths", **LONGER)


def test_a_corrected_header_of_the_same_size_applies_at_once(running, caplog):
    upload(running.folder / "first.bin", pack(1, 4) + pack(-1, 0))
    assert times(running.run(cHeader=PLAIN["cHeader"].replace("long long time", "int time, high"))) == [-1]
    assert "PBIO_" not in caplog.text


def test_an_idle_stream_keeps_the_offset_of_an_earlier_release(running):
    for entry in running.done["files"].values():
        del entry["size"]
    start, end = running.plan(running.load())
    assert start == end


def test_a_new_firmware_that_states_its_version_may_reuse_a_name(tmp_path):
    header = "struct head { int version; }; struct a { int time; }; struct b { int time, more; };"
    options = {"cHeader": header, "cFileHeader": "head", "cTag": "file.version", "cStruct": '{"1": "a", "2": "b"}'}
    job = Job(tmp_path, **options, formatName="a,b", strict="all")
    upload(tmp_path / "log", struct.pack("<3i", 1, 10, 11))
    assert times(job.run()) == [10, 11]
    upload(tmp_path / "log", struct.pack("<5i", 2, 12, 1, 13, 1))
    assert times(job.run()) == [12, 13]
