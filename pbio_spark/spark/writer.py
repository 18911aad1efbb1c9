"""Writing a folder of files: the class that Spark calls."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass

import pyarrow as pa
from pyspark import TaskContext
from pyspark.sql.datasource import DataSourceArrowWriter, WriterCommitMessage

from pbio_spark.engine.pushdown.predicates import Predicate
from pbio_spark.spark.adapter.metrics import format_written
from pbio_spark.spark.arrow import receive_batch
from pbio_spark.spark.errors import says_reason_first
from pbio_spark.spark.overwrite_guard import files_read
from pbio_spark.tables.files.read_listing import ReadListing
from pbio_spark.tables.options.options import Options
from pbio_spark.tables.write.job import RowOrigin, TaskOutput, WriteJob

OVERWRITES = "spark.sql.sources.partitionOverwriteMode"


@dataclass(frozen=True)
class TaskMessage(TaskOutput, WriterCommitMessage):
    """The result of one task, in the class that Spark demands. `written` has its counts for the adapter."""

    written: str = ""


@says_reason_first
class PbioWriter(DataSourceArrowWriter):
    """Created on the driver; a copy writes in each task. Raises what `WriteJob` raises."""

    def __init__(
        self,
        path: str,
        options: Options,
        schema: pa.Schema,
        overwrite: bool,
        replaced: Predicate | None = None,
        *,
        reads: Sequence[ReadListing] = (),
    ) -> None:
        origin = RowOrigin(reads=reads, is_from_spark=True)
        self.job = WriteJob(path, options, schema, overwrite, replaced, origin=origin)
        self._schema = schema

    def write(self, iterator: Iterator[pa.RecordBatch]) -> TaskMessage:
        context = TaskContext.get()
        assert context is not None
        batches = (receive_batch(batch, self._schema) for batch in iterator)
        files = self.job.write(batches, context.partitionId(), context.taskAttemptId())
        written = format_written((file.records for file in files), (file.size for file in files))
        read = files_read(self.job.path) if self.job.overwrite else ()
        return TaskMessage(files, context.getLocalProperty(OVERWRITES), read, written)

    def commit(self, messages: Sequence[WriterCommitMessage | None]) -> None:
        self.job.commit([message for message in messages if isinstance(message, TaskMessage)])

    def abort(self, messages: Sequence[WriterCommitMessage | None]) -> None:
        self.job.abort()
