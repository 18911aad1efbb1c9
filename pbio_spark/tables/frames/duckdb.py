"""A scan as a source of DuckDB 2.0, which hands it the columns and the predicates of each query.

The protocol is private to DuckDB, so `LazyTable.to_duckdb` imports this module only for versions that were tested.
DuckDB does not test the rows of an accepted predicate again. It compares as Spark does: NaN is the greatest number,
and -0.0 equals 0.0.
"""

from __future__ import annotations

import signal
from _thread import interrupt_main
from collections.abc import Callable, Iterator, Sequence
from datetime import UTC, datetime, timedelta
from itertools import chain

import pyarrow as pa
from duckdb._sources import ArrowScanSource
from duckdb._sources.nodes import Binary, Col, In, Lit, Node, Postfix, Unary, Untranslatable, exact_value

from pbio_spark.base.errors import PbioError
from pbio_spark.engine.pushdown.binding import bound
from pbio_spark.engine.pushdown.predicates import Condition, Predicate, all_of, any_of, compared, negated
from pbio_spark.engine.pushdown.pruning import Pushdown

_EPOCH = datetime(1970, 1, 1, tzinfo=UTC)


class ScanSource(ArrowScanSource):
    """`read` starts a new read of a table that has the columns of `schema`, and about as many rows as `rows`."""

    schema_is_stable = True

    def __init__(self, schema: pa.Schema, read: Callable[[Pushdown], pa.RecordBatchReader], rows: int | None) -> None:
        super().__init__(read)
        self._schema = schema
        self._read = read
        self._rows = rows

    def rows(self) -> int | None:
        """DuckDB chooses the order of joins by this number; no answer depends on it."""
        return self._rows

    def __arrow_c_schema__(self) -> object:
        return self._schema.__arrow_c_schema__()

    def __arrow_c_stream__(self, requested_schema: object = None) -> object:
        """DuckDB takes only objects that have this method for Arrow's."""
        return self._read(Pushdown(self._schema)).__arrow_c_stream__(requested_schema)

    def accepts(self, predicate: Node) -> bool:
        try:
            bound(_to_predicate(predicate), self._schema)
        except Untranslatable, PbioError, OverflowError, RecursionError:
            return False
        return True

    def stream(self, columns: Sequence[int] | None, filters: Sequence[Node]) -> tuple[object, bool]:
        selected = self._schema if columns is None else pa.schema(map(self._schema.field, columns))
        predicate = bound(all_of(map(_to_predicate, filters)), self._schema)
        return self._export(Pushdown(selected, predicate)), columns is not None

    def _export(self, pushdown: Pushdown) -> object:
        """A stream of Arrow's C interface. Ctrl-C fails it, and then arrives again, outside the stream.

        That interface passes an exception on as text, so a `KeyboardInterrupt` would become an ordinary error.
        """
        caught: list[signal.Signals] = []

        def read_until_interrupt() -> Iterator[pa.RecordBatch]:
            try:
                yield from self._read(pushdown)
            except KeyboardInterrupt:
                caught.append(signal.SIGINT)

        # Any Python code would take the repeated signal, even the code that formats an exception for Arrow. So `map`
        # repeats the signal, and its result None fails the stream, since that is no batch.
        batches = chain(read_until_interrupt(), map(interrupt_main, caught))
        return pa.RecordBatchReader.from_batches(pushdown.schema, batches).__arrow_c_stream__()


def _to_predicate(node: Node) -> Predicate:
    """The predicate that holds for exactly the same rows. Raises Untranslatable."""
    match node:
        case Binary(op="AND" | "OR" as op, left=left, right=right):
            return (all_of if op == "AND" else any_of)(map(_to_predicate, (left, right)))
        case Binary(op="=" | "!=" | "<" | "<=" | ">" | ">=" as op, left=Col(parts=path), right=constant):
            return compared(path, op, _to_value(constant))
        case Unary(op="NOT", operand=operand):
            return negated(_to_predicate(operand))
        case In(operand=Col(parts=path), values=constants):
            return Condition(path, "in", tuple(map(_to_value, constants)))
        case Postfix(op="IS NULL" | "IS NOT NULL" as op, operand=Col(parts=path)):
            return Condition(path, op.lower())
    raise Untranslatable(node)


def _to_value(constant: Node) -> object:
    if not (isinstance(constant, Lit) and exact_value(constant)):
        raise Untranslatable(constant)
    if constant.type == "TIMESTAMP WITH TIME ZONE" and isinstance(constant.value, int):
        return _EPOCH + timedelta(microseconds=constant.value)
    return constant.value
