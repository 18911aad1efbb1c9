"""Decodes the columns of a predicate first, and the others only for the records that may meet it."""

from __future__ import annotations

from dataclasses import dataclass

import numpy as np
import pyarrow.compute as pc

from pbio_spark.columns.decode.converter import CompiledPlan, Decoded, Decoder, Int64s
from pbio_spark.pushdown.predicates import Predicate
from pbio_spark.pushdown.pruning import predicate_to_mask

REST = 8
"""How many batches are decoded whole after one of which the predicate kept more than half."""


@dataclass(frozen=True, slots=True)
class Prefilter:
    """A predicate on fields of records, and the plan that decodes its columns."""

    predicate: Predicate
    compiled: CompiledPlan


class PrefilterDecoder:
    """A decoder that refuses records early. Its rows are tested again, so it may let any through."""

    def __init__(self, prefilter: Prefilter, inner: Decoder) -> None:
        self._predicate, self._first, self._inner = prefilter.predicate, Decoder(prefilter.compiled), inner
        self._rest = 0

    def decode(self, starts: Int64s, ends: Int64s) -> Decoded:
        if self._rest:
            self._rest -= 1
            return self._inner.decode(starts, ends)
        first = self._first.decode(starts, ends)
        # The values of bad records are undefined.
        if first.status.any():
            return self._inner.decode(starts, ends)
        kept = pc.indices_nonzero(predicate_to_mask(self._predicate, first.batch)).to_numpy().view(np.int64)
        self._rest = REST if 2 * len(kept) > len(starts) else 0
        return self._inner.decode(starts[kept], ends[kept]).among(kept, len(starts))
