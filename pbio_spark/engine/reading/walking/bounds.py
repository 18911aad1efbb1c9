"""A predicate -> bounds on stored numbers, which a sweep tests before it decodes. Rows are tested again."""

from __future__ import annotations

import math
import struct
import sys
from collections.abc import Iterator
from typing import NamedTuple

import pyarrow as pa

from pbio_spark.engine.columns import Masked, Node, Plan, Scalar
from pbio_spark.engine.pushdown.binding import integer_limits
from pbio_spark.engine.pushdown.predicates import Condition, Path, Predicate, required

_LAST = 2**63 - 1


class FieldBound(NamedTuple):
    """A test of the word at an offset of a record, as an int64.

    Attributes:
        shift, bits: cut it to the field's size, with or without its sign.
        flip: the bits by which a negative double is put in order.
        low, high: of the values that may meet the predicate.
        least, greatest: of those that are tested: NaN and what the column cannot hold are for the decoder.
    """

    at: int
    shift: int
    bits: int
    flip: int
    low: int
    high: int
    least: int
    greatest: int


def predicate_to_bounds(predicate: Predicate, plan: Plan) -> Iterator[FieldBound]:
    nodes: dict[Path, Node] = {(name,): node for name, node in zip(plan.schema.names, plan.nodes, strict=True)}
    for condition in required(predicate) if sys.byteorder == "little" else ():
        node = nodes.get(condition.path)
        node = node.node if isinstance(node, Masked) else node  # a null meets no comparison, whatever is stored
        if condition.op in ("<", "<=", ">", ">=", "in") and condition.values and isinstance(node, Scalar):
            yield from _bound(condition, node)


def _bound(condition: Condition, node: Scalar) -> Iterator[FieldBound]:
    load, values, limits = node.load, condition.values, integer_limits(node.type)
    if node.operations or load.order or node.conversion.scale != getattr(node.type, "scale", 0):
        return
    if load.type == "float64" and node.type == pa.float64() and not any(map(math.isnan, values)):
        keys = [_order(value) + step for value in values for step in (-1, 1)]  # -0.0 is next to 0.0
        flip, limits = _LAST, (_order(-math.inf), _order(math.inf))
    elif limits and "int" in load.type and load.type != "uint64" and node.store not in ("bool", "bytes"):
        flip, keys = 0, [value + {"<": -1, ">": 1}.get(condition.op, 0) for value in values]
    else:
        return
    low, high = limits[0] if "<" in condition.op else min(keys), limits[1] if ">" in condition.op else max(keys)
    bits = (1 << 8 * load.size) - 1 if load.type[0] == "u" else -1
    ends = (max(-_LAST - 1, min(end, _LAST)) for end in (low, high, *limits))
    yield FieldBound(load.offset, 64 - 8 * load.size, bits, flip, *ends)


def _order(value: float) -> int:
    word: int = struct.unpack("q", struct.pack("d", value))[0]
    return word ^ _LAST if word < 0 else word
