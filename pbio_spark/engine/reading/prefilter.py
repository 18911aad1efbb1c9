"""Decodes the columns of a predicate first, one by one, and the others only for the records that may meet it."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass

import numpy as np
import numpy.typing as npt
import pyarrow as pa
import pyarrow.compute as pc

from pbio_spark.engine.columns import AnyDecoder, CompiledPlan, Decoded, Decoder, Int64s, Stepper, take_rows
from pbio_spark.engine.pushdown.binding import find_column
from pbio_spark.engine.pushdown.predicates import AllOf, Path, Predicate, all_of, conditions
from pbio_spark.engine.pushdown.pruning import leaves, predicate_to_mask

REST = 8
"""For how many batches a stage is left out after one of which it refused no record."""


@dataclass(frozen=True, slots=True)
class Prefilter:
    """A stage: a part of a predicate on fields of records, and the plan that decodes its columns.

    Attributes:
        is_ahead: whether it is worth testing on all records; otherwise it is tested only on bad ones.
    """

    predicate: Predicate
    compiled: CompiledPlan
    is_ahead: bool


def split_into_stages(predicate: Predicate, schema: pa.Schema) -> list[tuple[Predicate, bool]]:
    """The parts of a predicate for each set of columns, the cheapest first, and whether each is worth testing ahead.

    For that it must spare two other columns. Spark adds IS NOT NULL to most queries, and that seldom refuses anything.
    """
    parts: dict[frozenset[Path], list[Predicate]] = {}
    for part in predicate.parts if isinstance(predicate, AllOf) else (predicate,):
        if any(condition.op != "is not null" for condition in conditions(part)):
            parts.setdefault(frozenset(condition.path for condition in conditions(part)), []).append(part)
    costs = {paths: sum(_cost(find_column(schema, path)[1]) for path in paths) for paths in parts}
    columns = len(list(leaves(schema)))
    by_cost = sorted(parts, key=costs.__getitem__)
    return [(all_of(parts[paths]), len(paths) + 2 <= columns) for paths in by_cost if len(paths) < columns]


def _cost(type_: pa.DataType) -> int:
    """The time to decode and test a value, against that of a plain number."""
    return 1 if pa.types.is_primitive(type_) else 3 if pa.types.is_decimal(type_) else 5


class PrefilterDecoder:
    """A decoder that refuses records early. Its rows are tested again, so it may let any through; but a record that
    the predicate excludes is never a bad one for what its other fields hold."""

    def __init__(self, stages: Sequence[Prefilter], inner: AnyDecoder) -> None:
        self._stages, self._inner = [_Stage(stage) for stage in stages], inner

    def find_stepper(self) -> Stepper | None:
        return self._inner.find_stepper()

    def decode(self, starts: Int64s, ends: Int64s) -> Decoded:
        count, kept = len(starts), None
        for stage in self._stages:
            if len(starts) and (passing := stage.find_passing(starts, ends)) is not None:
                starts, ends, kept = starts[passing], ends[passing], passing if kept is None else kept[passing]
        decoded = self._inner.decode(starts, ends)
        if decoded.status.any():
            are_excluded = np.logical_or.reduce([stage.find_excluded(starts, ends) for stage in self._stages])
            if are_excluded.any():
                passing = np.flatnonzero(~are_excluded)
                decoded = self._inner.decode(starts[passing], ends[passing])
                kept = passing if kept is None else kept[passing]
        if kept is None:
            return decoded
        done = len(decoded.status)  # programs may leave records for the next batch
        return decoded.among(kept[:done], count if done == len(kept) else int(kept[done]))


class _Stage:
    def __init__(self, prefilter: Prefilter) -> None:
        self._predicate, self._decoder = prefilter.predicate, Decoder(prefilter.compiled)
        self._is_ahead, self._rest = prefilter.is_ahead, 0

    def find_excluded(self, starts: Int64s, ends: Int64s) -> npt.NDArray[np.bool_]:
        """Which records certainly do not meet the predicate."""
        decoded = self._decoder.decode(starts, ends)
        are_excluded, sound = np.zeros(len(starts), np.bool_), np.flatnonzero(decoded.status == 0)
        mask = predicate_to_mask(self._predicate, take_rows(decoded.batch, sound))
        are_excluded[sound] = ~mask.fill_null(False).to_numpy(zero_copy_only=False)
        return are_excluded

    def find_passing(self, starts: Int64s, ends: Int64s) -> Int64s | None:
        """The numbers of the records that may meet the predicate; None for all."""
        if not self._is_ahead:
            return None
        if self._rest:
            self._rest -= 1
            return None
        decoded = self._decoder.decode(starts, ends)
        if decoded.status.any():  # the values of bad records are undefined
            return None
        mask = predicate_to_mask(self._predicate, decoded.batch)
        if mask.true_count == len(starts):
            self._rest = REST
            return None
        passing = pc.indices_nonzero(mask)
        return np.frombuffer(passing.buffers()[1], np.int64, len(passing))  # `to_numpy` would import pandas
