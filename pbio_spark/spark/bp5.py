"""`Bp5DataSource`: what Spark calls. Light to import; the methods import what they need."""

from __future__ import annotations

from typing import TYPE_CHECKING, NoReturn

from pbio_spark.base.errors import PbioError
from pbio_spark.spark.errors import says_reason_first
from pbio_spark.spark.table import TableSource
from pbio_spark.tables.options.options import Scope
from pbio_spark.tables.options.parse import paths_of

if TYPE_CHECKING:
    from pyspark.sql.types import StructType

    from pbio_spark.tables.base import Table


@says_reason_first
class Bp5DataSource(TableSource):
    """ADIOS2's BP5 folders as a Spark data source: `spark.read.format("bp5")`, `spark.readStream`."""

    @classmethod
    def name(cls) -> str:
        return "bp5"

    def open_table(self) -> Table:
        from pbio_spark.connectors.bp5.table.options import parse_bp5_options
        from pbio_spark.connectors.bp5.table.table import Bp5Table
        from pbio_spark.spark.compat import refuse_unsigned

        options = parse_bp5_options(self.options, Scope.READ, Scope.STREAM)
        refuse_unsigned(options.unsigned_long_as)
        return Bp5Table(paths_of(self.options), options)

    def check_options(self, scope: Scope) -> None:
        from pbio_spark.connectors.bp5.table.options import parse_bp5_options

        parse_bp5_options(self.options, scope)

    def writer(self, schema: StructType, overwrite: bool) -> NoReturn:
        raise _only_read()

    def streamWriter(self, schema: StructType, overwrite: bool) -> NoReturn:  # noqa: N802 - Spark's name
        raise _only_read()


def _only_read() -> PbioError:
    hint = 'write the rows with df.write.format("pbio"), or the dataset with ADIOS2'
    return PbioError("PBIO_BAD_OPTION", "BP5 folders can only be read", hint=hint)
