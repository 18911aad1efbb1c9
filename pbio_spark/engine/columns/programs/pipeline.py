"""Runs a pipeline: programs that are compiled into one kernel, so that each record passes through all of them in turn.

The first program reads the record's bytes, and the last one may write columns.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field, replace
from typing import Any

import numpy as np
import pyarrow as pa

from ecode.columns import BatchProgram, BatchResult, Column, OutputMemory, Run, columns_of
from ecode.errors import BatchTooLarge
from ecode.interpreter.convert import completed
from ecode.native.table import TableEntry
from ecode.outcome import Statics
from ecode.typed_to_numba.kernel import PROGRESS
from pbio_spark.base.errors import PbioError
from pbio_spark.engine.columns.decode.compiled import SharedPlans
from pbio_spark.engine.columns.decode.decoded import Int64s
from pbio_spark.engine.columns.decode.steps import KernelCall, Stepper, Steps
from pbio_spark.engine.columns.programs.excluded import NOTHING_EXCLUDED, BlockFilter
from pbio_spark.engine.columns.programs.output import ProgramOutput
from pbio_spark.engine.columns.programs.traps import trap_to_error
from pbio_spark.formats import Format

FILTER = "filter"


TRANSFORM = "transform"


_BEHAVIOUR = ("program", "names", "sources", "texts", "blocks", "samples")
"""Pipelines without state behave alike if these attributes are equal."""


@dataclass(frozen=True, slots=True)
class Programs:
    """Holds a compiled pipeline over the records of one format, and the values that it runs with.

    Attributes:
        names: the name of each program, for errors.
        sources: the text of each program, whose remarks explain its traps.
        texts: the constant bytes that the kernel reads, by table entry.
        blocks: the values of the parameter block, by its name.
        statics: the state, if it outlives a decoder.
        samples: the results of sampled services.
        excluding: finds the blocks of a file in which the first program lets no record pass.
    """

    form: Format
    program: BatchProgram
    names: tuple[str, ...]
    sources: tuple[str, ...]
    texts: Mapping[str, bytes]
    blocks: Mapping[str, Column] = field(default_factory=dict, compare=False, repr=False)
    statics: Statics | None = field(default=None, compare=False)
    samples: Mapping[str, float] = field(default_factory=dict, compare=False)
    excluding: BlockFilter = NOTHING_EXCLUDED

    @property
    def initial(self) -> Statics:
        """This is the state before the first record. It is empty if the programs keep none."""
        return self.program.initial

    @property
    def sharing_key(self) -> tuple[int, ...]:
        """After `sharing`, pipelines without state have equal keys if they behave alike."""
        return tuple(id(getattr(self, name)) for name in _BEHAVIOUR)

    def sharing(self, shared: SharedPlans) -> Programs:
        """Return the pipeline with its parts interned, unless it has state or parameters."""
        if self.initial or self.blocks:
            return self
        interned = {}
        for name in (*_BEHAVIOUR, "excluding"):
            interned[name] = shared.same((name, self.program.kernel.source), getattr(self, name))
        return replace(self, **interned)

    def with_block(self, values: Mapping[str, Any]) -> Programs:
        """Return the pipeline with other values in its parameter block."""
        types = self.program.types
        structs = self.program.structs
        blocks = {
            name: columns_of([completed(values, type_, structs, name)], type_, structs) for name, type_ in types.items()
        }
        return replace(self, blocks=blocks)

    def run(
        self, starts: Int64s, ends: Int64s, capacities: dict[str, int], max_bytes: int, statics: Statics
    ) -> BatchResult:
        """Run over records, and stop early if the output reaches `max_bytes` (see `ecode.columns.OutputMemory`).

        `capacities` carries the sizes of the output buffers from one batch to the next.

        Raises:
            OverflowError: the output is too large for a batch. `statics` is then unchanged.
        """
        outputs = OutputMemory(capacities, pa.allocate_buffer, max_bytes)
        try:
            return self.program.run(
                self.blocks, len(starts), statics, memory=self.memory(starts, ends), outputs=outputs
            )
        except BatchTooLarge as error:
            raise OverflowError(str(error)) from error

    def begin(self, starts: Int64s, ends: Int64s) -> Run:
        """Prepare a run of a pipeline without output, which the caller advances piece by piece."""
        return self.program.begin(self.blocks, len(starts), memory=self.memory(starts, ends))

    def find_stepper(self, capacities: Mapping[str, int], records: int, output: ProgramOutput | None) -> Stepper | None:
        """Offer the pipeline to a sweep (see `decode.steps`), unless it has side effects.

        `capacities` is what batches of up to `records` records have needed. Without `output`, the batches are empty.
        """
        program = self.program
        no_records = np.empty(0, np.int64)
        # After a bad record the batch runs again, which would repeat any side effect.
        if self.initial or "log" in program.event.entries:
            return None
        if program.calls_python:  # Only `run` keeps signals out of such calls.
            return None
        (buffers,) = program.outputs
        if output is not None and buffers.capacities and not capacities:  # Only `run` can find the first sizes.
            return None
        per_record = {level: capacities.get(level, 0) / records for level in buffers.capacities}

        def begin(max_records: int) -> Steps:
            scaled = {level: int(elements * max_records) + 1024 for level, elements in per_record.items()}
            outputs = OutputMemory({**capacities, **scaled}, pa.allocate_buffer)
            run = program.begin(
                self.blocks, max_records, {}, memory=self.memory(no_records, no_records), outputs=outputs
            )

            def finish(rows: int) -> pa.RecordBatch | None:
                result = run.result()
                if result.traps:
                    return None
                if output is None:
                    return pa.record_batch([])
                try:
                    batch, bad, _ = output.to_batch(result.filled[buffers.name].column())
                except OverflowError:
                    return None
                return None if len(bad) else batch

            return self.run_to_steps(run, finish)

        return Stepper(sum(size * per_record.get(level, 1) for level, size in buffers.bytes_of.items()), begin)

    def run_to_steps(self, run: Run, finish: Callable[[int], pa.RecordBatch | None]) -> Steps:
        """Describe a run that has not begun to a sweep."""
        table = run.table
        index = self.program.event.entries.index
        starts = table.address + 8 * index("starts")
        ends = table.address + 8 * index("ends")
        progress = table[index("progress")]
        event = progress + 8 * PROGRESS.index("event")
        trapped = progress + 8 * PROGRESS.index("trapped")
        # Only the reader's programs can drop a record.
        passed = table[index("passed")] if {FILTER, TRANSFORM} & set(self.names) else 0
        call = KernelCall(self.program.kernel.address, table.address, starts, ends, event, passed)
        return Steps([call], [(trapped, 0)], finish)  # The first trap ends the batch.

    def memory(self, starts: Int64s, ends: Int64s) -> dict[str, TableEntry]:
        """Return the kernel's table entries for the records, the constants and the samples."""
        # Arrow tells where memory is faster than numpy does.
        memory = {name: pa.py_buffer(text) for name, text in self.texts.items()}
        memory |= {"starts": pa.py_buffer(starts), "ends": pa.py_buffer(ends)}
        return memory | self.program.sampled(self.samples) if self.program.event.samples else memory

    def traps(self, result: BatchResult) -> dict[int, PbioError | None]:
        """Return the error of each record that trapped, or None where the record itself is damaged."""
        errors = {}
        for event, trap in result.traps:
            name, source = self.names[trap.program], self.sources[trap.program]
            errors[event] = trap_to_error(trap, name, source, self.form, is_step=name not in (FILTER, TRANSFORM))
        return errors
