"""Each query gives on files, on a channel and on BP5 what it gives on Parquet, with and without the adapter."""

from functools import cache
from itertools import cycle, product

import numpy as np
import pyarrow as pa
import pyarrow.parquet as pq
import pytest
from pyspark import cloudpickle
from pyspark.sql import functions as sf

import pbio_spark as pbio
from tests.adapter import adapter
from tests.connectors.bp5.made import make
from tests.parity import queries
from tests.parity.queries import QUERIES

pytestmark = pytest.mark.more

ROWS = [
    {
        "id": n,
        "name": None if n % 11 == 3 else f"n{n % 5}" + "é" * (n % 3),
        "value": None if n % 7 == 2 else n / 4,
        "marks": [n, n + 1][: 1 + n % 2],
    }
    for n in range(200)
]
BATCH = 32


@pytest.fixture(scope="module")
def load(spark, tmp_path_factory):
    """Loads the same rows from each source, in several batches."""
    folder, table = tmp_path_factory.mktemp("sources"), pa.Table.from_pylist(ROWS)
    spark.sparkContext.setCheckpointDir(str(folder / "checkpoints"))
    pq.write_table(table, folder / "parquet")
    rows = spark.read.parquet(str(folder / "parquet"))
    rows.write.format("pbio").mode("append").option("maxRecordsPerFile", 120).save(str(folder / "files"))
    pbio.ChannelSpace.create(folder / "channel").create_channel("rows", table.schema).submit(table)
    steps = [row | {"marks": np.array(row["marks"])} for row in ROWS]
    make(folder / "bp5", [{name: value for name, value in step.items() if value is not None} for step in steps])

    def load(source):
        reader = spark.read.format("pbio" if source in ("files", "channel") else source)
        options = {"channel": "rows"} if source == "channel" else {}
        frame = reader.load(str(folder / source), recordsPerBatch=BATCH, **options)
        return frame.select(table.column_names)

    cloudpickle.register_pickle_by_value(queries)  # or each worker would import pytest
    yield load
    cloudpickle.unregister_pickle_by_value(queries)


@pytest.fixture(scope="module")
def on_parquet(load):
    return cache(lambda query: ordered(QUERIES[query](load("parquet"))))


def ordered(rows):
    return sorted(map(tuple, rows), key=repr)


def list_cases():
    """CI runs each query on files with the adapter, and on one of the other pairs of source and mode in turn."""
    usual, *others = pairs = list(product(["files", "channel", "bp5"], ["adapter", "plain"]))
    for query, other in zip(QUERIES, cycle(others)):
        for source, mode in pairs:
            marks = () if (source, mode) in (usual, other) else pytest.mark.release
            yield pytest.param(query, source, mode == "adapter", id=f"{query}-{source}-{mode}", marks=marks)


@pytest.mark.parametrize(("query", "source", "is_on"), list(list_cases()))
def test_the_answer_is_that_of_parquet(spark, load, on_parquet, query, source, is_on):
    with adapter(spark, is_on):
        assert ordered(QUERIES[query](load(source))) == on_parquet(query) != []


@pytest.mark.parametrize("source", ["files", "channel", "bp5"])
def test_these_sources_send_several_batches_of_columns(on, load, source):
    (frame := load(source)).collect()
    node = frame._jdf.queryExecution().executedPlan()
    while node.nodeName() != "ColumnarToRow":
        node = node.children().head()
    assert node.metrics().apply("numInputBatches").value() >= len(ROWS) // BATCH


EVERY_TYPE = {
    "boolean": "id % 3 = 0",
    "byte": "tinyint(id % 100 - 50)",
    "short": "smallint(-id)",
    "int": "int(-id)",
    "long": "id * -9007199254740",
    "float": "float(id / 8)",
    "double": "id / -3",
    "small": "cast(id / -8 AS DECIMAL(7, 3))",
    "wide": "cast(id - 999999999999999999 AS DECIMAL(18, 0))",
    "huge": "cast(id * -1e25BD AS DECIMAL(38, 2))",
    "text": "repeat('é', int(id % 5))",
    "bytes": "binary(string(id))",
    "day": "date_add(DATE '1969-10-01', int(id))",
    "instant": "timestamp_micros(id * -999999937)",
    "local": "cast(timestamp_micros(id * 999999937) AS TIMESTAMP_NTZ)",
    "span": "make_dt_interval(0, 0, int(id), 0.5)",
    "list": "array(string(id), NULL)",
    "map": "map(id, id / 2)",
    "part": "named_struct('n', nullif(id, 7), 'at', named_struct('price', cast(-id AS DECIMAL(9, 2)), 's', 'x'))",
}


def test_every_type_survives_beside_a_udf(on, tmp_path):
    columns = [f"{text} AS `{name}`" for name, text in EVERY_TYPE.items()]
    columns += [f"if(id % 5 = 1, NULL, {text}) AS `{name} or null`" for name, text in EVERY_TYPE.items()]
    rows = on.range(0, 200, 1, 1).selectExpr("id", *columns)
    rows.write.format("pbio").save(str(tmp_path / "rows"))
    stored = on.read.format("pbio").load(str(tmp_path / "rows"), recordsPerBatch=BATCH)
    twice = sf.pandas_udf(lambda numbers: 2 * numbers, "long")("id")
    assert stored.collect() == rows.collect()
    assert stored.withColumn("twice", twice).collect() == rows.withColumn("twice", sf.col("id") * 2).collect()
