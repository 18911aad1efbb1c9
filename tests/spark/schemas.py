"""Schemas between Arrow and Spark, on every version of Spark."""

import json

from pyspark.sql.pandas.types import from_arrow_schema, to_arrow_schema
from pyspark.sql.types import StructType

from pbio_spark.formats.arrow.arrow_to_ddl import arrow_to_spark_json
from pbio_spark.spark.compat import VERSION


def convert_to_arrow(schema):
    """Spark's own conversion."""
    return to_arrow_schema(schema, timezone="UTC") if VERSION >= (4, 2) else to_arrow_schema(schema)


def convert_with_metadata(schema):
    """Spark's own conversion of an Arrow schema; that of the data source where Spark's drops the metadata."""
    if VERSION >= (4, 2):
        return from_arrow_schema(schema)
    return StructType.fromJson(json.loads(arrow_to_spark_json(schema)))
