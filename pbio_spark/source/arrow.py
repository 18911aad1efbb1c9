"""Spark's schemas -> Arrow's, as Spark sends and expects them."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pyarrow as pa

from pbio_spark.formats.arrow.spark_json_to_arrow import spark_json_to_arrow

if TYPE_CHECKING:
    from pyspark.sql.types import StructType


def spark_to_arrow(schema: StructType) -> pa.Schema:
    """The Arrow schema of a Spark schema. Raises PBIO_UNSUPPORTED_TYPE, with the column and the name of its type."""
    return spark_json_to_arrow(schema.jsonValue())


def with_schema(batch: pa.RecordBatch, schema: pa.Schema) -> pa.RecordBatch:
    """The batch with the planned schema: Spark sends timestamps in the session's time zone."""
    if batch.schema.equals(schema, check_metadata=True):
        return batch
    # A cast to the same type refuses the nulls below a null structure in a field that is NOT NULL.
    pairs = zip(batch.columns, schema.types, strict=True)
    columns = [column if column.type == type_ else column.cast(type_) for column, type_ in pairs]
    return pa.RecordBatch.from_arrays(columns, schema=schema)
