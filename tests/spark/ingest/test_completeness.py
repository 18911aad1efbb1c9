"""A stream that succeeds has delivered every whole record that its options do not leave out."""

import gzip
import json
import os
import re
import time

import pyarrow as pa
import pytest

import pbio_spark as pbio
from pbio_spark.wire import FileWriter, ItemKind, Scanner
from tests.spark.channels.query import columns
from tests.spark.ingest.job import Job

TRUCK = {"truck": {"n": "int64"}}
FORMAT = pbio.Format.of(pbio.parse_record(TRUCK))


@pytest.fixture
def job(tmp_path):
    return Job(tmp_path / "in", readerFormat=json.dumps(TRUCK))


def rows(*bounds):
    return [{"n": n} for n in range(*bounds)]


def upload(path, data, days=1):
    path.write_bytes(data)
    os.utime(path, (time.time() - days * 86400,) * 2)


def write(path, count, *, indexed=False):
    with FileWriter(path, indexed=indexed) as writer:
        for row in rows(count):
            writer.data(FORMAT, row)
    return path.read_bytes()


def zero(data, start, size=512):
    return data[:start] + bytes(size) + data[start + size :]


def offsets(data, kind=ItemKind.DATA):
    return [item.offset for item in Scanner(data).items() if item.kind is kind]


def refuse(job, code, **options):
    """Return the options in the hint of a job that fails, also after a restart."""
    for _ in range(2):
        with pytest.raises(pbio.PbioError) as refusal:
            job.run(**options)
        assert refusal.value.code == code
    return [{name: value} for name, value in re.findall(r"(\w+)=([\w+]+)", refusal.value.hint)]


@pytest.mark.more
@pytest.mark.parametrize("indexed", [False, True])
@pytest.mark.parametrize(("record", "size", "days"), [(0, 512, 1), (50, 512, 0), (50, 256, 1), (91, 256, 1)])
def test_a_zeroed_upload_stops_a_stream_until_it_is_sent_again(job, indexed, record, size, days):
    data = write(path := job.folder / "a.ffs", 100, indexed=indexed)
    upload(path, zero(data, offsets(data)[record], size), days)
    refuse(job, "PBIO_BAD_ITEM")
    upload(path, data)
    assert job.run() == rows(100)


@pytest.mark.parametrize("compress", [bytes, gzip.compress])
def test_a_hole_stops_a_stream_unless_an_option_orders_the_loss(job, caplog, compress):
    data = write(path := job.folder / "a.ffs", 100)
    upload(path, compress(zero(data, offsets(data)[30])))
    schema = columns(("n", pa.int64()))
    (remedy,) = refuse(job, "PBIO_BAD_ITEM", schema=schema, strict=False, truncatedTail="ignore")
    assert job.run(schema, **remedy) == rows(30)
    assert "zero bytes" in caplog.text
    refuse(job, "PBIO_BAD_ITEM", schema=schema)
    upload(path, compress(data))
    assert job.run() == rows(30, 100)


def test_damage_that_an_earlier_run_has_passed_over_stops_a_strict_one(job):
    data = write(path := job.folder / "a.ffs", 100)
    upload(path, zero(data, offsets(data)[30], 32))
    schema = columns(("n", pa.int64()))
    (remedy,) = refuse(job, "PBIO_BAD_ITEM", schema=schema)
    assert job.run(schema, **remedy) == rows(30)
    refuse(job, "PBIO_BAD_ITEM", schema=schema, strict=False)
    refuse(job, "PBIO_BAD_ITEM", schema=schema)


@pytest.mark.parametrize("block", [0, 1, -2])
def test_a_zeroed_index_block_before_another_one_is_damage(job, block):
    data = write(path := job.folder / "a.ffs", 100, indexed=True)
    upload(path, zero(data, offsets(data, ItemKind.INDEX)[block], 256))
    refuse(job, "PBIO_BAD_ITEM")


@pytest.mark.more
@pytest.mark.parametrize("indexed", [False, True])
@pytest.mark.parametrize("padding", [0, 100_000])
def test_an_idle_or_preallocated_log_stops_no_stream(job, tmp_path, indexed, padding):
    delivered = []
    with FileWriter(log := tmp_path / "log", indexed=indexed) as writer:
        writer.comment("begun")
        for row in rows(18):
            writer.data(FORMAT, row)
            writer.flush()
            upload(job.folder / "a.ffs", log.read_bytes() + bytes(padding))
            delivered += job.run()
    upload(job.folder / "a.ffs", log.read_bytes())
    assert delivered + job.run() == rows(18)


def test_a_cut_upload_goes_on_when_it_is_sent_again(job):
    data = write(path := job.folder / "a.ffs", 10)
    delivered = []
    for size in (*range(0, len(data), 29), len(data)):
        upload(path, data[:size])
        delivered += job.run()
    assert delivered == rows(10)


@pytest.mark.more
def test_old_files_that_were_read_or_have_no_wanted_record_are_no_doubt(job):
    upload(path := job.folder / "old.ffs", data := write(path, 3), days=30)
    job.land(TRUCK, {"n": 3})
    assert job.run() == rows(4)
    path.rename(job.folder / "moved.ffs")
    other = job.land({"bus": {"x": "int8"}}, {"x": 1})
    old = {other.name: other.read_bytes(), "empty": b"", "cut": data[:40], "page": b"<html>"}
    for name, content in (old | {"moved.ffs.gz": gzip.compress(data)}).items():
        upload(job.folder / name, content, days=30)
    assert job.run(formatName="truck", ignoreCorruptFiles=True) == []


@pytest.mark.parametrize("page", [b"<html>502</html>", b'{"error": 403}', b"Bad Gateway", bytes(512)], ids=len)
def test_the_hint_for_an_upload_that_is_no_data_lets_a_stream_go_on(job, page):
    job.land(TRUCK, *rows(2))
    upload(path := job.folder / "page.ffs", page)
    assert job.run(**refuse(job, "PBIO_NOT_FFS")[-1]) == rows(2)
    write(path, 3)
    assert job.run() == rows(3)


def test_the_hint_for_a_zeroed_format_lets_a_stream_go_on(job):
    job.land(TRUCK, *rows(2))
    upload(path := job.folder / "zeroed.ffs", zero(write(path, 100), 24))
    assert job.run(**refuse(job, "PBIO_BAD_BODY")[-1]) == rows(2)
