"""Reading a batch: the class that Spark calls, for every kind of input."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING

from pyspark.sql.datasource import DataSourceReader, InputPartition

from pbio_spark.spark.adapter.metrics import with_counts
from pbio_spark.spark.errors import says_reason_first
from pbio_spark.spark.overwrite_guard import note_files

if TYPE_CHECKING:
    import pyarrow as pa

    from pbio_spark.tables.base import Scan


@says_reason_first
class BatchReader(DataSourceReader):
    """A planned scan. Spark pickles the reader before it calls it, so everything is planned before it is made.

    Spark puts the pickled reader, and with it the plan, into the code of the stage, which it broadcasts. A task brings
    only its own work.
    """

    def __init__(self, scan: Scan) -> None:
        self.scan = scan

    def __getstate__(self) -> dict[str, object]:
        return {**self.__dict__, "scan": replace(self.scan, tasks=(), snapshot=None, make_listing=None)}

    def partitions(self) -> list[InputPartition]:
        return [InputPartition(task) for task in self.scan.tasks]

    def read(self, partition: InputPartition | None) -> Iterator[pa.RecordBatch]:
        if partition is None or partition.value is None:  # Spark runs one task if there are none
            return iter(())
        work, paths = partition.value
        if paths:
            note_files(paths)
        return with_counts(partition, partial(self.scan.read, work))
