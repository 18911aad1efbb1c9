"""Runs the converters that have programs, batch by batch.

Programs may write far more than they read, so a call may decode only the first records and leave the others for the
next call. Each record must still change the state exactly once. A decoder therefore runs on a copy of the state, and
commits the copy when it knows which records it returns.
"""

from __future__ import annotations

from collections.abc import Mapping
from copy import deepcopy
from dataclasses import replace
from typing import TYPE_CHECKING

import numpy as np
import numpy.typing as npt

from ecode.columns import BatchResult
from ecode.outcome import Statics
from pbio_spark.base.errors import PbioError
from pbio_spark.engine.columns.decode.decoded import Decoded, Int64s
from pbio_spark.engine.columns.decode.steps import Stepper, chain_steppers
from pbio_spark.engine.columns.programs.pipeline import Programs

if TYPE_CHECKING:
    from pbio_spark.engine.columns.programs.converter import FilterConverter, ProgramConverter


class FilterDecoder:
    """Runs a filter over all records, and the inner decoder over those that pass."""

    def __init__(self, converter: FilterConverter, most_bytes: int) -> None:
        self.converter = converter
        self._max_bytes = most_bytes
        self._inner = converter.inner.decoder(most_bytes)
        self._capacities: dict[str, int] = {}
        self._state = _State(converter.programs.initial, converter.programs.statics)

    def decode(self, starts: Int64s, ends: Int64s) -> Decoded:
        programs = self.converter.programs
        statics = self._state.copy()
        result = programs.run(starts, ends, self._capacities, self._max_bytes, statics)
        kept = np.flatnonzero(result.passed)
        decoded = self._inner.decode(starts[kept], ends[kept])
        if len(decoded.status) < len(kept):
            # The first record that was not decoded, and all after it, come again.
            done = int(kept[len(decoded.status)])
            result = result.first(done)
            kept = kept[: len(decoded.status)]
            if statics:
                # The filter has seen too many records, so compute the state again from those that are returned.
                statics = self._state.copy()
                programs.run(starts[:done], ends[:done], self._capacities, self._max_bytes, statics)
        self._state.commit(statics)
        return _with_dropped_records(decoded, kept, self.converter.programs, result)

    def find_stepper(self) -> Stepper | None:
        filter_stepper = self.converter.programs.find_stepper(self._capacities, 1, None)
        return chain_steppers([filter_stepper, self._inner.find_stepper()], lambda batches, _: batches[1])

    def select(self, starts: Int64s, ends: Int64s) -> tuple[npt.NDArray[np.bool_], Mapping[int, PbioError | None]]:
        """Run only the filter. Return which records pass, and the errors of those on which it trapped."""
        programs = self.converter.programs
        statics = self._state.copy()
        result = programs.run(starts, ends, self._capacities, self._max_bytes, statics)
        self._state.commit(statics)
        return result.passed.view(np.bool_), programs.traps(result)


class ProgramDecoder:
    """Runs a pipeline that writes columns."""

    def __init__(self, converter: ProgramConverter, most_bytes: int) -> None:
        self.converter = converter
        self._max_bytes = most_bytes
        self._capacities: dict[str, int] = {}
        self._max_records = 1
        self._state = _State(converter.programs.initial, converter.programs.statics)

    def decode(self, starts: Int64s, ends: Int64s) -> Decoded:
        statics = self._state.copy()
        result = self.converter.programs.run(starts, ends, self._capacities, self._max_bytes, statics)
        decoded = result_to_decoded(self.converter, result)
        self._state.commit(statics)
        self._max_records = max(self._max_records, len(decoded.status))
        return decoded

    def find_stepper(self) -> Stepper | None:
        return self.converter.programs.find_stepper(self._capacities, self._max_records, self.converter.output)


class _State:
    """Holds the state of programs between batches."""

    def __init__(self, initial: Statics, kept: Statics | None) -> None:
        """Keep the state in the caller's dict `kept`, if there is one. `initial` supplies what it lacks."""
        self._initial = initial
        self._kept: Statics = {} if kept is None else kept

    def copy(self) -> Statics:
        """Return the present state as a dict that programs may change."""
        return {
            name: self._kept[name] if name in self._kept else deepcopy(value) for name, value in self._initial.items()
        }

    def commit(self, statics: Statics) -> None:
        """Accept a changed copy as the present state."""
        self._kept.update(statics)


def result_to_decoded(converter: ProgramConverter, result: BatchResult) -> Decoded:
    """Turn what a pipeline wrote into rows. It raises OverflowError if they are too large for a batch."""
    (filled,) = result.filled.values()  # A pipeline has one output.
    batch, bad, errors = converter.output.to_batch(filled.column())
    row_count = filled.lengths[0]
    status = np.zeros(row_count, np.int32)
    if len(bad):
        status[bad] = -1
    kept = None if row_count == len(result.passed) else np.flatnonzero(result.passed)
    return _with_dropped_records(Decoded(batch, status, errors=errors), kept, converter.programs, result)


def _with_dropped_records(decoded: Decoded, kept: Int64s | None, programs: Programs, result: BatchResult) -> Decoded:
    """Widen the result for the `kept` records (None: all) with those that were refused or trapped."""
    count = len(result.passed)
    if kept is None or len(kept) == count:
        return decoded
    decoded = decoded.among(kept, count)
    assert decoded.refused is not None
    traps = programs.traps(result)
    decoded.status[list(traps)] = -1
    decoded.refused[list(traps)] = False
    errors = {index: error for index, error in traps.items() if error}
    return replace(decoded, errors={**decoded.errors, **errors})
