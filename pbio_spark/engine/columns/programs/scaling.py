"""Applies the linear arithmetic of transforms to the min/max statistics of a stored number.

>>> from ecode.types import FLOAT64, INT32
>>> from morph.linear import Operation
>>> thirds = (Operation("as", INT32), Operation("/", INT32, -3), Operation("as", FLOAT64))
>>> bounds = scaled_statistics(Statistics(np.array([-7]), np.array([900])), thirds)
>>> bounds.least.tolist(), bounds.most.tolist()
([-300.0], [2.0])
"""

from __future__ import annotations

from dataclasses import replace
from itertools import pairwise

import numpy as np

from ecode.types import Kind
from morph.linear import Operation, Operations, may_wrap
from pbio_spark.engine.columns.lossless import Numbers
from pbio_spark.engine.pushdown.statistics import Statistics

_KINDS = (Kind.INTEGER, Kind.UNSIGNED, Kind.FLOAT)


def can_scale(operations: Operations) -> bool:
    """Say whether there are operations, and all are on plain numbers."""
    return bool(operations) and all(operation.type.kind in _KINDS for operation in operations)


def scaled_statistics(stored: Statistics, operations: Operations) -> Statistics | None:
    """Return the statistics of the results, or None if an integer may wrap around or a float becomes an integer.

    Rounding keeps the order of numbers, so the results of the bounds are the exact bounds. Only NaN becomes NaN.
    """
    if any(
        before.type.kind is Kind.FLOAT and after.type.kind is not Kind.FLOAT for before, after in pairwise(operations)
    ):
        return None
    is_empty = stored.least > stored.most
    if is_empty.all():
        return stored
    least = stored.least[~is_empty]
    most = stored.most[~is_empty]
    if operations[0].type.kind is not Kind.FLOAT and may_wrap(operations, int(least.min()), int(most.max())):
        return None
    ends = _scaled(stored.least, operations), _scaled(stored.most, operations)
    # A negative factor swaps the ends.
    low = np.minimum(*ends)
    high = np.maximum(*ends)
    # A block without values keeps its minimum above its maximum.
    low[is_empty] = 1
    high[is_empty] = 0
    wide = np.float64 if low.dtype.kind == "f" else np.uint64 if low.dtype == np.uint64 else np.int64
    return Statistics(low.astype(wide), high.astype(wide), stored.has_nan)


def _scaled(numbers: Numbers, operations: Operations) -> Numbers:
    with np.errstate(all="ignore"):
        for operation in operations:
            numbers = _applied(operation, numbers.astype(str(operation.type)))
    return numbers


def _applied(operation: Operation, numbers: Numbers) -> Numbers:
    """Apply one operation as C would."""
    constant = numbers.dtype.type(operation.constant)
    results: Numbers
    match operation.op:
        case "as":
            results = numbers
        case "+":
            results = numbers + constant
        case "-":
            results = numbers - constant
        case "from":
            results = constant - numbers
        case "*":
            results = numbers * constant
        case "/" if operation.type.kind is Kind.FLOAT:
            results = numbers / constant
        case "/":  # towards zero
            results = (numbers - np.fmod(numbers, constant)) // constant
        case "nearest":
            division = replace(operation, op="/")
            doubled_remainder = np.fmod(numbers, constant) * numbers.dtype.type(2)
            results = _applied(division, numbers) + _applied(division, doubled_remainder)
    return results
