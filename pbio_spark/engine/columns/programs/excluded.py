"""Decides from min/max statistics which blocks of a file need not be read.

A block is excluded if none of its records can pass the reader's filter (`filter_bounds`), or if none can meet the
query's predicate (`query_predicate`). The filter excludes no block with a number that may not fit the program's type,
since skipping that block would hide an error.
"""

from __future__ import annotations

from dataclasses import dataclass, replace
from functools import partial

import numpy as np
import numpy.typing as npt

from ecode.semantics.arithmetic import limits
from ecode.types import Basic, Kind
from morph.linear import Operations
from pbio_spark.engine.columns.programs.scaling import scaled_statistics
from pbio_spark.engine.pushdown.predicates import TRUE, Condition, Predicate, conditions, rewritten
from pbio_spark.engine.pushdown.statistics import Statistics, TextStatistics, may_hold
from pbio_spark.formats.arrow.names import Path
from pbio_spark.wire.indexes.ranges import TEXT, Ranges

MAX_EXACT_INTEGER = {4: 2**24, 8: 2**53}
"""A float of 4 or 8 bytes holds all integers up to this one exactly."""
INTEGER_KINDS = (Kind.INTEGER, Kind.UNSIGNED)


@dataclass(frozen=True, slots=True)
class FilterInput:
    """Describes a number that a filter reads.

    Attributes:
        wanted: its type in the program.
        path: of the field in the format; None if the format has none.
        found: its type there.
        value: what it reads as if the format has none.
    """

    wanted: Basic
    path: Path | None
    found: Basic | None = None
    value: int | float = 0

    def fits(self, ranges: Ranges) -> npt.NDArray[np.bool_]:
        """Say for each block whether all its values certainly fit the program's type."""
        all_blocks = np.ones(ranges.blocks, np.bool_)
        if self.path is None or self.found is None or self.found == self.wanted:
            return all_blocks
        if self.found.kind is Kind.FLOAT:
            return all_blocks & (self.wanted.kind is Kind.FLOAT and self.wanted.size > self.found.size)
        known = ranges.of(self.path)
        if known is None:
            return ~all_blocks
        if self.wanted.kind in INTEGER_KINDS:
            low, high = limits(self.wanted)
        else:
            high = MAX_EXACT_INTEGER[self.wanted.size]
            low = -high
        # A block without values has its minimum above its maximum.
        pairs = zip(known[0].tolist(), known[1].tolist(), strict=True)
        return np.array(
            [minimum > maximum or (low <= minimum and maximum <= high) for minimum, maximum in pairs], np.bool_
        )


@dataclass(frozen=True, slots=True)
class ScaledCondition(Condition):
    """This condition applies to a stored number after the arithmetic of transforms."""

    operations: Operations = ()


@dataclass(frozen=True, slots=True)
class BlockFilter:
    """Holds the conditions that the stored fields of a record must meet for it to become a row.

    Attributes:
        bounds: the conditions from the first comparisons of the filter.
        reads: all numbers that the filter may read.
        predicate: the conditions from the query.
    """

    bounds: Predicate = TRUE
    reads: tuple[FilterInput, ...] = ()
    predicate: Predicate = TRUE

    def excluded(self, ranges: Ranges) -> npt.NDArray[np.bool_]:
        """Say for each block whether it can be skipped."""

        def statistics(path: Path, *, with_nan: bool = True) -> Statistics | None:
            known = ranges.of(path)
            return known and Statistics(*known, with_nan and ranges.has_nan(path))

        def statistics_for(condition: Condition) -> Statistics | TextStatistics | None:
            if condition.values and isinstance(condition.values[0], str | bytes):
                texts = ranges.of_text(condition.path)
                return texts and TextStatistics(*texts, TEXT)
            known = statistics(condition.path)
            if known is None or not isinstance(condition, ScaledCondition):
                return known
            return scaled_statistics(known, condition.operations)

        excluded = ~may_hold(self.bounds, partial(statistics, with_nan=False), ranges.blocks)
        if excluded.any():
            for read in self.reads:
                excluded &= read.fits(ranges)
        # One stored field may be tested with several scales, so each condition gets statistics of its own.
        numbered = {condition: (str(number),) for number, condition in enumerate(conditions(self.predicate))}
        known: dict[Path, Statistics | TextStatistics | None] = {
            path: statistics_for(test) for test, path in numbered.items()
        }
        predicate = rewritten(self.predicate, lambda condition: replace(condition, path=numbered[condition]))
        return excluded | ~may_hold(predicate, known.get, ranges.blocks)


NOTHING_EXCLUDED = BlockFilter()
