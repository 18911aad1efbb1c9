"""The Python end of the JVM adapter: the queries and questions that it sends, and the readers that answer them.

The adapter calls `relayed` and `asked` by a pickle, the only message that Spark passes on for each scan. Both return a
source. The last partition of its reader is a note with the answer, which the adapter reads and takes away.
`streamed` is called in the same way, for the tasks of a stream.
"""

from __future__ import annotations

import base64
import json
import pickle
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass, replace
from functools import partial
from typing import Any

import pyarrow as pa
from pyspark.sql.datasource import DataSource
from pyspark.sql.types import StructType

from ecode.support.tracebacks import CodedError
from pbio_spark.engine.pushdown.pruning import Pushdown
from pbio_spark.spark.adapter import guards
from pbio_spark.spark.adapter.errands import ERRANDS, RESULT, run_errand
from pbio_spark.spark.adapter.file_columns import read_with_file_columns
from pbio_spark.spark.adapter.filters import filters_to_predicate
from pbio_spark.spark.adapter.micro_batch import with_null_column
from pbio_spark.spark.adapter.notices import check_build
from pbio_spark.spark.arrow import spark_to_arrow
from pbio_spark.spark.reader import BatchReader
from pbio_spark.spark.table import TableSource
from pbio_spark.storage.locations import load_among
from pbio_spark.tables.base import Scan
from pbio_spark.tables.options.parse import HADOOP, IN_CATALOG, paths_of


def relayed(pickled_source: bytes, query_json: bytes, note: bytes) -> TableSource:
    """A source with a query.

    Args:
        pickled_source: as Spark created it for the table.
        note: the pickled last partition of an earlier scan, whose data this one reads; may be empty.
    """
    source: TableSource = pickle.loads(pickled_source)  # noqa: S301 - Spark's own pickles of our objects
    query = json.loads(query_json)
    check_build(query.get("build"))
    load: Callable[[bytes], Any] = pickle.loads
    if (hadoop := query.get("hadoop")) not in (None, source.options.get(HADOOP)):  # such as a token that was renewed
        source.options[HADOOP] = hadoop
        options, load = source.options, partial(load_among, paths_of(source.options))
        source = load(pickled_source)
        source.options = options
    source.relayed = Relayed(
        table=StructType.fromJson(json.loads(query["table"])),
        filters=query["filters"],
        limit=query["limit"],
        is_count=query["count"],
        is_empty=query["empty"],
        parallelism=query["parallelism"],
        snapshot=load(note).value[1] if note else None,
        keeps_snapshot=not note and not source.has_snapshot,
    )
    return source


def streamed(pickled_source: bytes, query_json: bytes) -> TableSource:
    """A source whose stream has all columns of its table, although its tasks send only some."""
    source: TableSource = pickle.loads(pickled_source)  # noqa: S301 - Spark's own pickles of our objects
    query = json.loads(query_json)
    check_build(query["build"])
    source.streamed = StructType.fromJson(json.loads(query["table"]))
    return source


def asked(question_json: bytes) -> DataSource:
    """A source without rows, whose note has the answer to a question of `guards`, or the refusal."""
    question = json.loads(question_json)
    check_build(question["build"])
    try:
        return _Answer({"value": guards.answer(question)})
    except CodedError as error:
        return _Answer({"error": str(error)})


class _Answer(DataSource):
    def reader(self, schema: StructType) -> BatchReader:
        return BatchReader(Scan(pa.schema([]), iter, [(_encode(self.options), ())]))


def sent_on_errands(message_json: bytes) -> DataSource:
    """A source with a task for each errand of a stream's planner."""
    return _Errands(json.loads(message_json))


class _Errands(DataSource):
    def reader(self, schema: StructType) -> BatchReader:
        errands = self.options.pop(ERRANDS)  # Spark sends the source to every task
        tasks = [(work, ()) for work in (*errands, _encode({}))]
        return BatchReader(Scan(pa.schema([(RESULT, pa.string())]), run_errand, tasks))


def _encode(answer: dict[str, Any]) -> str:
    """Text that the adapter finds in a pickle. The jar of 0.10.0 looks for `size=`."""
    return f"size={answer.get('size')};answer={base64.b64encode(json.dumps(answer).encode()).decode()};"


@dataclass(frozen=True, slots=True)
class Relayed:
    """A query on a table.

    Attributes:
        filters: see `filters_to_predicate`.
        limit: the rows that suffice; negative for all.
        is_count: whether each task gives only the number of its rows.
        is_empty: whether the query needs rows but no column; they are sent as one column of nulls.
        parallelism: how many tasks can run at once.
        snapshot: what an earlier scan of the table has found.
        keeps_snapshot: whether later scans need that of this one.
    """

    table: StructType
    filters: list[Any]
    limit: int
    is_count: bool
    is_empty: bool
    parallelism: int
    snapshot: Any
    keeps_snapshot: bool

    def plan(self, source: TableSource, table: pa.Schema, result: StructType) -> Scan:
        """The scan of the query's result. Raises what the source raises, and PBIO_UNSUPPORTED_OPERATION."""
        sent = pa.schema([]) if self.is_count or self.is_empty else spark_to_arrow(result)
        own = pa.schema([field for field in sent if field.name in self.table.names])
        if own != sent and not source.has_record_files:
            raise guards.refusal("FileMetadata")
        snapshot = ((), 0.0) if self.snapshot is None and guards.is_unwritten(source) else self.snapshot
        scan = source.scan(table, Pushdown(own, filters_to_predicate(self.filters, table)), self.parallelism, snapshot)
        read = scan.read if own == sent else partial(read_with_file_columns, scan.read, sent)
        listing = scan.make_listing(IN_CATALOG in source.options).to_json() if scan.make_listing else None
        answer = _encode({"size": scan.size, "partitioning": scan.partitioning, "listing": listing})
        note: Any = (answer, scan.snapshot if self.keeps_snapshot else None)
        # Spark adds up the counts, and the sum of none would be null.
        tasks = [*(scan.tasks or [(None, ())] * self.is_count), note]
        read = partial(_read_result, read, self.limit, self.is_count, self.is_empty)
        return replace(scan, schema=sent, read=read, tasks=tasks)


def _read_result(
    read: Callable[[Any], Iterator[pa.RecordBatch]], limit: int, is_count: bool, is_empty: bool, work: Any
) -> Iterator[pa.RecordBatch]:
    batches = iter(()) if work is None else read(work)
    if is_count:
        return iter([pa.record_batch({"count": [sum(batch.num_rows for batch in batches)]})])
    if is_empty:
        batches = with_null_column(batches)
    return batches if limit < 0 else _first(batches, limit)


def _first(batches: Iterable[pa.RecordBatch], rows: int) -> Iterator[pa.RecordBatch]:
    for batch in batches:
        yield batch.slice(0, min(rows, batch.num_rows))
        rows -= batch.num_rows
        if rows <= 0:
            return
