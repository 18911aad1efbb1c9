"""`PbioDataSource`, the class that Spark calls.

Light to import, since Spark imports it in processes that may never use it; the methods import what they need.
"""

from __future__ import annotations

import json
from functools import cached_property
from typing import TYPE_CHECKING

from pbio_spark.spark.errors import says_reason_first
from pbio_spark.spark.table import TableSource
from pbio_spark.tables.options.options import Scope
from pbio_spark.tables.options.parse import (
    IN_CATALOG,
    OVERWRITE_FILTERS,
    READ_LISTINGS,
    STREAM_BATCH,
    check_known,
    parse_options,
    paths_of,
)

if TYPE_CHECKING:
    import pyarrow as pa
    from pyspark.sql.types import StructType

    from pbio_spark.spark.channel_writer import ChannelStreamWriter, ChannelWriter
    from pbio_spark.spark.stream_writer import FolderStreamWriter, RelayedStreamWriter
    from pbio_spark.spark.writer import PbioWriter
    from pbio_spark.tables.base import Table
    from pbio_spark.tables.options.options import Options


@says_reason_first
class PbioDataSource(TableSource):
    """PBIO/FFS files as a Spark data source: `spark.read.format("pbio")`, `spark.readStream`, `df.write`."""

    @classmethod
    def name(cls) -> str:
        return "pbio"

    @cached_property
    def reading(self) -> Options:
        from pbio_spark.spark.compat import refuse_unsigned

        options = parse_options(self.options, Scope.READ, Scope.STREAM)
        refuse_unsigned(options.unsigned_long_as)
        return options

    @property
    def follows_session(self) -> bool:
        """Whether `spark.pbio.strict` decides, since the option is not given."""
        return "strict" not in map(str.lower, self.options)

    @property
    def has_record_files(self) -> bool:
        return not {"channel", "channels", "channelpattern", "channelcolumn"} & {name.lower() for name in self.options}

    def open_table(self) -> Table:
        from pbio_spark.tables.api import open_table

        options = self.reading
        return open_table(paths_of(self.options), options)

    def check_options(self, scope: Scope) -> None:
        check_known(self.options, scope)

    def writer(self, schema: StructType, overwrite: bool) -> PbioWriter | ChannelWriter | RelayedStreamWriter:
        from pbio_spark.spark.adapter.filters import filters_to_predicate
        from pbio_spark.spark.writer import PbioWriter
        from pbio_spark.tables.files.read_listing import ReadListing

        (path,) = paths_of(self.options)
        if STREAM_BATCH in self.options:
            from pbio_spark.spark.stream_writer import RelayedStreamWriter

            options = parse_options(self.options, Scope.WRITE_STREAM)
            return RelayedStreamWriter(path, options, self._to_written(schema), overwrite)
        options = parse_options(self.options, Scope.WRITE)
        if options.writes_channels:
            from pbio_spark.spark.channel_writer import ChannelWriter

            return ChannelWriter(path, options, self._to_written(schema), overwrite)
        columns, filters = self._to_written(schema), self.options.get(OVERWRITE_FILTERS)
        replaced = None if filters is None else filters_to_predicate(json.loads(filters), columns)
        reads = list(map(ReadListing.from_json, json.loads(self.options.get(READ_LISTINGS, "[]"))))
        return PbioWriter(path, options, columns, overwrite, replaced, reads=reads)

    def streamWriter(self, schema: StructType, overwrite: bool) -> ChannelStreamWriter | FolderStreamWriter:  # noqa: N802
        (path,) = paths_of(self.options)
        options = parse_options(self.options, Scope.WRITE_STREAM)
        if options.writes_channels:
            from pbio_spark.spark.channel_writer import ChannelStreamWriter

            stream = self.options.get("checkpointLocation") or self.options.get("queryName") or ""
            return ChannelStreamWriter(path, options, self._to_written(schema), overwrite, stream)
        from pbio_spark.spark.stream_writer import FolderStreamWriter

        return FolderStreamWriter(path, options, self._to_written(schema), overwrite)

    def _to_written(self, schema: StructType) -> pa.Schema:
        from pbio_spark.spark.arrow import refuse_collations, spark_to_arrow

        if IN_CATALOG not in self.options:
            refuse_collations(schema)
        return spark_to_arrow(schema)
