"""A stream stops where a column of numbers would merge the names of folders, or change a written text."""

import json

import pyarrow as pa
import pytest

import pbio_spark as pbio
from pbio_spark.tables.files.table import FileTable
from pbio_spark.tables.options.from_python import options_of
from pbio_spark.tables.options.options import Scope
from tests.tables.frames.test_rewrite import land


def start(folder, is_stored):
    given = {"schemaLocation": str(folder / "schema")} if is_stored else {}
    table = FileTable([str(folder / "logs")], options_of(given, Scope.STREAM, ()))
    schema = table.schema() if is_stored else pa.schema({"n": pa.int64(), "fw": pa.float64()})
    return table.stream(schema, is_projection=not is_stored)


def advance(stream, offset):
    end = json.loads(json.dumps(stream.latest_offset(offset, stream.limits)))
    return end, [fw for task in stream.tasks(offset, end) for batch in task() for fw in batch["fw"].to_pylist()]


def store_as_text(folder):
    last = max(path for path in (folder / "schema").iterdir() if path.is_file())
    last.write_text(last.read_text().replace('"double"', '"string"'))


@pytest.mark.parametrize("is_stored", [True, False])
def test_folders_of_two_batches_do_not_become_one_number(tmp_path, caplog, is_stored):
    land(tmp_path, "logs/fw=1.1", 1)
    stream = start(tmp_path, is_stored)
    offset, _ = advance(stream, stream.initial_offset())
    land(tmp_path, "logs/fw=1.10", 2)
    for run in (stream, start(tmp_path, is_stored)):
        with pytest.raises(pbio.PbioError, match="PBIO_BAD_PARTITIONS") as caught:
            advance(run, offset)
        assert ("schemaLocation" in caught.value.hint) == is_stored
    if is_stored:
        store_as_text(tmp_path)
        assert advance(start(tmp_path, is_stored), offset)[1] == ["1.10"]
    assert caplog.messages == []


def test_a_written_text_arrives_as_text(tmp_path, caplog):
    def write(firmware):
        pbio.write(pa.table({"n": [1], "fw": [firmware]}), tmp_path / "logs", mode="append", partitionColumns="fw")

    write("1.1")
    stream = start(tmp_path, is_stored=True)
    offset, first = advance(stream, stream.initial_offset())
    write("1.10")
    assert (first, advance(stream, offset)[1], caplog.messages) == (["1.1"], ["1.10"], [])


def test_a_written_text_does_not_enter_a_stored_column_of_numbers(tmp_path):
    land(tmp_path, "logs/fw=1.5", 1)
    stream = start(tmp_path, is_stored=True)
    offset, _ = advance(stream, stream.initial_offset())
    pbio.write(pa.table({"n": [2], "fw": ["2.10"]}), tmp_path / "logs", mode="append", partitionColumns="fw")
    with pytest.raises(pbio.PbioError, match="PBIO_BAD_PARTITIONS"):
        advance(stream, offset)
    store_as_text(tmp_path)
    assert advance(start(tmp_path, is_stored=True), offset)[1] == ["2.10"]
