"""Min/max statistics of a column in blocks of rows, and the blocks in which a predicate may hold."""

from __future__ import annotations

import math
from bisect import bisect_left
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from functools import reduce
from typing import TYPE_CHECKING, Any, TypeAlias

import numpy as np
import numpy.typing as npt

from ecode.types import Kind
from pbio_spark.engine.pushdown.predicates import AllOf, Condition, Path, Predicate, all_of, compared

if TYPE_CHECKING:
    from ecode.analysis.bounds import Bound

Bools: TypeAlias = npt.NDArray[np.bool_]


@dataclass(frozen=True, slots=True)
class Statistics:
    """What each block holds in a column of numbers.

    Attributes:
        least, most: bounds of the numbers other than NaN, which are not known where they are NaN themselves. A block
            without such numbers has a least that is greater than its most.
        has_nan: whether there may be a NaN, in each block or in all.
    """

    least: npt.NDArray[Any]
    most: npt.NDArray[Any]
    has_nan: Bools | bool = False


@dataclass(frozen=True, slots=True)
class TextStatistics:
    """The least and the most of the first `width` bytes of the strings in each block; the least is greater if none."""

    least: Sequence[bytes]
    most: Sequence[bytes]
    width: int

    def may_hold(self, condition: Condition) -> Bools:
        """
        >>> TextStatistics([b"a", b"ca"], [b"b", b"cb"], 2).may_hold(Condition((), ">", ("cb",))).tolist()
        [False, True]
        """
        op, width = condition.op, self.width
        values = sorted(value.encode() if isinstance(value, str) else value for value in condition.values)

        def holds(least: bytes, most: bytes) -> bool:
            is_cut, value = len(most) == width, values[0]
            match op:
                case "in":
                    at = bisect_left(values, least)
                    return at < len(values) and values[at][:width] <= most
                case "not in":
                    return is_cut or least != most or least not in values
                case "<" | "<=":
                    return least < value or (op == "<=" and least == value)
                case ">" | ">=":
                    return most > value[:width] or (most == value[:width] and (is_cut or op == ">="))
                case "starts with":
                    return least[: len(value)] <= value and most >= value[:width]
            return not (least.startswith(value) and most.startswith(value))

        return np.array(list(map(holds, self.least, self.most)), np.bool_)


def may_hold(
    predicate: Predicate, statistics_of: Callable[[Path], Statistics | TextStatistics | None], blocks: int
) -> Bools:
    """For each block, whether one of its rows may meet a bound predicate.

    >>> loads = Statistics(np.array([0.0, 2.0, 0.0]), np.array([1.0, 3.0, 1.0]), np.array([False, False, True]))
    >>> may_hold(Condition(("load",), ">", (1.5,)), lambda path: loads, 3).tolist()
    [False, True, True]
    """
    if not isinstance(predicate, Condition):
        is_all = isinstance(predicate, AllOf)
        parts = (may_hold(part, statistics_of, blocks) for part in predicate.parts)
        joined: Bools = reduce(np.logical_and if is_all else np.logical_or, parts, np.full(blocks, is_all))
        return joined
    known = statistics_of(predicate.path)
    if known is None or "null" in predicate.op:
        return np.ones(blocks, np.bool_)
    if isinstance(known, TextStatistics):
        return known.may_hold(predicate)
    least, most = (one.astype(np.float64) if one.dtype.kind == "f" else one for one in (known.least, known.most))
    op, numbers = predicate.op, [value for value in predicate.values if not math.isnan(value)]
    is_nan = len(numbers) < len(predicate.values)
    # Each test is of what excludes a block, so that an unknown bound excludes none.
    if op == "in":
        out = reduce(np.logical_and, ((least > value) | (most < value) for value in numbers), np.ones(blocks, np.bool_))
    elif op == "not in":
        out = reduce(np.logical_or, ((least == value) & (most == value) for value in numbers), least > most)
    elif is_nan:
        out = np.full(blocks, op.startswith(">"))
    else:
        out = {"<": np.greater_equal, "<=": np.greater, ">": np.less_equal, ">=": np.less}[op](
            least if op.startswith("<") else most, numbers[0]
        )
    takes_nan = op in (("in", "<=", ">=") if is_nan else ("not in", ">", ">="))
    holds: Bools = ~(out | (least > most)) | (takes_nan & known.has_nan)
    return holds | np.isnan(least) | np.isnan(most)


def bound_to_predicate(bound: Bound, path: Path) -> Predicate:
    """What a comparison in E-code requires of a field, which has no NaN then.

    If the program rounds the field before it compares, the neighbours of the constant are let through.
    """
    own, common, value = bound.type, bound.common, bound.value
    kind: Any = np.float32 if common.size == 4 else np.float64
    is_exact = own.size <= common.size if own.kind is Kind.FLOAT else abs(value) <= 2 ** np.finfo(kind).nmant
    if common.kind is not Kind.FLOAT or is_exact:
        return compared(path, bound.op, value)
    with np.errstate(over="ignore"):
        low, high = (float(np.nextafter(kind(value), kind(to))) for to in (-math.inf, math.inf))
    sides = [("<", compared(path, ">=", low)), (">", compared(path, "<=", high))]
    return all_of(side for other, side in sides if not bound.op.startswith(other))
