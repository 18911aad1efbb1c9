"""Compressed files, through every door: they hold what their plain bytes hold, or fail clearly."""

from __future__ import annotations

import bz2
import doctest
import gzip
import json
import os
import random
import shutil
import subprocess
import tracemalloc
from itertools import pairwise
from pathlib import Path

import fsspec
import numpy as np
import pyarrow as pa
import pytest

import pbio_spark as pb
from pbio_spark.base.errors import PbioError
from pbio_spark.storage import compressed
from pbio_spark.storage.files import opened
from pbio_spark.tables.base import TriggerLimits
from pbio_spark.tables.file_stream.stream import FileStream
from pbio_spark.tables.options.options import Options
from tests.selection import missing
from tests.spark.by_hand import save
from tests.spark.local import batches, load, plan
from tests.test_layers import ROOT

N = pb.Format.of(pb.parse_record({"r": {"n": "long"}}))
SCHEMA = pa.schema([("n", pa.int64())])
CODECS = {"zst": "zstd", "lz4": "lz4", "gz": "gzip", "bz2": "bz2"}
MANY = 500_000
each_suffix = pytest.mark.parametrize("suffix", CODECS)


def packed(data: bytes, suffix: str) -> bytes:
    """One frame, as other programs write it."""
    sink = pa.BufferOutputStream()
    with pa.CompressedOutputStream(sink, CODECS[suffix]) as stream:
        stream.write(data)
    return sink.getvalue().to_pybytes()


def table(count: int, start: int = 0) -> pa.RecordBatch:
    return pa.record_batch([np.arange(start, start + count)], SCHEMA)


def write(path: Path | str, count: int, start: int = 0, **options: object) -> None:
    with pb.open_writer(path, N, checksums=False, **options) as writer:
        writer.write(table(count, start))


def plain(folder: Path, count: int) -> bytes:
    write(folder / ".plain", count)
    return (folder / ".plain").read_bytes()


def numbers(path: Path | str, **options: object) -> list[int]:
    return pb.read_arrow(path, **options)["n"].to_pylist()


def code_of(path: Path, **options: object) -> str:
    with pytest.raises(PbioError) as caught:
        pb.read_arrow(path, **options)
    return caught.value.code


@pytest.fixture(scope="module")
def large(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A folder as Spark writes it, with a file of four frames."""
    folder = tmp_path_factory.mktemp("large")
    save(folder, table(MANY), compression="zstd")
    return folder


@pytest.fixture
def frames_read(monkeypatch: pytest.MonkeyPatch) -> list[int]:
    """The sizes of the frames of zstd that are decompressed; 0 for one that is not taken at once."""
    found, at_once, frame = [], compressed.zstd_at_once, compressed.Decompressed._frame
    monkeypatch.setattr(compressed, "zstd_at_once", lambda data, size: found.append(size) or at_once(data, size))
    monkeypatch.setattr(compressed.Decompressed, "_frame", lambda *given: found.append(0) or frame(*given))
    return found


def test_the_page_runs() -> None:
    found = doctest.testfile(str(ROOT / "docs" / "operating.md"), module_relative=False)
    assert (found.failed, found.attempted > 4) == (0, True)


@pytest.mark.more
@each_suffix
def test_archives_are_read_through_every_door(tmp_path, pbio, suffix) -> None:
    data, path = plain(tmp_path, 9000), tmp_path / f"a.ffs.{suffix}"
    path.write_bytes(packed(data[:1001], suffix) + packed(b"", suffix) + packed(data[1001:], suffix) + bytes(9))
    assert numbers(path) == [row["n"] for row in load(tmp_path)] == list(range(9000))
    assert pb.read_formats(path) == [N]
    assert pbio("count", path).out == "9000\n"
    assert pbio("cat", "-n", "2", path).out == pbio("cat", "-n", "2", tmp_path / ".plain").out
    assert pbio("convert", path, "-o", tmp_path / "_a.csv").code == 0
    assert (tmp_path / "_a.csv").read_text().split()[-1] == "8999"
    assert (pbio("index", "--checksums", path).code, pbio("verify", path).code) == (0, 0)
    assert numbers(path, predicate="n > 8997") == [8998, 8999]
    assert numbers(path.rename(tmp_path / "no suffix")) == list(range(9000))


@pytest.mark.parametrize("command", ["zstd -19", "zstd --no-check --no-content-size", "gzip"])
@pytest.mark.more
def test_the_tools_of_the_codecs_agree(tmp_path, command) -> None:
    tool = command.split()[0]
    if shutil.which(tool) is None:
        missing(f"{tool} could not be installed")
    data = plain(tmp_path, 9000)
    theirs = subprocess.run([*command.split(), "-c", tmp_path / ".plain"], capture_output=True, check=True).stdout
    (tmp_path / "theirs").write_bytes(theirs)
    assert numbers(tmp_path / "theirs") == list(range(9000))
    write(tmp_path / "ours", 9000, compression=tool)
    ours = (tmp_path / "ours").read_bytes()
    assert subprocess.run([tool, "-d"], input=ours, capture_output=True, check=True).stdout == data


@pytest.mark.more
@each_suffix
def test_a_file_cut_anywhere_is_truncated(tmp_path, pbio, suffix) -> None:
    data, path = plain(tmp_path, 20), tmp_path / f"a.ffs.{suffix}"
    first, second = packed(data[:-280], suffix), packed(data[-280:], suffix)
    for size in {*range(1, len(first + second), 23), len(first) + 1, len(first + second) - 1} - {len(first)}:
        path.write_bytes((first + second)[:size])
        assert code_of(path) == "PBIO_TRUNCATED", size
        ran = pbio("count", path)
        assert (ran.code, "the compressed file is truncated" in ran.err) == (1, True)
        if size > len(first):
            kept = numbers(path, truncatedTail="ignore")
            assert kept == list(range(max(len(kept), 10)))


def test_a_file_without_a_whole_block_is_not_taken_for_empty(tmp_path) -> None:
    (tmp_path / "a.ffs.zst").write_bytes(packed(plain(tmp_path, 20), "zst")[:30])
    write(tmp_path / "b.ffs", 3)
    assert code_of(tmp_path) == "PBIO_TRUNCATED"
    assert numbers(tmp_path, truncatedTail="ignore") == [0, 1, 2]


def test_all_whole_blocks_of_a_truncated_frame_are_read(tmp_path) -> None:
    (tmp_path / "a.lz4").write_bytes(packed(plain(tmp_path, 9000), "lz4")[:-2])
    assert numbers(tmp_path, truncatedTail="ignore") == list(range(9000))


@pytest.mark.parametrize("damage", [lambda data: data[:-6] + b"??" + data[-4:], lambda data: data + b"more"])
def test_a_corrupt_file_gives_no_rows(tmp_path, damage) -> None:
    (tmp_path / "a.ffs.gz").write_bytes(damage(gzip.compress(plain(tmp_path, 20))))
    write(tmp_path / "b.ffs", 3)
    assert code_of(tmp_path) == code_of(tmp_path, schema=SCHEMA) == "PBIO_BAD_COMPRESSION"
    assert numbers(tmp_path, ignoreCorruptFiles=True) == [0, 1, 2]


@each_suffix
def test_writing_and_appending_by_the_suffix(tmp_path, suffix) -> None:
    path = tmp_path / f"a.ffs.{suffix}"
    write(path, 5, append=True)
    write(path, 5, 5, append=True)
    assert pa.input_stream(path, CODECS[suffix]).read() == plain(tmp_path, 10)
    with pytest.raises(PbioError, match="PBIO_CANNOT_APPEND"):
        write(path, 1, append=True, compression="none")
    with pytest.raises(PbioError, match="PBIO_BAD_OPTION"):
        write(path, 1, indexed=True)
    assert numbers(path) == list(range(10))


def test_plain_bytes_under_the_name_of_an_archive(tmp_path) -> None:
    write(tmp_path / "a.ffs.gz", 2, compression="none")
    write(tmp_path / "a.ffs.gz", 2, 2, append=True)
    assert (tmp_path / "a.ffs.gz").read_bytes() == plain(tmp_path, 4)
    assert numbers(tmp_path) == [0, 1, 2, 3]


def test_a_store(tmp_path) -> None:
    folder = f"memory://{tmp_path.name}"
    write(f"{folder}/a.ffs.gz", 3)
    assert gzip.decompress(fsspec.filesystem("memory").cat(f"{folder}/a.ffs.gz")) == plain(tmp_path, 3)
    assert numbers(folder) == Stream(folder).batch() == [0, 1, 2]


def test_json_lines_convert_from_and_to_archives(tmp_path, pbio) -> None:
    (tmp_path / "a.jsonl.gz").write_bytes(gzip.compress(b'{"n": 1}\n{"n": 2}'))
    assert pbio("convert", tmp_path / "a.jsonl.gz", "-o", tmp_path / "r.ffs.bz2").code == 0
    (tmp_path / "plain").write_bytes(bz2.decompress((tmp_path / "r.ffs.bz2").read_bytes()))
    assert (numbers(tmp_path / "plain"), pb.read_formats(tmp_path / "plain")[0].name) == ([1, 2], "r")


def test_the_sidecar_splits_and_skips(large, frames_read) -> None:
    reader = plan(large, maxPartitionBytes="3m")
    assert (len(reader.partitions()), frames_read) == (4, [])
    assert pa.Table.from_batches(batches(reader))["n"].to_pylist() == list(range(MANY))
    assert len(frames_read) == 4
    frames_read.clear()
    assert numbers(large, predicate="n = 200000") == [200_000]
    assert pb.read_arrow(large, columns=[]).num_rows == MANY
    assert len(frames_read) == 1


def test_frames_are_found_again_without_a_sidecar(large, tmp_path, pbio) -> None:
    (path,), (sidecar,) = large.glob("part-*.ffs.zst"), large.glob(".*.outline")
    copy = Path(shutil.copy(path, tmp_path))
    assert len(plan(copy, maxPartitionBytes="3m").partitions()) == 4
    assert pbio("index", copy).code == 0
    ours, found = (json.loads(one.read_text()) for one in (sidecar, tmp_path / sidecar.name))
    assert [ours[key] for key in ("frames", "points", "samples")] == [
        found[key] for key in ("frames", "points", "samples")
    ]
    assert ours["version"] == 3


def test_a_corrupt_frame_that_the_sidecar_locates(large, tmp_path) -> None:
    (path,) = Path(shutil.copytree(large, tmp_path / "copy")).glob("part-*")
    before, starts = path.stat(), json.loads(next(large.glob(".*.outline")).read_text())["frames"]["starts"]
    with path.open("r+b") as file:
        file.seek(starts[2][1] - 3000)
        file.write(bytes(3000))
    os.utime(path, ns=(before.st_atime_ns, before.st_mtime_ns))
    assert code_of(path) == "PBIO_BAD_COMPRESSION"
    assert numbers(path, predicate="n < 2") == [0, 1]


def test_the_sidecar_of_a_plain_file_stays_as_it_was(tmp_path, pbio) -> None:
    write(tmp_path / "a.ffs", 3)
    assert pbio("index", tmp_path / "a.ffs").code == 0
    said = json.loads((tmp_path / ".a.ffs.outline").read_text())
    assert (said["version"], "frames" in said) == (2, False)


def test_one_frame_is_one_task_and_planning_may_read_only_its_head(large, tmp_path, monkeypatch) -> None:
    (tmp_path / "a.zst").write_bytes(packed(pa.input_stream(next(large.glob("part-*"))).read(), "zst"))
    assert len(plan(tmp_path, maxPartitionBytes="100k").partitions()) == 1
    with monkeypatch.context() as patch:
        patch.delattr(compressed.Decompressed, "frames")
        reader = plan(tmp_path, scanLimit=1)
    assert sum(batch.num_rows for batch in batches(reader)) == MANY


def test_a_file_that_changes_after_planning(tmp_path) -> None:
    path = tmp_path / "a.ffs.zst"
    write(path, 100)
    reader = plan(path)
    write(path, 5, 100, append=True)
    assert sum(batch.num_rows for batch in batches(reader)) == 100
    for count, code in ((300, "PBIO_FILE_CHANGED"), (1, "PBIO_ROWS_GONE")):
        write(path, count, 7)
        with pytest.raises(Exception, match=code):
            batches(reader)


def test_an_overwrite_replaces_compressed_files(tmp_path) -> None:
    save(tmp_path, table(3), compression="lz4")
    save(tmp_path, table(2, 7), overwrite=True)
    assert numbers(tmp_path) == [7, 8]


def test_memory_is_bounded(tmp_path) -> None:
    (tmp_path / "a.zst").write_bytes(packed(bytes(200 << 20), "zst"))
    tracemalloc.start()
    try:
        with opened(str(tmp_path / "a.zst")) as source:
            assert source.seek(0, os.SEEK_END) == 200 << 20
        assert tracemalloc.get_traced_memory()[1] < 20 << 20
    finally:
        tracemalloc.stop()


@each_suffix
def test_any_bytes_by_position(tmp_path, monkeypatch, suffix) -> None:
    monkeypatch.setattr(compressed, "KEPT", 1000)
    monkeypatch.setattr(compressed, "APART", 50_000)
    chance = random.Random(suffix)
    parts = [chance.randbytes(chance.choice([0, 9, 3000])) * chance.choice([1, 60]) for _ in range(20)]
    skippable = b"\x50\x2a\x4d\x18\2\0\0\0ab"
    (tmp_path / "a").write_bytes(skippable + b"".join(packed(part, suffix) for part in parts))
    data = b"".join(parts)
    with opened(str(tmp_path / "a")) as source:
        for _ in range(40):
            at, size = source.seek(chance.randrange(len(data) + 9)), chance.choice([1, 100, 100_000])
            assert source.read(size) == data[at : at + size]
        assert source.seek(0, os.SEEK_END) == len(data)


class Stream:
    """The batches of a stream, as Spark's reader plans and reads them."""

    def __init__(self, folder: Path | str, **options: bool) -> None:
        self.follower = FileStream([str(folder)], Options(**options), SCHEMA)
        self.offset = self.follower.initial_offset()

    def batch(self) -> list[int]:
        start, self.offset = self.offset, self.follower.latest_offset(self.offset, TriggerLimits(None, None, "files"))
        return [
            n for task in self.follower.tasks(start, self.offset) for batch in task() for n in batch["n"].to_pylist()
        ]


@pytest.mark.more
@each_suffix
@pytest.mark.release_cases("lz4", "bz2")
def test_a_stream_follows_a_growing_archive(tmp_path, suffix) -> None:
    data, path, stream = plain(tmp_path, 20), tmp_path / f"a.ffs.{suffix}", Stream(tmp_path)
    whole, found = packed(data[:-280], suffix) + packed(data[-280:], suffix), []
    for at in range(0, len(whole), 13):
        with path.open("ab") as file:
            file.write(whole[at : at + 13])
        found += stream.batch()
    write(tmp_path / "b.ffs", 2, 20, compression="zstd")
    assert (found + stream.batch(), stream.batch()) == (list(range(22)), [])


def test_a_stream_meets_a_corrupt_archive(tmp_path) -> None:
    (tmp_path / "a.ffs.gz").write_bytes(gzip.compress(plain(tmp_path, 20)) + b"more")
    write(tmp_path / "b.ffs", 2)
    with pytest.raises(PbioError, match="PBIO_BAD_COMPRESSION"):
        Stream(tmp_path).batch()
    assert Stream(tmp_path, ignore_corrupt_files=True).batch() == [0, 1]


def test_a_stream_knows_a_file_that_rotation_has_compressed(tmp_path) -> None:
    stream, path = Stream(tmp_path), tmp_path / "a.ffs"
    write(path, 3)
    assert stream.batch() == [0, 1, 2]
    write(path, 2, 3, append=True)
    (tmp_path / "a.ffs.1.gz").write_bytes(gzip.compress(path.read_bytes()))
    path.unlink()
    assert stream.batch() == [3, 4]


@each_suffix
def test_a_changed_byte_in_a_written_frame_is_an_error(tmp_path, suffix) -> None:
    path, noise = tmp_path / f"a.ffs.{suffix}", np.random.default_rng(0).integers(1 << 62, size=500)
    with pb.open_writer(path, N) as writer:
        writer.write(pa.record_batch([noise], SCHEMA))
    data = path.read_bytes()
    for at in range(len(data) // 2, len(data) // 2 + 12):
        path.write_bytes(data[:at] + bytes([data[at] ^ 1]) + data[at + 1 :])
        assert code_of(path) in ("PBIO_BAD_COMPRESSION", "PBIO_TRUNCATED")


def cut_into_frames(data: bytes, states_sizes: bool) -> list[bytes]:
    """Frames of zstd, large and small, that end anywhere in a record."""
    cuts = sorted([0, 3, 100, 1000, *random.Random(1).sample(range(len(data)), 9), len(data)])
    parts = [data[start:end] for start, end in pairwise(cuts)]
    return [compressed.CODECS["zstd"].compress(part) if states_sizes else packed(part, "zst") for part in parts]


@pytest.mark.more
@pytest.mark.parametrize("states_sizes", [True, False])
@pytest.mark.parametrize(
    ("options", "passes"), [({}, 2), ({"schema": SCHEMA}, 2), ({"schema": SCHEMA, "strict": False}, 1)]
)
def test_passes_over_a_file_without_a_sidecar(tmp_path, monkeypatch, states_sizes, options, passes) -> None:
    data, path = plain(tmp_path, 3 * MANY), tmp_path / "a.ffs.zst"
    path.write_bytes(b"".join(cut_into_frames(data, states_sizes)))
    sizes, blocks_from = [], compressed.Decompressed._blocks_from

    def note_blocks(*given):
        for block in blocks_from(*given):
            sizes.append(len(block))
            yield block

    monkeypatch.setattr(compressed.Decompressed, "_blocks_from", note_blocks)
    assert np.array_equal(pb.read_arrow(path, **options)["n"], np.arange(3 * MANY))
    assert round(sum(sizes) / len(data)) == passes


def test_a_single_pass_gives_no_row_of_a_corrupt_frame(tmp_path) -> None:
    data, path, rows = plain(tmp_path, MANY), tmp_path / "a.ffs.gz", []
    first, second = (gzip.compress(part, 1) for part in (data[: len(data) // 2], data[len(data) // 2 :]))
    path.write_bytes(first + second[:-8] + bytes(4) + second[-4:])
    with pytest.raises(PbioError, match="PBIO_BAD_COMPRESSION"):
        rows.extend(map(len, pb.read_batches(path, schema=SCHEMA, strict=False)))
    assert 0 < sum(rows) <= MANY // 2
    assert numbers(path, schema=SCHEMA, ignoreCorruptFiles=True) == []


@pytest.mark.more
@pytest.mark.parametrize("lost", [1, 4, 5, 3000])
def test_a_single_pass_finds_a_truncated_frame(tmp_path, lost) -> None:
    path = tmp_path / "a.ffs.zst"
    path.write_bytes(b"".join(cut_into_frames(plain(tmp_path, MANY), True))[:-lost])
    assert code_of(path, schema=SCHEMA, strict=False) == code_of(path) == "PBIO_TRUNCATED"
    found = numbers(path, schema=SCHEMA, strict=False, truncatedTail="ignore")
    assert found == numbers(path, truncatedTail="ignore") == list(range(max(len(found), MANY // 2)))
