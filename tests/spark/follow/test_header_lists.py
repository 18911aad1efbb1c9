"""A stream with a list in `cHeader` waits until a log shows its header, and keeps that choice."""

import gzip
import json
import os
import random
import time

import pytest

import pbio_spark as pbio
from tests.c.fleets import HEADERS, pack_log
from tests.spark.ingest.job import Job

pytestmark = pytest.mark.more

V1, V2, V3 = HEADERS.values()


@pytest.fixture
def job(tmp_path):
    return Job(tmp_path / "in", cHeader=json.dumps([V1, V2, V3]), strict="all")


def append(path, data):
    with path.open("ab") as log:
        log.write(data)


def numbers(rows):
    return sorted(row["seq"] for row in rows)


@pytest.mark.release_cases("1-*", "2-*")
@pytest.mark.parametrize("is_restarted", [False, True])
@pytest.mark.parametrize("seed", range(3))
def test_logs_that_grow_by_any_bytes_give_the_rows_of_a_batch_once(job, is_restarted, seed):
    chance, reader, rows = random.Random(seed), job.load(), []
    left = {f"{version}.bin": pack_log(version, 1000 * version, 1000 * version + 200) for version in (1, 2, 3)}
    while left:
        name, size = chance.choice(list(left)), chance.choice([1, 8, 24, 100, 700])
        append(job.folder / name, left[name][:size])
        left = {other: data for other, data in {**left, name: left[name][size:]}.items() if data}
        rows += job.run() if is_restarted else job.drain(reader)
    assert sorted(rows, key=lambda row: row["seq"]) == pbio.read_arrow(job.folder, **job.options).to_pylist()


def test_a_short_log_waits_for_ten_minutes_and_then_a_pattern_reads_it(job):
    (log := job.folder / "short.bin").write_bytes(pack_log(2, 0, 3))
    (job.folder / "long.bin").write_bytes(pack_log(1, 100, 200))
    assert numbers(job.run()) == [*range(100, 200)]
    os.utime(log, (time.time() - 590,) * 2)
    assert job.run() == []
    os.utime(log, (time.time() - 610,) * 2)
    with pytest.raises(pbio.PbioError, match=r"(?s)PBIO_BAD_OPTION.*too few records.*short.bin"):
        job.run()
    assert numbers(job.run(cHeader=json.dumps({"short.bin": V2, "**": [V1, V2, V3]}))) == [0, 1, 2]


def test_a_long_log_that_no_header_fits_fails_at_once(job):
    (job.folder / "noise.bin").write_bytes(random.Random(1).randbytes(48_000))
    with pytest.raises(pbio.PbioError, match=r"(?s)PBIO_BAD_OPTION.*none of these.*noise.bin"):
        job.run()


@pytest.mark.parametrize("move", ["grow", "rename", "compress"])
def test_a_log_keeps_its_header_when_its_later_bytes_would_choose_none(job, move):
    (log := job.folder / "a.bin").write_bytes(pack_log(2, 0, 30))
    assert len(job.run()) == 30
    append(log, random.Random(1).randbytes(16 * 2000))
    with pytest.raises(pbio.PbioError, match="PBIO_BAD_OPTION"):
        pbio.read_arrow(job.folder, **job.options)
    if move == "rename":
        log.rename(job.folder / "a.bin.1")
    elif move == "compress":
        (job.folder / "a.bin.gz").write_bytes(gzip.compress(log.read_bytes()))
        log.unlink()
    assert len(job.run()) == 2000


@pytest.mark.parametrize(("header", "version"), [(json.dumps([V1, V2, V3]), 1), (V1, 2)], ids=["list", "wrong"])
def test_a_log_whose_end_fits_another_header_than_it_was_read_with_is_an_error(job, header, version):
    append(log := job.folder / "a.bin", pack_log(version, 0, 100))
    job.run(cHeader=header)
    append(log, pack_log(2, 100, 500))
    with pytest.raises(pbio.PbioError, match=r"BAD_OPTION.*read with header 1, but its end fits header 2"):
        job.run(strict="false")


def test_a_gap_at_the_start_of_a_log_does_not_make_it_wait(job):
    append(job.folder / "a.bin", bytes(4096) + pack_log(2, 1, 2000))
    assert numbers(job.run(strict="false")) == [0] * 256 + [*range(1, 2000)]
    append(job.folder / "b.bin", bytes(65536) + pack_log(2, 1, 2000))
    with pytest.raises(pbio.PbioError, match=r"(?s)BAD_OPTION.*long run of zeros.*b.bin"):
        job.run()


def test_a_log_that_is_too_old_needs_no_header(job):
    options = {"maxFileAge": "7d", "strict": "false"}
    (job.folder / "new.bin").write_bytes(pack_log(2, 100, 200))
    job.run(**options)
    (log := job.folder / "old.bin").write_bytes(pack_log(2, 0, 3))
    os.utime(log, (time.time() - 90 * 86400,) * 2)
    append(job.folder / "new.bin", pack_log(2, 200, 201))
    assert numbers(job.run(**options)) == [200]


def test_a_log_keeps_its_header_when_the_list_gains_one_of_the_same_size(job):
    (log := job.folder / "a.bin").write_bytes(pack_log(2, 0, 50))
    job.run()
    append(log, pack_log(2, 50, 52))
    rows = job.run(cHeader=json.dumps([V1, V2, V3, V2.replace("amps", "watts")]), strict="false")
    assert [(row["seq"], row["amps"] is None) for row in rows] == [(50, False), (51, False)]


def test_the_log_of_a_new_firmware_may_take_the_place_of_a_read_one(job):
    (log := job.folder / "current.bin").write_bytes(bytes(8) + pack_log(1, 1, 100))
    assert len(job.run()) == 100
    log.write_bytes(bytes(24) + pack_log(3, 200, 299))
    assert numbers(job.run()) == [0, *range(200, 299)]


def test_a_batch_finds_its_log_after_a_rotation_and_a_restart(job):
    (log := job.folder / "a.bin").write_bytes(pack_log(3, 0, 100))
    reader = job.load()
    parts = reader.partitions(*job.plan(reader))
    log.rename(job.folder / "a.bin.1")
    log.write_bytes(pack_log(1, 100, 103))
    assert sum(batch.num_rows for part in parts for batch in reader.read(part)) == 100
    assert numbers(job.run()) == [*range(100)]


def test_one_header_over_another_firmware_is_a_doubt_that_lengths_accepts(job):
    append(log := job.folder / "a.bin", pack_log(2, 0, 100))
    assert len(job.run(cHeader=V2)) == 100
    append(log, pack_log(3, 100, 400))
    for _ in range(2):
        with pytest.raises(pbio.PbioError, match=r"(?s)DOUBTFUL_LAYOUT.*seem to have 24 bytes.*acceptDoubts=lengths"):
            job.run(cHeader=V2)
    assert len(job.run(cHeader=V2, acceptDoubts="lengths")) == 450
    assert job.run(cHeader=V2) == []


def test_a_log_of_another_firmware_that_grows_slowly_is_a_doubt_too(job):
    def follow():
        for first in range(0, 60, 2):
            append(job.folder / "a.bin", pack_log(3, first, first + 2))
            job.run(cHeader=V2)

    with pytest.raises(pbio.PbioError, match="seem to have 24 bytes"):
        follow()


@pytest.mark.spark
def test_spark_reads_and_streams_a_list(spark, tmp_path):
    for version in (1, 2, 3):
        (tmp_path / "in").mkdir(exist_ok=True)
        (tmp_path / "in" / f"{version}.bin").write_bytes(pack_log(version, 100 * version, 100 * version + 100))
    options = {"cHeader": json.dumps([V1, V2, V3]), "strict": "all"}
    batch = spark.read.format("pbio").load(str(tmp_path / "in"), **options).sort("seq").collect()
    assert [(row.seq, row.soc is None) for row in batch] == [(seq, seq < 300) for seq in range(100, 400)]
    (tmp_path / "in" / "4.bin").write_bytes(pack_log(2, 0, 3))
    stream = spark.readStream.format("pbio").load(str(tmp_path / "in"), **options)
    writer = stream.writeStream.option("checkpointLocation", str(tmp_path / "checkpoint")).trigger(availableNow=True)
    writer.start(str(tmp_path / "out")).awaitTermination()
    assert spark.read.parquet(str(tmp_path / "out")).sort("seq").collect() == batch
