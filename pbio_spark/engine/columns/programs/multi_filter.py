"""Runs the programs of many derived channels, or of many producers, without a call for each.

*Together*, several filters without state take turns on each tile of records, while it is in the processor's cache.
*Apart*, one pipeline runs over records that are sorted by producer, and switches to the state of each producer.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import TypeAlias

import numpy as np
import numpy.typing as npt
import pyarrow as pa

from ecode.columns import BatchResult, OutputMemory, run_apart, run_together
from ecode.columns import runs_apart as programs_run_apart
from ecode.outcome import Statics
from pbio_spark.base.errors import PbioError
from pbio_spark.engine.columns.decode.decoded import Decoded, Int64s
from pbio_spark.engine.columns.programs.converter import AnyConverter, FilterConverter, ProgramConverter
from pbio_spark.engine.columns.programs.decoders import FilterDecoder
from pbio_spark.engine.columns.programs.pipeline import Programs

Selected: TypeAlias = "tuple[npt.NDArray[np.int64], Mapping[int, PbioError | None]]"
"""A filter returns the indices of the records that pass, and the errors of those on which it trapped."""

TILE = 2048
"""A tile has so many records."""


def find_selector(converter: AnyConverter) -> FilterDecoder | None:
    """Return a decoder that can select records without decoding them, if this is a filter."""
    decoder = converter.decoder() if converter.is_filter else None
    return decoder if isinstance(decoder, FilterDecoder) else None


def select_together(filters: Sequence[AnyConverter], starts: Int64s, ends: Int64s) -> list[Selected]:
    """Run filters without state over the same records, and return what each selects.

    Args:
        starts, ends: int64, addresses: of the first byte of each record, and of the byte after it.
    """
    if not filters:
        return []
    results = run_together([_filter_of(converter).begin(starts, ends) for converter in filters], TILE)
    all_records = np.arange(len(starts))
    selected: list[Selected] = []
    for converter, result in zip(filters, results, strict=True):
        passed = np.asarray(result.passed).view(np.bool_)
        # Filters that keep everything share the numbers: 64 of them would fill the memory.
        kept = all_records if passed.all() else np.flatnonzero(passed)
        selected.append((kept, _filter_of(converter).traps(result)))
    return selected


def runs_apart(converter: AnyConverter) -> bool:
    """Say whether `select_apart` and `decode_apart` accept a converter: its state and output have fixed sizes."""
    return converter.programs is not None and programs_run_apart(converter.programs.program)


def select_apart(
    converter: AnyConverter, starts: Int64s, ends: Int64s, stops: Int64s, states: Sequence[Statics]
) -> Selected:
    """Run a filter with a separate state for the records of each producer.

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
    """Decode all records with a separate state for each producer. The arguments are those of `select_apart`."""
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
