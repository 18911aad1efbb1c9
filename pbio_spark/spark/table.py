"""What the data sources "pbio" and "bp5" share: their schema, and a batch reader of what a query needs.

Light to import, since Spark imports it in processes that may never use it; the methods import what they need.
"""

from __future__ import annotations

import json
from collections.abc import Sequence
from copy import copy
from typing import TYPE_CHECKING, Any, ClassVar

from pyspark.sql.datasource import DataSource

from pbio_spark.errors import PbioError
from pbio_spark.spark.hadoop import complete

if TYPE_CHECKING:
    import pyarrow as pa
    from pyspark.sql.types import StructType

    from pbio_spark.pushdown.pruning import Pushdown
    from pbio_spark.spark.adapter.relay import Relayed
    from pbio_spark.spark.reader import BatchReader


class TableSource(DataSource):
    """A source of one table. Spark pickles it after `schema()` and calls the other methods on the copy."""

    relayed: Relayed | None = None
    """What the JVM adapter tells of a query."""

    _inferred: StructType | None = None
    """All columns that `schema()` found; None if the user gave a schema."""

    _scan: Any = None
    """What `schema()` found at the paths."""

    _is_planned = False

    hadoop: ClassVar[dict[str, str]] = {}
    """Hadoop's settings in the session, if `register` has made a class with them."""

    def __init__(self, options: dict[str, str]) -> None:
        super().__init__(copy(options))
        self.unchecked_path = complete(self.options, self.hadoop)

    @property
    def has_snapshot(self) -> bool:
        """Whether all its readers read the same data."""
        return self._scan is not None

    @property
    def has_record_files(self) -> bool:
        """Whether its paths lead to files of records, and its tasks read splits of them."""
        return False

    def infer(self) -> pa.Schema:
        """All columns of the table; sets `_scan`."""
        raise NotImplementedError

    def chosen_columns(self) -> Sequence[str]:
        """The columns that options choose; none for all."""
        raise NotImplementedError

    def plan(self, table: pa.Schema, pushdown: Pushdown, snapshot: Any) -> BatchReader:
        """The reader; `snapshot` is that of an earlier one, or None."""
        raise NotImplementedError

    def schema(self) -> StructType:
        """The columns, if the user gave none. Raises what `infer` and `chosen` raise."""
        from pyspark.sql.types import StructType

        from pbio_spark.formats.arrow.arrow_to_ddl import arrow_to_spark_json
        from pbio_spark.pushdown.pruning import chosen

        table, names = self.infer(), self.chosen_columns()
        self._inferred = StructType.fromJson(json.loads(arrow_to_spark_json(table)))
        return StructType.fromJson(json.loads(arrow_to_spark_json(chosen(table, names)))) if names else self._inferred

    def reader(self, schema: StructType) -> BatchReader:
        from pbio_spark.pushdown.pruning import Pushdown
        from pbio_spark.spark.adapter.notices import suggest_adapter
        from pbio_spark.spark.arrow import spark_to_arrow

        relayed = self.relayed
        table = schema if relayed is None else relayed.table
        if self.chosen_columns():
            # A table in the catalog keeps the columns that the option chose when it was created.
            if self._inferred is None and self.schema().simpleString() != table.simpleString():
                hint = "leave one of them out"
                raise PbioError("PBIO_BAD_OPTION", "the schema differs from the option columns", hint=hint)
            table = self._inferred
        columns = spark_to_arrow(table)
        if relayed is None:
            reader = self.plan(columns, Pushdown(columns if table is schema else spark_to_arrow(schema)), None)
            if not {"columns", "predicate"} & {name.lower() for name in self.options}:
                suggest_adapter(reader.size)
        else:
            reader = relayed.plan(self, columns, schema)
        self._is_planned = True
        return reader

    def __getstate__(self) -> dict[str, Any]:
        """Each task gets a copy of a planned source, of which it needs only the name."""
        return {} if self._is_planned else self.__dict__
