"""Spark's schemas -> Arrow's, as Spark sends and expects them."""

from __future__ import annotations

import re
from typing import TYPE_CHECKING

import pyarrow as pa

from pbio_spark.base.errors import PbioError
from pbio_spark.formats.arrow.spark_json_to_arrow import spark_json_to_arrow
from pbio_spark.formats.arrow.written import with_schema

if TYPE_CHECKING:
    from pyspark.sql.types import StructType


def spark_to_arrow(schema: StructType) -> pa.Schema:
    """The Arrow schema of a Spark schema. Raises PBIO_UNSUPPORTED_TYPE, with the column and the name of its type."""
    return spark_json_to_arrow(schema.jsonValue())


def refuse_collations(schema: StructType) -> None:
    """Raise PBIO_UNSUPPORTED_TYPE for a column whose strings would compare otherwise when they are read."""
    for column in schema:
        if re.search(r'"__COLLATIONS":\{[^}]*:"(?!spark.UTF8_BINARY")', column.json()):
            hint = "cast it to a plain STRING, or write to a table, whose catalog keeps the collation"
            raise PbioError("PBIO_UNSUPPORTED_TYPE", "files keep no collation", field=f"$.{column.name}", hint=hint)


def receive_batch(batch: pa.RecordBatch, schema: pa.Schema) -> pa.RecordBatch:
    """Rows to write, in the planned schema. Raises PBIO_BAD_VALUE for strings that no reader would take."""
    for field, column in zip(schema, batch.columns, strict=True):
        try:
            column.validate(full="string" in str(field.type))
        except pa.ArrowInvalid as error:
            if "UTF8" in str(error):
                hint = "cast the column to BINARY, or repair it with make_valid_utf8"
                raise PbioError("PBIO_BAD_VALUE", "a string is not UTF-8", field=f"$.{field.name}", hint=hint) from None
    return with_schema(batch, schema)
