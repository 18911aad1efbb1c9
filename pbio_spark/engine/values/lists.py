"""Flat elements and shapes -> Arrow's nested lists and validity bits."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from itertools import pairwise
from typing import Any

import numpy as np
import numpy.typing as npt
import pyarrow as pa

from ecode.support.remedies import Remedies, Remedy
from pbio_spark.base.errors import PbioError

Lengths = npt.NDArray[np.integer[Any]]

MOST = (1 << 31) - 1


def bitmap(mask: npt.NDArray[Any] | None) -> pa.Buffer | None:
    """Arrow's validity bits; None if everything is valid."""
    if mask is None or np.count_nonzero(mask) == len(mask):
        return None
    return pa.py_buffer(np.packbits(mask, bitorder="little"))


def list_levels(type_: pa.DataType, levels: int, variable: str) -> list[pa.DataType]:
    """The types of nested lists, from the outside to their elements. Raises PBIO_INCOMPATIBLE_TYPE."""
    types = [type_]
    for _ in range(levels):
        if not pa.types.is_list(types[-1]):
            reason = f"an array of {levels} levels cannot become {type_}"
            raise PbioError(
                "PBIO_INCOMPATIBLE_TYPE",
                reason,
                field=variable,
                hint="ask for a list with as many levels, or leave the column out",
            )
        types.append(types[-1].value_type)
    return types


def shape_lengths(extents: Iterable[Lengths]) -> list[Lengths]:
    """The lengths of all lists at each level; `extents` has, for each dimension, its length in each array.

    After a 0 there are no lists, so the extents there may be any numbers.

    >>> [level.tolist() for level in shape_lengths(np.array([[2, 1], [3, 2]]))]
    [[2, 1], [3, 3, 2]]
    """
    extents, counts = list(extents), np.ones(1, np.int64)
    levels = extents[:1]
    for outer, lengths in pairwise(extents):
        counts = counts * outer
        levels.append(np.repeat(lengths, counts))
    return levels


def nest(leaf: pa.Array, levels: Sequence[Lengths], type_: pa.DataType, present: npt.NDArray[Any] | None) -> pa.Array:
    """Nested lists.

    Args:
        leaf: the elements.
        levels: the lengths of the lists at each level, the outermost first.
        type_: of the outermost lists.
        present: which of the outermost lists are not null.
    """
    found, types = leaf, [type_]
    for _ in levels[1:]:
        types.append(types[-1].value_type)
    for level in reversed(range(len(levels))):
        lengths = levels[level]
        offsets = np.zeros(len(lengths) + 1, np.int64)
        np.cumsum(lengths, out=offsets[1:])
        if offsets[-1] > MOST:
            reason = f"a batch would have {offsets[-1]} elements in one column"
            raise PbioError(
                "PBIO_ARRAY_TOO_LARGE",
                reason,
                hint=Remedies(Remedy("set {maxBatchBytes} lower"), "read it with rows=elements", by=", or "),
            )
        buffers = [bitmap(present) if level == 0 else None, pa.py_buffer(offsets.astype(np.int32))]
        found = pa.Array.from_buffers(types[level], len(lengths), buffers, children=[found])
    return found
