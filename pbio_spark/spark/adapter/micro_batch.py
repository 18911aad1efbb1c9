"""What the adapter tells of the query of a micro-batch. It comes wrapped around the offset at which the batch starts:

    {"adapterQuery": {"columns": ["host", "n"], "filters": [[">", ["n"], "1"]], "parallelism": 8}, "offset": ...}

Only the call that plans the tasks sees this form, so no checkpoint has it.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping

import pyarrow as pa

from pbio_spark.engine.pushdown.pruning import Pushdown
from pbio_spark.spark.adapter.filters import filters_to_predicate
from pbio_spark.tables.base import Offset, Task

_QUERY = "adapterQuery"


def unwrap_query(start: Offset, columns: pa.Schema) -> tuple[Offset, Pushdown, int]:
    """The offset itself, what the query needs of a DataFrame's columns, and how many tasks can run at once.

    If the adapter has told nothing, the query needs all columns and rows, and the number is 0.
    """
    if not (isinstance(start, Mapping) and _QUERY in start):  # the checkpoint may be that of another source
        return start, Pushdown(columns), 0
    query = start[_QUERY]
    needed = pa.schema([columns.field(name) for name in query["columns"]])
    return start["offset"], Pushdown(needed, filters_to_predicate(query["filters"], columns)), query["parallelism"]


def with_null_column(batches: Iterable[pa.RecordBatch]) -> Iterator[pa.RecordBatch]:
    """Batches without columns, as the adapter expects them. Some versions of PySpark would lose their rows."""
    return (pa.record_batch({"none": pa.nulls(batch.num_rows)}) for batch in batches)


def read_with_null_column(task: Task) -> Iterator[pa.RecordBatch]:
    """Run the task of a query that needs rows but no column."""
    return with_null_column(task())
