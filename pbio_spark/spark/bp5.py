"""`Bp5DataSource`: what Spark calls. Light to import; the methods import what they need."""

from __future__ import annotations

from collections.abc import Sequence
from functools import cached_property, partial
from typing import TYPE_CHECKING, Any, NoReturn

from pbio_spark.errors import PbioError
from pbio_spark.options.options import Scope
from pbio_spark.options.parse import paths_of
from pbio_spark.spark.errors import says_reason_first
from pbio_spark.spark.reader import BatchReader
from pbio_spark.spark.table import TableSource

if TYPE_CHECKING:
    import pyarrow as pa
    from pyspark.sql.datasource import DataSourceStreamReader
    from pyspark.sql.types import StructType

    from pbio_spark.bp5.table.options import Bp5Options
    from pbio_spark.pushdown.pruning import Pushdown
    from pbio_spark.tables.base import Follower


@says_reason_first
class Bp5DataSource(TableSource):
    """ADIOS2's BP5 folders as a Spark data source: `spark.read.format("bp5")`, `spark.readStream`."""

    @classmethod
    def name(cls) -> str:
        return "bp5"

    @cached_property
    def reading(self) -> Bp5Options:
        from pbio_spark.bp5.table.options import parse_bp5_options

        return parse_bp5_options(self.options, Scope.READ, Scope.STREAM)

    def infer(self) -> pa.Schema:
        """Raises what `scan_datasets` and `scan_to_schema` raise."""
        from pbio_spark.bp5.table.plan import scan_to_schema
        from pbio_spark.bp5.table.scan import scan_datasets

        self._scan = scan_datasets(paths_of(self.options), self.reading).surveyed()
        return scan_to_schema(self._scan)

    def chosen_columns(self) -> Sequence[str]:
        return () if self.reading.rows == "elements" else self.reading.columns

    def plan(self, table: pa.Schema, pushdown: Pushdown, snapshot: Any) -> BatchReader:
        from pbio_spark.bp5.table.options import parse_bp5_options
        from pbio_spark.bp5.table.plan import plan_parts, prepare_scan, read_parts, scan_to_read_plan
        from pbio_spark.bp5.table.scan import scan_datasets
        from pbio_spark.tables.files.partitions import folder_names

        options = parse_bp5_options(self.options, Scope.READ)
        scan = prepare_scan(self._scan or snapshot or scan_datasets(paths_of(self.options), options), table)
        wanted = scan_to_read_plan(scan, table, pushdown=pushdown)
        tasks = [(parts, [part.dataset.path for part in parts]) for parts in plan_parts(scan, wanted)]
        size = sum(file.size for file in scan.files)
        read = partial(read_parts, wanted, options=scan.options)
        return BatchReader(read, tasks, size, scan, folder_names(scan.files))

    def writer(self, schema: StructType, overwrite: bool) -> NoReturn:
        raise _only_read()

    def streamWriter(self, schema: StructType, overwrite: bool) -> NoReturn:  # noqa: N802 - Spark's name
        raise _only_read()

    def streamReader(self, schema: StructType) -> DataSourceStreamReader:  # noqa: N802 - Spark's name
        from pbio_spark.spark.stream import stream_reader

        return stream_reader(lambda: self._follower(schema), self.options)

    def _follower(self, schema: StructType) -> Follower:
        from pbio_spark.bp5.table.follower import FolderFollower
        from pbio_spark.bp5.table.options import parse_bp5_options
        from pbio_spark.options.options import refuse_inference
        from pbio_spark.spark.arrow import spark_to_arrow

        options = parse_bp5_options(self.options, Scope.STREAM)
        if self._scan is not None:
            refuse_inference(options.schema_inference)
        return FolderFollower(paths_of(self.options), options, spark_to_arrow(schema))


def _only_read() -> PbioError:
    hint = 'write the rows with df.write.format("pbio"), or the dataset with ADIOS2'
    return PbioError("PBIO_BAD_OPTION", "BP5 folders can only be read", hint=hint)
