"""Judges which of several structs fit the bytes of a log. Its length is no evidence, since it may be torn or growing.

The bytes are folded into records of the struct's size. A column of these is *steady* if its bytes mostly repeat, or
count on, from record to record. The size *shows* if, at every other distance, some steady column ceases to be so.

| the bytes | the struct |
| --- | --- |
| show its size, and no multiple of it holds records that are unlike each other | fits |
| show its size or not, as alternating records or an array would | may fit |
| do not show its size, or have a counter that runs at another size | does not fit |

A struct is chosen only if it fits and no other one may.
"""

from __future__ import annotations

import math
from collections.abc import Sequence
from enum import Enum

import numpy as np

from pbio_spark.engine.reading.walking.raw_repeats import MIN_RECORDS, Flags, Sample, StructBytes, find_better_size

_MANY_RECORDS = 32
"""So many records that show their size rule out a struct of which the sample has too few."""
_MAX_ALTERNATION = 4
"""Multiples of a size are tried up to this factor, beside the other structs' sizes and the best distance."""
_NEAR = 16
"""Distances up to this one are tried, since arrays and neighbouring members repeat at them."""


class Fit(Enum):
    """What the bytes of a log say of a struct."""

    FITS = "fits"
    MAY_FIT = "may fit"
    DOES_NOT_FIT = "does not fit"


def judge_structs(candidates: Sequence[tuple[Sample, StructBytes]]) -> list[Fit]:
    """Judge each struct by the sample that begins where its first record would."""
    sizes = sorted({struct.size for _, struct in candidates})
    shown = {
        number: _judge_shown(sample, struct, sizes)
        for number, (sample, struct) in enumerate(candidates)
        if _shows_size(sample, struct, sizes)
    }
    shown_sizes = {candidates[number][1].size for number in shown}
    possible = {candidates[number][1].size for number, fit in shown.items() if fit is not Fit.DOES_NOT_FIT}

    def judge_hidden(sample: Sample, struct: StructBytes) -> Fit:
        # If smaller records have a counter, they explain the sizes that are ruled out, and this struct need not.
        has_counted_part = any(struct.size % size == 0 and sample.find_clocks(size).any() for size in possible)
        return _judge_hidden(sample, struct, possible if has_counted_part else shown_sizes)

    return [shown.get(number) or judge_hidden(*candidate) for number, candidate in enumerate(candidates)]


def _measure_margin(records: int) -> float:
    """Return by how much the shares of two columns of so many records must differ."""
    return max(0.4, 2.4 / math.sqrt(max(records - 2, 1)))


def _shows_size(sample: Sample, struct: StructBytes, sizes: Sequence[int]) -> bool:
    size, records = struct.size, len(sample) // struct.size
    if records < MIN_RECORDS:
        return False
    steady, margin = sample.find_steady(size, size), _measure_margin(records)
    if steady.max() < margin:
        return False
    others = (*reversed(struct.parts), *sizes, sample.best_distance, *range(1, _NEAR + 1))
    for distance in dict.fromkeys(others):
        is_rival = distance % size and len(sample) >= MIN_RECORDS * distance
        if is_rival and (steady - sample.find_steady(size, distance)).max() < margin:
            return False
    return not find_better_size(sample, struct)


def _judge_shown(sample: Sample, struct: StructBytes, sizes: Sequence[int]) -> Fit:
    """Judge a struct whose size shows. The records may still be larger, or be smaller and alternate."""
    size = struct.size
    verdict = Fit.FITS
    for part in struct.parts:
        if (clocks := sample.find_clocks(part)).any() and sample.has_like_parts(part, size):
            # A counter runs through the parts of a record. Only members of like types can imitate that.
            if _ticks_in_each_part(sample, clocks, size):
                is_imitated = struct.has_same_role(part).all()
            else:
                is_imitated = struct.has_same_place(part)[np.resize(clocks, size)].all()
            if not is_imitated:
                return Fit.DOES_NOT_FIT
            verdict = Fit.MAY_FIT
    has_clock = sample.find_clocks(size).any()
    near = range(2 * size, (_MAX_ALTERNATION + 1) * size, size)
    for larger in dict.fromkeys((*near, *sizes, sample.best_distance)):
        if has_clock or larger <= size or larger % size or len(sample) < MIN_RECORDS * larger:
            continue
        is_counted, is_alike = sample.has_lone_clock(size, larger), sample.has_like_parts(size, larger)
        # Over a few records, a slow signal passes for a counter.
        if is_counted and (not is_alike or len(sample) >= _MANY_RECORDS * larger):
            return Fit.DOES_NOT_FIT
        if is_counted or not is_alike:
            verdict = Fit.MAY_FIT
    return verdict


def _judge_hidden(sample: Sample, struct: StructBytes, shown_sizes: set[int]) -> Fit:
    """Judge a struct whose size does not show. It may still be the cause of another size that does."""
    size = struct.size
    is_short = len(sample) < 2 * MIN_RECORDS * size
    for shown in shown_sizes:
        if shown == size:
            return Fit.MAY_FIT
        if shown % size == 0:
            may_fit = sample.may_alternate(size, shown)
        elif is_short and size % shown == 0 and len(sample) < _MANY_RECORDS * shown:
            may_fit = True
        elif size % shown == 0 or is_short:
            # The struct may be an array of smaller records, or have two groups of like members.
            is_like = struct.has_same_role(shown).all() or (is_short and struct.has_same_array(shown).mean() >= 0.5)
            may_fit = bool(is_like) and (struct.has_array_of(shown) or not sample.find_clocks(shown).any())
        else:
            may_fit = False
        if may_fit:
            return Fit.MAY_FIT
    return Fit.DOES_NOT_FIT


def _ticks_in_each_part(sample: Sample, clocks: Flags, size: int) -> bool:
    """Whether a counter goes forward at every part of records of a size. Two members that count alike do not."""
    ticks = np.diff(sample.fold(len(clocks))[:, clocks], axis=0).any(axis=1)
    parts = size // len(clocks)
    return len(np.unique(np.flatnonzero(ticks) % parts)) == parts
