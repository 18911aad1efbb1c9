"""Runs a probe (`morph.chains.probes`): a pipeline without output, whose marks say which values the steps change."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass
from functools import partial
from typing import TYPE_CHECKING, TypeAlias

import numpy as np
import pyarrow as pa

from ecode.columns import OutputMemory, Run
from pbio_spark.engine.columns.decode.decoded import Int64s
from pbio_spark.engine.columns.decode.steps import Stepper, Steps
from pbio_spark.engine.columns.programs.pipeline import Programs
from pbio_spark.engine.columns.single.converter import Item
from pbio_spark.wire import ITEM_HEAD

if TYPE_CHECKING:
    from pbio_spark.base.doubts import Doubt

Marks: TypeAlias = dict[str, float]

_NO_COLUMNS = pa.record_batch([])


@dataclass(frozen=True, slots=True)
class Probe:
    """A compiled probe for the records of one format. It pickles with its machine code.

    Attributes:
        doubts: by the name of a mark, what it means.
        is_tested: whether its columns decide which records are delivered.
    """

    programs: Programs
    doubts: Mapping[str, Doubt]
    is_tested: bool

    def runner(self) -> ProbeRunner:
        return ProbeRunner(self)


class ProbeRunner:
    """Runs a probe for one thread at a time. Each call gives the marks that its records set, with their values.

    It keeps its memory, since making that would take longer than the probe of a batch does.
    """

    def __init__(self, probe: Probe) -> None:
        self.probe = probe
        self._programs = probe.programs
        self._starts, self._ends = np.zeros(1, np.int64), np.zeros(1, np.int64)
        self._room = OutputMemory()
        self._sweep: tuple[Run, Steps] | None = None
        self._single: tuple[Run, Callable[[], bool | None]] | None = None
        self._accepts: Callable[[Marks], bool] = bool

    def run(self, starts: Int64s, ends: Int64s) -> Marks:
        room = dict(self._room.room)
        run = self._begin(starts, ends, len(starts))
        run.advance(len(starts))
        if "heap" in run.working.parts:
            self._room.room["heap"] = run.working.parts["heap"].size
        if self._room.room != room:  # A sweep cannot make more room by itself.
            self._sweep = None
        return self._take_marks(run)

    def run_item(self, item: Item) -> Marks | None:
        """Probe one item whose header has been checked. Return None if the decoder of batches must decide."""
        if self._single is None:
            run = self._begin(self._starts, self._ends, 1)
            self._single = run, run.repeater()
        run, repeat = self._single
        address = pa.py_buffer(item).address
        self._starts[0] = address + ITEM_HEAD + self._programs.form.header_size
        self._ends[0] = address + len(item)
        if repeat() is not None:
            return self._take_marks(run)
        self._single = None  # Even after Ctrl-C, the function must not use memory that is gone.
        run.enlarge()
        self._single = run, run.repeater()
        return None

    def find_stepper(self, accepts: Callable[[Marks], bool]) -> Stepper:
        """Offer the probe to a sweep, which gives up a batch whose marks are not accepted."""
        self._accepts = accepts
        return Stepper(0, self._begin_sweep)

    def _begin_sweep(self, max_records: int) -> Steps:
        if self._sweep is None or self._sweep[0].count < max_records:
            run = self._begin(self._starts, self._ends, max_records)
            self._sweep = run, self._programs.run_to_steps(run, partial(self._finish_sweep, run))
        run, steps = self._sweep
        run.working.counters[:] = bytes(len(run.working.counters))
        run.memory["statics"].fill(0)
        return steps

    def _finish_sweep(self, run: Run, _rows: int) -> pa.RecordBatch | None:
        marks = self._take_marks(run)
        return _NO_COLUMNS if not marks or self._accepts(marks) else None

    def _begin(self, starts: Int64s, ends: Int64s, count: int) -> Run:
        programs = self._programs
        return programs.program.begin(
            {}, count, dict(programs.initial), memory=programs.memory(starts, ends), outputs=self._room
        )

    def _take_marks(self, run: Run) -> Marks:
        """Return the marks that are set, and clear them."""
        block = run.memory["statics"]
        if not np.count_nonzero(block):
            return {}
        statics = run.read_statics()
        block.fill(0)
        return {name: statics[name] for name in self.probe.doubts if statics.get(name)}
