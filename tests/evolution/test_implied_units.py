"""A batch refuses a unit that nobody has chosen. A stream keeps that of its first batch."""

import pyarrow as pa
import pytest
from pyspark.sql.types import StructType

import pbio_spark as pbio
from tests.evolution.refusals import refused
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


TWO_UNITS = "the column 'dist' is in km in trip@1 and in m in trip@2"


@pytest.mark.parametrize(
    ("fields", "options"),
    [
        ([ID, DIST], {}),
        ([ID, DIST, STOPS], {}),
        ([ID, DIST, DRV], {}),
        ([ID, DIST], {"readerFormat": "latest"}),
        (None, {}),
    ],
)
def test_a_unit_that_nobody_chose_is_refused(folder, fields, options):
    assert TWO_UNITS in refused("PBIO_TWO_MEANINGS", folder, schema=fields and pa.schema(fields), **options).reason


@pytest.mark.parametrize(
    ("fields", "options", "values"),
    [
        ([ID, pa.field(*DIST, metadata={"units": "km"}), STOPS], {}, [2.0, 0.5]),
        ([ID, DIST], {"readerFormat": "trip@2"}, [2000.0, 500.0]),
    ],
)
def test_a_unit_or_a_version_settles_it(folder, caplog, fields, options, values):
    assert pbio.read_arrow(folder, schema=pa.schema(fields), **options)["dist"].to_pylist() == values
    assert not caplog.text


def test_a_stream_keeps_the_unit_of_its_first_batch_across_a_restart(folder, caplog):
    query = Query(folder, schema=columns(ID, DIST), onNewFormat="ignore")
    assert sorted(row["dist"] for row in query.batch()) == [0.5, 2.0]
    write(folder / "3.ffs", V2, {"id": 3, "driver": "c", "dist": 250.0, "stops": 0})
    assert [row["dist"] for row in query.batch()] == [0.25]
    write(folder / "4.ffs", V2, {"id": 4, "driver": "c", "dist": 250.0, "stops": 0})
    restarted = Query(folder, query.offset, schema=columns(ID, DIST, STOPS))
    assert restarted.batch() == [{"id": 4, "dist": 0.25, "stops": 0}]
    assert not caplog.text


def test_the_hint_for_a_schema_offers_its_metadata_too(folder):
    write(folder / "3.ffs", V3, ROW3)
    assert '{"units": "km"}' in refused("PBIO_TWO_MEANINGS", folder, schema=pa.schema([ID, DIST])).hint
    stated = pa.schema([ID, pa.field(*DIST, metadata={"units": "km"})])
    assert pbio.read_arrow(folder, schema=stated)["dist"].to_pylist() == [2.0, 0.5, 0.25]


def test_a_schema_is_refused_also_when_only_the_history_has_the_other_unit(tmp_path):
    write(tmp_path / "3.ffs", V3, ROW3)
    for fields in ([ID, ("driver", pa.string()), DIST, STOPS], [ID, DIST]):
        refused("PBIO_TWO_MEANINGS", tmp_path, schema=pa.schema(fields))


def test_a_channel_does_not_choose_the_unit_of_a_schema(tmp_path):
    space = pbio.ChannelSpace.create(tmp_path)
    space.create_channel("trips", V1).submit(ROW1)
    space.evolve_channel("trips", V2)
    assert TWO_UNITS in refused("PBIO_TWO_MEANINGS", tmp_path, channel="trips", schema=pa.schema([ID, DIST])).reason


@pytest.mark.parametrize("change", [{"schema": IN_METRES}, {"schema": columns(ID, DIST), "readerFormat": "latest"}])
def test_a_restart_that_asks_for_another_unit_is_refused_each_time(folder, change):
    query = Query(folder, schema=columns(ID, DIST))
    query.batches()
    write(folder / "3.ffs", V1, ROW1 | {"id": 3})
    for strict in ("true", "false"):
        with pytest.raises(pbio.PbioError, match=r"PBIO_MEANING_CHANGED.*'dist' has been in 'km' in this stream"):
            Query(folder, query.offset, strict=strict, **change).batch()
    assert Query(folder, query.offset, schema=columns(ID, DIST)).batch() == [{"id": 3, "dist": 2.0}]


def test_a_failed_batch_is_read_with_a_transform_that_has_come_since(tmp_path):
    write(tmp_path / "1.ffs", V1, ROW1)
    query = Query(tmp_path, schema=IN_METRES)
    end = query.end()
    for run in (query, Query(tmp_path, query.offset, IN_METRES)):
        with pytest.raises(pbio.PbioError, match="PBIO_INCOMPATIBLE_TYPE"):
            run.tasks(end)
    write(tmp_path / "2.ffs", V2, ROW2)
    restarted = Query(tmp_path, query.offset, IN_METRES)
    assert restarted.tasks(end) == [[{"id": 1, "dist": 2000.0}]]
    restarted.offset = end
    assert restarted.batch() == [{"id": 2, "dist": 500.0}]
