"""Keeps a record whose value has outgrown a column of a stored schema. That is null, and a later one has the value."""

from __future__ import annotations

import logging

import numpy as np
import pyarrow as pa

from ecode.support.remedies import Remedy
from pbio_spark.base.remedies import spell_hint
from pbio_spark.engine.columns.decode.decoded import AnyDecoder, Decoded, Int64s, rows_of
from pbio_spark.engine.columns.decode.steps import Stepper
from pbio_spark.engine.pushdown.pruning import leaves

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
            hint = Remedy("a stream with {pbio.schemaLocation} has the value in a later column")
            log.warning(
                "%s is null where it cannot be computed: %s; %s",
                ", ".join(repr(".".join(path)) for path in leaves(decoded.batch.schema)),
                reason.partition("\n")[0],
                spell_hint(hint),
            )
        batch = decoded.batch.take(pa.array(rows, mask=decoded.status != 0))
        return Decoded(batch, np.where(become_null, 0, decoded.status).astype(np.int32))
