"""Writing a stream to a folder: the classes that Spark calls."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass

import pyarrow as pa
from pyspark import TaskContext
from pyspark.sql.datasource import DataSourceArrowWriter, WriterCommitMessage

from pbio_spark.spark.adapter.guards import refusal
from pbio_spark.spark.adapter.metrics import format_written
from pbio_spark.spark.arrow import receive_batch
from pbio_spark.spark.compat import DataSourceStreamArrowWriter
from pbio_spark.spark.errors import says_reason_first
from pbio_spark.tables.options.options import Options
from pbio_spark.tables.write.sink import StagedBatch, commit_batch, discard_batch, plan_batch, stage_batch


@dataclass(frozen=True)
class BatchMessage(StagedBatch, WriterCommitMessage):
    """The result of one task, in the class that Spark demands. `written` has its counts for the adapter."""

    written: str = ""


class _Writer:
    """Spark makes one for the tasks of each batch, and another for its commit, which needs only their messages."""

    def __init__(self, path: str, options: Options, schema: pa.Schema, overwrite: bool) -> None:
        if overwrite:
            raise refusal("OutputMode").at(file=path)
        self._path, self._options, self._schema = path, options, schema
        self._job = plan_batch(path, options, schema)

    def write(self, iterator: Iterator[pa.RecordBatch]) -> BatchMessage:
        context = TaskContext.get()
        assert context is not None
        query, number = map(context.getLocalProperty, ("sql.streaming.queryId", "streaming.sql.batchId"))
        assert query is not None
        assert number is not None
        batches = (receive_batch(batch, self._schema) for batch in iterator)
        staged = stage_batch(self._job, batches, query, int(number), context.partitionId(), context.taskAttemptId())
        files = staged.receipt.files
        written = format_written((file.records for file in files), (file.size for file in files))
        return BatchMessage(staged.query, staged.number, staged.receipt, written)

    def commit(self, messages: Sequence[WriterCommitMessage | None], batch_id: int | None = None) -> None:
        if staged := [message for message in messages if isinstance(message, BatchMessage)]:
            commit_batch(self._path, staged, self._options)

    def abort(self, messages: Sequence[WriterCommitMessage | None], batch_id: int | None = None) -> None:
        """Spark also calls this after a commit that failed, whose files the next run may need."""
        staged = next((message for message in messages if isinstance(message, BatchMessage)), None)
        if staged is not None and None in messages:
            discard_batch(self._path, staged)


@says_reason_first
class FolderStreamWriter(_Writer, DataSourceStreamArrowWriter):
    """`df.writeStream`. Raises what `plan_batch` raises."""


@says_reason_first
class RelayedStreamWriter(_Writer, DataSourceArrowWriter):
    """The same through the JVM adapter, which saves each batch in order to pass on `partitionBy`."""
