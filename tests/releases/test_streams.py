"""Streams continue from the checkpoints of each release: every row arrives once."""

import json
import shutil

import pytest
from typer.testing import CliRunner

import pbio_spark as pbio
from pbio_spark.cli import app
from tests.releases.conftest import since
from tests.releases.reading import COLUMNS, numbers, offset
from tests.releases.store import (
    LATER,
    PLAIN_DEPTH,
    append,
    copy_racks,
    copy_stream,
    copy_to_folder,
    feed,
    in_unit,
    store_forgotten,
    store_receipt,
    store_schema,
    store_senders,
    store_union,
)
from tests.spark.ingest.job import Job
from tests.spark.local import RUNS_AFTER_A_CRASH, next_offset, source


def batch(root, start, end=None, **options):
    """The rows and the end of a batch of a query that has just started: one that is repeated, or else a new one."""
    reader = source(root / "folder", onNewFormat="fail", **options).streamReader(COLUMNS)
    end = end or next_offset(reader, start)
    rows = [row for part in reader.partitions(start, end) for rows in reader.read(part) for row in rows.to_pylist()]
    assert {row["day"] for row in rows} <= {1}
    return sorted(row["n"] for row in rows), end


@pytest.mark.more
@pytest.mark.release_cases("0.10.0", "1.0.0", "1.1.0", "1.2.0", "1.5.0", "1.6.0")
def test_queries_that_died_in_a_batch_continue(root, spark):
    streams = [path.name for path in (root / "checkpoints").iterdir()]
    assert {"folder", "channel"} <= set(streams)
    for stream in streams:
        (root / "checkpoints" / stream / "commits/1").unlink()
        feed(root, stream, 4, 5)
        for _ in range(RUNS_AFTER_A_CRASH):
            copy_stream(spark, root, stream)
        assert sorted(numbers(root / "sink", stream)) == [0, 1, 2, 3, 4, 5]


@pytest.mark.more
@since("1.0", store_receipt)
@pytest.mark.release_cases("1.[1-6].0")
def test_the_receipt_keeps_a_repeated_batch_out_of_its_folder(spark, root):
    (root / "sinking/checkpoint/commits/1").unlink()
    (root / "sinking/checkpoint/commits/.1.crc").unlink(missing_ok=True)
    append(root / "unsunk/a.ffs", 4, 5)
    for _ in range(RUNS_AFTER_A_CRASH):
        copy_to_folder(spark, root)
    assert sorted(row["n"] for row in pbio.read(root / "sunk")) == [0, 1, 2, 3, 4, 5]


@pytest.mark.more
@pytest.mark.parametrize("name", ["a.ffs", "rotated.ffs"])
def test_a_file_continues_under_any_name(root, name):
    path = (root / "folder/day=1/a.ffs").rename(root / "folder/day=1" / name)
    assert batch(root, offset(root, 1))[0] == []
    append(path, 4)
    feed(root, "folder", 5, 6, 7, 8, 9)
    assert batch(root, offset(root, 0), offset(root, 1))[0] == [2, 3]
    rows, end = batch(root, offset(root, 1))
    assert rows == [4, 5, 6, 7, 8, 9]
    append(path, 10)
    assert batch(root, end)[0] == [10]


@pytest.mark.more
@pytest.mark.parametrize("is_indexed", [False, True])
def test_digests_of_earlier_releases_go_on_beside_stored_ones(root, is_indexed):
    folder = root / "folder/day=1"
    append(folder / "a.ffs", 4)
    shutil.copy(folder / "a.ffs", folder / "b.ffs")
    (folder / "a.ffs").unlink()
    feed(root, "folder", 5)
    if is_indexed:
        assert CliRunner().invoke(app, ["index", str(root / "folder")]).exit_code == 0
    rows, end = batch(root, offset(root, 1))
    assert rows == [4, 5]
    for name in ("a.ffs", "b.ffs"):
        shutil.copy(folder / name, folder / f"moved-{name}")
        (folder / name).unlink()
    append(folder / "moved-b.ffs", 6)
    assert batch(root, end)[0] == [6]


@pytest.mark.more
def test_another_file_of_the_same_name_is_read_from_its_start(root):
    (root / "folder/day=1/a.ffs").unlink()
    feed(root, "folder", 5, 6, 7, 8, 9)
    rows, end = batch(root, offset(root, 1))
    assert (rows, batch(root, end)[0]) == ([5, 6, 7, 8, 9], [])


@pytest.mark.more
def test_rows_of_an_unfinished_batch_are_not_lost_in_silence(root):
    (root / "folder/day=1/a.ffs").unlink()
    with pytest.raises(pbio.PbioError, match="PBIO_ROWS_GONE"):
        batch(root, offset(root, 0), offset(root, 1))
    assert batch(root, offset(root, 0), offset(root, 1), ignoreMissingFiles=True)[0] == []


@pytest.mark.parametrize("release", ["0.1.0"])
def test_the_copied_entry_of_a_vanished_file_is_not_part_of_a_batch(root):
    start = offset(root, 1)
    end = start | {"watermark": start["watermark"] + 1}
    assert batch(root, start, end)[0] == []
    (root / "folder/day=1/a.ffs").unlink()
    assert batch(root, start, end)[0] == []


@pytest.mark.parametrize("release", ["0.1.0"])
def test_a_checkpoint_is_not_migrated_without_its_folder(root):
    (root / "folder").rename(root / "unmounted")
    with pytest.raises(pbio.PbioError, match="PBIO_PATH_NOT_FOUND"):
        batch(root, offset(root, 1), ignoreMissingFiles=True)


@pytest.mark.more
@since("1.3", store_schema)
def test_a_stored_schema_keeps_its_columns(root):
    job = Job(root / "landing", schemaLocation=root / "schema")
    job.land(LATER, {"tenths": 21, "site": "roof"})
    assert job.run() == [{"n": 2, "site": "roof", "tenths": 21}]


@pytest.mark.triggers
@since("1.8", store_forgotten)
def test_a_forgotten_file_is_still_known(root):
    append(root / "moved/1.ffs", 1)
    stream = source(root / "moved", schemaLocation=root / "moved-schema", strict="all")
    with pytest.raises(pbio.PbioError, match="PBIO_READ_AGAIN"):
        next_offset(stream.streamReader(stream.schema()), json.loads((root / "moved-offset.json").read_text()))


@pytest.mark.more  # its example takes a run of a query to store
@since("1.4", store_senders)
def test_a_sender_keeps_its_column_of_a_stored_schema(spark, root):
    job = Job(root / "depths", schemaLocation=root / "depth-schema")
    job.land(PLAIN_DEPTH, {"depth": 2.0})
    assert job.run() == [{"depth": 2.0, "depth_2": None}]


@pytest.mark.more  # its example takes a run of a query to store
@since("1.4", store_union)
@pytest.mark.release_cases("1.[5-6].0")
def test_a_column_of_several_channels_keeps_its_unit_when_they_are_replaced(spark, root):
    space = pbio.ChannelSpace.open(root / "racks")
    for name in ("rack-1", "rack-2"):
        space.drop_channel(name)
    space.create_channel("rack-3", pbio.evolve(in_unit("km"), in_unit("m"), changes={})).submit({"depth": 500.0})
    copy_racks(spark, root)
    assert sorted(row["depth"] for row in pbio.read(root / "merged")) == [0.5, 1.0, 1.0]


@pytest.mark.more
def test_a_checkpoint_continues_with_a_stored_schema(root):
    job = Job(root / "folder", schemaLocation=root / "new schema")
    job.done = offset(root, 1)
    feed(root, "folder", 4)
    assert job.run() == [{"n": 4, "site": "s4", "day": 1}]
