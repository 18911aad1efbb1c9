"""A schema without units is told when its other columns have chosen one."""

import pyarrow as pa
import pytest

import pbio_spark as pbio
from tests.spark.channels.query import Query, columns

ID, DIST, STOPS, DRV = ("id", pa.int64()), ("dist", pa.float64()), ("stops", pa.int32()), ("drv", pa.string())


@pytest.fixture
def folder(tmp_path):
    v1 = {"trip": {"id": "int64", "drv": "string", "dist": {"type": "float64", "units": "km"}}}
    v2 = {"trip": {"id": "int64", "driver": "string", "dist": {"type": "float64", "units": "m"}, "stops": "int32"}}
    with pbio.open_writer(tmp_path / "1.ffs", v1) as writer:
        writer.write({"id": 1, "drv": "a", "dist": 2.0})
    with pbio.open_writer(tmp_path / "2.ffs", pbio.evolve(v1, v2, changes={"drv": "driver"})) as writer:
        writer.write({"id": 2, "driver": "b", "dist": 500.0, "stops": 1})
    return tmp_path


def conversions(caplog):
    return [message.partition(", the unit")[0] for message in caplog.messages if "is converted" in message]


@pytest.mark.parametrize(
    ("fields", "options", "values", "units"),
    [
        ([ID, DIST], {}, [2.0, 0.5], "'m' to 'km'"),
        ([ID, DIST, STOPS], {}, [2000.0, 500.0], "'km' to 'm'"),
        ([ID, DIST, DRV], {}, [2.0, 0.5], None),
        ([ID, pa.field(*DIST, metadata={"units": "km"}), STOPS], {}, [2.0, 0.5], None),
        ([ID, DIST], {"readerFormat": "latest"}, [2000.0, 500.0], None),
        (None, {}, [2.0, 0.5], None),
    ],
)
def test_only_a_unit_that_nobody_chose_is_named(folder, caplog, fields, options, values, units):
    table = pbio.read_arrow(folder, schema=fields and pa.schema(fields), **options)
    assert table["dist"].to_pylist() == values
    assert conversions(caplog) == ([f"the column 'dist' is converted from {units}"] if units else [])


def test_a_stream_is_told_once(folder, caplog):
    query = Query(folder, schema=columns(ID, DIST))
    assert sorted(row["dist"] for row in query.batch()) == [0.5, 2.0]
    with pbio.open_writer(folder / "3.ffs", pbio.read_formats(folder / "2.ffs")[0]) as writer:
        writer.write({"id": 3, "driver": "c", "dist": 250.0, "stops": 0})
    assert [row["dist"] for row in query.batch()] == [0.25]
    assert conversions(caplog) == ["the column 'dist' is converted from 'm' to 'km'"]
