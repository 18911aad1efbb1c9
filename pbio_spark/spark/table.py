"""`TableSource` adapts any `Table` to Spark: its schema, a batch reader of what a query needs, and a stream reader.

Light to import, since Spark imports it in processes that may never use it; the methods import what they need.
"""

from __future__ import annotations

import json
from collections.abc import Sequence
from copy import copy
from functools import cached_property
from typing import TYPE_CHECKING, Any, ClassVar

from pyspark.sql.datasource import DataSource

from pbio_spark.base.errors import PbioError
from pbio_spark.spark.credentials import refuse_credentials
from pbio_spark.spark.hadoop import complete
from pbio_spark.spark.reader import BatchReader
from pbio_spark.tables.options.options import Scope
from pbio_spark.tables.options.parse import given_paths

if TYPE_CHECKING:
    import pyarrow as pa
    from pyspark.sql.datasource import DataSourceStreamReader
    from pyspark.sql.types import StructType

    from pbio_spark.engine.pushdown.pruning import Pushdown
    from pbio_spark.spark.adapter.relay import Relayed
    from pbio_spark.tables.base import Scan, Table


class TableSource(DataSource):
    """A source of one table. Spark pickles it after `schema()` and calls the other methods on the copy."""

    relayed: Relayed | None = None
    """What the JVM adapter tells of a query."""

    streamed: StructType | None = None
    """The columns of a stream, if the adapter asks for a reader whose tasks send only some of them."""

    _inferred: StructType | None = None
    """All columns that `schema()` found; None if the user gave a schema."""

    _is_planned = False

    hadoop: ClassVar[dict[str, str]] = {}
    """Hadoop's settings in the session, if `register` has made a class with them."""

    def __init__(self, options: dict[str, str]) -> None:
        super().__init__(copy(options))
        self.unchecked_path = complete(self.options, self.hadoop)

    @cached_property
    def table(self) -> Table:
        """What the options and paths name, for a batch or a stream."""
        return self.open_table()

    @property
    def has_snapshot(self) -> bool:
        """Whether all its readers read the same data."""
        return self._inferred is not None and self.table.snapshot is not None

    @property
    def has_record_files(self) -> bool:
        """Whether its paths lead to files of records, and its tasks read splits of them."""
        return False

    def open_table(self) -> Table:
        """Parse the options, which may be those of a batch or of a stream."""
        raise NotImplementedError

    def check_options(self, scope: Scope) -> None:
        """Raise PBIO_UNKNOWN_OPTION for an option that does not apply to a batch, or to a stream."""
        raise NotImplementedError

    def scan(self, schema: pa.Schema, pushdown: Pushdown, parallelism: int = 0, snapshot: Any = None) -> Scan:
        """Plan a batch; see `Table.scan`."""
        self.check_options(Scope.READ)
        is_projection = self._inferred is None
        return self.table.scan(
            schema, pushdown, is_projection=is_projection, parallelism=parallelism, snapshot=snapshot
        )

    def schema(self) -> StructType:
        """The columns, if the user gave none. Raises what `Table.schema` and `chosen` raise."""
        from pyspark.sql.types import StructType

        from pbio_spark.engine.pushdown.pruning import chosen
        from pbio_spark.formats.arrow.arrow_to_ddl import arrow_to_spark_json

        if (
            self.options.get("provider", "").lower() == self.name()
        ):  # CREATE TABLE without the adapter, which asks first
            refuse_credentials(self.options, self.options.get("path"))
        table, names = self.table.schema(), self.table.chosen_columns
        self._inferred = StructType.fromJson(json.loads(arrow_to_spark_json(table)))
        return StructType.fromJson(json.loads(arrow_to_spark_json(chosen(table, names)))) if names else self._inferred

    def reader(self, schema: StructType) -> BatchReader:
        from pbio_spark.engine.pushdown.pruning import Pushdown
        from pbio_spark.spark.adapter.notices import suggest_adapter
        from pbio_spark.spark.arrow import spark_to_arrow
        from pbio_spark.spark.compat import refuse_empty_schema

        relayed = self.relayed
        table = schema if relayed is None else relayed.table
        if self.table.chosen_columns:
            # A table in the catalog keeps the columns that the option chose when it was created.
            if self._inferred is None and self.schema().simpleString() != table.simpleString():
                raise _other_columns()
            table = self._inferred
        columns = spark_to_arrow(table)
        if relayed is None:
            refuse_empty_schema(schema)
            scan = self.scan(columns, Pushdown(columns if table is schema else spark_to_arrow(schema)))
            if not {"columns", "predicate"} & {name.lower() for name in self.options}:
                suggest_adapter(scan.size)
        else:
            scan = relayed.plan(self, columns, schema)
        self._is_planned = True
        return BatchReader(scan)

    def streamReader(self, schema: StructType) -> DataSourceStreamReader:  # noqa: N802 - Spark's name
        from pbio_spark.spark.arrow import spark_to_arrow
        from pbio_spark.spark.compat import refuse_empty_schema
        from pbio_spark.spark.stream import StreamReader, stream_reader

        def make_reader() -> StreamReader:
            self.check_options(Scope.STREAM)
            refuse_empty_schema(schema)
            table = columns = spark_to_arrow(self.streamed or schema)
            if names := self.table.chosen_columns:
                if self._inferred is not None:
                    table = spark_to_arrow(self._inferred)
                elif not _are_chosen(columns, names):  # a table in the catalog has both
                    raise _other_columns()
            follower = self.table.stream(table, is_projection=self._inferred is None)
            return StreamReader(follower, columns, given_paths(self.options))

        return stream_reader(make_reader, self.options)

    def __getstate__(self) -> dict[str, Any]:
        """Each task gets a copy of a planned source, of which it needs only the name."""
        return {} if self._is_planned else self.__dict__


def _are_chosen(schema: pa.Schema, names: Sequence[str]) -> bool:
    """Whether a schema has the named columns and no others."""
    from pbio_spark.engine.pushdown.pruning import chosen

    try:
        return bool(chosen(schema, names) == schema)
    except PbioError:
        return False


def _other_columns() -> PbioError:
    return PbioError("PBIO_BAD_OPTION", "the schema differs from the option columns", hint="leave one of them out")
