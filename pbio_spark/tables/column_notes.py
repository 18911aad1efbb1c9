"""The option `columnNotes`: a table whose columns have only the metadata that Delta or Iceberg can keep."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from functools import partial
from typing import Any

import pyarrow as pa

from pbio_spark.engine.pushdown.pruning import Pushdown
from pbio_spark.formats.arrow.metadata import with_units_in_comments
from pbio_spark.formats.arrow.tags import with_tags_of, without_tags
from pbio_spark.formats.arrow.written import with_schema
from pbio_spark.tables.base import Follower, Scan, Table


class UntaggedTable:
    """Hides the version tags of a table's inferred columns. Its reads are planned with them, so no value changes."""

    def __init__(self, table: Table, *, has_units_in_comments: bool) -> None:
        self._table = table
        self._has_units_in_comments = has_units_in_comments
        self._tagged = pa.schema([])
        self.chosen_columns: Sequence[str] = table.chosen_columns
        self.snapshot: Any = None

    def schema(self) -> pa.Schema:
        self._table.chosen_columns = self.chosen_columns
        self._tagged = self._table.schema()
        self.snapshot = self._table.snapshot
        untagged = without_tags(self._tagged)
        return with_units_in_comments(untagged) if self._has_units_in_comments else untagged

    def scan(
        self, schema: pa.Schema, pushdown: Pushdown, *, is_projection: bool, parallelism: int = 0, snapshot: Any = None
    ) -> Scan:
        scan = self._table.scan(
            with_tags_of(schema, self._tagged),
            replace(pushdown, schema=with_tags_of(pushdown.schema, self._tagged)),
            is_projection=is_projection,
            parallelism=parallelism,
            snapshot=snapshot,
        )
        return replace(scan, schema=pushdown.schema, read=partial(_read_as, pushdown.schema, scan.read))

    def estimate_rows(self) -> int | None:
        return self._table.estimate_rows()

    def stream(self, schema: pa.Schema, *, is_projection: bool) -> Follower:
        """Its batches keep the tags, since Spark takes no metadata from them."""
        return self._table.stream(with_tags_of(schema, self._tagged), is_projection=is_projection)


def _read_as(schema: pa.Schema, read: Callable[[Any], Iterator[pa.RecordBatch]], work: Any) -> Iterator[pa.RecordBatch]:
    return (with_schema(batch, schema) for batch in read(work))
