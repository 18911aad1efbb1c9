"""What Spark does with the data source, without a JVM: all that goes to tasks goes through pickle."""

from __future__ import annotations

import json
import pickle
from pathlib import Path
from typing import Any

import pyarrow as pa
from pyspark.sql.datasource import CaseInsensitiveDict
from pyspark.sql.types import StructType

from pbio_spark.spark.compat import VERSION
from pbio_spark.spark.datasource import PbioDataSource
from pbio_spark.spark.reader import BatchReader

RUNS_AFTER_A_CRASH = 1 if VERSION >= (4, 2) else 2
"""How many runs with `availableNow` reach the end; before 4.2, the first only repeats the unfinished batch."""


def source(*paths: Path | str, **options: Any) -> PbioDataSource:
    given = {name: str(value).lower() if isinstance(value, bool) else str(value) for name, value in options.items()}
    where = (
        {"path": str(paths[0])} if len(paths) == 1 else {"paths": str([str(path) for path in paths]).replace("'", '"')}
    )
    return PbioDataSource(CaseInsensitiveDict({**given, **where}))


def plan(*paths: Path | str, schema: StructType | None = None, **options: Any) -> BatchReader:
    """The reader as the driver makes it."""
    data_source = source(*paths, **options)
    inferred = schema or data_source.schema()
    return pickle.loads(pickle.dumps(data_source)).reader(inferred)


def load(*paths: Path | str, schema: StructType | None = None, **options: Any) -> list[dict[str, Any]]:
    """All rows."""
    return [row for batch in batches(plan(*paths, schema=schema, **options)) for row in batch.to_pylist()]


def batches(reader: BatchReader) -> list[pa.RecordBatch]:
    found = []
    for partition in reader.partitions():
        task, place = pickle.loads(pickle.dumps((reader, partition)))
        found += list(task.read(place))
    for batch in found:
        batch.validate(full=True)
    return found


def next_offset(reader: Any, start: Any, limit: Any = None) -> Any:
    """Where the batch of a stream that begins at an offset ends, as the checkpoint would have it."""
    if VERSION >= (4, 2):
        end = reader.latestOffset(start, limit or reader.getDefaultReadLimit())
    else:
        reader._start = start  # these versions do not say it; tests/platforms shows how the reader learns it
        end = reader.latestOffset()
    return json.loads(json.dumps(end))
