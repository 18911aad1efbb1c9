"""Several filters over the same records, and programs with several states."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import TypeAlias

import numpy as np
import numpy.typing as npt
import pyarrow as pa

from ecode.columns import BatchResult, OutputMemory, run_apart, run_together
from ecode.columns import runs_apart as programs_run_apart
from ecode.outcome import Statics
from pbio_spark.columns.decode.decoded import Decoded
from pbio_spark.columns.programs.converter import (
    AnyConverter,
    FilterConverter,
    FilterDecoder,
    ProgramConverter,
    Programs,
)
from pbio_spark.errors import PbioError

Int64s: TypeAlias = "npt.NDArray[np.int64]"
Selected: TypeAlias = "tuple[npt.NDArray[np.int64], Mapping[int, PbioError | None]]"
"""The numbers of the records that pass a filter, and those on which it ended in a trap, with the reasons."""

TILE = 2048
"""How many records all filters see before the next ones: as many as stay in a processor's cache."""


def find_selector(converter: AnyConverter) -> FilterDecoder | None:
    """What selects records without decoding them, if the converter is a filter that needs no second try."""
    decoder = converter.decoder() if converter.is_filter else None
    return decoder if isinstance(decoder, FilterDecoder) else None


def select_together(filters: Sequence[AnyConverter], starts: Int64s, ends: Int64s) -> list[Selected]:
    """What each of some filters that keep no state selects of records.

    Args:
        starts, ends: int64, addresses: of the first byte of each record, and of the byte after it.
    """
    if not filters:
        return []
    results = run_together([_filter_of(one).begin(starts, ends) for one in filters], TILE)
    every = np.arange(len(starts))
    selected: list[Selected] = []
    for one, result in zip(filters, results, strict=True):
        passed = np.asarray(result.passed).view(np.bool_)
        # Filters that keep everything share the numbers: 64 of them would fill the memory.
        kept = every if passed.all() else np.flatnonzero(passed)
        selected.append((kept, _filter_of(one).traps(result)))
    return selected


def runs_apart(converter: AnyConverter) -> bool:
    """Whether the next two take it; otherwise its state or what it makes is too much for memory that does not grow."""
    return converter.programs is not None and programs_run_apart(converter.programs.program)


def select_apart(
    converter: AnyConverter, starts: Int64s, ends: Int64s, stops: Int64s, states: Sequence[Statics]
) -> Selected:
    """What a filter selects of records, with a state for those of each producer.

    Args:
        starts, ends: int64, addresses, as of `select_together`.
        stops: int64, for each state the number of the record after its last.
        states: updated in place.
    """
    result = _run_apart(_filter_of(converter), starts, ends, stops, states)
    return np.flatnonzero(np.asarray(result.passed).view(np.bool_)), _filter_of(converter).traps(result)


def decode_apart(
    converter: AnyConverter, starts: Int64s, ends: Int64s, stops: Int64s, states: Sequence[Statics]
) -> Decoded:
    """The same for programs that make something of records: all at once."""
    assert isinstance(converter, ProgramConverter)
    return converter.decoded(_run_apart(converter.programs, starts, ends, stops, states))


def _filter_of(converter: AnyConverter) -> Programs:
    assert isinstance(converter, FilterConverter)
    return converter.programs


def _run_apart(
    programs: Programs, starts: Int64s, ends: Int64s, stops: Int64s, states: Sequence[Statics]
) -> BatchResult:
    outputs = OutputMemory(allocate=pa.allocate_buffer)
    return run_apart(programs.program, programs.blocks, stops, states, programs.memory(starts, ends), outputs)
