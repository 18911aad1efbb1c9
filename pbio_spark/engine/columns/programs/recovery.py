"""Keeps a record although one of its optional columns cannot be computed.

Such a column becomes null (`OptionalDecoder`). If the reader's programs use it, its trap ends their whole pipeline, so
the record runs again through a pipeline in which the column is null (`RetryingDecoder`).
"""

from __future__ import annotations

import logging

import numpy as np
import pyarrow as pa

from ecode.support.remedies import Remedies, Remedy
from pbio_spark.base.errors import PbioError
from pbio_spark.base.remedies import spell_hint
from pbio_spark.engine.columns.decode.decoded import AnyDecoder, Decoded, Int64s, rows_of
from pbio_spark.engine.columns.decode.steps import Stepper
from pbio_spark.engine.pushdown.pruning import leaves
from pbio_spark.engine.values.rows import columns_to_batch

log = logging.getLogger("pbio_spark.columns")


class OptionalDecoder:
    """Gives nulls for a record whose columns cannot be computed, and warns once. Damage stays an error."""

    def __init__(self, inner: AnyDecoder) -> None:
        self._inner = inner
        self._has_warned = False

    def find_stepper(self) -> Stepper | None:
        return self._inner.find_stepper()

    def decode(self, starts: Int64s, ends: Int64s) -> Decoded:
        decoded = self._inner.decode(starts, ends)
        if not decoded.status.any():
            return decoded
        rows = rows_of(decoded)
        # A bad record with a row has a value that does not fit. One with neither a row nor an error is damaged.
        become_null = (decoded.status != 0) & (rows >= 0)
        become_null[list(decoded.errors)] = True
        if become_null.any() and not self._has_warned:
            self._has_warned = True
            reason = next((error.reason for error in decoded.errors.values()), "the value does not fit the column")
            hint = Remedies(
                Remedy("name the record's own version with {readerFormat} to get its value"),
                Remedy("a stream with {pbio.schemaLocation} has the value in a later column"),
            )
            log.warning(
                "%s is null where it cannot be computed: %s; %s",
                ", ".join(repr(".".join(path)) for path in leaves(decoded.batch.schema)),
                reason.partition("\n")[0],
                spell_hint(hint),
            )
        batch = decoded.batch.take(pa.array(rows, mask=decoded.status != 0))
        return Decoded(batch, np.where(become_null, 0, decoded.status).astype(np.int32))


class RetryingDecoder:
    """Gives the records on which the programs of one decoder trap to another."""

    def __init__(self, first: AnyDecoder, second: AnyDecoder) -> None:
        self._first = first
        self._second = second

    def find_stepper(self) -> Stepper | None:
        return self._first.find_stepper()

    def decode(self, starts: Int64s, ends: Int64s) -> Decoded:
        decoded = self._first.decode(starts, ends)
        if not decoded.errors or decoded.refused is None:
            return decoded
        status = decoded.status
        rows = rows_of(decoded)
        refused = decoded.refused
        errors = dict[int, PbioError]()
        batches = [decoded.batch]
        waiting = np.array(sorted(decoded.errors))
        while len(waiting):
            retried = self._second.decode(starts[waiting], ends[waiting])
            done = waiting[: len(retried.status)]
            waiting = waiting[len(retried.status) :]
            retried_rows = rows_of(retried)
            status[done] = retried.status
            refused[done] = False if retried.refused is None else retried.refused
            rows[done] = np.where(retried_rows < 0, -1, retried_rows + sum(map(len, batches)))
            errors |= {int(done[index]): error for index, error in retried.errors.items()}
            batches.append(retried.batch)
        # Put the rows of all attempts back into the order of their records.
        order = rows[rows >= 0]
        schema = decoded.batch.schema
        columns = [pa.concat_arrays([batch[name] for batch in batches]).take(order) for name in schema.names]
        rows[rows >= 0] = np.arange(len(order))
        return Decoded(columns_to_batch(columns, schema, len(order)), status, rows, refused, errors)
