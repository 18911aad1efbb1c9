"""Which tasks a filter leaves: a look at a file without rows, one for the rest of several parts."""

from __future__ import annotations

import os
from pathlib import Path

import pytest
from pyspark.sql.types import IntegerType, StructType

import pbio_spark as pbio
from pbio_spark.base.errors import PbioError
from pbio_spark.spark import reader as reader_module
from pbio_spark.spark.reader import BatchReader
from pbio_spark.storage.version import FileVersion
from pbio_spark.wire import FileWriter
from pbio_spark.wire.indexes.sidecar import read_sidecar, write_sidecar
from tests.spark.files.skipping.made import FORMATS, FS, index
from tests.spark.local import plan

LARGE = [number // 4 for number in range(364, 400)]


@pytest.fixture
def ordered(tmp_path: Path) -> Path:
    """A file of which a filter for large numbers skips all blocks but the last ones."""
    path = tmp_path / "a.ffs"
    with path.open("wb") as file, FileWriter(file) as writer:
        for number in range(400):
            writer.data(FORMATS[3], {"a": number // 4, "s": "x"})
    index(path)
    return path


def reader_of(folder: Path, least: int = 90, **options: object) -> BatchReader:
    given = {"filter": f"{{ return input.a > {least}; }}", "maxPartitionBytes": 2_000, **options}
    return plan(folder, schema=StructType().add("a", IntegerType()), **given)


def test_files_without_rows_share_a_task_and_small_remains_take_one(ordered: Path) -> None:
    for number in range(5):
        with (ordered.parent / f"b{number}.ffs").open("wb") as file, FileWriter(file) as writer:
            for value in range(300):
                writer.data(FORMATS[3], {"a": value % 90, "s": "x"})
        index(ordered.parent / f"b{number}.ffs")
    whole = reader_of(ordered.parent, skipBlocks=False)
    assert len(whole.partitions()) > 20
    few = reader_of(ordered.parent)
    partition, looks = few.partitions()
    splits, _ = partition.value
    assert [(split.file.path, split.start, split.end) for split in splits] == [
        (str(ordered), 0, ordered.stat().st_size)
    ]
    assert splits[0].bytes < ordered.stat().st_size / 5
    assert [(Path(split.file.path).name, split.bytes) for split in looks.value[0]] == [
        (f"b{n}.ffs", 0) for n in range(5)
    ]
    assert list(few.read(looks)) == []
    assert [value for batch in few.read(partition) for value in batch["a"].to_pylist()] == LARGE


def test_where_all_files_are_spared_one_task_notes_them(ordered: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    noted: list[str] = []
    monkeypatch.setattr(reader_module, "note_files", noted.extend)
    reader = reader_of(ordered, 500, maxPartitionBytes=1_000)
    (partition,) = reader.partitions()
    assert list(reader.read(partition)) == []
    assert noted == [str(ordered)]


@pytest.mark.parametrize("records", [400, 500], ids=["same size", "larger"])
def test_a_spared_file_that_is_replaced_gives_what_it_gives_without_skipping(ordered: Path, records: int) -> None:
    readers = [reader_of(ordered, 100, maxPartitionBytes=1 << 20, skipBlocks=skips) for skips in (True, False)]
    with FileWriter(other := ordered.with_name("other")) as writer:
        for _ in range(records):
            writer.data(FORMATS[3], {"a": 101, "s": "x"})
    other.replace(ordered)
    for reader in readers:
        (partition,) = reader.partitions()
        if records == 400:
            assert sum(batch.num_rows for batch in reader.read(partition)) == 400
        else:
            with pytest.raises(PbioError, match="PBIO_FILE_CHANGED"):
                list(reader.read(partition))


def test_a_spared_file_with_checksums_is_compared_all_the_same(ordered: Path) -> None:
    stat = ordered.stat()
    known = read_sidecar(FS, str(ordered), FileVersion.of_stat(stat))
    assert known is not None
    with ordered.open("rb") as source:
        write_sidecar(FS, str(ordered), known.with_sums(source))
    content = bytearray(ordered.read_bytes())
    content[known.points[len(known.points) // 2].offset - 100] ^= 1
    ordered.write_bytes(content)
    os.utime(ordered, ns=(stat.st_atime_ns, stat.st_mtime_ns))
    with pytest.raises(PbioError, match=r"PBIO_CHECKSUM.*checksum"):
        pbio.read_arrow(str(ordered), filter="{ return input.a > 500; }")
