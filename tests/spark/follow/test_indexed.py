"""A stream plans indexed files by their stored digests, with the same offsets and rows as if it had read them."""

import os
import shutil
from pathlib import Path

import numpy as np
import pyarrow as pa
import pytest
from typer.testing import CliRunner

import pbio_spark as pbio
from pbio_spark.cli import app
from pbio_spark.storage.compressed import FRAME
from pbio_spark.tables.file_stream import backlog
from pbio_spark.wire import FileWriter
from tests.spark.follow.world import SCHEMA
from tests.spark.local import next_offset, source
from tests.spark.samples import MIDDLE, OLD, formatted, reading, write_readings

ROWS = 30_000
"""So many make a file with a sidecar index, of a dozen blocks."""


@pytest.fixture(autouse=True)
def small_blocks(monkeypatch):
    monkeypatch.setattr("pbio_spark.tables.file_stream.digest.BLOCK", 80_000)
    monkeypatch.setattr("pbio_spark.tables.file_stream.follower.IDLE", 0)
    monkeypatch.setattr("pbio_spark.tables.file_stream.stat.SETTLED", -1.0)


def write(folder, first=0, rows=ROWS, **options):
    """The files of the folder after a write of some numbers, in several batches."""
    table = pa.table({"n": np.arange(first, first + rows)})
    pbio.write(pa.Table.from_batches(table.to_batches(7001)), folder, mode="append", **options)
    return sorted(Path(folder).glob("part-*"))


def index(folder):
    assert CliRunner().invoke(app, ["index", str(folder)]).exit_code == 0


def drop_hints(folder, *, sidecars=True):
    shutil.rmtree(folder / "_pbio_summary")
    for path in folder.glob(".*.outline") if sidecars else ():
        path.unlink()


class Query:
    """A query that starts anew for each batch, and again before it reads that batch."""

    def __init__(self, folder, **options):
        self._source = source(folder, **options)
        self.offsets = [self.start().initialOffset()]

    def start(self):
        return self._source.streamReader(SCHEMA)

    def run(self):
        """The numbers of all batches that there are now."""
        numbers = []
        while (end := next_offset(self.start(), self.offsets[-1])) != self.offsets[-1]:
            reader = self.start()
            for part in reader.partitions(self.offsets[-1], end):
                numbers += [n for batch in reader.read(part) for n in batch.column(0).to_pylist()]
            self.offsets.append(end)
        return sorted(numbers)


def bytes_to_plan(folder, **options):
    """The bytes that this process reads to plan the first batch, and to plan it again after a crash."""
    counters = Path("/proc/self/io")
    if not counters.exists():
        pytest.skip("this system does not count the bytes that a process reads")
    query = Query(folder, **options)
    for _ in range(2):  # the first pass imports modules
        before, reader, start = int(counters.read_text().split()[1]), query.start(), query.offsets[0]
        end = next_offset(reader, start)
        assert reader.partitions(start, end)
        assert query.start().partitions(start, end)
    return int(counters.read_text().split()[1]) - before


@pytest.mark.more
@pytest.mark.parametrize("compression", ["none", "zstd"])
@pytest.mark.parametrize(
    "limit", [None, *(pytest.param(size, marks=pytest.mark.triggers) for size in (70_000, 333_333))]
)
def test_offsets_are_those_of_reading_the_files(tmp_path, compression, limit):
    write(tmp_path, rows=ROWS + 10, maxRecordsPerFile=ROWS, compression=compression)
    options = {"maxBytesPerTrigger": limit} if limit else {}
    offsets = []
    for change in (lambda folder: None, index, drop_hints):
        change(tmp_path)
        query = Query(tmp_path, **options)
        assert query.run() == list(range(ROWS + 10))
        offsets.append(query.offsets)
    assert offsets[0] == offsets[1] == offsets[2]


@pytest.mark.more
@pytest.mark.parametrize("indexed", [False, True])
@pytest.mark.parametrize("limit", [None, pytest.param(50_000, marks=pytest.mark.triggers)])
def test_a_senders_file_of_several_formats(tmp_path, indexed, limit):
    with FileWriter(tmp_path / "log", indexed=indexed) as writer:
        for n in range(1500):
            version = MIDDLE if n > 1300 and n % 2 else OLD
            writer.data(formatted(version), reading(version, n))
        writer.comment("the end")
    plain, hinted = (Query(tmp_path, **({"maxBytesPerTrigger": limit} if limit else {})) for _ in range(2))
    assert plain.run() == list(range(1500))
    index(tmp_path)
    assert hinted.run() == list(range(1500))
    assert hinted.offsets == plain.offsets


@pytest.mark.more
@pytest.mark.parametrize("made_by", ["summary", "sidecars", "index"])
def test_planning_reads_little(tmp_path, made_by):
    most = ROWS // 4 if made_by == "summary" else 4 * ROWS
    size = sum(path.stat().st_size for path in write(tmp_path, rows=8 * ROWS, maxRecordsPerFile=most))
    if made_by == "summary":
        assert not [*tmp_path.glob(".*.outline")]
    else:
        drop_hints(tmp_path, sidecars=made_by == "index")
    if made_by == "index":
        assert bytes_to_plan(tmp_path) > size
        index(tmp_path)
    assert bytes_to_plan(tmp_path) < size / 10


@pytest.mark.triggers
def test_a_limit_inside_a_file_reads_only_around_it(tmp_path):
    write(tmp_path, rows=20 * ROWS)
    assert bytes_to_plan(tmp_path, maxBytesPerTrigger=3 * FRAME) < FRAME


@pytest.mark.more
@pytest.mark.parametrize("change", ["rename", "copy", "compress", "append"])
def test_an_indexed_file_is_recognised_without_its_index(tmp_path, change):
    (path,) = write(tmp_path)
    query = Query(tmp_path)
    assert len(query.run()) == ROWS
    moved = tmp_path / ("moved.gz" if change == "compress" else "moved")
    if change == "compress":
        moved.write_bytes(pa.compress(path.read_bytes(), "gzip", asbytes=True))
    else:
        (shutil.copy if change == "copy" else os.rename)(path, moved)
    path.unlink(missing_ok=True)
    if change == "append":
        with FileWriter(moved, append=True) as writer:
            writer.data(pbio.read_formats(moved)[0], {"n": -1})
    write(tmp_path, ROWS, 2)
    assert query.run() == [-1] * (change == "append") + [ROWS, ROWS + 1]


@pytest.mark.more
def test_a_log_that_is_indexed_after_a_part_was_read(tmp_path):
    write_readings(tmp_path / "log", MIDDLE, range(500))
    query = Query(tmp_path)
    assert query.run() == list(range(500))
    write_readings(tmp_path / "log", MIDDLE, range(500, 1500), append=True)
    shutil.move(shutil.copy(tmp_path / "log", tmp_path / "copy"), tmp_path / "log")
    index(tmp_path)
    assert query.run() == list(range(500, 1500))
    write_readings(tmp_path / "log", MIDDLE, range(1500, 1502), append=True)
    assert query.run() == [1500, 1501]


def test_a_change_that_keeps_size_time_and_samples_outdates_the_digest(tmp_path):
    (path,) = write(tmp_path, checksums=False)
    before, data = path.stat(), path.read_bytes()
    old, new = (n.to_bytes(8, "little") for n in (ROWS // 2, 123_456_789))
    while path.stat().st_ctime_ns == before.st_ctime_ns:
        path.write_bytes(data.replace(old, new))
    os.utime(path, ns=(before.st_atime_ns, before.st_mtime_ns))
    query = Query(tmp_path)
    assert query.run()[-1] == 123_456_789
    shutil.copy(path, tmp_path / "copy")
    path.unlink()
    assert query.run() == []


@pytest.mark.parametrize("text", [lambda text: text.replace('"x', '"y'), lambda text: '{"version": 99}'])
def test_a_sidecar_that_cannot_be_used_is_passed_over(tmp_path, text):
    write(tmp_path)
    drop_hints(tmp_path, sidecars=False)
    (sidecar,) = tmp_path.glob(".*.outline")
    sidecar.write_text(text(sidecar.read_text()))
    assert Query(tmp_path).run() == list(range(ROWS))


@pytest.mark.more
@pytest.mark.parametrize("limit", [None, pytest.param(5000, marks=pytest.mark.triggers)])
def test_threads_find_what_a_loop_finds(tmp_path, monkeypatch, limit):
    for number in range(6):
        write_readings(tmp_path / f"log{number}", MIDDLE, range(30 * number, 30 * number + 30))
    os.truncate(tmp_path / "log5", (tmp_path / "log5").stat().st_size - 3)
    (tmp_path / "other").write_text("This is no file of records.")
    options = {"ignoreCorruptFiles": True} | ({"maxBytesPerTrigger": limit} if limit else {})
    looped, threaded = Query(tmp_path, **options), Query(tmp_path, **options)
    assert looped.run() == list(range(179))
    monkeypatch.setattr(backlog, "THREADED", 0)
    assert threaded.run() == list(range(179))
    assert threaded.offsets == looped.offsets
    with pytest.raises(pbio.PbioError, match="PBIO_NOT_FFS"):
        Query(tmp_path).run()
