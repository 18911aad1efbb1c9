"""A schema without units is told when its other columns have chosen one."""

import pyarrow as pa
import pytest
from pyspark.sql.types import StructType

import pbio_spark as pbio
from tests.spark.channels.query import Query, columns

ID, DIST, STOPS, DRV = ("id", pa.int64()), ("dist", pa.float64()), ("stops", pa.int32()), ("drv", pa.string())
IN_METRES = StructType().add("id", "long").add("dist", "double", metadata={"units": "m"})


def dist_in(unit):
    return {"type": "float64", "units": unit}


def write(path, type_, row):
    with pbio.open_writer(path, type_) as writer:
        writer.write(row)


V1 = {"trip": {"id": "int64", "drv": "string", "dist": dist_in("km")}}
FIELDS = {"id": "int64", "driver": "string", "dist": dist_in("m"), "stops": "int32"}
V2 = pbio.evolve(V1, {"trip": FIELDS}, changes={"drv": "driver"})
V3 = pbio.evolve(V2, {"trip": {**FIELDS, "dist": dist_in("cm"), "toll": "float64"}}, changes={})
ROW1, ROW2 = {"id": 1, "drv": "a", "dist": 2.0}, {"id": 2, "driver": "b", "dist": 500.0, "stops": 1}
ROW3 = {**ROW2, "id": 3, "dist": 25000.0, "toll": 0.5}


@pytest.fixture
def folder(tmp_path):
    write(tmp_path / "1.ffs", V1, ROW1)
    write(tmp_path / "2.ffs", V2, ROW2)
    return tmp_path


def conversions(caplog):
    prefix = "[PBIO_TWO_MEANINGS] "
    doubts = (message.removeprefix(prefix) for message in caplog.messages if message.startswith(prefix))
    return [doubt.partition(", a")[0] for doubt in doubts]


TWO_UNITS = "the column 'dist' is in km in trip@1 and in m in trip@2"


@pytest.mark.parametrize(
    ("fields", "options", "values", "is_in_doubt"),
    [
        ([ID, DIST], {}, [2.0, 0.5], True),
        ([ID, DIST, STOPS], {}, [2000.0, 500.0], True),
        ([ID, DIST, DRV], {}, [2.0, 0.5], True),
        ([ID, pa.field(*DIST, metadata={"units": "km"}), STOPS], {}, [2.0, 0.5], False),
        ([ID, DIST], {"readerFormat": "latest"}, [2000.0, 500.0], True),
        ([ID, DIST], {"readerFormat": "trip@2"}, [2000.0, 500.0], False),
        (None, {}, [2.0, 0.5], True),
    ],
)
def test_only_a_unit_that_nobody_chose_is_named(folder, caplog, fields, options, values, is_in_doubt):
    table = pbio.read_arrow(folder, schema=fields and pa.schema(fields), **options)
    assert table["dist"].to_pylist() == values
    assert conversions(caplog) == [TWO_UNITS] * is_in_doubt


def test_a_stream_is_told_once(folder, caplog):
    query = Query(folder, schema=columns(ID, DIST))
    assert sorted(row["dist"] for row in query.batch()) == [0.5, 2.0]
    write(folder / "3.ffs", V2, {"id": 3, "driver": "c", "dist": 250.0, "stops": 0})
    assert [row["dist"] for row in query.batch()] == [0.25]
    assert conversions(caplog) == ["the column 'dist' is converted from 'm' to 'km'"]


def test_a_restart_keeps_the_unit_and_names_it_again(folder, caplog):
    query = Query(folder, schema=columns(ID, DIST))
    query.batches()
    write(folder / "3.ffs", V2, {"id": 3, "driver": "c", "dist": 250.0, "stops": 0})
    caplog.clear()
    restarted = Query(folder, query.offset, schema=columns(ID, DIST, STOPS))
    assert restarted.batch() == [{"id": 3, "dist": 0.25, "stops": 0}]
    assert conversions(caplog) == ["the column 'dist' is converted from 'm' to 'km'"]


def test_a_column_with_three_units_is_one_doubt(folder, caplog):
    write(folder / "3.ffs", V3, ROW3)
    assert pbio.read_arrow(folder, schema=pa.schema([ID, DIST]))["dist"].to_pylist() == [2.0, 0.5, 0.25]
    assert conversions(caplog) == [TWO_UNITS]
    assert '{"units": "km"}' in caplog.text


def test_the_columns_of_a_version_keep_its_unit_when_only_its_history_remains(tmp_path, caplog):
    write(tmp_path / "3.ffs", V3, ROW3)
    of_v2 = pa.schema([ID, ("driver", pa.string()), DIST, STOPS])
    assert pbio.read_arrow(tmp_path, schema=of_v2).to_pylist() == [{**ROW2, "id": 3, "dist": 250.0}]
    assert pbio.read_arrow(tmp_path, schema=pa.schema([ID, DIST]))["dist"].to_pylist() == [25000.0]
    assert len(conversions(caplog)) == 2


def test_the_unit_of_a_channel_is_named(tmp_path, caplog):
    space = pbio.ChannelSpace.create(tmp_path)
    space.create_channel("trips", V1).submit(ROW1)
    space.evolve_channel("trips", V2)
    assert pbio.read_arrow(tmp_path, channel="trips", schema=pa.schema([ID, DIST]))["dist"].to_pylist() == [2000.0]
    assert conversions(caplog) == [TWO_UNITS]


@pytest.mark.parametrize("change", [{"schema": IN_METRES}, {"schema": columns(ID, DIST), "readerFormat": "latest"}])
def test_a_restart_that_asks_for_another_unit_is_told_once(folder, caplog, change):
    query = Query(folder, schema=columns(ID, DIST))
    query.batches()
    restarted = Query(folder, query.offset, **change)
    for name in ("3.ffs", "4.ffs"):
        write(folder / name, V1, ROW1)
        assert restarted.batch() == [{"id": 1, "dist": 2000.0}]
    assert caplog.text.count("'dist' has been in 'km' in this stream") == 1


@pytest.mark.parametrize("options", [{}, {"readerFormat": "trip@2"}])
def test_a_failed_batch_is_read_with_a_transform_that_has_come_since(tmp_path, options):
    write(tmp_path / "1.ffs", V1, ROW1)
    query = Query(tmp_path, schema=IN_METRES)
    end = query.end()
    for run in (query, Query(tmp_path, query.offset, IN_METRES)):
        with pytest.raises(pbio.PbioError, match="PBIO_INCOMPATIBLE_TYPE"):
            run.tasks(end)
    write(tmp_path / "2.ffs", V2, ROW2)
    restarted = Query(tmp_path, query.offset, IN_METRES, **options)
    assert restarted.tasks(end) == [[{"id": 1, "dist": 2000.0}]]
    restarted.offset = end
    assert restarted.batch() == [{"id": 2, "dist": 500.0}]
