"""What a file holds while a writer replaces it, shares it, fails, or finds the disk full."""

import os
import random
import subprocess
import sys
from contextlib import suppress

import numpy as np
import pyarrow as pa
import pytest

import pbio_spark as pbio
from pbio_spark.engine.reading.walking import chunks
from pbio_spark.storage import compressed
from pbio_spark.wire import container
from tests.spark.write.test_full_disk import files_of_at_most

ROW = {"Row": {"n": "int64"}}


def write(path, numbers, **options):
    with pbio.open_writer(path, ROW, **options) as writer:
        writer.write({"n": n} for n in numbers)


def read(path):
    return [row["n"] for row in pbio.read(path)]


@pytest.fixture(params=["a.ffs", "a.ffs.zst"])
def path(tmp_path, request):
    write(tmp_path / request.param, [1, 2])
    return tmp_path / request.param


def test_a_file_is_replaced_at_the_first_flush_and_then_grows(path):
    path.chmod(0o600)
    (link := path.with_name(f"_{path.name}")).symlink_to(path)
    with pbio.open_writer(link, ROW) as writer:
        writer.write(pa.table({"n": [7] * 5000}))
        writer.write(pbio.read(path))
        assert read(path.parent) == [1, 2]
        for rows in ([1, 2], [1, 2, 3]):
            writer.flush()
            assert read(path)[5000:] == rows
            writer.write({"n": 3})
    assert (link.is_symlink(), path.stat().st_mode & 0o777) == (True, 0o600)


@pytest.mark.parametrize(("numbers", "kept"), [(["x"], [1, 2]), ([5, "x"], [5])])
def test_a_failure_keeps_the_accepted_rows_or_else_the_earlier_file(path, numbers, kept):
    for rows, error in ((numbers, pbio.PbioError), (map(int, numbers), ValueError)):
        with pytest.raises(error):
            write(path, rows)
        assert (read(path), list(path.parent.iterdir())) == (kept, [path])


def test_a_second_appender_is_refused(path):
    with pbio.open_writer(path, ROW, append=True) as first:
        with pytest.raises(pbio.PbioError, match=r"PBIO_CANNOT_APPEND.*another writer"):
            write(path, [9], append=True)
        first.write({"n": 3})
    write(path, [4], append=True)
    assert read(path) == [1, 2, 3, 4]


def test_an_appender_and_a_rewrite_lose_no_row_in_silence(path):
    appender = pbio.open_writer(path, ROW, append=True)
    write(path, [5])
    with pytest.raises(pbio.PbioError, match="was replaced"):
        appender.close()
    with pbio.open_writer(path, ROW), pytest.raises(pbio.PbioError, match="another writer"):
        write(path, [9], append=True)


def test_a_full_disk_leaves_an_index_as_it_was(tmp_path):
    write(path := tmp_path / "a.ffs", [1, 2], indexed=True)
    before = path.read_bytes()
    with pytest.raises(pbio.PbioError, match="PBIO_NO_ROOM"), files_of_at_most(len(before) + 9):
        write(path, range(99), indexed=True, append=True)
    assert path.read_bytes() == before


@pytest.mark.more
def test_a_disk_that_is_full_at_times_gets_each_accepted_row_once(path, monkeypatch):
    chance, accepted, pwrite, room = random.Random(1), [1, 2], os.pwrite, 1 << 30

    def write_within(descriptor, data, offset):
        if offset >= room:
            raise OSError(28, "No space left on device")
        return pwrite(descriptor, data[: room - offset], offset)

    monkeypatch.setattr(os, "pwrite", write_within)
    with pbio.open_writer(path, ROW, append=True) as writer:
        for batch in range(30):
            room, numbers = chance.choice([path.stat().st_size + 9, 1 << 30]), [batch] * chance.choice([1, 1500])
            with suppress(pbio.PbioError):
                writer.write([{"n": n} for n in numbers])
                accepted += numbers
                writer.flush()
            stored = read(path)
            assert stored == accepted[: len(stored)]
        room = 1 << 30
    assert read(path) == accepted
    assert 10 < len(set(accepted)) < 30


def test_the_largest_compressed_record_follows_the_memory(tmp_path, monkeypatch):
    for module in (compressed, container, chunks):
        monkeypatch.setattr(module, "LARGEST_EXPANDED", 1 << 20)

    def write_dark():
        with pbio.open_writer(tmp_path / "dark.ffs.zst", {"frame": {"pixels": "float64[]"}}) as writer:
            writer.write({"pixels": np.zeros(1 << 18)})

    write_dark()
    assert len(pbio.read_arrow(tmp_path)["pixels"][0]) == 1 << 18
    monkeypatch.setattr("resource.getrlimit", lambda _: (8 << 20, -1))
    for action in (write_dark, lambda: pbio.read_arrow(tmp_path)):
        with pytest.raises(pbio.PbioError, match="PBIO_RECORD_TOO_LARGE"):
            action()


@pytest.mark.more
def test_a_writer_that_is_never_closed_stores_its_records_at_the_exit(tmp_path):
    write(path := tmp_path / "a.ffs", [1])
    program = f"import pbio_spark as p; w = p.FileWriter({str(path)!r}); w.data(p.Format.of({ROW}), dict(n=5))"
    assert subprocess.run([sys.executable, "-c", program], capture_output=True).stderr == b""
    assert read(path) == [5]
