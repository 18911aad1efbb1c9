"""A stream restarts after the type of its channel has evolved: no column changes its meaning unasked."""

import pyarrow as pa
import pytest
from pyspark.errors import StreamingQueryException
from pyspark.sql.functions import udf
from pyspark.sql.types import StructType

import pbio_spark as pbio
from tests.channels.sensors import V1, V2, V3, row
from tests.spark.channels.query import Query, columns
from tests.spark.channels.streams.published import EARLIEST

N, TEMP = ("n", pa.int64()), ("temp", pa.float64())
TEMPS, SENSORS = columns(N, TEMP), {"channel": "sensors", **EARLIEST}
FAHRENHEIT, CELSIUS = pytest.approx(212), pytest.approx(100)


@pytest.fixture
def sensors(space):
    return space.create_channel("sensors", V1)


def submit_both(channel):
    channel.submit(row(1, 1), format=V1)
    channel.submit(row(2, 2), format=V2)


def temps(query):
    return [event["temp"] for event in query.batch()]


@pytest.mark.parametrize("options", [SENSORS, {"channelPattern": "sens.*", **EARLIEST}])
def test_named_columns_keep_their_unit(space, sensors, options):
    offset = Query(space, schema=TEMPS, **options).offset
    for version in (V2, V3):
        submit_both(space.evolve_channel("sensors", version))
        restarted = Query(space, offset, TEMPS, **options)
        assert temps(restarted) == [FAHRENHEIT] * 2
        assert restarted.batch() is None
        offset = restarted.offset


def test_a_stream_that_began_with_a_later_type_keeps_that(space, sensors):
    space.evolve_channel(sensors, V2)
    query = Query(space, schema=TEMPS, **SENSORS)
    kelvin = {
        "sensor": {"n": "int64", "humidity": "float64", "temp": {"type": "float64", "units": "K"}, "site": "string"}
    }
    submit_both(space.evolve_channel("sensors", pbio.evolve(V2, kelvin, changes={})))
    assert temps(Query(space, query.offset, TEMPS, **SENSORS)) == temps(query) == [CELSIUS] * 2


def test_a_meaning_without_a_unit_is_kept(space):
    euros = pbio.Format.of({"sale": {"price": "float64"}})
    cents = pbio.evolve(euros, {"sale": {"price": "float64", "shop": "string"}}, changes={"price": "price / 100"})
    space.create_channel("sales", euros)
    prices = columns(("price", pa.float64()))
    offset = Query(space, schema=prices, channel="sales").offset
    space.evolve_channel("sales", cents).submit({"price": 250.0, "shop": "north"})
    assert Query(space, offset, prices, channel="sales").batch() == [{"price": 2.5}]


def test_columns_of_the_later_type_are_filled_beside_a_kept_unit(space, sensors):
    offset = Query(space, schema=TEMPS, **SENSORS).offset
    submit_both(space.evolve_channel(sensors, V2))
    wider = columns(N, ("humidity", pa.float64()), TEMP, ("site", pa.string()))
    expected = [{**row(2, 1, None), "temp": FAHRENHEIT}, {**row(2, 2), "temp": FAHRENHEIT}]
    assert Query(space, offset, wider, **SENSORS).batch() == expected


def test_a_stated_unit_must_be_the_one_that_the_stream_has_had(space, sensors):
    offset = Query(space, schema=TEMPS, **SENSORS).offset
    submit_both(space.evolve_channel(sensors, V2))
    in_f, in_c = (StructType().add("temp", "double", metadata={"units": unit}) for unit in ("degF", "degC"))
    with pytest.raises(pbio.PbioError, match="PBIO_MEANING_CHANGED"):
        Query(space, offset, in_c, **SENSORS).batch()
    assert temps(Query(space, offset, in_f, **SENSORS)) == [FAHRENHEIT] * 2


def test_the_first_batch_is_repeated_in_its_unit(space, sensors):
    sensors.submit(row(1, 1))
    end = Query(space, schema=TEMPS, **SENSORS).end()
    space.evolve_channel(sensors, V2)
    assert Query(space, schema=TEMPS, **SENSORS).tasks(end) == [[{"n": 1, "temp": 212.0}]]


def test_a_checkpoint_of_release_1_0_gets_the_types_with_its_next_batch(space, sensors):
    space.evolve_channel(sensors, V2)
    offset = Query(space, schema=TEMPS, **SENSORS).offset
    del offset["channelTypes"]
    restarted = Query(space, offset, TEMPS, **SENSORS)
    assert restarted.batch() is None
    submit_both(space.channel("sensors"))
    assert temps(restarted) == [CELSIUS] * 2
    assert list(restarted.offset["channelTypes"].values()) == [V2.id.hex()]


def test_inferred_columns_are_refused_until_a_version_is_named(space, sensors):
    offset = Query(space, **SENSORS).offset
    submit_both(space.evolve_channel(sensors, V2))
    with pytest.raises(pbio.PbioError, match=f"(?s)PBIO_CANNOT_MERGE.*temp.*={V1.id.hex()}"):
        Query(space, offset, **SENSORS).batch()
    assert temps(Query(space, offset, readerFormat=V1.id.hex(), **SENSORS)) == [FAHRENHEIT] * 2
    with pytest.raises(pbio.PbioError, match="PBIO_MEANING_CHANGED"):
        Query(space, offset, readerFormat=V2.id.hex(), **SENSORS).batch()
    changed = Query(space, readerFormat=V2.id.hex(), **SENSORS | EARLIEST)
    assert temps(changed) == [CELSIUS] * 2
    space.evolve_channel("sensors", V3).submit(row(3, 3))
    assert Query(space, changed.offset, **SENSORS).batch() == [row(3, 3)]  # a rename changes no meaning


@pytest.mark.more
def test_spark_restarts_with_one_unit(spark, space, sensors, tmp_path):
    def run(reader):
        events = (
            reader.format("pbio")
            .options(**SENSORS)
            .load(space.root)
            .select("temp", udf(lambda n: f"{n}")("n").alias("n"))
        )
        writer = events.writeStream.trigger(availableNow=True).option("checkpointLocation", str(tmp_path / "state"))
        writer.start(str(tmp_path / "out"), "parquet").awaitTermination()

    sensors.submit(row(1, 0))
    run(spark.readStream.schema(TEMPS))
    submit_both(space.evolve_channel(sensors, V2))
    with pytest.raises(StreamingQueryException, match="PBIO_CANNOT_MERGE"):
        run(spark.readStream)
    run(spark.readStream.schema(TEMPS))
    assert dict(spark.read.parquet(str(tmp_path / "out")).select("n", "temp").collect()) == dict.fromkeys(
        "012", FAHRENHEIT
    )
