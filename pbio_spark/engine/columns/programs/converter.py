"""Defines the two converters that run E-code. `compile` builds them, and `decoders` runs them.

Like the plain `Converter`, which explains their common members, they are immutable and pickle with their machine code.
"""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import ClassVar, TypeAlias

import numpy as np
import pyarrow as pa

from ecode.columns import BatchResult
from pbio_spark.engine.columns.decode.compiled import CompiledPlan, SharedPlans
from pbio_spark.engine.columns.decode.converter import Converter
from pbio_spark.engine.columns.decode.decoded import AnyDecoder, Decoded
from pbio_spark.engine.columns.programs.decoders import FilterDecoder, ProgramDecoder, with_dropped_records
from pbio_spark.engine.columns.programs.joining import JoiningDecoder
from pbio_spark.engine.columns.programs.output import ProgramOutput
from pbio_spark.engine.columns.programs.pipeline import BEHAVIOUR_ATTRIBUTES, Programs
from pbio_spark.engine.columns.programs.recovery import OptionalDecoder, RetryingDecoder
from pbio_spark.formats import Format

MAX_OUTPUT_BYTES = 16 << 20
"""The columns that programs write for a batch may take so many bytes, unless one record needs more."""


AnyConverter: TypeAlias = "Converter | FilterConverter | ProgramConverter"


@dataclass(frozen=True, slots=True)
class FilterConverter:
    """Decodes only the records that the reader's filter keeps.

    Attributes:
        inner: decodes these records. It has no state.
        programs: the pipeline that ends with the filter.
        fallback: see `ProgramConverter`.
    """

    inner: Converter | ProgramConverter
    programs: Programs
    route: str = "direct"
    target: str | None = None
    fallback: FilterConverter | ProgramConverter | None = None
    plan: ClassVar[None] = None
    is_filter: ClassVar[bool] = True

    @property
    def format(self) -> Format:
        return self.programs.form

    @property
    def source(self) -> str:
        """The text of all kernels."""
        return f"{self.programs.program.kernel.source}\n\n{self.inner.source}"

    @property
    def compiled(self) -> CompiledPlan | None:
        return self.inner.compiled

    @property
    def unfilled(self) -> frozenset[str]:
        return self.inner.unfilled

    @property
    def sharing_key(self) -> tuple[int, ...]:
        if self.programs.initial or self.programs.statics is not None:
            return (id(self),)
        identities = [id(getattr(self.programs, name)) for name in BEHAVIOUR_ATTRIBUTES]
        return (*identities, *self.inner.sharing_key)

    def sharing(self, shared: SharedPlans) -> FilterConverter:
        return replace(self, programs=self.programs.sharing(shared), inner=self.inner.sharing(shared))

    def decoder(self, most_bytes: int = MAX_OUTPUT_BYTES) -> AnyDecoder:
        decoder = FilterDecoder(self, most_bytes)
        return decoder if self.fallback is None else RetryingDecoder(decoder, self.fallback.decoder(most_bytes))


@dataclass(frozen=True, slots=True)
class ProgramConverter:
    """Computes columns with a pipeline.

    Attributes:
        output: turns what the pipeline writes into a batch.
        beside: the converters of the other columns of `schema`.
        is_optional: whether the pipeline's columns are null where they cannot be computed.
        fallback: gets the records on which the reader's pipeline traps, and runs it with optional columns null.
            Only a read that names no version has such columns, and it has no state.
    """

    programs: Programs
    output: ProgramOutput
    route: str = "direct"
    target: str | None = None
    beside: tuple[Converter | ProgramConverter, ...] = ()
    schema: pa.Schema | None = None
    is_optional: bool = False
    compiled: ClassVar[None] = None
    fallback: FilterConverter | ProgramConverter | None = None
    plan: ClassVar[None] = None
    is_filter: ClassVar[bool] = False

    @property
    def format(self) -> Format:
        return self.programs.form

    @property
    def source(self) -> str:
        """The text of all kernels."""
        return "\n\n".join((self.programs.program.kernel.source, *(other.source for other in self.beside)))

    @property
    def unfilled(self) -> frozenset[str]:
        return frozenset(self.output.unfilled).union(*(other.unfilled for other in self.beside))

    @property
    def sharing_key(self) -> tuple[int, ...]:
        return (id(self),)

    def sharing(self, shared: SharedPlans) -> ProgramConverter:
        return replace(self, programs=self.programs.sharing(shared))

    def decoder(self, most_bytes: int = MAX_OUTPUT_BYTES) -> AnyDecoder:
        decoder: AnyDecoder = ProgramDecoder(self, most_bytes)
        if self.fallback is not None:
            decoder = RetryingDecoder(decoder, self.fallback.decoder(most_bytes))
        if self.is_optional:
            decoder = OptionalDecoder(decoder)
        others = [other.decoder(most_bytes) for other in self.beside]
        return JoiningDecoder([decoder, *others], self.schema) if others else decoder

    def decoded(self, result: BatchResult) -> Decoded:
        """Turn the result of a run into rows. It raises OverflowError if they are too large for a batch."""
        (filled,) = result.filled.values()  # A pipeline has one output.
        batch, bad = self.output.to_batch(filled.column())
        row_count = filled.lengths[0]
        status = np.zeros(row_count, np.int32)
        if len(bad):
            status[bad] = -1
        kept = None if len(status) == len(result.passed) else np.flatnonzero(result.passed)
        return with_dropped_records(Decoded(batch, status), kept, self.programs, result)
