"""The value that an assignment to an integer gets before it wraps, and the bounds that such a value may reach."""

from __future__ import annotations

from dataclasses import replace

from ecode.semantics.arithmetic import is_floating, is_signed, limits, plain
from ecode.typed import (
    Arithmetic,
    Assign,
    Choice,
    Compare,
    Constant,
    Convert,
    Expression,
    Logical,
    Not,
    Parameter,
    Present,
    root,
)
from ecode.types import INT32, INT64, Basic, Kind


def find_unwrapped(node: Assign) -> Expression:
    """Return the value of an assignment before it is converted. C lets only unsigned arithmetic wrap."""
    value = node.value.value if isinstance(node.value, Convert) and not node.value.is_cast else node.value
    is_small_field = isinstance(root(node.place), Parameter) and isinstance(node.type, Basic) and node.type.size <= 4
    return _widen(value) if is_small_field and _is_signed_sum(value) else value


def _is_signed_sum(value: Expression) -> bool:
    return isinstance(value, Arithmetic) and value.type == INT32 and value.op in ("+", "-", "*")


def _widen(value: Expression) -> Expression:
    if isinstance(value, Arithmetic) and _is_signed_sum(value):
        return replace(value, type=INT64, left=_widen(value.left), right=_widen(value.right))
    return Convert(value.at, INT64, value)


def find_limits(type_: Basic) -> tuple[int, int]:
    """Programs give an enumeration and a character a sign, and readers do not."""
    low, high = limits(plain(type_) or type_)
    return low, 2 * high + 1 if type_.kind in (Kind.ENUMERATION, Kind.CHAR) else high


def find_range(value: Expression) -> tuple[float, float]:
    """Return bounds of a value. They only spare probes that could find nothing."""
    assert isinstance(value.type, Basic)
    if is_floating(value.type):
        return float("-inf"), float("inf")
    low, high = limits(value.type)
    found: tuple[float, float] = low, high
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
        case Arithmetic(op="+" | "-" | "*") if is_signed(value.type):
            corners = [(left, right) for left in find_range(value.left) for right in find_range(value.right)]
            results = [{"+": a + b, "-": a - b, "*": a * b}[value.op] for a, b in corners]
            found = min(results), max(results)
    return found if low <= found[0] and found[1] <= high else (low, high)
