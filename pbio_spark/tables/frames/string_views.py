"""A scan whose columns of strings are Arrow's views, the form on which Polars computes.

Each task makes the views of its batches while these are in its cache, and without the GIL. Long strings are not copied.
Polars would convert and copy them in the one thread that reads the scan.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace
from typing import Any

import pyarrow as pa

from pbio_spark.tables.base import Scan


def with_string_views(scan: Scan) -> Scan:
    """Return the same scan with views for strings. Those inside lists, maps and structures stay as they are."""
    texts = [number for number, field in enumerate(scan.schema) if pa.types.is_string(field.type)]
    if not texts:
        return scan
    schema = scan.schema
    for number in texts:
        schema = schema.set(number, schema.field(number).with_type(pa.string_view()))

    def read(work: Any) -> Iterator[pa.RecordBatch]:
        for batch in scan.read(work):
            columns = batch.columns
            for number in texts:
                columns[number] = columns[number].cast(pa.string_view())
            yield pa.RecordBatch.from_arrays(columns, schema=schema)

    return replace(scan, schema=schema, read=read)
