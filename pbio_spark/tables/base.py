"""`Table`: what Spark, the Python functions and the command line read. Files, channels and BP5 folders implement it.

A table gives its schema, a `Scan` for a batch, and a `Follower` for a stream. This module is light to import.
"""

from __future__ import annotations

import sys
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Literal, NamedTuple, Protocol, TypeAlias

from pbio_spark.base.remedies import PYTHON_READS, hints_for

if TYPE_CHECKING:
    import pyarrow as pa

    from pbio_spark.engine.pushdown.pruning import Pushdown
    from pbio_spark.tables.files.read_listing import ReadListing

PARTITION_BYTES = 128 << 20
"""How many bytes of input one task reads by default, as in Spark."""
IN_THREADS = sys.maxsize
"""The parallelism of a scan in this process. A thread holds the batches of its task, which bounds the task's size."""
FIRST_ROWS = IN_THREADS - 1
"""The parallelism of such a scan if its reader wants only the first rows. Its tasks are as small as they can be."""
FEW_BATCHES = IN_THREADS - 2
"""The parallelism of such a scan if its reader cuts the batches itself, and pays for each. They may have more rows."""
IN_PROCESS = (IN_THREADS, FIRST_ROWS, FEW_BATCHES)

Offset: TypeAlias = dict[str, Any]
"""How far a stream has read, as the JSON of its checkpoint."""

UNREAD = "unread"
"""The key under which the offset that a stream reports counts what it has not read, by unit."""

LEFT_OUT = "leftOut"
"""The key under which that offset counts the files that the run has passed over, by reason."""

Task: TypeAlias = "Callable[[], Iterator[pa.RecordBatch]]"
"""Reads a part of a micro-batch. It is pickled, with everything that it needs."""

Errand: TypeAlias = "Callable[[], Any]"
"""A part of planning a micro-batch that another machine can do. It is pickled, as is its result."""


class Table(Protocol):
    """An input with its options. Spark pickles it after `schema()`, and calls the other methods on the copy.

    Attributes:
        chosen_columns: those that the option `columns` names; none for all.
        snapshot: what `schema()` found at the paths, and every later scan reads; None if it keeps nothing.
    """

    chosen_columns: Sequence[str]
    snapshot: Any

    def schema(self) -> pa.Schema:
        """All columns, inferred from the input."""

    def scan(
        self, schema: pa.Schema, pushdown: Pushdown, *, is_projection: bool, parallelism: int = 0, snapshot: Any = None
    ) -> Scan:
        """Plan a batch.

        Args:
            schema: all columns of the table.
            pushdown: the columns and rows that the query needs.
            is_projection: whether the user named the columns; otherwise they are those of `schema()`.
            parallelism: how many tasks can run at once, if known.
            snapshot: that of an earlier scan, whose data this one reads.
        """

    def estimate_rows(self) -> int | None:
        """About how many records a scan reads before any filter, for an optimiser; None if unknown."""

    def stream(self, schema: pa.Schema, *, is_projection: bool) -> Follower:
        """Follow the input as it grows."""


ScanTask: TypeAlias = tuple[Any, Sequence[str]]
"""What `Scan.read` takes, and the files that the query is noted to read."""


@dataclass(frozen=True, slots=True)
class Scan:
    """A planned batch read. It pickles.

    Attributes:
        schema: of the batches.
        read: reads the work of one task. It holds the plan with its compiled converters, which no task repeats.
        size: in bytes, by which Spark weighs joins.
        snapshot: with which a later scan reads the same data.
        partitioning: the columns of `k=v` folders, by which the keys of a join can exclude files.
        name: of the records in files, for messages.
        uses_threads: whether its tasks may run at once in one process, and gain by it.
        make_listing: for an overwrite by the same query, if it reads files of records. It takes whether the columns
            are those that a catalog keeps.
        is_limited: whether its reader wants only the first rows, so that no task starts before the first batch is read.
    """

    schema: pa.Schema
    read: Callable[[Any], Iterator[pa.RecordBatch]]
    tasks: Sequence[ScanTask]
    size: int = 0
    snapshot: Any = None
    partitioning: Sequence[str] = ()
    name: str = ""
    uses_threads: bool = False
    make_listing: Callable[[bool], ReadListing] | None = None
    is_limited: bool = False

    def to_reader(self, track: Callable[[Sequence[ScanTask]], Iterable[ScanTask]] = iter) -> pa.RecordBatchReader:
        """Run the tasks in this process, and keep the order of rows; `track` passes them on, for a progress bar."""
        import pyarrow as pa

        from pbio_spark.tables.threads import start_ahead

        tasks = (self.read(work) for work, _ in self.tasks)
        if self.uses_threads and pa.cpu_count() > 1:
            tasks = start_ahead(tasks, pa.cpu_count(), is_limited=self.is_limited)
        batches = (batch for _, task in zip(track(self.tasks), tasks, strict=True) for batch in task)
        return pa.RecordBatchReader.from_batches(self.schema, _with_python_hints(batches))


def _with_python_hints(batches: Iterator[pa.RecordBatch]) -> Iterator[pa.RecordBatch]:
    while True:
        with hints_for(PYTHON_READS):  # The block must end before the caller's code runs.
            batch = next(batches, None)
        if batch is None:
            return
        yield batch


class TriggerLimits(NamedTuple):
    """The most items and bytes of a micro-batch; None for any number."""

    items: int | None = None
    size: int | None = None
    unit: Literal["files", "rows"] = "rows"


class Follower(Protocol):
    """Goes from one offset to the next. It is pickled before its first call, so the constructor opens nothing.

    Attributes:
        limits: those of its options.
        has_moving_start: whether `initial_offset` may give another offset in the next run.
        on_attach: called once others run code for the stream, from when on `close` matters; its user sets it.
    """

    limits: TriggerLimits
    has_moving_start: bool = True
    on_attach: Callable[[], object] = staticmethod(lambda: None)

    def initial_offset(self) -> Offset:
        """Where a new stream begins."""

    def stop_growing(self) -> None:
        """Consider the input complete as it is now."""

    def find_errands(self, start: Offset, limits: TriggerLimits) -> list[Errand]:
        """Begin the work of `latest_offset`, which must follow with the same arguments, and return what others can do.

        If there is anything, the results go to `accept_errands` in between.
        """
        return []

    def accept_errands(self, results: Sequence[Any]) -> None:
        """Take the results of the errands, in their order."""
        return

    def latest_offset(self, start: Offset, limits: TriggerLimits) -> Offset:
        """The offset up to which a batch can read; `start` if there is nothing. After that, the next call pauses."""

    def available(self, end: Offset) -> Offset:
        """How far the input goes, to be shown beside `end`, the last result of `latest_offset`; `end` if no further.

        It may say under `UNREAD` how much lies between the two.
        """

    def count_left_out(self) -> dict[str, int]:
        """How many files the planning of this run has passed over, by the name of the metric."""
        return {}

    def tasks(self, start: Offset, end: Offset, pushdown: Pushdown | None = None, parallelism: int = 0) -> list[Task]:
        """The parts of the batch between two offsets. A batch that is planned again has the same rows.

        Args:
            pushdown: what the query needs of this batch; None for everything. No offset depends on it. The query
                tests the rows again, so tasks may give some that do not meet the predicate.
            parallelism: how many tasks can run at once, if known.
        """

    def close(self, is_final: Callable[[], bool]) -> None:
        """The stream stops; `is_final`, which may block, says whether it was ended or its driver died."""
        return
