"""Nulls without options, intervals, untyped nulls, comments, and the lag of streams; without a JVM."""

import json
from datetime import timedelta

import pyarrow as pa
import pytest
from pyspark.sql.types import StructType, VariantType

import pbio_spark as pb
from pbio_spark.spark.bp5 import Bp5DataSource
from tests.connectors.bp5.made import make
from tests.spark import by_hand, local


def numbers(*values, **more):
    return pa.record_batch({"n": pa.array(values, pa.int64()), **more})


def contents(folder):
    return [path.read_bytes() for path in sorted(folder.rglob("*.ffs"))]


def write(folder, *batches, **options):
    """Two tasks, each with all the batches."""
    writer = local.source(folder, **options).writer(StructType().add("n", "long").add("k", "string"), False)
    writer.commit([by_hand.task(writer, number, batches, {}) for number in range(2)])


@pytest.mark.more
@pytest.mark.parametrize("options", [{}, {"index": "ffs"}, {"checksums": True, "maxRecordsPerFile": 2}])
def test_files_get_masks_from_the_first_null_on(tmp_path, caplog, options):
    first, *later = (numbers(*values, k=["a", "b"]) for values in ([1, 2], [None, 4], [5, 6]))
    options = {"partitionColumns": "k", **options}
    write(tmp_path / "plain", first, **options)
    write(tmp_path / "refuse", first, nulls="refuse", **options)
    assert (contents(tmp_path / "plain"), caplog.text) == (contents(tmp_path / "refuse"), "")
    write(tmp_path / "mixed", first, *later, **options)
    assert caplog.text == ""
    assert set(contents(tmp_path / "plain")) < set(contents(tmp_path / "mixed"))
    assert [row["n"] for row in local.load(tmp_path / "mixed")] == [1, None, 5] * 2 + [2, 4, 6] * 2
    for text, wanted in (("n IS NULL", [None] * 2), ("n = 0", []), ("n > 5", [6] * 2)):
        assert pb.read_arrow(tmp_path / "mixed", predicate=text)["n"].to_pylist() == wanted


def test_a_null_in_the_first_batch_leaves_one_format_as_with_masks(tmp_path):
    by_hand.save(tmp_path / "default", numbers(1, None))
    by_hand.save(tmp_path / "mask", numbers(1, None), nulls="mask")
    assert contents(tmp_path / "default") == contents(tmp_path / "mask")


@pytest.mark.parametrize("options", [{"nulls": "refuse"}, {"writeFormat": '{"r": {"n": "long"}}'}])
def test_options_that_decide_the_format_still_refuse_nulls(tmp_path, options):
    with pytest.raises(pb.PbioError, match="PBIO_CANNOT_BE_NULL"):
        by_hand.save(tmp_path, numbers(1, None), **options)


@pytest.mark.more
def test_untyped_nulls_take_the_type_of_another_version(tmp_path):
    by_hand.save(tmp_path, numbers(1, x=pa.nulls(1), v=pa.array([[None]], pa.list_(pa.null()))))
    by_hand.save(tmp_path, numbers(2, x=[0.5], v=[[7]]), nulls="mask")
    wanted = [{"n": 1, "x": None, "v": [None]}, {"n": 2, "x": 0.5, "v": [7]}]
    assert sorted(local.load(tmp_path), key=lambda row: row["n"]) == wanted


@pytest.mark.more
def test_intervals_and_untyped_nulls_in_python_and_json(tmp_path, pbio):
    rows = [{"n": 1, "span": -timedelta(1, 2, 3), "nothing": None}]
    space = pb.ChannelSpace.create(tmp_path / "space")
    channel = space.create_channel("c", pa.Table.from_pylist(rows).schema)
    by_hand.save(tmp_path / "files", pa.RecordBatch.from_pylist(rows))
    assert list(pb.read(tmp_path / "files")) == rows
    assert pbio("convert", tmp_path / "files", "-o", tmp_path / "rows.jsonl").code == 0
    channel.submit([*rows, json.loads((tmp_path / "rows.jsonl").read_text())])
    assert [event.values for event in channel.subscribe(start="earliest").events()] == rows * 2
    for bad in ({"span": 5}, {"span": "PT0.0000001S"}, {"span": timedelta.max}, {"nothing": 0}):
        with pytest.raises(pb.PbioError, match="PBIO_BAD_VALUE"):
            channel.submit(rows[0] | bad)


def test_a_comment_does_not_change_the_type_of_a_channel(tmp_path):
    def schema(**metadata):
        return StructType().add("n", "long", metadata=metadata)

    space = pb.ChannelSpace.create(tmp_path)
    space.create_channel("c", schema(comment="first"))
    for number, other in enumerate((schema(), schema(comment="second"))):
        space.create_channel("c", other, exist_ok=True)
        writer = local.source(tmp_path, channel="c").writer(other, False)
        writer.commit([by_hand.run_task(writer, 0, numbers(number))])
    columns = local.source(tmp_path, channel="c").schema()
    assert (columns.simpleString(), columns["n"].metadata["comment"]) == ("struct<n:bigint>", "first")
    assert local.load(tmp_path, channel="c") == [{"n": 0}, {"n": 1}]


def test_variant_is_refused_by_its_name(tmp_path):
    schema = StructType().add("part", StructType().add("v", VariantType()))
    with pytest.raises(pb.PbioError, match=r"(?s)PBIO_UNSUPPORTED_TYPE.* variant .*\$\.part\.v.*to_json"):
        local.source(tmp_path).writer(schema, False)


def ends_and_latest(source):
    reader = source.streamReader(StructType().add("n", "long"))
    end = reader.initialOffset()
    for _ in range(3):
        end = local.next_offset(reader, end)
        yield end, reader.reportLatestOffset()


@pytest.mark.triggers
def test_a_stream_of_files_counts_what_is_unread(tmp_path):
    by_hand.save(tmp_path, numbers(1, 2), maxRecordsPerFile=1)
    (first, ahead), *later = ends_and_latest(local.source(tmp_path, maxFilesPerTrigger=1))
    assert ahead == first | {"unread": {"files": 1, "bytes": len(contents(tmp_path)[0])}}
    assert all(end == latest for end, latest in later)


@pytest.mark.triggers
def test_a_stream_of_bp5_reports_the_last_step(tmp_path):
    make(tmp_path / "a.bp", [{"n": 1}, {"n": 2}])
    source = Bp5DataSource(type(local.source(tmp_path).options)(path=str(tmp_path), maxStepsPerTrigger="1"))
    (first, ahead), (second, latest), idle = ends_and_latest(source)
    assert first != ahead == second == latest
    assert idle == (second, second)
