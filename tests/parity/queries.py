"""Queries on a table of `id`, `name`, `value` and `marks`. Each returns rows, in any order."""

from collections.abc import Iterator

import pandas as pd
import pyarrow.compute as pc
from pyspark import StorageLevel
from pyspark.sql import Window
from pyspark.sql import functions as sf

import pbio_spark as pbio
from pbio_spark.spark.compat import VERSION
from tests.adapter import setting


def beside(frame, column):
    return frame.withColumn("computed", column).collect()


def sql(frame, text):
    frame.createOrReplaceTempView("source")
    return frame.sparkSession.sql(text).collect()


def python_udf(frame, is_arrow):
    return beside(frame, sf.udf(lambda number, name: f"{number} {name}", useArrow=is_arrow)("id", "name"))


def chained_udfs(frame):
    twice, is_odd = sf.udf(lambda n: 2 * n, "long"), sf.udf(lambda n: n % 2 == 1, "boolean")
    return frame.where(is_odd("id")).select("*", twice(twice("id")), twice(sf.col("id") + 1)).collect()


def iterator_udf(frame):
    def doubled(parts: Iterator[pd.Series]) -> Iterator[pd.Series]:
        yield from [2 * part for part in parts]  # it reads all batches before it answers the first

    return beside(frame, sf.pandas_udf(doubled, "long")("id"))


def mean_udf():
    def mean(numbers: pd.Series) -> float:
        return numbers.mean()

    return sf.pandas_udf(mean, "double")


def udtf(frame, is_arrow):
    class Copies:
        def eval(self, number, name):
            for copy in range(number % 3):
                yield copy, name

    frame.sparkSession.udtf.register("copies", sf.udtf(Copies, returnType="copy INT, of STRING", useArrow=is_arrow))
    return sql(frame, "SELECT * FROM source, LATERAL copies(id, name)")


def udtf_of_table(frame):
    class Echo:
        def eval(self, row):
            yield row.id, row.name, row.value

    frame.sparkSession.udtf.register("echo", sf.udtf(Echo, returnType="id LONG, name STRING, value DOUBLE"))
    return sql(frame, "SELECT * FROM echo(TABLE(source))")


def arrow_udtf(frame):
    class Echo:
        def eval(self, batch):
            yield batch.select(["id", "name"])

    frame.sparkSession.udtf.register("echo", sf.arrow_udtf(Echo, returnType="id LONG, name STRING"))
    return sql(frame, "SELECT * FROM echo(TABLE(source))")


def cogroup(frame):
    groups = frame.withColumn("key", sf.col("id") % 3).groupBy("key")
    others = frame.selectExpr("id % 3 key", "value").where("value > 9").groupBy("key")
    both = groups.cogroup(others).applyInPandas(
        lambda left, right: pd.DataFrame([[len(left), len(right)]]), "a INT, b INT"
    )
    return both.collect()


def binary_round_trip(frame):
    options = {"writeFormat": '{"Key": {"id": "int64"}}'}
    formats = [pbio.Format.of(pbio.parse_record(options["writeFormat"]))]
    return beside(frame, pbio.from_pbio(pbio.to_pbio(sf.struct("id"), "id LONG", options), "id LONG", formats))


def cached(frame, level):
    frame.persist(level)
    try:
        return [(frame.count(),), *frame.where("id > 100").collect(), *python_udf(frame, None)]
    finally:
        frame.unpersist(blocking=True)


def without_code_generation(frame):
    with setting(frame.sparkSession, "spark.sql.codegen.wholeStage", "false"):
        return frame.selectExpr("first(name, true) IS NULL", "max(name)", "max(marks)", "sum(value)").collect()


def self_join(frame, strategy):
    left, right = frame.alias("a"), frame.where("id % 7 = 0 AND id > 5").alias("b").hint(strategy)
    return left.join(right, sf.expr("a.id = b.id + 1"), "left").collect()


def windows(frame):
    window = Window.partitionBy("name").orderBy("id")
    return frame.select("*", sf.lag("marks").over(window), sf.sum("value").over(window)).collect()


QUERIES = {
    "collect": lambda frame: frame.collect(),
    "filter and count": lambda frame: [(frame.where(text).count(),) for text in ("name > 'n3'", "value IS NULL")],
    "limit": lambda frame: [(len(frame.take(70)), frame.where("id >= 20").limit(99).count())],
    "sort": lambda frame: list(enumerate(frame.orderBy(sf.desc("name"), "id").limit(80).collect())),
    "aggregates": lambda frame: sql(frame, "SELECT name, max(name), sum(value), sort_array(collect_list(marks)) "
                                           "FROM source GROUP BY ROLLUP (name)"),
    "aggregates without generated code": without_code_generation,
    "explode": lambda frame: frame.select("name", sf.explode_outer("marks")).collect(),
    "windows": windows,
    "broadcast self join": lambda frame: self_join(frame, "broadcast"),
    "sorted self join": lambda frame: self_join(frame, "merge"),
    "subqueries": lambda frame: sql(frame, "SELECT * FROM source WHERE value > (SELECT avg(value) FROM source) "
                                           "AND name IN (SELECT name FROM source WHERE id < 4)"),
    "set operations": lambda frame: frame.where("id < 150").union(frame.where("id > 9")).exceptAll(frame).collect(),
    "cache": lambda frame: cached(frame, StorageLevel.MEMORY_AND_DISK_DESER),
    "checkpoint": lambda frame: frame.checkpoint().collect(),
    "lazy local checkpoint": lambda frame: frame.localCheckpoint(eager=False).collect(),
    "rdd": lambda frame: frame.rdd.map(lambda row: (*row,)).collect(),
    "toArrow": lambda frame: [tuple(row.values()) for row in frame.toArrow().to_pylist()],
    "toLocalIterator": lambda frame: list(frame.toLocalIterator()),
    "pickled UDF": lambda frame: python_udf(frame, False),
    "Arrow-optimised UDF": lambda frame: python_udf(frame, True),
    "chained UDFs and a UDF as filter": chained_udfs,
    "pandas UDF": lambda frame: beside(frame, sf.pandas_udf(lambda names: names.str.upper(), "string")("name")),
    "pandas iterator UDF": iterator_udf,
    "pandas aggregate": lambda frame: frame.groupBy("name").agg(mean_udf()("id")).collect(),
    "pandas window": lambda frame: beside(frame, mean_udf()("id").over(Window.partitionBy("name"))),
    "mapInPandas": lambda frame: frame.mapInPandas(lambda parts: iter(list(parts)), frame.schema).collect(),
    "mapInArrow": lambda frame: frame.mapInArrow(lambda parts: iter(list(parts)), frame.schema).collect(),
    "applyInPandas": lambda frame: frame.groupBy("name").applyInPandas(lambda rows: rows, frame.schema).collect(),
    "applyInArrow": lambda frame: frame.groupBy("name").applyInArrow(lambda rows: rows, frame.schema).collect(),
    "cogroup": cogroup,
    "UDTF": lambda frame: udtf(frame, False),
    "UDTF of a table": udtf_of_table,
    "to_pbio and from_pbio": binary_round_trip,
}  # fmt: skip

if VERSION >= (4, 1):
    # Spark 4.0 has this kind too, but with pandas 3 it fails for text, whatever the source.
    QUERIES["Arrow-optimised UDTF"] = lambda frame: udtf(frame, True)
    QUERIES["Arrow UDF"] = lambda frame: beside(frame, sf.arrow_udf(lambda ids: pc.negate(ids), "long")("id"))
    QUERIES["Arrow UDTF"] = arrow_udtf
