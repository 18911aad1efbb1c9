"""The option `transforms` takes the path of a JSON file in each way of reading."""

import json

import pyarrow as pa
import pytest

import pbio_spark as pb
from tests.spark.channels.query import Query


@pytest.fixture
def trips(tmp_path):
    (tmp_path / "trips").mkdir()
    pb.write(pa.table({"fare": [2.5]}), tmp_path / "trips" / "1.ffs", formatName="r")
    pb.write(pa.table({"cents": [700.0]}), tmp_path / "trips" / "2.ffs", formatName="r")
    return tmp_path / "trips"


@pytest.fixture
def saved(tmp_path):
    path = tmp_path / "steps.json"
    path.write_text(json.dumps([{"changes": {"fare": "cents / 100"}}], indent=1), encoding="utf-8-sig")
    return path


@pytest.mark.parametrize("spell", [str, lambda path: path, lambda path: path.as_uri()])
def test_python_reads_the_file(trips, saved, spell):
    assert [row["fare"] for row in pb.read(trips, transforms=spell(saved))] == [2.5, 7]
    assert "fare = cents / 100" in {row["formula"] for row in pb.describe(trips, transforms=spell(saved)).changes}


def test_a_scan_and_a_stream_keep_what_the_file_had(trips, saved):
    scan, query = pb.scan(trips, transforms=saved), Query(trips, schemaInference=True, transforms=str(saved))
    saved.unlink()
    assert scan.to_pandas()["fare"].tolist() == [row["fare"] for row in query.batch()] == [2.5, 7]


@pytest.mark.more
def test_spark_reads_the_file(spark, trips, saved, tmp_path):
    frame = spark.read.format("pbio").load(str(trips), transforms=saved)
    assert sorted(row.fare for row in frame.collect()) == [2.5, 7]
    rows = []
    stream = spark.readStream.format("pbio").schema("fare DOUBLE").load(str(trips), transforms=str(saved))
    writer = stream.writeStream.foreachBatch(lambda batch, _: rows.extend(batch.collect()))
    query = writer.option("checkpointLocation", str(tmp_path / "checkpoint")).start()
    try:
        query.processAllAvailable()
        saved.unlink()
        pb.write(pa.table({"cents": [900.0]}), trips / "3.ffs", formatName="r")
        query.processAllAvailable()
    finally:
        query.stop()
    assert sorted(row.fare for row in rows) == [2.5, 7, 9]


@pytest.mark.parametrize("content", [None, b"", b'{"changes": {}}', b"[{", b'[{"change": {}}]', b"\xff\x00\x01"])
def test_a_missing_or_wrong_file_is_a_bad_option(trips, tmp_path, content):
    if content is not None:
        (tmp_path / "steps.json").write_bytes(content)
    with pytest.raises(pb.PbioError, match="PBIO_BAD_OPTION"):
        pb.scan(trips, transforms=tmp_path / "steps.json")
