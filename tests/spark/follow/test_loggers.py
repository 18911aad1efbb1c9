"""What loggers and their tools do around a stream: compression, wrong clocks, and files that all keep growing."""

import gzip
import os
import shutil
import subprocess
import time

import pytest
from pyspark.sql.types import LongType, StructField, StructType

import pbio_spark as pbio
from pbio_spark.tables.file_stream import archives
from tests.selection import missing
from tests.spark.channels.query import Query

SCHEMA = StructType([StructField("n", LongType())])


def append(path, numbers):
    with pbio.open_writer(path, {"tick": {"n": "int64"}}, append=True, checksums=False) as writer:
        writer.write([{"n": number} for number in numbers])


def drain(query):
    return [number for batch in query.numbers() for number in batch]


@pytest.mark.more
@pytest.mark.parametrize("read_before", [0, 1000, 3000])
def test_an_archive_that_grows_beside_its_original_gives_no_row_twice(tmp_path, read_before):
    log, query = tmp_path / "app.log.1", Query(tmp_path, schema=SCHEMA)
    append(log, range(read_before))
    numbers = drain(query) if read_before else []
    append(log, range(read_before, 3000))
    packed = gzip.compress(log.read_bytes())
    for end in (len(packed) // 3, len(packed) // 2, len(packed)):
        (tmp_path / "app.log.2.gz").write_bytes(packed[:end])
        query = Query(tmp_path, query.offset, SCHEMA)
        numbers += drain(query)
    log.unlink()
    append(tmp_path / "app.log", [3000])
    assert numbers + drain(query) == list(range(3001))


def test_an_archive_whose_original_stays_is_a_copy(tmp_path, monkeypatch):
    append(tmp_path / "a.ffs", [1])
    (tmp_path / "a.ffs.gz").write_bytes(gzip.compress((tmp_path / "a.ffs").read_bytes()))
    query = Query(tmp_path, schema=SCHEMA, acceptDoubts="repeats")
    assert drain(query) == [1]
    monkeypatch.setattr(archives, "GRACE", -1)
    assert drain(query) == [1]


def test_a_clock_ahead_of_the_files_makes_no_archive_a_copy(tmp_path, monkeypatch):
    append(tmp_path / "a.ffs", [1])
    (tmp_path / "a.ffs.gz").write_bytes(gzip.compress((tmp_path / "a.ffs").read_bytes()))
    ahead = time.time() + 3600
    monkeypatch.setattr(time, "time", lambda: ahead)
    query = Query(tmp_path, schema=SCHEMA)
    assert drain(query) == [1]
    (tmp_path / "a.ffs").unlink()
    assert drain(query) == []


@pytest.mark.parametrize("directive", ["compress", "compress\ndelaycompress"])
@pytest.mark.more
def test_logrotate(tmp_path, directive):
    logrotate = shutil.which("logrotate") or shutil.which("logrotate", path="/usr/sbin")
    if logrotate is None:
        missing("logrotate is not installed; `make test-more` installs it where it can")
    (logs := tmp_path / "logs").mkdir(0o700)
    (config := tmp_path / "conf").write_text(f"{logs}/app.log {{\nrotate 9\n{directive}\n}}\n")
    config.chmod(0o600)
    query, numbers, each = Query(logs, schema=SCHEMA), [], 100_000
    for first in range(0, 3 * each, each):
        append(logs / "app.log", range(first, first + each))
        with subprocess.Popen([logrotate, "--force", "--state", tmp_path / "state", config]) as rotation:
            while rotation.poll() is None:
                numbers += drain(query)
        assert rotation.returncode == 0
    assert sorted(numbers + drain(query)) == list(range(3 * each))


def test_a_file_from_the_future_hides_none_of_today(tmp_path):
    append(tmp_path / "ahead.ffs", [1])
    os.utime(tmp_path / "ahead.ffs", (time.time() + 30 * 86400,) * 2)
    query = Query(tmp_path, schema=SCHEMA)
    assert drain(query) == [1]
    append(tmp_path / "today.ffs", [2])
    earlier_release = {**query.offset, "watermark": time.time() + 30 * 86400}
    assert drain(query) == drain(Query(tmp_path, earlier_release, SCHEMA)) == [2]


@pytest.mark.more
@pytest.mark.parametrize("limit", [{"maxFilesPerTrigger": 1}, {"maxBytesPerTrigger": 1}])
@pytest.mark.triggers
def test_every_growing_file_gets_its_turn(tmp_path, limit):
    query, read, began = Query(tmp_path, schema=SCHEMA, **limit), [], time.time() - 100
    for tick in range(8):
        for logger in range(3):
            append(tmp_path / f"{logger}.ffs", [logger])
            os.utime(tmp_path / f"{logger}.ffs", (began + 3 * tick + logger,) * 2)
        read += [row["n"] for row in query.batch()]
    assert set(read) == {0, 1, 2}
