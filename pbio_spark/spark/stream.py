"""Reading a stream: the class that Spark calls, for every kind of input."""

from __future__ import annotations

import signal
import sys
import threading
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from functools import partial
from typing import TYPE_CHECKING, NoReturn

from pyspark.sql.datasource import DataSourceStreamReader, InputPartition

from pbio_spark.base.errors import PbioError
from pbio_spark.spark.adapter.errands import exchange_errands, unwrap_start
from pbio_spark.spark.adapter.metrics import with_counts
from pbio_spark.spark.adapter.micro_batch import read_with_null_column, unwrap_query
from pbio_spark.spark.compat import (
    ReadAllAvailable,
    ReadMaxBytes,
    ReadMaxFiles,
    ReadMaxRows,
    SupportsTriggerAvailableNow,
    for_this_spark,
    in_worker,
    refuse_trigger_limits,
)
from pbio_spark.spark.credentials import refuse_in_checkpoint
from pbio_spark.spark.errors import says_reason_first
from pbio_spark.storage.backoff import Backoff
from pbio_spark.tables.base import LEFT_OUT, Follower, Offset, TriggerLimits

if TYPE_CHECKING:
    import pyarrow as pa
    from pyspark.sql.streaming.datasource import ReadLimit

_GRACE = 30
"""How many seconds a process outlives the signal, or the socket."""

BEGAN = "began"
"""The key, in the offset after the first batch, of the offset before it. Spark does not store that one: to run a failed
first batch again it asks anew, and the latest event is another by then."""

_ended = threading.Event()
"""Whether Spark has ended this process; if not, but `stop` is called, the driver has died."""


def stream_reader(make_reader: Callable[[], StreamReader], options: Iterable[str]) -> DataSourceStreamReader:
    """A new reader, or one that raises the error of making it."""
    try:
        refuse_trigger_limits(options)
        return make_reader()
    except PbioError as error:
        if not in_worker():
            raise
        return RefusedStream(error)


@says_reason_first
@for_this_spark
class StreamReader(DataSourceStreamReader, SupportsTriggerAvailableNow):
    """Spark makes two: one plans all batches in a process of its own, the other is copied to the tasks and reads.

    So a partition carries everything that its task needs.
    """

    def __init__(self, follower: Follower, columns: pa.Schema, paths: Sequence[str] = ()) -> None:
        """`columns` are those of the DataFrame. The follower has more if the option `columns` leaves some out."""
        self._follower = follower
        self._columns = columns
        self._paths = paths
        follower.on_attach = stop_in_order
        self._first: Offset | None = None
        self._end: Offset | None = None

    def initialOffset(self) -> Offset:  # noqa: N802 - Spark's name
        if self._first is None:  # Spark asks twice, and the end of the input moves
            refuse_in_checkpoint(self._paths)  # only here, so that a checkpoint with a finished batch goes on
            self._first = self._follower.initial_offset()
        return self._first

    def getDefaultReadLimit(self) -> ReadLimit:  # noqa: N802
        """Spark takes one limit, and passes it back unless everything available is wanted; then both apply."""
        items, size, unit = self._follower.limits
        if items is not None:
            return ReadMaxFiles(items) if unit == "files" else ReadMaxRows(items)
        return ReadAllAvailable() if size is None else ReadMaxBytes(size)

    def prepareForTriggerAvailableNow(self) -> None:  # noqa: N802
        self._follower.stop_growing()

    def latestOffset(self, start: Offset, limit: ReadLimit) -> Offset:  # noqa: N802
        limits = TriggerLimits() if isinstance(limit, ReadAllAvailable) else self._follower.limits
        message, start = start, unwrap_start(start)
        begin = _without_beginning(start)
        if (errands := exchange_errands(self._follower, message, begin, limits)) is not None:
            return errands
        end = self._follower.latest_offset(begin, limits)
        is_first = self._follower.has_moving_start and begin == self._first
        self._end = start if end == begin else {**end, BEGAN: begin} if is_first else end
        return self._end

    def reportLatestOffset(self) -> Offset | None:  # noqa: N802
        """For the progress of the query. Only a limit keeps a batch from reaching the end of the input."""
        items, size, _ = self._follower.limits
        if self._end is None:
            return None
        end = _without_beginning(self._end)
        available = end if (items, size) == (None, None) else self._follower.available(end)
        reported, left_out = self._end if available == end else available, self._follower.count_left_out()
        return {**reported, LEFT_OUT: left_out} if left_out else reported

    def partitions(self, start: Offset, end: Offset) -> list[InputPartition]:
        start, pushdown, parallelism = unwrap_query(start, self._columns)
        start = end.get(BEGAN, start) if start != end and isinstance(end, Mapping) else start
        tasks = self._follower.tasks(_without_beginning(start), _without_beginning(end), pushdown, parallelism)
        if self._columns.names and not pushdown.schema.names:
            tasks = [partial(read_with_null_column, task) for task in tasks]
        return [InputPartition(task) for task in tasks]

    def read(self, partition: InputPartition) -> Iterator[pa.RecordBatch]:
        yield from with_counts(partition, partition.value)

    def stop(self) -> None:
        self._follower.close(lambda: not in_worker() or _is_ended())


def _without_beginning(offset: Offset) -> Offset:
    is_marked = isinstance(offset, Mapping) and BEGAN in offset  # the checkpoint may be that of another source
    return {key: value for key, value in offset.items() if key != BEGAN} if is_marked else offset


@says_reason_first
class RefusedStream(DataSourceStreamReader):
    """A reader that raises an error as soon as it is used.

    Spark's planner of streams stops the reader after every error. If `streamReader()` itself raised it, there would be
    no reader, and the query would end with an `UnboundLocalError` instead.
    """

    def __init__(self, error: PbioError) -> None:
        self._error = error

    def initialOffset(self) -> NoReturn:  # noqa: N802 - Spark's name
        raise self._error

    def latestOffset(self, *_: object) -> NoReturn:  # noqa: N802 - Spark passes a limit too
        raise self._error

    def partitions(self, start: object, end: object) -> NoReturn:
        raise self._error

    def read(self, partition: object) -> NoReturn:
        raise self._error


def stop_in_order() -> None:
    """Have `stop` called when Spark ends this process: it sends a signal and closes the socket, in either order."""
    is_main = threading.current_thread() is threading.main_thread()
    if in_worker() and is_main and signal.getsignal(signal.SIGTERM) is signal.SIG_DFL:
        signal.signal(signal.SIGTERM, _end)


def _end(number: int, _: object) -> None:
    """The closed socket leads to `stop`, which an exception from here could interrupt."""
    signal.signal(number, signal.SIG_IGN)  # it comes twice
    signal.alarm(_GRACE)  # which ends the process if the socket stays open
    _ended.set()


def _is_ended() -> bool:
    """Whether Spark has ended this process. After the socket was closed, the signal may still be on its way."""
    is_closed = isinstance(sys.exception(), EOFError | ConnectionError)
    return any(_ended.is_set() for _ in Backoff(0.01).attempts(_GRACE if is_closed else 0))
