"""Everyday jobs that are right, as a user of Spark writes them. `WITH_OPEN_UNIT` leave the unit of `weight` open."""

from collections.abc import Callable
from typing import NamedTuple

from pyspark.sql import Window
from pyspark.sql import functions as sf

import pbio_spark as pbio
from tests.everyday.shop import FORMATS, VERSIONS, land, orders


class Job(NamedTuple):
    """Without `expected`, the same code says on Parquet what the rows must be."""

    code: Callable
    expected: list | None = None


def sum_by_customer(rows, column):
    return rows.groupBy("cust").agg(sf.sum(column).alias("total"))


def average_by_customer(rows):
    return rows.groupBy("cust").agg(sf.avg("weight").alias("weight"))


def running_weight(rows):
    return rows.select("id", sf.sum("weight").over(Window.partitionBy("cust").orderBy("id")).alias("so_far"))


def last_of_each_customer(rows):
    rank = sf.row_number().over(Window.partitionBy("cust").orderBy(sf.desc("id")))
    return rows.withColumn("rank", rank).where("rank = 1").drop("rank")


def report_in_sql(run):
    return run.spark.sql("SELECT status, sum(price), avg(weight) FROM {rows} GROUP BY status", rows=run.read(6))


def refresh_twice(run):
    sums = sum_by_customer(run.read(6), "price")
    run.save(sums, "overwrite")
    return run.save(sums, "overwrite")


def append_twice(run):
    run.save(run.read(2, "early").select("id", "price"), "append")
    return run.save(run.read(2, "late").select("id", "price"), "append")


def compact(run, version):
    rows = run.read(version, "early").coalesce(1).cache()
    try:
        rows.count()
        return run.save(rows, "overwrite", "early")
    finally:
        rows.unpersist()


def ingest(run, version, days, sink="parquet", **options):
    """Each day, the files of some versions land, and the stream runs once."""
    for senders in days:
        land(run.path("in"), senders)
        run.drain(run.stream(version, **options), sink, "table")
    return run.folder / "table" if sink == "pbio" else run.spark.read.parquet(run.path("table"), mergeSchema=True)


def ingest_with_stored_schema(run):
    table = ingest(run, None, [[1], [2, 3]], **{"pbio.schemaLocation": run.path("schema")})
    return table.select(*orders(1)[0])


def receive(channel, version, **options):
    events = []
    with channel.subscribe({version: lambda event: events.append(event.values)}, start="earliest", **options) as reader:
        reader.run()
    return events


def subscribe(run, created, version, condition=None, **options):
    """All versions send to a channel that was created with one of them."""
    space = pbio.ChannelSpace.create(run.path("space"))
    parent = space.create_channel("orders", FORMATS[created])
    channel = space.derive_channel("some", parent, filter=condition) if condition else parent
    for sender in VERSIONS:
        parent.submit(orders(sender, [sender]), format=FORMATS[sender])
    return receive(channel, version, **options)


def publish(run):
    channel = pbio.ChannelSpace.create(run.path("space")).create_channel("orders", FORMATS[3])
    land(run.path("in"), [1, 2, 3])
    run.drain(run.stream(3), "pbio", "space", channel="orders")
    return receive(channel, "order@1")


RIGHT = {
    "read as the newest": Job(lambda run: run.read(6)),
    "read as the oldest": Job(lambda run: run.read(1)),
    "filter by a unit": Job(lambda run: run.read(1).where("weight > 20").select("id", "dollars", "lat")),
    "filter by a new member": Job(lambda run: run.read(6).where("status = 'shipped'")),
    "filter by a new field": Job(lambda run: run.read(4).where("coupon IS NOT NULL")),
    "filter by a nested field": Job(lambda run: run.read(6).where("place.lat > 43").select("id", "place.lon")),
    "report in SQL": Job(report_in_sql),
    "join two versions": Job(lambda run: run.read(1).select("id", "dollars").join(run.read(6), "id")),
    "window": Job(lambda run: running_weight(run.read(6))),
    "aggregate undeclared versions": Job(lambda run: sum_by_customer(run.read(4, "undeclared"), "weight")),
    "scan": Job(lambda run: run.scan(6).to_arrow().to_pylist(), orders(6)),
    "copy": Job(lambda run: run.save(run.read(6))),
    "copy as the oldest": Job(lambda run: run.save(run.read(1))),
    "copy undeclared versions": Job(lambda run: run.save(run.read(4, "undeclared"))),
    "copy into partitions": Job(lambda run: run.save(run.read(6), partitionBy="cust")),
    "copy with a name": Job(lambda run: run.save(run.read(5).where("price > 40"), writeFormat="order@5")),
    "save a union": Job(lambda run: run.save(run.read(2, "early").unionByName(run.read(2, "late")))),
    "save a join": Job(lambda run: run.save(run.read(6).join(run.customers(), "cust"))),
    "save the last of each": Job(lambda run: run.save(last_of_each_customer(run.read(6)))),
    "save a further column": Job(lambda run: run.save(run.read(6).withColumn("tax", sf.col("price") / 5))),
    "save a renamed column": Job(lambda run: run.save(run.read(6).withColumnRenamed("cust", "customer"))),
    "save filled nulls": Job(lambda run: run.save(run.read(6).fillna({"coupon": 0}))),
    "save a flattened struct": Job(lambda run: run.save(run.read(6).select("id", "place.*"))),
    "save counts by a member": Job(lambda run: run.save(run.read(6).groupBy("status").count())),
    "refresh sums": Job(refresh_twice),
    "append two columns": Job(append_twice, [{"id": o["id"], "price": o["price"]} for o in orders(2, [1, 2, 5, 6])]),
    "compact": Job(lambda run: compact(run, 2), orders(2, [1, 2])),
    "ingest into Parquet": Job(lambda run: ingest(run, 1, [[1, 2], [3, 4, 5, 6]]), orders(1)),
    "ingest into PBIO": Job(lambda run: ingest(run, 6, [VERSIONS], "pbio"), orders(6)),
    "publish": Job(publish, orders(1, [1, 2, 3])),
    "subscribe as the oldest": Job(lambda run: subscribe(run, 1, "order@1"), orders(1)),
    "subscribe as the newest": Job(lambda run: subscribe(run, 1, FORMATS[6], name="billing"), orders(6)),
    "subscribe to a filter": Job(
        lambda run: subscribe(run, 1, "order@1", "{ return input.dollars > 40; }"), orders(1, [3, 4, 5, 6])
    ),
    "count by a member": Job(lambda run: run.read().groupBy("status").count()),
    "save averages": Job(lambda run: run.save(average_by_customer(run.read(6)))),
    "save sums": Job(lambda run: run.save(sum_by_customer(run.read(), "dollars"))),
    "save sums by an alias": Job(lambda run: run.save(run.read().groupBy(sf.col("cust").alias("who")).sum("dollars"))),
    "save some columns": Job(lambda run: run.save(run.read().select("id", "dollars", "coupon"))),
    "save a join of all versions": Job(
        lambda run: run.save(run.read(None, "early").join(run.customers(), "cust").drop("dollars"))
    ),
    "copy all versions": Job(lambda run: run.save(run.read(None, "early"))),
    "ingest with a stored schema": Job(ingest_with_stored_schema, orders(1, [1, 2, 3])),
}

WITH_OPEN_UNIT = {
    "filter by a unit": Job(lambda run: run.read().where("weight > 20").select("id", "dollars")),
    "select old and new fields": Job(lambda run: run.read().select("dollars", "weight", "coupon")),
    "aggregate undeclared versions": Job(lambda run: sum_by_customer(run.read(None, "undeclared"), "weight")),
}
