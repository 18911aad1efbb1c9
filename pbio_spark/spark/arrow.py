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
