"""A stream warns where a column of numbers merges the names of folders, or changes one."""

import json

import pyarrow as pa
import pytest

import pbio_spark as pbio
from pbio_spark.tables.files.table import FileTable
from pbio_spark.tables.options.from_python import options_of
from pbio_spark.tables.options.options import Scope


@pytest.mark.parametrize("is_stored", [True, False])
@pytest.mark.parametrize("restarts", [True, False])
def test_folders_of_two_batches_become_one_number(tmp_path, caplog, is_stored, restarts):
    """Spark plans in a process of its own, whose warnings a test cannot see; so this one asks for the offsets."""

    def land(firmware):
        pbio.write(pa.table({"n": [1], "fw": [firmware]}), tmp_path / "logs", mode="append", partitionColumns="fw")

    def start():
        given = {"schemaLocation": str(tmp_path / "schema")} if is_stored else {}
        table = FileTable([str(tmp_path / "logs")], options_of(given, Scope.STREAM, ()))
        schema = table.schema() if is_stored else pa.schema({"n": pa.int64(), "fw": pa.float64()})
        return table.stream(schema, is_projection=not is_stored)

    land("1.1")
    stream = start()
    offset = json.loads(json.dumps(stream.latest_offset(stream.initial_offset(), stream.limits)))
    assert caplog.messages == []
    land("1.10")
    stream = start() if restarts else stream
    stream.latest_offset(offset, stream.limits)
    (warning,) = caplog.messages
    assert "fw=1.1 and fw=1.10" in warning
    assert ("schemaLocation" in warning) == is_stored
