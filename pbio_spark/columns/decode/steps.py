"""A decoder's work as calls of kernels, for a loop that has only a few records of a batch in memory at a time."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import NamedTuple

import pyarrow as pa


class KernelCall(NamedTuple):
    """A kernel that goes on where it has stopped, and appends to its outputs. All attributes are addresses.

    Attributes:
        starts_at, ends_at: of the entries of its table that point to the places of records.
        first_at: of the number of its next record.
        passed: of a byte for each record, 1 if later calls get it and else 0; 0 if they get all.
    """

    entry: int
    of_call: int
    starts_at: int
    ends_at: int
    first_at: int
    passed: int = 0


class Steps(NamedTuple):
    """One batch in the making.

    Attributes:
        limits: the addresses of counters, each with the value beyond which the batch should end.
        finish: gets the number of records that have passed all calls, and returns their rows; None if a record is bad.
            After RoomError, the next batch has more room. It keeps the memory of the calls alive.
    """

    calls: Sequence[KernelCall]
    limits: Sequence[tuple[int, int]]
    finish: Callable[[int], pa.RecordBatch | None]


class Stepper(NamedTuple):
    """
    Attributes:
        row_bytes: the memory that a batch takes for each record, judged by earlier batches.
        begin: makes room for a number of records.
    """

    row_bytes: float
    begin: Callable[[int], Steps]


def chain_steppers(
    steppers: Sequence[Stepper | None], join: Callable[[Sequence[pa.RecordBatch], int], pa.RecordBatch]
) -> Stepper | None:
    """Several over the same records, unless one is missing. `join` gets their batches and the number of rows."""
    present = [stepper for stepper in steppers if stepper is not None]

    def begin(most: int) -> Steps:
        parts = [stepper.begin(most) for stepper in present]

        def finish(rows: int) -> pa.RecordBatch | None:
            batches = [part.finish(rows) for part in parts]
            return None if any(batch is None for batch in batches) else join(batches, rows)

        calls = [call for part in parts for call in part.calls]
        return Steps(calls, [limit for part in parts for limit in part.limits], finish)

    return Stepper(sum(stepper.row_bytes for stepper in present), begin) if len(present) == len(steppers) else None
