"""Values of rows, spelled as in the corpus' JSON files."""

from __future__ import annotations

import json
import math
from decimal import Decimal
from typing import Any

import pyarrow as pa
from pyspark.sql.datasource import CaseInsensitiveDict

from pbio_spark.engine.pushdown.pruning import Pushdown
from pbio_spark.spark.bp5 import Bp5DataSource
from pbio_spark.spark.reader import BatchReader


def spelled(value: Any) -> Any:
    """A value as the JSON files spell it."""
    if isinstance(value, list):
        return [spelled(one) for one in value]
    if isinstance(value, dict) and list(value) == ["re", "im"]:
        return [spelled(value["re"]), spelled(value["im"])]
    if isinstance(value, Decimal):
        return int(value)
    if isinstance(value, float) and math.isnan(value):
        return "NaN"
    if isinstance(value, float) and math.isinf(value):
        return "Infinity" if value > 0 else "-Infinity"
    return value


def plan(*paths: object, schema: pa.Schema | None = None, **options: object) -> tuple[BatchReader, pa.Schema]:
    """The reader that `spark.read.format("bp5")` makes, and its columns."""
    given = {name: str(value) for name, value in options.items()}
    source = Bp5DataSource(CaseInsensitiveDict({**given, "paths": json.dumps(list(map(str, paths)))}))
    schema = source.table.schema() if schema is None else schema
    return BatchReader(source.scan(schema, Pushdown(schema))), schema


def read(*paths: object, schema: pa.Schema | None = None, **options: object) -> pa.Table:
    """What `spark.read.format("bp5")` reads, without Spark: all batches that its tasks would make, in order."""
    reader, schema = plan(*paths, schema=schema, **options)
    batches = [batch for partition in reader.partitions() for batch in reader.read(partition)]
    assert all(batch.schema.equals(schema) for batch in batches)
    return pa.Table.from_batches(batches, schema)
