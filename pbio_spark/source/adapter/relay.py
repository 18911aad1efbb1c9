"""The Python end of the JVM adapter: what it tells of a query, and the reader that answers it."""

from __future__ import annotations

import json
import pickle
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass
from decimal import Decimal
from functools import partial
from typing import Any

import pyarrow as pa
from pyspark.sql.types import StructType

from pbio_spark.pushdown.binding import find_column
from pbio_spark.pushdown.predicates import Condition, Predicate, all_of, any_of, compared, negated
from pbio_spark.pushdown.pruning import Pushdown
from pbio_spark.source.arrow import spark_to_arrow
from pbio_spark.source.reader import BatchReader
from pbio_spark.source.table import TableSource

_OPS = {"IN": "in", "IS_NULL": "is null", "IS_NOT_NULL": "is not null", "STARTS_WITH": "starts with"}


def relayed(source: bytes, query: bytes, note: bytes) -> TableSource:
    """A source with a query. The adapter calls it by a pickle, the only message that Spark passes on for each scan.

    Args:
        source: pickled, as Spark created it for the table.
        query: JSON.
        note: the pickled last partition of the table's first scan; empty for that scan.
    """
    made: TableSource = pickle.loads(source)  # noqa: S301 - Spark's own pickles of our objects
    said = json.loads(query)
    snapshot = pickle.loads(note).value[1] if note else None  # noqa: S301
    keeps = not note and not made.has_snapshot
    table = StructType.fromJson(json.loads(said["table"]))
    made.relayed = Relayed(
        table, said["filters"], said["limit"], said["count"], said["empty"], said["parallelism"], snapshot, keeps
    )
    return made


@dataclass(frozen=True, slots=True)
class Relayed:
    """A query on a table.

    Attributes:
        filters: each is `[name, operand, ...]`; a column is its path, a constant the text of what Arrow stores.
        limit: the rows that suffice; negative for all.
        is_count: whether each task gives only the number of its rows.
        is_empty: whether the query needs rows but no column; they are sent as one column of nulls.
        parallelism: how many tasks can run at once.
        snapshot: what the first scan of the table has found.
        keeps_snapshot: whether later scans need that of this one.
    """

    table: StructType
    filters: list[Any]
    limit: int
    is_count: bool
    is_empty: bool
    parallelism: int
    snapshot: Any
    keeps_snapshot: bool

    def pushdown(self, table: pa.Schema, result: StructType) -> Pushdown:
        predicate = all_of(_predicate(said, table) for said in self.filters)
        return Pushdown(pa.schema([]) if self.is_count or self.is_empty else spark_to_arrow(result), predicate)

    def reader(self, inner: BatchReader) -> BatchReader:
        """Applies the limit or the count. Its last partition is a note, which the adapter reads and takes away."""
        note: Any = (f"size={inner.size};", inner.snapshot if self.keeps_snapshot else None)
        # Spark adds up the counts, and the sum of none would be null.
        tasks = [*(inner.tasks or [(None, ())] * self.is_count), note]
        read = partial(_answer, inner.read_task, self.limit, self.is_count, self.is_empty)
        return BatchReader(read, tasks, inner.size, inner.snapshot)


def _predicate(said: list[Any], table: pa.Schema) -> Predicate:
    name, *operands = said
    if name in ("AND", "OR"):
        return (all_of if name == "AND" else any_of)(_predicate(part, table) for part in operands)
    if name == "NOT":
        return negated(_predicate(operands[0], table))
    path, type_ = find_column(table, tuple(operands[0]))
    values = tuple(_constant(text, type_) for text in operands[1:])
    return Condition(path, _OPS[name], values) if name in _OPS else compared(path, name, values[0])


def _constant(text: str, type_: pa.DataType) -> object:
    if pa.types.is_decimal(type_):
        return int(Decimal(f"{text}e{type_.scale}"))
    if pa.types.is_boolean(type_):
        return text == "true"
    return text if pa.types.is_string(type_) else float(text) if pa.types.is_floating(type_) else int(text)


def _answer(
    read: Callable[[Any], Iterator[pa.RecordBatch]], limit: int, is_count: bool, is_empty: bool, work: Any
) -> Iterator[pa.RecordBatch]:
    batches = iter(()) if work is None else read(work)
    if is_count:
        return iter([pa.record_batch({"count": [sum(batch.num_rows for batch in batches)]})])
    if is_empty:
        batches = (pa.record_batch({"none": pa.nulls(batch.num_rows)}) for batch in batches)
    return batches if limit < 0 else _first(batches, limit)


def _first(batches: Iterable[pa.RecordBatch], rows: int) -> Iterator[pa.RecordBatch]:
    for batch in batches:
        yield batch.slice(0, min(rows, batch.num_rows))
        rows -= batch.num_rows
        if rows <= 0:
            return
