"""Defines what every decoder offers and returns, whether or not it runs programs."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Protocol, TypeAlias

import numpy as np
import numpy.typing as npt
import pyarrow as pa

from pbio_spark.base.errors import PbioError
from pbio_spark.engine.columns.decode.steps import Stepper

Int64s: TypeAlias = npt.NDArray[np.int64]


Int32s: TypeAlias = npt.NDArray[np.int32]


EXPANDS = 1 << 30
"""This bit is set in the status of a record whose columns would be too large for its length (`wire.room_of`)."""

NULL_KEY = 1 << 29
"""This bit is set in the status of a record that has a map with a null key."""


@dataclass(frozen=True, slots=True)
class Decoded:
    """Holds the rows of some records, and says what became of each record.

    Attributes:
        batch: the requested columns. The rows of bad records are undefined.
        status: 0 for a valid record. For a bad one, it is one plus the number of the node to blame, or -1 if there is
            none.
        rows: the row of each record, or -1 if it has none. None means that record i has row i.
        refused: which valid records a program filtered out.
        errors: the reason for each record on which a program trapped.
    """

    batch: pa.RecordBatch
    status: Int32s
    rows: Int64s | None = None
    refused: npt.NDArray[np.bool_] | None = None
    errors: Mapping[int, PbioError] = field(default_factory=dict)

    def among(self, kept: Int64s, count: int) -> Decoded:
        """Widen the result to `count` records. The decoded ones have the indices `kept`; the others are refused."""
        status = np.zeros(count, np.int32)
        rows = np.full(count, -1, np.int64)
        refused = np.ones(count, np.bool_)
        status[kept] = self.status
        rows[kept] = np.arange(len(kept)) if self.rows is None else self.rows
        refused[kept] = False if self.refused is None else self.refused
        errors = {int(kept[index]): error for index, error in self.errors.items()}
        return Decoded(self.batch, status, rows, refused, errors)


class AnyDecoder(Protocol):
    def decode(self, starts: Int64s, ends: Int64s) -> Decoded:
        """Decode records as `Decoder.decode` does. A shorter `status` leaves the last records for the next call."""

    def find_stepper(self) -> Stepper | None:
        """Offer the work to a sweep (see `steps`), unless it keeps state or visits a record more than once."""


def rows_of(decoded: Decoded) -> Int64s:
    """Return the row of each record, or -1 if it has none."""
    return np.arange(len(decoded.status)) if decoded.rows is None else decoded.rows
