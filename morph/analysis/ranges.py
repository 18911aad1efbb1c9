"""The bounds that the value of an expression may reach. They spare the checks that could find nothing."""

from __future__ import annotations

from math import inf
from typing import TypeAlias, TypeIs

from ecode.semantics.arithmetic import OPERATORS, is_floating, limits, plain
from ecode.typed import (
    Arithmetic,
    Choice,
    Compare,
    Constant,
    Convert,
    Expression,
    Invert,
    Logical,
    Negate,
    Not,
    Present,
    Typed,
)
from ecode.types import Basic, Kind

Range: TypeAlias = tuple[float, float]


def is_sum(node: Typed) -> TypeIs[Arithmetic | Negate]:
    """Whether a node adds, subtracts, multiplies or negates integers. Its low bits are right even if it overflows."""
    is_such = isinstance(node, Negate) or (isinstance(node, Arithmetic) and node.op in ("+", "-", "*"))
    return is_such and isinstance(node, Arithmetic | Negate) and not is_floating(node.type)


def is_within(inner: Range, outer: Range) -> bool:
    return outer[0] <= inner[0] and inner[1] <= outer[1]


def find_limits(type_: Basic) -> tuple[int, int]:
    """Programs give an enumeration and a character a sign, and readers do not."""
    low, high = limits(plain(type_) or type_)
    return low, 2 * high + 1 if type_.kind in (Kind.ENUMERATION, Kind.CHAR) else high


def find_range(value: Expression) -> Range:
    """Return bounds of a number as C computes it."""
    assert isinstance(value.type, Basic)
    if is_floating(value.type):
        return -inf, inf
    found: Range = limits(value.type)
    match value:
        case Constant(value=int(number)):
            found = number, number
        case Compare() | Logical() | Not() | Present():
            found = 0, 1
        case Convert():
            found = find_range(value.value)
        case Choice():
            ends = *find_range(value.then), *find_range(value.otherwise)
            found = min(ends), max(ends)
        case Arithmetic(op="&", right=Constant(value=int(mask))) if mask >= 0:
            found = 0, mask
        case Arithmetic(op="%", right=Constant(value=int(by))) if by > 0:
            found = 1 - by if find_range(value.left)[0] < 0 else 0, by - 1
        case Arithmetic(op="/", right=Constant(value=int(by))) if by > 0:
            low, high = find_range(value.left)
            found = low // by, -(-high // by)
        case Arithmetic(op=">>", right=Constant(value=int(by))) if 0 <= by < 8 * value.type.size:
            low, high = find_range(value.left)
            found = low // 2**by, high // 2**by
        case Negate():
            found = combine("-", (0, 0), find_range(value.value))
        case Arithmetic(op="+" | "-" | "*"):
            found = combine(value.op, find_range(value.left), find_range(value.right))
    return found if is_within(found, limits(value.type)) else limits(value.type)


def has_only_bits_of(value: Expression, room: Range) -> bool:
    """Whether a value is in a range, or only combines the bits of such values. `~x` of a `uint8` is a `uint8` too."""
    match value:
        case Invert():
            return has_only_bits_of(value.value, room)
        case Arithmetic(op="&" | "|" | "^") if all(has_only_bits_of(one, room) for one in (value.left, value.right)):
            return True
        case Choice():
            return has_only_bits_of(value.then, room) and has_only_bits_of(value.otherwise, room)
    return is_within(find_range(value), room)


def combine(op: str, left: Range, right: Range) -> Range:
    """Return the bounds of a sum, a difference or a product that does not wrap."""
    corners = [OPERATORS[op](a, b) for a in left for b in right]
    return min(corners), max(corners)
