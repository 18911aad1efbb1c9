"""`PbioDataSource`, the class that Spark calls.

Light to import, since Spark imports it in processes that may never use it; the methods import what they need.
"""

from __future__ import annotations

import json
from collections.abc import Sequence
from functools import cached_property, partial
from typing import TYPE_CHECKING, Any

from pbio_spark.errors import PbioError
from pbio_spark.options.options import Scope
from pbio_spark.options.parse import OVERWRITE_FILTERS, check_known, parse_options, paths_of, space_of
from pbio_spark.spark.errors import says_reason_first
from pbio_spark.spark.reader import BatchReader
from pbio_spark.spark.table import TableSource

if TYPE_CHECKING:
    import pyarrow as pa
    from pyspark.sql.datasource import DataSourceStreamReader
    from pyspark.sql.types import StructType

    from pbio_spark.options.options import Options
    from pbio_spark.pushdown.pruning import Pushdown
    from pbio_spark.spark.channel_writer import ChannelStreamWriter, ChannelWriter
    from pbio_spark.spark.writer import PbioWriter
    from pbio_spark.tables.base import Follower


@says_reason_first
class PbioDataSource(TableSource):
    """PBIO/FFS files as a Spark data source: `spark.read.format("pbio")`, `spark.readStream`, `df.write`."""

    @classmethod
    def name(cls) -> str:
        return "pbio"

    @cached_property
    def reading(self) -> Options:
        return parse_options(self.options, Scope.READ, Scope.STREAM)

    @property
    def has_record_files(self) -> bool:
        return not {"channel", "channels", "channelpattern", "channelcolumn"} & {name.lower() for name in self.options}

    def infer(self) -> pa.Schema:
        """Raises what `scan_files` and `scan_to_schema` raise."""
        from pbio_spark.tables.files.planning import files_to_read, scan_files, scan_to_schema

        options = self.reading
        if options.reads_channels:
            from pbio_spark.tables.channels.plan import channels_to_schema

            return channels_to_schema(space_of(self.options), options)
        self._scan = scan_files(files_to_read(paths_of(self.options), options), options)
        return scan_to_schema(self._scan)

    def chosen_columns(self) -> Sequence[str]:
        return self.reading.columns

    def plan(self, table: pa.Schema, pushdown: Pushdown, snapshot: Any) -> BatchReader:
        from pbio_spark.tables.files.partitions import folder_names
        from pbio_spark.tables.files.planning import files_to_read, plan_partitions, scan_files
        from pbio_spark.tables.files.splits import read_splits, scan_to_plan

        check_known(self.options, Scope.READ)
        options, is_projection = self.reading, self._inferred is None
        parallelism = 0 if self.relayed is None else self.relayed.parallelism
        if options.reads_channels:
            from pbio_spark.tables.channels.plan import plan_batch

            root = space_of(self.options)
            read, readings, end = plan_batch(
                root, options, table, pushdown, snapshot, parallelism, is_projection=is_projection
            )
            return BatchReader(read, [(one, ()) for one in readings], sum(one.bytes for one in readings), end)
        scan = self._scan
        if scan is None:
            files = files_to_read(paths_of(self.options), options) if snapshot is None else snapshot
            scan = scan_files(files, options, table, pushdown)
        plan = scan_to_plan(scan, table, is_projection=is_projection, pushdown=pushdown)
        found = plan_partitions(scan.files, scan.file_indexes, scan.options, plan, parallelism)
        tasks = [(splits, [split.file.path for split in splits]) for splits in found]
        paths = {path for _, its in tasks for path in its}
        if spared := [file.path for file in scan.files if file.size and file.path not in paths]:
            # The first task notes the files that the query need not read.
            tasks = tasks or [((), [])]
            tasks[0][1].extend(spared)
        size = sum(split.bytes for splits in found for split in splits)
        read = partial(read_splits, plan, options=scan.options)
        return BatchReader(read, tasks, size, scan.files, folder_names(scan.files))

    def streamReader(self, schema: StructType) -> DataSourceStreamReader:  # noqa: N802 - Spark's name
        from pbio_spark.spark.stream import stream_reader

        return stream_reader(lambda: self._follower(schema), self.options)

    def _follower(self, schema: StructType) -> Follower:
        from pbio_spark.options.options import refuse_inference
        from pbio_spark.spark.arrow import spark_to_arrow

        options = parse_options(self.options, Scope.STREAM)
        if options.reads_channels:
            from pbio_spark.spark.stream import stop_in_order
            from pbio_spark.tables.channels.follower import ChannelFollower

            root, columns = space_of(self.options), spark_to_arrow(schema)
            return ChannelFollower(root, options, columns, is_projection=self._inferred is None, attached=stop_in_order)
        from pbio_spark.tables.file_stream.stream import FileStream

        if self._scan is not None and options.c_header is None:
            refuse_inference(options.schema_inference)
        return FileStream(paths_of(self.options), options, spark_to_arrow(schema))

    def writer(self, schema: StructType, overwrite: bool) -> PbioWriter | ChannelWriter:
        from pbio_spark.spark.adapter.filters import filters_to_predicate
        from pbio_spark.spark.arrow import spark_to_arrow
        from pbio_spark.spark.writer import PbioWriter

        (path,) = paths_of(self.options)
        options = parse_options(self.options, Scope.WRITE)
        if options.writes_channels:
            from pbio_spark.spark.channel_writer import ChannelWriter

            return ChannelWriter(path, options, spark_to_arrow(schema), overwrite)
        columns, filters = spark_to_arrow(schema), self.options.get(OVERWRITE_FILTERS)
        replaced = None if filters is None else filters_to_predicate(json.loads(filters), columns)
        return PbioWriter(path, options, columns, overwrite, replaced)

    def streamWriter(self, schema: StructType, overwrite: bool) -> ChannelStreamWriter:  # noqa: N802 - Spark's name
        from pbio_spark.spark.arrow import spark_to_arrow

        (path,) = paths_of(self.options)
        options = parse_options(self.options, Scope.WRITE_STREAM)
        if not options.writes_channels:
            from pbio_spark.tables.write.job import refuse_space

            refuse_space(path)
            raise PbioError(
                "PBIO_USE_A_CHANNEL",
                "cannot write a stream to a plain folder, where a retried batch would appear twice",
                file=path,
                hint="write to a channel space with the option channel or channelColumn: its log keeps each batch "
                "once; `pbio space init` makes one",
            )
        from pbio_spark.spark.channel_writer import ChannelStreamWriter

        return ChannelStreamWriter(path, options, spark_to_arrow(schema), overwrite)
