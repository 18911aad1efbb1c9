"""Reading a batch: the class that Spark calls, for every kind of input."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from typing import TYPE_CHECKING, Any

from pyspark.sql.datasource import DataSourceReader, InputPartition

from pbio_spark.spark.errors import says_reason_first
from pbio_spark.spark.overwrite_guard import note_files

if TYPE_CHECKING:
    import pyarrow as pa


@says_reason_first
class BatchReader(DataSourceReader):
    """A planned scan. Spark pickles the reader before it calls it, so everything is planned before it is made.

    Attributes:
        read_task: reads one task. Every task gets it, and with it the plan and its compiled converters.
        tasks: for each, what `read_task` takes, and the files that the query is noted to read.
        size: in bytes, by which Spark weighs joins.
        snapshot: with which a later reader reads the same data.
        partitioning: the columns of `k=v` folders, by which the keys of a join can exclude files.
    """

    def __init__(
        self,
        read_task: Callable[[Any], Iterator[pa.RecordBatch]],
        tasks: Sequence[tuple[Any, Sequence[str]]],
        size: int,
        snapshot: Any,
        partitioning: Sequence[str] = (),
    ) -> None:
        self.read_task, self.tasks, self.size, self.snapshot = read_task, tasks, size, snapshot
        self.partitioning = partitioning

    def __getstate__(self) -> dict[str, object]:
        return {**self.__dict__, "tasks": [], "snapshot": None}  # each task gets its own

    def partitions(self) -> list[InputPartition]:
        return [InputPartition(task) for task in self.tasks]

    def read(self, partition: InputPartition | None) -> Iterator[pa.RecordBatch]:
        if partition is None:  # Spark runs one task if there are none
            return iter(())
        work, paths = partition.value
        if paths:
            note_files(paths)
        return self.read_task(work)
