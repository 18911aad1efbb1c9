"""Spark's own ways from a read to a write keep the version of the rows."""

import pytest
from pyspark.sql.functions import struct

import pbio_spark as pbio
from tests.evolution.test_placing import EUROS, TO_EUROS, make_orders
from tests.evolution.test_writes import column
from tests.tables.frames.test_rewrite import add, read


@pytest.mark.more
def test_a_stream_takes_the_history_along(spark, tmp_path):
    rows = spark.readStream.load(str(make_orders(tmp_path / "orders")), "pbio", readerFormat="order@2")
    writer = rows.withColumn("shop", rows.id * 2).writeStream.option("checkpointLocation", str(tmp_path / "state"))
    query = writer.start(str(tmp_path / "table"), "pbio")
    try:
        query.processAllAvailable()
    finally:
        query.stop()
    assert (column(tmp_path / "table", "price"), column(tmp_path / "table", "shop", None, columns=["id", "shop"])) == (
        [1.5, 2.5],
        [2, 4],
    )


@pytest.mark.more
@pytest.mark.parametrize("more", ["", ", writeFormat 'order@2'"])
def test_an_insert_is_the_version_of_its_table(on, tmp_path, more):
    on.sql(f"CREATE TABLE cents USING pbio OPTIONS (readerFormat 'order@2'{more}) LOCATION '{make_orders(tmp_path)}'")
    try:
        on.sql("INSERT INTO cents VALUES (3, 350), (4, NULL)")
    finally:
        on.sql("DROP TABLE cents")
    assert column(tmp_path, "price") == [1.5, 2.5, 3.5, None]


@pytest.mark.more
def test_to_pbio_writes_the_version_of_its_schema_or_its_option(spark, tmp_path, caplog):
    store = {"formatStore": str(tmp_path)}
    pbio.PbioSerializer(pbio.evolve(EUROS, EUROS, changes=TO_EUROS), str(tmp_path))({"id": 0, "price": 0.0})
    decode = pbio.PbioDeserializer(str(tmp_path), pbio.Format.of(EUROS))

    def send(price, schema, **options):
        rows = spark.sql(f"SELECT 1L AS id, {price} AS price")
        return decode(bytes(rows.select(pbio.to_pbio(struct("*"), schema, store | options)).first()[0]))["price"]

    assert send("250D", pbio.schema_of_pbio(options=store | {"readerFormat": "order@2"})) == 2.5
    assert [send(price, "id long, price int", writeFormat="order@2") for price in (250, "int(NULL)")] == [2.5, None]
    assert not caplog.text
    with pytest.raises(pbio.PbioError, match=r"(?s)PBIO_AMBIGUOUS_VERSION.*writeFormat=order@1"):
        send("2.5D", "id long, price double", formatName="order")
    assert send("2.5D", "id long, price double", writeFormat="order@1") == 2.5


def test_an_overwrite_that_is_repeated_doubles_nothing(on, tmp_path):
    add(tmp_path, [1], [1])
    moved = on.read.load(str(tmp_path), "pbio").selectExpr("n + 1 AS n", "2 AS day")
    for _ in range(2):
        moved.write.save(str(tmp_path), "pbio", "overwrite", "day", partitionOverwriteMode="dynamic")
    assert read(tmp_path) == [1, 2]
