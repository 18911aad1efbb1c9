"""Checksums in outlines: they find a flipped bit in a value, and its place."""

from __future__ import annotations

import os
from collections.abc import Callable
from pathlib import Path

import numpy as np
import pyarrow as pa
import pytest

from ecode.types import FLOAT64, INT64, Array, Field, record
from pbio_spark import open_writer
from pbio_spark.base.errors import PbioError
from pbio_spark.formats.layout import record_to_format
from pbio_spark.storage import files as storage_files
from pbio_spark.tables.files.indexing import index_files
from pbio_spark.tables.files.listing import list_files
from pbio_spark.tables.files.planning import files_to_read, plan_partitions, scan_files, scan_to_schema
from pbio_spark.tables.files.splits import read_splits
from pbio_spark.tables.options.options import Options
from pbio_spark.wire import Scanner
from pbio_spark.wire.indexes.sidecar import STEP
from tests.command import Ran
from tests.plans import plan_of

Pbio = Callable[..., Ran]

FORM = record_to_format(record("reading", [Field("n", INT64), Field("values", Array(FLOAT64, (1 << 16,)))]))
COUNT = 30
SPLIT = Options(max_partition_bytes=STEP)


@pytest.fixture
def path(tmp_path: Path, pbio: Pbio) -> Path:
    """A file of several blocks, with checksums beside it."""
    path = tmp_path / "a.ffs"
    with open_writer(path, FORM, checksums=False) as writer:
        writer.write(pa.table({"n": range(COUNT), "values": [np.full(1 << 16, float(n)) for n in range(COUNT)]}))
    assert pbio("index", "--checksums", path).code == 0
    return path


def flip(path: Path, offset: int) -> None:
    """Flip a bit, and leave everything else as it is, as a bad disk does."""
    stat = path.stat()
    with path.open("r+b") as file:
        file.seek(offset)
        byte = file.read(1)[0]
        file.seek(offset)
        file.write(bytes([byte ^ 1]))
    os.utime(path, ns=(stat.st_atime_ns, stat.st_mtime_ns))


def read(path: Path, options: Options = SPLIT) -> list[int]:
    scan = scan_files(files_to_read([str(path)], options), options)
    plan = plan_of(scan_to_schema(scan))
    splits = [split for part in plan_partitions(scan.files, scan.file_indexes, options) for split in part]
    assert len(splits) > 2
    return [n for split in splits for batch in read_splits(plan, [split], options) for n in batch["n"].to_pylist()]


@pytest.mark.more
def test_a_sound_file_is_read(path: Path) -> None:
    assert read(path) == list(range(COUNT))


@pytest.mark.more
def test_a_flipped_bit_in_a_value_is_an_error_with_its_block(path: Path, pbio: Pbio) -> None:
    with path.open("rb") as file:
        items = list(Scanner(file).items())
    flip(path, items[15].payload + 5000)
    (file_index,) = index_files(list_files([str(path)], SPLIT), SPLIT, all_formats=True)
    (block,) = [block for block in file_index.blocks if block.start <= items[15].offset < block.end]
    with pytest.raises(PbioError, match=rf"PBIO_CHECKSUM.* from offset {block.start} to {block.end}") as caught:
        read(path)
    assert (caught.value.file, caught.value.offset) == (str(path), block.start)
    lost = {item.ordinal for item in items if block.start <= item.offset < block.end and item.ordinal >= 0}
    kept = read(path, Options(max_partition_bytes=STEP, ignore_corrupt_files=True))
    assert kept == sorted(set(range(COUNT)) - lost)
    ran = pbio("verify", path)
    assert ran.code == 1
    assert f"from offset {block.start} to {block.end}" in ran.err


@pytest.mark.more
def test_a_flipped_bit_where_the_outline_looks_first_is_one_too(path: Path) -> None:
    flip(path, path.stat().st_size - 5)
    with pytest.raises(PbioError, match="PBIO_CHECKSUM"):
        read(path)


@pytest.mark.more
@pytest.mark.parametrize("offset", [100_000, -5])
def test_checksums_outlast_a_copy_and_a_new_index(path, pbio, offset):
    os.utime(path, (1e9, 1e9))
    assert pbio("index", path).code == 0
    flip(path, offset % path.stat().st_size)
    os.utime(path)
    assert all("PBIO_CHECKSUM" in pbio(verb, path).err for verb in ("index", "verify"))
    with pytest.raises(PbioError, match="PBIO_CHECKSUM"):
        read(path)
    assert pbio("index", "--checksums", path).code == pbio("verify", path).code == 0


@pytest.mark.more
def test_a_file_that_has_grown_keeps_the_checksums_of_its_start(path, pbio, caplog):
    with open_writer(path, FORM, append=True) as writer:
        writer.write({"n": COUNT, "values": np.zeros(1 << 16)})
    assert read(path) == list(range(COUNT + 1))
    assert not caplog.messages
    assert "bytes were not checked" in pbio("verify", path).out
    flip(path, 100_000)
    assert "PBIO_CHECKSUM" in pbio("verify", path).err


@pytest.mark.more
def test_a_rewritten_file_has_no_checksums(path: Path, pbio: Pbio) -> None:
    with open_writer(path, FORM) as writer:
        writer.write(pa.table({"n": range(COUNT), "values": [np.zeros(1 << 16)] * COUNT}))
    assert read(path) == list(range(COUNT))
    assert pbio("verify", path).code == 0


@pytest.mark.more
def test_a_file_that_another_program_has_replaced_at_its_size_is_no_damage(path: Path, pbio: Pbio) -> None:
    with open_writer(other := path.with_name("_other.ffs"), FORM, checksums=False) as writer:
        writer.write(pa.table({"n": range(1, COUNT + 1), "values": [np.ones(1 << 16)] * COUNT}))
    other.replace(path)
    assert read(path) == list(range(1, COUNT + 1))
    assert pbio("verify", path).code == pbio("index", path).code == 0


@pytest.mark.more
def test_verify_opens_a_file_once(path: Path, pbio: Pbio, monkeypatch: pytest.MonkeyPatch) -> None:
    opened: list[str] = []
    open_file = storage_files._open_file
    monkeypatch.setattr(storage_files, "_open_file", lambda name: opened.append(name) or open_file(name))
    assert "checksums: " in pbio("verify", path).out
    assert opened.count(str(path)) == 1
