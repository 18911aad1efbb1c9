"""Reading channels as a batch."""

from __future__ import annotations

import logging
from collections.abc import Iterator

import pyarrow as pa
from pyspark.sql.datasource import DataSourceReader, InputPartition

from pbio_spark.channels import OF_BATCHES, Position
from pbio_spark.errors import PbioError
from pbio_spark.options.options import Options
from pbio_spark.pushdown.pruning import Pushdown
from pbio_spark.scan.channels.log import ChannelLog
from pbio_spark.scan.channels.plan import ChannelPlanner, TaskReading, read_stretches
from pbio_spark.source.reason_first import says_reason_first

log = logging.getLogger("pbio_spark.source")


class ChannelPartition(InputPartition):
    """What one task reads."""

    def __init__(self, reading: TaskReading) -> None:
        super().__init__(None)
        self.reading = reading


@says_reason_first
class ChannelReader(DataSourceReader):
    """Reads events of channels. The constructor plans everything, because Spark pickles the reader before it calls
    it."""

    def __init__(
        self,
        root: str,
        options: Options,
        schema: pa.Schema,
        *,
        is_projection: bool,
        pushdown: Pushdown | None = None,
        latest: Position | None = None,
        parallelism: int = 0,
    ) -> None:
        """Plan.

        Args:
            is_projection: the user named the columns.
            pushdown: what the query needs of them.
            latest: the end of the log when the DataFrame was first read.
            parallelism: how many tasks can run at once, if known.

        Raises what `ChannelLog` and `ChannelPlanner` raise.
        """
        channels = ChannelLog(root, options, OF_BATCHES)
        try:
            self.snapshot = channels.end if latest is None else latest
            planner = ChannelPlanner(channels, options, schema, is_projection=is_projection, pushdown=pushdown)
            self._plan(channels, root, options, planner, parallelism)
        except BaseException:
            if channels.eager is not None and channels.eager.is_new:
                channels.eager.leave()
            raise
        if channels.eager is not None and channels.eager.is_new:
            log.warning("%s: sources run this code for %r from now on, so it has no events yet", root, options.channel)

    def _plan(
        self, channels: ChannelLog, root: str, options: Options, planner: ChannelPlanner, parallelism: int
    ) -> None:
        said = options.ending_offsets
        end = self.snapshot if isinstance(said, str) else Position(*said)
        self._root = root
        self._fail = options.fail_on_data_loss
        first = channels.first("earliest")
        if isinstance(options.starting_offsets, tuple) and not isinstance(said, str) and end < first.position:
            reason = f"endingOffsets {end} comes before startingOffsets {first.position}"
            raise PbioError("PBIO_BAD_OPTION", reason, hint="exchange the two")
        self._partitions = planner.partitions(channels.pieces(first, end), parallelism=parallelism)
        self.size = sum(reading.bytes for reading in self._partitions)
        self._plans = dict(enumerate(planner.plans))

    def __getstate__(self) -> dict[str, object]:
        return {**self.__dict__, "_partitions": []}  # each task gets its own

    def partitions(self) -> list[InputPartition]:
        return [ChannelPartition(reading) for reading in self._partitions]

    def read(self, partition: InputPartition) -> Iterator[pa.RecordBatch]:
        if isinstance(partition, ChannelPartition):
            yield from read_stretches(self._root, self._plans, partition.reading, fail_on_loss=self._fail)
