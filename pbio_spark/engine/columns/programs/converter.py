"""Defines the two converters that run E-code.

The driver builds a converter for each format (`compile`). It is immutable, and is pickled with its machine code for
the executors. There each thread calls `decoder()`, and gets the mutable object that turns records into Arrow batches.

Converters nest. Say that a reader has a filter, and wants the stored field `id` and the column `free`, which a
transform computes as `total - used`:

    FilterConverter                 runs the filter on every record
      inner: ProgramConverter       computes `free` for the records that pass
        beside: Converter           copies `id` from these records, without E-code

A *pipeline* (`Programs`) is a sequence of E-code programs in one kernel. It *traps* if it fails on a record, as in a
division by zero. That makes the record bad, unless the failing column is *optional*: a stored schema has a later
column for the values that have outgrown it. Such a column becomes null instead.

All three classes have these members, so that their callers need not tell them apart:

    route, target       the versions through which and as which records are read, as text for users
    source              the text of all kernels
    unfilled            the columns that are always null
    plan, compiled      the plan of a decoder without E-code, and its kernels; None where E-code takes their place
    is_filter           whether the pipeline only selects records
    sharing             returns the converter with its parts interned, since thousands of formats may compile alike
    sharing_key         the identities of those parts; converters with equal keys use one decoder
"""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import ClassVar, TypeAlias

import pyarrow as pa

from ecode.columns import BatchResult
from pbio_spark.engine.columns.decode.compiled import CompiledPlan, SharedPlans
from pbio_spark.engine.columns.decode.converter import Converter
from pbio_spark.engine.columns.decode.decoded import AnyDecoder, Decoded
from pbio_spark.engine.columns.decode.plan import Plan
from pbio_spark.engine.columns.programs.decoders import FilterDecoder, ProgramDecoder, result_to_decoded
from pbio_spark.engine.columns.programs.joining import JoiningDecoder
from pbio_spark.engine.columns.programs.output import ProgramOutput
from pbio_spark.engine.columns.programs.pipeline import Programs
from pbio_spark.engine.columns.programs.recovery import OptionalDecoder
from pbio_spark.formats import Format

MAX_OUTPUT_BYTES = 16 << 20
"""The columns that programs write for a batch may take so many bytes, unless one record needs more."""


AnyConverter: TypeAlias = "Converter | FilterConverter | ProgramConverter"


@dataclass(frozen=True, slots=True)
class FilterConverter:
    """Decodes only the records that the reader's filter keeps.

    Attributes:
        inner: decodes these records.
        programs: the transforms that give the filter its input, and then the filter.
    """

    inner: Converter | ProgramConverter
    programs: Programs
    route: str = "direct"
    target: str | None = None
    plan: ClassVar[None] = None
    is_filter: ClassVar[bool] = True

    @property
    def direct_plan(self) -> Plan | None:
        return self.inner.direct_plan

    @property
    def format(self) -> Format:
        return self.programs.form

    @property
    def source(self) -> str:
        return f"{self.programs.program.kernel.source}\n\n{self.inner.source}"

    @property
    def compiled(self) -> CompiledPlan | None:
        return self.inner.compiled

    @property
    def unfilled(self) -> frozenset[str]:
        return self.inner.unfilled

    @property
    def sharing_key(self) -> tuple[int, ...]:
        has_state = self.programs.initial or self.programs.statics is not None
        if has_state:  # The decoder holds the filter's static variables, so it cannot serve another converter.
            return (id(self),)
        return (*self.programs.sharing_key, *self.inner.sharing_key)

    def sharing(self, shared: SharedPlans) -> FilterConverter:
        return replace(self, programs=self.programs.sharing(shared), inner=self.inner.sharing(shared))

    def decoder(self, most_bytes: int = MAX_OUTPUT_BYTES) -> AnyDecoder:
        return FilterDecoder(self, most_bytes)


@dataclass(frozen=True, slots=True)
class ProgramConverter:
    """Computes columns with a pipeline.

    Attributes:
        programs: transforms between versions, followed by the reader's programs if the reader has a transform.
        output: turns what the pipeline writes into a batch.
        beside: the converters of the columns that the pipeline does not compute.
        schema: the columns of the pipeline and of `beside` together, in the reader's order.
        is_optional: whether the pipeline computes only optional columns.
        resized: see `JoiningDecoder`.
    """

    programs: Programs
    output: ProgramOutput
    route: str = "direct"
    target: str | None = None
    beside: tuple[Converter | ProgramConverter, ...] = ()
    schema: pa.Schema | None = None
    is_optional: bool = False
    resized: frozenset[str] = frozenset()
    compiled: ClassVar[None] = None
    plan: ClassVar[None] = None
    is_filter: ClassVar[bool] = False

    @property
    def format(self) -> Format:
        return self.programs.form

    @property
    def source(self) -> str:
        return "\n\n".join((self.programs.program.kernel.source, *(other.source for other in self.beside)))

    @property
    def direct_plan(self) -> Plan | None:
        return next((other.plan for other in self.beside if other.plan is not None), None)

    @property
    def unfilled(self) -> frozenset[str]:
        return frozenset(self.output.unfilled).union(*(other.unfilled for other in self.beside))

    @property
    def sharing_key(self) -> tuple[int, ...]:
        return (id(self),)  # `output` and `beside` are not interned, so no two converters have the same parts.

    def sharing(self, shared: SharedPlans) -> ProgramConverter:
        return replace(self, programs=self.programs.sharing(shared))

    def decoder(self, most_bytes: int = MAX_OUTPUT_BYTES) -> AnyDecoder:
        decoder: AnyDecoder = ProgramDecoder(self, most_bytes)
        if self.is_optional:
            decoder = OptionalDecoder(decoder)
        others = [other.decoder(most_bytes) for other in self.beside]
        return JoiningDecoder([decoder, *others], self.schema, self.resized) if others else decoder

    def decoded(self, result: BatchResult) -> Decoded:
        """Turn the pipeline's output into rows, for a caller that has run it without a decoder."""
        return result_to_decoded(self, result)
